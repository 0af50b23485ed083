//! `baoctl snapshot list` and `baoctl snapshot get`.

use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::format::{
    Format, FormatArgs, format_field, format_names, format_path, format_section, format_table,
    wrap_answer,
};
use super::open::SourceArgs;
use crate::cli::args::print_document;
use crate::session::{CommandError, Exit, Result};
use crate::ui;
use baoctl_storage::barrier::kv::{KvMount, KvStore, SecretMetadata, VersionMetadata};
use baoctl_storage::key::split;

/// List KV mounts, secrets or versions in a snapshot or data directory, without a server
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl snapshot list nightly.snap --keys-file keys.json
  baoctl snapshot list nightly.snap secret/team/ --keys-file keys.json
  baoctl snapshot list nightly.snap secret/team/db --versions --keys-file keys.json")]
pub(super) struct ListArgs {
    #[command(flatten)]
    source: SourceArgs,
    /// A directory of secrets, as for `bao kv list`. Without one, the KV mounts are listed
    path: Option<String>,
    /// Show the versions of the secret PATH, as `bao kv metadata get` does
    #[arg(long, requires = "path")]
    versions: bool,
    #[command(flatten)]
    format: FormatArgs,
}

/// Print a KV secret from a snapshot or data directory, without a server
///
/// The output is that of `bao kv get`. No policy applies, and no audit device records the read.
///
/// Exit code 2 means that the secret or version does not exist, or that the file or the keys are
/// wrong: the message says which.
#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl snapshot get nightly.snap secret/team/db --keys-file keys.json
  baoctl snapshot get data.tar.gz --mount secret team/db --version 3 --field password --ask-keys")]
pub(super) struct GetArgs {
    #[command(flatten)]
    source: SourceArgs,
    /// The secret, as for `bao kv get`. It may start with a namespace
    path: String,
    /// Print only this field; into a pipe or file exactly as it is, without a line end
    #[arg(long, value_name = "NAME")]
    field: Option<String>,
    /// The version to read; 0 is the current one
    #[arg(long, value_name = "N", default_value_t = 0)]
    version: u64,
    /// Show the data of a deleted version too
    #[arg(long)]
    deleted: bool,
    #[command(flatten)]
    format: FormatArgs,
}

pub(super) fn list(args: ListArgs) -> Result<Exit> {
    let format = args.format.choose()?;
    args.source.read(move |source, store| {
        let path = source.resolve(args.path.as_deref().unwrap_or_default());
        let is_inside = |at: &String| at.len() > path.len() && at.starts_with(&path);
        let mounts = &store.mounts;
        let mut mounts = mounts.by_path.keys().chain(mounts.others.keys());
        let text = if args.versions {
            list_versions(&SecretPath::find(source, store, &path)?, format)
        } else if mounts.any(is_inside) {
            list_mounts(source, store, &path, format)
        } else {
            list_names(source, store, &path, format)
        };
        print_document(&text?)
    })
}

pub(super) fn get(args: GetArgs) -> Result<Exit> {
    let format = args.format.choose()?;
    args.source.clone().read(move |source, store| {
        let path = source.resolve(&args.path);
        let secret = SecretPath::find(source, store, &path)?;
        let text = if secret.mount.is_versioned {
            get_versioned(&secret, &args, format)
        } else {
            get_unversioned(&secret, &args, format)
        };
        print_document(&text?)
    })
}

/// The location of a secret that may exist.
struct SecretPath<'a> {
    source: &'a SourceArgs,
    store: &'a KvStore,
    mount: &'a KvMount,
    /// The path of the mount, with that of its namespace.
    mount_path: &'a str,
    /// The path within the mount.
    name: &'a str,
}

impl<'a> SecretPath<'a> {
    fn find(source: &'a SourceArgs, store: &'a KvStore, path: &'a str) -> Result<Self> {
        let (mount, rest) = source.find_mount(store, path)?;
        Ok(Self {
            source,
            store,
            mount,
            mount_path: &path[..path.len() - rest.len()],
            name: rest.trim_end_matches('/'),
        })
    }

    fn whole(&self) -> String {
        format!("{}{}", self.mount_path, self.name)
    }

    /// Returns its path in the API of a versioned mount, where `kind` is `data` or `metadata`.
    fn in_api(&self, kind: &str) -> String {
        let mount = self.mount_path.strip_prefix(&self.source.namespace());
        format!("{}{kind}/{}", mount.unwrap_or_default(), self.name)
    }

    fn read_versioned(
        &self,
        choose: impl Fn(&SecretMetadata) -> Option<u64>,
    ) -> Result<(SecretMetadata, Option<Value>)> {
        let found = self.store.read_versioned(self.mount, self.name, choose);
        let found = found.map_err(|it| self.source.explain(&it))?;
        found.ok_or_else(|| self.report_missing())
    }

    fn report_missing(&self) -> CommandError {
        // The path of the API, which `get` prints, has `data/` after the mount.
        let name = self.name.strip_prefix("data/").unwrap_or(self.name);
        let parent = format!("{}{}", self.mount_path, split(name).0);
        let next = self.source.suggest_list(&parent);
        CommandError::new(Exit::Usage, format!("no value found at {}", self.whole())).hint(next)
    }

    fn report_version(&self, why: String) -> CommandError {
        let next = self.source.suggest_list(&self.whole());
        CommandError::new(Exit::Usage, why).hint(format!("{next} --versions"))
    }

    fn report_unversioned(&self, flag: &str) -> CommandError {
        let mount = self.mount_path;
        let why = format!("{mount} is a KV mount of version 1, which keeps no versions");
        CommandError::new(Exit::Usage, why).hint(format!("the same command without {flag}"))
    }
}

/// Names the namespaces that the keys do not open.
pub(super) fn note_sealed<'a>(namespaces: impl Iterator<Item = &'a String>) {
    for path in namespaces {
        let note = format!("left out: the namespace {path} has a seal of its own");
        ui::print_note(&note);
    }
}

fn list_mounts(source: &SourceArgs, store: &KvStore, path: &str, format: Format) -> Result<String> {
    note_sealed(store.mounts.sealed.iter().filter(|it| it.starts_with(path)));
    let (namespace, mut mounts) = (source.namespace(), Map::new());
    let all = store.mounts.by_path.iter();
    for (at, mount) in all.filter(|it| it.0.starts_with(path)) {
        let options = json!({"version": if mount.is_versioned { "2" } else { "1" }});
        let row = json!({"type": "kv", "description": mount.description, "options": options});
        mounts.insert(at[namespace.len()..].to_owned(), row);
    }
    format.render(&mounts.into(), |mounts| {
        let rows = mounts.as_object().into_iter().flatten();
        let rows = rows.map(|(at, it)| (at.as_str(), format_field(&it["options"]["version"])));
        format_table(["Path", "KV version"], rows)
    })
}

fn list_names(source: &SourceArgs, store: &KvStore, path: &str, format: Format) -> Result<String> {
    let (mount, directory) = source.find_mount(store, path)?;
    let names = store
        .list(mount, directory)
        .map_err(|it| source.explain(&it))?;
    if names.is_empty() {
        // Scripts get the empty object that `bao kv list` prints.
        print_document(&format.render(&json!({}), |_| String::new())?)?;
        let parent = split(path.trim_end_matches('/')).0;
        let why = format!("no secrets found below {path}");
        return Exit::Usage.refuse(why, source.suggest_list(parent));
    }
    format.render(&names.into_iter().collect(), format_names)
}

fn list_versions(secret: &SecretPath<'_>, format: Format) -> Result<String> {
    if !secret.mount.is_versioned {
        return Err(secret.report_unversioned("--versions"));
    }
    let (metadata, _) = secret.read_versioned(|_| None)?;
    format.render(&wrap_answer(&metadata.describe(), 0), |answer| {
        let mut fields = answer["data"].clone();
        let versions = fields.as_object_mut().and_then(|it| it.remove("versions"));
        let versions = versions.unwrap_or_default();
        let mut sections = vec![format_section("Metadata", &fields)];
        sections.extend(metadata.versions.keys().map(|number| {
            format_section(&format!("Version {number}"), &versions[number.to_string()])
        }));
        format_path("Metadata Path", &secret.in_api("metadata")) + &sections.join("\n")
    })
}

fn get_unversioned(secret: &SecretPath<'_>, args: &GetArgs, format: Format) -> Result<String> {
    // `bao` ignores the flag, and would show the current value as an older one.
    if args.version > 0 {
        return Err(secret.report_unversioned("--version"));
    }
    let fields = secret.store.read_unversioned(secret.mount, secret.name);
    let fields = fields.map_err(|it| secret.source.explain(&it))?;
    let fields = fields.ok_or_else(|| secret.report_missing())?;
    if let Some(name) = &args.field {
        return render_field(&fields, name, format);
    }
    let answer = wrap_answer(&fields, secret.mount.find_ttl(&fields));
    format.render(&answer, |it| format_section("Data", &it["data"]))
}

fn get_versioned(secret: &SecretPath<'_>, args: &GetArgs, format: Format) -> Result<String> {
    let now = Timestamp::now();
    let number = |it: &SecretMetadata| match args.version {
        0 => it.current_version,
        chosen => chosen,
    };
    let is_shown = |it: &VersionMetadata| !it.is_destroyed && (args.deleted || !it.is_deleted(now));
    let (metadata, fields) =
        secret.read_versioned(|it| is_shown(it.versions.get(&number(it))?).then(|| number(it)))?;
    let (number, path) = (number(&metadata), secret.whole());
    let Some(version) = metadata.versions.get(&number) else {
        return Err(secret.report_version(match number {
            0 => format!("{path} has metadata, but no version"),
            _ => format!("{path} has no version {number}"),
        }));
    };
    if let (Some(fields), Some(name)) = (&fields, &args.field) {
        return render_field(fields, name, format);
    }
    if fields.is_none() {
        let state = match (is_shown(version), version.is_destroyed) {
            (true, _) => "has no data: the copy is incomplete",
            (_, true) => "is destroyed: its data is gone",
            (_, false) => "is deleted: add --deleted to read it",
        };
        let why = format!("version {number} of {path} {state}");
        if is_shown(version) || args.field.is_some() {
            return Err(secret.report_version(why));
        }
        ui::print_note(&why);
    }
    let data = json!({"data": fields, "metadata": metadata.describe_version(number, version)});
    format.render(&wrap_answer(&data, 0), |answer| {
        let path = format_path("Secret Path", &secret.in_api("data"));
        let metadata = format_section("Metadata", &answer["data"]["metadata"]);
        let data = format_section("Data", &answer["data"]["data"]);
        format!("{path}{metadata}\n{data}")
    })
}

/// Returns one field. As for `bao`, `data` names all fields unless one has that name.
fn render_field(fields: &Value, name: &str, format: Format) -> Result<String> {
    let value = fields.get(name).or((name == "data").then_some(fields));
    let Some(value) = value.filter(|it| !it.is_null()) else {
        let why = format!("the secret has no field {name}");
        return Exit::Failed.refuse(why, "the same command without --field");
    };
    let mut text = format.render(value, format_field)?;
    if ui::is_result_on_terminal() && !text.ends_with('\n') {
        text.push('\n');
    }
    Ok(text)
}
