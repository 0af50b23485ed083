//! Measures the time and the peak memory of a program.
#![allow(clippy::cast_precision_loss)]

use std::ffi::OsStr;
use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::resource::{UsageWho, getrusage};

const MEASURE: &str = "--measure";

/// Time and memory that a run took.
pub struct Used {
    pub seconds: f64,
    /// The largest peak among the program and the processes that it has started.
    pub peak_mib: f64,
    /// The peak of the program alone. It needs Linux.
    pub own_peak_mib: Option<f64>,
}

/// Measures a program and exits, if [`run`] started this process. Call it first in `main`.
pub fn measure_if_asked() {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    if let [flag, log, program, arguments @ ..] = arguments.as_slice()
        && flag == MEASURE
    {
        measure(log, program, arguments);
    }
}

/// Returns the peak memory of a running process in MiB, without that of its children. It needs Linux.
pub fn read_peak(process: u32) -> Option<f64> {
    let status = fs::read_to_string(format!("/proc/{process}/status")).ok()?;
    let kib = status.split_once("VmHWM:")?.1.split_whitespace().next()?;
    Some(kib.parse::<f64>().ok()? / 1024.0)
}

/// Returns the fastest run.
pub fn best(runs: impl Iterator<Item = Used>) -> Used {
    runs.min_by(|a, b| a.seconds.total_cmp(&b.seconds))
        .expect("a run")
}

/// Runs a program below its own process: the kernel only reports the largest peak of all children.
pub fn run(program: &OsStr, arguments: &[&OsStr], directory: &Path) -> Used {
    let log = directory.join("log");
    let output = Command::new(std::env::current_exe().expect("own path"))
        .args([MEASURE.as_ref(), log.as_os_str(), program])
        .args(arguments)
        .stderr(Stdio::inherit())
        .output()
        .expect("the bench runs itself");
    let said = String::from_utf8_lossy(&output.stdout);
    let mut figures = said.split_whitespace().map(str::parse::<f64>);
    match (output.status.success(), figures.next(), figures.next()) {
        (true, Some(Ok(seconds)), Some(Ok(peak_mib))) => Used {
            seconds,
            peak_mib,
            own_peak_mib: figures.next().and_then(Result::ok),
        },
        _ => panic!(
            "{} failed: {}",
            program.display(),
            fs::read_to_string(&log).unwrap_or_default()
        ),
    }
}

/// Measures `bao operator migrate` of a data directory, into `raft` in `directory`.
pub fn run_migrate(bao: &Path, data: &Path, directory: &Path) -> Used {
    let destination = directory.join("raft");
    let _ = fs::remove_dir_all(&destination);
    fs::create_dir(&destination).expect("a directory for raft");
    let config = directory.join("migrate.hcl");
    let text = format!(
        "storage_source \"file\" {{\n  path = \"{}\"\n}}\nstorage_destination \"raft\" {{\n  path = \"{}\"\n  node_id = \"bench\"\n}}\ncluster_addr = \"http://127.0.0.1:42901\"\n",
        data.display(),
        destination.display()
    );
    fs::write(&config, text).expect("the configuration is written");
    let arguments = [
        "operator".as_ref(),
        "migrate".as_ref(),
        "-config".as_ref(),
        config.as_os_str(),
    ];
    run(bao.as_os_str(), &arguments, directory)
}

/// Runs a program, and prints seconds and MiB.
fn measure(log: &OsStr, program: &OsStr, arguments: &[std::ffi::OsString]) {
    let log = File::create(log).expect("a log");
    let mut command = Command::new(program);
    command
        .args(arguments)
        .stdout(log.try_clone().expect("a log"))
        .stderr(log);
    let begin = Instant::now();
    let mut child = command.spawn().expect("the program runs");
    let id = child.id();
    let watcher = std::thread::spawn(move || {
        let peaks = std::iter::from_fn(|| read_peak(id));
        peaks
            .inspect(|_| std::thread::sleep(Duration::from_millis(20)))
            .last()
    });
    let status = child.wait().expect("the program ends");
    let seconds = begin.elapsed().as_secs_f64();
    let own = watcher
        .join()
        .expect("the watcher ends")
        .map_or_default(|it| it.to_string());
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN).expect("the kernel reports the usage");
    // Linux counts KiB, macOS bytes.
    let bytes = if cfg!(target_os = "macos") {
        1.0
    } else {
        1024.0
    };
    println!(
        "{seconds} {} {own}",
        usage.max_rss() as f64 * bytes / 1024.0 / 1024.0
    );
    std::process::exit(status.code().unwrap_or(1));
}
