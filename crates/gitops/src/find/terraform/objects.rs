//! Reads the Applications and `HelmRelease`s that Terraform makes, like those in YAML.

use hcl_edit::expr::Expression;
use hcl_edit::structure::Block;
use serde_json::{Map, Value, json};

use super::{Scope, get_argument};
use crate::find::declared;
use crate::find::document::Document;
use crate::find::installer::Installer;
use crate::find::tool::Tool;
use crate::text::template::COMPUTED;
use crate::text::value::str_of;

/// The resources that make such an object, for `git grep`.
pub const RESOURCES: &str = "argocd_application|kubernetes_manifest|kubectl_manifest";
/// The blocks of `argocd_application` that may be repeated, each with its list in an Application.
const LISTS: [(&str, &str); 3] = [
    ("source", "sources"),
    ("parameter", "parameters"),
    ("file_parameter", "fileParameters"),
];
/// Stands for the root of the repository before a file that Terraform reads, and not Argo CD.
const BY_TERRAFORM: &str = "$terraform/";

impl<'a, 'm> Scope<'a, 'm> {
    /// Returns the installers in the object of a resource.
    pub(super) fn read_object(self, resource: &'m Block) -> Vec<Installer<'a>> {
        let Some(document) = self.convert_resource(resource) else {
            return Vec::new();
        };
        let mut found = declared::find_in(self.checkout, self.checkout.keep(&document));
        for installer in &mut found {
            if document.value.to_string().contains(BY_TERRAFORM) {
                installer.tool = Some(Tool::Terraform);
            }
            installer.environments = self.name_environments(resource);
        }
        found
    }

    fn convert_resource(self, resource: &'m Block) -> Option<Document> {
        let (file, line) = (&self.source.file, self.line_of(resource));
        let document = match resource.labels.first()?.as_str() {
            "argocd_application" => {
                let mut object = self.convert_block(resource);
                object.insert("kind".to_owned(), "Application".into());
                Document::of_value(file, line, object.into())
            }
            "kubernetes_manifest" => Document::of_value(
                file,
                line,
                self.evaluate(get_argument(resource, "manifest")?),
            ),
            "kubectl_manifest" => match get_argument(resource, "yaml_body")? {
                Expression::FuncCall(call) if call.name.name.as_str() == "yamlencode" => {
                    Document::of_value(file, line, self.evaluate_argument(call, 0))
                }
                body @ Expression::HeredocTemplate(_) => Document::of_template(
                    file,
                    self.line_of(body) + 1,
                    str_of(&self.evaluate(body)),
                ),
                // A file of YAML is read as such.
                _ => None,
            },
            _ => None,
        };
        document.filter(|it| ["Application", "HelmRelease"].contains(&it.kind()))
    }

    /// Converts a block of `argocd_application` into the same part of an Application.
    fn convert_block(self, block: &'m Block) -> Map<String, Value> {
        let mut fields = Map::new();
        for argument in block.body.attributes() {
            fields.insert(
                name_field(argument.key.as_str()),
                self.evaluate(&argument.value),
            );
        }
        if let Some(Expression::FuncCall(call)) = get_argument(block, "values") {
            match (call.name.name.as_str(), self.read_file(call)) {
                ("yamlencode" | "jsonencode", _) => {
                    fields.insert("valuesObject".to_owned(), self.evaluate_argument(call, 0));
                }
                // Such values override the files, as a last file does.
                ("file", Some((file, _))) => {
                    fields.remove("values");
                    push(
                        &mut fields,
                        "valueFiles",
                        json!(format!("{BY_TERRAFORM}{}", file.display())),
                    );
                }
                _ => {}
            }
        }
        for inner in block.body.blocks() {
            let (name, content) = (inner.ident.as_str(), self.convert_block(inner).into());
            match LISTS.iter().find(|it| it.0 == name) {
                Some((_, list)) => push(&mut fields, list, content),
                // It may set any value.
                None if name == "dynamic" => {
                    fields.insert("valuesObject".to_owned(), COMPUTED.into());
                }
                None => drop(fields.insert(name_field(name), content)),
            }
        }
        fields
    }
}

fn push(fields: &mut Map<String, Value>, list: &str, item: Value) {
    match fields.entry(list).or_insert(json!([])) {
        Value::Array(items) => items.push(item),
        computed => *computed = json!([computed.take(), item]),
    }
}

/// Returns the name of an argument in an Application, as `valueFiles` for `value_files`.
fn name_field(argument: &str) -> String {
    let mut words = argument.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    words.fold(first, |name, word| match word.split_at_checked(1) {
        Some((initial, rest)) if word != "url" => name + &initial.to_uppercase() + rest,
        _ => name + &word.to_uppercase(),
    })
}
