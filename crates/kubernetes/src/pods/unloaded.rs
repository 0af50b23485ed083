//! Compares a member's pod with the one that would replace it. Under `OnDelete` they differ for long.

use itertools::Itertools;
use k8s_openapi::api::core::v1::Pod;
use serde_json::{Value, json};
use zeroize::Zeroizing;

use super::status::container_status;
use crate::KubernetesPlatform;
use crate::api::exec::Shell;
use crate::api::fields::pod_of;
use baoctl_platform::config::list_differences;
use baoctl_platform::{Result, refused};

/// Prints the first argument that is a file, after a line with the time at which the kubelet wrote it.
///
/// The chart's start script makes a copy, which stays as the server has loaded it. A mounted file is a
/// link, and follows its `ConfigMap`.
const READ_LOADED: &str = r#"for file; do
    [ -f "$file" ] || continue
    if [ -L "$file" ]; then stat -L -c %Y "$file"; else echo 0; fi
    exec cat "$file"
done
echo "its pod has none of these files: $*" >&2
exit 1"#;

impl KubernetesPlatform {
    /// See [`baoctl_platform::ServerSettings::list_unloaded`].
    pub(crate) async fn compare_with_next_pod(&self, member: &str) -> Result<Vec<String>> {
        let pod = self.pod(member).await?;
        let pod = pod.ok_or_else(|| refused!("{member} has no pod"))?;
        let mut found = Vec::new();
        // The template has an inline configuration.
        if self.layout.inline_config.is_none() {
            found = self.compare_config(member, &pod).await?;
        }
        if !self.is_current(&pod).await? {
            let template = json!(pod_of(&self.stateful_set().await?));
            let fields = list_missing("", &template, &json!(pod.spec));
            found.push(match &fields[..] {
                [] => "the pod template".to_owned(),
                _ => format!("the pod template ({})", fields.join(", ")),
            });
        }
        Ok(found)
    }

    async fn compare_config(&self, member: &str, pod: &Pod) -> Result<Vec<String>> {
        let (layout, source) = (&self.layout, &self.config_source);
        let mounts = layout.config_maps.iter().filter(|it| it.0 == source.object);
        let places = list_config_flags(&layout.command).chain(mounts.map(|it| it.1.as_str()));
        let files = places.flat_map(|it| [it.to_owned(), format!("{it}/{}", source.key)]);
        let files = files.collect_vec();
        let files = files.iter().map(String::as_str).collect_vec();
        let shell = Shell::new(&self.cluster, member, &layout.container);
        let printed = Zeroizing::new(shell.run(READ_LOADED, &files).await?);
        let printed = String::from_utf8_lossy(&printed);
        let (written, loaded) = printed.split_once('\n').unwrap_or_default();
        let mut found = list_differences(loaded, &self.config_text().await?)?;
        let started = container_status(pod, &layout.container)
            .and_then(|it| it.state.as_ref()?.running.as_ref()?.started_at.as_ref());
        if found.is_empty() && written.parse().ok() > started.map(|it| it.0.as_second()) {
            found.push(format!("{} of {}", source.key, source.object));
        }
        Ok(found)
    }
}

/// Returns the values of `-config` in a command or in shell code.
fn list_config_flags(command: &str) -> impl Iterator<Item = &str> {
    let words = command.split(|it: char| it.is_whitespace() || "=;\"'".contains(it));
    let pairs = words.filter(|it| !it.is_empty()).tuple_windows();
    pairs.filter_map(|(flag, path)| ["-config", "--config"].contains(&flag).then_some(path))
}

/// Returns the paths of what a pod lacks of a template. Admission may have added to the pod.
fn list_missing(path: &str, template: &Value, pod: &Value) -> Vec<String> {
    let below = |name: &str| format!("{path}.{name}").trim_start_matches('.').to_owned();
    match (template, pod) {
        (Value::Object(fields), Value::Object(_)) => fields
            .iter()
            .flat_map(|(name, it)| list_missing(&below(name), it, &pod[name]))
            .collect(),
        (Value::Array(wanted), Value::Array(items)) if wanted.iter().all(Value::is_object) => {
            let compare = |it: &Value| {
                let path = it["name"].as_str().map_or(path.to_owned(), below);
                let namesakes = items.iter().filter(|item| item["name"] == it["name"]);
                let missing = namesakes.map(|item| list_missing(&path, it, item));
                missing.min_by_key(Vec::len).unwrap_or(vec![path])
            };
            wanted.iter().flat_map(compare).unique().collect()
        }
        _ if template == pod => Vec::new(),
        _ => vec![path.to_owned()],
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_of_the_template_are_named_and_additions_to_the_pod_are_not() {
        let template = json!({"tolerations": [{"key": "a"}], "containers": [{"name": "openbao",
            "image": "bao:2.7.2", "args": ["server"], "env": [{"name": "A"}, {"name": "B"}]}]});
        let pod = json!({"nodeName": "n", "tolerations": [{"key": "b"}, {"key": "a"}],
            "containers": [{"name": "proxy"}, {"name": "openbao", "image": "bao:2.6.2",
                "args": ["server"], "env": [{"name": "A"}, {"name": "INJECTED"}]}]});
        let missing = list_missing("", &template, &pod).into_iter().sorted();
        assert_eq!(
            missing.collect_vec(),
            ["containers.openbao.env.B", "containers.openbao.image"]
        );
    }

    #[test]
    fn config_flags_are_found_in_shell_code() {
        let code = "cp a /tmp/c.hcl; bao server -config=/tmp/c.hcl --config '/more' -x=y";
        assert_eq!(
            list_config_flags(code).collect_vec(),
            ["/tmp/c.hcl", "/more"]
        );
    }
}
