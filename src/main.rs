//! The `baoctl` program: everything is in the library.

use std::process::ExitCode;

/// glibc's allocator keeps the freed buffers of each thread, which doubles the memory of a long run.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    baoctl::cli::main()
}
