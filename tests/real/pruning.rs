//! A snapshot that no one has decrypted does not end the history of older ones.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::{Value, json};

use crate::exact::call;
use crate::target::{MIGRATE, TestTarget, plain_client, wait};
use crate::work;

const RULE: &str = include_str!("../../crates/platform/src/list_expired.sh");
const SAVE: &str = include_str!("../../crates/platform/src/save_snapshot.sh");
const PRUNE_S3: &str = include_str!("../../crates/kubernetes/src/automation/prune_s3.sh");
const CACHE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache");

fn list_files(directory: &Path) -> Vec<String> {
    let name = |it: std::io::Result<fs::DirEntry>| it.unwrap().file_name().into_string().unwrap();
    let mut names: Vec<String> = fs::read_dir(directory).unwrap().map(name).collect();
    names.sort();
    names
}

/// Writes a file for the first three days of 2001, and returns their names.
fn write_history(directory: &Path, prefix: &str) -> [String; 3] {
    [1, 2, 3].map(|day| {
        let name = format!("{prefix}-2001010{day}T000000Z.snap");
        fs::write(directory.join(&name), "older").unwrap();
        name
    })
}

#[track_caller]
fn expect_success(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{errors}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn job_and_backup_without_shares_keep_the_first_of_a_month_and_the_last_verified_snapshot() {
    let target = TestTarget::with_source(&["--entries", "10", "--shares=3", "--threshold=2"]);
    let direct = ["--voters=1"];
    target.run(&[&MIGRATE[..], &direct].concat()).expect_code(0);

    let (saved, keys) = (target.path("saved"), target.path("token.json"));
    let one_share = target.keys(baoctl_platform::SecretName::Unseal).unwrap();
    let share = secrecy::ExposeSecret::expose_secret(&one_share.shares[0]);
    let too_few = json!({"unseal_keys_b64": [share], "root_token": target.token()});
    fs::write(&keys, too_few.to_string()).unwrap();
    let [directory, keys] = [&saved, &keys].map(|it| it.to_str().unwrap());
    let back_up = || {
        let words = ["backup", directory, "--keep=1", "--keys-file", keys];
        target.run(&words).expect_code(5);
    };
    back_up();
    let first = list_files(&saved).remove(0);
    let [oldest, ..] = write_history(&saved, first.rsplit_once('-').unwrap().0);
    std::thread::sleep(std::time::Duration::from_secs(1));
    back_up();
    let left = list_files(&saved);
    assert_eq!(left[..2], [oldest, first]);
    assert!(
        left.len() == 3 && left[2].starts_with("unverified-"),
        "{left:?}"
    );

    let login = "auth/baoctl-backup";
    let post = |path: &str, body: Value| call(&target, "POST", path, &body);
    post(&format!("sys/{login}"), json!({"type": "approle"}));
    let policy = r#"path "sys/storage/raft/snapshot" { capabilities = ["read"] }"#;
    post("sys/policies/acl/save", json!({"policy": policy}));
    let role = json!({"role_id": "job", "token_policies": "save", "bind_secret_id": false,
        "token_bound_cidrs": "127.0.0.1/32"});
    post(&format!("{login}/role/job"), role);
    let scheduled = target.path("scheduled");
    fs::create_dir(&scheduled).unwrap();
    let [oldest, verified, _] = write_history(&scheduled, "job");
    fs::write(scheduled.join(".job.verified"), &verified).unwrap();
    let release: Value =
        serde_json::from_slice(&fs::read(target.work().join("local.json")).unwrap()).unwrap();
    let address = format!("http://127.0.0.1:{}", release["members"][0]["api_port"]);
    let mut job = Command::new("sh");
    job.args(["-c", &format!("{RULE}{SAVE}"), "sh", "role_id=job"]);
    job.env("BAO", work::bao()).env("HOME", target.path(""));
    job.env("DIRECTORY", &scheduled).env_remove("BAO_TOKEN");
    expect_success(job.envs([("PREFIX", "job"), ("KEEP", "1"), ("ADDRESSES", &address)]));
    let left = list_files(&scheduled);
    assert_eq!(left[1..3], [oldest, verified]);
    assert!(left.len() == 4 && !left[3].contains("-2001"), "{left:?}");
}

struct Store(Child);

impl Drop for Store {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// S3 itself cannot be had: `moto` answers on the loopback, and `s3cmd` is that of the agent.
#[test]
fn job_for_s3_reads_its_upload_back_and_then_removes_only_its_own_expired_files() {
    let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr();
    let address = free.unwrap().to_string();
    let mut moto = Command::new("python3");
    moto.args(["-m", "moto.server", "-H", "127.0.0.1", "-p", &address[10..]]);
    moto.env("PYTHONPATH", format!("{CACHE}/moto/5.2.7"));
    moto.env("AWS_EC2_METADATA_DISABLED", "true");
    let _store = Store(moto.stderr(Stdio::null()).spawn().unwrap());
    crate::seals::await_moto(&address);
    let put = |path: &str, body: &[u8]| {
        let request = plain_client().put(format!("http://{address}/{path}"));
        wait(async { request.body(body.to_vec()).send().await?.error_for_status() }).unwrap();
    };
    put("bucket", b"");
    let name = |time: &str| format!("bao_2001-01-{time}.snapshot");
    let (stay, expired) = (["01-0300", "05-0300", "05-0400"], ["01-0400", "02-0300"]);
    for time in stay.iter().chain(&expired) {
        put(&format!("bucket/p/{}", name(time)), b"older");
        put(&format!("bucket/p/{}.checked", name(time)), b"");
    }
    // The agent saved the first before the schedule came. The second never read back.
    let unmarked = ["03-0300", "07-0300"];
    for time in unmarked {
        put(&format!("bucket/p/{}", name(time)), b"");
    }

    let (s3cmd, home) = (format!("{CACHE}/s3cmd/2.4.0"), tempfile::tempdir().unwrap());
    let job = |script: &str| {
        let mut job = Command::new("sh");
        job.args(["-c", script, "sh", "2"]).arg(home.path());
        job.env_clear().env("HOME", home.path()).envs([
            ("PATH", &*format!("{s3cmd}/bin:/usr/bin:/bin")),
            ("PYTHONPATH", &s3cmd),
            ("AWS_ACCESS_KEY_ID", "dummy"),
            ("AWS_SECRET_ACCESS_KEY", "dummy"),
            ("S3_HOST", &address),
            ("S3_BUCKET", "bucket"),
            ("S3_URI", "s3://bucket/p/"),
            ("S3CMD_EXTRA_FLAG", "--no-ssl"),
        ]);
        job
    };
    let s3 = |call: &str| {
        let script = format!("s3cmd --host=$S3_HOST --host-bucket=bucket --no-ssl {call} $S3_URI");
        expect_success(&mut job(&script))
    };
    let list = || {
        let listed = s3("ls");
        Vec::from_iter(
            listed
                .lines()
                .map(|it| it.rsplit('/').next().unwrap().to_owned()),
        )
    };
    let target = TestTarget::with_source(&["--entries=10"]);
    let direct = ["--voters=1"];
    target.run(&[&MIGRATE[..], &direct].concat()).expect_code(0);
    let saved = target.path("saved");
    target
        .run(&["backup", saved.to_str().unwrap()])
        .expect_code(0);
    let whole = fs::read(saved.join(list_files(&saved).remove(0))).unwrap();
    let (new, cut) = (name("06-0300"), &whole[..whole.len() / 2]);
    let prune = |saved: &[u8], uploaded: &[u8]| {
        let file = home.path().join(&new);
        fs::write(&file, uploaded).unwrap();
        s3(&format!("put {}", file.display()));
        fs::write(&file, saved).unwrap();
        job(&format!("{RULE}{PRUNE_S3}"))
    };
    for (saved, uploaded, why) in [
        (&whole[..], &[][..], "does not read back"),
        (cut, cut, "is no whole snapshot"),
    ] {
        let output = prune(saved, uploaded).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains(why), "{said}");
        assert_eq!(list().len(), 13);
    }

    expect_success(&mut prune(&whole, &whole));
    let marked = stay.map(name).into_iter().chain([new.clone()]);
    let mut expected = Vec::from_iter(marked.flat_map(|it| [format!("{it}.checked"), it]));
    expected.extend(unmarked.map(name));
    expected.sort();
    assert_eq!(list(), expected);
}
