//! Makes the checks of a rollback without starting one, for `history`.

use super::Rollback;
use baoctl_actions::action::{lost_writes, previous_release};
use baoctl_checks::context::{self};
use baoctl_engine::Error;

/// The result of the checks that a rollback makes before its question.
pub(crate) enum RollbackVerdict {
    Possible,
    Refused(String),
    /// The checks could not be made, for this reason.
    Unchecked(String),
}

impl From<context::Error> for RollbackVerdict {
    fn from(error: context::Error) -> Self {
        match error {
            context::Error::Refused { .. }
            | context::Error::WrongKey { .. }
            | context::Error::Storage(_)
            | context::Error::Platform(
                baoctl_platform::Error::Refused(_) | baoctl_platform::Error::Storage(_),
            ) => Self::Refused(error.to_string()),
            _ => Self::Unchecked(error.to_string()),
        }
    }
}

impl Rollback<'_> {
    /// Checks the rollback of a finished run. It needs no lock, and no journal but the context's state.
    pub(crate) async fn check(&self) -> RollbackVerdict {
        self.pass_checks()
            .await
            .err()
            .unwrap_or(RollbackVerdict::Possible)
    }

    async fn pass_checks(&self) -> Result<(), RollbackVerdict> {
        let ctx = &self.engine.observing_context();
        previous_release::check_revision(ctx).await?;
        if ctx.find_source_keys().await.is_err() {
            return Err(RollbackVerdict::Unchecked(
                "give the keys with --keys-file".to_owned(),
            ));
        }
        match self.find_client_writes().await {
            Ok(None) => Ok(()),
            Ok(Some(_)) if lost_writes::needs_new_copy(ctx) => Err(RollbackVerdict::Unchecked(
                "that takes a new copy of the old data".to_owned(),
            )),
            Ok(Some(_)) => Ok(lost_writes::check_source_is_intact(ctx).await?),
            Err(Error::CannotRollBack { source } | Error::Action { source, .. }) => {
                Err(source.into())
            }
            Err(error) => Err(RollbackVerdict::Unchecked(error.to_string())),
        }
    }
}
