//! `baoctl status`.

use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::keys::KeysArgs;
use super::target::TargetArgs;
use crate::attach::find_open_question;
use crate::session::{
    Chain, Exit, KEEP, MemberStatus, OpenTarget, Result, RunOptions, STOPPED, blocks_new_run,
    describe_cut_off, describe_max_outage, describe_service, find_leader_of_run, find_serving,
    has_leader_elsewhere, observe_closed_services, observe_members, try_requests,
};
use crate::ui;
use baoctl_actions::action::STOP_OTHER_CLUSTER;
use baoctl_actions::runbook::Loaded;
use baoctl_bao::CliToken;
use baoctl_checks::check::NextStart;
use baoctl_checks::context::{Context, RunInputs};
use baoctl_checks::context::{
    Diagnosis, NO_FILE_STORAGE, SealedSource, Source, Survey, VolumeStores, check_facts, diagnose,
    is_set_back, lacks_file_storage,
};
use baoctl_core::journal::{self, State};
use baoctl_core::model::{Mode, StorageKind};
use baoctl_engine::fact;
use baoctl_platform::FoundStore;
use baoctl_platform::standbys::{drops_setting, forwards_reads};

/// Show the migration's progress and each server's state
///
/// The first line says whether clients are served, which takes a token: that of the keys, of the unseal Secret or of `bao login`. It also shows which process runs the migration, and changes nothing.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl status --context prod -n vault
  baoctl status --host bao-1,bao-2,bao-3 --json")]
pub struct Args {
    /// Show this run instead of the newest
    #[arg(long = "run", hide = true)]
    run: Option<String>,
    #[command(flatten)]
    target: TargetArgs,
    #[command(flatten)]
    keys: KeysArgs,
    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

/// Longest work without a progress line.
const MOMENT: Duration = Duration::from_secs(1);

/// Status of the target's run.
struct Status {
    state: Option<State>,
    /// Error of a journal that cannot be read.
    journal_error: Option<String>,
    /// The process that holds the lock.
    locked_by: Option<String>,
    members: Vec<MemberStatus>,
    /// The Services that lead to no member while the cluster is temporary.
    closed_services: std::result::Result<Vec<String>, String>,
    /// True if the first member ended because its version has no file storage.
    lacks_file_storage: bool,
    /// Stores on the first volume that no server uses.
    other_stores: Vec<FoundStore>,
    /// The survey of a cluster on Raft.
    survey: Option<Survey>,
    /// `None` if no request has shown it.
    is_served: Option<bool>,
    has_leader_elsewhere: bool,
    /// Says whether clients are served, and if not, why.
    verdict: String,
    /// The diagnosis of the last repair inside the run.
    inner_diagnosis: Option<Diagnosis>,
}

/// Surveys a cluster on Raft. `None` for another storage, and while a run moves the data.
async fn survey_cluster(ctx: &Context, target: &OpenTarget, chain: &Chain) -> Option<Survey> {
    let is_moving = chain
        .find_unfinished()
        .is_some_and(|it| it.replaces_data() && !it.can_wait());
    let is_on_raft = target.platform.release().await.ok()?.storage == StorageKind::Raft;
    if is_moving || ctx.is_offline() || !is_on_raft && !is_set_back(ctx).await.ok()? {
        return None;
    }
    let mut survey = Survey::observe(ctx, None, MOMENT).await.ok()?;
    survey
        .members
        .truncate(target.count_members(chain).await.ok()?.max(1) as usize);
    survey.try_requests(ctx).await;
    Some(survey)
}

/// Lists the stores that the first member does not run on, unless a run is moving them.
async fn list_other_stores(
    target: &OpenTarget,
    chain: &Chain,
    members: &[MemberStatus],
) -> Vec<FoundStore> {
    let first = members.first().and_then(|it| it.seal_status.as_ref());
    let Some(status) = first.filter(|_| chain.find_unfinished().is_none()) else {
        return Vec::new();
    };
    let ctx = target.survey(chain, &RunOptions::default());
    let mut found = VolumeStores::observe(&ctx).await.unwrap_or_default();
    // A server keeps its old storage until it restarts.
    found
        .others
        .retain(|it| found.has_configured || it.storage.name() != status.storage_type);
    found.others
}

/// Says who serves the data of a source, or of a run that moves it.
async fn judge_source(
    (target, options): (&OpenTarget, &RunOptions),
    run: Option<&State>,
    members: &[MemberStatus],
    closed_services: &std::result::Result<Vec<String>, String>,
) -> (Option<bool>, String) {
    if target.platform.is_offline() {
        let unseen = "with --config, baoctl does not see whether the server runs";
        let obstacle = NextStart::find_obstacle(&target.observe(options)).await;
        let more = obstacle
            .map_or_default(|it| format!(". Its next start would not serve the data: {it}"));
        return (None, format!("{unseen}{more}"));
    }
    let mut others = match &target.source {
        Some(source) => observe_members(source.as_ref()).await,
        None => Vec::new(),
    };
    try_requests(&target.observe(options), &mut others).await;
    // A temporary cluster is active too.
    let moving = run.filter(|it| it.ended_at().is_none() && fact::<Source>(it).is_some());
    let moving = moving.filter(|it| !it.has_started_undo_of(STOP_OTHER_CLUSTER));
    let own = match moving {
        Some(state) => find_serving(state, members),
        None => members.iter().find(|it| it.is_active()),
    };
    if let Some(verdict) = own.and_then(|it| describe_cut_off(it, closed_services)) {
        return (closed_services.is_ok().then_some(false), verdict);
    }
    let serving = own.or_else(|| find_serving(moving?, &others));
    match (serving, members.first()) {
        (Some(it), _) => {
            let storage = it.seal_status.as_ref().map_or("its", |it| &it.storage_type);
            let (member, answer) = (&it.member, &it.answer);
            let state = format!("{member} is active on {storage} storage");
            let served = format!("clients are served by {member}, from {storage} storage");
            (answer.is_served(), answer.describe(&state, served))
        }
        (None, Some(first)) if !moving.is_some_and(State::is_in_outage) => (
            Some(false),
            format!(
                "clients are not served: {} {}",
                first.member,
                first.describe_problem()
            ),
        ),
        (None, _) => (
            Some(false),
            "clients are not served: the run's outage has not ended".to_owned(),
        ),
    }
}

pub(super) async fn run(mut args: Args) -> Result<Exit> {
    args.target.accepts_set_back = true;
    args.target.choice.name = args.run;
    let (target, chain) = args.target.open_run(true, blocks_new_run).await?;
    let (state, mut journal_error) = match journal::read(&target.journal) {
        Ok(state) => (Some(state), None),
        Err(journal::Error::Missing { .. } | journal::Error::Empty { .. }) => (None, None),
        Err(error) => (None, Some(error.to_string())),
    };
    let mut state = chain.selected().map(|it| it.state.clone()).or(state);
    if let Some(Err(error)) = state.as_ref().map(check_facts) {
        (state, journal_error) = (None, Some(error.to_string()));
    }
    if let Some(why) = &journal_error {
        ui::print_note(&format!("warning: {why}"));
    }
    let mut options = RunOptions {
        keys: args.keys.read_token().await?,
        cli_token: CliToken::find(),
        ..RunOptions::default()
    };
    let remembered = state
        .as_ref()
        .and_then(|it| RunInputs::of_run(it).keys_file);
    options.inputs.keys_file = remembered.filter(|it| it.is_file() && options.keys.is_none());
    let observe = async {
        let (platform, ctx) = (target.platform.as_ref(), &target.survey(&chain, &options));
        let (mut members, closed_services) =
            tokio::join!(observe_members(platform), observe_closed_services(platform));
        let first = members.first().filter(|it| it.process == STOPPED);
        let lacks_file_storage = match first {
            Some(first) => lacks_file_storage(platform, &first.member).await,
            None => false,
        };
        let survey = Box::pin(survey_cluster(ctx, &target, &chain)).await;
        let situation = survey.as_ref().map(|it| diagnose(it, &[]));
        let has_leader_elsewhere = match &situation {
            Some(it) => it.has_leader && it.leader.is_none(),
            None => has_leader_elsewhere(ctx, &members).await,
        };
        let (is_served, verdict) = if let Some(situation) = situation {
            let leader = members
                .iter()
                .find(|it| situation.has_leader && it.is_active());
            match leader.and_then(|it| describe_cut_off(it, &closed_services)) {
                Some(verdict) => (closed_services.is_ok().then_some(false), verdict),
                None => (situation.is_served(), situation.verdict),
            }
        } else {
            try_requests(ctx, &mut members).await;
            let source = (&target, &options);
            judge_source(source, state.as_ref(), &members, &closed_services).await
        };
        let repair = chain.selected().and_then(|it| chain.find_repair_in(it));
        Status {
            other_stores: list_other_stores(&target, &chain, &members).await,
            survey,
            is_served,
            has_leader_elsewhere,
            verdict,
            inner_diagnosis: repair.and_then(|it| fact(&it.state)),
            state,
            journal_error,
            locked_by: find_lock_holder(&target).await,
            members,
            closed_services,
            lacks_file_storage,
        }
    };
    let status = show_long_work("ask each member", Box::pin(observe)).await;
    if args.json {
        print_json(&target, &status).await;
    } else {
        print_text(&target, &status);
        if chain.has_open_schedule() {
            let resume = target.command("resume");
            ui::print_line(&format!(
                "\n`backup --schedule` is unfinished: `{resume}` continues it"
            ));
        }
        if chain.runs.len() > 1 {
            let (count, history) = (chain.runs.len(), target.command("history"));
            ui::print_line(&format!("\n`{history}` lists all {count} runs"));
        }
    }
    Ok(Exit::Done)
}

/// Returns the process that runs the migration.
///
/// The journal's lock names a process on this machine, the Lease one on another machine.
async fn find_lock_holder(target: &OpenTarget) -> Option<String> {
    if journal::is_locked(&target.journal).unwrap_or(false) {
        let holder = journal::Holder::read(&target.journal);
        return Some(holder.map_or_else(|| "another process".to_owned(), |it| it.to_string()));
    }
    let platform = target.kubernetes.as_ref()?;
    let holder = baoctl_kubernetes::holder(platform.cluster(), platform.release_name()).await;
    let holder = holder.ok()??;
    holder.is_recent().then_some(holder.identity)
}

/// Shows a progress line if the work takes longer than a moment.
async fn show_long_work<T>(title: &str, work: impl Future<Output = T>) -> T {
    tokio::pin!(work);
    if let Ok(done) = tokio::time::timeout(MOMENT, &mut work).await {
        return done;
    }
    let _shown = ui::Progress::new(title);
    work.await
}

/// Returns the seconds of the outage, up to now while it lasts.
///
/// If its end was not observed, the second value is the least number.
fn measure_outage(state: &State, status: &Status) -> Option<(f64, Option<f64>)> {
    let least = state.outage_at_least();
    let Some(lasted) = state.ongoing_outage() else {
        return Some((state.outage_seconds()?, least));
    };
    let least = least.filter(|_| {
        find_serving(state, &status.members).is_some()
            && status.closed_services.as_ref().is_ok_and(Vec::is_empty)
    });
    Some((lasted.as_secs_f64(), least))
}

/// True if a finished rehearsal has stopped its servers on purpose. `run_dir` has the file [`KEEP`] if it kept them.
fn is_stopped_rehearsal(state: &State, members: &[MemberStatus], run_dir: &Path) -> bool {
    let is_rehearsal = state.header().map(|header| header.mode) == Some(Mode::Rehearsal);
    let has_finished = state.ended_at().is_some() && !state.is_rolling_back();
    let are_stopped = members.iter().all(|member| member.process == STOPPED);
    is_rehearsal && has_finished && are_stopped && !run_dir.join(KEEP).is_file()
}

/// Describes the progress of the run, and whether clients are served.
fn describe_progress(target: &OpenTarget, status: &Status, state: &State) -> Vec<String> {
    let members = &status.members;
    let Some(loaded) = state.runbook().and_then(|text| Loaded::recorded(text).ok()) else {
        return Vec::new();
    };
    let plan = crate::plan::of_runbook(&loaded.runbook);
    let changes = if is_stopped_rehearsal(state, members, target.platform.run_dir()) {
        let again = target.command("rehearse --keep");
        vec![format!(
            "the rehearsal stopped its servers at its end; `{again}` repeats it and leaves them running"
        )]
    } else {
        describe_service(
            &plan,
            state,
            members,
            &status.closed_services,
            status.has_leader_elsewhere,
        )
    };
    if state.is_rolling_back() && state.ended_at().is_some() {
        return changes;
    }
    let done = plan.steps.iter().take_while(|step| step.is_done(state));
    let done = done.count();
    let mut lines = vec![format!("{done} of {} steps done", plan.steps.len())];
    let (which, what) = match status.locked_by {
        Some(_) => ("current", "running"),
        None => ("next", "started, with unknown outcome"),
    };
    if let Some(step) = plan.steps.get(done).filter(|_| !state.is_rolling_back()) {
        lines.push(format!("{which} step: {} ({})", step.id, step.title));
    }
    for ((step, _), action) in state.open_intents() {
        lines.push(format!("{what}: {} in {step}", action.kind));
    }
    lines.extend(changes);
    lines
}

/// Says how far the run is, with the command that continues it.
fn describe_phase(target: &OpenTarget, status: &Status, state: &State) -> String {
    let (during, next) = match state.ended_at() {
        Some(_) if state.is_cleaning_up() => return "ended and cleaned up".to_owned(),
        Some(_) if state.is_rolling_back() => return "rolled back".to_owned(),
        Some(_) => return "finished".to_owned(),
        None if status.locked_by.is_some() => return "running".to_owned(),
        None if state.is_cleaning_up() => (" during the cleanup", "cleanup"),
        None if state.is_rolling_back() => (" during the rollback", "rollback"),
        None if state.is_refused() => (" by its checks, and blocks no other command", "resume"),
        None if is_source_unsealed(state, &status.members) => ("", "rollback"),
        None if state.needs_rollback() => ("", "rollback"),
        None => ("", "resume"),
    };
    format!("stopped{during}; next: `{}`", target.command(next))
}

/// True if something else has unsealed the source that the run sealed: the run cannot continue.
fn is_source_unsealed(state: &State, members: &[MemberStatus]) -> bool {
    state.is_in_outage()
        && fact::<SealedSource>(state).is_some()
        && find_serving(state, members).is_some()
        && find_leader_of_run(state, members).is_none()
}

fn print_text(target: &OpenTarget, status: &Status) {
    ui::print_line(&status.verdict);
    let of = target.platform.target();
    let (release, context, platform) = (of.release, of.context, of.platform);
    ui::print_line(&format!("{release} in {context} ({platform})"));
    let state = status.state.as_ref();
    match state.and_then(|state| Some((state, state.header()?))) {
        None if status.journal_error.is_some() => {
            ui::print_line("the progress of the run is unknown: its journal cannot be read");
        }
        None => ui::print_line("no run"),
        Some((state, header)) => {
            let phase = describe_phase(target, status, state);
            let (run, runbook) = (header.run, &header.runbook.name);
            ui::print_line(&format!("run {run} of {runbook}: {phase}"));
            let mut lines = describe_progress(target, status, state);
            lines.extend(describe_max_outage(state));
            if let Some((most, least)) = measure_outage(state, status) {
                let lasts = state.is_in_outage() && least.is_none();
                let so_far = if lasts { " so far" } else { "" };
                lines.push(format!("outage {}{so_far}", ui::format_outage(most, least)));
            }
            for line in lines {
                ui::print_line(&format!("  {line}"));
            }
        }
    }
    if let Some(holder) = &status.locked_by {
        ui::print_line(&format!("locked by {holder}, until that process ends"));
        if journal::is_locked(&target.journal).unwrap_or(false) {
            if let Some(question) = find_open_question(target.platform.run_dir()) {
                ui::print_line(&format!("  it waits for an answer: {question}"));
            }
            let attach = target.command("attach");
            ui::print_line(&format!(
                "  to see it and to answer its questions: `{attach}`"
            ));
        }
        if target.kubernetes.is_some() {
            let resume = target.command("resume --from-cluster");
            ui::print_line(&format!("  if its machine is gone: `{resume}`"));
        }
    }
    if status.members.is_empty() {
        return;
    }
    ui::print_line("");
    let names = status.members.iter().map(|it| it.member.chars().count());
    let width = names.fold(12, usize::max);
    let print_row = |[member, storage, sealed, role, cluster]: [&str; 5]| {
        ui::print_line(&format!(
            "{member:<width$} {storage:<9} {sealed:<8} {role:<14} {cluster}"
        ));
    };
    print_row(["MEMBER", "STORAGE", "SEALED", "ROLE", "CLUSTER"]);
    for member in &status.members {
        let status = member.seal_status.as_ref();
        let storage = status.map_or("-", |it| &it.storage_type);
        let sealed = status.map_or("-", |it| if it.sealed { "sealed" } else { "no" });
        let cluster = status.and_then(|it| it.cluster_id.as_deref());
        let cluster = cluster.unwrap_or("-");
        let is_stopped = member.process == STOPPED;
        let role = if is_stopped { STOPPED } else { &member.role };
        print_row([&member.member, storage, sealed, role, cluster]);
    }
    for store in &status.other_stores {
        let check = target.command("check");
        ui::print_line(&format!(
            "\nthe volume also has {store}, which no server uses: `{check}` says what to do"
        ));
    }
    let is_unfinished = state.is_some_and(|state| state.ended_at().is_none());
    if status.lacks_file_storage && !is_unfinished {
        let (first, next) = (&status.members[0].member, target.command("migrate-raft"));
        ui::print_line(&format!(
            "\n{first} does not start: its version of OpenBao has no file storage \
             (`{NO_FILE_STORAGE}`). The data is intact; `{next}` moves it to Raft, and clients are \
             served again"
        ));
    }
}

/// Returns the estimate of a run's outage, once its trial has measured that.
fn recorded_estimate(state: &State) -> Option<baoctl_core::event::OutageEstimate> {
    let loaded = Loaded::recorded(state.runbook()?).ok()?;
    baoctl_engine::estimate_outage(&crate::plan::of_runbook(&loaded.runbook), state)
}

async fn print_json(target: &OpenTarget, status: &Status) {
    let run = status.state.as_ref().and_then(|state| {
        let header = state.header()?;
        let outage = measure_outage(state, status);
        Some(json!({
            "run": header.run,
            "runbook": header.runbook.name,
            "command": baoctl_actions::operation::of_run(state).profile().command.name,
            "arguments": super::hosts::list_arguments(state),
            "operation": RunInputs::read(&header.inputs).operation,
            "finished": state.ended_at().is_some(),
            "ended_at": state.ended_at(),
            "rolling_back": state.is_rolling_back(),
            "blocks_new_run": blocks_new_run(state),
            "diagnosis": fact::<Diagnosis>(state).or(status.inner_diagnosis.clone()),
            "running": status.locked_by.is_some(),
            "progress": describe_progress(target, status, state),
            "in_outage": state.is_in_outage(),
            "served_by": find_serving(state, &status.members).map(|it| &it.member),
            "outage_seconds": outage.map(|(most, _)| most),
            "outage_at_least": outage.and_then(|(_, least)| least),
            "expected": recorded_estimate(state),
            "max_outage_seconds": state.max_outage().map(|most| most.as_secs_f64()),
        }))
    });
    let members = status.members.iter().map(|it| {
        json!({"member": it.member, "process": it.process, "role": it.role, "seal_status": it.seal_status})
    });
    let consistent_reads = forwards_reads(target.platform.as_ref()).await.ok();
    let release = target.platform.release().await;
    let is_ignored = release.is_ok_and(|it| drops_setting(target.platform.as_ref(), &it.version));
    let address = target.platform.cluster_address();
    ui::print_json(&json!({
        "version": 1,
        "target": target.platform.target(),
        "served": status.is_served,
        "verdict": status.verdict,
        "survey": status.survey,
        "other_stores": status.other_stores,
        "run": run,
        "journal_error": status.journal_error,
        "locked_by": status.locked_by,
        "members": members.collect::<Vec<_>>(),
        "consistent_reads": consistent_reads,
        "ignores_consistent_reads": is_ignored,
        "cluster_address": address.as_ref().ok(),
        "cluster_address_error": address.as_ref().err().map(ToString::to_string),
    }));
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;
    use crate::session::contradict_journal;
    use baoctl_core::journal::{FORMAT, Header, Mark, Record, RunbookText};
    use baoctl_core::model::Target;

    fn finished_run(mode: Mode) -> State {
        run_with(mode, &[Record::Finished])
    }

    fn run_with(mode: Mode, records: &[Record]) -> State {
        let header = Header {
            format: FORMAT,
            baoctl: String::new(),
            run: uuid::Uuid::nil(),
            mode,
            runbook: RunbookText::from(&Loaded::named("migrate-raft").unwrap()),
            target: Target {
                platform: "local".to_owned(),
                context: String::new(),
                namespace: String::new(),
                release: String::new(),
                uid: String::new(),
            },
            server: String::new(),
            inputs: std::collections::BTreeMap::new(),
            max_outage_ms: None,
        };
        let mut state = State::default();
        let records = [&[Record::Started(header)], records].concat();
        for (seq, record) in (1..).zip(&records) {
            state.apply(seq, Timestamp::now(), record).unwrap();
        }
        state
    }

    fn member(process: &str) -> MemberStatus {
        MemberStatus {
            member: "openbao-0".to_owned(),
            process: process.to_owned(),
            seal_status: None,
            role: "-".to_owned(),
            unseal_hint: None,
            answer: baoctl_checks::context::ClientAnswer::NoToken,
        }
    }

    #[test]
    fn sealed_server_after_a_migration_leads_to_its_unseal() {
        let records = [Mark::OutageStarted, Mark::OutageEnded].map(|mark| Record::Mark { mark });
        let state = run_with(Mode::Live, &records);
        let plan = crate::plan::of_runbook(&Loaded::named("migrate-raft").unwrap().runbook);
        let describe = |hint: Option<&str>| {
            let member = MemberStatus {
                unseal_hint: hint.map(str::to_owned),
                ..member("1234")
            };
            contradict_journal(&plan, &state, &[member]).unwrap()
        };
        assert_eq!(
            describe(Some("`bao operator unseal` unseals it")),
            "but openbao-0 is sealed now (`bao operator unseal` unseals it): clients are not served"
        );
        assert_eq!(
            describe(None),
            "but it has no leader now: clients are not served"
        );
    }

    #[test]
    fn only_finished_rehearsal_without_keep_explains_stopped_servers() {
        let run_dir = tempfile::tempdir().unwrap();
        let is_explained = |mode, process| {
            let members = [member(STOPPED), member(process)];
            is_stopped_rehearsal(&finished_run(mode), &members, run_dir.path())
        };
        assert!(is_explained(Mode::Rehearsal, STOPPED));
        assert!(!is_explained(Mode::Rehearsal, "1234"));
        assert!(!is_explained(Mode::Live, STOPPED));
        std::fs::write(run_dir.path().join(KEEP), "").unwrap();
        assert!(!is_explained(Mode::Rehearsal, STOPPED));
    }
}
