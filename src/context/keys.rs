//! Finds the operator's unseal keys, and those of the cluster that the run created.

use std::fs::File;
use std::path::Path;

use secrecy::ExposeSecret;
use sha2::{Digest, Sha256};

use super::{Context, Error, KeysFingerprint, Remedy, Result};
pub use crate::bao::{Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
use crate::platform::{SecretData, SecretName};

impl Keys {
    /// Finds the source's keys, with the token of the operator's shell if they need it.
    pub(crate) async fn of_source(ctx: &Context) -> Result<Self> {
        if ctx.request.is_some() || ctx.uses_todays_keys() || ctx.find_coming_seal().is_some() {
            return Self::find_any(ctx).await;
        }
        let mut keys = Self::find_stored(ctx).await?;
        if let Some(token) = &ctx.cli_token {
            token.complete(&mut keys);
        }
        if let Some(made) = ctx.read_made_token()? {
            keys.token = made;
        }
        let waiting = ctx.arguments.history.waiting.as_ref();
        // Their holders may have removed the file since, and give them themselves.
        if let Some(Ok(new)) = waiting
            .and_then(|it| it.new_shares.as_deref())
            .map(Self::read_file)
        {
            keys.shares = new.shares;
        }
        Ok(keys)
    }

    /// Returns the variable or file of the token, if it does not come with the shares.
    pub(crate) async fn find_token_origin(ctx: &Context) -> Option<&str> {
        let token = ctx.cli_token.as_ref()?;
        let keys = Self::find_stored(ctx).await.ok()?;
        token.is_needed_by(&keys).then_some(&token.origin)
    }

    /// Finds the source's keys: from the operator, the stashed copy or the unseal Secret.
    ///
    /// Prefers the keys that this run has read before. If there are none, the first are returned:
    /// another set of shares opens the data as well, and the server decides.
    pub(crate) async fn find_stored(ctx: &Context) -> Result<Self> {
        if ctx.auto_seal().is_some() {
            return Self::find_token(ctx).await;
        }
        let read = ctx.find::<KeysFingerprint>().map(|read| read.fingerprint);
        let mut found = Self::find_given(ctx);
        let was_read = |keys: &Self| Some(keys.fingerprint(ctx.run)) == read;
        let is_known = |keys: &Result<Self>| keys.as_ref().is_ok_and(was_read);
        let names = [SecretName::Stash, SecretName::Unseal].into_iter();
        for name in names.skip(usize::from(!ctx.uses_stash())) {
            // With the operator's keys, a rollback does not depend on the Secrets.
            if found.iter().any(is_known) {
                break;
            }
            let data = ctx.platform.secret(name).await?;
            found.extend(data.as_ref().and_then(Self::from_secret).map(Ok));
        }
        if found.is_empty() {
            let nowhere = match ctx.platform.target().platform.as_str() {
                "host" => "no unseal keys were given",
                _ => "there is no unseal key in the unseal Secret or its stashed copy",
            };
            return Err(Error::with_remedy(
                Remedy::OtherKeys,
                format!(
                    "{nowhere}: name a file with --keys-file, or repeat --keys-command, --keys-fd or \
                 --ask-keys, which store nothing"
                ),
            ));
        }
        let known = found.iter().position(is_known);
        let keys = found.swap_remove(known.unwrap_or_default())?;
        match keys.find_bad_share(0) {
            None => Ok(keys),
            Some(why) => Err(Error::with_remedy(Remedy::OtherKeys, why)),
        }
    }

    /// Finds the token alone, which may be empty. Recovery keys unseal nothing.
    async fn find_token(ctx: &Context) -> Result<Self> {
        let token = if let Some(given) = Self::find_given(ctx).into_iter().next() {
            Some(given?.token)
        } else {
            let secret = ctx.platform.secret(SecretName::Unseal).await?;
            secret.as_ref().map(Self::read_token)
        };
        let (shares, token) = (Vec::new(), token.unwrap_or_default());
        Ok(Self { shares, token })
    }

    /// Returns the keys that the operator gave to this process or in the keys file.
    pub(crate) fn find_given(ctx: &Context) -> Vec<Result<Self>> {
        let given = ctx.keys_given.clone().map(Ok);
        let file = ctx.keys_file.as_deref().map(Self::read_file);
        given.into_iter().chain(file).collect()
    }

    /// Returns the operator's keys for a new cluster that stays, without those of the source.
    ///
    /// Its shares and its token may have changed since `init`.
    pub(crate) fn list_for_new_cluster(ctx: &Context) -> Vec<Result<Self>> {
        let old = ctx.find::<KeysFingerprint>().map(|read| read.fingerprint);
        let mut given = Self::find_given(ctx);
        let is_old = |keys: &Self| Some(keys.fingerprint(ctx.run)) == old;
        given.retain(|keys| !keys.as_ref().is_ok_and(is_old));
        given
    }

    /// Reads the keys of a file. Errors never quote it.
    pub(crate) fn read_file(path: &Path) -> Result<Self> {
        let fail = |why: String| {
            Error::with_remedy(
                Remedy::OtherKeys,
                format!("the keys file {}: {why}", path.display()),
            )
        };
        // The keys are read again and again, and a pipe could be read only once.
        let metadata = std::fs::metadata(path).map_err(|error| fail(error.to_string()))?;
        if !metadata.is_file() {
            return Err(fail("it is not a regular file".to_owned()));
        }
        let file = File::open(path).map_err(|error| fail(error.to_string()))?;
        Self::read_with(file, false).map_err(fail)
    }

    /// Finds the keys that `init` returned in this run.
    pub(crate) async fn of_temporary_cluster(ctx: &Context) -> Result<Option<Self>> {
        let secret = ctx.platform.secret(SecretName::Temporary).await?;
        Ok(secret.as_ref().and_then(Self::from_secret))
    }

    /// The error and the next step if keys do not [match the unseal
    /// Secret](Self::fit_unseal_secret).
    pub const MISMATCH: [&str; 2] = [
        "the unseal Secret has other shares than the given keys, so its hook could not unseal the servers after the run",
        "find out which keys are right; of several sets of shares give the one that includes the Secret's",
    ];

    /// True if the given keys include every share of the unseal Secret.
    ///
    /// Its hook unseals restarted servers after the run, with a key that the run would not have
    /// tested.
    pub(crate) async fn fit_unseal_secret(&self, ctx: &Context) -> Result<bool> {
        Ok(self.match_shares_of_secret(ctx).await? || ctx.auto_seal().is_some())
    }

    /// The same, also where the Secret has recovery keys.
    pub(crate) async fn match_shares_of_secret(&self, ctx: &Context) -> Result<bool> {
        Ok(self.includes(&Self::of_hook(ctx).await?))
    }

    /// True if these keys include every share of a Secret.
    pub fn includes_shares_of(&self, secret: &SecretData) -> bool {
        self.includes(&Self::of_shares(read_shares(secret)))
    }

    /// Returns a fingerprint for the journal, which reveals nothing about the keys.
    pub fn fingerprint(&self, run: uuid::Uuid) -> String {
        let mut hash = Sha256::new();
        hash.update(run.as_bytes());
        for share in &self.shares {
            hash.update(share.expose_secret().as_bytes());
            hash.update([0]);
        }
        hex::encode(&hash.finalize()[..8])
    }

    /// Returns such a fingerprint of each share, in whichever encoding it is.
    pub(crate) fn fingerprint_each(&self, run: uuid::Uuid) -> Vec<String> {
        let hash = |share| {
            let share = decode_share(share).unwrap_or_default();
            let hash = Sha256::new_with_prefix(run).chain_update(&*share);
            hex::encode(&hash.finalize()[..8])
        };
        self.shares.iter().map(hash).collect()
    }

    /// Keeps the shares that have one of these fingerprints, each once.
    pub(crate) fn select(mut self, fingerprints: &[String], run: uuid::Uuid) -> Self {
        let own = self.fingerprint_each(run);
        let find = |it| Some(self.shares[own.iter().position(|own| own == it)?].clone());
        self.shares = fingerprints.iter().filter_map(find).collect();
        self
    }
}
