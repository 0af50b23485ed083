//! A real `PostgreSQL` in a temporary directory, and a source that manages its logins.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use serde_json::{Value, json};

use crate::target::{CommandOutput, TestTarget, signal, soon};

const INSTALLED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/postgresql/17");
const PASSWORD: &str = "sample";
const SIGQUIT: i32 = 3;

/// Returns the user without privileges that a test of root uses; `None` for all other users.
pub fn plain_user() -> Option<u32> {
    rustix::process::geteuid().is_root().then_some(65534)
}

/// Returns a command that does not run as root.
pub fn without_root(program: &Path) -> Command {
    let mut command = Command::new(program);
    command.current_dir("/");
    if let Some(id) = plain_user() {
        command.uid(id).gid(id);
    }
    command
}

/// True if that user can read the path: the checkout may be in root's home.
fn is_reachable(path: &Path) -> bool {
    let readable = without_root("test".as_ref()).arg("-r").arg(path).status();
    readable.unwrap().success()
}

/// Returns a command of `PostgreSQL`, which refuses root and runs only where it was installed.
fn server_command(program: &Path) -> Command {
    let Some(id) = plain_user().filter(|_| !is_reachable(program)) else {
        return without_root(program);
    };
    let mut command = Command::new("setpriv");
    command
        .args([format!("--reuid={id}"), format!("--regid={id}")])
        .args(["--clear-groups", "--securebits=+no_setuid_fixup"])
        .args(["--inh-caps=+dac_override", "--ambient-caps=+dac_override"])
        .arg(program);
    command
}

/// Returns a path at which that user finds a program.
pub fn make_reachable(path: &Path, directory: &Path) -> PathBuf {
    if is_reachable(path) {
        return path.to_owned();
    }
    succeed(Command::new("cp").arg("-a").arg(path).arg(directory));
    directory.join(path.file_name().unwrap())
}

#[track_caller]
pub fn succeed(command: &mut Command) {
    CommandOutput::from(command.output().unwrap()).expect_code(0);
}

/// A running database, stopped when it is dropped.
pub struct Postgres {
    server: Child,
    programs: PathBuf,
    port: u16,
    directory: tempfile::TempDir,
}

impl Postgres {
    pub fn start() -> Self {
        let installed = Path::new(INSTALLED);
        assert!(installed.is_dir(), "`make postgresql` gets the database");
        // The path of its socket must be short.
        let directory = tempfile::tempdir_in("/tmp").unwrap();
        let home = directory.path();
        fs::write(home.join("password"), PASSWORD).unwrap();
        for path in [home, &home.join("password")] {
            chown(path, plain_user(), plain_user()).unwrap();
        }
        let programs = installed.join("bin");
        let command = |name: &str, arguments: &str| {
            let mut command = server_command(&programs.join(name));
            command.current_dir(home).env("LC_ALL", "C");
            command.args(arguments.split(' '));
            command
        };
        let create = "-N -D data -U admin -A scram-sha-256 --pwfile password";
        succeed(&mut command("initdb", create));
        let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr();
        let port = free.unwrap().port();
        let serve = format!("-F -D data -h 127.0.0.1 -p {port} --log_connections=on -k");
        let log = File::create(home.join("log")).unwrap();
        let server = command("postgres", &serve).arg(home).stderr(log).spawn();
        let mut started = Self {
            server: server.unwrap(),
            programs,
            port,
            directory,
        };
        soon("database", || {
            let ended = started.server.try_wait().unwrap();
            assert!(ended.is_none(), "{}", started.log());
            started.log().contains("ready to accept connections")
        });
        started
    }

    fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).unwrap()
    }

    /// Counts the connections so far.
    pub fn connections(&self) -> usize {
        self.log().matches("connection received").count()
    }

    fn query(&self, user: &str, password: &str, sql: &str) -> CommandOutput {
        let mut psql = Command::new(self.programs.join("psql"));
        psql.args(["-XAtwq", "-h", "127.0.0.1", "-p", &self.port.to_string()])
            .args(["-U", user, "-c", sql, "postgres"])
            .env("PGPASSWORD", password);
        psql.output().unwrap().into()
    }

    /// Lists the logins with the hashes of their passwords.
    pub fn logins(&self) -> String {
        let sql = "select rolname, rolpassword from pg_authid where rolcanlogin order by 1";
        self.query("admin", PASSWORD, sql)
            .expect_code(0)
            .out
            .clone()
    }

    /// True if the credentials in a response of the server work.
    pub fn accepts(&self, response: &Value) -> bool {
        let field = |name: &str| response["data"][name].as_str().unwrap();
        self.query(field("username"), field("password"), "select 1")
            .code
            == 0
    }

    /// Mounts `database/` with the static role `app`. A child namespace uses the Unix socket.
    pub fn mount(&self, source: &TestTarget, namespace: &str, rotation: &str) {
        let (host, user) = match namespace {
            "" => ("127.0.0.1", "app"),
            _ => (self.directory.path().to_str().unwrap(), "child"),
        };
        let create = format!("create role {user} login");
        self.query("admin", PASSWORD, &create).expect_code(0);
        let put = |path: &str, body| call(source, "PUT", &format!("{namespace}{path}"), &body);
        put("sys/mounts/database", json!({"type": "database"}));
        let login = "user={{username}} password={{password}} dbname=postgres sslmode=disable";
        let config = json!({
            "plugin_name": "postgresql-database-plugin", "allowed_roles": "*",
            "username": "admin", "password": PASSWORD,
            "connection_url": format!("host={host} port={} {login}", self.port),
        });
        put("database/config/pg", config);
        let role = json!({"db_name": "pg", "username": user, "rotation_period": rotation});
        put("database/static-roles/app", role);
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        if matches!(self.server.try_wait(), Ok(None)) {
            signal(self.server.id().try_into().unwrap(), SIGQUIT);
            let _ = self.server.wait();
        }
    }
}

/// Sends a request to the first member, and expects success.
#[track_caller]
pub fn call(target: &TestTarget, method: &str, path: &str, body: &Value) -> Value {
    let (status, answer) = target.ask(method, "openbao-0", path, &target.token(), body);
    assert!(status < 300, "{path}: {status} {answer}");
    answer
}

/// Creates a login with a lease.
pub fn lease_login(source: &TestTarget, namespace: &str, ttl: &str) -> Value {
    let create = r#"create role "{{name}}" login password '{{password}}'"#;
    let role = json!({"db_name": "pg", "default_ttl": ttl, "creation_statements": create});
    let path = |kind: &str| format!("{namespace}database/{kind}/web");
    call(source, "PUT", &path("roles"), &role);
    call(source, "GET", &path("creds"), &Value::Null)
}
