//! Owners, modes and labels of files that belong to a server.

use std::fs::{self, Metadata};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, lchown};
use std::path::Path;

use rustix::fs::{XattrFlags, lgetxattr, llistxattr, lsetxattr};
use rustix::io::Errno;

use super::{PrivateFile, Result, file_error};

/// The attribute with the `SELinux` label.
const LABEL: &str = "security.selinux";
/// Attributes that sign the contents of a file.
const SIGNATURES: [&str; 2] = ["security.ima", "security.evm"];
/// The size limit of an attribute, and of a list of names.
const MAX_BYTES: usize = 1 << 16;

/// Gives a new file the owner and the `SELinux` label of `model`; a directory with its contents.
///
/// A server that is not root could not use the files that root makes for it.
pub fn copy_owner(model: &Path, to: &Path) -> Result<()> {
    let owner = metadata(model)?;
    let label = read_attribute(model, LABEL).map_err(file_error("read the label of", model))?;
    let mut pending = vec![to.to_owned()];
    while let Some(path) = pending.pop() {
        let found = metadata(&path)?;
        // Any other user is the server's own, and cannot give a file away.
        if rustix::process::geteuid().is_root() {
            give_owner(&path, &found, &owner).map_err(file_error("change the owner of", &path))?;
        }
        if let Some(label) = &label {
            write_attribute(&path, LABEL, label).map_err(file_error("label", &path))?;
        }
        if found.is_dir() {
            for entry in fs::read_dir(&path).map_err(file_error("list", &path))? {
                pending.push(entry.map_err(file_error("list", &path))?.path());
            }
        }
    }
    Ok(())
}

/// Replaces the contents of a file at once. Its owner, mode, ACLs and labels stay.
pub fn replace_content(path: &Path, content: &[u8]) -> Result<()> {
    prepare_content(path, content)?.publish()
}

/// Writes the file that [`replace_content`] puts in place of `path`.
pub fn prepare_content(path: &Path, content: &[u8]) -> Result<PrivateFile> {
    // A symbolic link stays one.
    let path = &path.canonicalize().map_err(file_error("resolve", path))?;
    let mut file = PrivateFile::create(path)?;
    let written = file.write_all(content).and_then(|()| file.flush());
    let copied = written.and_then(|()| copy_access(path, file.path()));
    copied.map_err(file_error("write", path))?;
    Ok(file)
}

/// Gives a file or directory the owner, mode, ACLs and labels of `model`.
pub fn copy_access(model: &Path, to: &Path) -> io::Result<()> {
    let wanted = model.symlink_metadata()?;
    give_owner(to, &to.symlink_metadata()?, &wanted)?;
    fs::set_permissions(to, wanted.permissions())?;
    for name in list_attributes(model)? {
        if let Some(value) = read_attribute(model, &name)? {
            write_attribute(to, &name, &value)?;
        }
    }
    Ok(())
}

fn metadata(path: &Path) -> Result<Metadata> {
    path.symlink_metadata().map_err(file_error("examine", path))
}

fn give_owner(path: &Path, found: &Metadata, owner: &Metadata) -> io::Result<()> {
    if (found.uid(), found.gid()) == (owner.uid(), owner.gid()) {
        return Ok(());
    }
    lchown(path, Some(owner.uid()), Some(owner.gid()))
}

/// Returns the names of a file's attributes, but for [`SIGNATURES`].
fn list_attributes(path: &Path) -> io::Result<Vec<String>> {
    let mut names = vec![0; MAX_BYTES];
    let length = match llistxattr(path, &mut names[..]) {
        Err(Errno::NOTSUP) => 0,
        length => length?,
    };
    let names = names[..length].split(|byte| *byte == 0);
    let names = names.map(|name| String::from_utf8_lossy(name).into_owned());
    let is_copied = |name: &String| !name.is_empty() && !SIGNATURES.contains(&name.as_str());
    Ok(names.filter(is_copied).collect())
}

/// Reads an attribute; `None` if the file or its file system has none.
fn read_attribute(path: &Path, name: &str) -> io::Result<Option<Vec<u8>>> {
    let mut value = vec![0; MAX_BYTES];
    match lgetxattr(path, name, &mut value[..]) {
        Ok(length) => Ok(Some(value[..length].to_vec())),
        Err(Errno::NODATA | Errno::NOTSUP) => Ok(None),
        #[cfg(target_os = "macos")]
        Err(Errno::NOATTR) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn write_attribute(path: &Path, name: &str, value: &[u8]) -> io::Result<()> {
    if read_attribute(path, name)?.as_deref() == Some(value) {
        return Ok(());
    }
    Ok(lsetxattr(path, name, value, XattrFlags::empty())?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    #[test]
    fn replaced_file_keeps_mode_attributes_and_links() {
        let directory = tempfile::tempdir().unwrap();
        let [path, link] = ["bao.hcl", "link.hcl"].map(|name| directory.path().join(name));
        fs::write(&path, "old").unwrap();
        symlink(&path, &link).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        // Some file systems have no attributes.
        let has_attributes = write_attribute(&path, "user.note", b"kept").is_ok();
        replace_content(&link, b"new").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert!(link.is_symlink());
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o640);
        if has_attributes {
            let note = read_attribute(&path, "user.note").unwrap();
            assert_eq!(note.as_deref(), Some(&b"kept"[..]));
        }
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 2);
    }
}
