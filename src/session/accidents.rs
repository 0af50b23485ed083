//! Surveys a target for the commands that an accident concerns.

use std::sync::Arc;
use std::time::Duration;

use super::next_command::continue_command;
use super::{Chain, ChainRun, OpenTarget, RunOptions, RunSession};
use baoctl_checks::check;
use baoctl_checks::context::{
    Achievement, Context, Cure, Keys, Problem, Request, Result, Survey, diagnose, fact,
    find_set_back, read_keys_file,
};
use baoctl_core::event::Fanout;
use baoctl_core::model::{Failure, StorageKind};

/// The longest wait for a survey that only completes a message.
const PATIENCE: Duration = Duration::from_secs(15);

impl OpenTarget {
    /// Creates a context that surveys the target's own members, before there is a run.
    pub(crate) fn survey(&self, chain: &Chain, options: &RunOptions) -> Context {
        let mut ctx = self.observe(options);
        (ctx.platform, ctx.source) = (self.platform.clone(), None);
        ctx.inputs.history = chain.summarize();
        ctx
    }

    /// Returns the number of members on Raft, also if the release was set back to a single server.
    pub(crate) async fn count_members(&self, chain: &Chain) -> Result<u32> {
        let (own, ctx) = (
            self.platform.release().await?.replicas,
            self.survey(chain, &RunOptions::default()),
        );
        let Some(plan) = Box::pin(find_set_back(&ctx)).await? else {
            return Ok(own);
        };
        let last = chain.list_in_force().next_back().and_then(|it| it.voters);
        Ok(plan
            .replicas
            .or(last.filter(|_| self.platform.has_controller()))
            .unwrap_or(own))
    }
}

impl RunSession {
    /// Gives a new repair what the other runs know.
    pub(super) async fn add_history(&mut self) {
        let mut history = self.chain.summarize();
        if let Some(waiting) = &mut history.waiting
            && let Some(run) = self.chain.find(waiting.id)
            && let Some(Request::Keys(request)) = run.request()
            && let Ok(new) = read_keys_file(&request.out)
        {
            let ctx = self.create_context(Arc::new(Fanout::default()));
            let are_in_force = fact::<Achievement>(&run.state).is_some()
                || run.state.count_intents("activate-keys") > 0
                    && check::are_shares_in_force(&ctx, &new).await;
            waiting.new_shares = are_in_force.then_some(request.out);
        }
        self.options.inputs.history = history;
    }

    /// Adds the way to a new token to the next commands of a repair whose token is refused.
    pub(super) fn offer_token(&self, ctx: &Context, failure: &mut Failure) {
        if ctx.is_repair() && !ctx.is_overwrite() {
            let words =
                continue_command("rollback", &self.unrecorded_inputs(self.state().as_deref()));
            let why = "if no token is left: this keeps all data, and `repair --token-out FILE` then makes one";
            let at = failure.next.len().saturating_sub(1);
            failure
                .next
                .insert(at, self.complete_command(&format!("{words}    # {why}")));
        }
    }

    /// Adds `repair` to the next commands of a run that has failed on a broken cluster.
    pub(super) async fn offer_repair(&self, ctx: &Context, failure: &mut Failure) {
        let Some(state) = self.state().filter(|_| !ctx.is_offline()) else {
            return;
        };
        let chain = Chain::read(
            self.target.platform.run_dir(),
            &self.chain.journal,
            Vec::new(),
        );
        let own = chain.find_unfinished().filter(|it| it.id == self.run);
        let is_repair = own.is_some_and(|it| it.is_repair() && !it.state.is_rolling_back());
        let is_on_raft = async || {
            ctx.platform
                .release()
                .await
                .is_ok_and(|it| it.storage == StorageKind::Raft)
        };
        if !(is_repair || own.is_some_and(ChainRun::can_wait) && is_on_raft().await) {
            return;
        }
        let ctx = &self.target.survey(&chain, &self.options);
        let token = ctx
            .find_any_keys()
            .await
            .ok()
            .filter(Keys::has_token)
            .map(|it| it.token);
        let survey = Survey::observe(ctx, token.as_ref(), PATIENCE / 3);
        let Ok(Ok(survey)) = tokio::time::timeout(PATIENCE, survey).await else {
            return;
        };
        let situation = diagnose(&survey, &[]);
        // The run itself starts and unseals members, and one without a request adds empty ones.
        let has_request = self.options.inputs.request.is_some();
        let is_lasting = |problem: &Problem| {
            matches!(problem.cure(), Cure::Rejoin | Cure::GiveUp)
                || has_request && *problem == Problem::Empty
                || is_repair
                    && (matches!(problem, Problem::SetBack(_) | Problem::NoLeader)
                        || fact::<Achievement>(&state).is_some() && *problem == Problem::Empty)
        };
        let faults = situation
            .faults
            .iter()
            .filter(|it| it.problem.cure() != Cure::None);
        let Some(fault) = faults.rev().max_by_key(|it| is_lasting(&it.problem)) else {
            return;
        };
        // A repair keeps to its diagnosis, so a later accident needs a new one.
        let (words, more) = if is_repair {
            ("rollback", ": end this repair, and repair again")
        } else {
            ("repair", "")
        };
        let repair = continue_command(words, &self.current_inputs(Some(&state)));
        let repair = self
            .target
            .flags
            .command(&format!("{repair}    # {fault}{more}"));
        // The last command is `status`.
        let at = if is_lasting(&fault.problem) {
            0
        } else {
            failure.next.len().saturating_sub(1)
        };
        failure.next.insert(at, repair);
    }
}
