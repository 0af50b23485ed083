//! Shells beside the members' data.
//!
//! Commands run in the server's own container if that has the programs they need, and otherwise in
//! a helper pod that mounts the same volume on the same node.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, PoisonError};

use k8s_openapi::api::core::v1::{PersistentVolumeClaim, Pod};
use kube::ResourceExt;
use kube::api::DeleteParams;

use super::helper_pod::{self, RunningContainer};
use crate::api::client::{Cluster, call, ignore_existing, ignore_missing};
use crate::api::exec::Shell;
use crate::api::labels::{MANAGED_BY, OURS, labels};
use crate::api::objects::DELETE_TIMEOUT;
use crate::api::wait::Observed;
use crate::pods::status::{START_TIMEOUT, await_pod, check_start};
use baoctl_core::journal::Armed;
use baoctl_core::model::name_wait;
use baoctl_platform::{Error, Result, SourceDirectory, bail, refused};

/// Programs that the scripts need beside a POSIX shell.
const PROGRAMS: [&str; 9] = [
    "tar",
    "sha256sum",
    "find",
    "xargs",
    "stat",
    "df",
    "dd",
    "head",
    "sync",
];
/// The advice where one of them is missing, as `tar` is in the UBI image.
pub(crate) const IMAGE_HINT: &str = "name an image that has them with --helper-image, for example OpenBao's Alpine image of the same version";
/// Shell functions for scripts that change a data directory.
pub(crate) const FUNCTIONS: &str = include_str!("scripts/functions.sh");

/// Settings for the whole run.
#[derive(Debug, Clone)]
pub struct Options {
    /// The image of helper pods; `None` for the server's own.
    pub helper_image: Option<String>,
    /// Creates no helper pod: for dry runs.
    pub observe_only: bool,
    /// The release, a label of helper pods.
    pub release: String,
    /// The volume claim template with the data.
    pub pvc_template: String,
    /// The PVC of the first member, if that volume is no template.
    pub existing_pvc: Option<String>,
    /// The data directory in the storage stanza.
    pub data: String,
}

/// Access to the members' volumes.
#[derive(Debug)]
pub(crate) struct VolumeAccess {
    cluster: Cluster,
    statefulset: String,
    options: Options,
    /// The directory in today's storage stanza.
    data: Mutex<String>,
    pub(super) source: SourceDirectory,
    /// Members' containers by identity; true for those with the programs.
    known: Mutex<HashMap<String, bool>>,
    /// The uids of pods whose server has answered.
    answered: Mutex<HashSet<String>>,
}

/// A member's data directory, with a shell that can read it.
#[derive(Debug, Clone)]
pub(crate) struct DataDirectory {
    /// The shell.
    pub shell: Shell,
    /// The directory's path in its container.
    pub path: String,
}

impl DataDirectory {
    /// Runs a script that changes the directory. Its first argument is the path.
    pub(crate) async fn change(
        &self,
        script: &str,
        args: &[&str],
        stdin: &[u8],
        _: &Armed,
    ) -> Result<()> {
        let script = [FUNCTIONS, script].concat();
        let args = [&[self.path.as_str()], args].concat();
        let changed = self.shell.run_with_input(&script, &args, stdin).await;
        changed.map(drop)
    }
}

impl VolumeAccess {
    /// Names the volumes. It makes no call yet.
    pub(crate) fn new(cluster: &Cluster, statefulset: &str, options: Options) -> Self {
        Self {
            cluster: cluster.clone(),
            statefulset: statefulset.to_owned(),
            data: Mutex::new(options.data.clone()),
            source: SourceDirectory::default(),
            options,
            known: Mutex::default(),
            answered: Mutex::default(),
        }
    }

    /// Returns the name of a member's helper pod.
    pub(crate) fn helper_name(member: &str) -> String {
        format!("baoctl-volume-{member}")
    }

    /// Opens a shell beside a member's data; `None` without a bound PVC.
    ///
    /// Creates a helper pod if the server's container cannot be used, except in a dry run. An
    /// existing one is used again.
    pub(crate) async fn open(&self, member: &str) -> Result<Option<DataDirectory>> {
        // Pods are large, and so is a future that holds some.
        Box::pin(self.open_shell(member, false)).await
    }

    /// Opens a shell like [`Self::open`], for the directory with the files of the source.
    pub(super) async fn open_source(&self, member: &str) -> Result<Option<DataDirectory>> {
        let (data, path) = (self.open(member).await?, self.source_path());
        Ok(data.map(|it| DataDirectory { path, ..it }))
    }

    /// Returns the directory of the storage stanza.
    pub(super) fn data_path(&self) -> String {
        self.data
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone()
    }

    /// Follows a storage stanza that names another directory on the same volume.
    pub(crate) fn set_data_path(&self, path: String) {
        *self.data.lock().unwrap_or_else(PoisonError::into_inner) = path;
    }

    /// Returns the directory with the files of the source.
    pub(super) fn source_path(&self) -> String {
        self.source
            .get()
            .map_or_else(|| self.data_path(), |it| it.display().to_string())
    }

    /// Opens a shell in the member's helper pod, which has a work directory.
    pub(crate) async fn open_in_helper(&self, member: &str) -> Result<Option<DataDirectory>> {
        Box::pin(self.open_shell(member, true)).await
    }

    pub(super) async fn open_shell(
        &self,
        member: &str,
        in_helper: bool,
    ) -> Result<Option<DataDirectory>> {
        let pvc = self.pvc(member);
        if !self.is_bound(&pvc).await? {
            return Ok(None);
        }
        let pod = self.cluster.find_pod(member).await?;
        let server = pod.as_ref().and_then(|it| self.find_server(it, &pvc));
        if !in_helper
            && let Some(server) = &server
            && self.has_programs(member, server).await?
        {
            return Ok(Some(self.directory(member, server)));
        }
        let node = pod.and_then(|pod| pod.spec?.node_name);
        if self.options.observe_only {
            if in_helper {
                // A run's helper pod is not used: it has the run's own copy of the store in it.
                let why = "a pebbledb store has to be converted in a helper pod";
                return Err(dry_run_error(member, why));
            }
            let why = if server.is_some() {
                describe_lack(member)
            } else {
                format!("pod {member} is not running")
            };
            return self.open_existing(member, &pvc, &why).await.map(Some);
        }
        let level = match &server {
            Some(server) => self.selinux_level(member, server).await?,
            None => None,
        };
        let created = self.create_helper(member, &pvc, node.as_deref(), level);
        created.await.map(Some)
    }

    /// Notes that the server of this pod answers.
    ///
    /// The kubelet reports that a second or more later, and clients would wait for a helper pod.
    pub(crate) fn note_answer(&self, pod: &Pod) {
        let mut answered = self.answered.lock().unwrap_or_else(PoisonError::into_inner);
        answered.extend(pod.uid());
    }

    /// Returns the container of a member's server, if it runs.
    fn find_server(&self, pod: &Pod, pvc: &str) -> Option<RunningContainer> {
        let answered = self.answered.lock().unwrap_or_else(PoisonError::into_inner);
        let unreported = helper_pod::unreported_container_with(pod, pvc);
        let unreported = unreported.filter(|_| pod.uid().is_some_and(|it| answered.contains(&it)));
        helper_pod::container_with(pod, pvc).or(unreported)
    }

    /// Removes a member's helper pod, if there is one, and waits until it is gone.
    pub(crate) async fn remove_helper(&self, member: &str) -> Result<()> {
        let name = Self::helper_name(member);
        let Some(found) = self.cluster.find(&name).await? else {
            return Ok(());
        };
        self.check_owner(&found, &name, &self.pvc(member))?;
        self.delete(&found).await
    }

    /// Runs `pod` as the member's helper pod; returns its node.
    ///
    /// An existing one is used if it is such a pod. One that does not start is removed.
    pub(crate) async fn run_helper(&self, member: &str, pod: &Pod) -> Result<String> {
        let (name, pvc) = (Self::helper_name(member), self.pvc(member));
        let existing: Option<Pod> = self.cluster.find(&name).await?;
        let is_usable = existing.is_some_and(|it| {
            it.metadata.labels == pod.metadata.labels && helper_pod::is_usable(&it, None)
        });
        if !is_usable {
            self.remove_helper(member).await?;
            ignore_existing(self.create(pod, false).await)?;
        }
        if let Err(why) = self.await_container(&name, &pvc).await? {
            self.remove_helper(member).await?;
            bail!(
                "{member} would not start during the outage: the test pod {name} with its volumes and image did not start: {why}"
            );
        }
        let started: Option<Pod> = self.cluster.find(&name).await?;
        let node = started.and_then(|pod| pod.spec?.node_name);
        node.ok_or_else(|| self.helper_error(&name, "it was deleted"))
    }

    /// Creates a pod that mounts a PVC, and opens a shell in it.
    pub(super) async fn open_pod(&self, pod: &Pod, pvc: &str) -> Result<Shell> {
        let name = pod.name_any();
        ignore_existing(self.create(pod, false).await)?;
        let container = self.await_container(&name, pvc).await?;
        let container = container.map_err(|why| self.helper_error(&name, &why))?;
        Ok(Shell::new(&self.cluster, &name, &container.name))
    }

    /// Returns the PVC with the data, if all members would share it.
    pub(crate) fn existing_pvc(&self) -> Option<&str> {
        self.options.existing_pvc.as_deref()
    }

    /// Returns the name of a member's PVC.
    ///
    /// An existing one is that of the first member alone: the files of others are moved and removed.
    pub(crate) fn pvc(&self, member: &str) -> String {
        match self.existing_pvc() {
            Some(pvc) if member == format!("{}-0", self.statefulset) => pvc.to_owned(),
            _ => format!("{}-{member}", self.options.pvc_template),
        }
    }

    /// Returns the UID of a member's PVC.
    pub(crate) async fn uid(&self, member: &str) -> Result<String> {
        let name = self.pvc(member);
        let pvc: Option<PersistentVolumeClaim> = self.cluster.find(&name).await?;
        let uid = pvc.and_then(|pvc| pvc.metadata.uid);
        uid.ok_or_else(|| {
            refused!(
                "PVC {name} does not exist in namespace {}. If the release is new, start it first. If it had data, do not start it: \
                 recover the PersistentVolume first",
                self.cluster.namespace()
            )
        })
    }

    async fn is_bound(&self, pvc: &str) -> Result<bool> {
        let found: Option<PersistentVolumeClaim> = self.cluster.find(pvc).await?;
        let phase = found.and_then(|found| found.status?.phase);
        match phase.as_deref() {
            None | Some("Pending") => Ok(false),
            Some("Bound") => Ok(true),
            Some(phase) => Err(refused!(
                "PVC {pvc} is {phase}: its volume is gone; see `{} describe pvc {pvc}`",
                self.cluster.kubectl()
            )),
        }
    }

    fn directory(&self, pod: &str, container: &RunningContainer) -> DataDirectory {
        DataDirectory {
            shell: Shell::new(&self.cluster, pod, &container.name),
            path: self.data_path(),
        }
    }

    /// True if the container has the programs that the scripts need. It is asked once.
    async fn has_programs(&self, pod: &str, server: &RunningContainer) -> Result<bool> {
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let has = known().get(&server.identity).copied();
        if let Some(has) = has {
            return Ok(has);
        }
        let shell = Shell::new(&self.cluster, pod, &server.name);
        let has = shell.has_programs(&PROGRAMS).await?;
        known().insert(server.identity.clone(), has);
        Ok(has)
    }

    /// Uses a helper pod that an earlier run left: a dry run creates none.
    async fn open_existing(&self, member: &str, pvc: &str, why: &str) -> Result<DataDirectory> {
        let name = Self::helper_name(member);
        if let Some(found) = self.cluster.find(&name).await?
            && self.check_owner(&found, &name, pvc).is_ok()
            && let Some(container) = helper_pod::container_with(&found, pvc)
        {
            return Ok(self.directory(&name, &container));
        }
        Err(dry_run_error(member, why))
    }

    /// Returns the level in a container's `SELinux` label, if there is one.
    ///
    /// A pod beside it needs the same level. If not, the runtime labels the volume again for that
    /// pod, and the server can no longer read its own files.
    async fn selinux_level(&self, pod: &str, server: &RunningContainer) -> Result<Option<String>> {
        const LABEL: &str = "read -r it 2>/dev/null </proc/self/attr/current; printf %s \"$it\"";
        let shell = Shell::new(&self.cluster, pod, &server.name);
        // Without a shell there is no output.
        let (_, label) = shell.run_to_exit(LABEL, &[], b"").await?;
        Ok(helper_pod::level_of(&String::from_utf8_lossy(&label)))
    }

    async fn create_helper(
        &self,
        member: &str,
        pvc: &str,
        node: Option<&str>,
        level: Option<String>,
    ) -> Result<DataDirectory> {
        let name = Self::helper_name(member);
        let mut tries = 0;
        loop {
            if let Some(found) = self.cluster.find(&name).await? {
                self.check_owner(&found, &name, pvc)?;
                if helper_pod::is_usable(&found, node) {
                    break;
                }
                self.delete(&found).await?;
            }
            let mut pod = self.build_helper(member, node).await?;
            helper_pod::set_selinux_level(&mut pod, level.as_deref());
            match self.create(&pod, false).await {
                Ok(()) => break,
                // Created meanwhile, or by a call whose answer was lost: it is checked like any
                // other.
                Err(error) if error.status() == Some(409) && tries < 3 => tries += 1,
                Err(error) => return Err(error),
            }
        }
        let container = self.await_container(&name, pvc).await?;
        let container = container.map_err(|why| self.helper_error(&name, &why))?;
        if !self.is_image_tested() && !self.has_programs(&name, &container).await? {
            // Otherwise a command with another image would use it again.
            self.remove_helper(member).await?;
            bail!("{}: {IMAGE_HINT}", describe_lack(&name));
        }
        Ok(self.directory(&name, &container))
    }

    /// True if a container with the image of helper pods had the programs.
    fn is_image_tested(&self) -> bool {
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        self.options.helper_image.is_none() && known.values().any(|has| *has)
    }

    /// Describes what a running member's image lacks, if helper pods would have that image too.
    pub(crate) async fn find_missing_programs(&self, member: &str) -> Result<Option<String>> {
        let pod = self.cluster.find_pod(member).await?;
        let server = pod.and_then(|pod| helper_pod::container_with(&pod, &self.pvc(member)));
        let Some(server) = server.filter(|_| self.options.helper_image.is_none()) else {
            return Ok(None);
        };
        Ok((!self.has_programs(member, &server).await?).then(|| describe_lack(member)))
    }

    async fn build_helper(&self, member: &str, node: Option<&str>) -> Result<Pod> {
        let set = self.cluster.workload(&self.statefulset).await?;
        let mut pod = helper_pod::build(
            &set.spec.unwrap_or_default().template,
            &Self::helper_name(member),
            &self.options.pvc_template,
            &self.pvc(member),
            node,
            self.options.helper_image.as_deref(),
        )?;
        pod.metadata.labels = Some(labels(&self.options.release));
        Ok(pod)
    }

    /// Finds out by a dry run whether the namespace accepts the member's helper pod.
    pub(crate) async fn try_helper(&self, member: &str) -> Result<()> {
        self.try_pod(self.build_helper(member, None).await?).await
    }

    /// Finds out by a dry run whether the namespace accepts a pod.
    pub(crate) async fn try_pod(&self, mut pod: Pod) -> Result<()> {
        // One with its name may exist.
        pod.metadata.name = Some(format!("{}-try", pod.name_any()));
        self.create(&pod, true).await
    }

    /// Creates a helper pod, or tries that.
    async fn create(&self, pod: &Pod, dry_run: bool) -> Result<()> {
        self.cluster
            .create_pod(pod, &self.statefulset, dry_run)
            .await
    }

    /// Waits for the pod's container to run; the inner error says why it does not.
    async fn await_container(&self, name: &str, pvc: &str) -> Result<Observed<RunningContainer>> {
        let observe = |pod| async move {
            let state = check_start(&pod)?;
            helper_pod::container_with(&pod, pvc).ok_or(state)
        };
        let started = await_pod(&self.cluster, name, START_TIMEOUT, observe);
        let started = name_wait(format!("helper pod {name} to start"), started).await?;
        Ok(started.map_err(|fault| fault.to_string()))
    }

    fn helper_error(&self, name: &str, why: &str) -> Error {
        refused!(
            "helper pod {name} did not start: {why}; see `{} describe pod {name}`. If \
             its image is the reason, name one with a shell, tar and sha256sum with --helper-image",
            self.cluster.kubectl()
        )
    }

    /// Refuses a pod that baoctl did not create.
    fn check_owner(&self, pod: &Pod, name: &str, pvc: &str) -> Result<()> {
        if helper_pod::is_helper(pod, pvc) {
            return Ok(());
        }
        Err(refused!(
            "pod {name} in namespace {} was not created by baoctl (it lacks the label {MANAGED_BY}={OURS} or PVC {pvc}); remove or \
             rename it",
            self.cluster.namespace()
        ))
    }

    async fn delete(&self, pod: &Pod) -> Result<()> {
        let (pods, name) = (self.cluster.api::<Pod>(), &pod.name_any());
        // No script has run in a pod that no kubelet has taken, and a dead node never confirms its end.
        let is_taken = pod.status.iter().any(|it| it.start_time.is_some());
        let params = DeleteParams::default().grace_period(is_taken.into());
        let doing = format!("deleting helper pod {name}");
        ignore_missing(call(&doing, pods.delete(name, &params)).await)?;
        if self.cluster.await_gone::<Pod>(name, DELETE_TIMEOUT).await? {
            return Ok(());
        }
        Err(Error::Cluster {
            doing,
            why: format!(
                "it still exists after {} s; is its node gone? See `{} get pod {name} -o wide`",
                DELETE_TIMEOUT.as_secs(),
                self.cluster.kubectl()
            ),
            status: None,
        })
    }
}

fn describe_lack(pod: &str) -> String {
    let programs = PROGRAMS.join(", ");
    format!("the image of pod {pod} has no shell with {programs}")
}

fn dry_run_error(member: &str, why: &str) -> Error {
    Error::NotInDryRun(format!(
        "cannot read the volume of {member}: {why}, and this command creates no helper pod. `baoctl repair` creates one. So does \
         a migration with `--until backup`, which checks everything and seals nothing"
    ))
}
