//! Refuses a release of HashiCorp Vault, whose data moves to another release instead.

use itertools::Itertools;

use crate::find::values::Values;
use crate::text::shell::matches;
use crate::{Error, Result};

/// Refuses Vault's chart, unless it is known to run another image.
pub fn check(found: &Values<'_>) -> Result<()> {
    let installer = &found.installer;
    // A copy of OpenBao's chart may have its own versions, and has other paths.
    let is_of_vault = installer.chart.name == "vault"
        || installer.chart.is_first_version() && found.config.path.starts_with("/vault/");
    if !is_of_vault || found.is_for_development() {
        return Ok(());
    }
    let image = &found.server()["image"];
    let written = image["repository"].as_str().or(image.as_str());
    let written = written.map(|it| found.checkout.variables.resolve(it));
    // A variable for the registry leaves the name of the image.
    let is_computed = written.as_deref().is_some_and(|it| {
        let name = it.rsplit('/').next().unwrap_or(it);
        name.is_empty() || name.contains(['$', '{']) || found.is_computed(name)
    });
    let mut unknown: Vec<&str> = installer.unread.iter().map(String::as_str).collect();
    unknown.extend(is_computed.then_some("server.image"));
    let live = found.checkout.live.as_ref().filter(|_| !unknown.is_empty());
    let running = live.and_then(|it| it.image.as_deref());
    let image = running.or(written.as_deref().filter(|_| !is_computed));
    if image.is_some_and(|it| !is_image_of_vault(it)) {
        return Ok(());
    }
    let doubt = if unknown.is_empty() || running.is_some() {
        String::new()
    } else if found.is_on_raft() {
        // baoctl may have written these values.
        return Ok(());
    } else {
        format!(
            ", unless values that baoctl cannot read name OpenBao's image ({}). If they do, repeat the command with the \
             --context of the release",
            unknown.iter().unique().join(", ")
        )
    };
    let seal = if found.config.find_seal().is_some() {
        " If its `seal` is in use, migrate it to unseal keys first."
    } else {
        ""
    };
    let release = found.release;
    Err(Error::Refused(format!(
        "{} installs HashiCorp Vault{doubt}. baoctl does not switch a Vault in place.{seal} Add an empty release of OpenBao with \
         server.ha.raft to its namespace, type `{}`, and send the clients to NEW-active. From then on nothing may apply the \
         Vault's release, or it starts again: `baoctl docs vault` says how to keep it stopped",
        installer.place,
        release.format_move(&release.name)
    )))
}

/// True for HashiCorp's image, also in another registry.
fn is_image_of_vault(image: &str) -> bool {
    const NAME: &str = r"(?:^|/)(?:hashicorp-)?vault(?:-enterprise)?(?:[:@][^/]*)?$";
    image.contains("hashicorp/") || matches(NAME, image) && !image.contains("openbao")
}
