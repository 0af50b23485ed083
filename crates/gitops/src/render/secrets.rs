//! The unseal Secret in Git, which `sops` has encrypted.
//!
//! Texts of `sops` are never quoted, as they may have a part of the file.

use std::path::Path;
use std::process::Command;

use base64_simd::STANDARD;
use secrecy::{ExposeSecret, SecretString};
use serde_json::{Value, json};
use zeroize::Zeroizing;

use crate::find::checkout::Checkout;
use crate::find::document::{Document, split};
use crate::find::prefer;
use crate::program::{git, run};
use crate::{Error, Release, Result, ensure};
use baoctl_core::files::{self, file_error};
use baoctl_core::program;

/// A field of an encrypted Secret in a checkout.
pub(crate) struct EncryptedField<'a> {
    checkout: &'a Checkout,
    document: &'a Document,
    field: &'a str,
    /// True if the checkout has the Secret once more, and does not say which one counts.
    is_ambiguous: bool,
}

impl<'a> EncryptedField<'a> {
    /// Finds a field by the Secret's name and its own; `None` if Git has no such Secret.
    pub(crate) fn find(
        checkout: &'a Checkout,
        release: &Release,
        (name, field): (&str, &'a str),
    ) -> Result<Option<Self>> {
        let is_it = |it: &&Document| {
            let namespace = it.namespace.as_ref();
            let is_near = namespace.is_none_or(|it| *it == release.namespace);
            it.kind() == "Secret" && it.name() == name && is_near
        };
        let mut found: Vec<&Document> = checkout.encrypted.iter().filter(is_it).collect();
        prefer(&mut found, |it| checkout.clusters.is_own(&it.file));
        let Some(document) = found.first().copied() else {
            return Ok(None);
        };
        let is_in_file = |it: &&Document| it.file == document.file;
        let first = checkout.encrypted.iter().find(is_in_file);
        if !first.is_some_and(|it| std::ptr::eq(it, document)) {
            return Err(document.refuse(
                0,
                "has the unseal Secret behind another document, where `sops` cannot address its fields: move it to \
                 a file of its own",
            ));
        }
        Ok(Some(Self {
            checkout,
            document,
            field,
            is_ambiguous: found.len() > 1,
        }))
    }

    /// Returns its file, relative to the checkout.
    pub(crate) fn file(&self) -> &Path {
        &self.document.file
    }

    /// True if it has this value. A missing field is an empty one.
    pub(crate) fn has(&self, value: &SecretString) -> Result<bool> {
        let (file, field) = (self.file().display().to_string(), self.field);
        let arguments = ["decrypt", "--output-type", "json", &file];
        let decrypted = run("sops", self.checkout.root(), &arguments, &[]);
        let decrypted = decrypted.map(Zeroizing::new).map_err(|_| {
            Error::Refused(format!(
                "`sops` cannot decrypt {file}, so its key cannot be compared with the one in the cluster"
            ))
        })?;
        let secret: Value = serde_json::from_str(&decrypted)
            .map_err(|_| Error::Refused(format!("`sops` returns no object for {file}")))?;
        let plain = secret["stringData"][field].as_str().map(Vec::from);
        let encoded = || STANDARD.decode_to_vec(secret["data"][field].as_str()?).ok();
        let found = Zeroizing::new(plain.or_else(encoded).unwrap_or_default());
        Ok(found.trim_ascii() == value.expose_secret().trim().as_bytes())
    }

    /// Returns the text of its file with another value. The checkout stays as it is.
    pub(crate) fn set(&self, value: &SecretString) -> Result<String> {
        // No file gets the value before `sops` has shown that it encrypts this field.
        self.try_set()?;
        self.set_in_copy(value.expose_secret())
    }

    /// Refuses a field that `sops` cannot set, or leaves in plain text.
    fn try_set(&self) -> Result<()> {
        let (file, field) = (self.file().display(), self.field);
        ensure!(
            !self.is_ambiguous,
            "{file} is one of several files with the unseal Secret: name the directory of this cluster with --cluster-dir"
        );
        let tried = split(self.file(), &self.set_in_copy("trial")?);
        let written = tried.first().map(|it| &it.written[self.section()][field]);
        ensure!(
            written.is_some_and(|it| it.as_str().is_some_and(|it| it.starts_with("ENC["))),
            "`sops` would leave {field} of {file} in plain text: encrypt the file again, with a rule that includes this field"
        );
        Ok(())
    }

    /// Returns the part of the Secret that has the field, or gets it.
    fn section(&self) -> &'static str {
        let secret = &self.document.written;
        if secret["data"].is_null() || !secret["stringData"][self.field].is_null() {
            "stringData"
        } else {
            "data"
        }
    }

    /// Sets the field in a private copy of the file. The value goes to `sops` on standard input.
    fn set_in_copy(&self, value: &str) -> Result<String> {
        let directory = files::create_scratch()?;
        let copy = directory.path().join("secret.yaml");
        let old = self.checkout.read_as_is(self.file()).unwrap_or_default();
        files::write_private(&copy, old.as_bytes())?;
        let value = Zeroizing::new(match self.section() {
            "data" => STANDARD.encode_to_string(value),
            _ => value.to_owned(),
        });
        let input = Zeroizing::new(serde_json::to_vec(&*value).unwrap_or_default());
        let index = format!("[{}][{}]", json!(self.section()), json!(self.field));
        let arguments = ["set", "--value-stdin", &copy.to_string_lossy(), &index];
        let mut sops = Command::new("sops");
        sops.current_dir(self.checkout.root()).args(arguments);
        program::run(&mut sops, &input).map_err(|_| {
            Error::Refused(format!(
                "`sops set --value-stdin` cannot change {}: it needs sops 3.11 or newer, and a key that decrypts the file",
                self.file().display()
            ))
        })?;
        Ok(files::read_text(&copy).map_err(file_error("read", &copy))?)
    }
}

/// Compares a field of a Secret, which is its name and the field's, with its value in the cluster.
///
/// Returns the file that has it; `None` if there is none. It refuses a difference: Flux would write
/// the key in Git back.
pub fn compare_secret(
    root: &Path,
    release: &Release,
    (name, field): (&str, &str),
    value: &SecretString,
) -> Result<Option<String>> {
    let checkout = Checkout::open(root, release)?;
    let Some(copy) = EncryptedField::find(&checkout, release, (name, field))? else {
        return Ok(None);
    };
    let file = copy.file().display().to_string();
    ensure!(
        copy.has(value)?,
        "{file} has another {field} than the cluster, and would bring it back. Find out which one is \
         right, and correct the other"
    );
    Ok(Some(file))
}

/// Refuses an encrypted Secret in which `sops` could not replace this field.
pub fn try_secret(root: &Path, release: &Release, place: (&str, &str)) -> Result<()> {
    let checkout = Checkout::open(root, release)?;
    EncryptedField::find(&checkout, release, place)?.map_or(Ok(()), |it| it.try_set())
}

/// True if a commit has a file as the checkout has it; false also for an unknown commit.
pub fn has_same_file(root: &Path, commit: &str, file: &str) -> bool {
    let resolve = |name: String| git(root, &["rev-parse", "--verify", &name]).ok();
    let blob = |commit| resolve(format!("{commit}:./{file}"));
    blob(commit).is_some_and(|it| Some(it) == blob("HEAD"))
}
