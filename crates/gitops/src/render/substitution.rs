//! The variables of Flux's Kustomizations, as `github.com/fluxcd/pkg/envsubst` replaces them.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::find::cluster::Clusters;
use crate::find::document::Document;
use crate::find::prefer;
use crate::text::dollar;
use crate::text::value::{fields_of, items_of};

/// Begins a text that `sops` has encrypted. Substitution that only the cluster knows get it too.
pub const UNKNOWN: &str = "ENC[";

/// The variables of a Kustomization.
pub struct Substitution {
    known: BTreeMap<String, String>,
    /// False if only the cluster has some of them.
    are_all_known: bool,
}

impl Substitution {
    /// Finds the variables of a Kustomization; `None` if it has none, and texts stay as they are.
    pub fn find<'a>(
        post_build: &Value,
        documents: &(impl Iterator<Item = &'a Document> + Clone),
        clusters: &Clusters,
    ) -> Option<Self> {
        let mut variables = Self {
            known: BTreeMap::new(),
            are_all_known: true,
        };
        for from in items_of(&post_build["substituteFrom"]) {
            let is_it = |it: &&Document| from["kind"] == it.kind() && from["name"] == it.name();
            let mut found: Vec<&Document> = documents.clone().filter(is_it).collect();
            prefer(&mut found, |it| clusters.is_own(&it.file));
            let [source] = found[..] else {
                variables.are_all_known = false;
                continue;
            };
            for fields in [&source.value["data"], &source.value["stringData"]] {
                variables.add(fields, source.kind() == "Secret");
            }
        }
        variables.add(&post_build["substitute"], false);
        let is_always = post_build["substituteStrategy"] == "Always";
        let is_empty = variables.known.is_empty() && variables.are_all_known;
        (is_always || !is_empty).then_some(variables)
    }

    /// Adds the fields of a map. Flux drops their line ends.
    fn add(&mut self, fields: &Value, are_secret: bool) {
        for (name, value) in fields_of(fields) {
            let value = match value {
                _ if are_secret => format!("{UNKNOWN}{name}]"),
                Value::String(text) => text.replace('\n', ""),
                other => other.to_string(),
            };
            self.known.insert(name.clone(), value);
        }
    }

    /// Replaces the variables in a text. All operators that give a default do so if the variable is
    /// empty; `$$` is a dollar sign.
    pub fn replace(&self, text: &str) -> String {
        dollar::replace(text, "$", |it| match self.known.get(it.name) {
            Some(known) if !it.is_changed && !known.is_empty() => known.clone(),
            known if !it.is_changed && (known.is_some() || self.are_all_known) => {
                self.replace(it.default.unwrap_or_default())
            }
            _ => format!("{UNKNOWN}{}]", it.name),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Cases of Flux's own tests, and others.
    #[test]
    fn variables_are_replaced_as_by_flux() {
        let known = [("a", "1"), ("empty", ""), ("var01", "x")];
        let known = known.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let mut variables = Substitution {
            known: known.into(),
            are_all_known: true,
        };
        for (text, expected) in [
            ("${a} ${a:=2} ${a:-2} ${a=2}", "1 1 1 1"),
            (
                "${b} ${b:=2} ${b:-http://c:1} ${b=}|${empty:=2}",
                " 2 http://c:1 |2",
            ),
            ("${b:=${a}-${c:=d}}", "1-d"),
            ("$${a} $$ $a $(a) 5$", "${a} $ $a $(a) 5$"),
            (
                "some ${var01}$${var$${var01}$var01${var01}",
                "some x${var${var01}$var01x",
            ),
            ("$${var=${a}}", "${var=1}"),
            ("${a^^} ${#a}", "ENC[a] ENC[]"),
        ] {
            assert_eq!(variables.replace(text), expected, "{text}");
        }
        variables.are_all_known = false;
        assert_eq!(variables.replace("${b:=2} ${a:=2}"), "ENC[b] 1");
    }
}
