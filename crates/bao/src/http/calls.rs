//! Implements the calls of [`Node`] over HTTP.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use reqwest::Method;
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::body::{Autopilot, Names, Peers, Raw, RootAttempt, RootProgress};
use super::client::HttpNode;
use super::request::{Answer, OVER_QUOTA};
use crate::{
    AuditDevice, Health, Keys, Leader, Mount, Node, RaftConfiguration, Result, Rotation,
    RotationCall, SealStatus, TokenDetails, VoterState, rotation_path,
};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;

const UNSEAL: &str = "sys/unseal";
const CAPABILITIES: &str = "sys/capabilities-self";

// Bodies with a secret are maps of borrowed text: a `Value` would copy the secret to memory that is
// not wiped.
#[async_trait]
impl Node for HttpNode {
    fn name(&self) -> &str {
        &self.name
    }

    async fn seal_status(&self) -> Result<SealStatus> {
        self.ask_status("sys/seal-status")
            .await?
            .accepted()?
            .parse()
    }

    async fn health(&self) -> Result<Health> {
        let answer = match self.ask_status("sys/health").await {
            Err(error)
                if error.status() == Some(429) && !error.to_string().contains(OVER_QUOTA) =>
            {
                return Ok(Health::Standby);
            }
            answer => answer?,
        };
        Ok(match answer.status.as_u16() {
            200 => Health::Active,
            501 => Health::Uninitialized,
            503 => Health::Sealed,
            other => Health::Other(other),
        })
    }

    async fn leader(&self) -> Result<Leader> {
        self.ask_status("sys/leader").await?.accepted()?.parse()
    }

    async fn forwards_plain_requests(&self) -> Result<bool> {
        let answer = self.request_plainly("sys/leader").send().await?;
        Ok(answer.parse::<Leader>()?.is_self)
    }

    async fn list_open_endpoints(&self) -> Result<Vec<&'static str>> {
        let mut open = Vec::new();
        for path in crate::KEY_ENDPOINTS {
            let answer = self.request_plainly(path).answer().await?;
            match answer.status.as_u16() {
                403..=405 => continue,
                // The endpoint itself refuses, for example for want of recovery keys.
                400 => {}
                _ => drop(answer.accepted()?),
            }
            open.push(path);
        }
        Ok(open)
    }

    async fn init(&self, shares: u32, threshold: u32, _armed: &Armed) -> Result<Keys> {
        let body = match shares {
            0 => json!({ "recovery_shares": 0, "recovery_threshold": 0 }),
            _ => json!({ "secret_shares": shares, "secret_threshold": threshold }),
        };
        let request = self.put("sys/init", &body)?;
        request.within(self.deadlines.init).send().await?.parse()
    }

    async fn unseal(
        &self,
        share: &SecretString,
        deadline: Duration,
        _armed: &Armed,
    ) -> Result<SealStatus> {
        let body = BTreeMap::from([("key", share.expose_secret())]);
        let request = self.put(UNSEAL, &body)?.carrying(share);
        request.within(deadline).send().await?.parse()
    }

    async fn unseal_to_migrate(&self, share: &SecretString, _armed: &Armed) -> Result<()> {
        #[derive(serde::Serialize)]
        struct Body<'a> {
            key: &'a str,
            migrate: bool,
        }
        let (key, migrate) = (share.expose_secret(), true);
        let request = self.put(UNSEAL, &Body { key, migrate })?.carrying(share);
        request.within(self.deadlines.init).send().await.map(drop)
    }

    async fn rotate_keys(
        &self,
        token: &SecretString,
        is_recovery: bool,
        call: RotationCall<'_>,
        _armed: &Armed,
    ) -> Result<Rotation> {
        let request = |method, name| {
            self.request(method, &rotation_path(is_recovery, name))
                .token(token)
        };
        let give = |name, share: &SecretString, nonce| {
            let body = BTreeMap::from([("key", share.expose_secret()), ("nonce", nonce)]);
            request(Method::POST, name)?.carrying(share).json(&body)
        };
        let request = match call {
            RotationCall::Start { shares, threshold } => request(Method::POST, "init")?.json(
                &json!({"secret_shares": shares, "secret_threshold": threshold, "require_verification": true}),
            ),
            RotationCall::Authorize { share, nonce } => give("update", share, nonce),
            RotationCall::RestartVerification => request(Method::DELETE, "verify"),
            RotationCall::Verify { share, nonce } => give("verify", share, nonce),
            RotationCall::Cancel => request(Method::DELETE, "init"),
        };
        let answer = request?.send().await?;
        if answer.body.is_empty() {
            return Ok(Rotation::default());
        }
        answer.data()
    }

    async fn reset_unseal(&self, _armed: &Armed) -> Result<SealStatus> {
        let request = self.put(UNSEAL, &json!({ "reset": true }))?;
        request.send().await?.parse()
    }

    async fn seal(&self, token: &SecretString, _armed: &Armed) -> Result<()> {
        let request = self.request(Method::PUT, "sys/seal").token(token)?;
        let request = request.within(self.deadlines.seal).json(&json!({}))?;
        request.send().await.map(drop)
    }

    async fn join_raft(&self, address: &str, _armed: &Armed) -> Result<()> {
        let request = self.request(Method::PUT, "sys/storage/raft/join");
        let request = request.json(&json!({ "leader_api_addr": address }))?;
        request.send().await.map(drop)
    }

    async fn stabilization_time(&self, token: &SecretString) -> Result<Duration> {
        #[derive(serde::Deserialize)]
        struct Autopilot {
            server_stabilization_time: jiff::SignedDuration,
        }
        let request = self.get(token, "sys/storage/raft/autopilot/configuration")?;
        let found: Autopilot = request.send().await?.data()?;
        Ok(found.server_stabilization_time.unsigned_abs())
    }

    async fn set_stabilization_time(
        &self,
        token: &SecretString,
        time: Duration,
        _armed: &Armed,
    ) -> Result<()> {
        let body = json!({ "server_stabilization_time": format!("{}s", time.as_secs()) });
        let request = self.put("sys/storage/raft/autopilot/configuration", &body)?;
        request.token(token)?.send().await.map(drop)
    }

    async fn write_probe(&self, token: &SecretString, _armed: &Armed) -> Result<()> {
        let request = self.reusing(Method::PUT, "sys/wrapping/wrap");
        let mut request = request.token(token)?.json(&json!({}))?;
        request.builder = request.builder.header("X-Vault-Wrap-TTL", "1s");
        request.send().await.map(drop)
    }

    async fn generate_root(&self, shares: &[SecretString], _armed: &Armed) -> Result<SecretString> {
        let request = self.request(Method::PUT, "sys/generate-root/attempt");
        let started = request.json(&json!({}))?.send().await?;
        let attempt: RootAttempt = started.parse()?;
        for share in shares {
            let body = BTreeMap::from([("key", share.expose_secret()), ("nonce", &attempt.nonce)]);
            let request = self.request(Method::PUT, "sys/generate-root/update");
            let answer = request.carrying(share).json(&body)?.send().await?;
            let progress: RootProgress = answer.parse()?;
            if progress.complete {
                let token = attempt.token(&progress);
                return token.ok_or_else(|| answer.call.malformed("the token does not decode"));
            }
        }
        let why = "the server needs more shares than were given";
        Err(started.call.malformed(why))
    }

    async fn revoke_self(&self, token: &SecretString, _armed: &Armed) -> Result<()> {
        let request = self.put("auth/token/revoke-self", &json!({}))?;
        request.token(token)?.send().await.map(drop)
    }

    async fn lookup_self(&self, token: &SecretString) -> Result<TokenDetails> {
        self.data(token, "auth/token/lookup-self").await
    }

    async fn capabilities(
        &self,
        token: &SecretString,
        paths: &[&str],
    ) -> Result<BTreeMap<String, Vec<String>>> {
        let request = self.put(CAPABILITIES, &json!({ "paths": paths }))?;
        request.token(token)?.send().await?.data()
    }

    async fn measure_upload(&self, token: &SecretString, bytes: u64) -> Result<Duration> {
        // One buffer of its final size: glibc keeps more memory after it has freed a larger one.
        let start = format!(r#"{{"paths": ["{CAPABILITIES}"], "padding": ""#);
        let mut body = vec![b'x'; start.len() + usize::try_from(bytes).unwrap_or_default() + 2];
        let end = body.len() - 2;
        body[..start.len()].copy_from_slice(start.as_bytes());
        body[end..].copy_from_slice(br#""}"#);
        let request = self
            .request(Method::PUT, CAPABILITIES)
            .json_text(body.into());
        let request = request.token(token)?.within(self.deadlines.idle);
        let call = request.call.clone();
        let (response, started) = request.start_within_quota().await?;
        let answer = call.limit(Answer::read(call.clone(), response)).await??;
        answer.accepted()?;
        Ok(started.elapsed())
    }

    async fn mounts(&self, token: &SecretString) -> Result<BTreeMap<String, Mount>> {
        self.data(token, "sys/mounts").await
    }

    async fn auth_methods(&self, token: &SecretString) -> Result<BTreeMap<String, Mount>> {
        self.data(token, "sys/auth").await
    }

    async fn policies(&self, token: &SecretString) -> Result<Vec<String>> {
        let mut names = self.list(token, "sys/policies/acl").await?;
        names.sort_unstable();
        Ok(names)
    }

    async fn audit_devices(&self, token: &SecretString) -> Result<BTreeMap<String, AuditDevice>> {
        self.data(token, "sys/audit").await
    }

    async fn raft_configuration(&self, token: &SecretString) -> Result<RaftConfiguration> {
        let peers: Peers = self.data(token, "sys/storage/raft/configuration").await?;
        Ok(peers.config)
    }

    async fn remove_peer(&self, token: &SecretString, node_id: &str, _armed: &Armed) -> Result<()> {
        let body = json!({ "server_id": node_id });
        let request = self.put("sys/storage/raft/remove-peer", &body)?;
        request.token(token)?.send().await.map(drop)
    }

    async fn step_down(&self, token: &SecretString, _armed: &Armed) -> Result<()> {
        let request = self.request(Method::PUT, "sys/step-down").token(token)?;
        request.json(&json!({}))?.send().await.map(drop)
    }

    async fn autopilot_state(&self, token: &SecretString) -> Result<BTreeMap<String, VoterState>> {
        let path = "sys/storage/raft/autopilot/state";
        Ok(self.data::<Autopilot>(token, path).await?.servers)
    }

    async fn save_snapshot(
        &self,
        token: &SecretString,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<u64> {
        for _ in 0..10 {
            match self.download_snapshot(token, to, meter).await {
                Err(error) if error.to_string().contains("nothing new to snapshot") => {}
                saved => return saved,
            }
            // A standby that applied nothing since its start. This deletes nothing, and Raft logs it.
            let absent = format!("cubbyhole/{}", uuid::Uuid::now_v7());
            let deleted = self.request(Method::DELETE, &absent).token(token)?;
            if deleted.send().await.is_err() {
                break;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        self.download_snapshot(token, to, meter).await
    }

    async fn restore_snapshot(
        &self,
        token: &SecretString,
        from: &Path,
        meter: &dyn Meter,
        _armed: &Armed,
    ) -> Result<()> {
        self.upload_snapshot(token, from, meter).await
    }

    async fn read_raw(
        &self,
        token: &SecretString,
        key: &str,
    ) -> Result<Option<Zeroizing<Vec<u8>>>> {
        // Requests the bytes as decrypted: the server decompresses them by default, which can fail
        // on an intact entry.
        let query = [("encoding", "base64"), ("compressed", "false")];
        let request = self.get(token, &format!("sys/raw/{key}"))?.query(&query);
        let Some(answer) = request.find().await? else {
            return Ok(None);
        };
        let value = Zeroizing::new(answer.data::<Raw>()?.value);
        let decoded = base64_simd::STANDARD.decode_to_vec(value.as_bytes());
        let decoded = decoded.map_err(|_| answer.call.malformed("the value is not base64"))?;
        Ok(Some(Zeroizing::new(decoded)))
    }

    async fn write_raw(
        &self,
        token: &SecretString,
        key: &str,
        value: &[u8],
        _armed: &Armed,
    ) -> Result<()> {
        let value = Zeroizing::new(base64_simd::STANDARD.encode_to_string(value));
        let body = BTreeMap::from([("encoding", "base64"), ("value", &value)]);
        let request = self.request(Method::PUT, &format!("sys/raw/{key}"));
        request.token(token)?.json(&body)?.send().await.map(drop)
    }

    async fn list(&self, token: &SecretString, path: &str) -> Result<Vec<String>> {
        let request = self.get(token, path)?.query(&[("list", "true")]);
        match request.find().await? {
            Some(answer) => Ok(answer.data::<Names>()?.keys),
            None => Ok(Vec::new()),
        }
    }

    async fn read(&self, token: &SecretString, path: &str) -> Result<Option<Value>> {
        self.read_with(token, path, &[]).await
    }

    async fn ask_mount(&self, token: &SecretString, path: &str) -> Result<()> {
        let request = self.get(token, path)?.query(&[("help", "1")]);
        request.send().await.map(drop)
    }
}
