//! Ends each operation: a snapshot of each member opens with nothing but what the operator holds now.
//!
//! It is in no runbook, so that recorded runbooks and those of users get it too.

use super::prelude::*;
use super::support::auto_unseal::skip_between_seals;
use super::support::change_trial::test_start;
use super::support::cluster::start_and_unseal;
use super::support::keys::current_keys;
use super::support::opening::{is_closed_to, read_member, read_members, save_member};
use super::support::rolling::{await_spokesman, await_write, has_remote_voters, start_and_open};
use super::support::rotation::find_new_shares;
use super::support::run_files::LEADER_SNAPSHOT;
use super::support::trial::{TrialData, test_seal};
use baoctl_checks::check::{KEYS_SNAPSHOT, KEYS_TOKEN, RETIRED_KEY, SealedSums, SnapshotFile};
use baoctl_core::files::remove_file;
use baoctl_platform::ServerChange;
use baoctl_storage::barrier::BarrierError;

/// The last action of a run, and of a rollback that leaves a cluster on Raft.
pub struct VerifyKeys;

const OTHER_SHARES: &str = "give today's shares with --keys-file";

/// What the snapshots have shown so far.
struct Verification<'a> {
    ctx: &'a Context,
    armed: &'a Armed,
    keys: Keys,
    /// The members whose snapshot opens, and those that could not be tested with the reason.
    opened: Vec<String>,
    untested: Vec<String>,
    tasks: Vec<Remark>,
    /// The stored keys that a new server has opened with the seal.
    opened_by_seal: Option<Vec<u8>>,
}

/// True if the run has put new unseal shares in force.
fn has_new_shares(ctx: &Context) -> bool {
    ctx.find::<NewShares>().is_some() && ctx.auto_seal().is_none() && !ctx.state.is_rolling_back()
}

impl<'a> Verification<'a> {
    async fn run(ctx: &'a Context, armed: &'a Armed) -> Result<VerifiedKeys> {
        let mut keys = current_keys(ctx).await?;
        if has_new_shares(ctx) {
            keys.shares = find_new_shares(ctx).await?.shares;
        }
        let mut it = Self {
            ctx,
            armed,
            keys,
            opened: Vec::new(),
            untested: Vec::new(),
            tasks: Vec::new(),
            opened_by_seal: None,
        };
        let members = it.open_members().await?;
        for (member, file) in members
            .iter()
            .zip(read_members(ctx, &members, &it.keys).await)
        {
            it.verify_member(member, file).await?;
        }
        if has_new_shares(ctx) && has_remote_voters(ctx) {
            it.add_task(
                "restart and unseal each voter on another machine: until then it seals the checksums of its snapshots \
                 with the retired shares",
            );
        }
        Ok(it.summarize())
    }

    fn add_task(&mut self, task: &str) {
        let task = Remark::task(task);
        if !self.tasks.contains(&task) {
            self.ctx.note(Level::Warn, &task);
            self.tasks.push(task);
        }
    }

    fn summarize(self) -> VerifiedKeys {
        let by = match self.opened_by_seal {
            Some(_) => "the seal opens",
            None => "today's shares open",
        };
        let opened = format!("{by} a snapshot of {}", self.opened.join(", "));
        let untested = format!("not tested: {}", self.untested.join("; "));
        let unchecked = (!self.untested.is_empty()).then(|| KEYS_SNAPSHOT.to_owned());
        let parts = [(opened, self.opened), (untested, self.untested)].into_iter();
        let parts: Vec<String> = parts.filter(|it| !it.1.is_empty()).map(|it| it.0).collect();
        VerifiedKeys {
            summary: parts.join("; "),
            tasks: self.tasks,
            unchecked,
        }
    }

    /// Starts and unseals the members that do not serve. Returns all of them, the leader first.
    async fn open_members(&self) -> Result<Vec<String>> {
        let (ctx, mut members) = (self.ctx, self.ctx.platform.members());
        let mut refused = Vec::new();
        for member in &members {
            match self.open_member(member).await {
                Err(error @ Error::WrongKey { .. }) => refused.push((member.clone(), error)),
                opened => opened?,
            }
        }
        let has_majority = 2 * refused.len() < members.len();
        for (member, error) in refused {
            if !has_majority || !has_new_shares(ctx) {
                return Err(error);
            }
            self.replace_member(&member).await?;
        }
        // A member that has applied nothing since its start gives no snapshot.
        let (leader, _) = await_write(ctx, &members, &self.keys.token, self.armed).await?;
        members.sort_by_key(|it| it != leader.name());
        Ok(members)
    }

    async fn open_member(&self, member: &str) -> Result<()> {
        match self.ctx.inputs.request {
            Some(_) => start_and_open(self.ctx, member, &self.keys, self.armed).await,
            None => start_and_unseal(self.ctx, &[member.to_owned()], &self.keys, self.armed).await,
        }
    }

    /// Lets a member join again that has stopped with a part of the rotation: no shares open its store.
    async fn replace_member(&self, member: &str) -> Result<()> {
        let ctx = self.ctx;
        let leader = await_spokesman(ctx).await?;
        let snapshot = read_member(ctx, &leader, &self.keys).await?;
        ensure!(
            !is_closed_to(&snapshot, &self.keys),
            Remedy::OtherKeys,
            "the new shares no longer open the snapshot of {leader}: {OTHER_SHARES}"
        );
        let why = "does not take the new shares, because it stopped during the rotation. Its Raft files move aside, \
                   and it joins again";
        ctx.note(Level::Warn, format!("{member} {why}"));
        let label = format!("missed-rotation-{}-{}", ctx.run, self.armed.sequence());
        let restarted = ctx.platform.restart_empty(member, &label, self.armed);
        restarted.await?;
        self.open_member(member).await
    }

    async fn verify_member(&mut self, member: &str, file: Result<SnapshotFile>) -> Result<()> {
        let verified = match file {
            Ok(it) if it.has_auto_seal() => self.open_with_seal(member, it).await,
            Ok(it) => self.open_with_shares(member, it).await,
            Err(error) => Err(error),
        };
        for file in [LEADER_SNAPSHOT, CLUSTER_SNAPSHOT] {
            remove_file(&self.ctx.file(file))?;
        }
        verified
    }

    /// Lets a new server open the snapshot. Members with the same stored keys need no second one.
    async fn open_with_seal(&mut self, member: &str, mut file: SnapshotFile) -> Result<()> {
        if self.opened_by_seal.as_deref() == Some(file.stored_keys()) {
            self.opened.push(member.to_owned());
            return Ok(());
        }
        if !file.path.is_file() {
            file = save_member(self.ctx, member, &self.keys).await?;
        }
        let (ctx, stored) = (self.ctx, file.stored_keys().to_vec());
        let snapshot = file.to_snapshot();
        let opened = if ctx.inputs.request.is_some() {
            test_start(ctx, snapshot, &ServerChange::default(), self.armed).await
        } else if ctx.has_action("trial-restore") {
            test_seal(ctx, TrialData::Snapshot(snapshot), None, self.armed).await
        } else {
            // The run has only added members: they are new servers, and have opened the data.
            Ok(())
        };
        match opened {
            Err(error) if !error.is_transient() => bail!(
                "a new server does not open the snapshot of {member} with the seal. Restart no member and keep the \
                 earlier snapshots; repair the seal and resume, or roll back. Cause: {error}"
            ),
            opened => opened?,
        }
        self.opened_by_seal = Some(stored);
        self.opened.push(member.to_owned());
        Ok(())
    }

    async fn open_with_shares(&mut self, member: &str, mut file: SnapshotFile) -> Result<()> {
        let has_other_key = |file: &SnapshotFile| {
            let opened = file.open(&self.keys);
            opened.is_ok_and(|it| it.sums == SealedSums::OfUnknownKey)
        };
        if has_other_key(&file) && self.reload_key(member).await? {
            file = read_member(self.ctx, member, &self.keys).await?;
        }
        let opened = match file.open(&self.keys) {
            Ok(opened) => opened,
            Err(error @ BarrierError::UnknownFormat(_)) => {
                self.untested.push(format!("on {member}, {error}"));
                return Ok(());
            }
            Err(error) => bail!(
                Remedy::OtherKeys,
                "{error} in the snapshot of {member}: {OTHER_SHARES}"
            ),
        };
        match opened.sums {
            // A store has no sealed checksums.
            _ if file.is_of_store => {}
            SealedSums::Wrong(why) => bail!("the snapshot of {member} is not whole: {why}"),
            SealedSums::OfUnknownKey => self.add_task(&format!(
                "restart and unseal {member}: until then it seals the checksums of its snapshots with retired shares"
            )),
            SealedSums::Match | SealedSums::OfRetiredKey => {}
        }
        if opened.has_retired_key {
            self.add_task(&RETIRED_KEY.join(". "));
        }
        // The rotation that waits for this repair writes them there.
        let waiting = self.ctx.inputs.history.waiting.as_ref();
        let is_pending = waiting.is_some_and(|it| it.new_shares.is_some());
        if self.opened.is_empty() && !is_pending && !self.fits_unseal_secret(&file).await? {
            self.add_task(
                "write today's shares into the unseal Secret: those in it do not unseal a member",
            );
        }
        self.opened.push(member.to_owned());
        Ok(())
    }

    /// True if the Secret's shares, completed by the operator's, open the snapshot.
    async fn fits_unseal_secret(&self, file: &SnapshotFile) -> Result<bool> {
        let (mut keys, of_hook) = (self.keys.clone(), self.ctx.read_hook_shares().await?);
        keys.shares.splice(..0, of_hook.shares);
        Ok(!is_closed_to(file, &keys))
    }

    /// Seals and unseals a standby, which keeps the key that it was unsealed with until it leads.
    ///
    /// A restart would also give it whatever configuration or version waits on disk. Returns false if it
    /// refuses the seal.
    async fn reload_key(&self, member: &str) -> Result<bool> {
        let (ctx, node) = (self.ctx, self.ctx.node(member)?);
        if node.leader().await?.is_self {
            return Ok(true);
        }
        match node.seal(&self.keys.token, self.armed).await {
            Err(error) if error.status().is_some() => return Ok(false),
            sealed => sealed?,
        }
        let why = "still had the key of retired shares in memory: sealing and unsealing it";
        ctx.note(Level::Info, format!("{member} {why}"));
        self.open_members().await.map(|_| true)
    }
}

#[async_trait]
impl Action for VerifyKeys {
    fn title(&self, _: &Context) -> String {
        "test your current keys or seal on a snapshot of each member".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "each member: GET sys/storage/raft/snapshot; open it with the shares, or on a scratch node with the seal",
            "a standby that still has the key of retired shares: PUT sys/seal, PUT sys/unseal",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(skipped) = skip_between_seals(ctx) {
            return Ok(skipped);
        }
        let mut verified = ctx.find::<VerifiedKeys>();
        if verified.is_none() && ctx.lacks_token().await? {
            verified = Some(VerifiedKeys {
                summary: "not tested: a snapshot needs a token".to_owned(),
                tasks: Vec::new(),
                unchecked: Some(KEYS_TOKEN.to_owned()),
            });
        }
        Ok(Observation::from_evidence(verified.as_ref().map(evidence)))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(evidence(&Verification::run(ctx, &armed).await?).into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "each member: open a snapshot with the shares or the seal"
        ])
    }

    /// A rollback has nothing further to return to, so it ends with a task in place of an error.
    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        Ok(match Verification::run(ctx, &armed).await {
            Ok(verified) => Remark::join(verified.tasks).unwrap_or_else(|| verified.summary.into()),
            Err(error) if error.is_transient() => return Err(error),
            Err(error) => Remark::task(format!(
                "find out why the members' snapshots do not open: {error}"
            )),
        })
    }
}

fn evidence(verified: &VerifiedKeys) -> Evidence {
    Evidence::new(&verified.summary).with(verified)
}
