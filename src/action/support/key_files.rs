//! Stores new shares: in one private file, or each encrypted for its holder by `gpg` or `age`.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use crate::action::prelude::*;
use crate::files::{self, file_error};

/// Encrypts a share with the public key in a file. Returns the text, and the extension of its file.
fn encrypt(public_key: &Path, share: &str) -> Result<(Vec<u8>, &'static str)> {
    let key = files::read_limited(public_key, files::MAX_TEXT_BYTES)?;
    let key = String::from_utf8_lossy(&key);
    let name = public_key.display();
    ensure!(
        !["AGE-SECRET-KEY-", "PRIVATE KEY"]
            .iter()
            .any(|it| key.contains(it)),
        "{name} has a private key: name the holder's public key"
    );
    // The operator's keyring stays out of it.
    let home =
        tempfile::tempdir().map_err(file_error("create a directory in", &std::env::temp_dir()))?;
    let is_age = key
        .lines()
        .any(|it| it.starts_with("age1") || it.starts_with("ssh-"));
    let (program, flags, extension): (_, &[&str], _) = if is_age {
        ("age", &["--armor", "--recipients-file"], "age")
    } else {
        (
            "gpg",
            &[
                "--batch",
                "--no-autostart",
                "--armor",
                "--encrypt",
                "--recipient-file",
            ],
            "asc",
        )
    };
    let failed =
        |why: String| Error::refused(format!("`{program}` cannot encrypt for {name}: {why}"));
    let mut child = Command::new(program)
        .args(flags)
        .arg(public_key)
        .env("GNUPGHOME", home.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .map_err(|error| failed(format!("{error} (is it on the PATH?)")))?;
    // A program that fails reads nothing, and says why.
    let written = child
        .stdin
        .take()
        .map(|mut input| writeln!(input, "{share}"));
    let output = child
        .wait_with_output()
        .map_err(|error| failed(error.to_string()))?;
    if !output.status.success() || !matches!(written, Some(Ok(()))) {
        return Err(failed(
            String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        ));
    }
    Ok((output.stdout, extension))
}

/// Tries each holder's key, and the directory that gets the shares.
pub fn try_storing(request: &KeyRequest) -> Result<()> {
    let directory = request.out.parent().unwrap_or(Path::new("/"));
    let can_write = rustix::fs::access(directory, rustix::fs::Access::WRITE_OK);
    can_write.map_err(|error| file_error("write to", directory)(error.into()))?;
    request
        .holders
        .iter()
        .try_for_each(|it| encrypt(it, "trial").map(drop))
}

/// Writes the shares, and reads each file back.
pub fn store(request: &KeyRequest, shares: &[SecretString]) -> Result<()> {
    let mut texts: Vec<(PathBuf, Zeroizing<Vec<u8>>)> = Vec::new();
    if request.holders.is_empty() {
        let (shares, token) = (shares.to_vec(), SecretString::default());
        texts.push((request.out.clone(), Keys { shares, token }.to_json()));
    } else {
        files::create_private_directory(&request.out)?;
        files::sync_parent(&request.out)?;
    }
    for (number, (holder, share)) in (1..).zip(request.holders.iter().zip(shares)) {
        let (text, extension) = encrypt(holder, share.expose_secret())?;
        let name = holder.file_stem().unwrap_or_default().to_string_lossy();
        texts.push((
            request
                .out
                .join(format!("share-{number}-{name}.{extension}")),
            text.into(),
        ));
    }
    for (file, text) in texts {
        files::write_private(&file, &text)?;
        let read = files::read_if_exists(&file)?.map(Zeroizing::new);
        ensure!(
            read == Some(text),
            "{} differs from what was written to it",
            file.display()
        );
    }
    Ok(())
}

/// Removes shares that never took effect, and nothing that others have put beside them.
pub fn remove(request: &KeyRequest) -> Result<()> {
    let Ok(entries) = std::fs::read_dir(&request.out) else {
        return Ok(files::remove_file(&request.out)?);
    };
    for entry in entries
        .flatten()
        .filter(|it| it.file_name().to_string_lossy().starts_with("share-"))
    {
        files::remove_file(&entry.path())?;
    }
    let _ = std::fs::remove_dir(&request.out);
    Ok(())
}
