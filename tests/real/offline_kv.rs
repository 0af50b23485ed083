//! `snapshot list` and `snapshot get`, compared with what `bao kv` reads from the server.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::exact::call;
use crate::seals::Seal;
use crate::target::{CommandOutput, MIGRATE, TestTarget, baoctl, soon};
use crate::{pebbledb, work};

const CANARY: &str = "canary-value";
const HOSTILE: &str = "a\u{1b}[2J\u{9b}\u{202e}\r\nb\0 \n";

/// A server with secrets of each kind, and its keys.
struct Server {
    target: TestTarget,
    bao: PathBuf,
    keys: String,
}

impl Server {
    fn start(bao: PathBuf, more: &[&str]) -> Self {
        let args = [
            "--entries=20",
            "--shares=3",
            "--threshold=2",
            "--bao",
            bao.to_str().unwrap(),
        ];
        let target = TestTarget::with_source(&[&args, more].concat());
        let keys = target.keys_file("");
        let server = Self { target, bao, keys };
        server.fill();
        server
    }

    fn post(&self, path: &str, body: &Value) {
        call(&self.target, "POST", path, body);
    }

    /// Waits until a mount has finished its upgrade to version 2.
    fn wait_for(&self, mount: &str) {
        let (target, path) = (&self.target, format!("{mount}/config"));
        soon("KV version 2", || {
            target.send("GET", "openbao-0", &path, &target.token(), &Value::Null) == 200
        });
    }

    fn fill(&self) {
        let versioned = json!({"options": {"version": "2"}, "type": "kv"});
        self.post("sys/namespaces/a", &json!({}));
        self.post("a/sys/namespaces/b", &json!({}));
        self.post("sys/mounts/one", &json!({"type": "kv"}));
        self.post("sys/mounts/up", &json!({"type": "kv", "local": true}));
        self.post(
            "a/sys/mounts/one",
            &json!({"type": "kv", "config": {"default_lease_ttl": "2h"}}),
        );
        self.post("sys/mounts/deep/two", &versioned);
        self.post("a/b/sys/mounts/two", &versioned);
        for path in [
            "one/app",
            "one/app/db",
            "one/x.temp",
            "up/app/db",
            "a/one/app",
        ] {
            self.post(
                path,
                &json!({"password": format!("{CANARY} of {path}"), "empty": ""}),
            );
        }
        self.post("one/short", &json!({"ttl": "1h30m"}));
        self.post("sys/mounts/up/tune", &json!({"options": {"version": "2"}}));
        for mount in ["up", "deep/two", "a/b/two"] {
            self.wait_for(mount);
        }
        for version in 1..=4 {
            let data = json!({"data": {"password": format!("{CANARY} {version}")}});
            self.post("deep/two/data/app/db", &data);
            self.post("a/b/two/data/app", &data);
            self.post("sys/rotate", &json!({}));
        }
        self.post("deep/two/delete/app/db", &json!({"versions": [2]}));
        self.post("deep/two/destroy/app/db", &json!({"versions": [3]}));
        let settings = json!({"custom_metadata": {"owner": "x"}, "delete_version_after": "100h5s"});
        self.post("deep/two/metadata/app/ü x", &settings);
        let odd =
            json!({"text": HOSTILE, HOSTILE: "yes", "n": [1, 2.5, null, {"on": true}], "z": "012"});
        self.post("deep/two/data/app/ü x", &json!({"data": odd}));
    }

    fn bao(&self, words: &[&str]) -> CommandOutput {
        let mut command = Command::new(&self.bao);
        let address = &self.target.platform().status().unwrap()[0].address;
        command
            .env_clear()
            .env("BAO_ADDR", address)
            .env("BAO_TOKEN", self.target.token());
        command
            .env("HOME", self.target.path(""))
            .args(words)
            .output()
            .unwrap()
            .into()
    }

    fn read(&self, verb: &str, file: &Path, words: &[&str]) -> CommandOutput {
        let start = [
            "snapshot",
            verb,
            file.to_str().unwrap(),
            "--keys-file",
            &self.keys,
        ];
        let output = baoctl(&[&start, words].concat());
        assert!(!output.err.contains(CANARY), "{}", output.err);
        output
    }

    /// Returns each question with the answer of `bao`. Both programs accept flags with two dashes.
    fn ask_bao(&self) -> Vec<(Vec<&'static str>, CommandOutput)> {
        let questions = [
            "get,--format=json,one/app",
            "get,--format=json,one/short",
            "get,--format=json,--namespace=a,one/app",
            "get,--format=json,up/app/db",
            "get,--format=json,--mount=deep/two,app/ü x",
            "get,--format=json,--version=2,deep/two/app/db",
            "get,--format=json,--version=3,deep/two/app/db",
            "get,--format=json,--version=1,--ns=a/b,two/app",
            "get,--format=json,--field=data,deep/two/app/db",
            "get,--format=yaml,deep/two/app/db",
            "get,one/app/db",
            "get,deep/two/app/db",
            "get,--field=password,a/b/two/app",
            "get,--field=password,one/x.temp",
            "get,--field=none,one/app",
            "get,--field=password,--version=2,deep/two/app/db",
            "get,--version=9,deep/two/app/db",
            "get,deep/two/app",
            "list,one",
            "list,--format=json,deep/two/app/",
            "list,--format=json,--mount=up",
            "list,--format=json,one/none",
            "metadata,deep/two/app/db",
            "metadata,--format=json,deep/two/app/ü x",
        ];
        let ask = |question: &'static str| {
            let words: Vec<&str> = question.split(',').collect();
            let get = (words[0] == "metadata").then_some("get");
            let answer = self.bao(&[&["kv", words[0]], get.as_slice(), &words[1..]].concat());
            (words, answer)
        };
        questions.map(ask).into()
    }

    #[track_caller]
    fn assert_same(&self, file: &Path, answers: &[(Vec<&str>, CommandOutput)]) {
        for (words, theirs) in answers {
            let ours = match words[0] {
                "metadata" => self.read("list", file, &[&words[1..], &["--versions"]].concat()),
                verb => self.read(verb, file, &words[1..]),
            };
            let normalise = |output: &CommandOutput| {
                let mut value: Value = match words[1] {
                    "--format=json" => serde_json::from_str(&output.out).unwrap_or_default(),
                    "--format=yaml" => serde_saphyr::from_str(&output.out).unwrap_or_default(),
                    _ => output.out.clone().into(),
                };
                value.get_mut("request_id").map(Value::take);
                (output.code, value)
            };
            let errors = [&ours.err, &theirs.err];
            assert_eq!(
                normalise(&ours),
                normalise(theirs),
                "{} {words:?} {errors:?}",
                file.display()
            );
        }
    }

    /// Moves the server to Raft, and returns a snapshot that it saved.
    fn migrate(&self) -> PathBuf {
        let direct = ["--voters=1"];
        self.target
            .run(&[&MIGRATE[..], &direct].concat())
            .expect_code(0);
        let file = self.target.path("native.snap");
        self.bao(&[
            "operator",
            "raft",
            "snapshot",
            "save",
            file.to_str().unwrap(),
        ])
        .expect_code(0);
        file
    }
}

fn data_of(target: &TestTarget) -> PathBuf {
    target.work().join("nodes/openbao-0/data")
}

#[test]
fn secrets_in_each_kind_of_copy_read_as_from_the_server() {
    let server = Server::start(work::bao(), &[]);
    let (answers, data) = (server.ask_bao(), data_of(&server.target));
    server.assert_same(&data, &answers);

    let [archive, converted] = ["data.tar.gz", "data.snap"].map(|it| server.target.path(it));
    let mut tar = Command::new("tar");
    tar.arg("-czf")
        .arg(&archive)
        .arg("-C")
        .arg(data.parent().unwrap())
        .arg("data");
    assert!(tar.status().unwrap().success());
    server.assert_same(&archive, &answers);
    let [from, to] = [&archive, &converted].map(|it| it.to_str().unwrap());
    baoctl(&["snapshot", "convert", from, "--out", to]).expect_code(0);
    server.assert_same(&converted, &answers);

    assert_hidden_data_needs_a_request(&server, &converted);
    assert_bad_input_is_explained(&server, &converted);

    server.assert_same(&server.migrate(), &answers);
    // The old data has the migration lock now.
    let new = server.read("get", &data, &["one/app"]);
    new.expect_code(0).expect_words(&[CANARY, "vault.db"]);
    let old = server.read("get", &data, &["one/app", "--old-files"]);
    old.expect_code(0).expect_words(&[CANARY]);
}

#[test]
fn secrets_in_a_snapshot_of_2_7_read_as_from_the_server() {
    let server = Server::start(pebbledb::bao(), &["--source=pebbledb"]);
    let file = server.migrate();
    server.assert_same(&file, &server.ask_bao());
}

fn assert_hidden_data_needs_a_request(server: &Server, file: &Path) {
    let get = |words: &[&str]| server.read("get", file, words);
    let deleted = get(&["deep/two/app/db", "--version=2"]);
    deleted.expect_code(0).expect_words(&["add --deleted"]);
    assert!(!deleted.out.contains(CANARY));
    let asked = get(&[
        "deep/two/app/db",
        "--version=2",
        "--deleted",
        "--field=password",
    ]);
    assert_eq!(asked.out, format!("{CANARY} 2"));
    let destroyed = get(&[
        "deep/two/app/db",
        "--version=3",
        "--deleted",
        "--field=password",
    ]);
    destroyed
        .expect_code(2)
        .expect_words(&["its data is gone", "--versions"]);

    // `bao` removes escape sequences even in a pipe.
    assert_eq!(get(&["deep/two/app/ü x", "--field=text"]).out, HOSTILE);
    for format in ["--format=table", "--format=json"] {
        let shown = get(&["deep/two/app/ü x", format]);
        shown.expect_words(&["a\\u001b[2J\\u009b\\u202e"]);
        assert!(!shown.out.contains(|it: char| it.is_control() && it != '\n'));
    }
    let yaml = get(&["deep/two/app/ü x", "--format=yaml", "--field=data"]).out;
    assert!(
        !yaml.contains(|it: char| it.is_control() && it != '\n'),
        "{yaml:?}"
    );
    assert_eq!(
        serde_saphyr::from_str::<Value>(&yaml).unwrap()["text"],
        HOSTILE
    );

    let mounts = server.read("list", file, &[]);
    mounts
        .expect_code(0)
        .expect_words(&["a/b/two/ 2 a/one/ 1 deep/two/ 2", "up/ 2"]);
    let mounts = server.read("list", file, &["--ns=a", "b", "--json"]).out;
    let row = json!({"type": "kv", "description": "", "options": {"version": "2"}});
    assert_eq!(
        serde_json::from_str::<Value>(&mounts).unwrap(),
        json!({"b/two/": row})
    );

    let (reader, writer) = std::io::pipe().unwrap();
    drop(reader);
    let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
    command
        .args(["snapshot", "get"])
        .arg(file)
        .args(["one/app", "--keys-file", &server.keys]);
    let closed = command
        .stdout(writer)
        .stderr(Stdio::piped())
        .output()
        .unwrap();
    assert!(
        closed.status.success() && closed.stderr.is_empty(),
        "{closed:?}"
    );
}

fn assert_bad_input_is_explained(server: &Server, file: &Path) {
    let refuse = |file: &Path, words: &[&str], why: &str| {
        let output = server.read("get", file, words);
        output.expect_code(2).expect_words(&[why, "next:"]);
        assert_eq!(output.out, "");
    };
    refuse(file, &["none/app"], "no KV mount has the path /none/app");
    refuse(file, &["cubbyhole/app"], "a mount of type cubbyhole");
    refuse(file, &["one"], "no value found at one/");
    refuse(file, &["deep/two/data/app/db"], " deep/two/app/");
    refuse(file, &["one/app", "--version=1"], "keeps no versions");
    refuse(Path::new("-"), &["one/app"], "it is empty");
    let (cut, bytes) = (server.target.path("cut.snap"), fs::read(file).unwrap());
    refuse(&cut, &["one/app"], "No such file");
    fs::write(&cut, &bytes[..bytes.len() - 20]).unwrap();
    refuse(&cut, &["one/app"], "the snapshot is damaged");

    let list = ["snapshot", "list", file.to_str().unwrap()];
    baoctl(&list)
        .expect_code(2)
        .expect_words(&["needs 2 of its unseal shares", "--keys-file"]);
    let keys: Value = serde_json::from_slice(&fs::read(&server.keys).unwrap()).unwrap();
    let own = keys["unseal_keys_b64"][0].as_str().unwrap();
    let other = "ab".repeat(32);
    for (shares, why) in [
        (format!("{own}\n{own}\n"), "and got 1"),
        (format!("{other}01\n{other}02\n"), "not its unseal shares"),
    ] {
        let keys = server.target.path("other.txt");
        fs::write(&keys, shares).unwrap();
        let output = baoctl(&[&list[..], &["--keys-file", keys.to_str().unwrap()]].concat());
        assert!(!output.expect_code(2).expect_words(&[why]).err.contains(own));
    }
}

#[test]
fn static_seal_is_opened_by_its_key_and_sealed_namespace_is_named() {
    let seal = Seal::of_file();
    let target = seal.source();
    call(&target, "POST", "sys/mounts/one", &json!({"type": "kv"}));
    call(&target, "POST", "one/app", &json!({"password": CANARY}));
    let own_seal = json!({"seal": "seal \"shamir\" {\n shares = 1\n threshold = 1\n}"});
    call(&target, "POST", "sys/namespaces/closed", &own_seal);
    let (data, key) = (data_of(&target), target.path("key"));
    let read = |verb: &str, words: &[&str], text: &str| {
        fs::write(&key, text).unwrap();
        let [data, key] = [&data, &key].map(|it| it.to_str().unwrap());
        baoctl(&[&["snapshot", verb, data, "--seal-key-file", key], words].concat())
    };
    let (raw, field) = (&seal.credential, ["one/app", "--field=password"]);
    let base64 = base64_simd::STANDARD.encode_to_string(raw);
    for text in [raw.clone(), hex::encode(raw), base64 + "\n"] {
        assert_eq!(read("get", &field, &text).expect_code(0).out, CANARY);
    }
    read("get", &field, &"x".repeat(32))
        .expect_code(2)
        .expect_words(&["not the key of its seal"]);
    read("get", &field, "short")
        .expect_code(2)
        .expect_words(&["no key of 32 bytes"]);
    let sealed = "the namespace closed/ has a seal of its own";
    read("list", &[], raw)
        .expect_code(0)
        .expect_words(&["one/", sealed]);
    read("get", &["closed/kv/app"], raw)
        .expect_code(2)
        .expect_words(&[sealed]);
    let bare = baoctl(&["snapshot", "list", data.to_str().unwrap()]);
    bare.expect_code(2).expect_words(&["--seal-key-file"]);
}

#[test]
fn data_of_a_transit_seal_is_refused_before_keys_are_asked_for() {
    let seal = Seal::transit();
    let target = seal.source();
    baoctl(&[
        "snapshot",
        "list",
        data_of(&target).to_str().unwrap(),
        "--ask-keys",
    ])
    .expect_code(2)
    .expect_words(&[
        "type transit",
        "recovery keys do not",
        "baoctl docs read-a-snapshot",
    ]);
}
