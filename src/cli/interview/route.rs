//! Asks for the route of a migration, among those that fit the server.

use super::select;
use crate::cli::args::RunbookArgs;
use crate::cli::command_line::add_answer;
use crate::session::{OpenTarget, Result, RunOptions, check_range, load_runbook};
use crate::ui;
use baoctl_actions::operation::{faster_runbook, list_routes};
use baoctl_actions::runbook::Loaded;
use baoctl_engine::StepRange;

/// Lets the operator choose the route, unless a flag or the source has done so.
pub(in crate::cli) async fn ask_route(
    default: Loaded,
    (flags, target): (&RunbookArgs, &OpenTarget),
    range: &StepRange,
    options: &RunOptions,
) -> Result<Loaded> {
    if flags.runbook.is_some() || faster_runbook(&default.runbook.name).is_none() {
        return Ok(default);
    }
    let mut choices = Vec::new();
    for (name, about) in list_routes(&target.observe(options)).await {
        let route = flags.set_voters(load_runbook(name)?)?;
        let extended = flags.extend(route.clone());
        let has_hooks = extended.is_ok_and(|it| it.list_dropped_hooks(false).is_empty());
        if has_hooks && check_range(&route, range, None).is_ok() {
            choices.push((route, format!("{name:<21}{about}")));
        }
    }
    let route = if choices.len() > 1 {
        select("Which route?", choices, "--runbook NAME").await?
    } else {
        match choices.pop() {
            Some((only, _)) if only.runbook.name != default.runbook.name => {
                let name = &only.runbook.name;
                ui::print_note(&format!("only the runbook {name} fits this server"));
                only
            }
            _ => return Ok(default),
        }
    };
    let flag = flags
        .extension
        .as_ref()
        .map_or("--runbook", |_| "--extends");
    add_answer([flag, &route.runbook.name]);
    Ok(route)
}
