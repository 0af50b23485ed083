//! Commands on several machines (`--host a,b,c`): the first has the data, the others join its cluster.
//!
//! Each machine runs its own `baoctl`, with its own journal. This process asks each where it stands, and
//! makes the calls that `plan` chooses. It keeps nothing, so it can be killed and started again.

mod cipher;
mod connection;
mod flags;
mod plan;
mod request;
mod ssh;
mod status;
mod transfer;

use clap::{ArgMatches, FromArgMatches};

pub(super) use self::flags::list_arguments;
use self::plan::{Call, CallKind, Decision, MachineState, Observed, STATUS, plan_next};
pub(super) use self::request::HostsRequest;
use self::request::Verb;
use self::ssh::{Machine, OwnProgram};
use self::status::{Run, Status};
pub(super) use self::transfer::Transfer;
use super::keys::KeysArgs;
use super::migrate_seal::read_seal;
use crate::session::{CommandError, Exit, OrExit, Result};
use crate::ui;
use baoctl_bao::CliToken;
use baoctl_checks::context::Keys;

/// The flag that names the machines.
pub(super) const HOST: &str = "host";

/// True if the command line names machines.
pub(super) fn are_named(matches: &ArgMatches) -> bool {
    let given = matches.subcommand().map(|(_, given)| given);
    given.is_some_and(|given| matches!(given.try_contains_id(HOST), Ok(true)))
}

/// Runs the command on the machines that its flag names.
pub(super) async fn run(matches: ArgMatches, root: &clap::Command) -> Result<Exit> {
    let mut request = HostsRequest::read(&matches, root)?;
    if let Some(named) = request.flags.list_values("seal").first() {
        request.seal_stanza = read_seal(named)?.0.stanza;
    }
    let mut keys = match matches.subcommand() {
        Some((STATUS, given)) => {
            let flags = KeysArgs::from_arg_matches(given).or_exit(Exit::Usage, &[])?;
            flags.read_token().await?
        }
        Some((_, given)) if request.verb != Verb::Show => read_keys(given).await?,
        _ => None,
    };
    request.refused = super::refused::find_on_machines(&request.machines);
    let caller = request.to_caller();
    let mut machines: Vec<Machine> = request
        .machines
        .iter()
        .map(|it| Machine::new(it, &caller))
        .collect();
    let program = OwnProgram::read()?;
    let meet = |machine: &Machine| match machine.install(&program) {
        Ok(true) => ask(&request, machine, keys.as_ref()),
        Ok(false) => MachineState::Off(machine.describe_no_connection()),
        Err(error) => MachineState::Failed(error),
    };
    let states: Vec<MachineState> = machines.iter().map(meet).collect();
    let operation = name_operation(&request, &states);
    for machine in &mut machines {
        machine.set_operation(operation.clone());
    }
    drop(program);
    let mut seen = vec![Observed {
        exit: Exit::Done,
        states,
    }];
    loop {
        let now = seen.len() - 1;
        match plan_next(&request, &seen) {
            Decision::Ask(at) => {
                seen[now].states[at] = ask(&request, &machines[at], keys.as_ref());
            }
            Decision::Call(call) => {
                let (machine, state) = (&machines[call.machine], &seen[now].states[call.machine]);
                let starts_restore =
                    call.machine == 0 && Verb::of(&call.words[0]) == Some(Verb::Restore);
                if let Some(file) = &request.snapshot
                    && starts_restore
                    && request.sends_snapshot
                {
                    machine.send_snapshot(file)?;
                }
                if let Some((at, file)) = &call.token_file
                    && let Some(token) = machines[*at].read_token(file)?
                {
                    keys.get_or_insert_with(|| Keys::of_shares(Vec::new()))
                        .token = token;
                }
                let exit = make_call(&call, machine, keys.as_ref())?;
                let may_end_restore =
                    starts_restore || call.kind == CallKind::Change && may_need_snapshot(state);
                if may_end_restore && !may_need_snapshot(&ask(&request, machine, None)) {
                    machine.remove_snapshot();
                }
                seen.push(seen[now].follow(&call, exit));
            }
            Decision::Refuse(error) => return Err(error),
            Decision::End(exit, notes) => {
                for note in notes {
                    ui::print_note(&note);
                }
                return Ok(exit);
            }
        }
    }
}

/// Returns the id for new runs: that of the unfinished operation which the command continues, or a new one.
fn name_operation(request: &HostsRequest<'_>, states: &[MachineState]) -> Option<String> {
    let runs = states.iter().filter_map(|state| match state {
        MachineState::Answers(answer) => answer.run.as_ref(),
        _ => None,
    });
    let is_continued =
        |it: &&Run| !it.finished && (it.command == request.command || request.verb == Verb::Resume);
    match runs.filter(is_continued).max_by_key(|it| it.rank()) {
        Some(run) => run.operation.clone(),
        None => Some(uuid::Uuid::now_v7().to_string()),
    }
}

async fn read_keys(given: &ArgMatches) -> Result<Option<Keys>> {
    let flags = KeysArgs::from_arg_matches(given).or_exit(Exit::Usage, &[])?;
    let mut keys = flags.read(None).await?;
    if let (Some(keys), Some(token)) = (&mut keys, CliToken::find()) {
        token.complete(keys);
    }
    Ok(keys)
}

/// Asks a machine where it stands. For a repair it also tries a request, with the token of the keys.
fn ask(request: &HostsRequest<'_>, machine: &Machine, keys: Option<&Keys>) -> MachineState {
    let is_on_one = request.run.as_deref().and_then(Verb::of) == Some(Verb::RotateKeys);
    if request.verb == Verb::Show && !is_on_one {
        // The command itself is the question.
        return MachineState::Answers(Box::default());
    }
    let keys = keys.filter(|it| request.verb == Verb::Repair && it.has_token());
    let read = machine
        .read(&request.list_words_of_status(), keys)
        .and_then(|text| {
            serde_json::from_str::<Box<Status>>(&text).map_err(|error| {
                let why = format!("{}: cannot read its status: {error}", machine.name());
                CommandError::new(Exit::Failed, why)
            })
        });
    match read {
        Ok(status) => MachineState::Answers(status),
        Err(error) if is_on_one && error.exit.code() == Exit::Usage.code() => {
            MachineState::LacksRun(error)
        }
        Err(error) => MachineState::Failed(error),
    }
}

/// True if a machine has an unfinished restore, or does not say.
fn may_need_snapshot(state: &MachineState) -> bool {
    let is_open = |it: &Run| !it.finished && Verb::of(&it.command) == Some(Verb::Restore);
    match state {
        MachineState::Answers(status) => status.run.as_ref().is_some_and(is_open),
        MachineState::Outdated => false,
        MachineState::Off(_) | MachineState::Failed(_) | MachineState::LacksRun(_) => true,
    }
}

fn make_call(call: &Call, machine: &Machine, keys: Option<&Keys>) -> Result<Exit> {
    if call.kind == CallKind::Probe {
        return machine.read(&call.words, keys).map(|_| Exit::Done);
    }
    ui::print_note(&format!("{}: baoctl {}", machine.name(), call.words[0]));
    machine.baoctl(&call.words, keys.filter(|_| call.needs_keys()))
}
