//! The repository's own `PodDisruptionBudget` of the members.

use super::network::members_of;
use crate::find::document::Document;
use crate::find::values::Values;
use crate::text::yaml::{Key, Node};
use crate::{Part, Result};
use baoctl_platform::chart::policy::selects;

/// Finds the budget. The chart has another one on Raft, and Kubernetes evicts no pod with two.
pub fn find<'a>(found: &Values<'a>) -> Option<&'a Document> {
    let members = members_of(found);
    let is_own = |it: &&Document| {
        let selector = &it.value["spec"]["selector"];
        found.is_near(it)
            && selector.is_object()
            && selects(selector, |name| members.labels.get(name))
    };
    found.checkout.objects("PodDisruptionBudget").find(is_own)
}

/// Lets the budget keep a majority.
pub fn keep_majority(found: &Values<'_>) -> Result<Part> {
    let mut part = Part::new("keep a majority while nodes are drained", Vec::new());
    let majority = found.release.replicas / 2 + 1;
    if let Some(budget) = find(found)
        && let Some(least) = budget.value["spec"]["minAvailable"].as_u64()
        && least < majority.into()
    {
        let path = ["spec", "minAvailable"].map(Key::from);
        part.edits = budget.set(&path, &Node::Plain(majority.to_string()))?;
    }
    Ok(part)
}
