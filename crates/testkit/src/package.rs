//! The packages of `make dist`, made of the program of the tests.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// A directory with the packages.
pub struct Packages(TempDir);

impl Packages {
    /// Links the program statically, from the library beside `baoctl`: that takes seconds.
    pub fn build(baoctl: &str) -> Self {
        let (built, dist) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let program = built.path().join("baoctl");
        let list = |it: PathBuf| fs::read_dir(it).unwrap().map(|it| it.unwrap().path());
        // Cargo keeps each build of a package in `build/PACKAGE/HASH/out`.
        let builds = list(Path::new(baoctl).with_file_name("build")).flat_map(list);
        let outputs = Vec::from_iter(builds.map(|it| it.join("out")).filter(|it| it.is_dir()));
        let library = (outputs.iter().cloned().flat_map(list))
            .filter(|it| it.extension().is_some_and(|it| it == "rlib"))
            .filter(|it| it.to_str().unwrap().contains("/out/libbaoctl-"))
            .max_by_key(|it| it.metadata().unwrap().modified().unwrap());
        let search = |it: &PathBuf| format!("-Ldependency={}", it.display());
        run(Command::new("rustc")
            .args([
                "--edition=2024",
                "-Ctarget-feature=+crt-static",
                "-Cstrip=symbols",
            ])
            .arg(format!("--extern=baoctl={}", library.unwrap().display()))
            .args([
                format!("{ROOT}/src/main.rs"),
                format!("-o{}", program.display()),
            ])
            .args(outputs.iter().map(search)));
        run(Command::new(format!("{ROOT}/packaging/package"))
            .arg(program)
            .arg(dist.path()));
        Self(dist)
    }

    pub fn directory(&self) -> &Path {
        self.0.path()
    }

    /// Returns the archive with the image, and the name of that image.
    pub fn image(&self) -> (PathBuf, String) {
        let mut files = fs::read_dir(self.directory())
            .unwrap()
            .map(|it| it.unwrap().path());
        let archive = files.find(|it| it.extension().is_some_and(|it| it == "tar"));
        (
            archive.unwrap(),
            format!("baoctl:{}", env!("CARGO_PKG_VERSION")),
        )
    }
}

fn run(command: &mut Command) {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {errors}");
}
