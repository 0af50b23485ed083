//! Finds mounts that may need a plugin from OpenBao 2.7 on, where no key shows their types.
//!
//! The names of entries are plain text, and each engine has its own. Source: `credential/ldap`,
//! `credential/radius`, `credential/kerberos` and `logical/openldap` in `builtin/` of OpenBao 2.6.

use std::collections::BTreeMap;

use super::Findings;
use crate::context::{Context, Remedy};
use baoctl_bao::SealStatus;
use baoctl_core::model::{StorageKind, counted};
use baoctl_storage::barrier::offline::split_namespace;

pub(super) const UNREAD_MOUNTS: &str = "data-unread-mounts";

/// The entries and directories at the top of the mounts of those engines, by the area of the mounts.
const LAYOUTS: [(&str, &[&str]); 2] = [
    ("auth/", &["config", "config/", "group/", "user/"]),
    (
        "logical/",
        &[
            "config",
            "checkout/",
            "library/",
            "password/",
            "role/",
            "static-role/",
            "wal/",
        ],
    ),
];

/// The mounts of a data directory, as far as the names of their entries show them.
#[derive(Default)]
pub(super) struct UnreadMounts(BTreeMap<String, Layout>);

#[derive(Default)]
struct Layout {
    /// True if it has an entry that none of those engines writes.
    is_other: bool,
    /// True if it has one that they need, and `userpass` lacks.
    is_configured: bool,
}

impl UnreadMounts {
    pub(super) fn add(&mut self, key: &str) {
        let name = split_namespace(key).1;
        let split =
            |(area, known): (&str, _)| Some((name.strip_prefix(area)?.split_once('/')?.1, known));
        let Some((entry, known)) = LAYOUTS.into_iter().find_map(split) else {
            return;
        };
        let top = entry.split_inclusive('/').next().unwrap_or(entry);
        let mount = key[..key.len() - entry.len()].to_owned();
        let layout = self.0.entry(mount).or_default();
        layout.is_other |= !known.contains(&top);
        layout.is_configured |= ["config", "group/", "library/", "static-role/"].contains(&top);
    }

    fn count_doubtful(&self) -> usize {
        self.0
            .values()
            .filter(|it| it.is_configured && !it.is_other)
            .count()
    }

    /// Refuses such mounts for a server without their engines, unless the operator accepts that.
    pub(super) fn check(&self, ctx: &Context, server: &SealStatus, findings: &mut Findings) {
        let is_unread = server.sealed && (server.recovery_seal || ctx.lacks_keys());
        let count = self.count_doubtful();
        if !is_unread || count == 0 || StorageKind::File.is_served_by(&server.version) {
            return;
        }
        let why = format!(
            "the data has {} with entries like those of LDAP, RADIUS or Kerberos, which OpenBao {} does not have built \
             in. Their clients would get a 404, and OpenBao 2.6 does not lead on the new store",
            counted(count, "mount"),
            server.version
        );
        let mut hint = "migrate with the newest OpenBao 2.6".to_owned();
        if ctx.lacks_keys() {
            hint.insert_str(
                0,
                "give the keys with --keys-file, so that baoctl reads their types. Or ",
            );
            if findings.open_risks.contains(&UNREAD_MOUNTS) {
                findings.remedy = Some(Remedy::OtherKeys);
            }
        }
        findings.warn(UNREAD_MOUNTS, why, hint);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_mounts_with_the_entries_of_a_removed_engine_are_in_doubt() {
        for (mount, entries, count) in [
            ("auth/m/", "config group/admins user/ann", 1),
            ("namespaces/n/auth/m/", "group/admins", 1),
            ("auth/m/", "config config/ldap", 1),
            ("logical/m/", "config static-role/app", 1),
            ("auth/m/", "user/ann", 0),
            ("auth/m/", "config role/app", 0),
            ("logical/m/", "config password", 0),
            ("logical/m/", "config/ca_bundle role/web", 0),
            ("sys/m/", "config", 0),
        ] {
            let mut mounts = UnreadMounts::default();
            for entry in entries.split(' ') {
                mounts.add(&format!("{mount}{entry}"));
            }
            assert_eq!(mounts.count_doubtful(), count, "{mount}: {entries}");
        }
    }
}
