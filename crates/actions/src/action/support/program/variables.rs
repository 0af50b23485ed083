//! The facts of a run that its programs get as variables. None is a key or a token.

use crate::action::prelude::*;
use baoctl_checks::context::BACKUP_SNAPSHOT;

/// The longest search for the leader.
const PATIENCE: Duration = Duration::from_secs(3);

/// Lists each variable, without a value where the fact does not exist.
pub(super) async fn list_variables(ctx: &Context) -> Vec<(&'static str, Option<String>)> {
    let (target, state) = (ctx.platform.target(), &ctx.state);
    // Clients would wait for a search that finds none.
    let leader = if state.is_in_outage() {
        None
    } else {
        tokio::time::timeout(PATIENCE, ctx.find_leader())
            .await
            .ok()
            .flatten()
    };
    let address = ctx.platform.address();
    let backup = match ctx.find::<Backup>() {
        Some(backup) => backup.archive,
        None => ctx.file(BACKUP_SNAPSHOT),
    };
    let has_backup = state.results_of("back-up").next().is_some() && backup.is_file();
    // A program starts in the directory of the runbook.
    let absolute = |path| Some(std::path::absolute(path).ok()?.display().to_string());
    vec![
        ("BAOCTL_RUN", Some(ctx.run.to_string())),
        ("BAOCTL_STEP", Some(ctx.step.clone())),
        ("BAOCTL_PLATFORM", Some(target.platform)),
        ("BAOCTL_CONTEXT", Some(target.context)),
        ("BAOCTL_NAMESPACE", Some(target.namespace)),
        ("BAOCTL_RELEASE", Some(target.release)),
        // A remark for people may follow it.
        (
            "BAOCTL_ADDRESS",
            address.split_whitespace().next().map(str::to_owned),
        ),
        ("BAOCTL_LEADER", leader),
        ("BAOCTL_RUN_DIR", absolute(ctx.platform.run_dir())),
        ("BAOCTL_BACKUP", absolute(&backup).filter(|_| has_backup)),
        (
            "BAOCTL_OUTAGE_SECONDS",
            state.outage_seconds().map(|it| format!("{it:.1}")),
        ),
    ]
}
