//! The members' volumes beside that with the data. Raft copies none of their files.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use super::warn;
use crate::KubernetesPlatform;
use baoctl_core::model::Finding;
use baoctl_platform::next_start::list_written;
use baoctl_platform::start_inputs::StartInputs;
use baoctl_platform::{Result, Servers, name_some};

const LIST_FILES: &str = r#"find "$1" -type f 2>/dev/null | sort | head -n 1000"#;

impl KubernetesPlatform {
    /// Names each volume of the first member whose files the others lack, or would lack as new members.
    pub(super) async fn check_other_volumes(&self) -> Result<Vec<Finding>> {
        let (members, mut findings) = (self.members(), Vec::new());
        let Some((first, others)) = members.split_first().filter(|it| !it.1.is_empty()) else {
            return Ok(findings);
        };
        let data = self.server_config().await?.path;
        let mut own = list_written(&self.read_next_config(first).await?, &Value::Null);
        own.push(data);
        for (volume, mount) in &self.layout.pvc_templates {
            // Each member writes its own data and logs. The chart names the volume of the audit log.
            let is_own = volume == "audit" || own.iter().any(|it| Path::new(it).starts_with(mount));
            if is_own || self.instance(first).await?.is_none() {
                continue;
            }
            let (files, mut lacking, mut names) = (
                self.list_files(first, mount).await?,
                Vec::new(),
                BTreeSet::new(),
            );
            for member in others {
                let lacked = &files - &self.list_files(member, mount).await?;
                lacking.extend((!lacked.is_empty()).then_some(member.as_str()));
                names.extend(lacked);
            }
            if !lacking.is_empty() {
                let (names, lacking) = (name_some(&Vec::from_iter(names)), lacking.join(", "));
                findings.push(warn(
                    format!("the volume {volume} of {first} has files that Raft does not copy to {lacking}: {names}"),
                    "copy to each member what the server needs of them, such as plugins, or let an init container write them",
                ));
            }
        }
        Ok(findings)
    }

    /// Lists the files in a directory of a member; none if it does not run.
    async fn list_files(&self, member: &str, directory: &str) -> Result<BTreeSet<String>> {
        if self.instance(member).await?.is_none() {
            return Ok(BTreeSet::new());
        }
        let paths = [directory.to_owned()];
        let printed = self.run_as_server(member, LIST_FILES, &paths).await?;
        Ok(printed.lines().map(str::to_owned).collect())
    }
}
