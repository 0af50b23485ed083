//! The cluster, used through `kubectl` and `helm` as administrator.

use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use serde_json::Value;

/// A cluster for the tests.
pub struct Cluster {
    pub kubeconfig: PathBuf,
    pub kubectl: PathBuf,
    pub helm: PathBuf,
    pub helm_4: PathBuf,
    pub sops: PathBuf,
    /// Chart of the releases.
    pub chart: PathBuf,
    values: PathBuf,
    /// Audit log of the API server; only the cluster of `tests/cluster` has one.
    pub audit_log: Option<PathBuf>,
}

/// Returns the cluster of `tests/cluster`, or the one that `BAOCTL_E2E_KUBECONFIG` names.
pub fn cluster() -> &'static Cluster {
    static CLUSTER: OnceLock<Cluster> = OnceLock::new();
    CLUSTER.get_or_init(|| {
        let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster");
        let mut cluster = match std::env::var_os("BAOCTL_E2E_KUBECONFIG") {
            Some(kubeconfig) => Cluster {
                kubeconfig: kubeconfig.into(),
                kubectl: "kubectl".into(),
                helm: "helm".into(),
                helm_4: "helm4".into(),
                sops: "sops".into(),
                chart: directory.join("chart/openbao"),
                values: directory.join("values"),
                audit_log: None,
            },
            None => test_cluster(&directory),
        };
        if let Some(chart) = std::env::var_os("BAOCTL_E2E_CHART") {
            cluster.chart = std::path::absolute(chart).unwrap();
        }
        cluster
    })
}

/// Asks the script of `tests/cluster` for its cluster.
fn test_cluster(directory: &Path) -> Cluster {
    let output = Command::new(directory.join("cluster"))
        .arg("env")
        .output()
        .unwrap();
    let environment: Value = serde_json::from_str(&expect_success(&output, "cluster env")).unwrap();
    let path = |name: &str| PathBuf::from(environment[name].as_str().unwrap());
    Cluster {
        kubeconfig: path("kubeconfig"),
        kubectl: path("kubectl"),
        helm: path("helm"),
        helm_4: path("helm4"),
        sops: path("sops"),
        chart: path("chart"),
        values: path("values"),
        audit_log: Some(path("audit_log")),
    }
}

#[track_caller]
pub fn expect_success(output: &Output, what: &str) -> String {
    assert!(
        output.status.success(),
        "{what}: {}\n{}{}",
        output.status,
        String::from_utf8_lossy(&output.stdout),
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout.clone()).unwrap()
}

/// Longest time to wait for anything on a busy machine.
const LIMIT: Duration = Duration::from_mins(10);

/// Polls until the condition is true.
#[track_caller]
pub fn wait_for(what: &str, mut condition: impl FnMut() -> bool) {
    let began = Instant::now();
    while !condition() {
        assert!(began.elapsed() < LIMIT, "no {what} after {LIMIT:?}");
        std::thread::sleep(Duration::from_millis(300));
    }
}

impl Cluster {
    pub fn values(&self, name: &str) -> PathBuf {
        self.values.join(format!("{name}.yaml"))
    }

    fn command(&self, program: &Path, args: &[&str]) -> Command {
        let mut command = Command::new(program);
        command
            .args(args)
            .env("KUBECONFIG", &self.kubeconfig)
            .stdin(Stdio::null());
        command
    }

    /// Creates a shell script that can call `kubectl` and `helm`.
    pub fn shell(&self, script: &str) -> Command {
        let mut command = self.command(Path::new("sh"), &["-euc", script]);
        let programs = [&self.kubectl, &self.helm];
        let directories: Vec<PathBuf> = programs
            .into_iter()
            .filter_map(|program| program.parent().map(Path::to_owned))
            .chain(std::env::split_paths(&std::env::var_os("PATH").unwrap()))
            .collect();
        command.env("PATH", std::env::join_paths(directories).unwrap());
        command
    }

    pub fn kubectl_command(&self, args: &[&str]) -> Command {
        self.command(&self.kubectl, args)
    }

    #[track_caller]
    pub fn kubectl(&self, args: &[&str]) -> String {
        let output = self.kubectl_command(args).output().unwrap();
        expect_success(&output, &format!("kubectl {}", args.join(" ")))
    }

    /// Runs `kubectl` and returns its output, or `None` when it failed.
    pub fn try_kubectl(&self, args: &[&str]) -> Option<String> {
        let output = self.kubectl_command(args).output().unwrap();
        output
            .status
            .success()
            .then(|| String::from_utf8(output.stdout).unwrap())
    }

    #[track_caller]
    pub fn helm(&self, args: &[&str]) -> String {
        self.run_helm(&self.helm, args)
    }

    #[track_caller]
    pub fn run_helm(&self, program: &Path, args: &[&str]) -> String {
        let output = self.command(program, args).output().unwrap();
        expect_success(&output, &format!("helm {}", args.join(" ")))
    }

    /// Applies a manifest.
    #[track_caller]
    pub fn apply(&self, namespace: &str, manifest: &str) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), manifest).unwrap();
        self.kubectl(&[
            "apply",
            "-n",
            namespace,
            "-f",
            file.path().to_str().unwrap(),
        ]);
    }

    /// Causes a fault in the cluster of `tests/cluster`, for example `kubelet stop node-1`.
    #[track_caller]
    pub fn fault(&self, args: &[&str]) {
        assert!(
            self.audit_log.is_some(),
            "this fault needs the cluster of tests/cluster"
        );
        let program = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/cluster");
        let output = Command::new(program).args(args).output().unwrap();
        expect_success(&output, &format!("cluster {}", args.join(" ")));
    }

    /// Creates unused volumes for the next case.
    pub fn renew_volumes(&self) {
        if self.audit_log.is_some() {
            self.fault(&["volumes", "renew"]);
        }
    }
}
