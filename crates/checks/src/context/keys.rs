//! Finds the operator's unseal keys, and those of the cluster that the run created.

use std::fs::File;
use std::path::Path;

use super::RunInputs;
use super::{Context, Error, KeysFingerprint, Remedy, Result};
pub use baoctl_bao::{Keys, ROOT_TOKEN, UNSEAL_KEY, decode_share, read_shares};
use baoctl_platform::SecretName;
use std::path::PathBuf;

/// The error and the next step if keys do not [match the unseal
/// Secret](Context::fits_unseal_secret).
pub const KEYS_MISMATCH: [&str; 2] = [
    "the unseal Secret has other shares than the given keys, so its hook could not unseal the servers after the run",
    "find out which keys are right; of several sets of shares give the one that includes the Secret's",
];

/// Reads the keys of a file. Errors never quote it.
pub fn read_keys_file(path: &Path) -> Result<Keys> {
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
    Keys::read_with(file, false).map_err(fail)
}

impl Context {
    /// Finds the source's keys, with the token of the operator's shell if they need it.
    pub async fn find_source_keys(&self) -> Result<Keys> {
        if self.inputs.request.is_some()
            || self.uses_todays_keys()
            || self.find_coming_seal().is_some()
        {
            return self.find_any_keys().await;
        }
        let mut keys = self.find_stored_keys().await?;
        if let Some(token) = &self.cli_token {
            token.complete(&mut keys);
        }
        if let Some(made) = self.read_made_token()? {
            keys.token = made;
        }
        let waiting = self.inputs.history.waiting.as_ref();
        // Their holders may have removed the file since, and give them themselves.
        if let Some(Ok(new)) = waiting
            .and_then(|it| it.new_shares.as_deref())
            .map(read_keys_file)
        {
            keys.shares = new.shares;
        }
        Ok(keys)
    }

    /// Returns the variable or file of the token, if it does not come with the shares.
    pub async fn find_token_origin(&self) -> Option<&str> {
        let token = self.cli_token.as_ref()?;
        let keys = self.find_stored_keys().await.ok()?;
        token.is_needed_by(&keys).then_some(&token.origin)
    }

    /// Finds the source's keys: from the operator, the stashed copy or the unseal Secret.
    ///
    /// Prefers the keys that this run has read before. If there are none, the first are returned:
    /// another set of shares opens the data as well, and the server decides.
    pub async fn find_stored_keys(&self) -> Result<Keys> {
        if self.auto_seal().is_some() {
            return self.find_stored_token().await;
        }
        let read = self.find::<KeysFingerprint>();
        let mut found = self.list_given_keys();
        let was_read = |keys: &Keys| read.as_ref().is_some_and(|it| it.fits(keys, self.run));
        let is_known = |keys: &Result<Keys>| keys.as_ref().is_ok_and(was_read);
        let names: &[SecretName] = if self.uses_stash() {
            &[SecretName::Stash, SecretName::Unseal]
        } else if self.inputs.history.waiting.is_some() {
            // A migration that waits for this repair may not have returned the key yet.
            &[SecretName::Unseal, SecretName::Stash]
        } else {
            &[SecretName::Unseal]
        };
        for &name in names {
            // With the operator's keys, a rollback does not depend on the Secrets.
            if found.iter().any(is_known) {
                break;
            }
            let data = self.platform.secret(name).await?;
            found.extend(data.as_ref().and_then(Keys::from_secret).map(Ok));
        }
        if found.is_empty() && self.lacks_keys() {
            return Ok(Keys::of_shares(Vec::new()));
        } else if found.is_empty() {
            let nowhere = match self.platform.target().platform.as_str() {
                "host" | "offline" => "no unseal keys were given",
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
    async fn find_stored_token(&self) -> Result<Keys> {
        let token = if let Some(given) = self.list_given_keys().into_iter().next() {
            Some(given?.token)
        } else {
            let secret = self.platform.secret(SecretName::Unseal).await?;
            secret.as_ref().map(Keys::read_token)
        };
        let (shares, token) = (Vec::new(), token.unwrap_or_default());
        Ok(Keys { shares, token })
    }

    /// Returns the keys that the operator gave to this process or in the keys file.
    pub fn list_given_keys(&self) -> Vec<Result<Keys>> {
        let given = self.keys_given.clone().map(Ok);
        let file = self.inputs.keys_file.as_deref().map(read_keys_file);
        given.into_iter().chain(file).collect()
    }

    /// Returns the operator's keys for a new cluster that stays, without those of the source.
    ///
    /// Its shares and its token may have changed since `init`.
    pub fn list_keys_of_new_cluster(&self) -> Vec<Result<Keys>> {
        let old = self.find::<KeysFingerprint>().map(|read| read.fingerprint);
        let mut given = self.list_given_keys();
        let is_old = |keys: &Keys| Some(keys.fingerprint(self.run)) == old;
        given.retain(|keys| !keys.as_ref().is_ok_and(is_old));
        given
    }

    /// Finds the keys that `init` returned in this run.
    pub async fn find_temporary_keys(&self) -> Result<Option<Keys>> {
        let secret = self.platform.secret(SecretName::Temporary).await?;
        Ok(secret.as_ref().and_then(Keys::from_secret))
    }

    /// True if the given keys include every share of the unseal Secret.
    ///
    /// Its hook unseals restarted servers after the run, with a key that the run would not have
    /// tested.
    pub async fn fits_unseal_secret(&self, keys: &Keys) -> Result<bool> {
        Ok(self.includes_hook_shares(keys).await? || self.auto_seal().is_some())
    }

    /// True if the keys include every share of that Secret, also where those are recovery keys.
    pub async fn includes_hook_shares(&self, keys: &Keys) -> Result<bool> {
        Ok(keys.includes(&self.read_hook_shares().await?))
    }
}

impl Context {
    /// Lists the keys of this process, then those of the file that the run began with.
    fn list_keys_of_run(&self) -> Result<Vec<Keys>> {
        let first = RunInputs::of_run(&self.state)
            .keys_file
            .filter(|it| it.is_file());
        let first = first.as_deref().map(read_keys_file).filter(Result::is_ok);
        self.list_given_keys().into_iter().chain(first).collect()
    }

    /// Returns the shares that outlast the unseal Secret: those in the operator's keys files.
    ///
    /// A command, a pipe or a person may have taken theirs from the Secret a moment ago. So may a file:
    /// that of local servers is the Secret, and the kubelet mounts one below `..data`.
    pub fn find_kept_shares(&self) -> Keys {
        let secrets = self.platform.run_dir().with_file_name("secrets");
        let secrets = secrets.canonicalize().unwrap_or(secrets);
        let is_own = |file: &PathBuf| {
            let is_mounted = file
                .iter()
                .any(|it| it.as_encoded_bytes().starts_with(b".."));
            !file.starts_with(&secrets) && !is_mounted
        };
        let first = RunInputs::of_run(&self.state).keys_file;
        let files = [self.inputs.keys_file.clone(), first].into_iter();
        let files = files.filter_map(|it| it?.canonicalize().ok().filter(is_own));
        let keys = files.filter_map(|it| read_keys_file(&it).ok());
        Keys::of_shares(keys.flat_map(|it| it.shares).collect())
    }

    /// Reads the shares that the unseal Secret has for its hook; none without that Secret.
    pub async fn read_hook_shares(&self) -> Result<Keys> {
        let secret = self.platform.secret(SecretName::Unseal).await?;
        Ok(Keys::of_shares(read_shares(&secret.unwrap_or_default())))
    }

    /// Lists each set of shares that the run can find. During a rotation, any may be the valid one.
    pub async fn list_all_shares(&self) -> Result<Vec<Keys>> {
        let of_hook = self.read_hook_shares().await?;
        let mut all = self.list_keys_of_run()?;
        all.push(of_hook);
        all.retain(|it| !it.shares.is_empty());
        all.dedup_by_key(|it| it.fingerprint(self.run));
        Ok(all)
    }

    /// Finds the shares, be they unseal or recovery keys, and a token from wherever there is one.
    pub async fn find_any_keys(&self) -> Result<Keys> {
        let given = self.list_keys_of_run()?;
        let with_shares = given.iter().find(|it| !it.shares.is_empty());
        let shares = with_shares.map(|it| it.shares.clone());
        let token = given.into_iter().find(Keys::has_token).map(|it| it.token);
        // With the operator's keys, a rollback does not depend on the Secret.
        let mut secret = match (&shares, &token) {
            (Some(_), Some(_)) => None,
            _ => self.platform.secret(SecretName::Unseal).await?,
        }
        .unwrap_or_default();
        let shares = shares.unwrap_or_else(|| read_shares(&secret));
        let token = token.or(secret.remove(ROOT_TOKEN)).unwrap_or_default();
        let mut keys = Keys { shares, token };
        if let Some(token) = &self.cli_token {
            token.complete(&mut keys);
        }
        Ok(keys)
    }
}
