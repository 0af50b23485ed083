//! Keys and real data go nowhere that the operator has not put them.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use baoctl_platform::SecretName;
use secrecy::ExposeSecret;

use crate::target::{MIGRATE, SIGKILL, TestTarget, files, soon};
use crate::work;

const FIRST: &str = "openbao-0";

#[test]
fn backup_has_no_file_that_an_init_script_left_in_the_data_directory() {
    let target = TestTarget::with_source(&["--entries=50"]);
    let keys = target.keys_file(&target.token());
    let data = target.work().join("nodes/openbao-0/data");
    fs::create_dir(data.join("keys")).unwrap();
    for name in ["init.json", "keys/init.json"] {
        fs::copy(&keys, data.join(name)).unwrap();
    }
    target
        .run(&[&MIGRATE[..], &["--until=snapshot"]].concat())
        .expect_code(0);
    let keys = target.keys(SecretName::Unseal).unwrap();
    let written = files(&target.work().join("run"));
    assert!(written.keys().any(|it| it.ends_with("backup.tar")));
    for (file, bytes) in written {
        let has_share = String::from_utf8_lossy(&bytes).contains(keys.shares[0].expose_secret());
        assert!(!has_share, "{}", file.display());
    }
}

#[test]
fn servers_on_real_data_end_with_a_rehearsal_that_is_stopped_or_killed() {
    let real = TestTarget::with_source(&["--entries=50"]);
    let (keys, data) = (
        real.keys_file(&real.token()),
        real.work().join("nodes/openbao-0/data"),
    );
    let rehearse = [
        "rehearse",
        "--data-dir",
        data.to_str().unwrap(),
        "--keys-file",
        &keys,
    ];
    for signal in [15, SIGKILL] {
        let target = TestTarget::new();
        let is_running = || {
            let servers = target.platform().status().unwrap();
            servers.iter().any(|it| it.instance.is_some())
        };
        let mut running = target.start(&rehearse);
        running.until_step("snapshot");
        assert!(is_running());
        running.signal(signal);
        let failed = running.until(|it| it["event"] == "failed");
        running.end();
        if let Some(failed) = failed {
            assert!(!is_running() && failed["next"][0].to_string().contains("--discard"));
        }
        soon("the end of the servers", || !is_running());
    }
    real.assert_data(FIRST);
}

#[test]
fn program_below_the_current_directory_is_never_the_server() {
    let target = TestTarget::new();
    let stranger = target.path(".cache/bao/2.6.9/bao");
    fs::create_dir_all(stranger.parent().unwrap()).unwrap();
    fs::write(&stranger, "#!/bin/sh\nexit 1\n").unwrap();
    fs::set_permissions(&stranger, PermissionsExt::from_mode(0o755)).unwrap();
    let mut command = target.command(&["rehearse", "--source-only", "--entries=50"]);
    command
        .current_dir(target.path(""))
        .env_remove("BAOCTL_BAO");
    let output = command
        .env("PATH", work::bao().parent().unwrap())
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    target.assert_data(FIRST);
}
