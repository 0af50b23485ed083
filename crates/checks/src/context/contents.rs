//! The result of decrypting the snapshot of a restore.

use serde::{Deserialize, Serialize};

use super::{Context, UNSEAL_NAMESPACE, describe_damage, name_all};
use baoctl_core::model::Remark;
use baoctl_storage::barrier::offline::EntryEdits;

/// A snapshot whose entries were decrypted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedContents {
    pub decrypted: u64,
    /// The entries that the operator has given up.
    pub damaged: Vec<String>,
    /// The namespaces with a seal of their own.
    pub sealed: Vec<String>,
    /// True if the restored cluster may refuse the operator's token.
    #[serde(default)]
    pub needs_token: bool,
}

impl CheckedContents {
    /// Lists the manual steps after the restore.
    pub fn list_tasks(&self) -> Vec<Remark> {
        let lost = (!self.damaged.is_empty()).then(|| describe_damage(&self.damaged));
        let lost = lost.map(|it| {
            Remark::task(format!(
                "write again what the restore leaves out of the snapshot: {it}"
            ))
        });
        let sealed = name_all("sealed namespaces answer 503", &self.sealed);
        let sealed = sealed.map(|it| Remark::task(format!("{it}; {UNSEAL_NAMESPACE}")));
        lost.into_iter().chain(sealed).collect()
    }
}

impl Context {
    /// Returns the edits that remove the damaged entries from the snapshot.
    pub fn leave_out_damage(&self) -> EntryEdits {
        let damaged = self.find::<CheckedContents>().unwrap_or_default().damaged;
        damaged.into_iter().map(|key| (key, None)).collect()
    }
}
