//! Real seals for servers that unseal themselves, and a client that writes all the time.

use std::fs;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use serde_json::{Value, json};

use crate::exact::{call, wrapped_source};
use crate::target::{TestTarget, plain_client, soon, wait};
use crate::work;

const MOTO: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/moto/5.2.7");

/// A seal with what serves it.
pub struct Seal {
    /// The server of a `transit` seal. Its directory has the files of each seal.
    pub server: TestTarget,
    /// A credential in the stanza.
    pub credential: String,
    kms: Option<Child>,
}

impl Seal {
    fn new(server: TestTarget, credential: String, stanza: &str) -> Self {
        fs::write(server.path("seal.hcl"), stanza).unwrap();
        Self {
            server,
            credential,
            kms: None,
        }
    }

    /// Its key is in the file `seal.key`.
    pub fn of_file() -> Self {
        let (server, key) = (TestTarget::new(), "canary-of-thirty-two-bytes-in-it");
        let file = server.path("seal.key");
        fs::write(&file, key).unwrap();
        let stanza = format!(
            "seal \"static\" {{\n  current_key_id = \"one\"\n  current_key = \"file://{}\"\n}}\n",
            file.display()
        );
        Self::new(server, key.to_owned(), &stanza)
    }

    pub fn transit() -> Self {
        let server = TestTarget::with_source(&["--entries=20"]);
        call(
            &server,
            "POST",
            "sys/mounts/unseal",
            &json!({"type": "transit"}),
        );
        call(&server, "POST", "unseal/keys/bao", &json!({}));
        let (address, token) = (
            &server.platform().status().unwrap()[0].address,
            server.token(),
        );
        let stanza = format!(
            "seal \"transit\" {{\n  address = \"{address}\"\n  token = \"{token}\"\n  mount_path = \"unseal/\"\n  key_name = \"bao\"\n}}\n"
        );
        Self::new(server, token, &stanza)
    }

    /// AWS KMS itself cannot be had: `moto` answers on the loopback.
    pub fn kms() -> Self {
        let address = TcpListener::bind("127.0.0.1:0")
            .unwrap()
            .local_addr()
            .unwrap();
        assert!(fs::exists(MOTO).unwrap(), "`make moto` gets it");
        let mut moto = Command::new("python3");
        moto.args([
            "-m",
            "moto.server",
            "-H",
            "127.0.0.1",
            "-p",
            &address.port().to_string(),
        ]);
        moto.env("PYTHONPATH", MOTO)
            .env("AWS_EC2_METADATA_DISABLED", "true");
        let mut seal = Self::new(TestTarget::new(), "dummy-canary".to_owned(), "");
        seal.kms = Some(
            moto.stdout(Stdio::null())
                .stderr(Stdio::null())
                .spawn()
                .unwrap(),
        );
        await_moto(&address.to_string());
        let create = plain_client()
            .post(format!("http://{address}/"))
            .header(
                "Authorization",
                "AWS4-HMAC-SHA256 Credential=dummy/20260101/us-east-1/kms/aws4_request",
            )
            .header("X-Amz-Target", "TrentService.CreateKey")
            .header("Content-Type", "application/x-amz-json-1.1")
            .body("{}");
        let made: Value = wait(async { create.send().await?.json().await }).unwrap();
        let stanza = format!(
            "seal \"awskms\" {{\n  endpoint = \"http://{address}\"\n  region = \"us-east-1\"\n  access_key = \"dummy\"\n  \
             secret_key = \"{}\"\n  kms_key_id = {}\n}}\n",
            seal.credential, made["KeyMetadata"]["KeyId"]
        );
        fs::write(seal.file(), stanza).unwrap();
        seal
    }

    pub fn file(&self) -> String {
        self.server.path("seal.hcl").display().to_string()
    }

    /// Creates a serving source with this seal.
    pub fn source(&self) -> TestTarget {
        wrapped_source(
            &work::bao(),
            "export AWS_EC2_METADATA_DISABLED=true",
            &["--seal", &self.file()],
        )
    }

    /// Expects the credential neither in this text nor in any file of the run.
    #[track_caller]
    pub fn assert_hidden(&self, target: &TestTarget, said: &str) {
        assert!(!said.contains(&self.credential));
        let files = crate::target::files(&target.work().join("run"));
        assert!(files.contains_key(&target.journal()));
        for (name, bytes) in files {
            assert!(
                !String::from_utf8_lossy(&bytes).contains(&self.credential),
                "{}",
                name.display()
            );
        }
    }
}

impl Drop for Seal {
    fn drop(&mut self) {
        if let Some(kms) = &mut self.kms {
            let _ = kms.kill().and_then(|()| kms.wait());
        }
    }
}

/// Writes to the first member during `work`, and then expects every acknowledged write.
pub fn with_writer<T: Send>(target: &TestTarget, work: impl FnOnce() -> T + Send) -> T {
    let (address, token) = (
        &target.platform().status().unwrap()[0].address,
        target.token(),
    );
    let (name, has_ended) = (uuid::Uuid::new_v4(), AtomicBool::new(false));
    let write = async || {
        let (client, mut acknowledged) = (plain_client(), Vec::new());
        for number in (0..u32::MAX).take_while(|_| !has_ended.load(Ordering::Relaxed)) {
            let path = format!("legacy/{name}/{number}");
            let request = client
                .post(format!("{address}/v1/{path}"))
                .header("X-Vault-Token", &token);
            if request
                .json(&json!({"v": 1}))
                .send()
                .await
                .is_ok_and(|it| it.status() == 204)
            {
                acknowledged.push(number.to_string());
            }
            tokio::time::sleep(std::time::Duration::from_millis(30)).await;
        }
        acknowledged
    };
    let (result, acknowledged) = std::thread::scope(|threads| {
        let writer = threads.spawn(|| wait(write()));
        let result = threads.spawn(work).join();
        has_ended.store(true, Ordering::Relaxed);
        (result.unwrap(), writer.join().unwrap())
    });
    let found = call(target, "LIST", &format!("legacy/{name}"), &Value::Null);
    let found = found["data"]["keys"].as_array().unwrap();
    assert!(!acknowledged.is_empty());
    for number in acknowledged {
        assert!(found.contains(&json!(number)), "write {number} is lost");
    }
    result
}

/// Waits until `moto` answers. An open port alone does not show that.
pub fn await_moto(address: &str) {
    soon("moto", || {
        let request = plain_client().get(format!("http://{address}/moto-api/data.json"));
        wait(async { request.send().await }).is_ok_and(|it| it.status().is_success())
    });
}
