//! What Flux changes in the objects of a chart. An upgrade without it would drop those changes.

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::process::Command;

use baoctl_core::files::file_error;
use baoctl_platform::Result;

/// Reads the chart's objects and prints them patched. The programs may quote secrets in errors.
const SCRIPT: &str = r#"
cat > "$0/0/chart.yaml"
if command -v kustomize >/dev/null; then set -- kustomize build "$1"; else set -- kubectl kustomize "$1"; fi
"$@" 2>/dev/null || {
  echo "cannot apply the postRenderers of the HelmRelease: check them, and that kustomize or kubectl is installed" >&2
  exit 1
}"#;

/// The name of the plugin that runs the script: helm 4 takes no program as a post-renderer.
const PLUGIN: &str = "baoctl";
/// The start of the labels by which Flux marks the objects of a `HelmRelease`.
const ORIGIN: &str = "helm.toolkit.fluxcd.io/";

/// Returns a kustomization for each change that Flux makes for a `HelmRelease`, in its order.
///
/// `labels` are those of an object of the release.
pub(crate) fn find_patches(spec: &Value, labels: &BTreeMap<String, String>) -> Vec<Value> {
    let renderers = spec["postRenderers"].as_array().into_iter().flatten();
    let patches = renderers
        .map(|it| &it["kustomize"])
        .filter(|it| it.is_object());
    let patches = patches.map(|it| json!({"patches": it["patches"], "images": it["images"]}));
    let mut origin = labels.clone();
    // These alone are no reason to need another program: Flux writes them again.
    origin.retain(|key, _| key.starts_with(ORIGIN) && has_kustomize());
    let common = &spec["commonMetadata"];
    let metadata = [
        add_metadata("LabelTransformer", "labels", &common["labels"]),
        add_metadata(
            "AnnotationsTransformer",
            "annotations",
            &common["annotations"],
        ),
        add_metadata("LabelTransformer", "labels", &json!(origin)),
    ];
    patches.chain(metadata.into_iter().flatten()).collect()
}

/// Returns a kustomization that adds entries to each object's metadata, but not to its templates.
fn add_metadata(kind: &str, field: &str, entries: &Value) -> Option<Value> {
    let entries = entries.as_object().filter(|it| !it.is_empty())?;
    let transformer = json!({
        "apiVersion": "builtin", "kind": kind, "metadata": {"name": field}, field: entries,
        "fieldSpecs": [{"path": format!("metadata/{field}"), "create": true}],
    });
    Some(json!({"transformers": [transformer.to_string()]}))
}

fn has_kustomize() -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path)
        .any(|it| it.join("kustomize").is_file() || it.join("kubectl").is_file())
}

/// Patches the objects of a chart as Flux does. Its directory is for this user alone.
pub(crate) struct PostRenderer {
    directory: TempDir,
    last: usize,
}

impl PostRenderer {
    /// Writes a kustomization for each patch, on top of the one before; `None` without patches.
    pub(crate) fn create(patches: &[Value]) -> Result<Option<Self>> {
        let Some(last) = patches.len().checked_sub(1) else {
            return Ok(None);
        };
        let directory = tempfile::Builder::new()
            .permissions(Permissions::from_mode(0o700))
            .tempdir();
        let directory = directory.map_err(file_error("create", Path::new("a directory")))?;
        for (index, patch) in patches.iter().enumerate() {
            let below = match index.checked_sub(1) {
                None => "chart.yaml".to_owned(),
                Some(below) => format!("../{below}"),
            };
            let mut kustomization = patch.clone();
            kustomization["resources"] = json!([below]);
            write_file(
                &directory.path().join(index.to_string()),
                "kustomization.yaml",
                &kustomization,
            )?;
        }
        let plugin = json!({
            "apiVersion": "v1", "type": "postrenderer/v1", "name": PLUGIN, "version": "1.0.0",
            "runtime": "subprocess", "runtimeConfig": {"platformCommand": [{"command": "sh"}]},
        });
        write_file(&directory.path().join(PLUGIN), "plugin.yaml", &plugin)?;
        Ok(Some(Self { directory, last }))
    }

    /// Lets a call of `helm` use it.
    pub(crate) fn add_to(&self, helm: &mut Command, as_plugin: bool) {
        if as_plugin {
            helm.env("HELM_PLUGINS", self.directory.path());
        }
        helm.args(["--post-renderer", if as_plugin { PLUGIN } else { "sh" }]);
        let directory = self.directory.path().display().to_string();
        let last = format!("{directory}/{}", self.last);
        helm.args(
            ["-ec", SCRIPT, &directory, &last].map(|it| format!("--post-renderer-args={it}")),
        );
    }
}

fn write_file(directory: &Path, name: &str, content: &Value) -> Result<()> {
    std::fs::create_dir(directory).map_err(file_error("create", directory))?;
    let file = directory.join(name);
    Ok(std::fs::write(&file, content.to_string()).map_err(file_error("write", &file))?)
}
