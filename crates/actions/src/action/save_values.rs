//! Writes the values that runs have changed to a file, for an operator who names no repository.
//!
//! It is in no runbook, so that recorded runbooks and those of users get it too.

use super::prelude::*;
use baoctl_platform::Deployments;

const FILE: &str = "changed-values.yaml";

/// The action after each run that changes a release of helm.
pub struct SaveValues;

impl SaveValues {
    /// True if the release has values, and the run commits them nowhere.
    pub fn is_needed(ctx: &Context) -> bool {
        let has_values = ctx
            .platform
            .deployments()
            .is_some_and(Deployments::has_values);
        has_values && ctx.inputs.repository.is_none()
    }
}

fn evidence(saved: &SavedValues) -> Evidence {
    let summary = saved.0.as_ref().map_or("no file is written", |it| &it.text);
    Evidence::new(summary).with(saved)
}

#[async_trait]
impl Action for SaveValues {
    fn title(&self, _: &Context) -> String {
        "save the changed values".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(vec![format!("write {}", ctx.file(FILE).display())])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let Some(platform) = ctx.platform.deployments() else {
            bail!("this platform has no values");
        };
        // Without the file, the runbook's manual step stays.
        let saved = platform.save_values(&ctx.file(FILE), &armed).await;
        let unchanged = matches!(saved, Ok(None)).then_some(UnchangedValues(true));
        let line = saved.unwrap_or_else(|error| {
            ctx.note(Level::Warn, format!("cannot save the values: {error}"));
            None
        });
        let task = line.map(|it| {
            Remark::task(format!(
                "save the new values beside your own, and give them last in each deployment: `{it}`"
            ))
        });
        Ok(evidence(&SavedValues(task)).with_optional(unchanged).into())
    }
}
