//! Finds the runs of a target, and the one that the command acts on.

use std::path::Path;

use super::{PlatformKind, TargetArgs};
use crate::session::{Chain, Exit, OrExit, Result, TargetFlags};
use crate::ui;
use baoctl_core::files::JOURNAL;
use baoctl_kubernetes::{Cluster, Copied, read_copy, read_earlier_copies};

/// Reads the journal copy of a release, and lists it with those of earlier runs.
pub(super) async fn read_copies(
    cluster: &Cluster,
    release: &str,
) -> (baoctl_platform::Result<Option<Copied>>, Vec<Vec<u8>>) {
    let earlier = read_earlier_copies(cluster, release);
    match tokio::try_join!(read_copy(cluster, release), earlier) {
        Ok((copied, mut all)) => {
            all.extend(copied.as_ref().map(|it| it.bytes.clone()));
            (Ok(copied), all)
        }
        Err(error) => (Err(error), Vec::new()),
    }
}

impl TargetArgs {
    /// Reads the runs and selects one, unless a new one is to start.
    pub(super) fn read_chain(
        &self,
        run_dir: &Path,
        copies: Vec<Vec<u8>>,
        is_new: bool,
        flags: &TargetFlags,
    ) -> Result<Chain> {
        let default = run_dir.join(JOURNAL);
        let mut chain = Chain::read(run_dir, self.journal.as_ref().unwrap_or(&default), copies);
        if !is_new {
            let selected = chain.select(&self.choice);
            selected.or_exit(Exit::Usage, &[&flags.command("history")])?;
        }
        Ok(chain)
    }

    /// Returns the runs on this machine and the flags of the target, without connecting to it.
    pub(in crate::cli) fn find_chain(&self) -> Result<(Chain, TargetFlags)> {
        if let Some((target, chain)) = self.open_machine(None, true, true)? {
            return Ok((chain, target.flags));
        }
        let (run_dir, flags) = self.find_run_dir()?;
        Ok((self.read_chain(&run_dir, Vec::new(), false, &flags)?, flags))
    }

    /// Returns the runs on this machine, and those in the cluster if that answers.
    pub(in crate::cli) async fn read_history(&self) -> Result<Chain> {
        if self.kind() != PlatformKind::Kubernetes {
            return Ok(self.find_chain()?.0);
        }
        let (run_dir, flags) = self.find_run_dir()?;
        let (context, namespace) = self.context_and_namespace()?;
        let (read, copies) =
            match Cluster::connect(self.kubeconfig.as_deref(), Some(context), namespace).await {
                Ok(cluster) => read_copies(&cluster, self.release_name()).await,
                Err(error) => (Err(error), Vec::new()),
            };
        let chain = self.read_chain(&run_dir, copies, false, &flags)?;
        if let Err(error) = read {
            if chain.runs.is_empty() {
                return Err(super::cluster_error(&error, vec![flags.command("status")]));
            }
            ui::print_note(&format!(
                "warning: runs of other machines are missing: {error}"
            ));
        }
        Ok(chain)
    }
}
