//! Flags that name the server, and how it is opened.

mod host;
mod runs;

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Once};

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};

use crate::session::ChainRun;
use crate::session::{
    Chain, Choice, CommandError, Exit, OpenTarget, OrExit, Result, TargetFlags, blocks_new_run,
    join_flags,
};
use baoctl_actions::operation::RunKind;
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::LeftBehind;
use baoctl_checks::context::RunInputs;
use baoctl_core::files::FileError;
use baoctl_core::journal::State;
use baoctl_core::model::quote;
use baoctl_kubernetes::{Cluster, DriverKind, KubernetesPlatform};
use baoctl_machine::local::LocalPlatform;
use baoctl_platform::Platform;

/// Kind of platform that the server runs on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum PlatformKind {
    /// A release on a Kubernetes cluster.
    Kubernetes,
    /// The server of this machine: a systemd unit or a container.
    Host,
    /// `bao` processes of a rehearsal on this machine.
    Local,
}

/// Heading of the flags that only matter to commands that change a release, or try to.
pub(super) const RELEASE: &str = "Release (resumed runs keep these flags)";

/// Flags that name the server. Its run is found by its journal.
#[derive(Debug, Clone, Args)]
pub struct TargetArgs {
    /// Platform of the server [default: the one that the other flags are for, else local]
    #[arg(long, value_enum, help_heading = "Target")]
    pub platform: Option<PlatformKind>,
    /// Systemd unit that runs the server [default with --platform host: the only server of this machine]
    #[arg(long, value_name = "NAME", help_heading = "Target")]
    pub unit: Option<String>,
    /// Container of Podman or Docker that runs the server
    #[arg(
        long,
        value_name = "NAME",
        help_heading = "Target",
        conflicts_with = "unit"
    )]
    pub container: Option<String>,
    /// Configuration file or directory of a server that is stopped, as for `bao server -config`. baoctl then needs no root,
    /// systemd or container engine: run it where the data is, as the server's user
    #[arg(
        long,
        value_name = "PATH",
        help_heading = "Target",
        conflicts_with_all = ["platform", "unit", "container", "host", "context", "namespace", "kubeconfig"]
    )]
    pub config: Vec<PathBuf>,
    /// Machines to reach by `ssh`, for one cluster: the server of the first has the data, the others join it. Keys and
    /// --seal are read here; all other paths are those of the machines
    #[arg(
        long,
        value_name = "USER@HOST,…",
        value_delimiter = ',',
        help_heading = "Target",
        conflicts_with_all = ["context", "namespace", "kubeconfig"]
    )]
    pub host: Vec<String>,
    /// Context of the kubeconfig; on Kubernetes there is no default
    #[arg(long, value_name = "NAME", help_heading = "Target")]
    pub context: Option<String>,
    /// Namespace of the release; on Kubernetes there is no default
    #[arg(short, long, value_name = "NAME", help_heading = "Target")]
    pub namespace: Option<String>,
    /// Release, as `helm list` names it. Without Helm: the label app.kubernetes.io/instance, or the name of the StatefulSet
    /// [default: openbao]
    #[arg(long, value_name = "NAME", help_heading = "Target")]
    pub release: Option<String>,
    /// Kubeconfig [default: $KUBECONFIG, then ~/.kube/config]
    #[arg(long, value_name = "FILE", help_heading = "Target")]
    pub kubeconfig: Option<PathBuf>,
    /// Driver that changes the release: helm (the one on the PATH, or `$BAOCTL_HELM`), flux (helm, for a release of Flux),
    /// manifests (server-side apply), or manual (you change it while the run waits) [default: the one that fits the release]
    #[arg(long, help_heading = RELEASE, hide_possible_values = true, value_parser = driver_parser())]
    pub driver: Option<DriverKind>,
    /// With --driver manifests: take over fields that other managers own, such as kubectl
    #[arg(long, help_heading = RELEASE)]
    pub force_conflicts: bool,
    /// Chart of a Helm release, needed only if it has subcharts: REPO/NAME, oci://… or a directory with the installed version
    /// [default: the chart that `helm` keeps with the release]
    #[arg(long, value_name = "CHART", help_heading = RELEASE)]
    pub chart: Option<String>,
    /// With --driver helm or flux: your own values for the switch to Raft, instead of generated ones. Other values stay
    #[arg(long, value_name = "FILE", help_heading = RELEASE)]
    pub values: Option<PathBuf>,
    /// Image with sh, tar and sha256sum, if the server's image lacks them
    #[arg(long, value_name = "IMAGE", help_heading = RELEASE)]
    pub helper_image: Option<String>,
    /// Secret with the unseal keys and a token, used if no other flag names keys. A hook that unseals the server may read it
    /// too [default: openbao-unseal]
    #[arg(long, value_name = "NAME[:FIELD]", help_heading = "Keys")]
    pub unseal_secret: Option<String>,
    /// Directory for the run's files, and for local servers [default: baoctl-local; on Kubernetes
    /// `$XDG_STATE_HOME/baoctl/CONTEXT/NAMESPACE/RELEASE`; on a host /var/lib/baoctl/NAME; with --config `.baoctl` in the data directory]
    #[arg(long, value_name = "DIR", help_heading = "Target")]
    pub work_dir: Option<PathBuf>,
    /// Journal of the run, if it was moved
    #[arg(long, value_name = "FILE", help_heading = "Target")]
    pub journal: Option<PathBuf>,
    /// Release of the HashiCorp Vault whose data moves to the target.
    #[arg(skip)]
    pub vault: Option<String>,
    /// True if a host's configuration that was set back to its old storage only causes a warning.
    #[arg(skip)]
    pub(super) accepts_set_back: bool,
    /// True if the command itself reports such a configuration.
    #[arg(skip)]
    pub(super) judges_set_back: bool,
    /// The run that the command acts on.
    #[arg(skip)]
    pub(super) choice: Choice,
    /// The unit that a search of this machine has found. A search takes half a second.
    #[arg(skip)]
    found_unit: std::sync::OnceLock<String>,
}

pub(super) const DEFAULT_RELEASE: &str = "openbao";
const DEFAULT_UNSEAL_SECRET: &str = "openbao-unseal";
pub(super) const DEFAULT_LOCAL: &str = "baoctl-local";
/// The members of a release that no run has moved.
pub(super) const DEFAULT_VOTERS: u32 = 3;

impl TargetArgs {
    /// Returns the platform that the flags name.
    pub(super) fn kind(&self) -> PlatformKind {
        let names_cluster =
            self.context.is_some() || self.namespace.is_some() || self.kubeconfig.is_some();
        match self.platform {
            Some(named) => named,
            None if names_cluster => PlatformKind::Kubernetes,
            None if self.unit.is_some() || self.container.is_some() || !self.config.is_empty() => {
                PlatformKind::Host
            }
            None => PlatformKind::Local,
        }
    }

    /// Returns the named runbook, or that of a migration on a host.
    pub(super) fn runbook<'name>(
        &self,
        kind: RunKind,
        named: Option<&'name str>,
    ) -> Option<&'name str> {
        named.or(match (self.kind(), kind) {
            (PlatformKind::Host, RunKind::Migrate) => Some("migrate-host"),
            (PlatformKind::Host, RunKind::Restore) => Some("restore-host"),
            _ => None,
        })
    }

    /// Returns the run directory and the flags of the target, without connecting to it.
    pub(super) fn find_run_dir(&self) -> Result<(PathBuf, TargetFlags)> {
        if let Some((target, _)) = self.open_machine(None, true, true)? {
            return Ok((target.platform.run_dir().to_owned(), target.flags));
        }
        Ok((self.run_dir()?, self.cluster_flags()?))
    }

    /// Returns the run directory, if the target has one. Local servers are not opened for it.
    pub(super) fn locate_runs(&self) -> Option<PathBuf> {
        if self.kind() == PlatformKind::Local {
            let work_dir = self.work_dir.as_deref();
            return Some(work_dir.unwrap_or(Path::new(DEFAULT_LOCAL)).join("run"));
        }
        self.find_run_dir().ok().map(|it| it.0)
    }

    /// Opens the target. With `observe_only` nothing is created there, not even a helper pod.
    ///
    /// Omitted flags are as they were when a run started that must end before another one. A refused
    /// attempt leaves none behind. A new run has the members of its runbook.
    pub(super) async fn open(
        &self,
        observe_only: bool,
        new: Option<&Loaded>,
    ) -> Result<OpenTarget> {
        let voters = new.map(|it| it.runbook.replicas);
        let (target, _) = self.open_with(observe_only, blocks_new_run, voters).await?;
        Ok(target)
    }

    /// Opens the target of a run. Omitted flags are as they were when it started, if it is `wanted`.
    pub(super) async fn open_run(
        &self,
        observe_only: bool,
        wanted: impl Fn(&State) -> bool,
    ) -> Result<(OpenTarget, Chain)> {
        let (target, chain) = self.open_with(observe_only, wanted, None).await?;
        let run = chain.selected().or_else(|| chain.find_current());
        if let Some(reads) = run.and_then(|it| it.inputs().reads) {
            reads.give_to(target.platform.as_ref());
        }
        if let Some(run) = run {
            LeftBehind::give_to(target.platform.as_ref(), &run.state);
        }
        Ok((target, chain))
    }

    /// Opens the target with this number of members, or with that of its runs.
    pub(super) async fn open_with(
        &self,
        observe_only: bool,
        wanted: impl Fn(&State) -> bool,
        voters: Option<u32>,
    ) -> Result<(OpenTarget, Chain)> {
        match self.open_machine(voters, self.accepts_set_back, observe_only)? {
            Some(_) if self.vault.is_some() => {
                let why = "baoctl finds a release of HashiCorp Vault only on Kubernetes";
                Err(CommandError::new(Exit::Usage, why)
                    .hint("the same command with --context NAME --namespace NAME")
                    .hint("baoctl restore --from-directory DIR    # a copy of a Vault's data directory"))
            }
            Some(target) => Ok(target),
            None => Box::pin(self.open_cluster(observe_only, wanted, voters)).await,
        }
    }

    /// Opens a server on this machine; `None` for a release on Kubernetes.
    fn open_machine(
        &self,
        voters: Option<u32>,
        accepts_set_back: bool,
        observe_only: bool,
    ) -> Result<Option<(OpenTarget, Chain)>> {
        Ok(match self.kind() {
            PlatformKind::Kubernetes => None,
            PlatformKind::Host => {
                Some(self.open_host(voters.is_some(), accepts_set_back, observe_only)?)
            }
            PlatformKind::Local => Some(self.open_local(voters)?),
        })
    }

    fn open_local(&self, voters: Option<u32>) -> Result<(OpenTarget, Chain)> {
        let work_dir = self.work_dir.as_deref();
        let work_dir = work_dir.unwrap_or(Path::new(DEFAULT_LOCAL));
        let platform = LocalPlatform::open(work_dir).map_err(|error| {
            if let Some(owner) = find_other_owner(&error) {
                let why =
                    format!("{error}: the work directory belongs to another user (uid {owner})");
                let next =
                    format!("the same command as that user, for example with sudo -u '#{owner}'");
                return CommandError::new(Exit::Usage, why).hint(next);
            }
            let flags = TargetFlags::local(work_dir, None);
            CommandError::new(Exit::Usage, error)
                .hint("the same command with --platform host    # the server of this machine")
                .hint("the same command with --work-dir DIR    # if the servers are elsewhere")
                .hint(flags.command("rehearse --source-only"))
                .hint("baoctl check --context NAME --namespace NAME    # a release on Kubernetes")
        })?;
        self.announce_rehearsal(&platform);
        let journal = self.journal.as_deref();
        let flags = TargetFlags::local(platform.work_dir(), journal);
        let chain = self.read_chain(platform.run_dir(), Vec::new(), voters.is_some(), &flags)?;
        let platform = platform.with_members(voters.or(chain.count_voters(self.choice.purpose)));
        let mut target = OpenTarget::local(Arc::new(platform), journal);
        chain.selected_journal().clone_into(&mut target.journal);
        Ok((target, chain))
    }

    /// Says first that the servers are a rehearsal, if they could be taken for a real cluster.
    fn announce_rehearsal(&self, platform: &LocalPlatform) {
        static SAID: Once = Once::new();
        if platform.has_copy() || self.work_dir.is_none() && self.platform.is_none() {
            let directory = platform.work_dir().display();
            let line = format!("this is the rehearsal in {directory}, and no real cluster");
            SAID.call_once(|| crate::ui::print_note(&line));
        }
    }

    async fn open_cluster(
        &self,
        observe_only: bool,
        wanted: impl Fn(&State) -> bool,
        voters: Option<u32>,
    ) -> Result<(OpenTarget, Chain)> {
        let (run_dir, flags) = self.find_run_dir()?;
        let (context, namespace) = self.context_and_namespace()?;
        let cluster = Cluster::connect(self.kubeconfig.as_deref(), Some(context), namespace).await;
        let cluster = cluster.map_err(|error| {
            // The named context does not exist, so the same flags would fail again.
            let next = match error {
                baoctl_platform::Error::Refused(_) => "kubectl config get-contexts".to_owned(),
                _ => flags.command("check"),
            };
            cluster_error(&error, vec![next])
        })?;
        let (journal_copy, copies) = runs::read_copies(&cluster, self.release_name()).await;
        let chain = self.read_chain(&run_dir, copies, voters.is_some(), &flags)?;
        let voters = voters.or(chain.count_voters(self.choice.purpose));
        // A run from another machine can be taken over without its flags.
        let run = chain.selected().or_else(|| chain.find_current());
        let run = run.filter(|it| wanted(&it.state));
        let mut inputs = self.list_inputs(run.map_or_default(ChainRun::inputs));
        let options = self.cluster_options(&inputs, observe_only, voters)?;
        let platform = KubernetesPlatform::find(cluster, options).await;
        let platform = Arc::new(platform.map_err(|error| {
            let context = quote(context);
            let next = match error {
                baoctl_platform::Error::NoRelease(_) => vec![
                    format!("kubectl --context {context} get statefulsets --all-namespaces"),
                    format!(
                        "baoctl check --context {context} --namespace NAMESPACE --release NAME"
                    ),
                ],
                _ => vec![flags.command("check"), flags.command("status")],
            };
            cluster_error(&error, next)
        })?);
        let driver = platform.driver();
        self.check_driver(driver)?;
        inputs.driver = Some(driver.name().to_owned());
        let mut source: Option<Arc<dyn Platform>> = None;
        if let Some(vault) = &inputs.vault {
            // A platform is large, and so is a future that holds some.
            let found = Box::pin(platform.find_source(vault)).await;
            let next = vec!["the same command with --vault RELEASE".to_owned()];
            source = Some(Arc::new(found.map_err(|it| cluster_error(&it, next))?));
        }
        let target = OpenTarget {
            platform: platform.clone(),
            source,
            local: None,
            kubernetes: Some(platform),
            flags,
            journal: chain.selected_journal().to_owned(),
            inputs,
            journal_copy,
        };
        Ok((target, chain))
    }

    /// Returns the inputs that open a release. Omitted flags are as they were when the run started.
    fn list_inputs(&self, recorded: RunInputs) -> RunInputs {
        // A later command may run in another directory.
        let path = |path: &Path| std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let chart = self.chart.as_ref().map(|chart| match Path::new(chart) {
            directory if directory.is_dir() => path(directory).display().to_string(),
            _ => chart.clone(),
        });
        let driver = self.driver.map(|it| it.name().to_owned());
        RunInputs {
            driver: driver.or(recorded.driver),
            force_conflicts: self.force_conflicts || recorded.force_conflicts,
            chart: chart.or(recorded.chart),
            values: self.values.as_deref().map(path).or(recorded.values),
            unseal_secret: self.unseal_secret.clone().or(recorded.unseal_secret),
            helper_image: self.helper_image.clone().or(recorded.helper_image),
            vault: self.vault.clone().or(recorded.vault),
            ..RunInputs::default()
        }
    }

    fn cluster_options(
        &self,
        inputs: &RunInputs,
        observe_only: bool,
        voters: Option<u32>,
    ) -> Result<baoctl_kubernetes::Options> {
        let why = "the journal names a driver that this version of baoctl does not have";
        let named = |it: &str| DriverKind::named(it).ok_or(why).or_exit(Exit::Usage, &[]);
        let secret = inputs.unseal_secret.as_deref();
        Ok(baoctl_kubernetes::Options {
            kubeconfig: self.kubeconfig.clone(),
            namespace: self.namespace.clone().unwrap_or_default(),
            release: self.release_name().to_owned(),
            driver: inputs.driver.as_deref().map(named).transpose()?,
            force_conflicts: inputs.force_conflicts,
            chart: inputs.chart.clone(),
            values: inputs.values.clone(),
            unseal_secret: secret.unwrap_or(DEFAULT_UNSEAL_SECRET).to_owned(),
            helper_image: inputs.helper_image.clone(),
            run_dir: self.run_dir()?,
            members: voters.unwrap_or(DEFAULT_VOTERS),
            observe_only,
            is_source: false,
        })
    }

    /// Refuses flags of another driver.
    fn check_driver(&self, driver: DriverKind) -> Result<()> {
        let helm = ("helm or flux", driver.uses_helm());
        let manifests = ("manifests", driver == DriverKind::Manifests);
        for (flag, is_given, (of, fits)) in [
            ("--chart", self.chart.is_some(), helm),
            ("--values", self.values.is_some(), helm),
            ("--force-conflicts", self.force_conflicts, manifests),
        ] {
            if is_given && !fits {
                let driver = driver.name();
                let why = format!(
                    "{flag} is only for --driver {of}, and the driver of this release is {driver}"
                );
                return Exit::Usage.refuse(why, format!("the same command without {flag}"));
            }
        }
        Ok(())
    }

    fn release_name(&self) -> &str {
        self.release.as_deref().unwrap_or(DEFAULT_RELEASE)
    }

    /// Returns the names of the release and its namespace, for commands that need no cluster.
    pub(super) fn release_and_namespace(&self) -> Result<(String, String)> {
        let Some(namespace) = &self.namespace else {
            let why = "the namespace of the release is missing";
            return Exit::Usage.refuse(why, "the same command with --namespace NAME");
        };
        Ok((self.release_name().to_owned(), namespace.clone()))
    }

    /// Returns context and namespace. They have no default: a wrong guess would be another server.
    fn context_and_namespace(&self) -> Result<(&str, &str)> {
        if let (Some(context), Some(namespace)) = (&self.context, &self.namespace) {
            return Ok((context, namespace));
        }
        let why = "a release on Kubernetes needs --context and --namespace; they have no default";
        let known = baoctl_kubernetes::list_contexts(self.kubeconfig.as_deref());
        let mut why = why.to_owned();
        if self.context.is_none() && !known.is_empty() {
            why = why + ". The kubeconfig has these contexts: " + &known.join(", ");
        }
        let next = "the same command with --context NAME --namespace NAME";
        Exit::Usage.refuse(why, next)
    }

    fn cluster_flags(&self) -> Result<TargetFlags> {
        let (context, namespace) = self.context_and_namespace()?;
        let path = |path: &Option<PathBuf>| path.as_ref().map(|path| path.display().to_string());
        let flags = [
            ("context", Some(context.to_owned())),
            ("namespace", Some(namespace.to_owned())),
            ("release", self.release.clone()),
            ("kubeconfig", path(&self.kubeconfig)),
            ("work-dir", path(&self.work_dir)),
            ("journal", path(&self.journal)),
        ];
        Ok(TargetFlags(join_flags(flags)))
    }

    fn run_dir(&self) -> Result<PathBuf> {
        if let Some(directory) = &self.work_dir {
            return Ok(std::path::absolute(directory).unwrap_or_else(|_| directory.clone()));
        }
        let (context, namespace) = self.context_and_namespace()?;
        let state = find_state_directory().ok_or("there is no home directory for the run's files");
        let state = state.or_exit(Exit::Usage, &["the same command with --work-dir DIR"])?;
        let parts = [context, namespace, self.release_name()].map(path_part);
        Ok(state.join(PathBuf::from_iter(parts)))
    }
}

/// Returns the directory with the runs on Kubernetes, by context, namespace and release.
pub(super) fn find_state_directory() -> Option<PathBuf> {
    let state = std::env::var_os("XDG_STATE_HOME")
        .map(PathBuf::from)
        .filter(|path| path.is_absolute())
        .or_else(|| baoctl_bao::lookup::find_home().map(|home| home.join(".local/state")));
    state.map(|it| it.join("baoctl"))
}

/// Returns the owner of a path that this user may not read.
fn find_other_owner(error: &baoctl_platform::Error) -> Option<u32> {
    let baoctl_platform::Error::File(FileError { path, source, .. }) = error else {
        return None;
    };
    let metadata = |path: &Path| path.metadata().ok();
    (source.kind() == std::io::ErrorKind::PermissionDenied)
        .then(|| path.ancestors().find_map(metadata).map(|found| found.uid()))?
}

/// Adds the exit code and the next commands to an error of the cluster.
pub(super) fn cluster_error(error: &baoctl_platform::Error, next: Vec<String>) -> CommandError {
    let exit = match error {
        baoctl_platform::Error::Cluster { status, .. } => Exit::of_status(*status),
        _ => Exit::Usage,
    };
    CommandError::new(exit, error.to_string()).hints(next)
}

/// Returns a name as one part of a path. Context names of some clouds have slashes and colons.
pub(super) fn path_part(name: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "._-".contains(it);
    name.replace(|it| !is_plain(it), "_")
}

fn driver_parser() -> impl TypedValueParser<Value = DriverKind> {
    let names = PossibleValuesParser::new(DriverKind::ALL.map(DriverKind::name));
    names.try_map(|it| DriverKind::named(&it).ok_or("no driver has this name"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn context_name_is_one_part_of_a_path() {
        assert_eq!(path_part("arn:aws/x"), "arn_aws_x");
        assert_eq!(path_part("prod-1"), "prod-1");
    }
}
