//! Opens a snapshot with unseal shares, and finds the keys in it that are not theirs.
//!
//! A server on Raft has the key of its seal in three places: the stored root key is encrypted with
//! it, `core/shamir-kek` holds it, and each process has it in memory, where it seals the checksums of
//! snapshots. A migration to shares leaves the entry as it was, and a rotation the memory of standbys.
//! Sources: `migrateSeal` in `vault/core.go`, and `reloadShamirKey` in `vault/ha.go`.

use std::collections::BTreeMap;
use std::path::Path;

use super::Findings;
use super::snapshot_file::{SEALED_SUMS, SnapshotFile};
use crate::context::sealed_source::{SEAL, SealConfig};
use crate::context::{ADD_MEMBERS, Context, JOIN_CLUSTER, Keys, Remedy, Result};
use baoctl_core::model::Finding;
use baoctl_storage::SnapshotReader;
use baoctl_storage::barrier::{
    Barrier, BarrierError, KEYRING, SHAMIR_KEY, UNSEAL_KEYS, decrypt_sealed, read_key_id,
};
use baoctl_storage::shamir::{Secret, combine_shares};

/// The check of a cluster's own snapshot.
pub const KEYS_SNAPSHOT: &str = "keys-snapshot";
/// The state of a cluster whose `core/shamir-kek` is outdated, and its cure.
pub const RETIRED_KEY: [&str; 2] = [
    "`core/shamir-kek` has the key of retired shares, and each new leader works with it: new members cannot \
     join, and after a rotation of the root key only the retired shares unseal",
    "`baoctl rotate-keys` with today's shares repairs it. Until then keep the retired shares, and do not call \
     `sys/rotate/root`",
];

/// A snapshot whose keyring the shares have opened.
pub struct OpenSnapshot {
    pub barrier: Barrier,
    /// The combined shares.
    pub key: Secret,
    /// True if `core/shamir-kek` has another key.
    pub has_retired_key: bool,
    pub sums: SealedSums,
}

/// What the sealed checksums of a snapshot show.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SealedSums {
    /// They match, and the shares have sealed them.
    Match,
    /// They match, and the retired key in the snapshot has sealed them.
    OfRetiredKey,
    /// A key that the snapshot does not have has sealed them.
    OfUnknownKey,
    /// They are missing or different, as this text says.
    Wrong(String),
}

impl SnapshotFile {
    /// Returns the seal of the data; `None` if its entry cannot be read.
    pub fn seal(&self) -> Option<SealConfig> {
        serde_json::from_slice(self.entry(SEAL)).ok()
    }

    /// True if only a seal opens the data, and no shares do.
    pub fn has_auto_seal(&self) -> bool {
        self.seal().is_some_and(|it| !it.is_shamir())
    }

    /// Returns the entry that the seal opens.
    pub fn stored_keys(&self) -> &[u8] {
        self.entry(UNSEAL_KEYS)
    }

    /// Returns the entries that lead from the seal to the data keys.
    pub fn list_key_entries(&self) -> [Vec<u8>; 2] {
        [UNSEAL_KEYS, KEYRING].map(|it| self.entry(it).to_vec())
    }

    /// Warns if the data needs another key of the seal than the one that has sealed this snapshot.
    ///
    /// A new leader encrypts the root key again, but gives that up if there are no recovery keys.
    /// Source: `UpgradeKeys` in `vault/seal_autoseal.go`.
    pub fn find_old_seal_key(&self) -> Option<Finding> {
        let (needed, current) =
            read_key_id(self.stored_keys()).zip(read_key_id(&self.sealed_sums))?;
        let why = format!(
            "the data opens only with the seal's key {needed:?}, and its current key is {current:?}"
        );
        let hint = format!(
            "`bao write -f sys/rotate/root` encrypts it with the current key. Keep the key {needed:?} until then, and as \
             long as the snapshots from before"
        );
        (self.has_auto_seal() && needed != current).then(|| Finding::warn("keys-seal", why, hint))
    }

    /// Opens the keyring with the plain text of `core/root-key`.
    pub fn open_with_root_key(&self, entry: &[u8]) -> Option<Barrier> {
        Barrier::open_with_root_key(entry, self.entry(KEYRING)).ok()
    }

    /// Opens the keyring with as many different shares as the snapshot's own seal needs.
    pub fn open(&self, keys: &Keys) -> std::result::Result<OpenSnapshot, BarrierError> {
        let (barrier, key) = open_keyring(&self.entries, keys)?;
        Ok(self.test_sums(barrier, key))
    }

    /// Opens the keyring with enough different shares, or with the key of a static seal.
    pub fn open_with(
        &self,
        shares: &[Secret],
        threshold: usize,
    ) -> std::result::Result<OpenSnapshot, BarrierError> {
        let barrier = Barrier::open(shares, threshold, self.stored_keys(), self.entry(KEYRING))?;
        Ok(self.test_sums(
            barrier,
            combine_shares(&shares[..threshold]).unwrap_or_default(),
        ))
    }

    fn test_sums(&self, barrier: Barrier, key: Secret) -> OpenSnapshot {
        let stored = barrier.decrypt_entry(SHAMIR_KEY, self.entry(SHAMIR_KEY));
        let retired = stored.ok().filter(|it| *it != key);
        let unseal = |key: &Secret| {
            decrypt_sealed(std::slice::from_ref(key), 1, &self.sealed_sums, SEALED_SUMS)
        };
        let sums = match (unseal(&key), retired.as_ref().map(unseal)) {
            _ if self.sealed_sums.is_empty() => {
                SealedSums::Wrong(format!("the snapshot has no {SEALED_SUMS}"))
            }
            (Ok(sums), _) | (_, Some(Ok(sums))) if !self.has_sums(&sums) => {
                SealedSums::Wrong(format!("{SEALED_SUMS} does not match the checksums"))
            }
            (Ok(_), _) => SealedSums::Match,
            (_, Some(Ok(_))) => SealedSums::OfRetiredKey,
            (Err(BarrierError::WrongShares(_)), _) => SealedSums::OfUnknownKey,
            (Err(error), _) => SealedSums::Wrong(error.to_string()),
        };
        OpenSnapshot {
            barrier,
            key,
            has_retired_key: retired.is_some(),
            sums,
        }
    }
}

/// Opens the keyring among these entries. Returns the combined shares too.
fn open_keyring(
    entries: &BTreeMap<String, Vec<u8>>,
    keys: &Keys,
) -> std::result::Result<(Barrier, Secret), BarrierError> {
    let entry = |key: &str| entries.get(key).map_or_default(Vec::as_slice);
    let seal = serde_json::from_slice(entry(SEAL)).ok();
    let seal = seal.filter(SealConfig::is_shamir);
    let seal = seal.ok_or_else(|| BarrierError::UnknownFormat(SEAL.into()))?;
    let (mut shares, threshold) = (Vec::new(), seal.secret_threshold as usize);
    for share in keys.decode_shares() {
        if !shares.contains(&share) && shares.len() < threshold {
            shares.push(share);
        }
    }
    let barrier = Barrier::open(&shares, threshold, entry(UNSEAL_KEYS), entry(KEYRING))?;
    Ok((barrier, combine_shares(&shares).unwrap_or_default()))
}

/// Opens the keyring of a snapshot, and reads no further than to its entries.
pub fn open_keyring_of(
    file: &Path,
    keys: &Keys,
) -> Result<std::result::Result<Barrier, BarrierError>> {
    let (wanted, mut entries) = ([SEAL, UNSEAL_KEYS, KEYRING], BTreeMap::new());
    let mut snapshot = SnapshotReader::open(file)?;
    while entries.len() < wanted.len()
        && let Some((key, value)) = snapshot.next_entry()?
    {
        if wanted.contains(&key) {
            entries.insert(key.to_owned(), value.to_vec());
        }
    }
    Ok(open_keyring(&entries, keys).map(|it| it.0))
}

/// Checks that a cluster survives an unseal, and works with the operator's shares and no others.
pub(super) async fn check_cluster_keys(
    ctx: &Context,
    snapshot: &SnapshotFile,
    findings: &mut Findings,
) -> Result<()> {
    findings.extend(Vec::from_iter(snapshot.find_panic()));
    let [why, cure] = RETIRED_KEY;
    match snapshot.open(&ctx.find_source_keys().await?) {
        Ok(opened) if !opened.has_retired_key => {
            findings.pass(KEYS_SNAPSHOT, "the shares open the cluster's snapshot");
        }
        Ok(_) if ctx.has_action("make-keys") || ctx.has_action("add-seal") => {
            findings.warn(KEYS_SNAPSHOT, why, "this run ends that");
        }
        Ok(_) if ["roll-members", ADD_MEMBERS, JOIN_CLUSTER].iter().any(|it| ctx.has_action(it)) => {
            findings.remedy = Some(Remedy::RotateKeys);
            findings.fail(KEYS_SNAPSHOT, why, cure);
        }
        Ok(_) => findings.warn(KEYS_SNAPSHOT, why, cure),
        Err(error @ BarrierError::WrongShares(_)) => findings.warn(
            KEYS_SNAPSHOT,
            format!("{error} of the cluster's snapshot"),
            "give today's shares. If the seal returned to shares after new recovery keys, a rotation of the root key \
             has put the shares from before in force again: give those to `rotate-keys`",
        ),
        // Only the seal opens it, which the trial shows.
        Err(BarrierError::UnknownFormat(_)) => {}
    }
    Ok(())
}
