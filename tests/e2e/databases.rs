//! A real PostgreSQL or Consul, on this machine's address in the cluster's bridge.

use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};

use crate::cluster::{expect_success, wait_for};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const POSTGRESQL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/postgresql/17/bin");
const BRIDGE: &str = "10.77.0.1";
/// The password of PostgreSQL, and the token of Consul.
pub const PASSWORD: &str = "credential-of-the-storage";

/// A running database, stopped when it is dropped.
pub struct Database {
    server: Child,
    pub address: String,
    _directory: tempfile::TempDir,
}

fn free_port() -> u16 {
    let listener = TcpListener::bind((BRIDGE, 0)).unwrap();
    listener.local_addr().unwrap().port()
}

impl Database {
    pub fn postgresql() -> Self {
        // It refuses root, and the checkout may be in root's home.
        let user = "setpriv --reuid=65534 --regid=65534 --clear-groups --securebits=+no_setuid_fixup \
                    --inh-caps=+dac_override --ambient-caps=+dac_override";
        let started = Self::start(&format!(
            "echo {PASSWORD} >password
            {user} {POSTGRESQL}/initdb -N -D data -U bao -A scram-sha-256 --pwfile password
            echo 'host all all 10.0.0.0/8 scram-sha-256' >>data/pg_hba.conf
            exec {user} {POSTGRESQL}/postgres -F -D data -h {BRIDGE} -p $PORT -k '' 2>log"
        ));
        let is_ready = || started.psql("select").output().unwrap().status.success();
        wait_for("PostgreSQL to accept logins", is_ready);
        started
    }

    pub fn consul() -> Self {
        let made = Command::new("make").args(["-C", ROOT, "consul"]).output();
        expect_success(&made.unwrap(), "make consul");
        let (server, serf) = (free_port(), free_port());
        Self::start(&format!(
            r#"exec {ROOT}/.cache/consul/1.7.3/bin/consul agent -dev -log-level=err -bind=127.0.0.1 \
                -client={BRIDGE} -http-port=$PORT -hcl='disable_update_check = true
                ports {{ dns = -1, grpc = -1, serf_wan = -1, server = {server}, serf_lan = {serf} }}
                primary_datacenter = "dc1"
                acl {{ enabled = true, default_policy = "deny", tokens {{ master = "{PASSWORD}" }} }}'"#
        ))
    }

    fn start(script: &str) -> Self {
        let (directory, port) = (tempfile::tempdir().unwrap(), free_port().to_string());
        let mut shell = Command::new("sh");
        shell.args(["-ec", script]).current_dir(&directory);
        shell.envs([("PORT", &*port), ("LC_ALL", "C")]);
        let started = Self {
            server: shell.stdout(Stdio::null()).spawn().unwrap(),
            address: format!("{BRIDGE}:{port}"),
            _directory: directory,
        };
        wait_for("the database", || {
            TcpStream::connect(&started.address).is_ok()
        });
        started
    }

    /// Returns the connection string of PostgreSQL.
    pub fn url(&self) -> String {
        format!(
            "postgres://bao:{PASSWORD}@{}/postgres?sslmode=disable",
            self.address
        )
    }

    fn psql(&self, sql: &str) -> Command {
        let mut psql = Command::new(format!("{POSTGRESQL}/psql"));
        psql.args(["-XAtq", "-c", sql, &self.url()]);
        psql
    }

    /// Runs a command line of `consul` on this server.
    pub fn run_consul(&self, line: &str) -> String {
        let mut shell = Command::new("sh");
        shell.args(["-ec", &format!("{ROOT}/.cache/consul/1.7.3/bin/{line}")]);
        shell.env("CONSUL_HTTP_ADDR", &self.address);
        shell.env("CONSUL_HTTP_TOKEN", PASSWORD);
        expect_success(&shell.output().unwrap(), line)
    }

    pub fn query(&self, sql: &str) -> String {
        expect_success(&self.psql(sql).output().unwrap(), sql)
    }
}

impl Drop for Database {
    fn drop(&mut self) {
        let _ = kill_process(Pid::from_child(&self.server), Signal::INT);
        let _ = self.server.wait();
    }
}
