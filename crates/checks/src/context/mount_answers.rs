//! Asks each mount and auth method whether its plugin answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use secrecy::SecretString;

use super::{MountedPlugin, Namespaces, Result};
use baoctl_bao::Node;

/// The cure of a mount that does not answer.
pub const START_PLUGIN: &str = "the member's log says why. Install the plugin on each member, register it with the \
    mount's `plugin_version` (`bao plugin register`, `bao auth tune` or `bao secrets tune`), then run `bao plugin \
    reload -scope=global -mounts=PATH` in its namespace";

/// The answers of all mounts and auth methods.
#[derive(Default)]
pub struct MountAnswers {
    /// The number of those that answer.
    pub count: usize,
    /// The members on which a mount does not answer, by its route.
    pub silent: BTreeMap<String, Vec<String>>,
    /// The calls that were refused, so that some mounts are not known to answer.
    pub unasked: Vec<String>,
}

impl MountAnswers {
    /// Asks the mounts that `leader` lists, on each of `nodes`.
    pub async fn ask(
        mut namespaces: Namespaces,
        leader: &dyn Node,
        nodes: &[Arc<dyn Node>],
        token: &SecretString,
    ) -> Result<Self> {
        let mounts = namespaces.read_mounts(leader, token).await?;
        let mut answers = Self {
            unasked: namespaces.unread,
            ..Self::default()
        };
        // Child namespaces share these backends with the root.
        let own = mounts.iter().filter(|it| !it.kind.starts_with("ns_"));
        for route in own.map(MountedPlugin::route) {
            let (mut silent, mut refused) = (Vec::new(), Vec::new());
            for node in nodes {
                let mut answer = node.ask_mount(token, &route).await;
                // A standby may be setting up a new mount.
                if answer.as_ref().is_err_and(is_silence) {
                    tokio::time::sleep(Duration::from_millis(500)).await;
                    answer = node.ask_mount(token, &route).await;
                }
                match answer {
                    Err(error) if is_silence(&error) => silent.push(node.name().to_owned()),
                    Err(error) if error.is_transient() => return Err(error.into()),
                    // A plugin without a help text says so itself.
                    Err(error) if !error.to_string().contains("unsupported") => {
                        refused.push(error.to_string());
                    }
                    _ => {}
                }
            }
            if !silent.is_empty() {
                answers.silent.insert(route, silent);
            } else if refused.len() == nodes.len() {
                answers.unasked.extend(refused.pop());
            } else {
                answers.count += 1;
            }
        }
        Ok(answers)
    }
}

/// True if a mount has no plugin, or one that fails or hangs.
fn is_silence(error: &baoctl_bao::Error) -> bool {
    matches!(error, baoctl_bao::Error::Timeout { .. })
        || error.status() == Some(500) && !error.is_transient()
        || error.to_string().contains("backend is nil")
}
