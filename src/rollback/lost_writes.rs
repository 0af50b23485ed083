//! Finds and counts the writes of clients that a rollback loses.

use super::Rollback;
use baoctl_actions::action::{last_writes, lost_writes, new_cluster, served_store};
use baoctl_checks::context::{self, Checks, DATA_ACTIONS, DataOrigin, Fact};
use baoctl_core::event::Level;
use baoctl_core::journal::LostWrites;
use baoctl_core::model::ParityCounts;
use baoctl_engine::{Error, Result, RollbackOptions};

impl Rollback<'_> {
    /// Counts the writes of clients that the rollback loses; `None` where there can be none.
    ///
    /// Refuses unless the operator agreed to lose them, and unless the source can serve again.
    pub(super) async fn check_lost_writes(
        &self,
        options: &RollbackOptions,
    ) -> Result<Option<LostWrites>> {
        let known = self.engine.state().lost_writes().cloned();
        let known = known.filter(|it| *it != LostWrites::kept());
        let why = match &known {
            Some(loss) => Some(loss.why.clone()),
            // A process that rolls back by itself has watched the stores, unless it has resumed the run.
            None if options.overrun.is_some()
                && !self.engine.state().was_done_earlier(Checks::FROM) =>
            {
                self.find_seen_writes().await?
            }
            None => self.find_client_writes().await?,
        };
        let Some(why) = why else {
            return Ok(None);
        };
        let has_flag = options.lose_writes || options.export.is_some();
        let is_accepted = known.is_some() || has_flag;
        let ctx = self.engine.observing_context();
        // No flag helps a restore, as the next check says.
        if !is_accepted && !options.dry_run && ctx.origin() != DataOrigin::Snapshot {
            return Err(Error::WouldLoseWrites { why });
        }
        // The cluster may have served on, and been upgraded, since a rollback that stopped early.
        if known.is_none() || new_cluster::is_serving(&ctx).await.unwrap_or(false) {
            let fails = |source| Error::CannotRollBack { source };
            let intact = lost_writes::check_source_is_intact(&ctx).await;
            intact.map_err(fails)?;
            if !options.dry_run {
                let alone = lost_writes::check_no_other_members(&ctx).await;
                alone.map_err(fails)?;
            }
        }
        if let Some(export) = &options.export {
            let recorded = known.as_ref().and_then(|loss| loss.export.as_ref());
            let files = [export.clone(), last_writes::last_export(export)];
            if recorded != Some(export)
                && let Some(file) = files.iter().find(|it| it.exists())
            {
                let why = format!("{} already exists; name a new file", file.display());
                let source = context::Error::refused(why);
                return Err(Error::ExportFailed { source });
            }
        }
        let count = |it: &ParityCounts| it.written + it.deleted;
        let is_removed = known.is_some() && self.engine.state().has_started_undo();
        let (entries, before) = known.map_or((None, None), |loss| (loss.entries, loss.export));
        let accepted = entries.as_ref().map_or(u64::MAX, count);
        let entries = match lost_writes::count_lost_writes(&ctx).await {
            Ok(counts) => counts,
            // An earlier process of this rollback has removed the cluster.
            Err(_) if is_removed => entries,
            Err(source) if options.export.is_some() => return Err(Error::ExportFailed { source }),
            Err(error) => {
                let message = format!("cannot count what clients wrote: {error}");
                self.engine.note(Level::Warn, message);
                entries
            }
        };
        // The cluster may have served on after a rollback that was stopped early.
        if !has_flag && !options.dry_run && entries.as_ref().map_or(0, count) > accepted {
            let why = "clients wrote more since the rollback was agreed to".to_owned();
            return Err(Error::WouldLoseWrites { why });
        }
        let export = options.export.clone().or(before);
        let loss = LostWrites {
            why,
            entries,
            export: export.filter(|_| !options.lose_writes),
        };
        if options.dry_run {
            for line in describe_lost_writes(&loss) {
                self.engine.note(Level::Warn, line);
            }
            if !is_accepted {
                let message = "the rollback itself needs --export FILE or --lose-writes";
                let keep = self.suggest_keeping().map_or("", |_| ", or --keep-writes");
                self.engine.note(Level::Warn, format!("{message}{keep}"));
            }
        }
        Ok(Some(loss))
    }

    /// Returns why clients may have written to the new cluster, if they may.
    ///
    /// The stores show that also if the journal is an older copy, and no member runs.
    pub(super) async fn find_client_writes(&self) -> Result<Option<String>> {
        Ok(match self.find_seen_writes().await? {
            None => served_store::find_unrecorded_writes(&self.engine.observing_context()).await,
            seen => seen,
        })
    }

    /// The same by the journal, which knows what this run did, and by the servers that run.
    async fn find_seen_writes(&self) -> Result<Option<String>> {
        let ctx = self.engine.observing_context();
        if ctx.is_offline() {
            // The operator starts the server, so only its store knows.
            let found = served_store::has_led_on_store(&ctx);
            let why = "the server was unsealed on its Raft store";
            return Ok((!matches!(found, Ok(false))).then(|| why.to_owned()));
        } else if self.engine.state().may_have_client_writes() {
            let why = "the run has opened the new cluster to clients";
            return Ok(Some(why.to_owned()));
        }
        for (action, _) in self.engine.actions_to_undo() {
            let found = action.inner.check_undo(&self.engine.context(action)).await;
            if let Some(why) = found.map_err(|source| Error::CannotRollBack { source })? {
                return Ok(Some(why));
            }
        }
        for action in self.engine.plan.actions() {
            if DATA_ACTIONS.contains(&action.kind) {
                let found = lost_writes::observe_client_writes(&self.engine.context(action)).await;
                if let Some(why) = found.map_err(|source| action.failed(source))? {
                    return Ok(Some(why));
                }
            }
        }
        Ok(None)
    }
}

/// Describes the writes that a rollback loses, one line each.
pub(crate) fn describe_lost_writes(loss: &LostWrites) -> Vec<String> {
    if *loss == LostWrites::kept() {
        let line = "every write is kept: clients wait while the data of the new cluster replaces the old data, \
                    which moves aside until `baoctl cleanup`";
        return vec![line.to_owned()];
    }
    let mut lines = vec![format!("{}: you lose what clients wrote since", loss.why)];
    lines.push(loss.entries.as_ref().map_or_else(
        || "the number of lost entries is unknown".to_owned(),
        describe_counts,
    ));
    lines.push(match &loss.export {
        Some(file) => format!(
            "baoctl first saves a snapshot of the new cluster: {}",
            file.display()
        ),
        None => {
            "baoctl saves no snapshot of the new cluster, and moves its Raft files aside".to_owned()
        }
    });
    lines
}

fn describe_counts(counts: &ParityCounts) -> String {
    let (written, deleted, expired) = (counts.written, counts.deleted, counts.expired);
    let (volatile, unknown) = (counts.volatile, counts.missing + counts.unexplained);
    let differ = volatile + written + deleted + expired + unknown;
    format!(
        "{differ} entries differ: {written} written and {deleted} deleted by clients, {volatile} \
         changed by the server itself (tokens, leases, engines), {expired} expired or revoked, \
         {unknown} for no known reason; {} are identical",
        counts.identical
    )
}
