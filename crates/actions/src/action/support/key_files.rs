//! Stores new shares: in one private file, or each encrypted for its holder by `gpg` or `age`.
//!
//! A file is replaced or removed only if the run wrote its very content. A list in the run's directory
//! has the digest of each content before the file has it.

use std::fs::DirEntry;
use std::path::{Path, PathBuf};
use std::process::Command;

use secrecy::ExposeSecret;
use sha2::{Digest, Sha256};
use zeroize::Zeroizing;

use super::rotation::key_request;
use crate::action::prelude::*;
use baoctl_core::files::{self, file_error};
use baoctl_core::program;

/// The file in the run's directory with those digests, one on each line.
pub const WRITTEN_KEYS: &str = "written-keys";

/// The files of `--out`, and which of them are the run's own.
pub struct KeyFiles {
    request: KeyRequest,
    list: PathBuf,
    run: uuid::Uuid,
}

/// Encrypts a share with the public key in a file. Returns the text, and the extension of its file.
fn encrypt(public_key: &Path, share: &str) -> Result<(Vec<u8>, &'static str)> {
    let key = files::read_limited(public_key, files::MAX_TEXT_BYTES)?;
    let key = String::from_utf8_lossy(&key);
    let name = public_key.display();
    ensure!(
        !key.contains("AGE-SECRET-KEY-") && !key.contains("PRIVATE KEY"),
        "{name} has a private key: name the holder's public key"
    );
    // The operator's keyring stays out of it.
    let home =
        tempfile::tempdir().map_err(file_error("create a directory in", &std::env::temp_dir()))?;
    let is_age = |line: &str| line.starts_with("age1") || line.starts_with("ssh-");
    let (program, flags, extension) = if key.lines().any(is_age) {
        ("age", "--armor --recipients-file", "age")
    } else {
        let flags = "--batch --no-autostart --armor --encrypt --recipient-file";
        ("gpg", flags, "asc")
    };
    let mut command = Command::new(program);
    command.args(flags.split(' ')).arg(public_key);
    command.env("GNUPGHOME", home.path());
    let line = Zeroizing::new([share, "\n"].concat());
    match program::run(&mut command, line.as_bytes()) {
        Ok(text) => Ok((text.into_bytes(), extension)),
        Err(why) => bail!("`{program}` cannot encrypt for {name}: {why}"),
    }
}

/// Tries each holder's key, and the directory that gets the shares.
pub fn try_storing(request: &KeyRequest) -> Result<()> {
    let directory = request.out.parent().unwrap_or(Path::new("/"));
    let can_write = rustix::fs::access(directory, rustix::fs::Access::WRITE_OK);
    can_write.map_err(|error| file_error("write to", directory)(error.into()))?;
    let mut holders = request.holders.iter();
    holders.try_for_each(|it| encrypt(it, "trial").map(drop))
}

impl KeyFiles {
    /// Returns the files of the run's request.
    pub fn of(ctx: &Context) -> Result<Self> {
        let it = Self {
            request: key_request(ctx)?.clone(),
            list: ctx.file(WRITTEN_KEYS),
            run: ctx.run,
        };
        // A run that began without the list knows its plain shares by their fingerprints.
        if let Some(made) = ctx.find::<NewShares>()
            && let Ok(found) = read_keys_file(&it.request.out)
        {
            let own = Keys::of_shares(found.select(&made.fingerprints, ctx.run).shares);
            if own.shares.len() == made.fingerprints.len() {
                it.add_own(&own.to_json())?;
            }
        }
        Ok(it)
    }

    fn digest(&self, text: &[u8]) -> String {
        let hash = Sha256::new().chain_update(self.run).chain_update(text);
        hex::encode(hash.finalize()) + "\n"
    }

    fn read_list(&self) -> Result<String> {
        let list = files::read_if_exists(&self.list)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&list).into_owned())
    }

    fn add_own(&self, text: &[u8]) -> Result<()> {
        let list = self.read_list()? + &self.digest(text);
        Ok(files::write_private(&self.list, list.as_bytes())?)
    }

    /// Returns the files that hold or may hold shares: the run's own, and the others.
    fn sort(&self) -> Result<(Vec<PathBuf>, Vec<PathBuf>)> {
        let (out, list) = (&self.request.out, self.read_list()?);
        let mut found = vec![out.clone()];
        if let Ok(entries) = std::fs::read_dir(out)
            && !self.request.holders.is_empty()
        {
            let is_share = |it: &DirEntry| it.file_name().as_encoded_bytes().starts_with(b"share-");
            let shares = entries.flatten().filter(is_share);
            found = shares.map(|it| it.path()).collect();
            // A killed process leaves what it had not given its name yet.
            found.retain(|it| it.extension().is_none_or(|it| it != "temp"));
        }
        found.retain(|it| it.symlink_metadata().is_ok());
        let read =
            |file: &Path| files::read_limited(file, files::MAX_TEXT_BYTES).map(Zeroizing::new);
        let is_own = |file: &PathBuf| {
            file.is_file() && read(file).is_ok_and(|it| list.contains(&self.digest(&it)))
        };
        Ok(found.into_iter().partition(is_own))
    }

    /// Refuses a file that the run did not write.
    pub fn check_are_own(&self) -> Result<()> {
        if let Some(other) = self.sort()?.1.first().map(|it| it.display()) {
            bail!(
                "{other} exists, and may hold keys that are not this run's: move it away, then resume"
            );
        }
        Ok(())
    }

    /// Writes the shares, and reads each file back.
    pub fn store(&self, shares: &[SecretString]) -> Result<()> {
        self.check_are_own()?;
        let KeyRequest { out, holders, .. } = &self.request;
        let mut texts: Vec<(PathBuf, Zeroizing<Vec<u8>>)> = Vec::new();
        if holders.is_empty() {
            texts.push((out.clone(), Keys::of_shares(shares.to_vec()).to_json()));
        } else {
            files::create_private_directory(out)?;
            files::sync_parent(out)?;
        }
        for (number, (holder, share)) in (1..).zip(holders.iter().zip(shares)) {
            let (text, extension) = encrypt(holder, share.expose_secret())?;
            let name = holder.file_stem().unwrap_or_default().to_string_lossy();
            let file = out.join(format!("share-{number}-{name}.{extension}"));
            texts.push((file, text.into()));
        }
        for (file, text) in texts {
            self.add_own(&text)?;
            // Encrypted shares may be in Git.
            if holders.is_empty() {
                files::write_keys(&file, &text)?;
            } else {
                files::write_checked(&file, &text)?;
            }
        }
        Ok(())
    }

    /// Removes the run's own shares. Returns false if other files stay in their place.
    pub fn remove(&self) -> Result<bool> {
        let (own, others) = self.sort()?;
        own.iter().try_for_each(|it| files::remove_file(it))?;
        if !self.request.holders.is_empty() {
            let _ = std::fs::remove_dir(&self.request.out);
        }
        Ok(others.is_empty())
    }
}
