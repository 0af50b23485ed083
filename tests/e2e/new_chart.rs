//! A release with default values gets chart 0.30, which starts on an empty `pebbledb` store.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};

use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::migration::{MIGRATE, OFFLINE, RESUME};
use crate::operator::{in_action, program};
use crate::release::{Kind, PLAIN, Release};
use crate::restore_snapshot::restored;

const DEFAULTS: Kind = Kind {
    overlays: &["defaults"],
    ..PLAIN
};
const INTACT: &str = "the data of file storage in /openbao/data is intact";

fn apply(release: &Release, chart: &Path) {
    let values = cluster().values("defaults");
    let [chart, values] = [chart, &values].map(|it| it.to_str().unwrap());
    cluster().helm(&[
        "upgrade",
        "openbao",
        chart,
        "-n",
        &release.namespace,
        "-f",
        values,
    ]);
}

/// Updates the release to the same chart with the storage and the server of 0.30.
fn update(release: &Release) {
    let chart = release.directory.path().join("0.30");
    let script = format!(
        r#"cp -rT {} {1}; cd {1}
        sed -i 's/^version:.*/version: 0.30.0/; s/2\.6\.2/2.7.2/' Chart.yaml values.yaml
        sed -i '/storage "file"/ {{ s/file/pebbledb/; n; s|/openbao/data|&/pebbledb| }}' values.yaml"#,
        cluster().chart.display(),
        chart.display()
    );
    expect_success(&cluster().shell(&script).output().unwrap(), &script);
    apply(release, &chart);
}

fn restart_empty(release: &Release) {
    release.kubectl(&["delete", "pod", "openbao-0"]);
    wait_for("an empty server", || {
        release.health_status("openbao-0") == Some(501)
    });
}

#[track_caller]
fn expect_words(release: &Release, args: &[&str], code: i32, words: &str) {
    let said = release.run(args).expect(code).text;
    assert!(said.contains(words), "{said}");
}

pub fn full_defaults_of_chart_0_30_start_empty_and_the_secrets_come_back() -> Figures {
    let release = Release::install("chart-030", DEFAULTS);
    update(&release);
    let said = release.run(&["check"]).expect(5).text;
    assert!(
        said.contains("still runs on file storage") && !said.contains("restart it first"),
        "{said}"
    );
    restart_empty(&release);
    expect_words(
        &release,
        &["status"],
        0,
        "data of file storage in /openbao/data,",
    );
    expect_words(&release, &["check"], 5, INTACT);
    expect_words(&release, &["migrate-raft", "--dry-run"], 0, INTACT);
    let at = in_action("copy-sealed-data", Duration::ZERO);
    release
        .run_and_kill(&release.with_consent(&MIGRATE), at)
        .expect(-1);
    restored(
        &release,
        &release.run(&release.with_consent(&RESUME)).expect(0),
    );

    release
        .run(&release.with_consent(&["cleanup", "--grace=0s"]))
        .expect(0);
    let entries = release.kubectl(&[
        "exec",
        "openbao-0",
        "--",
        "find",
        "/openbao/data",
        "-name",
        "_*",
    ]);
    assert_eq!(entries.trim(), "/openbao/data/core/_migration");
    crate::guard::lift(&release);
    // The old chart names another directory than Raft has.
    apply(&release, &cluster().chart);
    release.kubectl(&["delete", "pod", "openbao-0"]);
    expect_words(&release, &["check"], 5, "the release was set back");
    release.run(&release.with_consent(&["repair"])).expect(0);
    release.verify();
    Figures::default()
}

/// Does what a Job does with an empty server, and writes a secret. Returns the new keys.
pub fn initialise(release: &Release) -> Value {
    let mut api = release.api("openbao-0");
    let init = api.put(
        "sys/init",
        &json!({"secret_shares": 1, "secret_threshold": 1}),
    );
    let (key, token) = (&init["keys_base64"][0], &init["root_token"]);
    let patch = json!({"stringData": {"unseal-key": key, "root-token": token}}).to_string();
    release.kubectl(&["patch", "secret", "openbao-unseal", "-p", &patch]);
    api.put("sys/unseal", &json!({"key": key}));
    wait_for("the new server", || api.get("sys/health").0 == 200);
    api.set_token(token.as_str().unwrap());
    api.put("sys/mounts/new", &json!({"type": "kv"}));
    api.put("new/secret", &json!({"value": "kept"}));
    init
}

pub fn full_secrets_come_back_after_a_job_has_initialised_the_store_of_chart_0_30() -> Figures {
    let release = Release::install("chart-030-job", DEFAULTS);
    let write = |name: &str, keys: &Value| {
        let file = release.directory.path().join(name);
        std::fs::write(&file, keys.to_string()).unwrap();
        format!("--keys-file={}", file.display())
    };
    let template = r#"-o=go-template={{index .data "unseal-key" | base64decode}}"#;
    let share = release.kubectl(&["get", "secret", "openbao-unseal", template]);
    let old = write(
        "old.json",
        &json!({"unseal_keys_b64": [share], "root_token": release.token}),
    );
    update(&release);
    restart_empty(&release);
    let new = initialise(&release);
    expect_words(&release, &["check"], 5, INTACT);
    expect_words(
        &release,
        &release.with_consent(&MIGRATE),
        5,
        "not the key of the old data",
    );

    let first = [&OFFLINE[..], &[&old, "--until=init"]].concat();
    release.run(&release.with_consent(&first)).expect(0);
    assert_eq!(release.api("openbao-0").get("secret/app/1").0, 200);
    let said = release
        .run(&release.with_consent(&["rollback", "--lose-writes", &old]))
        .expect(0)
        .text;
    assert!(!said.contains("has no leader"), "{said}");
    let mut api = release.api("openbao-0");
    api.set_token(new["root_token"].as_str().unwrap());
    assert_eq!(api.get("new/secret").1["data"]["value"], "kept");

    let output = release
        .run(&release.with_consent(&["migrate-raft", &old]))
        .expect(0);
    output.expect_parity();
    release
        .run(&release.with_consent(&["cleanup", "--grace=0s"]))
        .expect(0);
    release.verify();
    let saved = output
        .finished("stop-other-cluster")
        .rsplit(' ')
        .next()
        .unwrap();
    let mut get = std::process::Command::new(program());
    get.args([
        "snapshot",
        "get",
        saved,
        "new/secret",
        &write("new.json", &new),
    ]);
    assert!(expect_success(&get.output().unwrap(), "snapshot get").contains("kept"));
    Figures::default()
}

/// The new directory has a migration lock too, so no empty server starts.
pub fn full_moved_release_that_gets_the_defaults_of_chart_0_30_is_repaired() -> Figures {
    let release = Release::install("chart-030-moved", DEFAULTS);
    release
        .run(&release.with_consent(&["migrate-raft"]))
        .expect(0);
    crate::guard::lift(&release);
    update(&release);
    release.kubectl(&["delete", "pod", "openbao-0"]);
    let logs = format!("kubectl -n {} logs openbao-0 -c openbao", release.namespace);
    wait_for("the server to end at the lock", || {
        let log = cluster().shell(&logs).output().unwrap().stdout;
        String::from_utf8_lossy(&log).contains("moved-to-raft")
    });
    expect_words(&release, &["check"], 5, "the release was set back");
    release.run(&release.with_consent(&["repair"])).expect(0);
    release.verify();
    expect_words(&release, &["check"], 0, "would return to pebbledb storage");
    Figures::default()
}

/// The same seal opens both stores, so no key tells them apart.
pub fn full_data_with_auto_unseal_comes_back_from_beside_an_initialised_store() -> Figures {
    let overlays = &["no-hook", "seal-static"];
    let release = Release::install("chart-030-seal", Kind { overlays, ..PLAIN });
    let script = format!(
        r#"sed 's/"file"/"pebbledb"/; s|/openbao/data|&/pebbledb|' {} |
        helm upgrade openbao {} -n {} --reuse-values --set server.image.tag=2.7.2 -f -"#,
        cluster().values("seal-static").display(),
        cluster().chart.display(),
        release.namespace
    );
    expect_success(&cluster().shell(&script).output().unwrap(), &script);
    restart_empty(&release);
    release.api("openbao-0").put(
        "sys/init",
        &json!({"recovery_shares": 1, "recovery_threshold": 1}),
    );
    wait_for("the new server", || {
        release.health_status("openbao-0") == Some(200)
    });
    expect_words(
        &release,
        &release.with_consent(&["migrate-raft", "--voters=1"]),
        0,
        "initialised as another cluster",
    );
    let api = release.api("openbao-0");
    assert_eq!(api.seal_status()["storage_type"], "raft");
    assert_eq!(api.get("secret/app/1").0, 200);
    Figures::default()
}
