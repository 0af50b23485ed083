//! Judges the decrypted entries of a snapshot, alike for `backup` and for `restore`.

use super::completeness::warn_of_unowned;
use super::engines::check_stored_engines;
use super::{Findings, SnapshotFile};
use crate::context::{
    CheckedContents, Context, DataOrigin, Remedy, Result, UNSEAL_NAMESPACE, blocking,
    describe_damage, name_all,
};
use baoctl_core::model::Finding;
use baoctl_storage::barrier::Barrier;
use baoctl_storage::barrier::contents::SnapshotContents;

/// The check that each entry decrypts.
pub const DECRYPTS: &str = "snapshot-decrypts";
/// The check of the entries that the data keys do not open.
pub(super) const NAMESPACES: &str = "snapshot-namespaces";

impl SnapshotFile {
    /// Names the namespaces whose entries were not decrypted, if there are any.
    pub fn describe_sealed_namespaces(found: &SnapshotContents) -> Option<Finding> {
        let why = name_all("the namespaces with a seal of their own", &found.sealed)?;
        let hint = format!("a restore brings them back sealed, and {UNSEAL_NAMESPACE}");
        Some(Finding::unchecked(NAMESPACES, why).with_hint(hint))
    }

    /// Checks that each entry decrypts, and that this version has the plugin of each mount.
    ///
    /// For a restore it checks the token too.
    pub(super) async fn check_contents(
        &self,
        ctx: &Context,
        barrier: &Barrier,
        version: &str,
        findings: &mut Findings,
    ) -> Result<CheckedContents> {
        let (path, keys) = (self.path.clone(), barrier.clone());
        let found = blocking(move || SnapshotContents::read(&path, &keys)).await?;
        let is_of_target = ctx.origin() == DataOrigin::Cluster && !ctx.is_overwrite();
        let why = describe_damage(&found.damaged);
        if found.damaged.is_empty() {
            let (decrypted, all) = (found.decrypted, self.statistics.entries);
            let message = format!(
                "{decrypted} of {all} entries decrypt; the data keys do not cover the others, such as the seal's"
            );
            findings.pass(DECRYPTS, message);
        } else if is_of_target {
            let hint = "the member's store has this damage too. Keep your older snapshots, and see `baoctl docs backups`";
            findings.fail(DECRYPTS, why, hint);
        } else if found.has_vital_damage() {
            findings.fail(
                DECRYPTS,
                why,
                "a server needs its entries below `core/`: use another snapshot",
            );
        } else if ctx.inputs.loses_entries {
            findings.warn(DECRYPTS, why, "the restore leaves out what is damaged");
        } else {
            findings.remedy = Some(Remedy::RepairWith(vec!["--lose-entries".to_owned()]));
            let hint = "use another snapshot. To restore this one without what is damaged, give `restore` the flag --lose-entries";
            findings.fail(DECRYPTS, why, hint);
        }
        findings.add_as(NAMESPACES, Self::describe_sealed_namespaces(&found));
        if !is_of_target && found.sealed.is_empty() {
            let is_owned = |prefix: &str| found.mounts.iter().any(|it| it.prefix == prefix);
            warn_of_unowned(&self.statistics.inventory.list_unowned(is_owned), findings);
        }
        check_stored_engines(
            findings,
            version,
            &found.mounts,
            &self.statistics.origin,
            is_of_target,
        );
        Ok(CheckedContents {
            decrypted: found.decrypted,
            damaged: found.damaged,
            sealed: found.sealed,
            needs_token: !is_of_target && self.check_token(ctx, barrier, findings).await?,
        })
    }

    /// Makes those checks outside the preflight. Also returns their findings.
    ///
    /// One that fails is an error.
    pub async fn require_contents(
        &self,
        ctx: &Context,
        barrier: &Barrier,
        version: &str,
    ) -> Result<(CheckedContents, Vec<Finding>)> {
        let mut findings = Findings::new(ctx.observer.clone());
        let checked = self
            .check_contents(ctx, barrier, version, &mut findings)
            .await?;
        let list = findings.list.clone();
        super::require_no_failure(findings)?;
        Ok((checked, list))
    }
}
