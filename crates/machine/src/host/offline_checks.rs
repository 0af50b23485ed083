//! Checks that the next server finds the volume, and the files in it that are no entries.

use std::fs;
use std::path::{Path, PathBuf};

use super::configuration::Configuration;
use super::container::is_generated;
use super::installation::Installation;
use crate::local::{fence, names};
use baoctl_core::model::Finding;
use baoctl_platform::Result;

pub(super) fn inspect(installation: &Installation) -> Result<Vec<Finding>> {
    let config = Configuration::read(installation)?;
    let data = installation.locate_data(&config.parsed.path)?;
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let volume = check_volume(&mounts, &data.canonicalize().unwrap_or(data.clone()));
    let files = check_other_files(installation, &config, &data)?;
    Ok(volume.into_iter().chain(files).collect())
}

/// Finds data in a volume whose name the engine has made up. `mounts` is the text of `mountinfo`.
fn check_volume(mounts: &str, data: &Path) -> Option<Finding> {
    let parse = |line: &str| {
        let mut fields = line.split(' ').skip(3).map(|it| it.replace("\\040", " "));
        Some((fields.next()?, PathBuf::from(fields.next()?)))
    };
    let around = mounts
        .lines()
        .filter_map(parse)
        .filter(|it| data.starts_with(&it.1));
    let (root, point) = around.max_by_key(|it| it.1.as_os_str().len())?;
    let name = root.strip_suffix("/_data")?.rsplit('/').next();
    let (name, point) = (name.filter(|it| is_generated(it))?, point.display());
    Some(Finding::warn(
        "host-anonymous-volume",
        format!(
            "the data is in the anonymous volume {name}: a new container, for example of OpenBao 2.7, would start \
             without it"
        ),
        format!(
            "stop the server, and copy the data to a named volume: `docker run --rm --user 0 --entrypoint cp --volume \
             {name}:/from --volume openbao-data:/to IMAGE -a /from/. /to`. Mount openbao-data at {point}, and repeat \
             the command"
        ),
    ))
}

/// Refuses a file that would move behind the fence with the entries: the server may use it.
fn check_other_files(
    installation: &Installation,
    config: &Configuration,
    data: &Path,
) -> Result<Option<Finding>> {
    let moving = fence::list_moving(data)?;
    let body = config.merge_all()?;
    let named = body.list_settings().into_iter().map(|it| it.1);
    let named = named.map(|it| it.strip_prefix("file://").unwrap_or(it));
    let mut named = named
        .filter(|it| it.contains('/'))
        .map(|it| installation.resolve(it));
    let mut found = named.find(|it| moving.iter().any(|top| it.starts_with(top)));
    // A return by hand may have left some files of the fence.
    let mut pending = Vec::from_iter(moving.into_iter().filter(|it| it.is_dir()));
    while found.is_none()
        && let Some(directory) = pending.pop().filter(|_| !fence::is_raised(data))
    {
        for name in names(&directory)? {
            let path = directory.join(&name);
            if path.is_dir() {
                pending.push(path);
            } else if !name.starts_with(['_', '.']) {
                found = Some(path);
            }
        }
    }
    Ok(found.map(|file| {
        Finding::fail(
            "host-files-among-entries",
            format!(
                "{} is no entry, but lies in a directory that moves into file-aside: the server would not find it",
                file.display()
            ),
            format!(
                "move it out of that directory, and change the configuration if that names it. A log in {} can stay, \
                 once its file exists",
                data.join("audit").display()
            ),
        )
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_generated_name_of_the_volume_with_the_data_is_found() {
        let name = "0a".repeat(32);
        let find = |volume: &str, data: &str| {
            let mounts = format!(
                "1 0 0:1 / / rw - overlay overlay rw\n\
                 2 1 8:1 /var/lib/docker/volumes/{name}/_data /openbao/logs rw - ext4 /dev/sda1 rw\n\
                 3 1 8:1 /var/lib/docker/volumes/{volume}/_data /openbao/file rw - ext4 /dev/sda1 rw\n"
            );
            check_volume(&mounts, Path::new(data))
        };
        let found = find(&name, "/openbao/file/data").unwrap();
        assert!(found.hint.contains(&format!("{name}:/from")));
        assert!(find("openbao-data", "/openbao/file").is_none());
        assert!(find(&name, "/data").is_none());
    }
}
