//! A release that Flux runs gets Raft, another seal, other keys and a newer version.

use std::cell::Cell;

use serde_json::{Value, json};

use crate::auto_unseal::{CANARY, start_seal};
use crate::client::Client;
use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::flux::Platform;
use crate::release::{Kind, PLAIN};

pub const SEAL: &str = r#"seal "transit" {
  address = "http://transit:8200"
  mount_path = "transit/"
  key_name = "bao"
}
"#;
const RELEASE: &str = "infrastructure/openbao/helm-release.yaml";
const SECRET: &str = "infrastructure/openbao/unseal.yaml";
const KEY: &str = r#"{{index .data "unseal-key" | base64decode}}"#;

impl Platform {
    /// Runs a command that must succeed, and returns its output.
    fn baoctl(&self, words: &[&str]) -> String {
        let began = std::time::Instant::now();
        let output = self.release.run(&self.release.with_consent(words));
        println!("    {}: {:.0?}", words[0], began.elapsed());
        output.expect(0).text
    }

    /// Merges the only branch of `baoctl`, which Flux does not see yet. Returns its subject and files.
    pub fn merge(&self) -> String {
        let branch = self.git(&["branch", "--list", "--format=%(refname:short)", "baoctl/*"]);
        self.git(&["merge", "--quiet", branch.trim()]);
        self.git(&["branch", "--delete", branch.trim()]);
        self.git(&["show", "--name-only", "--format=%s"])
    }

    /// Returns the release to Flux, which gets the merge only when `land` waits with these words.
    ///
    /// `suspended` says which of Kustomization and `HelmRelease` must still be suspended then.
    fn land(&self, wait: Option<(&str, [bool; 2])>) {
        let (root, has_waited) = (self.root(), Cell::new(false));
        let land = ["land", "--watch=5s", "--repo", root.to_str().unwrap()];
        let hear = |event: &Value| {
            if let Some((words, suspended)) = wait
                && event["what"].as_str().is_some_and(|it| it.contains(words))
                && !has_waited.replace(true)
            {
                assert_eq!(self.are_suspended(), suspended);
                self.publish();
            }
        };
        let land = self.release.with_consent(&land);
        let landed = self.release.run_with_listener(&land, hear).expect(0);
        assert_eq!(has_waited.get(), wait.is_some(), "{}", landed.text);
        let returned = landed.finished("return-to-source");
        assert!(returned.ends_with("no server restarted"), "{returned}");
        assert_eq!(self.are_suspended(), [false, false]);
        self.await_ready();
    }

    /// Moves to Raft, repairs a member before and after the landing, and gives Flux a schedule.
    fn migrate_and_keep(&self, repository: &str) {
        let release = &self.release;
        let expect_after_repair = |is_pending: bool| {
            crate::repair::damage_store(release, &release.member(2));
            self.baoctl(&["repair"]);
            assert_eq!(self.are_suspended(), [is_pending; 2]);
            let health = release.run(&["check", repository]).expect(0).text;
            assert_eq!(health.contains("Git lacks"), is_pending, "{health}");
        };
        self.baoctl(&["migrate-raft", repository]);
        expect_after_repair(true);
        self.merge();
        self.land(Some(("Git to have what runs", [false, true])));
        expect_after_repair(false);

        crate::backup::schedule(release);
        release
            .run(&["backup", "--schedule=yearly", "--yes", repository])
            .expect(0);
        self.merge();
        // No kustomization.yaml is beside the release, which leaves a manual step.
        assert!(
            self.git(&["log", "-1"])
                .contains("check that something applies")
        );
        self.shell(r"sed -i '/^resources:/a\  - openbao/openbao-raft-backup.yaml' infrastructure/kustomization.yaml");
        self.git(&["commit", "--quiet", "-am", "list"]);
        self.publish();
        wait_for("Flux to apply the schedule", || {
            let labels = &self.get("cronjob/openbao-raft-backup")["metadata"]["labels"];
            labels["kustomize.toolkit.fluxcd.io/name"].is_string()
        });
    }

    fn read_key(&self) -> String {
        let secret = ["get", "secret", "openbao-unseal", "--template", KEY];
        self.release.kubectl(&secret)
    }
}

/// From file storage with one key on 2.6.2 to three voters, transit, three of five, and 2.7.2.
pub fn full_flux_follows_raft_seal_keys_and_upgrade() -> Figures {
    let platform = Platform::install_flux_only("flux-operations");
    let (release, root) = (&platform.release, platform.root());
    let transit = Kind {
        overlays: &["seal-transit"],
        ..PLAIN
    };
    start_seal(&release.namespace, transit);
    let token = format!("--from-literal=BAO_TOKEN={CANARY}");
    release.kubectl(&["create", "secret", "generic", "transit", &token]);
    let file = |name: &str| release.directory.path().join(name).display().to_string();
    let (seal, old_keys, new_keys) = (file("seal.hcl"), file("old.json"), file("new.json"));
    let key = platform.read_key();
    let keys = json!({"unseal_keys_b64": [key], "root_token": release.token});
    std::fs::write(&seal, SEAL).unwrap();
    std::fs::write(&old_keys, keys.to_string()).unwrap();
    let repository = format!("--repo={}", root.display());
    let keys = format!("--keys-file={old_keys}");
    let client = Client::start(release);

    platform.migrate_and_keep(&repository);

    let migrate = ["migrate-seal", "--seal", &seal, "--seal-secret=transit"];
    let output = platform.baoctl(&[&migrate[..], &[&keys, &repository]].concat());
    assert!(output.contains("`sops` can replace the key"), "{output}");
    assert!(
        !output.contains("cannot ask the transit server"),
        "{output}"
    );
    let commit = format!("Migrate the seal of openbao to transit\n\n{RELEASE}\n{SECRET}\n");
    assert_eq!(platform.merge(), commit);
    platform.land(Some(("the new unseal Secret to be fetched", [true, true])));
    assert_eq!(platform.read_key(), "", "Flux does not write the key back");
    let copy = format!(r#"sops decrypt --extract '["data"]["unseal-key"]' {SECRET}"#);
    assert_eq!(platform.shell(&copy).trim(), "");

    let rotate = [
        "rotate-keys",
        "--accept=keys-out",
        "--shares=5",
        "--threshold=3",
        "--out",
        &new_keys,
    ];
    platform.baoctl(&[&rotate[..], &[&keys, &repository]].concat());
    platform.land(None);

    // Without --repo, `land` makes the branch.
    platform.baoctl(&["upgrade", "--to=2.7.2", "--keys-file", &new_keys]);
    platform.baoctl(&["land", &repository]);
    let commit = format!("Upgrade openbao to OpenBao 2.7.2\n\n{RELEASE}\n");
    assert_eq!(platform.merge(), commit);
    platform.land(Some(("the image is", [false, true])));

    let members = release.members();
    release.kubectl(&["delete", "pod", &members[0], &members[1], &members[2]]);
    wait_for("the members to unseal themselves", || {
        let found = members.each_ref().map(|it| release.health_status(it));
        found.contains(&Some(200)) && found.iter().all(|it| matches!(it, Some(200 | 429 | 473)))
    });
    let gap = client.end();
    release.verify();
    for member in &members {
        let status = release.api(member).seal_status();
        let found = json!([status["version"], status["type"], status["t"], status["n"]]);
        assert_eq!(found, json!(["2.7.2", "transit", 3, 5]), "{member}");
    }
    // Flux has made helm's last revision, of the values in Git.
    let revision = &platform.get("helmrelease/openbao")["status"]["history"][0]["version"];
    let deployed = "owner=helm,status=deployed";
    let deployed = release.kubectl(&["get", "secret", "-l", deployed, "-o", "name"]);
    assert!(deployed.ends_with(&format!(".v{revision}\n")), "{deployed}");
    release.expect_helm_agrees();
    let values = std::fs::read_to_string(root.join(RELEASE)).unwrap();
    assert!(!values.contains("postStart"), "{values}");
    let history = platform.git(&["log", "--patch"]);
    assert!(!history.contains(CANARY) && !history.contains(&key));
    Figures {
        outage: None,
        client: Some(gap),
    }
}
