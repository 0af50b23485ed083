//! One server's API.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use async_trait::async_trait;
use baoctl_bao::{
    AuditDevice, Error, Health, Keys, Leader, Mount, Node, RaftConfiguration, Result, Rotation,
    RotationCall, SealStatus, TokenDetails, VoterState,
};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use tokio::time::sleep;
use zeroize::Zeroizing;

use super::data_dir;
use super::faults::{Faults, Loss};
use super::server::{Answer, Refusal};
use super::world::{CALL_TIME, DRAIN_TIME, READ_TIME, World};

/// The time that the real client waits for a server that hangs.
const CALL_LIMIT: Duration = Duration::from_secs(10);

/// The simulated cluster as one process accesses it.
#[derive(Clone)]
pub struct WorldHandle {
    pub world: Arc<Mutex<World>>,
    pub faults: Arc<Faults>,
}

impl WorldHandle {
    /// Calls a function with the current state of the cluster.
    pub fn now<T>(&self, read: impl FnOnce(&mut World) -> T) -> T {
        let mut world = self.world.lock().unwrap_or_else(PoisonError::into_inner);
        world.tick();
        read(&mut world)
    }

    /// Reads the state; `None` when the answer gets lost.
    pub async fn read<T>(&self, read: impl FnOnce(&mut World) -> T) -> Option<T> {
        sleep(READ_TIME).await;
        // A read has the name of the method in which its closure stands.
        let path = std::any::type_name_of_val(&read);
        let name = || {
            let method = path.split("::{{closure}}").next().unwrap();
            let method = method.rsplit("::").next().unwrap();
            format!("read {}", method.split('<').next().unwrap())
        };
        if self.faults.read() || self.faults.is_api_away() || self.faults.is_broken(name) {
            return None;
        }
        Some(self.now(read))
    }

    /// Changes the state, with a point before and after it.
    ///
    /// Returns `None` when the call or its answer gets lost.
    pub async fn act<T>(&self, call: &str, act: impl FnOnce(&mut World) -> T) -> Option<T> {
        if self.faults.is_api_away() {
            return None;
        }
        self.faults.point(format!("before {call}"));
        let loss = self.faults.call(call);
        sleep(CALL_TIME).await;
        if loss == Some(Loss::Request) || self.faults.is_broken(|| call.to_owned()) {
            return None;
        }
        let answer = self.now(|world| {
            let answer = act(world);
            world.audit();
            answer
        });
        self.faults.point(format!("after {call}"));
        sleep(CALL_TIME).await;
        loss.is_none().then_some(answer)
    }
}

/// A server's API.
pub struct ScriptedNode {
    pub name: String,
    pub handle: WorldHandle,
}

impl ScriptedNode {
    fn error(&self, call: &str, refusal: &Refusal) -> Error {
        let (node, call) = (self.name.clone(), call.to_owned());
        match refusal {
            Refusal::Down => Error::Unreachable {
                node,
                call,
                why: "connection refused".to_owned(),
            },
            Refusal::Status(status, text) => Error::Status {
                node,
                call,
                status: *status,
                errors: vec![(*text).to_owned()],
            },
            Refusal::Redirect => Error::Redirected { node, call },
            Refusal::Late => Error::Timeout {
                node,
                call,
                after: Duration::from_mins(1),
            },
        }
    }

    async fn query<T>(&self, call: &str, read: impl FnOnce(&mut World) -> Answer<T>) -> Result<T> {
        match self.handle.read(read).await {
            None if self.handle.faults.is_api_away() => Err(self.error(call, &Refusal::Down)),
            None => Err(self.error(call, &Refusal::Late)),
            Some(Err(Refusal::Late)) => {
                sleep(CALL_LIMIT).await;
                Err(self.error(call, &Refusal::Late))
            }
            Some(answer) => answer.map_err(|refusal| self.error(call, &refusal)),
        }
    }

    async fn act<T>(&self, call: &str, act: impl FnOnce(&mut World) -> Answer<T>) -> Result<T> {
        let what = format!("{}: {call}", self.name);
        match self.handle.act(&what, act).await {
            None if self.handle.faults.is_api_away() => Err(self.error(call, &Refusal::Down)),
            None => Err(Error::Broken {
                node: self.name.clone(),
                call: call.to_owned(),
                why: "connection reset".to_owned(),
            }),
            Some(answer) => answer.map_err(|refusal| self.error(call, &refusal)),
        }
    }

    /// Reads a table of the server with a token.
    async fn table<T>(&self, token: &SecretString, make: impl FnOnce(bool) -> T) -> Result<T> {
        let token = token.expose_secret();
        self.query("tables", |world| {
            let set = world.authorised(&self.name, token)?;
            Ok(make(set.name == "old" && !world.bare))
        })
        .await
    }
}

/// Returns a row of the source's mount tables.
pub fn mount(kind: &str) -> Mount {
    // The data directory has entries of one mount.
    let uuid = match kind {
        "kv" => data_dir::MOUNTED.to_owned(),
        _ => format!("uuid-of-{kind}"),
    };
    Mount {
        kind: kind.to_owned(),
        uuid,
        accessor: String::new(),
        local: false,
        options: None,
    }
}

#[async_trait]
impl Node for ScriptedNode {
    fn name(&self) -> &str {
        &self.name
    }

    async fn seal_status(&self) -> Result<SealStatus> {
        self.query("GET sys/seal-status", |world| world.seal_status(&self.name))
            .await
    }

    async fn health(&self) -> Result<Health> {
        self.query("GET sys/health", |world| world.health(&self.name))
            .await
    }

    async fn leader(&self) -> Result<Leader> {
        self.query("GET sys/leader", |world| {
            if world.serving.is_some() {
                return world.leader_status(&self.name);
            }
            if world.may_stop && world.running(&self.name)?.open.is_none() {
                return Err(Refusal::Status(503, "Vault is sealed"));
            }
            Ok(Leader {
                is_self: world.is_active(&self.name),
                leader_address: String::new(),
                raft_applied_index: 1,
            })
        })
        .await
    }

    async fn init(&self, shares: u32, threshold: u32, _: &Armed) -> Result<Keys> {
        let set = self
            .act("init", |world| world.init(&self.name, shares, threshold))
            .await?;
        Ok(Keys {
            shares: set.shares.into_iter().map(SecretString::from).collect(),
            token: set.token.into(),
        })
    }

    async fn unseal(&self, share: &SecretString, _: Duration, _: &Armed) -> Result<SealStatus> {
        let share = share.expose_secret();
        self.act("unseal", |world| world.unseal(&self.name, share))
            .await
    }

    async fn unseal_to_migrate(&self, share: &SecretString, _: &Armed) -> Result<()> {
        let share = share.expose_secret();
        self.act("unseal to migrate", |world| {
            world.take_share(&self.name, share, true).map(drop)
        })
        .await
    }

    async fn rotate_keys(
        &self,
        token: &SecretString,
        is_recovery: bool,
        call: RotationCall<'_>,
        _: &Armed,
    ) -> Result<Rotation> {
        let what = match call {
            RotationCall::Start { .. } => "start a rotation",
            RotationCall::Authorize { .. } => "authorise the rotation",
            RotationCall::RestartVerification => "restart the verification",
            RotationCall::Verify { .. } => "verify a share",
            RotationCall::Cancel => "cancel the rotation",
        };
        let token = token.expose_secret();
        self.act(what, |world| {
            world.rotate_keys(&self.name, token, is_recovery, call)
        })
        .await
    }

    async fn reset_unseal(&self, _: &Armed) -> Result<SealStatus> {
        self.act("reset unseal", |world| world.reset_unseal(&self.name))
            .await
    }

    async fn seal(&self, token: &SecretString, _: &Armed) -> Result<()> {
        let token = token.expose_secret();
        self.act("seal", |world| world.seal(&self.name, token))
            .await?;
        sleep(DRAIN_TIME).await;
        Ok(())
    }

    async fn join_raft(&self, _: &str, _: &Armed) -> Result<()> {
        unreachable!("members of this platform find their leader by themselves")
    }

    async fn write_probe(&self, token: &SecretString, _: &Armed) -> Result<()> {
        let token = token.expose_secret();
        self.act("touch", |world| {
            world.authorised(&self.name, token)?;
            if !world.is_active(&self.name) {
                return Err(Refusal::Redirect);
            }
            if world.serving.is_some() {
                world.advance_index(&self.name);
            }
            Ok(())
        })
        .await
    }

    async fn generate_root(&self, shares: &[SecretString], _: &Armed) -> Result<SecretString> {
        let shares = shares.iter().map(|it| it.expose_secret().to_owned());
        let shares: Vec<String> = shares.collect();
        let token = self.act("generate root", |world| {
            world.generate_root(&self.name, &shares)
        });
        Ok(token.await?.into())
    }

    async fn lookup_self(&self, token: &SecretString) -> Result<TokenDetails> {
        let left = self.handle.now(|world| world.token_left);
        self.table(token, |_| TokenDetails {
            kind: "service".to_owned(),
            policies: vec!["baoctl".to_owned()],
            ttl: left.as_secs(),
            expire_time: Some("2027-01-01T00:00:00Z".to_owned()),
            renewable: true,
            num_uses: 0,
            orphan: true,
        })
        .await
    }

    async fn capabilities(
        &self,
        token: &SecretString,
        paths: &[&str],
    ) -> Result<BTreeMap<String, Vec<String>>> {
        self.table(token, |_| {
            let everything = || vec!["root".to_owned()];
            let each = paths.iter().map(|path| ((*path).to_owned(), everything()));
            each.collect()
        })
        .await
    }

    async fn measure_upload(&self, token: &SecretString, bytes: u64) -> Result<Duration> {
        self.table(token, |_| Duration::from_nanos(bytes)).await
    }

    async fn mounts(&self, token: &SecretString) -> Result<BTreeMap<String, Mount>> {
        let more = self.handle.now(|world| world.more_mounts.clone());
        self.table(token, |old| {
            let kinds = ["cubbyhole", "identity", "sys", "kv"];
            let kinds = kinds.iter().chain(&more);
            let kinds = kinds.filter(|kind| old || ["cubbyhole", "identity", "sys"].contains(kind));
            kinds
                .map(|kind| (format!("{kind}/"), mount(kind)))
                .collect()
        })
        .await
    }

    async fn auth_methods(&self, token: &SecretString) -> Result<BTreeMap<String, Mount>> {
        let more = self.handle.now(|world| world.more_mounts.clone());
        self.table(token, |old| {
            let kinds = more.iter().filter(|_| old).chain([&"token"]);
            kinds
                .map(|kind| (format!("{kind}/"), mount(kind)))
                .collect()
        })
        .await
    }

    async fn policies(&self, token: &SecretString) -> Result<Vec<String>> {
        let more = self.handle.now(|world| world.more_mounts.clone());
        self.table(token, |old| {
            let names = more.iter().filter(|_| old).chain([&"default", &"root"]);
            names.map(|name| (*name).to_owned()).collect()
        })
        .await
    }

    async fn audit_devices(&self, token: &SecretString) -> Result<BTreeMap<String, AuditDevice>> {
        self.table(token, |_| BTreeMap::new()).await
    }

    async fn raft_configuration(&self, token: &SecretString) -> Result<RaftConfiguration> {
        let token = token.expose_secret();
        self.query("GET raft/configuration", |world| {
            world.configuration(&self.name, token)
        })
        .await
    }

    async fn remove_peer(&self, token: &SecretString, node_id: &str, _: &Armed) -> Result<()> {
        let token = token.expose_secret();
        self.act(&format!("remove the peer {node_id}"), |world| {
            world.remove_peer(&self.name, token, node_id)
        })
        .await
    }

    async fn step_down(&self, token: &SecretString, _: &Armed) -> Result<()> {
        let token = token.expose_secret();
        self.act("step down", |world| world.step_down(&self.name, token))
            .await
    }

    async fn autopilot_state(&self, token: &SecretString) -> Result<BTreeMap<String, VoterState>> {
        let token = token.expose_secret();
        self.query("GET autopilot/state", |world| {
            world.autopilot(&self.name, token)
        })
        .await
    }

    async fn stabilization_time(&self, token: &SecretString) -> Result<Duration> {
        let token = token.expose_secret();
        self.query("GET the stabilization", |world| {
            world.authorised(&self.name, token)?;
            let group = world.group_of(&self.name);
            Ok(group.ok_or(Refusal::Status(400, "not raft"))?.watches_for())
        })
        .await
    }

    async fn set_stabilization_time(
        &self,
        token: &SecretString,
        time: Duration,
        _: &Armed,
    ) -> Result<()> {
        let token = token.expose_secret();
        self.act("set the stabilization", |world| {
            world.set_stabilization_time(&self.name, token, time)
        })
        .await
    }

    async fn save_snapshot(&self, token: &SecretString, to: &Path, _: &dyn Meter) -> Result<u64> {
        let token = token.expose_secret();
        let entries = self
            .query("GET snapshot", |world| world.snapshot(&self.name, token))
            .await?;
        self.handle.faults.point("before a snapshot is saved");
        let directory = to.parent().unwrap().metadata();
        directory.map_err(baoctl_core::files::file_error("create", to))?;
        // Only a real keyring, which begins with its term, has a key that seals the checksums.
        match entries.get("core/keyring").and_then(|it| it.first()) {
            Some(0) => super::native::pack(&entries, to),
            _ => data_dir::pack(&entries, to),
        }
        self.handle.faults.point("after a snapshot is saved");
        Ok(to.metadata().map_or(0, |meta| meta.len()))
    }

    async fn restore_snapshot(
        &self,
        token: &SecretString,
        from: &Path,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        let token = token.expose_secret();
        self.act("snapshot-force", |world| {
            world.force(&self.name, token, from)
        })
        .await
    }

    async fn read_raw(
        &self,
        token: &SecretString,
        key: &str,
    ) -> Result<Option<Zeroizing<Vec<u8>>>> {
        let token = token.expose_secret();
        self.query("GET raw", |world| {
            let entries = world.read_raw(&self.name, token)?;
            Ok(entries.get(key).map(|value| Zeroizing::new(value.clone())))
        })
        .await
    }

    async fn write_raw(
        &self,
        token: &SecretString,
        key: &str,
        value: &[u8],
        _: &Armed,
    ) -> Result<()> {
        let token = token.expose_secret();
        self.act("PUT raw", |world| {
            world
                .read_raw(&self.name, token)?
                .insert(key.to_owned(), value.to_vec());
            Ok(())
        })
        .await
    }

    async fn list(&self, token: &SecretString, path: &str) -> Result<Vec<String>> {
        let namespaced = self.handle.now(|world| world.namespaced);
        self.table(token, |old| match path {
            "sys/namespaces" if old && namespaced => vec!["child/".to_owned()],
            "child/sys/policies/acl" => vec!["default".to_owned()],
            _ => Vec::new(),
        })
        .await
    }

    async fn ask_mount(&self, token: &SecretString, _: &str) -> Result<()> {
        self.table(token, |_| ()).await
    }

    async fn read(&self, token: &SecretString, path: &str) -> Result<Option<Value>> {
        if let Some(call) = path.strip_prefix("sys/rotate/") {
            let (token, is_recovery) = (token.expose_secret(), call == "recovery/init");
            let read = |world: &mut World| world.read_rotation(&self.name, token, is_recovery);
            return self.query("GET sys/rotate", read).await.map(Some);
        }
        let table = match path {
            "sys/mounts" => Some(self.mounts(token).await?),
            "sys/auth" => Some(self.auth_methods(token).await?),
            _ => None,
        };
        if let Some(table) = table {
            return Ok(Some(json!({"data": table})));
        }
        let id = |row: &str| row.rsplit('/').next().unwrap().to_owned();
        let row = |kind: &str, row: &str| {
            let local = row.starts_with("core/local-");
            json!({"type": kind, "uuid": id(row), "local": local})
        };
        let [mount, local, method] = data_dir::CHILD_ROWS;
        let data = match path {
            "sys/namespaces/child" => {
                let uuid = id(data_dir::CHILD.trim_end_matches('/'));
                json!({"id": data_dir::CHILD_ID, "uuid": uuid, "path": "child/"})
            }
            "child/sys/mounts" => json!({"kv/": row("kv", mount), "near/": row("kv", local)}),
            "child/sys/auth" => json!({"approle/": row("approle", method)}),
            _ => Value::Null,
        };
        self.table(token, |old| {
            (old && !data.is_null()).then(|| json!({"data": data}))
        })
        .await
    }
}

impl World {
    /// Returns the decrypted entries of a server with the raw endpoint.
    fn read_raw(&mut self, name: &str, token: &str) -> Answer<&mut data_dir::Entries> {
        self.authorised(name, token)?;
        if name != super::world::SCRATCH {
            return Err(Refusal::Status(404, "unsupported path"));
        }
        let files = self.member_mut(name).raft.as_mut();
        let files = files.ok_or(Refusal::Status(400, "raft storage is not in use"))?;
        Ok(Arc::make_mut(&mut files.entries))
    }
}
