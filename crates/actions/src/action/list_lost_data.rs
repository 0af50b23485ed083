//! Lists data of the source that the new cluster lacks.
//!
//! By path: the two clusters encrypt with different keys, so their values cannot be compared.

use std::collections::{BTreeSet, HashSet};
use std::fmt::Write;

use super::prelude::*;
use super::support::cluster::start_cluster;
use super::support::configuration::read_configuration;
use super::support::entry_paths::{MountTable, VersionedSecrets};
use super::support::keys::current_keys;
use super::support::run_files::SealedCopyFiles;
use super::support::sealed_copy::ensure_sealed_copy;
use baoctl_core::files::write_private;
use baoctl_storage::{DigestSource, SnapshotReader};

/// See [`super::ActionSpec::ListLostData`].
pub struct ListLostData;

/// The list, in the run's directory.
pub const LOST_DATA: &str = "lost.txt";

fn evidence(lost: &LostData) -> Evidence {
    Evidence::new(lost.describe()).with(lost)
}

#[async_trait]
impl Action for ListLostData {
    fn title(&self, _: &Context) -> String {
        "list what the new cluster lacks".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let list = ctx.file(LOST_DATA);
        let list = list.display();
        Ok(calls![
            "each member that is down or sealed: start and unseal",
            "leader: GET sys/mounts, sys/auth, sys/audit; LIST sys/policies/acl and the metadata \
             of each versioned mount",
            "leader: PUT sys/wrapping/wrap, valid for one second; GET sys/storage/raft/snapshot",
            "compare the paths with those of the source; write {list}",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        ensure_sealed_copy(ctx).await?;
        let keys = current_keys(ctx).await?;
        let leader = start_cluster(ctx, &keys, &armed).await?;
        let node = ctx.node(&leader)?;
        let (node, token) = (node.as_ref(), &keys.token);
        let was: Configuration = ctx.fact()?;
        let is = read_configuration(node, token, !was.namespaces.is_empty()).await?;
        let secrets = VersionedSecrets::list(ctx, node, token, &is).await?;
        // A voter that applied nothing since its start answers 500 `nothing new to snapshot`.
        node.write_probe(token, &armed).await?;
        let snapshot = ctx.file("lost.snap");
        node.save_snapshot(token, &snapshot, ctx.meter.as_ref())
            .await?;
        let manifest = SealedCopyFiles::of(ctx).manifest;
        let secrets_before = VersionedSecrets::load(ctx);
        let file = ctx.file(LOST_DATA);
        let lost = blocking(move || -> Result<LostData> {
            let mut list = LostList::default();
            list.add_configuration(&was, &is);
            list.add_secrets(&was, secrets_before.as_ref(), &secrets);
            let (mut present, mounts) = (HashSet::new(), MountTable::new(&is));
            SnapshotReader::open(&snapshot)?.for_each(|key, _| {
                present.extend(mounts.path_of(key).map(|(_, path)| path));
                Ok(())
            })?;
            let _ = std::fs::remove_file(&snapshot);
            let (mounts, mut key) = (MountTable::new(&was), String::new());
            let mut keys = baoctl_storage::DigestReader::open(&manifest)?;
            while keys.next_digest(&mut key)?.is_some() {
                let entry = mounts.path_of(&key);
                if let Some((mount, path)) = entry.filter(|(_, path)| !present.contains(path)) {
                    list.add_path(mount, &path);
                }
            }
            write_private(&file, list.text.as_bytes())?;
            Ok(LostData { file, ..list.lost })
        })
        .await?;
        Ok(evidence(&lost).into())
    }
}

/// The list of lost data, one item per line, and its summary.
#[derive(Default)]
struct LostList {
    text: String,
    lost: LostData,
}

impl LostList {
    fn add_line(&mut self, line: &str) {
        // A name may hold any character.
        let line = line.replace('\\', r"\\").replace('\n', r"\n");
        let _ = writeln!(self.text, "{line}");
    }

    fn add_item(&mut self, item: String) {
        self.add_line(&item);
        self.lost.things.push(item);
    }

    fn add_path(&mut self, mount: &str, path: &str) {
        self.add_line(path);
        *self.lost.paths.entry(mount.to_owned()).or_default() += 1;
    }

    /// Adds mounts, auth methods, policies, audit devices and namespaces that are gone.
    fn add_configuration(&mut self, was: &Configuration, is: &Configuration) {
        for was in was.scopes() {
            let Some(is) = is.scopes().find(|it| it.path == was.path) else {
                // With everything in it.
                self.add_item(format!("namespace {}", was.path));
                continue;
            };
            let mounts = ("mount", was.mounts, is.mounts);
            for (kind, before, now) in [mounts, ("auth method", was.auth, is.auth)] {
                for (path, mount) in before {
                    if now.get(path).is_none_or(|now| now.kind != mount.kind) {
                        self.add_item(format!("{kind} {}{path}", was.path));
                    }
                }
            }
            for policy in was.policies.iter().filter(|it| !is.policies.contains(it)) {
                self.add_item(was.describe_policy(policy));
            }
        }
        for path in was.audit.keys().filter(|it| !is.audit.contains_key(*it)) {
            self.add_item(format!("audit device {path}"));
        }
    }

    /// Adds the lost secrets of versioned mounts, whose names are not in the storage keys.
    fn add_secrets(
        &mut self,
        was: &Configuration,
        before: Option<&VersionedSecrets>,
        now: &VersionedSecrets,
    ) {
        for mount in VersionedSecrets::mounts(was) {
            let before = before.and_then(|it| it.secrets.get(&mount));
            let Some(before) = before.filter(|_| !now.unlisted.contains_key(&mount)) else {
                let item = format!("unknown secrets of {mount}: they could not be listed");
                self.add_item(item);
                continue;
            };
            let none = BTreeSet::new();
            for path in before.difference(now.secrets.get(&mount).unwrap_or(&none)) {
                self.add_path(&mount, path);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use baoctl_bao::Mount;

    fn versioned(secrets: &[&str]) -> VersionedSecrets {
        let secrets = secrets.iter().map(|path| (*path).to_owned()).collect();
        VersionedSecrets {
            secrets: [("kv/".to_owned(), secrets)].into(),
            ..VersionedSecrets::default()
        }
    }

    fn mounts(paths: &[&str]) -> BTreeMap<String, Mount> {
        let mount: Mount = serde_json::from_str(r#"{"type": "kv"}"#).unwrap();
        let row = |path: &&str| ((*path).to_owned(), mount.clone());
        paths.iter().map(row).collect()
    }

    /// One namespace exists and lacks something, another one does not exist.
    #[test]
    fn lost_namespace_is_one_item_and_changed_namespace_lists_its_losses() {
        let child = |paths: &[&str], policies: &[&str]| Namespace {
            uuid: String::new(),
            id: String::new(),
            mounts: mounts(paths),
            auth: BTreeMap::new(),
            policies: policies.iter().map(|it| (*it).to_owned()).collect(),
        };
        let (a, b) = ("a/".to_owned(), "a/b/".to_owned());
        let was = Configuration {
            mounts: mounts(&["kv/"]),
            namespaces: [
                (a.clone(), child(&["kv/", "more/"], &["app", "web"])),
                (b, child(&["kv/"], &["app"])),
            ]
            .into(),
            ..Configuration::default()
        };
        let is = Configuration {
            mounts: mounts(&["kv/"]),
            namespaces: [(a, child(&["kv/"], &["web"]))].into(),
            ..Configuration::default()
        };
        let mut list = LostList::default();
        list.add_configuration(&was, &is);
        assert_eq!(
            list.text,
            "mount a/more/\npolicy app in a/\nnamespace a/b/\n"
        );
    }

    /// A token that may not list, or another machine than the one that listed.
    #[test]
    fn unlisted_secrets_are_reported_as_unknown() {
        let mount: Mount =
            serde_json::from_str(r#"{"type": "kv", "options": {"version": "2"}}"#).unwrap();
        let was = Configuration {
            mounts: [("kv/".to_owned(), mount)].into(),
            ..Configuration::default()
        };
        let list_secrets = |before: Option<&VersionedSecrets>, now: &VersionedSecrets| {
            let mut list = LostList::default();
            list.add_secrets(&was, before, now);
            list.text
        };
        let (both, one) = (versioned(&["kv/a", "kv/b\n"]), versioned(&["kv/a"]));
        assert_eq!(list_secrets(Some(&both), &one), "kv/b\\n\n");
        assert_eq!(list_secrets(Some(&both), &both), "");
        let mut denied = versioned(&[]);
        denied.unlisted.insert("kv/".to_owned(), "403".to_owned());
        for (before, now) in [(None, &both), (Some(&both), &denied)] {
            assert!(list_secrets(before, now).contains("unknown secrets of kv/"));
        }
    }
}
