//! The questions name the logins at a real database that an outage or a rollback breaks.

use serde_json::{Value, json};

use crate::postgres::{Postgres, call, lease_login};
use crate::target::{MIGRATE, ROLLBACK, TestTarget};

fn start() -> (TestTarget, Postgres) {
    let (target, database) = (
        TestTarget::with_source(&["--entries", "100"]),
        Postgres::start(),
    );
    database.mount(&target, "", "24h");
    (target, database)
}

fn renew(target: &TestTarget, login: &Value, ttl: &str) {
    let body = json!({"lease_id": login["lease_id"], "increment": ttl});
    call(target, "PUT", "sys/leases/renew", &body);
}

#[test]
fn consent_counts_the_leases_that_end_within_the_estimate() {
    let (target, database) = start();
    let [short, _long] = [(); 2].map(|()| lease_login(&target, "", "1h"));
    // Its outage is long enough for a lease to end in it.
    target.migrate("migrate-by-restore", "record-keys");
    let ask = || target.run(&["resume", "--yes"]);
    let question = ask();
    question.expect_words(&["clients are not served for about"]);
    assert!(!(question.out + &question.err).contains("leases that end"));

    // The backup has an hour for it. Without its database the lease stays, however slow this test
    // is.
    renew(&target, &short, "5s");
    drop(database);
    ask().expect_words(&["leases that end during the outage: 1 in database/."]);
}

#[test]
fn rollback_names_renewed_leases_and_rotated_passwords() {
    let (target, database) = start();
    let [renewed, _untouched] = [(); 2].map(|()| lease_login(&target, "", "1h"));
    let single = ["--voters", "1"];
    target.run(&[&MIGRATE[..], &single].concat()).expect_code(0);
    let harmless = target.run(&["rollback", "--dry-run"]);
    harmless.expect_code(0).expect_words(&["entries differ"]);
    let text = harmless.out + &harmless.err;
    assert!(
        !text.contains("renewed") && !text.contains("password"),
        "{text}"
    );

    renew(&target, &renewed, "2h");
    lease_login(&target, "", "1h");
    for path in ["database/rotate-role/app", "database/rotate-root/pg"] {
        call(&target, "PUT", path, &json!({}));
    }
    let read = || call(&target, "GET", "database/static-creds/app", &Value::Null);
    let rotated = read();
    assert!(database.accepts(&rotated));
    let named = [
        "renewed leases that end earlier than clients expect: 1 in database/",
        "such tokens stop working: 1 in database/",
        "rotated passwords in database/ that the source does not have: static-role/app.",
        "database/ loses its own password: config/pg.",
    ];
    for flag in ["--dry-run", "--lose-writes"] {
        let output = target.run(&["rollback", flag]);
        output.expect_words(&named);
        let password = rotated["data"]["password"].as_str().unwrap();
        assert!(!(output.out + &output.err).contains(password));
    }
    let done = target.run(&[&ROLLBACK[..], &["--lose-writes"]].concat());
    done.expect_code(0).expect_words(&named);
    assert!(!database.accepts(&read()));
}
