//! What a person does: an answer before the run continues, or a manual step.

use super::prelude::*;
use baoctl_core::event::Confirmation;

/// See [`super::ActionSpec::Pause`].
pub struct Pause {
    /// The question.
    pub question: String,
    /// True if `--yes` answers it.
    pub skippable: bool,
    /// The name by which `--approve` answers it.
    pub name: Option<String>,
}

impl super::ActionSpec {
    /// Returns the title of a command, or the question of a pause.
    pub fn own_title(&self) -> Option<&str> {
        match self {
            Self::Command { title, .. } => Some(title),
            Self::Pause { question, .. } => Some(question),
            _ => None,
        }
    }

    /// Returns the name of a pause that has one.
    pub fn pause_name(&self) -> Option<&str> {
        match self {
            Self::Pause { name, .. } => name.as_deref(),
            _ => None,
        }
    }
}

#[async_trait]
impl Action for Pause {
    fn is_foreign(&self) -> bool {
        true
    }

    fn asks(&self, _: &Context) -> Option<(&str, Confirmation)> {
        let confirmation = if self.skippable {
            Confirmation::YesNo
        } else {
            Confirmation::InPerson
        };
        Some((&self.question, confirmation))
    }

    fn approval_name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    fn title(&self, _: &Context) -> String {
        format!("ask: {}", self.question)
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(vec![format!("ask: {}", self.question)])
    }

    async fn observe(&self, _: &Context) -> Result<Observation> {
        Ok(Observation::Pending)
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        Ok(Evidence::new("answered with yes").into())
    }
}

/// See [`super::ActionSpec::Part`].
pub struct Part(pub String);

#[async_trait]
impl Action for Part {
    fn applies(&self, _: &Context) -> bool {
        false
    }

    fn title(&self, _: &Context) -> String {
        format!("manual step `{}`", self.0)
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn observe(&self, _: &Context) -> Result<Observation> {
        Ok(Observation::NotApplicable("baoctl leaves it out".into()))
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        bail!("a manual step changes nothing")
    }
}
