//! What keeps a new cluster from starting out of a repository that has got another seal.

use super::clients::{clients, names};
use crate::find::values::Values;
use crate::text::shell::matches;
use baoctl_platform::ServerChange;
use baoctl_platform::chart::usage::Use;
use baoctl_platform::config::SHAMIR;

/// Names each `init` with the flags of the other kind of seal, and a Secret that Git does not make.
pub fn list_start_obstacles(found: &Values<'_>, wanted: &ServerChange) -> Vec<String> {
    let Some((seal, _)) = &wanted.seal else {
        return Vec::new();
    };
    let (refused, right) = if seal.kind == SHAMIR {
        ("-recovery-(shares|threshold)|recovery_shares", "key")
    } else {
        ("-key-(shares|threshold)|secret_shares", "recovery")
    };
    let scripts = clients(found)
        .filter(|it| Use::of(&it.text) == Use::Initialises && matches(refused, &it.text));
    let mut notes: Vec<String> = scripts
        .filter(|it| it.value.to_string().contains("init") && found.is_near(it))
        .map(|it| {
            format!(
                "{} initialises a server with flags that the `{}` seal refuses: a new cluster needs -{right}-shares and \
                 -{right}-threshold there",
                it.file.display(),
                seal.kind
            )
        })
        .collect();
    notes.dedup();
    let is_made = |name: &&String| {
        let mut all = found.checkout.documents.iter();
        all.any(|it| {
            (it.kind().ends_with("Secret") || it.value["secretGenerator"].is_array())
                && names(it, name)
        })
    };
    notes.extend(seal.secret.iter().filter(|it| !is_made(it)).map(|it| {
        format!("the values need Secret {it}, which this repository does not make: no new cluster starts without it")
    }));
    notes
}
