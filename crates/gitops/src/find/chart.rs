//! The chart of the server: OpenBao's own, or one of the repository that depends on it.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::checkout::Checkout;
use super::document::normalize;
use crate::text::shell::matches;
use crate::text::value::{filled_text, items_of, str_of};

/// Charts with the values that baoctl writes. People run OpenBao's image in Vault's chart too.
const NAMES: [&str; 2] = ["openbao", "vault"];

/// Parts of the addresses at which OpenBao publishes its chart, for `git grep` too.
const PUBLISHED: &str = "/openbao-helm|oci://[^ ]*/openbao/charts";

/// The configuration of a release whose values have none.
pub const CHART_CONFIG: &str = r#"ui = true

listener "tcp" {
  tls_disable = 1
  address = "[::]:8200"
  cluster_address = "[::]:8201"
}
storage "file" {
  path = "/openbao/data"
}
"#;

/// A chart that makes a server.
#[derive(Debug, Clone, Default)]
pub struct Chart {
    /// The name of the server's own chart.
    pub name: String,
    /// The key of its values in a chart that depends on it. That is its name there, too.
    pub key: Option<String>,
    /// The directory of what is installed, if the repository has it.
    pub directory: Option<PathBuf>,
    /// The version of the server's own chart, as far as the repository pins it.
    pub version: String,
}

impl Chart {
    /// Returns OpenBao's own chart.
    pub fn upstream() -> Self {
        Self::new(NAMES[0])
    }

    fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            ..Self::default()
        }
    }

    /// Sets the version that an installer names, unless that is of a chart around the server's.
    pub fn with_version(mut self, version: &str) -> Self {
        if self.key.is_none() && self.directory.is_none() {
            version.clone_into(&mut self.version);
        }
        self
    }

    /// Forgets a version with other defaults unless the repository names the published chart: a copy has its own.
    pub fn without_own_version(mut self, checkout: &Checkout) -> Self {
        let is_early = self.name == NAMES[0] && self.has_names_of_vault();
        if (is_early || self.has_pebbledb()) && checkout.files_matching(PUBLISHED).is_empty() {
            self.version.clear();
        }
        self
    }

    /// True if it has the paths and the values of Vault's chart, as OpenBao's had before 0.4.
    pub fn has_names_of_vault(&self) -> bool {
        self.name == NAMES[1] || matches(r"^[v=~^]*0\.[123]\.", &self.version)
    }

    /// True from version 0.30, whose default is `pebbledb` in a directory of that name.
    pub fn has_pebbledb(&self) -> bool {
        self.name == NAMES[0] && matches(r"^[v>=~^ ]*0\.[3-9]\d\b", &self.version)
    }

    /// True for version 0.1, which runs HashiCorp Vault unless the values name another image.
    pub fn is_first_version(&self) -> bool {
        matches(r"^[v=~^]*0\.1\.", &self.version)
    }

    /// Recognises `openbao`, `repo/openbao`, `oci://…/openbao:1.0` and `openbao-1.0.tgz`.
    pub fn named(reference: &str) -> Option<Self> {
        let last = reference.trim_end_matches('/').rsplit('/').next()?;
        let name = NAMES.into_iter().find(|it| last.starts_with(it))?;
        let rest = &last[name.len()..];
        let has_version = rest.starts_with('-') && rest[1..].starts_with(char::is_numeric);
        (rest.is_empty() || rest.starts_with([':', '@']) || has_version).then(|| Self::new(name))
    }

    /// Reads the chart in a directory of the checkout; `None` if that makes no server.
    pub fn read(checkout: &Checkout, directory: &Path) -> Option<Self> {
        let read = |name: &str| checkout.document(&directory.join(name)).map(|it| &it.value);
        let own = read("Chart.yaml")?;
        let lists = [Some(own), read("requirements.yaml")].into_iter().flatten();
        let dependencies = lists.flat_map(|it| items_of(&it["dependencies"]));
        let of = |it: &Value| Self::named(it["name"].as_str()?);
        let is_copy = |directory: &Path| {
            let values = checkout.document(&normalize(&directory.join("values.yaml")));
            values.is_some_and(|it| it.value["server"]["standalone"].is_object())
        };
        // A chart of the repository may have the name of OpenBao's, and other values.
        let is_home_made = |it: &Value| {
            let own = match it["repository"].as_str().unwrap_or_default() {
                "" => Some(Path::new("charts").join(it["name"].as_str().unwrap_or_default())),
                url => url.strip_prefix("file://").map(PathBuf::from),
            };
            let own = own.map(|it| normalize(&directory.join(it)));
            own.is_some_and(|it| {
                checkout.document(&it.join("Chart.yaml")).is_some() && !is_copy(&it)
            })
        };
        let depends = dependencies.filter(|it| !is_home_made(it)).find_map(|it| {
            let version = it["version"]
                .as_str()
                .filter(|_| matches(PUBLISHED, str_of(&it["repository"])));
            Some((
                of(it)?.with_version(version.unwrap_or_default()),
                it["alias"].as_str().or(it["name"].as_str()),
            ))
        });
        // Helm installs a subchart without an entry too.
        let is_subchart = |name: &&str| is_copy(&directory.join("charts").join(name));
        let unlisted = NAMES.into_iter().find(is_subchart);
        let (chart, key) = depends
            .or_else(|| Some((Self::named(unlisted?)?, unlisted)))
            .or_else(|| Some((of(own).filter(|_| is_copy(directory))?, None)))?;
        Some(Self {
            name: chart.name,
            version: chart.version,
            key: key.map(str::to_owned),
            directory: Some(directory.to_owned()),
        })
    }

    /// Finds the chart of a reference that may be a path, relative to `from` or to the checkout.
    pub fn find(checkout: &Checkout, reference: &str, from: &Path) -> Option<Self> {
        match checkout.find_file(&format!("{reference}/Chart.yaml"), from) {
            Some(file) => Self::read(checkout, file.parent()?),
            None => Self::named(reference),
        }
    }

    /// Returns the name of the objects of a release with these values.
    pub fn name_objects(&self, release: &str, values: &Value) -> String {
        let label = filled_text(&values["nameOverride"]).unwrap_or(self.label());
        match filled_text(&values["fullnameOverride"]) {
            Some(given) => given.to_owned(),
            None if release.contains(label) => release.to_owned(),
            None => format!("{release}-{label}"),
        }
    }

    /// Returns the name in the labels and in the names of its objects.
    pub fn label(&self) -> &str {
        self.key.as_deref().unwrap_or(&self.name)
    }
}

/// True for the address of the Git repository of OpenBao's own chart.
pub fn is_upstream(url: &str) -> bool {
    matches(r"/openbao-helm(?:\.git)?/?$", url)
}

/// True for a file of values in the directory of a chart.
pub fn is_values_of_chart(checkout: &Checkout, file: &Path) -> bool {
    matches(r"values[^/]*\.ya?ml$", &file.to_string_lossy())
        && checkout
            .document(&file.with_file_name("Chart.yaml"))
            .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chart_is_known_by_each_form_of_its_name_and_other_charts_are_not() {
        for name in [
            "openbao",
            "bao/openbao",
            "oci://x/charts/openbao:0.2",
            "openbao-0.2.tgz",
        ] {
            assert_eq!(Chart::named(name).unwrap().name, "openbao", "{name}");
        }
        for name in [
            "vaultwarden",
            "openbao-operator",
            "vault-secrets-operator",
            "openbao/csi",
        ] {
            assert!(Chart::named(name).is_none(), "{name}");
        }
    }
}
