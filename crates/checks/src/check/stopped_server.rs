//! Checks of a source whose server does not serve: its data directory answers in its place.

use super::Findings;
use super::engines::{check_engines, find_removed};
use super::keys::{OTHER_TOKEN, TOKEN, check_shares, check_unseal_secret};
use super::origin::Origin;
use super::server::audit::check_audit;
use super::server::check_seal;
use crate::context::sealed_source::{SealConfig, SealedData, StoredToken};
use crate::context::{
    ChildNamespaces, Configuration, Context, Error, Keys, LeftBehind, NO_FILE_STORAGE, Result,
    SourceServer, lacks_file_storage,
};
use baoctl_bao::SealStatus;
use baoctl_core::model::{Finding, StorageKind, is_same_series, parse_version};
use baoctl_platform::SecretName;
use baoctl_storage::SourceState;

/// The oldest patch of 2.6 to which a rescue returns.
const TESTED_VERSION: &str = "2.6.2";

/// Returns what the server would say of itself, if its data can be moved without it.
pub(super) async fn check(
    ctx: &Context,
    server: &SourceServer,
    findings: &mut Findings,
) -> Result<Option<SealStatus>> {
    let (first, release) = (ctx.first()?, ctx.platform.release().await?);
    let has_no_storage = !StorageKind::File.is_served_by(&release.version)
        || lacks_file_storage(ctx.platform.as_ref(), &first).await;
    let problem = match server {
        SourceServer::Sealed(_) => format!("{first} is sealed"),
        _ => format!("{first} does not run"),
    };
    let is_left_behind = ctx.children == ChildNamespaces::LeftBehind;
    if release.storage_name() != StorageKind::File.name() || is_left_behind {
        let hint = "start it and unseal it first, unless `data-namespaces` fails: without it, baoctl moves only a data directory of `file` storage";
        findings.fail("server-unsealed", problem, hint);
        return Ok(None);
    }
    if ctx.is_offline() {
        let found = "no server is asked: the run makes the writes of one that still runs fail";
        findings.pass("server-unsealed", found);
    } else if has_no_storage {
        findings.warn(
            "server-unsealed",
            format!(
                "{problem}: OpenBao {} has no file storage (`{NO_FILE_STORAGE}`)",
                release.version
            ),
            "`baoctl migrate-raft`, with the same flags, moves its data to Raft, and clients are served again",
        );
    } else {
        findings.warn(
            "server-unsealed",
            problem,
            "`baoctl migrate-raft` moves its data as it is. Start and unseal it, if you can: clients are then served until the outage",
        );
    }
    check_data(ctx, false, findings).await
}

/// Checks a data directory that no server serves. Returns what its server would say of itself.
///
/// `is_replaced` is true if another cluster has taken its place. The returned version is the one that
/// has to serve the data.
pub(super) async fn check_data(
    ctx: &Context,
    is_replaced: bool,
    findings: &mut Findings,
) -> Result<Option<SealStatus>> {
    let config = match SealConfig::find(ctx).await {
        Ok(Some(config)) => config,
        // The check of the entries says so.
        Ok(None) | Err(Error::Platform(baoctl_platform::Error::NotInDryRun(_))) => return Ok(None),
        Err(error) => return Err(error),
    };
    let recovery_seal = !config.is_shamir();
    let mut status = SealStatus {
        kind: config.name().to_owned(),
        initialized: true,
        sealed: true,
        t: config.secret_threshold,
        n: config.secret_shares,
        progress: 0,
        version: ctx.platform.release().await?.version,
        migration: false,
        recovery_seal,
        storage_type: StorageKind::File.name().to_owned(),
        cluster_name: None,
        cluster_id: None,
    };
    if ctx.is_offline() {
        ctx.set_offline_run(!recovery_seal && ctx.list_given_keys().is_empty());
        if let Err(why) = ctx.platform.check_is_stopped() {
            let hint = "it does not have the old data. The run keeps what it holds";
            findings.fail("server-unsealed", why.to_string(), hint);
        }
    }
    check_seal(ctx, findings, &status).await?;
    if recovery_seal {
        super::seal::warn_of_closed_data("keys-data", findings);
        return Ok(Some(status));
    } else if ctx.lacks_keys() {
        let why = "the audit devices and the plugins: there are no unseal keys. A run compares each byte, but no unseal \
                   is tried";
        let hint = "give the keys with --keys-file or --ask-keys. From OpenBao 2.7 on, LDAP, RADIUS and Kerberos need \
                    their plugins";
        findings.add(Finding::unchecked("keys-data", why).with_hint(hint));
        return Ok(Some(status));
    }
    let Some(keys) = check_shares(ctx, findings, status.t).await? else {
        return Ok(None);
    };
    if !is_replaced {
        check_unseal_secret(ctx, &keys, findings).await?;
    } else if !ctx.fits_unseal_secret(&keys).await? {
        warn_of_replaced_key(ctx, status.t, findings).await?;
    }
    let data = match SealedData::open(ctx, &keys, status.t).await {
        Ok(data) => data,
        Err(Error::Refused { why, .. }) if is_replaced => {
            findings.fail(
                "keys-data",
                format!(
                    "{why}: this is not the key of the old data. A Job that initialised the new cluster may have written its key over \
                     the old one in the unseal Secret"
                ),
                "name a file with the old unseal shares, and a token from then, with --keys-file",
            );
            return Ok(None);
        }
        Err(Error::Refused { why, .. }) => {
            findings.fail(
                "keys-data",
                why,
                "find the shares that unsealed this server last",
            );
            return Ok(None);
        }
        Err(error) => return Err(error),
    };
    let hint = "put its file back from a backup: `baoctl docs damaged-data`";
    status.cluster_id = match data.cluster_id().await {
        Err(Error::Refused { why, .. }) => {
            findings.fail("keys-data", why, hint);
            return Ok(None);
        }
        id => Some(id?),
    };
    findings.pass("keys-data", "the unseal shares open the data directory");
    let configuration = data.read_configuration().await?;
    if !ctx.is_offline() {
        check_token(ctx, &data, &keys, findings).await?;
    }
    check_audit(ctx, &status, &configuration.audit, findings).await?;
    if let Some(older) = check_downgrade(ctx, &status.version, &configuration, findings).await? {
        status.version = older;
    }
    check_engines(findings, &status.version, &configuration);
    Ok(Some(status))
}

/// Says what the unseal Secret gets in place of the new cluster's key.
async fn warn_of_replaced_key(ctx: &Context, shares: u32, findings: &mut Findings) -> Result<()> {
    let secret = ctx.platform.secret(SecretName::Unseal).await?;
    let found = secret.as_ref().and_then(Keys::from_secret);
    let token = if found.is_some_and(|it| it.has_token()) {
        "your token in place of the one that it has"
    } else {
        "no token"
    };
    let why = format!(
        "the unseal Secret has another key, probably that of the new cluster. It gets {shares} of \
         your shares, which is enough to unseal, and {token}"
    );
    let hint = "the run keeps the other key in a Secret until `baoctl cleanup`";
    findings.warn("keys-unseal-secret", why, hint);
    Ok(())
}

/// Checks whether the data needs OpenBao 2.6 instead of the configured version. Returns the version to use.
async fn check_downgrade(
    ctx: &Context,
    configured: &str,
    configuration: &Configuration,
    findings: &mut Findings,
) -> Result<Option<String>> {
    // An image such as `latest` may have any version.
    let is_known = configured.starts_with(|it: char| it.is_ascii_digit());
    if is_known && StorageKind::File.is_served_by(configured) {
        return Ok(None);
    }
    let removed = find_removed(configuration).join(", ");
    if removed.is_empty() {
        return Ok(None);
    }
    // A write to such a mount can end every standby.
    let why = format!("not built into OpenBao {configured}: {removed}");
    // 2.6 does not create the directory of its stanza, which the volume of a new member lacks.
    let is_below = ctx
        .find::<LeftBehind>()
        .is_some_and(|it| it.files != it.store);
    let mut version = TESTED_VERSION.to_owned();
    if ctx.platform.can_set_version() && !is_below {
        version = choose_patch(read_last_version(ctx).await?);
        let hint = format!(
            "the run changes the release to OpenBao {version}. Install these plugins before you upgrade again"
        );
        findings.warn("server-version", why, hint);
    } else if ctx.is_offline() {
        let hint = "repeat the command in the image of the newest OpenBao 2.6, and let the server run on that";
        findings.fail("server-version", why, hint);
    } else {
        let hint = "return to the newest OpenBao 2.6 on file storage, restart the servers, and repeat the command: \
                    `baoctl docs rescue`";
        findings.fail("server-version", why, hint);
    }
    Ok(Some(version))
}

/// Returns the newest version that has run on the data.
async fn read_last_version(ctx: &Context) -> Result<Option<String>> {
    let (first, meter) = (ctx.first()?, ctx.meter.as_ref());
    let manifest = ctx
        .platform
        .data_manifest(&first, SourceState::Live, meter)
        .await?;
    Ok(Origin::of(&manifest)?
        .version
        .map(|it| baoctl_core::model::without_build(&it.text)))
}

/// Chooses a version of 2.6 that lacks no fix which the server had before.
fn choose_patch(last: Option<String>) -> String {
    let is_later = |it: &String| {
        is_same_series(it, TESTED_VERSION) && parse_version(it) > parse_version(TESTED_VERSION)
    };
    last.filter(is_later)
        .unwrap_or_else(|| TESTED_VERSION.to_owned())
}

async fn check_token(
    ctx: &Context,
    data: &SealedData,
    keys: &Keys,
    findings: &mut Findings,
) -> Result<()> {
    let is_of_shell = ctx.find_token_origin().await.is_some();
    let found = data.find_token(&keys.token).await?;
    match found {
        // The shell may have the token of any server.
        _ if !keys.has_token() || is_of_shell && found == StoredToken::Missing => findings.warn(
            TOKEN,
            "there is no token: clients will be served, and then the run stops before it compares the data",
            "then create a token, and resume with it in BAO_TOKEN, or beside the shares in --keys-file FILE",
        ),
        StoredToken::Found => findings.pass(TOKEN, "the data directory has the token"),
        StoredToken::Missing => findings.fail(
            TOKEN,
            "the data directory does not have the token: the new cluster would refuse it",
            OTHER_TOKEN,
        ),
        StoredToken::Unknown => {
            let why = "the token: only a server can check one of this kind";
            let hint = "if it has expired, the run stops at the comparison: then resume with another one";
            findings.add(Finding::unchecked(TOKEN, why).with_hint(hint));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn return_to_2_6_takes_no_older_patch_than_the_server_had() {
        let chosen = ["2.6.10", "2.6.0", "2.5.5", "2.7.1"].map(|it| choose_patch(Some(it.into())));
        assert_eq!(chosen, ["2.6.10", "2.6.2", "2.6.2", "2.6.2"]);
    }
}
