//! The real Velero, with its node agent and a store for objects.
//!
//! The case runs alone: `baoctl` finds a Velero in any namespace, also that of another case.

use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::{Value, json};

use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME};
use crate::release::{Kind, PLAIN, Release, is_running};

const NAMESPACE: &str = "velero";

/// A running Velero, which is removed when it is dropped.
struct Velero {
    program: PathBuf,
}

fn manage_velero(action: &str) -> std::process::Output {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/cluster");
    let output = Command::new(script).args(["velero", action]).output();
    output.unwrap()
}

fn kubectl(args: &[&str]) -> String {
    cluster().kubectl(&[&["-n", NAMESPACE], args].concat())
}

impl Velero {
    fn start() -> Self {
        assert!(
            cluster().audit_log.is_some(),
            "Velero needs the cluster of tests/cluster"
        );
        // A start that fails halfway is removed too.
        let mut velero = Self {
            program: PathBuf::new(),
        };
        let program = expect_success(&manage_velero("start"), "cluster velero start");
        velero.program = program.trim().into();
        velero
    }

    #[track_caller]
    fn run(&self, args: &[&str]) -> String {
        let mut command = Command::new(&self.program);
        command.arg("--kubeconfig").arg(&cluster().kubeconfig);
        let output = command.args(["-n", NAMESPACE]).args(args).output().unwrap();
        expect_success(&output, &format!("velero {}", args.join(" ")))
    }

    /// Expects that the store has the backup's PVCs and volumes, and not the unseal key.
    #[track_caller]
    fn expect_no_secret(&self, backup: &str) {
        let contents = self.run(&["backup", "describe", backup, "--details"]);
        for kind in ["v1/PersistentVolumeClaim:", "v1/PersistentVolume:"] {
            assert!(contents.contains(kind), "{contents}");
        }
        assert!(!contents.contains("v1/Secret"), "{contents}");
    }
}

impl Drop for Velero {
    fn drop(&mut self) {
        if std::thread::panicking() {
            for args in [
                ["get", "pods,backups.velero.io,podvolumebackups", "-owide"],
                ["logs", "deployment/velero", "--tail=30"],
            ] {
                let seen = cluster().try_kubectl(&[&["-n", NAMESPACE], &args[..]].concat());
                eprintln!("{}", seen.unwrap_or_default());
            }
            manage_velero("stop");
        } else {
            expect_success(&manage_velero("stop"), "cluster velero stop");
        }
    }
}

fn list(args: &[&str]) -> Vec<Value> {
    let listed = kubectl(&[&["get", "-o", "json"], args].concat());
    let mut listed: Value = serde_json::from_str(&listed).unwrap();
    serde_json::from_value(listed["items"].take()).unwrap()
}

/// Expects that the run's last backup has this number, this phase and data of these volumes.
///
/// Returns its name.
#[track_caller]
fn expect_backup(number: usize, phase: &str, volumes: &[&str]) -> String {
    let backups = list(&[
        "backups.velero.io",
        "-l",
        "app.kubernetes.io/managed-by=baoctl",
    ]);
    assert_eq!(backups.len(), number, "{backups:#?}");
    let backup = &backups[number - 1];
    assert_eq!(backup["status"]["phase"], phase, "{backup:#}");
    let name = backup["metadata"]["name"].as_str().unwrap();
    let selector = format!("velero.io/backup-name={name}");
    let uploads = list(&["podvolumebackups", "-l", &selector]);
    let copied = uploads.iter().map(|it| it["spec"]["volume"].as_str());
    let mut copied: Vec<&str> = copied.flatten().collect();
    copied.sort_unstable();
    assert_eq!(copied, volumes);
    name.to_owned()
}

/// Gives the operator the rule that `docs/rbac.yaml` names for Velero's namespace.
fn allow_backups(release: &Release) {
    let rule = ["--verb=get,create", "--resource=backups.velero.io"];
    kubectl(&[&["create", "role", "baoctl"], &rule[..]].concat());
    let account = format!("--serviceaccount={}:baoctl", release.namespace);
    kubectl(&["create", "rolebinding", "baoctl", "--role=baoctl", &account]);
}

/// Sets the template of a Schedule that is never due during the case.
fn schedule(template: &Value) {
    let schedule = json!({"apiVersion": "velero.io/v1", "kind": "Schedule", "metadata": {"name": "regular"},
        "spec": {"schedule": "@every 24h", "skipImmediately": true, "template": template}});
    cluster().apply(NAMESPACE, &schedule.to_string());
}

/// Three backups stop the run: without volumes, with another volume, and an invalid one. The
/// fourth has the data: Velero restores the source from it after the loss of its volumes.
pub fn full_real_velero_counts_only_with_the_data_and_restores_the_source() -> Figures {
    let overlays = &["on-node-0"];
    let release = Release::install("real-velero", Kind { overlays, ..PLAIN });
    let velero = Velero::start();
    allow_backups(&release);
    let run = |command: &[&str]| {
        release.run(&release.with_consent(&[command, &["--until", "record-keys"]].concat()))
    };
    let expect_refusal = |command: &[&str], texts: &[&str]| {
        let refused = run(command).expect(1);
        for text in texts {
            assert!(refused.text.contains(text), "{text}:\n{}", refused.text);
        }
    };
    let no_data = "no volume that is known to be PVC data-openbao-0";

    let migrate = [&MIGRATE[..], &["--voters", "1"]].concat();
    expect_refusal(&migrate, &[no_data, "defaultVolumesToFsBackup"]);
    expect_backup(1, "Completed", &[]);

    let only_audit = "backup.velero.io/backup-volumes=audit";
    release.kubectl(&["annotate", "pod", "openbao-0", only_audit]);
    expect_refusal(&RESUME, &[no_data]);
    velero.expect_no_secret(&expect_backup(2, "Completed", &["audit"]));

    schedule(&json!({"defaultVolumesToFsBackup": true,
        "resourcePolicy": {"kind": "configmap", "name": "own-policy"}}));
    expect_refusal(&RESUME, &["FailedValidation", "own-policy"]);
    expect_backup(3, "FailedValidation", &[]);

    let policy = json!({"version": "v1",
        "includeExcludePolicy": {"includedNamespaceScopedResources": ["secrets"]},
        "volumePolicies": [{"conditions": {"volumeTypes": ["emptyDir"]}, "action": {"type": "skip"}}]});
    let policy = format!("--from-literal=policy={policy}");
    kubectl(&["create", "configmap", "own-policy", &policy]);
    let done = run(&RESUME).expect(0);
    assert_eq!(done.finished("back-up-volume"), "complete, by Velero");
    let backup = expect_backup(4, "Completed", &["audit", "data"]);
    velero.expect_no_secret(&backup);

    release.kubectl(&["delete", "statefulset", "openbao"]);
    release.kubectl(&["delete", "pvc", "data-openbao-0", "audit-openbao-0"]);
    velero.run(&["restore", "create", "--from-backup", &backup, "--wait"]);
    let restores = list(&["restores.velero.io"]);
    assert_eq!(restores[0]["status"]["phase"], "Completed", "{restores:#?}");
    wait_for("the restored source", || {
        is_running(&release.namespace, "openbao-0")
            && release.health_status("openbao-0") == Some(200)
    });
    release.expect_unchanged_source();
    Figures::default()
}
