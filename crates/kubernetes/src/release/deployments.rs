//! Hands a changed release back to the tool that deploys it.

use std::path::Path;

use async_trait::async_trait;
use serde_json::json;

use super::driver::DriverKind;
use crate::KubernetesPlatform;
use baoctl_core::files::write_keys;
use baoctl_core::journal::Armed;
use baoctl_platform::chart::undo::extract_change;
use baoctl_platform::{Deployments, Result, refused};

#[async_trait]
impl Deployments for KubernetesPlatform {
    async fn place_guard(&self, armed: &Armed) -> Result<()> {
        Box::pin(self.guard_release(armed)).await
    }

    fn has_values(&self) -> bool {
        self.driver == DriverKind::Helm
    }

    async fn save_values(&self, file: &Path, _: &Armed) -> Result<Option<String>> {
        let history = self.helm.history().await?;
        let revision = self.deployed_in(&history)?;
        let before = match history.find_last_of_other() {
            Some(number) => self.read_values(number).await?.own,
            None => json!({}),
        };
        let change = extract_change(&before, &self.read_values(revision).await?.own);
        if change == json!({}) {
            return Ok(None);
        }
        let text = serde_saphyr::to_string(&change);
        let text = text.map_err(|_| refused!("cannot write the values as YAML"))?;
        // The server's configuration may have a credential.
        write_keys(file, text.as_bytes())?;
        let chart = self.helm.chart(revision).await?;
        Ok(Some(self.helm.deploy_command(&chart, file)))
    }
}
