//! A server on file storage that an upgrade has stopped or replaced.

use std::time::Duration;

use baoctl_storage::SnapshotReader;
use serde_json::json;

use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::migration::{BY_RESTORE, MIGRATE, RESUME};
use crate::namespaces;
use crate::operator::in_action;
use crate::release::{PLAIN, Release};
use crate::restore_snapshot::restored;

/// Upgrades the release to a version without file storage, and waits until its server crashes.
pub fn upgrade(release: &Release) {
    let chart = cluster().chart.display().to_string();
    let newer = "server.image.tag=2.7.2";
    let upgrade = ["upgrade", release.kind.name, &chart, "--reuse-values"];
    let namespace = ["-n", &release.namespace, "--set", newer];
    cluster().helm(&[&upgrade[..], &namespace].concat());

    // The pod still runs the old version: to replace it would end the service.
    let warned = release.run(&["check", "--json"]).expect(5);
    assert!(warned.text.contains("do not restart it"), "{}", warned.text);
    let first = release.member(0);
    release.kubectl(&["delete", "pod", &first]);
    let waiting = "jsonpath={.status.containerStatuses[0].state.waiting.reason}";
    wait_for("the server to crash", || {
        release.kubectl(&["get", "pod", &first, "-o", waiting]) == "CrashLoopBackOff"
    });
}

pub fn full_upgrade_to_2_7_that_stopped_the_server_is_rescued() -> Figures {
    let release = Release::install("upgraded", PLAIN);
    upgrade(&release);
    for (command, code) in [("status", 0), ("check", 5)] {
        let output = release.run(&[command]).expect(code);
        for words in ["unknown storage type file", "baoctl migrate-raft"] {
            assert!(output.text.contains(words), "{}", output.text);
        }
    }
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    restored(&release, &output);
    for put_off in ["open-ports", "prepare-followers"] {
        assert!(output.finished(put_off).contains("clients are down"));
    }
    let tried = output.finished("open-ports-in-rescue");
    assert!(tried.contains("reach each other"), "{tried}");
    release.expect_hook_unseals();
    release.verify();
    Figures::default()
}

/// Adds what OpenBao 2.7 cannot take over: LDAP, and child namespaces. Returns their check.
fn add_data_for_2_6(release: &Release) -> impl Fn() {
    let children = namespaces::seed(release);
    let api = release.api(&release.member(0));
    api.put("sys/auth/ldap", &json!({"type": "ldap"}));
    api.put("auth/ldap/groups/ops", &json!({"policies": "app"}));
    move || {
        namespaces::verify(release, &children);
        for member in release.members() {
            let api = release.api(&member);
            assert_eq!(api.seal_status()["version"], "2.6.2");
            let group = api.get("auth/ldap/groups/ops").1;
            assert_eq!(group["data"]["policies"], json!(["app"]), "{group}");
        }
    }
}

/// Kills a `helm upgrade` that has changed nothing yet, because it waits for the pod of a hook.
fn leave_pending_upgrade(release: &Release) {
    let chart = release.directory.path().join("slow");
    std::fs::create_dir_all(chart.join("templates")).unwrap();
    let hook = json!({"apiVersion": "v1", "kind": "Pod",
        "metadata": {"name": "hook", "annotations": {"helm.sh/hook": "pre-upgrade"}},
        "spec": {"nodeSelector": {"no": "node"}, "containers": [{"name": "it", "image": "none"}]}});
    std::fs::write(chart.join("templates/hook.yaml"), hook.to_string()).unwrap();
    let (name, namespace) = (release.kind.name, &release.namespace);
    let script = format!(
        "cp -r {}/. {1}
         helm upgrade {name} {1} -n {namespace} --reuse-values &
         kubectl -n {namespace} wait --for=create pod/hook --timeout=5m && kill -9 $!",
        cluster().chart.display(),
        chart.display()
    );
    expect_success(&cluster().shell(&script).output().unwrap(), &script);
    release.kubectl(&["delete", "pod", "hook"]);
    let history = cluster().helm(&["history", name, "-n", namespace]);
    assert!(history.contains("pending-upgrade"), "{history}");
}

/// The first run is rolled back, and the second one dies with its `helm`.
pub fn full_data_that_needs_2_6_is_rescued_with_that_version() -> Figures {
    let release = Release::install("downgraded", PLAIN);
    let verify = add_data_for_2_6(&release);
    upgrade(&release);
    let path = "jsonpath={.spec.template.spec.containers[0].image}";
    let image = || release.kubectl(&["get", "statefulset", release.kind.fullname, "-o", path]);
    let before = image();

    let until = [&BY_RESTORE[..], &["--until", "init"]].concat();
    let output = release.run(&release.with_consent(&until)).expect(0);
    let warning = "the run changes the release to OpenBao 2.6.2";
    assert!(output.text.contains(warning), "{}", output.text);
    assert_eq!(image(), before.replace("2.7.2", "2.6.2"));
    release.run(&release.with_consent(&["rollback"])).expect(0);
    assert_eq!(image(), before);

    let at = in_action("copy-sealed-data", Duration::ZERO);
    let killed = release.run_and_kill(&release.with_consent(&BY_RESTORE), at);
    assert_eq!(killed.code, -1, "{}", killed.text);
    leave_pending_upgrade(&release);
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    restored(&release, &output);
    assert!(
        output.text.contains("the release now runs OpenBao 2.6.2"),
        "{}",
        output.text
    );
    release.expect_hook_unseals();
    verify();
    Figures::default()
}

/// The release is rolled back in between, which starts the old server again.
pub fn full_server_scaled_to_zero_is_rescued() -> Figures {
    let release = Release::install("scaled-away", PLAIN);
    let first = release.member(0);
    let scale_away = || {
        let set = release.kind.fullname;
        release.kubectl(&["scale", "statefulset", set, "--replicas=0"]);
        release.kubectl(&["wait", "--for=delete", "pod", &first, "--timeout=90s"]);
    };
    scale_away();
    let until = [&BY_RESTORE[..], &["--until", "init"]].concat();
    release.run(&release.with_consent(&until)).expect(0);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    wait_for("the old server to serve again", || {
        release.health_status(&first) == Some(200)
    });
    release.expect_unchanged_source();
    scale_away();
    let output = release.run(&release.with_consent(&BY_RESTORE)).expect(0);
    restored(&release, &output);
    Figures::default()
}

pub fn full_release_on_raft_without_its_data_is_rescued() -> Figures {
    rescue_left_behind(&Release::install("left-behind", PLAIN), "2.6.2", &MIGRATE);
    Figures::default()
}

pub fn full_release_on_raft_and_2_7_gets_back_data_that_needs_2_6() -> Figures {
    let release = Release::install("left-behind-newer", PLAIN);
    let verify = add_data_for_2_6(&release);
    rescue_left_behind(&release, "2.7.2", &BY_RESTORE);
    verify();
    Figures::default()
}

/// The release is upgraded to Raft without its data. A Job would initialise the empty server, write
/// its key over the old one and unseal it; then a client uses it.
fn rescue_left_behind(release: &Release, version: &str, command: &[&str]) {
    let secret = release.kind.unseal_secret;
    let read = ["get", "secret", secret, "-o", "jsonpath={.data.unseal-key}"];
    let old = base64_simd::STANDARD.decode_to_vec(release.kubectl(&read));
    let old = String::from_utf8(old.unwrap()).unwrap();
    let keys = release.directory.path().join("old.json");
    let text = json!({"unseal_keys_b64": [old], "root_token": release.token});
    std::fs::write(&keys, text.to_string()).unwrap();

    // Like the chart's default, these values do not tell the members of each other.
    let values = std::fs::read_to_string(cluster().values("ha-raft")).unwrap();
    let (mut lines, mut kept) = (values.lines(), String::new());
    while let Some(line) = lines.next() {
        if line.trim() == "retry_join {" {
            lines.nth(1);
        } else {
            kept = format!("{kept}{line}\n");
        }
    }
    let values = release.directory.path().join("raft.yaml");
    std::fs::write(&values, kept).unwrap();
    let [chart, values] = [&cluster().chart, &values].map(|path| path.display().to_string());
    let upgrade = ["upgrade", release.kind.name, &chart, "--reuse-values"];
    let tag = format!("server.image.tag={version}");
    let namespace = ["-n", &release.namespace, "-f", &values, "--set", &tag];
    cluster().helm(&[&upgrade[..], &namespace].concat());
    let first = release.member(0);
    release.kubectl(&["delete", "pod", &first]);
    wait_for("an empty server", || {
        release.health_status(&first) == Some(501)
    });
    let mut api = release.api(&first);
    let shares = json!({"secret_shares": 1, "secret_threshold": 1});
    let init = api.put("sys/init", &shares);
    let (key, token) = (&init["keys_base64"][0], &init["root_token"]);
    let patch = json!({"stringData": {"unseal-key": key, "root-token": token}}).to_string();
    release.kubectl(&["patch", "secret", secret, "-p", &patch]);
    api.put("sys/unseal", &json!({"key": key}));
    wait_for("the new cluster", || api.get("sys/health").0 == 200);
    api.set_token(token.as_str().unwrap());
    api.put("sys/mounts/new", &json!({"type": "kv"}));
    api.put("new/secret", &json!({"value": "kept"}));
    let mounts = api.get("sys/mounts").1;
    let uuid = mounts["data"]["new/"]["uuid"].as_str().unwrap();

    let refused = release.run(&["check"]).expect(5);
    assert!(
        refused.text.contains("with --keys-file"),
        "{}",
        refused.text
    );
    let migrate = [command, &["--keys-file", keys.to_str().unwrap()]].concat();
    let output = release.run(&release.with_consent(&migrate)).expect(0);
    output.expect_parity();
    release.expect_hook_unseals();
    // Until then a Secret of the run has the key of the new cluster.
    let clean = ["cleanup", "--grace", "0s"];
    release.run(&release.with_consent(&clean)).expect(0);
    release.verify();
    let saved = output.finished("stop-other-cluster").rsplit(' ').next();
    let mut found = false;
    let saved = SnapshotReader::open(saved.unwrap().as_ref()).unwrap();
    saved
        .for_each(|entry, _| {
            found |= entry == format!("logical/{uuid}/secret");
            Ok(())
        })
        .unwrap();
    assert!(found, "the new secret was not saved");
}
