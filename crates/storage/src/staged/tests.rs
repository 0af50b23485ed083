use std::collections::BTreeMap;
use std::fs;

use proptest::prelude::*;

use super::*;
use crate::data_dir::{archive_directory, archive_files, encode, hash_directory};
use crate::raft_store::list_store;
use crate::{ReadOptions, STORE_HEAD, SourceState, write_edited_store};
use baoctl_core::model::SilentMeter;

/// Files by key; `None` removes one.
type Files = BTreeMap<String, Option<Vec<u8>>>;

struct Sample {
    work: tempfile::TempDir,
    staged: StagedCopy,
}

fn voter() -> StoreVoter {
    let (id, address) = ("one".to_owned(), "one:8201".to_owned());
    StoreVoter { id, address }
}

fn file(key: &str, value: &[u8]) -> (String, Option<Vec<u8>>) {
    (key.to_owned(), Some(encode(value)))
}

impl Sample {
    /// Writes the draft of these files and a keyring.
    fn stage(files: &Files) -> Self {
        let work = tempfile::tempdir().unwrap();
        let staged = StagedCopy::at(|name| work.path().join(name));
        let sample = Self { work, staged };
        sample.change(&[file("core/keyring", b"keys")].into());
        sample.change(files);
        let (options, to) = (sample.options(SourceState::Live), &sample.staged.archive);
        archive_directory(&sample.at("data"), &options.data, to, &SilentMeter, &|| {
            false
        })
        .unwrap();
        sample.staged.write_draft(&options, &SilentMeter).unwrap();
        sample
    }

    fn at(&self, name: &str) -> PathBuf {
        self.work.path().join(name)
    }

    fn options(&self, phase: SourceState) -> ConvertOptions<'static> {
        ConvertOptions {
            raft_tls: Some(b"tls".to_vec()),
            write_values: true,
            ..ConvertOptions::new(ReadOptions::new(phase), self.work.path())
        }
    }

    fn change(&self, files: &Files) {
        for (key, content) in files {
            let path = self.at("data").join(key_to_path(key).unwrap());
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            match content {
                Some(content) => fs::write(path, content).unwrap(),
                None => remove_file(&path).unwrap(),
            }
        }
    }

    fn read_manifest(&self) -> DigestList {
        let options = ReadOptions::new(SourceState::Sealed);
        hash_directory(&self.at("data"), &options, &SilentMeter).unwrap()
    }

    fn find_changes(&self) -> Option<FileChanges> {
        self.staged.find_changes(&self.read_manifest()).unwrap()
    }

    fn convert(&self, changes: &FileChanges) -> Result<Conversion> {
        archive_files(
            &self.at("data"),
            &changes.list_paths()?,
            &self.staged.changes,
        )?;
        let (options, values) = (self.options(SourceState::Sealed), self.at("values"));
        self.staged
            .convert_changes(changes, options, &values, &SilentMeter)
    }

    /// Finishes the draft, and compares each result with that of a whole copy. Returns the appended bytes.
    fn finish(&self, edits: &EntryEdits) -> usize {
        let draft = fs::read(&self.staged.draft).unwrap();
        let made = self.convert(&self.find_changes().unwrap()).unwrap();
        let (values, store) = (self.at("values"), self.at("store"));
        self.staged
            .finish_store(&values, edits, voter(), &store)
            .unwrap();
        assert!(!self.staged.has_draft());

        let (manifest, snapshot) = (self.read_manifest(), self.at("whole.snap"));
        self.staged
            .write_archive(&manifest, &self.at("tar"))
            .unwrap();
        let options = ConvertOptions {
            manifest: Some(&manifest),
            ..self.options(SourceState::Sealed)
        };
        let tar = open_archive(&self.at("tar")).unwrap();
        let whole = convert_data(tar, &snapshot, &options, &SilentMeter).unwrap();
        write_edited_store(&snapshot, edits, &[voter()], &self.at("whole")).unwrap();
        assert_eq!(
            list_store(&store).unwrap(),
            list_store(&self.at("whole")).unwrap()
        );
        let read = |path: &Path| fs::read_to_string(path).unwrap();
        assert_eq!(read(&values), read(&whole.values.unwrap().0));
        assert_eq!(made.data.entries, whole.data.entries);
        assert_eq!(made.seal_material, whole.seal_material);

        let (store, head) = (
            fs::read(store).unwrap(),
            usize::try_from(STORE_HEAD).unwrap(),
        );
        assert!(store[head..draft.len()] == draft[head..]);
        store.len() - draft.len()
    }
}

fn any_files() -> impl Strategy<Value = Files> {
    let key = "(auth|core|logical|namespaces/n/core|sys)/[a-e]{1,2}(\\.temp)?";
    let value = (prop_oneof![0..600_usize, 4000..9000_usize], any::<u8>());
    let content = value.prop_map(|(length, byte)| encode(&vec![byte; length]));
    proptest::collection::btree_map(key, proptest::option::of(content), 0..80)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn any_changes_give_the_store_of_a_whole_copy(before in any_files(), changes in any_files()) {
        let sample = Sample::stage(&before);
        sample.change(&changes);
        let edits = [("logical/a", None), ("core/mounts/row", Some(vec![1]))];
        sample.finish(&edits.map(|(key, value)| (key.to_owned(), value)).into());
    }
}

#[test]
fn only_changed_files_are_read_and_only_their_leaves_are_appended() {
    let secret = |number: usize, byte| file(&format!("logical/m/{number:04}"), &[byte; 900]);
    let sample = Sample::stage(&(0..2000).map(|it| secret(it, 1)).collect());
    // The same length, in the same second.
    sample.change(&[secret(700, 2), ("logical/m/1500".to_owned(), None)].into());
    let paths = sample.find_changes().unwrap().list_paths().unwrap();
    assert_eq!(paths, ["core/_keyring", "logical/m/_0700"]);
    let appended = sample.finish(&EntryEdits::new());
    assert!(appended < 16 * 4096, "{appended}");
}

#[test]
fn issuer_and_emptied_files_end_as_in_a_whole_copy() {
    let issuer = "logical/i/oidc_tokens/config";
    let provider = file("logical/i/oidc_provider/provider/default", b"p");
    let before = [provider, file(issuer, b"old"), file("sys/a", b"a")].into();
    for change in [
        file(issuer, b"new"),
        (issuer.to_owned(), None),
        ("sys/a".to_owned(), Some(Vec::new())),
    ] {
        let sample = Sample::stage(&before);
        sample.change(&[change].into());
        sample.finish(&EntryEdits::new());
    }
}

#[test]
fn file_that_changes_after_the_manifest_or_is_no_entry_is_refused() {
    let sample = Sample::stage(&Files::new());
    sample.change(&[file("sys/a", b"one")].into());
    let changes = sample.find_changes().unwrap();
    sample.change(&[file("sys/a", b"two")].into());
    let error = sample.convert(&changes).unwrap_err().to_string();
    assert!(error.contains("sys/a has other contents"), "{error}");

    sample.change(&[("sys/a".to_owned(), Some(b"torn".to_vec()))].into());
    let error = sample.convert(&sample.find_changes().unwrap()).unwrap_err();
    assert!(error.to_string().contains("sys/_a"), "{error}");
}

#[test]
fn changes_that_would_not_fit_into_memory_are_left_to_a_whole_copy() {
    let sample = Sample::stage(&Files::new());
    sample.change(&[file("sys/large", &vec![0; 13 << 20])].into());
    assert!(sample.find_changes().is_none());
}

#[test]
fn draft_is_no_store() {
    let sample = Sample::stage(&[file("sys/a", b"a")].into());
    assert!(list_store(&sample.staged.draft).is_err());
}
