//! Rehearsals of each built-in runbook.

use std::path::Path;
use std::process::{Command, Stdio};

use baoctl_bao::{Health, Node};
use baoctl_core::model::StorageKind;
use baoctl_machine::local::find_bao;

use crate::target::{
    TestTarget, assert_compared_on, assert_read_back, assert_whole, signal, soon, wait,
};

#[test]
fn full_each_runbook_migrates_with_one_share_and_with_three_of_five() {
    let books = [
        "migrate-raft",
        "migrate-by-restore",
        "operator-migrate",
        "migrate-host",
    ];
    let runs = books
        .into_iter()
        .flat_map(|book| [(book, "1", "1"), (book, "5", "3")])
        .map(|(book, shares, threshold)| {
            std::thread::spawn(move || {
                let target = TestTarget::new();
                let output = target.run(&[
                    "rehearse",
                    "--json",
                    "--entries",
                    "500",
                    "--runbook",
                    book,
                    "--shares",
                    shares,
                    "--threshold",
                    threshold,
                ]);
                output.expect_code(0);
                let summary = output.summary();
                let is_host = book == "migrate-host";
                assert_compared_on(&summary, if is_host { 1 } else { 3 });
                assert_read_back(&summary);
                assert!(summary["entries"].as_u64() >= Some(500));
                let status = target.run(&["status"]);
                status.expect_words(&["the rehearsal stopped its servers at its end"]);
                // The first line is about the servers. Those about the run see no fault in it.
                let (verdict, run) = status.out.split_once('\n').unwrap();
                assert!(verdict.starts_with("clients are not served"), "{verdict}");
                assert!(!run.contains("not served"), "{run}");
                let outage = summary["outage_seconds"].as_f64().unwrap();
                (book, shares, threshold, outage)
            })
        })
        .collect::<Vec<_>>();
    println!("{:<20} {:>8} {:>10}", "runbook", "shares", "outage");
    for run in runs {
        let (book, shares, threshold, outage) = run.join().unwrap();
        println!("{book:<20} {threshold:>3} of {shares} {outage:>8.1} s");
        assert!(outage > 0.0);
    }
}

#[test]
fn full_values_over_the_entry_size_can_be_written_after_the_migration() {
    for book in ["migrate-raft", "migrate-by-restore", "operator-migrate"] {
        assert_large_values_can_be_written(book);
    }
}

fn assert_large_values_can_be_written(book: &str) {
    let target = TestTarget::new();
    let args = [
        "rehearse",
        "--json",
        "--entries",
        "100",
        "--large",
        "--keep",
        "--runbook",
        book,
    ];
    let output = target.run(&args);
    output.expect_code(0);
    assert_whole(&output.summary());
    let config = target.work().join("nodes/openbao-0/config.hcl");
    let config = std::fs::read_to_string(config).unwrap();
    assert!(config.contains("max_entry_size"), "{config}");
    let body = serde_json::json!({"data": {"blob": "x".repeat(1_400_000)}});
    let (leader, path) = (target.leader(), "secret/data/large-again");
    let status = target.send("PUT", &leader, path, &target.token(), &body);
    assert_eq!(status, 200, "a value over 1 MiB is accepted");
}

#[test]
fn rehearsal_on_own_data_only_reads_it() {
    let own = TestTarget::with_source(&["--entries", "150"]);
    let keys = own.keys_file(&own.token());
    let data = own.work().join("nodes/openbao-0/data");
    replace_audit_device(&own, &keys);
    let before = crate::target::files(&data);

    let target = TestTarget::new();
    assert_unfit_input_is_refused(&target, &data, Path::new(&keys));
    let output = target.run(&[
        "rehearse",
        "--json",
        "--data-dir",
        data.to_str().unwrap(),
        "--keys-file",
        &keys,
    ]);
    output.expect_code(0);
    let summary = output.summary();
    assert_eq!(summary["parity"]["missing"], 0);
    assert_eq!(summary["parity"]["unexplained"], 0);
    assert!(summary["entries"].as_u64() >= Some(150));
    assert_eq!(
        before,
        crate::target::files(&data),
        "the operator's data is only read"
    );
}

/// Gives the source an audit device whose path does not exist afterwards, and stops it.
fn replace_audit_device(own: &TestTarget, keys: &str) {
    signal(own.pid("openbao-0"), 9);
    let node = own.work().join("nodes/openbao-0");
    std::fs::remove_file(node.join("data/core/_audit")).unwrap();
    let config = std::fs::read_to_string(node.join("config.hcl")).unwrap();
    let path = own.path("elsewhere");
    // Only root could enter the one that the server makes.
    std::fs::create_dir(&path).unwrap();
    let elsewhere = format!("{}/audit.log", path.display());
    let changed = config.replace("audit/audit.log", &elsewhere);
    assert_ne!(changed, config);
    std::fs::write(own.path("changed.hcl"), changed).unwrap();
    let mut server = Command::new(find_bao(None, StorageKind::File).unwrap())
        .arg("server")
        .arg(format!("-config={}", own.path("changed.hcl").display()))
        .current_dir(&node)
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let keys: serde_json::Value =
        serde_json::from_str(&std::fs::read_to_string(keys).unwrap()).unwrap();
    let share = serde_json::json!({"key": keys["unseal_keys_b64"][0]});
    soon("the source to answer", || {
        wait(own.node("openbao-0").seal_status()).is_ok()
    });
    own.send("PUT", "openbao-0", "sys/unseal", "", &share);
    soon("the other audit device", || {
        path.join("audit.log").is_file()
    });
    soon("the source to be active", || {
        wait(own.node("openbao-0").health()).is_ok_and(|it| it == Health::Active)
    });
    server.kill().unwrap();
    server.wait().unwrap();
    std::fs::remove_dir_all(path).unwrap();
}

/// Expects that unfit data or keys are refused, and that nothing remains.
fn assert_unfit_input_is_refused(target: &TestTarget, data: &Path, keys: &Path) {
    let [empty, junk, other] = ["empty", "junk", "other.json"].map(|name| target.path(name));
    std::fs::create_dir(&empty).unwrap();
    std::fs::write(&junk, "{").unwrap();
    let shares = serde_json::json!({"unseal_keys_b64": ["7".repeat(64)], "root_token": "x"});
    std::fs::write(&other, shares.to_string()).unwrap();
    for (data, keys, words) in [
        (data, junk.as_path(), "bao operator init"),
        (data, &other, "other.json do not unseal this data"),
        (&junk, keys, "the same command with data"),
        (&empty, keys, "empty has no entry"),
    ] {
        let [data, keys] = [data, keys].map(|path| path.to_str().unwrap());
        let output = target.run(&["rehearse", "--data-dir", data, "--keys-file", keys]);
        output
            .expect_code(2)
            .expect_words(&[words, "the same command with data"]);
        assert!(!target.work().exists(), "{words}");
    }
    let junk = ["--from-snapshot", junk.to_str().unwrap()];
    let given = [&junk[..], &["--keys-file", keys.to_str().unwrap()]].concat();
    target
        .run(&[&["rehearse"][..], &given].concat())
        .expect_code(5)
        .expect_words(&[&format!(
            "next: baoctl rehearse {} --discard --work-dir",
            given.join(" ")
        )]);
    std::fs::remove_dir_all(target.work()).unwrap();
}
