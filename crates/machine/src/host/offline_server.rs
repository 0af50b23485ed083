//! The stand-in for the service of a server that `--config` names: it neither runs nor starts.

use std::path::{Path, PathBuf};

use async_trait::async_trait;

use super::names::INLINE_VARIABLE;
use super::process::{ServerProcess, ServerSetup};
use crate::local::{Service, find_named_bao};
use baoctl_core::files::file_error;
use baoctl_core::model::quote;
use baoctl_platform::{Instance, Result, refused};

/// The name of the server, and its id on Raft. Each container has another host name.
pub(super) const NAME: &str = "openbao";

/// The paths that the server gets as `-config`.
#[derive(Debug, Clone)]
pub(super) struct OfflineServer(pub Vec<PathBuf>);

impl OfflineServer {
    /// Returns the flags that name it.
    pub fn flag(&self) -> String {
        let flags = self.0.iter().map(|it| quote(&it.to_string_lossy()));
        Vec::from_iter(flags.map(|it| format!("--config {it}"))).join(" ")
    }

    /// Describes it as if this process had started it: with its directory, variables and `PATH`.
    pub fn describe(&self) -> Result<ServerSetup> {
        let inline_config = std::env::var(INLINE_VARIABLE).ok();
        let inline_config = inline_config.filter(|it| !it.trim().is_empty());
        for path in self.0.iter().filter(|_| inline_config.is_none()) {
            path.metadata().map_err(file_error("read", path))?;
        }
        let variables = std::env::vars_os().map(|it| it.0.to_string_lossy().into_owned());
        let arguments = self.0.iter().map(|it| format!("-config={}", it.display()));
        Ok(ServerSetup {
            process: ServerProcess {
                program: find_named_bao()?.display().to_string(),
                arguments: arguments.collect(),
                directory: std::env::current_dir().map_err(file_error("find", Path::new(".")))?,
                ..ServerProcess::default()
            },
            inline_config,
            variables: variables.collect(),
            host: "127.0.0.1".to_owned(),
        })
    }
}

#[async_trait]
impl Service for OfflineServer {
    async fn instance(&self) -> Result<Option<Instance>> {
        Ok(None)
    }

    async fn start(&self) -> Result<()> {
        Err(refused!(
            "with --config, baoctl starts no server: follow the runbook migrate-host"
        ))
    }

    async fn stop(&self) -> Result<()> {
        Ok(())
    }

    async fn log_tail(&self, _: usize) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn log_hint(&self) -> String {
        "its container or service has its log".to_owned()
    }
}
