//! Tools that install the chart, and whose code baoctl does not edit. Each gets a file to include.

use std::path::{Path, PathBuf};

use crate::Release;
use crate::text::shell::matches;

/// The end of the name of the file to include.
const ENDING: &str = "-raft.values.yaml";
/// The text of that file before the move, and after its rollback.
pub const NO_VALUES: &str =
    "# From `baoctl land`. These values must override all others of the release.\nserver: {}\n";

/// A tool that applies the values, and that no run can suspend.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tool {
    Terraform,
    Helmfile,
    Ansible,
    Fleet,
    /// A call of `helm`.
    Helm,
    /// Anything else that names the chart.
    Other,
}

impl Tool {
    /// Returns its name in a sentence.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Terraform => "Terraform",
            Self::Helmfile => "helmfile",
            Self::Ansible => "Ansible",
            Self::Fleet => "Fleet",
            Self::Helm => "helm",
            Self::Other => "a program",
        }
    }

    /// Says how the operator keeps it from applying the old values.
    pub const fn describe_pause(self) -> &'static str {
        match self {
            Self::Fleet => "keep `spec.paused: true` on its GitRepo",
            Self::Other => "let it apply nothing",
            _ => "do not run it",
        }
    }

    /// Names what applies the values.
    pub const fn name_apply(self) -> &'static str {
        match self {
            Self::Terraform => "`terraform apply` that changes the release",
            Self::Helmfile => "`helmfile sync` or `helmfile apply`",
            Self::Ansible => "run of that task",
            Self::Fleet => "update of that bundle",
            Self::Helm => "`helm upgrade` there",
            Self::Other => "run of that program",
        }
    }
}

/// Returns the file to include for the installer in a file.
pub fn name_included(tool: Option<Tool>, installer: &Path, release: &Release) -> PathBuf {
    let own = installer.parent().unwrap_or(Path::new(""));
    let directory = match tool {
        Some(Tool::Ansible) => {
            let tasks = own.ancestors().find(|it| it.ends_with("tasks"));
            tasks.and_then(Path::parent).unwrap_or(own).join("files")
        }
        // helmfile takes each YAML file there for one of its own. So does a pipeline.
        Some(Tool::Helmfile) if own.ends_with("helmfile.d") => own.join("values"),
        Some(Tool::Helm | Tool::Other) if matches(r"^\.|\btemplates\b", &own.to_string_lossy()) => {
            PathBuf::new()
        }
        _ => own.to_owned(),
    };
    directory.join(format!("{}{ENDING}", release.name))
}

/// True for the name of such a file.
pub fn is_included(file: &Path) -> bool {
    file.to_string_lossy().ends_with(ENDING)
}
