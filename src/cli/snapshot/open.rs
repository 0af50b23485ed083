//! Opens the file of `snapshot list` and `snapshot get` with its keys, and finds a path's mount.

use std::fs::File;
use std::path::{Path, PathBuf};

use secrecy::SecretString;
use zeroize::Zeroizing;

use crate::cli::input::open_current;
use crate::cli::keys::KeysArgs;
use crate::session::{CommandError, Exit, OrExit, Result, stop_on_signal};
use crate::ui::Progress;
use baoctl_bao::decode_share;
use baoctl_core::model::{quote, spawn_blocking};
use baoctl_storage::StorageError;
use baoctl_storage::barrier::kv::{KvMount, KvStore, SealedKvStore};
use baoctl_storage::barrier::offline::OfflineError;
use baoctl_storage::barrier::{BarrierError, UNSEAL_KEYS};
use baoctl_storage::shamir::Secret;

/// Length of the key of a `static` seal.
const KEY_BYTES: usize = 32;

/// The file, its keys, and the start of paths in it.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct SourceArgs {
    /// A Raft snapshot, a Raft volume or a data directory, also in a tar, gzip, zstd or zip file; `-` for standard input
    pub file: PathBuf,
    /// The mount that PATH is relative to
    #[arg(long, value_name = "MOUNT")]
    mount: Option<String>,
    /// The OpenBao namespace that paths are relative to [default: `$BAO_NAMESPACE`]
    #[arg(long, visible_alias = "ns", value_name = "PATH")]
    namespace: Option<String>,
    #[command(flatten)]
    access: AccessArgs,
}

/// The keys that open a file, and the store in it.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct AccessArgs {
    #[command(flatten)]
    opening: OpeningArgs,
    /// Read the data directory of file storage, even if a migration has left it or a Raft store lies beside it
    #[arg(long)]
    pub old_files: bool,
}

/// The keys that open a file.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct OpeningArgs {
    #[command(flatten)]
    keys: KeysArgs,
    /// File or pipe with the key of a `static` seal: 32 bytes, or those in hex or base64
    #[arg(
        long,
        value_name = "FILE",
        help_heading = "Keys",
        conflicts_with = "keys"
    )]
    seal_key_file: Option<PathBuf>,
}

/// Returns the variable `BAO_name`, or else `VAULT_name`, as `bao` does.
pub(super) fn read_variable(name: &str) -> Option<String> {
    let read = |prefix| std::env::var(format!("{prefix}_{name}")).ok();
    let found = read("BAO").or_else(|| read("VAULT"));
    found.filter(|it| !it.is_empty())
}

/// Returns a path with a slash at its end and none in front; the top is empty.
pub(super) fn to_directory(path: &str) -> String {
    match path.trim_matches('/') {
        "" => String::new(),
        path => format!("{path}/"),
    }
}

/// Does the work of a command, until a signal stops it.
pub(super) fn block_on(work: impl Future<Output = Result<Exit>>) -> Result<Exit> {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    let runtime = runtime.enable_all().build()?;
    let exit = runtime.block_on(stop_on_signal(work));
    runtime.shutdown_background();
    baoctl_core::files::remove_scratch();
    exit
}

impl AccessArgs {
    /// Returns a whole file with these keys; `None` if no flag names any.
    pub fn to_source(&self, file: &Path) -> Option<SourceArgs> {
        self.opening.are_given().then(|| SourceArgs {
            file: file.to_owned(),
            mount: None,
            namespace: None,
            access: self.clone(),
        })
    }
}

impl SourceArgs {
    /// Opens the file and calls `work`, until a signal stops it.
    pub fn read(
        self,
        work: impl FnOnce(&Self, &KvStore) -> Result<Exit> + Send + 'static,
    ) -> Result<Exit> {
        block_on(async move {
            let args = self.clone();
            let sealed = spawn_blocking(move || args.open()).await??;
            let (keys, doubt) = self
                .access
                .opening
                .read(&self.file, &sealed.seal, sealed.threshold)
                .await?;
            let unsealed = sealed.unseal(&keys);
            let store = unsealed.map_err(|error| self.explain_unseal(&error, &doubt))?;
            spawn_blocking(move || work(&self, &store)).await?
        })
    }

    /// Returns the namespace of the paths, as a directory.
    pub fn namespace(&self) -> String {
        let named = self.namespace.clone().or(read_variable("NAMESPACE"));
        match to_directory(&named.unwrap_or_default()) {
            root if root == "root/" => String::new(),
            other => other,
        }
    }

    /// Returns a path with its namespace and mount in front, as a directory.
    pub fn resolve(&self, path: &str) -> String {
        let mount = to_directory(self.mount.as_deref().unwrap_or_default());
        format!("{}{mount}{}", self.namespace(), to_directory(path))
    }

    /// Returns the KV mount of a resolved path, and the rest of that path.
    pub fn find_mount<'a>(
        &self,
        store: &'a KvStore,
        path: &'a str,
    ) -> Result<(&'a KvMount, &'a str)> {
        let mounts = &store.mounts;
        let mut own = mounts.by_path.iter();
        if let Some(found) = own.find_map(|(at, it)| Some((it, path.strip_prefix(at.as_str())?))) {
            return Ok(found);
        }
        let is_above = |at: &&String| path.starts_with(at.as_str());
        let why = if let Some(namespace) = mounts.sealed.iter().find(is_above) {
            format!("the namespace {namespace} has a seal of its own, which only a server opens")
        } else if let Some((at, kind)) = mounts.others.iter().find(|(at, _)| is_above(at)) {
            format!("{at} is a mount of type {kind}, and only KV mounts are read without a server")
        } else {
            let why = format!("no KV mount has the path /{}", path.trim_end_matches('/'));
            return Exit::Usage.refuse(why, self.suggest_list(""));
        };
        Exit::Usage.refuse(why, self.suggest_server(store))
    }

    /// Returns the command that lists a resolved path.
    pub fn suggest_list(&self, path: &str) -> String {
        let mut words = vec!["baoctl snapshot list".to_owned(), quote_path(&self.file)];
        words.extend((!path.is_empty()).then(|| quote(path)));
        words.extend(read_variable("NAMESPACE").map(|_| "--namespace /".to_owned()));
        let opening = &self.access.opening;
        words.extend(opening.keys.flag_to_repeat().map(str::to_owned));
        let (keys, key) = (
            opening.keys.lasting_file(),
            opening.seal_key_file.as_deref(),
        );
        words.extend(keys.map(|it| format!("--keys-file {}", quote_path(it))));
        words.extend(key.map(|it| format!("--seal-key-file {}", quote_path(it))));
        words.extend(self.access.old_files.then(|| "--old-files".to_owned()));
        words.join(" ")
    }

    fn suggest_server(&self, store: &KvStore) -> String {
        if self.access.opening.seal_key_file.is_some() {
            return "baoctl docs read-a-snapshot".to_owned();
        }
        let is_copy = store.is_data_directory();
        let flag = if is_copy { "data-dir" } else { "from-snapshot" };
        let file = quote_path(&self.file);
        format!("baoctl rehearse --{flag} {file} --keys-file FILE --keep")
    }

    /// Turns a failed read of the file into the command's error.
    pub fn explain(&self, error: &OfflineError) -> CommandError {
        let (why, next) = match error {
            OfflineError::Barrier(BarrierError::UnknownFormat(key)) => (
                format!("the entry {key} is damaged, or has an unknown format"),
                "the same command with another snapshot or archive",
            ),
            OfflineError::Storage(StorageError::NoKeyring) => (
                format!("{error} on file storage"),
                "bao operator raft snapshot save FILE    # for a server on Raft",
            ),
            _ => (
                error.to_string(),
                "the same command with a snapshot, a data directory, or an archive of one",
            ),
        };
        let why = format!("cannot read {}: {why}", self.file.display());
        CommandError::new(Exit::Usage, why).hint(next)
    }

    /// `doubt` says what is wrong with the keys, should they not fit.
    fn explain_unseal(&self, error: &OfflineError, doubt: &str) -> CommandError {
        let wrong_keys = OpeningArgs::explain_wrong_keys(&self.file, error, doubt);
        wrong_keys.unwrap_or_else(|| self.explain(error))
    }

    /// Opens the file with the keys of an open one.
    pub fn open_beside(&self, other: &KvStore) -> Result<KvStore> {
        let doubt = "the keys of the second file do not fit. Name the newer file last";
        let opened = self.open()?.unseal_beside(other);
        opened.map_err(|error| self.explain_unseal(&error, doubt))
    }

    fn open(&self) -> Result<SealedKvStore> {
        let input = open_current(&self.file, self.access.old_files)?
            .map_err(|it| self.explain(&it.into()))?;
        let _progress = Progress::new("read the keyring and the mounts");
        SealedKvStore::open(input).map_err(|it| self.explain(&it))
    }
}

impl OpeningArgs {
    pub fn are_given(&self) -> bool {
        self.keys.are_given() || self.seal_key_file.is_some()
    }

    /// True for a type of seal whose keys a flag can give.
    pub fn can_open(seal: &str) -> bool {
        ["shamir", "static"].contains(&seal)
    }

    /// Returns the error for keys that do not fit, if this is one. `doubt` says what is wrong with them.
    pub fn explain_wrong_keys(
        file: &Path,
        error: &OfflineError,
        doubt: &str,
    ) -> Option<CommandError> {
        let is_of_keys = matches!(error, OfflineError::Barrier(BarrierError::WrongShares(key)) if key == UNSEAL_KEYS);
        let why = format!("cannot open {}: {doubt}", file.display());
        let next = "the same command with the keys that the server had when the file was saved";
        is_of_keys.then(|| CommandError::new(Exit::Usage, why).hint(next))
    }

    /// Returns the keys for the seal of a file, and the reason to give if they do not fit.
    pub async fn read(
        &self,
        file: &Path,
        seal: &str,
        threshold: u32,
    ) -> Result<(Vec<Secret>, String)> {
        let file = file.display();
        match (seal, self.seal_key_file.clone()) {
            ("shamir", _) => {}
            ("static", Some(path)) => {
                let key = spawn_blocking(move || read_seal_key(&path)).await??;
                return Ok((vec![key], "this is not the key of its seal".to_owned()));
            }
            ("static", None) => {
                let why = "has a static seal. Its key opens the data; recovery keys do not";
                let next = "the same command with --seal-key-file FILE as its only keys";
                return Exit::Usage.refuse(format!("{file} {why}"), next);
            }
            (other, _) => {
                let why = format!(
                    "{file} has a seal of type {other}, which only a server opens; recovery keys do \
                     not. Restore it into a new server with the same seal stanza, and read it there"
                );
                return Exit::Usage.refuse(why, "baoctl docs read-a-snapshot");
            }
        }
        let next = "the same command with --keys-file FILE, --keys-command COMMAND or --ask-keys";
        let needs = format!("{file} needs {threshold} of its unseal shares");
        let Some(keys) = self.keys.read_shares(threshold).await? else {
            return Exit::Usage.refuse(needs, next);
        };
        let mut shares: Vec<Secret> = Vec::new();
        for share in keys.decode_shares() {
            if !shares.contains(&share) {
                shares.push(share);
            }
        }
        let doubt = keys.find_bad_share(threshold);
        if doubt.is_none() && shares.len() < threshold as usize {
            return Exit::Usage.refuse(format!("{needs}, and got {}", shares.len()), next);
        }
        let foreign = || "these are not its unseal shares".to_owned();
        Ok((shares, doubt.unwrap_or_else(foreign)))
    }
}

fn quote_path(path: &Path) -> String {
    quote(&path.display().to_string())
}

/// Reads the key of a `static` seal. Errors never quote it.
pub(in crate::cli) fn read_seal_key(path: &Path) -> Result<Secret> {
    let mut bytes = Zeroizing::new(Vec::with_capacity(1 << 10));
    let read =
        File::open(path).and_then(|it| baoctl_core::files::read_up_to(it, 1 << 20, &mut bytes));
    let key = read.map_err(|error| error.to_string()).and_then(|()| {
        let raw = [bytes.as_slice(), bytes.trim_ascii()].map(|it| Zeroizing::new(it.to_vec()));
        let text = std::str::from_utf8(bytes.trim_ascii()).ok();
        let decoded = text.and_then(|it| decode_share(&SecretString::from(it)));
        let key = itertools::chain(raw, decoded).find(|it| it.len() == KEY_BYTES);
        key.ok_or_else(|| format!("it has no key of {KEY_BYTES} bytes: raw, in hex or in base64"))
    });
    let key = key.map_err(|why| format!("--seal-key-file {}: {why}", path.display()));
    let next = "the same command with the file of the seal's current_key";
    key.or_exit(Exit::Usage, &[next])
}
