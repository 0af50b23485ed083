//! The test of the clients' addresses, with which each operation and each rollback ends.

use super::internal::{Engine, Result};
use crate::action::Evidence;
use crate::check::{AddressTest, test_addresses};
use crate::context::internal::Context;
use crate::context::{self, Fact, TestedAddresses, UsedAddresses};
use crate::journal::Record;
use crate::model::CheckStatus;
use crate::operation::Service;

impl Engine<'_> {
    /// Records the end of the run. A route that leads nowhere keeps a migration from ending.
    pub(super) async fn finish_run(&self) -> Result<()> {
        let is_operation = self.plan.operation().profile().changes_members();
        if !is_operation || self.state().has_ended_before() {
            return self.record(Record::Finished);
        }
        let tested = test_recorded(&self.observing_context()).await;
        let failed = tested.0.iter().find(|it| it.1.status == CheckStatus::Fail);
        let guard = self
            .plan
            .actions()
            .find(|it| it.kind == "check-guard-rails");
        if let Some(((_, failed), guard)) = failed.zip(guard) {
            let why = format!(
                "{}. The data has moved: correct that, then resume",
                failed.message
            );
            return Err(guard.failed(context::internal::Error::refused(why)));
        }
        self.record_with(Record::Finished, &tested)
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

    /// Records the end of a rollback.
    pub(super) async fn finish_rollback(&self) -> Result<()> {
        Box::pin(self.follow_schedule()).await?;
        let ctx = self.observing_context().of_source();
        let tested = match self.plan.operation().service_before(&ctx.state) {
            // The result says that no server runs.
            Service::None | Service::Down => TestedAddresses::default(),
            // It waits for its own keys.
            Service::OtherCluster if ctx.state.is_in_outage() => TestedAddresses::default(),
            _ => test_recorded(&ctx).await,
        };
        self.record_with(Record::RolledBack, &tested)
    }

    /// Appends a record that belongs to no action, with a fact.
    pub(super) fn record_with(&self, record: Record, fact: &impl Fact) -> Result<()> {
        self.append_record(record, &Evidence::default().with(fact).facts)
    }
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
