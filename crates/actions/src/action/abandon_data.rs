//! Asks the operator to confirm the loss of the source's data.

use super::prelude::*;
use super::support::abandoned_data::list_data;
use baoctl_core::event::Confirmation;

/// See [`super::ActionSpec::AbandonData`].
pub struct AbandonData;

fn evidence(data: &AbandonedData) -> Evidence {
    let summary = if data.items.is_empty() {
        "the source holds no data".to_owned()
    } else {
        format!("not migrated, as confirmed: {}", data.items.join("; "))
    };
    Evidence::new(summary).with(data)
}

#[async_trait]
impl Action for AbandonData {
    fn asks(&self, ctx: &Context) -> Option<(&str, Confirmation)> {
        let question = "create the new cluster without the source's data (listed above)";
        let name = ctx.platform.target().namespace;
        Some((question, Confirmation::TypeName(name)))
    }

    fn title(&self, _: &Context) -> String {
        "list the source's data, which the new cluster will not have".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.first()?;
        Ok(calls![
            "{first}: GET sys/mounts, sys/auth, sys/audit; LIST sys/policies/acl",
            "{first}: read the manifest of the data directory",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(abandoned) = ctx.find::<AbandonedData>() {
            return Ok(Observation::Done(evidence(&abandoned)));
        }
        let items = list_data(ctx).await?;
        if items.is_empty() {
            return Ok(Observation::Done(evidence(&AbandonedData { items })));
        }
        if !ctx.inputs.lose_data {
            return Ok(Observation::Conflict(format!(
                "the source holds data, and this runbook does not migrate it: {}. Choose a \
                 runbook that does (`baoctl runbook list`), or accept the loss with --lose-data",
                items.join("; ")
            )));
        }
        for item in items {
            ctx.note(Level::Warn, format!("not migrated: {item}"));
        }
        Ok(Observation::Pending)
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let items = list_data(ctx).await?;
        Ok(evidence(&AbandonedData { items }).into())
    }
}
