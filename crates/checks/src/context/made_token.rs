//! The root token that a restore or a repair makes where the operator has none that fits.
//!
//! The scratch node makes it by `generate-root`, and its entries go into the restored data. So no
//! member ever has a listener that makes tokens.

use std::collections::BTreeMap;

use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{Context, Error, Result};
use baoctl_core::files::read_if_exists;
use baoctl_core::model::Remark;
use baoctl_storage::barrier::offline::EntryEdits;

/// The private file in the run's directory with that token, until the run ends.
pub const MADE_TOKEN: &str = "made-token";

/// The entries of that token by their keys: in hex, as the server has encrypted them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct MadeToken(pub BTreeMap<String, String>);

/// The sentence for the summary on what became of that token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedToken(pub Remark);

impl Context {
    /// Returns the token that this run has made, while this machine has it.
    pub fn read_made_token(&self) -> Result<Option<SecretString>> {
        if self.find::<MadeToken>().is_none() {
            return Ok(None);
        }
        let text = read_if_exists(&self.file(MADE_TOKEN))?.map(Zeroizing::new);
        Ok(text.map(|it| String::from_utf8_lossy(&it).as_ref().into()))
    }

    /// Returns the edits that add it to the snapshot. A token that cannot be revoked stays out.
    pub fn add_made_token(&self) -> Result<EntryEdits> {
        let made = self.read_made_token()?.and(self.find::<MadeToken>());
        let decode = |(key, value): (String, String)| match hex::decode(value) {
            Ok(value) => Ok((key, Some(value))),
            Err(error) => Err(Error::refused(format!(
                "cannot read {key} in the journal: {error}"
            ))),
        };
        made.into_iter().flat_map(|it| it.0).map(decode).collect()
    }
}
