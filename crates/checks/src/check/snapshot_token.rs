//! Checks that the restored cluster will accept the operator's token.

use jiff::Timestamp;
use serde::Deserialize;

use super::{Findings, SnapshotFile};
use crate::context::sealed_source::{SALT, TOKENS, salt_token};
use crate::context::token::FOR_A_RUN;
use crate::context::{Context, Keys, Remedy, Result, blocking};
use baoctl_core::model::Invocation;
use baoctl_storage::SnapshotReader;
use baoctl_storage::barrier::Barrier;

pub(super) const SNAPSHOT_TOKEN: &str = "snapshot-token";

/// The limits in the entry of a token, and in that of its lease.
#[derive(Deserialize)]
struct TokenLimits {
    #[serde(default)]
    num_uses: i64,
    /// In the year 1 if there is none.
    expire_time: Option<Timestamp>,
}

impl TokenLimits {
    fn can_end_in_a_run(&self) -> bool {
        let soon = Timestamp::UNIX_EPOCH..Timestamp::now() + FOR_A_RUN;
        self.num_uses != 0 || self.expire_time.is_some_and(|it| soon.contains(&it))
    }
}

impl SnapshotFile {
    /// Returns true if the run has to make a token, and warns of that.
    pub(super) async fn check_token(
        &self,
        ctx: &Context,
        barrier: &Barrier,
        findings: &mut Findings,
    ) -> Result<bool> {
        if let Some(file) = &ctx.inputs.token_out {
            let why = format!(
                "your keys make a root token that does not expire, for {}",
                file.display()
            );
            findings.warn(
                SNAPSHOT_TOKEN,
                why,
                "revoke it once you have another way to log in",
            );
            return Ok(true);
        }
        let Some(why) = self
            .find_token_problem(barrier, &ctx.find_source_keys().await?)
            .await?
        else {
            findings.pass(SNAPSHOT_TOKEN, "the snapshot has the token");
            return Ok(false);
        };
        if Invocation::current().has_other_machines() {
            findings.remedy = Some(Remedy::RepairWith(vec![
                "--token-out /root/openbao-token".to_owned(),
            ]));
            let hint = "with --token-out FILE your keys make one, which stays in that file on the first machine";
            findings.fail(
                SNAPSHOT_TOKEN,
                format!("{why}, and the other machines need one to join"),
                hint,
            );
            return Ok(true);
        }
        let why = format!(
            "{why}: your keys make a root token for the restore, which revokes it at its end"
        );
        findings.warn(
            SNAPSHOT_TOKEN,
            why,
            "to keep that token, give `restore` the flag --token-out FILE",
        );
        Ok(true)
    }

    async fn find_token_problem(
        &self,
        barrier: &Barrier,
        keys: &Keys,
    ) -> Result<Option<&'static str>> {
        if !keys.has_token() {
            return Ok(Some("there is no token"));
        }
        let salt = barrier.decrypt_entry(SALT, self.entry(SALT)).ok();
        let Some(id) = salt.and_then(|salt| salt_token(&salt, &keys.token)) else {
            return Ok(Some("baoctl cannot check this kind of token"));
        };
        let (path, barrier) = (self.path.clone(), barrier.clone());
        blocking(move || -> Result<_> {
            let (mut is_stored, mut ends) = (false, false);
            SnapshotReader::open(&path)?.for_each(|key, value| {
                if key.ends_with(&id)
                    && (key.starts_with(TOKENS) || key.starts_with("sys/expire/id/"))
                {
                    let plain = barrier.decrypt_entry(key, value).ok();
                    let limits =
                        plain.and_then(|it| serde_json::from_slice::<TokenLimits>(&it).ok());
                    is_stored |= key.starts_with(TOKENS);
                    ends |= limits.is_none_or(|it| it.can_end_in_a_run());
                }
                Ok(())
            })?;
            Ok(match (is_stored, ends) {
                (false, _) => Some("the snapshot does not have the token"),
                (true, true) => Some("in the snapshot the token has expired, or ends soon"),
                (true, false) => None,
            })
        })
        .await
    }
}
