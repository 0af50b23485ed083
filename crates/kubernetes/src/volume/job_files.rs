//! Files on the PVC of a Job, read and written in a helper pod.

use std::path::Path;
use std::time::Duration;

use k8s_openapi::api::core::v1::{Pod, PodTemplateSpec};
use tokio::io::{AsyncWriteExt, BufWriter};

use super::access::VolumeAccess;
use super::helper_pod;
use crate::KubernetesPlatform;
use crate::api::exec::Shell;
use crate::api::labels::labels;
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, Unit};
use baoctl_platform::{Result, bail};

/// Prints the largest file that was written in so many minutes: a checksum may be beside it.
const FIND_FILE: &str = r#"find "$1" -type f -size +0 -mmin "-$2" -exec ls -S {} + | head -n 1"#;
/// Prints the newest such file that is too large for a checksum, and nothing if there is none.
const FIND_RECENT: &str = r#"find "$1" -type f -size +2 -mmin "-$2" -exec ls -t {} + | head -n 1"#;
const FIND_NEWEST: &str = r#"ls -t "$1"/scheduled-*.snap | grep -F -m 1 -e "$2" ||
    { echo "no such snapshot; the PVC has:" $(ls -t "$1" | head -n 30) >&2; exit 1; }"#;
const REPLACE_FILE: &str = r#"cd "$1" && echo "$3" >"$2.new" && sync && mv "$2.new" "$2""#;
const PROGRAMS: [&str; 4] = ["find", "ls", "head", "cat"];

/// A file on a Job's PVC.
pub(crate) enum JobFile<'a> {
    /// The largest one that is not older.
    Within(Duration),
    /// The newest one that is not older, if there is one. Otherwise its path is empty.
    NewestWithin(Duration),
    /// The newest scheduled snapshot with this text in its name.
    Newest(&'a str),
}

impl KubernetesPlatform {
    /// Returns the name of the helper pod beside a Job's PVC.
    pub(crate) fn job_helper_name(&self) -> String {
        VolumeAccess::helper_name(&format!("{}-backup", self.layout.set))
    }

    /// Copies a file that a Job wrote; returns its path in the Job's pods.
    ///
    /// `target` is the volume in the Job's template, and its PVC.
    pub(crate) async fn fetch_job_file(
        &self,
        template: PodTemplateSpec,
        target: &(String, String),
        wanted: JobFile<'_>,
        to: &Path,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<String> {
        let (shell, directory) = self.open_job_volume(template, target, true, armed).await?;
        let fetched = fetch_file(&shell, &directory, wanted, to, meter).await;
        self.discard_job_helper(armed).await.and(fetched)
    }

    /// Replaces a small file on a Job's PVC. Its text is no secret.
    pub(crate) async fn write_job_file(
        &self,
        template: PodTemplateSpec,
        target: &(String, String),
        name: &str,
        text: &str,
        armed: &Armed,
    ) -> Result<()> {
        let (shell, directory) = self.open_job_volume(template, target, false, armed).await?;
        let written = shell.run(REPLACE_FILE, &[&directory, name, text]).await;
        self.discard_job_helper(armed).await?;
        written.map(drop)
    }

    /// Starts the helper pod, and returns a shell in it with the directory of the volume.
    async fn open_job_volume(
        &self,
        template: PodTemplateSpec,
        target: &(String, String),
        is_read_only: bool,
        armed: &Armed,
    ) -> Result<(Shell, String)> {
        let (name, image) = (self.job_helper_name(), self.options.helper_image.as_deref());
        let (mut pod, directory) = build(template, &name, target, image, is_read_only)?;
        pod.metadata.labels = Some(labels(&self.options.release));
        // One of a killed run may have another PVC.
        self.discard_job_helper(armed).await?;
        let shell = self.volumes.open_pod(&pod, &target.1).await;
        if shell.is_err() {
            self.discard_job_helper(armed).await?;
        }
        Ok((shell?, directory))
    }

    async fn discard_job_helper(&self, armed: &Armed) -> Result<()> {
        let name = self.job_helper_name();
        self.cluster.discard::<Pod>(&name, 1, armed).await?;
        Ok(())
    }
}

/// Builds a helper pod that runs as the Job's own pods. Returns it with the directory of the volume.
fn build(
    mut template: PodTemplateSpec,
    name: &str,
    (volume, pvc): &(String, String),
    image: Option<&str>,
    is_read_only: bool,
) -> Result<(Pod, String)> {
    if let Some(pod) = &mut template.spec {
        let first = pod.init_containers.take();
        pod.containers.extend(first.into_iter().flatten());
    }
    let mut pod = helper_pod::build(&template, name, volume, pvc, None, image)?;
    let containers = pod.spec.iter_mut().flat_map(|it| &mut it.containers);
    let mounts = containers.flat_map(|it| it.volume_mounts.iter_mut().flatten());
    let mut directory = String::new();
    for mount in mounts.filter(|it| it.name == *volume) {
        mount.read_only = Some(is_read_only);
        directory.clone_from(&mount.mount_path);
    }
    Ok((pod, directory))
}

async fn fetch_file(
    shell: &Shell,
    directory: &str,
    wanted: JobFile<'_>,
    to: &Path,
    meter: &dyn Meter,
) -> Result<String> {
    if !shell.has_programs(&PROGRAMS).await? {
        bail!(
            "the image of its Job lacks one of {}; name another with --helper-image",
            PROGRAMS.join(", ")
        );
    }
    // The clocks of this machine and of the node are not compared.
    let (script, argument) = match wanted {
        JobFile::Within(age) => (FIND_FILE, (age.as_secs() / 60 + 1).to_string()),
        JobFile::NewestWithin(age) => (FIND_RECENT, (age.as_secs() / 60 + 1).to_string()),
        JobFile::Newest(text) => (FIND_NEWEST, text.to_owned()),
    };
    let found = shell.run(script, &[directory, &argument]).await?;
    let found = String::from_utf8_lossy(&found);
    let found = found.trim_end_matches('\n');
    if found.is_empty() && script == FIND_RECENT {
        return Ok(String::new());
    } else if found.is_empty() {
        bail!("its Job completed, but wrote no file to {directory} on its PVC");
    }
    copy_output(shell, r#"cat "$1""#, found, to, meter).await?;
    Ok(found.to_owned())
}

/// Saves what a script prints of `path` as a private file.
pub(super) async fn copy_output(
    shell: &Shell,
    script: &str,
    path: &str,
    to: &Path,
    meter: &dyn Meter,
) -> Result<()> {
    let file = PrivateFile::create(to)?;
    let mut out = BufWriter::with_capacity(1 << 20, file.async_writer()?);
    let mut on_bytes = |piece: &[u8]| meter.advance(Unit::Bytes, piece.len() as u64);
    let exit = shell
        .stream(script, &[path], b"", &mut out, &mut on_bytes)
        .await?;
    shell.check_exit(&exit)?;
    out.flush().await.map_err(file_error("write", to))?;
    Ok(file.publish()?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn helper_pod_reads_the_volume_as_the_user_who_wrote_it() {
        let template = serde_json::from_value(json!({"spec": {
            "securityContext": {"runAsUser": 70},
            "initContainers": [{"name": "save", "image": "openbao:2.6.2", "command": ["sh", "-c", "x"],
                "volumeMounts": [{"name": "backup", "mountPath": "/backup"}]}],
            "containers": [{"name": "notify", "image": "curl"}],
        }}))
        .unwrap();
        let target = ("backup".to_owned(), "vault-backup".to_owned());
        let (pod, directory) = build(template, "it", &target, None, true).unwrap();
        assert_eq!(directory, "/backup");
        let spec = serde_json::to_value(pod).unwrap()["spec"].clone();
        assert_eq!(spec["securityContext"]["runAsUser"], 70);
        let container = &spec["containers"][0];
        assert_eq!(container["image"], "openbao:2.6.2");
        assert_eq!(container["command"][0], "sleep");
        assert_eq!(
            container["volumeMounts"][0],
            json!({"name": "backup", "mountPath": "/backup", "readOnly": true})
        );
    }

    #[test]
    fn largest_new_file_is_found() {
        let directory = tempfile::tempdir().unwrap();
        let write = |name: &str, bytes: usize| {
            std::fs::write(directory.path().join(name), vec![b'x'; bytes]).unwrap();
        };
        let find = || {
            let command =
                crate::api::exec::command(FIND_FILE, &[directory.path().to_str().unwrap(), "2"]);
            let output = std::process::Command::new(&command[0])
                .args(&command[1..])
                .output()
                .unwrap();
            let text = String::from_utf8(output.stdout).unwrap();
            text.lines().next().unwrap_or_default().to_owned()
        };
        write("empty", 0);
        assert_eq!(find(), "");
        for (name, bytes) in [("last night", 9000), ("new snapshot", 900), ("sha256", 64)] {
            write(name, bytes);
        }
        let hour = std::time::SystemTime::now() - Duration::from_hours(1);
        let old = std::fs::File::options()
            .append(true)
            .open(directory.path().join("last night"));
        old.unwrap().set_modified(hour).unwrap();
        assert!(find().ends_with("/new snapshot"), "{}", find());
    }
}
