//! Unseals members that are only sealed. That loses nothing and can be repeated, so it needs no run.

use std::time::Duration;

use crate::attach::can_ask;
use crate::session::{Chain, CommandError, Exit, OpenTarget, Result, RunOptions, check_unlocked};
use crate::ui::{self, Prompt};
use baoctl_actions::action::unseal_members;
use baoctl_checks::context::{
    ConnectionResult, Context, FOLLOW_LIMIT, Keys, Problem, Survey, diagnose,
};
use baoctl_core::event::{Answer, Confirmation, Question};
use baoctl_core::journal::Armed;
use baoctl_core::model::Impact;

/// Ends a repair that only has to unseal. `None` if it takes a run.
///
/// With `is_one_of_several`, other machines may still be sealed, and no run follows here.
pub(super) async fn unseal_only(
    target: &OpenTarget,
    chain: &Chain,
    options: &RunOptions,
    is_one_of_several: bool,
) -> Result<Option<Exit>> {
    let unfinished = is_one_of_several.then_some(Exit::Done);
    if !(options.yes || can_ask())
        || chain.find_unfinished().is_some()
        || check_unlocked(target).is_err()
    {
        return Ok(unfinished);
    }
    let ctx = &target.survey(chain, options);
    ctx.observe_auto_seal().await;
    // The checks of the run say what is missing.
    let (Ok(keys), Ok(survey)) = (
        ctx.find_source_keys().await,
        Survey::observe(ctx, None, Duration::ZERO).await,
    ) else {
        return Ok(unfinished);
    };
    let situation = diagnose(&survey, &[]);
    let is_migrating = survey
        .members
        .iter()
        .any(|it| it.status.as_ref().is_some_and(|it| it.migration));
    if !situation.is_only_sealed() || is_migrating || ctx.auto_seal().is_some() {
        return Ok(unfinished);
    }
    let sealed = situation
        .faults
        .iter()
        .filter(|it| it.problem == Problem::Sealed);
    let (members, names): (Vec<String>, Vec<String>) = sealed
        .map(|it| (it.member.clone(), it.name.clone()))
        .unzip();
    let names = names.join(", ");
    if !options.yes && !confirm(&names).await {
        return Err(
            CommandError::new(Exit::Declined, "nothing was changed").hint(target.command("check"))
        );
    }
    if unseal_members(ctx, &members, &keys, &Armed::for_unseal())
        .await
        .is_err()
    {
        return Ok(unfinished);
    }
    ui::print_note(&format!("unsealed {names}"));
    let Some(verdict) = await_service(ctx, &keys).await else {
        return Ok(unfinished);
    };
    ui::print_note(&format!("{verdict}; next: `{}`", target.command("check")));
    Ok(Some(Exit::Done))
}

async fn confirm(names: &str) -> bool {
    let question = Question {
        step: "unseal".to_owned(),
        impact: Impact::Change,
        text: format!("Unseal {names}?"),
        consequences: vec!["no member is stopped, and no store is replaced".to_owned()],
        confirmation: Confirmation::YesNo,
    };
    matches!(Prompt::new().ask(&question).await, Answer::Approved(_))
}

/// Waits through an election that the members can win. Returns the verdict if nothing is wrong then.
async fn await_service(ctx: &Context, keys: &Keys) -> Option<String> {
    let (token, end) = (
        keys.has_token().then_some(&keys.token),
        tokio::time::Instant::now() + 2 * FOLLOW_LIMIT,
    );
    loop {
        let seen = Survey::observe(ctx, None, Duration::ZERO).await.ok()?;
        let others = &seen.members.first()?.connections;
        let open = others
            .iter()
            .filter(|it| it.result == ConnectionResult::Open)
            .count();
        if 2 * (open + 1) <= others.len() + 1 || tokio::time::Instant::now() >= end {
            return None;
        }
        if diagnose(&seen, &[]).has_leader {
            // The leader of one machine would wait for the sealed ones.
            let token = token.filter(|_| open == others.len());
            let mut survey = Survey::observe(ctx, token, FOLLOW_LIMIT).await.ok()?;
            if token.is_none() {
                survey.try_requests(ctx).await;
            }
            let situation = diagnose(&survey, &[]);
            if situation.has_leader {
                return situation.faults.is_empty().then_some(situation.verdict);
            }
        }
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}
