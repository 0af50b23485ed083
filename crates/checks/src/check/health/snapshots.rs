//! Checks that a snapshot of each member opens with what the operator holds.

use std::fmt::Display;

use super::{HealthCheck, HealthReport, STORE_ENTRIES};
use crate::check::damage::EntryTest;
use crate::check::keys::{OTHER_TOKEN, TOKEN};
use crate::check::reads::ObservedReads;
use crate::check::server::clients;
use crate::check::snapshot_contents::NAMESPACES;
use crate::check::{Findings, KEYS_SNAPSHOT, RETIRED_KEY, SealedSums, SnapshotFile};
use crate::context::{Error, FOLLOW_LIMIT, Keys, Remedy, Result, Source, blocking};
use baoctl_bao::{SealStatus, read_shares};
use baoctl_core::files::file_error;
use baoctl_core::model::{CheckStatus, Finding, SilentMeter, counted};
use baoctl_platform::SecretName;

/// The check of members and voters that cannot be asked.
pub(super) const UNCHECKED: &str = "raft-unchecked";

impl HealthCheck<'_> {
    /// Returns the member to back up, the leader if possible, and the keys; or what prevents a
    /// backup.
    pub async fn find_backup_source(
        &self,
    ) -> Result<std::result::Result<(String, SealStatus, Keys), Vec<Finding>>> {
        let mut found = Findings::default();
        let keys = self.read_keys().await?;
        // A follower that has just started may need a moment.
        let members = self.observe_members(&keys, FOLLOW_LIMIT / 5).await?;
        self.check_members(&members, &mut found)?;
        if let Some((member, status)) = members.list_serving().into_iter().next()
            && let Some(keys) = self.check_token(&member, keys, &mut found).await?
        {
            return Ok(Ok((member, status, keys)));
        }
        Ok(Err(found.list))
    }

    /// Returns the operator's keys. They may have no shares, and no token.
    pub async fn read_keys(&self) -> Result<Keys> {
        let ctx = self.ctx;
        ctx.observe_auto_seal().await;
        let mut keys = match ctx.find_stored_keys().await {
            Err(Error::Refused { .. }) if ctx.list_given_keys().is_empty() => {
                Keys::of_shares(Vec::new())
            }
            keys => keys?,
        };
        if let Some(token) = &ctx.cli_token {
            token.complete(&mut keys);
        }
        Ok(keys)
    }

    /// Returns the keys, if the member accepts their token.
    pub(super) async fn check_token(
        &self,
        member: &str,
        keys: Keys,
        found: &mut Findings,
    ) -> Result<Option<Keys>> {
        let (why, hint) = if keys.has_token() {
            match self.ctx.node(member)?.lookup_self(&keys.token).await {
                Ok(_) => return Ok(Some(keys)),
                Err(it) if it.is_failure_of_server() => (
                    it.to_string(),
                    "the token may be valid: only a leader can tell",
                ),
                Err(it) => (it.to_string(), OTHER_TOKEN),
            }
        } else {
            ("there is no token".to_owned(), OTHER_TOKEN)
        };
        let why = format!("voters, lag and snapshots: {why}");
        found.add(Finding::unchecked(TOKEN, why).with_hint(hint));
        Ok(None)
    }

    /// Reads a snapshot of the member, and keeps no file. Returns the numbers and sizes of its data.
    pub(super) async fn check_snapshot(
        &self,
        member: &str,
        keys: &Keys,
        seen: &mut ObservedReads,
        found: &mut Findings,
    ) -> Result<Option<Source>> {
        let (node, parent) = (self.ctx.node(member)?, self.ctx.platform.run_dir());
        // A run or another check may read a snapshot at the same time.
        let directory = tempfile::tempdir_in(parent).map_err(file_error("write to", parent))?;
        let path = directory.path().join("health.snap");
        let mut saved = node
            .save_snapshot(&keys.token, &path, &SilentMeter)
            .await
            .map(drop);
        if let Err(baoctl_bao::Error::Redirected { .. }) = saved {
            seen.forwarding += 1;
            if let Err(error) = self.ctx.save_live_entries(member, &path).await {
                found.add(Finding::unchecked(KEYS_SNAPSHOT, error));
                return Ok(None);
            }
            saved = Ok(());
        } else if saved.is_ok() && !node.leader().await?.is_self {
            if node.forwards_plain_requests().await.unwrap_or(false) {
                seen.has_forwarding_listener = true;
            } else {
                seen.answering.push(member.to_owned());
            }
        }
        let read = match saved {
            Err(error) if error.status() == Some(403) => return Err(error.into()),
            // A server whose seal is away cuts the snapshot off.
            Err(error) => Err(error.into()),
            Ok(()) => blocking(move || SnapshotFile::read(&path, &SilentMeter)).await,
        };
        let hint = self.ctx.platform.diagnosis_hint(member);
        let Some(file) = found.accept(KEYS_SNAPSHOT, read, &hint) else {
            return Ok(None);
        };
        found.add(judge_snapshot(member, &file, keys, &hint));
        if file.open(keys).is_ok_and(|it| it.has_retired_key) {
            found.remedy = Some(Remedy::RotateKeys);
        }
        let secret = self.ctx.platform.secret(SecretName::Unseal).await?;
        let mut of_secret = keys.clone();
        let shares = read_shares(&secret.unwrap_or_default());
        of_secret.shares.splice(..0, shares);
        if file.open(keys).is_ok() && file.open(&of_secret).is_err() {
            let why = format!("the shares in the unseal Secret would not unseal {member}");
            found.fail("keys-unseal-secret", why, "write today's shares into it");
        }
        clients::check_cluster(self.ctx, &file, (node.as_ref(), keys), found).await?;
        let large = &file.statistics.large;
        large.check_member(self.ctx, member, found).await?;
        let data = file.statistics.summarize();
        if let Some(warning) = file.find_old_seal_key()
            && !found.list.contains(&warning)
        {
            found.add(warning);
        }
        if file.open(keys).is_ok() {
            let keys = keys.clone();
            let tested = blocking(move || file.test_entries(&keys, None)).await?;
            found.add(self.judge_entries(member, tested));
        }
        Ok(Some(data))
    }

    /// Judges a member whose entries were decrypted.
    pub fn judge_entries(&self, member: &str, tested: EntryTest) -> Finding {
        match tested {
            EntryTest::Flawed(flaw) => Finding::fail(
                STORE_ENTRIES,
                format!("{member} serves, but {flaw}"),
                self.suggest("repair"),
            ),
            EntryTest::Partial(sealed) => sealed,
            EntryTest::Sound => {
                Finding::pass(STORE_ENTRIES, format!("no entry of {member} is damaged"))
            }
        }
    }

    /// Returns the finding of a check that has decrypted no entries.
    pub fn describe_untested_entries(why: &dyn Display) -> Finding {
        let hint = "give what is missing, keys with --keys-file or --keys-command. To do without this test, add --skip-entries";
        Finding::unchecked(STORE_ENTRIES, format!("the entries: {why}")).with_hint(hint)
    }
}

impl HealthReport {
    pub(super) fn list_failed(&self) -> impl Iterator<Item = &str> {
        let failed = self
            .findings
            .iter()
            .filter(|it| it.status == CheckStatus::Fail);
        failed.map(|it| it.id.as_str())
    }

    /// True if nothing has failed, and no entry was decrypted yet.
    pub fn lacks_entries(&self) -> bool {
        let is_of_entries = |it: &Finding| [STORE_ENTRIES, NAMESPACES].contains(&&*it.id);
        self.has_working_leader
            && self.list_failed().next().is_none()
            && !self.findings.iter().any(is_of_entries)
    }

    /// True if an entry of a member does not decrypt.
    pub fn has_damage(&self) -> bool {
        self.list_failed().any(|it| it == STORE_ENTRIES)
    }
}

/// Judges a snapshot whose checksums match. `diagnosis` leads to the member's log.
pub fn judge_snapshot(member: &str, file: &SnapshotFile, keys: &Keys, diagnosis: &str) -> Finding {
    if let Some(panic) = file.find_panic() {
        return panic;
    }
    let (id, seal) = (KEYS_SNAPSHOT, file.seal());
    let kind = if file.is_of_store {
        "store"
    } else {
        "snapshot"
    };
    let name = format!("the {kind} of {member}");
    if file.is_of_store && file.has_auto_seal() {
        return Finding::pass(id, format!("{name} is whole"));
    }
    if file.sealed_sums.is_empty() && !file.is_of_store {
        let why = format!("{name} is not whole: its seal does not work");
        return Finding::fail(id, why, diagnosis);
    }
    if seal.as_ref().is_some_and(|it| !it.is_shamir()) {
        return Finding::pass(id, format!("{name} is whole, and the seal encrypts"));
    }
    let needed = seal.map_or(1, |it| it.secret_threshold);
    if keys.count_distinct_shares() < needed as usize {
        let hint = "give them with --keys-file, --keys-command or --ask-keys";
        let why = format!("it takes {} to open {name}", counted(needed, "share"));
        return Finding::unchecked(id, why).with_hint(hint);
    }
    match file.open(keys).map(|it| (it.has_retired_key, it.sums)) {
        Err(error) => {
            let hint = "restart no member until you have found today's shares: `baoctl docs keys`";
            Finding::fail(id, format!("{error} in {name}"), hint)
        }
        Ok((_, SealedSums::Wrong(why))) if !file.is_of_store => {
            Finding::fail(id, format!("{name} is not whole: {why}"), diagnosis)
        }
        Ok((true, _)) => Finding::warn(id, RETIRED_KEY[0], RETIRED_KEY[1]),
        // A store has no sealed checksums.
        Ok((_, SealedSums::Match | SealedSums::Wrong(_))) => {
            Finding::pass(id, format!("today's shares open {name}"))
        }
        Ok(_) => {
            let why = format!("retired shares seal the checksums of {name}");
            Finding::warn(id, why, format!("restart and unseal {member}"))
        }
    }
}
