//! The test of the clients' addresses, with which each operation and each rollback ends.

use super::execution_plan::StepAction;
use super::{Engine, Error, Result};
use baoctl_checks::check::{AddressTest, test_addresses};
use baoctl_checks::context::{self, Context, Fact, TestedAddresses, UsedAddresses};
use baoctl_checks::contract::{Evidence, Property, Service};
use baoctl_core::journal::Record;
use baoctl_core::model::Finding;

impl Engine<'_> {
    /// Records the end of the run. Clients whose address leads nowhere keep a migration or a repair from ending.
    pub(super) async fn finish_run(&self) -> Result<()> {
        let is_operation = self.plan.operation().profile().changes_members();
        if !is_operation || self.state().has_ended_before() {
            return self.record(Record::Finished);
        }
        let tested = test_recorded(&self.observing_context()).await;
        let mut all = self.plan.actions();
        let guard = all.find(|it| it.details.has(Property::AnswersForAddresses));
        if let Some((failed, guard)) = tested.find_failure().zip(guard) {
            return Err(refuse(
                guard,
                failed,
                "The members have the data: correct that, then resume",
            ));
        }
        self.record_with(Record::Finished, &tested)
    }

    /// Fails if the release, as Git has made it, leaves the clients of an address without a server.
    pub(super) async fn test_landed_addresses(&self, landing: &StepAction) -> Result<()> {
        let mut ctx = self.observing_context();
        if ctx.state.is_rolling_back() {
            ctx = ctx.of_source();
        }
        let unused = UsedAddresses::default();
        let tested = Box::pin(test_addresses(&ctx, &unused, AddressTest::AfterChange)).await;
        let next = "Correct that, then repeat the command";
        tested
            .find_failure()
            .map_or(Ok(()), |it| Err(refuse(landing, it, next)))
    }

    /// Returns the addresses that have to serve after a rollback that begins now.
    pub(super) async fn find_used_addresses(&self) -> UsedAddresses {
        let ctx = self.observing_context();
        let used: UsedAddresses = ctx.find().unwrap_or_default();
        // Empty members beside a source have no clients, and in an outage no address has any.
        let before = self.plan.operation().service_before(&ctx.state);
        let is_empty = before == Service::OtherRelease && !ctx.state.may_have_client_writes();
        if is_empty || ctx.state.is_in_outage() {
            return used;
        }
        used.add_current(&ctx).await
    }

    /// Runs the actions that end a rollback, and records its end.
    pub async fn finish_rollback(&self) -> Result<()> {
        Box::pin(self.close_rollback(false)).await?;
        let ctx = self.observing_context().of_source();
        let tested = match self.plan.operation().service_before(&ctx.state) {
            // The result says that no server runs.
            Service::None | Service::Down => TestedAddresses::default(),
            // It waits for its own keys.
            Service::OtherCluster if ctx.state.is_in_outage() => TestedAddresses::default(),
            _ => test_recorded(&ctx).await,
        };
        Box::pin(self.run_after_rollback()).await?;
        self.record_with(Record::RolledBack, &tested)
    }

    /// Appends a record that belongs to no action, with a fact.
    pub(super) fn record_with(&self, record: Record, fact: &impl Fact) -> Result<()> {
        self.append_record(record, &Evidence::default().with(fact).facts)
    }
}

fn refuse(action: &StepAction, failed: &Finding, next: &str) -> Error {
    let why = format!("{} ({}). {next}", failed.message, failed.hint);
    action.failed(context::Error::refused(why))
}

async fn test_recorded(ctx: &Context) -> TestedAddresses {
    let occasion = if ctx.state.is_rolling_back() && !ctx.state.has_started_undo() {
        AddressTest::Health
    } else {
        AddressTest::AfterChange
    };
    let used = ctx.find().unwrap_or_default();
    Box::pin(test_addresses(ctx, &used, occasion)).await
}
