//! Lists the releases of a cluster that run OpenBao or Vault, for an operator to choose from.

use futures_util::future::join_all;
use k8s_openapi::api::apps::v1::StatefulSet;
use kube::api::ListParams;
use kube::{Api, ResourceExt};

use super::find::is_server_set;
use super::layout::ServerLayout;
use crate::Cluster;
use crate::api::client::call;
use crate::platform::find_config;
use crate::pods::probe::version_of_image;
use baoctl_platform::Result;
use baoctl_platform::config::ServerConfig;

/// A release, as its StatefulSet and its configuration describe it.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ListedRelease {
    pub namespace: String,
    /// The value of `--release`.
    pub name: String,
    /// `OpenBao` or `Vault`.
    pub product: &'static str,
    /// The version in the tag of its image.
    pub version: Option<String>,
    /// The kind of its storage, if its configuration can be read.
    pub storage: Option<String>,
}

/// Lists the releases of one namespace, or of all.
pub async fn list_releases(
    cluster: &Cluster,
    namespace: Option<&str>,
) -> Result<Vec<ListedRelease>> {
    let sets: Api<StatefulSet> = match namespace {
        Some(namespace) => cluster.in_namespace(namespace).api(),
        None => Api::all(cluster.client()),
    };
    let sets = call("listing statefulsets", sets.list(&ListParams::default())).await?;
    let described: Vec<_> = sets.iter().map(|it| describe(cluster, it)).collect();
    let mut found: Vec<_> = join_all(described).await.into_iter().flatten().collect();
    found.sort();
    Ok(found)
}

/// Returns `None` for the StatefulSet of another program.
async fn describe(cluster: &Cluster, set: &StatefulSet) -> Option<ListedRelease> {
    let layout = ServerLayout::new(set).ok()?;
    let product = name_product(&layout.image, &layout.command)?;
    let namespace = set.namespace()?;
    let config = find_config(&cluster.in_namespace(&namespace), &layout).await;
    let config = layout.inline_config.or(config.ok().map(|it| it.1));
    let selector = set.spec.iter().flat_map(|it| &it.selector.match_labels);
    let instance = selector
        .chain([set.labels()])
        .find_map(|it| it.get("app.kubernetes.io/instance"))
        .filter(|it| is_server_set(set, it));
    Some(ListedRelease {
        namespace,
        name: instance.cloned().unwrap_or(layout.set),
        product,
        version: version_of_image(&layout.image),
        storage: config.and_then(|it| Some(ServerConfig::parse(&it).ok()?.storage)),
    })
}

/// Names the server that a container runs. Another registry may give its image any name.
fn name_product(image: &str, command: &str) -> Option<&'static str> {
    let name = image.rsplit('/').next()?.split([':', '@']).next()?;
    if name.starts_with("openbao") || command.contains("bao server") {
        Some("OpenBao")
    } else if ["vault", "vault-enterprise"].contains(&name) || command.contains("vault server") {
        Some("Vault")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_is_known_by_its_image_or_its_command() {
        for (image, command, expected) in [
            ("openbao/openbao-ubi:2.6.2", "", Some("OpenBao")),
            (
                "copies/secrets@sha256:00",
                "sh -c bao server",
                Some("OpenBao"),
            ),
            ("hashicorp/vault:1.14.1", "", Some("Vault")),
            ("vaultwarden/server:1.32.0", "", None),
            ("openbao/postgres:17", "postgres", None),
        ] {
            assert_eq!(name_product(image, command), expected, "{image}");
        }
    }
}
