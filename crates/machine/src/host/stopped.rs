//! Stopped companions as automation, which a run starts again.

use std::path::PathBuf;

use async_trait::async_trait;
use serde_json::json;

use super::companions::start_unit;
use super::platform::HostPlatform;
use super::process::Companions;
use super::program::{run, run_async};
use baoctl_core::journal::Armed;
use baoctl_core::model::quote;
use baoctl_platform::{Automation, AutomationControl, Platform, Result, SuspendedBy};

const UNIT: &str = "unit";

impl HostPlatform {
    /// Returns the file with the companions that are stopped.
    pub(super) fn companions_file(&self) -> PathBuf {
        self.run_dir().join("stopped-with-server.json")
    }
}

/// Only stopped companions count: those that run need no suspension before the seal.
#[async_trait]
impl AutomationControl for HostPlatform {
    async fn find_automation(&self) -> Result<Vec<Automation>> {
        let all = Companions::read(&self.companions_file())?;
        let describe = |kind: &str, verb: &str, name: &String| Automation {
            kind: kind.to_owned(),
            namespace: self.installation.setup.host.clone(),
            name: name.clone(),
            suspended: Some(SuspendedBy::Run),
            busy: false,
            reconciles: false,
            obstacle: None,
            patch: json!({}),
            command: format!("{verb} {}", quote(name)),
        };
        let restart = format!("{} restart", self.installation.runner.manager());
        let units = all.supervisors.iter().chain(&all.units);
        let units = units.map(|it| describe(UNIT, "systemctl start", it));
        let containers = all.containers.iter();
        let containers = containers.map(|it| describe("container", &restart, it));
        Ok(units.chain(containers).collect())
    }

    async fn toggle(&self, stopped: &Automation, _: &Armed) -> Result<()> {
        let (name, engine) = (&stopped.name, self.installation.runner.manager());
        let list = ["ps", "--all", "--format={{.Names}}"];
        if stopped.kind == UNIT {
            start_unit(name).await?;
        } else if run(engine, &list)?.lines().any(|it| it == name) {
            run_async(engine, &["restart", name]).await?;
        }
        let forget = |all: &mut Companions| {
            for names in [&mut all.supervisors, &mut all.units, &mut all.containers] {
                names.remove(&stopped.name);
            }
        };
        Companions::update(&self.companions_file(), forget).map(drop)
    }
}
