//! A unit on PostgreSQL, which runs on the loopback of the same machine.

use crate::machine::{Container, NEWER_BAO, assert_ends, outage, run, run_until};
use crate::unit::{CONFIGURATION, LOG_IN, MIGRATE, RESUME, ROLLBACK, assert_serves};

const INSTALLED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/postgresql/17");
const PASSWORD: &str = "credential-of-the-storage";
/// Starts a second server on the same storage.
const SECOND: &str = "bao server -config=/root/second.hcl";

fn url(password: &str, port: u16) -> String {
    format!("postgres://bao:{password}@127.0.0.1:{port}/postgres?sslmode=disable")
}

fn start() -> Container {
    // It runs only where it was installed.
    let installed = std::fs::canonicalize(INSTALLED).unwrap();
    let installed = installed.display();
    let volume = format!("--volume={installed}:{installed}:ro");
    let host = Container::boot("postgresql", &["--hostname=bao-host", &volume]);
    let storage = |port: u16| {
        let url = url(PASSWORD, 5432);
        format!(
            "api_addr = \"https://127.0.0.1:{port}\"\nstorage \"postgresql\" {{\n  \
             connection_url = \"{url}\"\n  ha_enabled = \"true\""
        )
    };
    host.shell(&format!(
        r#"set -e; chmod o+x /root; cd /tmp; echo {PASSWORD} >password; ln -s {installed}/bin/psql /usr/bin
        runuser -u daemon -- {installed}/bin/initdb -N -D db -U bao -A scram-sha-256 --pwfile password
        runuser -u daemon -- {installed}/bin/pg_ctl start -D db -l db.log -o '-F -h 127.0.0.1'
        echo '{} }} listener "tcp" {{ address = "127.0.0.1:8300", tls_disable = true }}' >/root/second.hcl"#,
 storage(8300)
    ));
    let file = "storage \"file\" { # one file per entry\n  path = \"/opt/openbao/data\"";
    let enable = "until bao secrets list >/dev/null; do sleep 0.2; done; bao secrets enable";
    let install = include_str!("install.sh").replace(file, &storage(8200));
    host.shell(&install.replace("bao secrets enable", enable));
    host
}

fn query(host: &Container, sql: &str) -> String {
    let url = url(PASSWORD, 5432);
    host.shell(&format!(
        "psql -XAtq -v ON_ERROR_STOP=1 '{url}' <<'END'\n{sql}\nEND"
    ))
}

fn is_locked(host: &Container) -> bool {
    !query(
        host,
        "select 1 from openbao_kv_store where key = 'migration'",
    )
    .is_empty()
}

#[track_caller]
fn assert_says(host: &Container, words: &[&str], code: i32, text: &str) {
    let said = assert_ends(&host.command(words), code, &[text]);
    assert!(!said.contains(PASSWORD), "{said}");
}

#[test]
fn full_unit_on_postgresql_is_refused_before_the_outage_with_the_cause() {
    let host = start();
    let refuses = |cause| {
        assert_says(&host, &MIGRATE, 5, cause);
        assert_serves(&host, "postgresql");
        assert!(!is_locked(&host));
    };
    for (url, cause) in [
        (url("wrong", 5432), "password authentication failed"),
        (url(PASSWORD, 5433), "connection refused"),
    ] {
        host.shell(&format!(
            "echo 'BAO_PG_CONNECTION_URL={url}' >>/etc/openbao/openbao.env"
        ));
        refuses(cause);
        host.shell("sed -i /BAO_PG/d /etc/openbao/openbao.env");
    }

    query(
        &host,
        "insert into openbao_kv_store values ('/', '/sys/', repeat('a', 300), 'x')",
    );
    refuses("The copy ended early");
    query(
        &host,
        "delete from openbao_kv_store where length(key) = 300",
    );

    let delay = |body: &str| {
        let function = "create or replace function delay() returns trigger language plpgsql";
        query(&host, &format!("{function} as $$ begin {body}; end $$"));
    };
    delay("perform pg_sleep(3); return new");
    query(
        &host,
        "create trigger delay before insert on openbao_kv_store for each row
        when (new.key = 'migration') execute function delay()",
    );
    // The copy of a killed run removes its lock.
    let (migrate, url) = (MIGRATE.join(" "), url(PASSWORD, 5432));
    host.shell(&format!(
        "sleeps() {{ psql -c 'select wait_event from pg_stat_activity' '{url}' | grep PgSleep; }}
        {migrate} </dev/null &
        until sleeps; do sleep 0.2; done
        kill -KILL $!
        while sleeps || systemctl list-jobs | grep storage; do sleep 0.2; done"
    ));
    assert!(!is_locked(&host));
    delay("perform pg_sleep(70); raise 'late'");
    assert_says(&host, &RESUME, 5, "did not answer for 30 s");
    query(&host, "drop function delay cascade");

    host.shell("chown root /opt/openbao/data");
    refuses("cannot write to /opt/openbao/data");
    host.shell("chown openbao /opt/openbao/data");

    host.shell(&format!(
        r#"{SECOND} >/tmp/second.log 2>&1 </dev/null &
        . /etc/openbao/openbao.env
        until bao operator unseal -address=http://127.0.0.1:8300 "$BAO_UNSEAL_KEY"; do sleep 0.2; done
        export BAO_TOKEN="$(sed -n 's/.*"root_token": "\(.*\)".*/\1/p' /root/keys.json)"
        until bao operator members -address=https://127.0.0.1:8200 -tls-skip-verify | grep :8300; do sleep 0.5; done"#
    ));
    refuses("Stop the others");
}

#[test]
fn full_unit_on_postgresql_moves_to_raft_and_back() {
    let host = start();
    let before = host.shell(CONFIGURATION);
    let with = |words: &[&'static str], flag| [words, &[flag]].concat();
    assert_says(
        &host,
        &with(&MIGRATE, "--dry-run"),
        0,
        "the storage was not read",
    );
    assert_says(
        &host,
        &with(&MIGRATE, "--until=record-keys"),
        0,
        "uses postgresql storage",
    );
    query(&host, include_str!("../cluster/noise.sql"));
    assert_says(&host, &RESUME, 10, "changed after it was copied");
    query(
        &host,
        "drop function noise cascade; delete from openbao_kv_store where key = 'noise'",
    );
    // With `--max-outage` the run has rolled back by itself.
    assert_serves(&host, "postgresql");

    // OpenBao 2.7 still has this storage.
    run(&[
        "podman",
        "cp",
        NEWER_BAO,
        &format!("{}:/usr/bin/new", host.0),
    ]);
    host.shell("mv /usr/bin/new /usr/bin/bao; systemctl reset-failed; systemctl restart openbao
        until bao status -address=https://127.0.0.1:8200 -tls-skip-verify | grep 'Mode.*active'; do sleep 0.2; done");
    assert_says(&host, &MIGRATE, 0, "DROP TABLE");
    assert_serves(&host, "raft");
    let second = host.shell(&format!("timeout 20 {SECOND} 2>&1 || true"));
    assert!(second.contains("Storage migration in progress"), "{second}");
    assert_says(
        &host,
        &with(&ROLLBACK, "--dry-run"),
        0,
        "the storage was not read",
    );
    assert_says(&host, &ROLLBACK, 0, "serves from postgresql");
    assert_serves(&host, "postgresql");
    assert_eq!(host.shell(CONFIGURATION), before);

    let events = run_until(&host.command(&MIGRATE), None, &[]);
    println!("    outage {:.1} s", outage(&events));
    let cleanup = [
        "baoctl",
        "cleanup",
        "--unit=openbao",
        "--yes",
        "--grace=0s",
        "--confirm-outage=openbao",
    ];
    assert_says(&host, &cleanup, 0, "DROP TABLE");
    assert_serves(&host, "raft");
    assert!(is_locked(&host));
    let left = format!(
        "grep -rl {PASSWORD} /var/lib/baoctl* /etc/openbao /run /var/log; ls -d /var/lib/baoctl-*; true"
    );
    assert_eq!(host.shell(&left), "");
}

#[test]
fn full_rows_that_the_copy_lacks_fail_the_run_and_few_connections_are_enough() {
    let host = start();
    let hidden = r"'kv/CORP\joe/db/pw'";
    host.shell(&format!(
        "set -e; {LOG_IN}; bao secrets enable kv; bao write {hidden} v=1"
    ));
    query(&host, &format!(
        "create role few login password '{PASSWORD}' connection limit 2; grant all on all tables in schema public to few;
        grant all on schema public to few; alter table openbao_kv_store owner to few; alter table openbao_ha_locks owner to few"
    ));
    let few = url(PASSWORD, 5432).replace("//bao", "//few");
    host.shell(&format!(
        "echo 'BAO_PG_CONNECTION_URL={few}' >>/etc/openbao/openbao.env"
    ));
    let until = [&MIGRATE[..], &["--until=record-keys"]].concat();
    assert_says(&host, &until, 5, "/db/pw. Write each such secret");
    host.shell(&format!(
        "set -e; {LOG_IN}; bao write kv/joe/db/pw v=1; bao delete {hidden}"
    ));
    let resume = [&RESUME[..], &["--until=record-keys"]].concat();
    assert_says(
        &host,
        &resume,
        0,
        "the table has no row that the server does not list",
    );

    // A list takes this row for an empty directory, so only the count shows it.
    query(
        &host,
        "insert into openbao_kv_store values ('/', '/sys/', 'late/', 'x')",
    );
    assert_says(&host, &RESUME, 10, "rows, but its copy has");
    assert_serves(&host, "postgresql");
    query(&host, "delete from openbao_kv_store where key = 'late/'");
    // Since its restart, the server logs in with that role too.
    query(&host, "alter role few connection limit -1");
    let said = assert_ends(&host.command(&MIGRATE), 0, &["DROP TABLE"]);
    assert!(!said.contains("SELECT"), "{said}");
    assert_serves(&host, "raft");
    assert!(is_locked(&host));
}
