//! Says how a tool that baoctl does not edit gets the new values, and what it does without them.

use std::path::Path;

use itertools::Itertools;
use serde_json::Value;

use crate::Part;
use crate::find::fleet;
use crate::find::installer::merge;
use crate::find::tool::Tool;
use crate::find::values::{ConfigOrigin, Values};
use crate::text::dollar;
use crate::text::value::{fields_of, str_of};
use baoctl_core::model::quote;

/// Names each step without which the tool does not apply the values. `is_changed` says if they change.
pub fn list_steps(found: &Values<'_>, is_changed: bool) -> Part {
    let (installer, mut notes) = (&found.installer, Vec::new());
    let Some(tool) = installer.tool else {
        return Part::default();
    };
    let is_needed = is_changed || found.location.sets_mode();
    if found.needs_include && is_needed && found.origin != ConfigOrigin::Unknown {
        notes.push(format!(
            "{} installs the chart with {}, and baoctl does not change its values there. The new ones are in {}: in the same branch, {}",
            installer.place,
            tool.name(),
            found.location.document.file.display(),
            describe_include(found, tool)
        ));
    }
    let bundle = found.checkout.document(&installer.file);
    if is_needed && bundle.is_some_and(|it| fleet::may_ignore(it, &found.location.document.file)) {
        notes.push(format!(
            "{} has no `helm.chart`, so Fleet may ignore its `helm.valuesFiles`: make sure that the release has those values, \
             or set the new ones in `helm.values`",
            installer.file.display()
        ));
    }
    notes.extend(found.list_overrides().map(|it| {
        format!(
            "{} sets {}, which overrides each file of values: remove that in the same branch",
            it.place, it.name
        )
    }));
    Part::default().with_notes(notes)
}

/// Names what the move leaves behind, and the next apply of a tool that no run can suspend.
pub fn list_advice(found: &Values<'_>) -> Part {
    let (installer, mut notes) = (&found.installer, Vec::new());
    let (place, file) = (&installer.place, found.location.document.file.display());
    if let Some(tool) = installer.tool {
        notes.push(format!(
            "{place} applies the release with {}, which baoctl cannot suspend: {} between the migration and the merge. \
             Until then, the next {} brings back one server on the old storage, which does not serve your data",
            tool.name(),
            tool.describe_pause(),
            tool.name_apply()
        ));
    }
    match (found.origin, found.find_config_elsewhere()) {
        (ConfigOrigin::Live, _) => notes.push(format!(
            "change the server's configuration in {file} from now on: it is that of the running release, since baoctl cannot compute that of {place}"
        )),
        (ConfigOrigin::Repository, Some(old)) => notes.push(format!(
            "change the server's configuration in server.ha.raft.config from now on: on Raft the chart ignores that of {old}"
        )),
        _ => {}
    }
    Part::default().with_notes(notes).into_advice()
}

/// Says how the tool includes the file after all other values.
pub fn describe_include(found: &Values<'_>, tool: Tool) -> String {
    let file = &found.location.document.file;
    let from = found.installer.file.parent().unwrap_or(Path::new(""));
    let near = file.strip_prefix(from).unwrap_or(file).display();
    match tool {
        Tool::Helmfile => format!("add `- {near}` as the last item of `values` of that release"),
        Tool::Fleet => format!("add `- {near}` as the last item of `helm.valuesFiles` there"),
        Tool::Terraform => {
            let path = format!("\"${{path.module}}/{near}\"");
            let call = match collect_references(found) {
                Value::Null => format!("file({path})"),
                variables => format!("templatefile({path}, {})", write_object(&variables)),
            };
            format!("add `{call}` as the last item of `values` there")
        }
        Tool::Ansible => format!(
            "give that task `values: \"{{{{ OLD | combine(lookup('file', '{}') | from_yaml, recursive=true) }}}}\"`. OLD is \
             today's expression of its values, a variable with today's map, or `{{}}` if it has none",
            file.file_name().unwrap_or_default().display()
        ),
        Tool::Helm => format!(
            "add `--values {}` after the other values of that call, with the path from its working directory",
            quote(&file.to_string_lossy())
        ),
        Tool::Other => {
            "let that program give the file to the chart, after all other values".to_owned()
        }
    }
}

/// Returns the references of Terraform in the configuration, as the variables of a template.
fn collect_references(found: &Values<'_>) -> Value {
    let mut all = Value::Null;
    for it in dollar::find(&found.config_text) {
        let name = &it.written[2..it.written.len() - 1];
        if found.origin == ConfigOrigin::Repository && name.contains('.') {
            let nest = |inner, key| Value::from_iter([(key, inner)]);
            merge(&mut all, &name.rsplit('.').fold(name.into(), nest));
        }
    }
    all
}

fn write_object(value: &Value) -> String {
    let mut fields = fields_of(value).map(|(key, it)| format!("{key} = {}", write_object(it)));
    if value.is_object() {
        format!("{{ {} }}", fields.join(", "))
    } else {
        str_of(value).to_owned()
    }
}
