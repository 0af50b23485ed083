//! The released interface of actions, as it was, and its conversion to the internal one.

use async_trait::async_trait;

use super::{Evidence, Observation, Outcome};
use crate::context::{Context, EstimateBuilder, Readiness, Result, internal};
use crate::event::Confirmation;
use crate::journal::Armed;

/// One action of a step.
///
/// The engine observes, asks for a confirmation, records the intent, applies, observes again and
/// records the result. A resumed run starts with [`Action::observe`], never with an earlier plan.
#[async_trait]
pub trait Action: Send + Sync {
    /// Returns true if the action applies to this platform.
    fn applies(&self, _: &Context) -> bool {
        true
    }

    /// True if the run has found that clients are served throughout, whatever its impact allows.
    #[doc(hidden)]
    fn keeps_clients_served(&self, _: &Context) -> bool {
        false
    }

    /// Returns a missing requirement of the action, for example a program.
    ///
    /// The engine asks every action before the first one acts.
    async fn lacks(&self, _: &Context) -> Result<Option<String>> {
        Ok(None)
    }

    /// True for user commands and pauses.
    ///
    /// A dry run does not observe them, but does observe the actions behind one that only reads.
    fn is_foreign(&self) -> bool {
        false
    }

    /// Returns the question to ask right before it acts, and how it must be answered.
    fn asks(&self, _: &Context) -> Option<(&str, Confirmation)> {
        None
    }

    /// Returns a description of the action for the operator. It is shown while the action runs.
    fn title(&self, ctx: &Context) -> String;

    /// Lists the calls that it would make, one per line. It changes nothing.
    async fn describe(&self, ctx: &Context) -> Result<Vec<String>>;

    /// Observes the live state.
    async fn observe(&self, ctx: &Context) -> Result<Observation>;

    /// Reads facts that are unreadable after the action.
    ///
    /// These facts are recorded with its intent: they survive a crash while it acts.
    async fn read_before(&self, _: &Context) -> Result<Evidence> {
        Ok(Evidence::default())
    }

    /// Adds its duration to the estimated outage.
    fn estimate(&self, _: &mut EstimateBuilder) {}

    /// Returns true if the new cluster may serve clients once it has started.
    ///
    /// From there on no run rolls back by itself.
    fn serves_clients(&self) -> bool {
        false
    }

    /// Returns that for this run: a server that unseals itself serves as soon as it starts.
    #[doc(hidden)]
    fn serves_clients_in(&self, _: &Context) -> bool {
        self.serves_clients()
    }

    /// Acts. It consumes the token, so nothing it started may continue after its end.
    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome>;

    /// Describes the likely cause if it reports success and its effect is not there.
    fn explain_missing_effect(&self) -> &'static str {
        "the server does not show it"
    }

    /// Says what it means for clients, a line each, if that is not the outage of a migration.
    #[doc(hidden)]
    fn describe_consequences(&self, _: &Context) -> Vec<String> {
        Vec::new()
    }

    /// Refuses a rollback that cannot undo it. Returns why the undo loses writes of clients, if it does.
    #[doc(hidden)]
    async fn check_undo(&self, _: &Context) -> Result<Option<String>> {
        Ok(None)
    }

    /// Lists the calls that would undo its effect, one per line.
    ///
    /// The list is empty if there is nothing to undo.
    /// A rollback undoes the last action first: each finds the effects of later ones gone.
    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    /// Undoes its effect, also a partial one, and returns the result for people.
    async fn undo(&self, _: &Context, _: Armed) -> Result<String> {
        Ok("nothing to undo".to_owned())
    }

    /// Returns the crate's own form, which needs no conversion.
    #[doc(hidden)]
    fn as_internal(&self) -> Option<InternalAction<'_>> {
        None
    }
}

/// One of the crate's actions.
#[doc(hidden)]
pub struct InternalAction<'a>(pub(crate) &'a dyn super::Action);

/// Holds one of the crate's actions in a plan. One type for all keeps the build short.
struct Boxed(Box<dyn super::Action>);

impl From<Box<dyn super::Action>> for Box<dyn Action> {
    fn from(action: Box<dyn super::Action>) -> Self {
        Box::new(Boxed(action))
    }
}

/// Gives the released interface to a type that has one of the crate's actions.
trait HasAction: Send + Sync {
    fn action(&self) -> &dyn super::Action;
}

impl HasAction for Boxed {
    fn action(&self) -> &dyn super::Action {
        self.0.as_ref()
    }
}

impl<T: super::Action> HasAction for T {
    fn action(&self) -> &dyn super::Action {
        self
    }
}

#[async_trait]
impl<T: HasAction> Action for T {
    fn as_internal(&self) -> Option<InternalAction<'_>> {
        Some(InternalAction(self.action()))
    }
    fn applies(&self, ctx: &Context) -> bool {
        self.action().applies(&ctx.into())
    }
    fn keeps_clients_served(&self, ctx: &Context) -> bool {
        self.action().keeps_clients_served(&ctx.into())
    }
    async fn lacks(&self, ctx: &Context) -> Result<Option<String>> {
        Ok(self.action().lacks(&ctx.into()).await?)
    }
    fn is_foreign(&self) -> bool {
        self.action().is_foreign()
    }
    fn asks(&self, ctx: &Context) -> Option<(&str, Confirmation)> {
        self.action().asks(&ctx.into())
    }
    fn title(&self, ctx: &Context) -> String {
        self.action().title(&ctx.into())
    }
    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(self.action().describe(&ctx.into()).await?)
    }
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        match self.action().observe(&ctx.into()).await {
            Err(internal::Error::Conflict { why, .. }) => Ok(Observation::Conflict(why)),
            observed => Ok(observed?),
        }
    }
    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        Ok(self.action().read_before(&ctx.into()).await?)
    }
    fn estimate(&self, estimate: &mut EstimateBuilder) {
        self.action().estimate(estimate);
    }
    fn serves_clients(&self) -> bool {
        self.action().serves_clients()
    }
    fn serves_clients_in(&self, ctx: &Context) -> bool {
        self.action().serves_clients_in(&ctx.into())
    }
    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        Ok(self.action().apply(&ctx.into(), armed).await?)
    }
    fn explain_missing_effect(&self) -> &'static str {
        self.action().explain_missing_effect()
    }
    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        self.action().describe_consequences(&ctx.into())
    }
    async fn check_undo(&self, ctx: &Context) -> Result<Option<String>> {
        Ok(self.action().check_undo(&ctx.into()).await?)
    }
    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(self.action().describe_undo(&ctx.into())?)
    }
    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<String> {
        Ok(self.action().undo(&ctx.into(), armed).await?)
    }
}

#[async_trait]
impl super::Action for Box<dyn Action> {
    fn applies(&self, ctx: &internal::Context) -> bool {
        (**self).applies(&ctx.into())
    }
    fn keeps_clients_served(&self, ctx: &internal::Context) -> bool {
        (**self).keeps_clients_served(&ctx.into())
    }
    async fn lacks(&self, ctx: &internal::Context) -> internal::Result<Option<String>> {
        Ok((**self).lacks(&ctx.into()).await?)
    }
    fn is_foreign(&self) -> bool {
        (**self).is_foreign()
    }
    fn asks(&self, ctx: &internal::Context) -> Option<(&str, Confirmation)> {
        (**self).asks(&ctx.into())
    }
    fn title(&self, ctx: &internal::Context) -> String {
        (**self).title(&ctx.into())
    }
    async fn describe(&self, ctx: &internal::Context) -> internal::Result<Vec<String>> {
        Ok((**self).describe(&ctx.into()).await?)
    }
    async fn observe(&self, ctx: &internal::Context) -> internal::Result<Observation> {
        Ok((**self).observe(&ctx.into()).await?)
    }
    async fn read_before(&self, ctx: &internal::Context) -> internal::Result<Evidence> {
        Ok((**self).read_before(&ctx.into()).await?)
    }
    fn estimate(&self, estimate: &mut EstimateBuilder) {
        (**self).estimate(estimate);
    }
    fn serves_clients(&self) -> bool {
        (**self).serves_clients()
    }
    fn serves_clients_in(&self, ctx: &internal::Context) -> bool {
        (**self).serves_clients_in(&ctx.into())
    }
    async fn apply(&self, ctx: &internal::Context, armed: Armed) -> internal::Result<Outcome> {
        Ok((**self).apply(&ctx.into(), armed).await?)
    }
    fn explain_missing_effect(&self) -> &'static str {
        (**self).explain_missing_effect()
    }
    fn describe_consequences(&self, ctx: &internal::Context) -> Vec<String> {
        (**self).describe_consequences(&ctx.into())
    }
    async fn check_undo(&self, ctx: &internal::Context) -> internal::Result<Option<String>> {
        Ok((**self).check_undo(&ctx.into()).await?)
    }
    fn describe_undo(&self, ctx: &internal::Context) -> internal::Result<Vec<String>> {
        Ok((**self).describe_undo(&ctx.into())?)
    }
    async fn undo(&self, ctx: &internal::Context, armed: Armed) -> internal::Result<String> {
        Ok((**self).undo(&ctx.into(), armed).await?)
    }
}

impl Observation {
    /// Returns `Done` if the awaited condition holds, else `Pending`, also after a transient failure.
    pub fn of_wait(observed: Result<Readiness<Evidence>>) -> Result<Self> {
        Ok(Self::from_readiness(observed.map_err(Into::into))?)
    }
}
