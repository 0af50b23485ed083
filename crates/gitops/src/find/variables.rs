//! Variables of Flux, such as `${openbao_replicas:=1}`, in texts and names.

use std::collections::BTreeMap;

use serde_json::Value;

use super::document::Document;
use crate::text::dollar::replace;
use crate::text::value::fields_of;

/// The values that Flux gives to variables, as far as the repository says them.
#[derive(Clone, Default)]
pub struct Variables(BTreeMap<String, String>);

impl Variables {
    /// Finds the variables in the `ConfigMap`s and Kustomizations that Flux takes them from. One with
    /// several values has none.
    pub fn find(documents: &[Document]) -> Self {
        let mut found: BTreeMap<String, Option<String>> = BTreeMap::new();
        for document in documents {
            let of_map = (document.kind() == "ConfigMap").then(|| &document.value["data"]);
            let given = [&document.value["spec"]["postBuild"]["substitute"]];
            let all = of_map.into_iter().chain(given).flat_map(fields_of);
            for (name, value) in all.filter_map(|it| Some((it.0, it.1.as_str()?))) {
                found
                    .entry(name.clone())
                    .and_modify(|it| *it = it.take().filter(|it| it == value))
                    .or_insert_with(|| Some(value.to_owned()));
            }
        }
        let known = |(name, value): (_, Option<_>)| Some((name, value?));
        Self(found.into_iter().filter_map(known).collect())
    }

    /// Replaces each variable by its value or default. One that has neither stays.
    pub fn resolve(&self, text: &str) -> String {
        replace(text, "$$", |it| match (self.0.get(it.name), it.default) {
            (Some(known), _) if !it.is_changed => known.clone(),
            (_, Some(default)) => self.resolve(default),
            _ => it.written.to_owned(),
        })
    }

    /// Resolves a value, if it is a text.
    pub fn resolve_text(&self, value: &Value) -> Option<String> {
        value.as_str().map(|it| self.resolve(it))
    }

    /// True if the repository has a value for this variable.
    pub fn has_value(&self, name: &str) -> bool {
        self.0.contains_key(name)
    }

    /// Resolves the texts within a value. `read` makes a value of each result.
    pub fn resolve_all(&self, value: &mut Value, read: fn(String) -> Value) {
        let resolve = |it| self.resolve_all(it, read);
        match value {
            Value::String(text) if text.contains("${") => *value = read(self.resolve(text)),
            Value::Array(items) => items.iter_mut().for_each(resolve),
            Value::Object(fields) => fields.values_mut().for_each(resolve),
            _ => {}
        }
    }

    /// Returns a pattern for a name, also where it is written as a variable.
    pub fn pattern_of(&self, name: &str) -> String {
        let variables = self.0.iter().filter(|it| it.1 == name);
        let variables: Vec<&str> = variables.map(|it| &**it.0).collect();
        let name = regex::escape(name);
        let own = format!(r"{name}|\$\{{\w+:?[=-]{name}\}}");
        if variables.is_empty() {
            return format!("(?:{own})");
        }
        let variables = variables.join("|");
        format!(r"(?:{own}|\$\{{(?:{variables})(?::?[=-][^}}]*)?\}})")
    }
}

/// Replaces each variable by its default, to read a text.
pub fn with_defaults(text: &str) -> String {
    replace(text, "$$", |it| with_defaults(it.default.unwrap_or("0")))
}

/// Changes a text in which each variable is a number meanwhile: `ui = ${ui:=true}` is no HCL.
pub fn without_variables<E>(
    text: &str,
    change: impl FnOnce(&str) -> std::result::Result<String, E>,
) -> std::result::Result<String, E> {
    let (mut variables, number) = (Vec::new(), |it: usize| format!("77{it:06}77"));
    let masked = replace(text, "$$", |it| {
        variables.push(it.written.to_owned());
        number(variables.len() - 1)
    });
    let mut changed = change(&masked)?;
    for (index, variable) in variables.iter().enumerate() {
        changed = changed.replace(&number(index), variable);
    }
    Ok(changed)
}

#[cfg(test)]
mod tests {
    use regex::Regex;

    use super::*;

    #[test]
    fn variables_of_flux_survive_a_change() {
        let text = "ui = ${ui:=true}\npath = \"${path}\"\n";
        assert_eq!(with_defaults(text), "ui = true\npath = \"0\"\n");
        let changed = without_variables(text, |it| Ok::<_, ()>(it.replace("path", "way")));
        assert_eq!(changed.unwrap(), "ui = ${ui:=true}\nway = \"${path}\"\n");
    }

    #[test]
    fn names_are_found_where_they_are_variables() {
        let variables = Variables(BTreeMap::from([("ns".to_owned(), "vault".to_owned())]));
        let pattern = Regex::new(&format!("^{}$", variables.pattern_of("vault"))).unwrap();
        for name in ["vault", "${ns}", "${ns:=other}", "${any:=vault}"] {
            assert!(pattern.is_match(name), "{name}");
            assert_eq!(variables.resolve(name), "vault");
        }
        assert!(!pattern.is_match("${any}"));
        assert_eq!(variables.resolve("${any}"), "${any}");
    }
}
