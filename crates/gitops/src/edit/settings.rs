//! Writes another version or seal into the values of a release on Raft.

use std::fmt::Write;

use itertools::Itertools;
use serde_json::{Value, json};

use crate::find::location::Location;
use crate::find::values::Values;
use crate::find::variables::{with_defaults, without_variables};
use crate::text::style;
use crate::text::value::fields_of;
use crate::text::yaml::{Change, Key, Node, Yaml, get, indent, is_plain, keys};
use crate::{Error, Part, Result};
use baoctl_platform::ServerChange;
use baoctl_platform::chart::change::{IMAGE_TAG, find_config};
use baoctl_platform::chart::settings::change_values;
use baoctl_platform::config::have_same_seals;

const HOOK: &str = "postStart";
const VARIABLES: &str = "extraSecretEnvironmentVars";

/// Gives the values the version or the seal of a change.
pub(crate) fn change(found: &Values<'_>, wanted: &ServerChange) -> Result<Part> {
    let checkout = found.checkout;
    let installer = &found.installer;
    let server = &installer.merge(installer.overlays.iter())["server"];
    let by_hand =
        |why: String| Error::Refused(format!("{why}. After the run, {}", describe(wanted)));
    let missing = list_missing(server, wanted, &|it| checkout.variables.resolve(it));
    let missing = missing.map_err(|why| by_hand(format!("{}: {why}", found.location.place())))?;
    let (name, version) = (&found.release.name, wanted.version.as_deref());
    let title = match &wanted.seal {
        Some((seal, _)) => format!("give {name} the seal {}, without an unseal hook", seal.kind),
        None => format!("run {name} with OpenBao {}", version.unwrap_or_default()),
    };
    let mut part = Part::new(title, Vec::new());
    let mut changes: Vec<(&Location<'_>, Vec<Change>)> = Vec::new();
    // One by one, each part of an image would add the key `image`.
    let is_new = |path: &str| {
        path.starts_with("image.")
            && find_location(found, path).content["server"]["image"].is_null()
            && !installer.has_parameter("server.image.")
    };
    let (image, missing): (Vec<_>, Vec<_>) = missing.into_iter().partition(|it| is_new(it.0));
    if !image.is_empty() {
        let (document, server) = found.location.server();
        let node = |(path, value)| (path, Node::Plain(write_scalar(&value)));
        let image = Node::nest(image.into_iter().map(node).collect());
        let added = document.yaml()?.merge(&server, &image);
        let added = added.map_err(|it| by_hand(document.obstacle()(it).to_string()))?;
        changes.push((&found.location, added));
    }
    for (path, value) in missing {
        let location = find_location(found, path);
        let own = set_value(found, location, path, &value).map_err(by_hand)?;
        match changes.iter_mut().find(|it| it.0.is(location)) {
            Some(known) => known.1.extend(own),
            None => changes.push((location, own)),
        }
    }
    for (location, changes) in changes {
        part.edits.extend(location.edit(changes)?);
        let effect = "would get the same change when its members restart. Run the command for that cluster before \
                      you merge, or move these values to the directory of this one";
        let file = location.document.file.clone();
        part.for_others.push((file, effect.to_owned()));
    }
    if !installer.unread.is_empty() {
        part.notes.push(format!(
            "check that these values, which baoctl cannot read, do not override the change: {}",
            installer.unread.join(", ")
        ));
    }
    Ok(part)
}

/// Refuses values of a server, as Flux renders them, in which something overrides a change.
pub(crate) fn check_rendered(server: &Value, wanted: &ServerChange) -> Result<()> {
    // What they lack may come from `valuesFrom`.
    let missing = list_missing(server, wanted, &str::to_owned).unwrap_or_default();
    let mut paths = missing.into_iter().map(|it| it.0);
    match paths.find(|it| !get(server, &keys(it)).is_null()) {
        None => Ok(()),
        Some(path) => Err(Error::Refused(format!(
            "a patch or a variable of Flux overrides server.{path}. There, after the run, {}",
            describe(wanted)
        ))),
    }
}

/// Says how to make a change by hand. It quotes nothing of the repository.
pub(crate) fn describe(wanted: &ServerChange) -> String {
    let Some((seal, _)) = &wanted.seal else {
        if let Some(image) = &wanted.image {
            return format!("set server.image to {image} by hand");
        }
        let version = wanted.version.as_deref().unwrap_or_default();
        return format!("set the version in server.{IMAGE_TAG} to {version} by hand");
    };
    let mut text = format!("change by hand: remove an unseal hook from server.{HOOK}; ");
    if let Some(secret) = &seal.secret {
        let entry = |it| format!("{{envName: {it}, secretName: {secret}, secretKey: {it}}}");
        let entries = seal.variables.iter().map(entry).join(", ");
        let _ = write!(text, "append {entries} to server.{VARIABLES}; ");
    }
    text += "remove each `seal` stanza from the server's configuration";
    if !seal.stanza.is_empty() {
        let _ = write!(text, ", and add `{}`", seal.stanza.trim_end());
    }
    text
}

/// Lists the values of a change that `server` lacks. `resolve` fills in the variables of Flux.
fn list_missing(
    server: &Value,
    wanted: &ServerChange,
    resolve: &dyn Fn(&str) -> String,
) -> baoctl_platform::Result<Vec<(&'static str, Value)>> {
    let written = &server["image"]["tag"];
    let tag = written
        .as_str()
        .map_or_else(|| written.to_string(), resolve);
    let mut paths = Vec::new();
    // As one text, so that each variable stays as it is written.
    let values = without_variables(&server.to_string(), |masked| {
        let masked = serde_json::from_str(masked).unwrap_or_default();
        let values: Vec<Value>;
        (paths, values) = change_values(&masked, &tag, wanted)?.into_iter().unzip();
        baoctl_platform::Result::Ok(Value::from(values).to_string())
    })?;
    let values: Vec<Value> = serde_json::from_str(&values).unwrap_or_default();
    let has_seal = || {
        let config = with_defaults(&resolve(&find_config(server).unwrap_or_default()));
        let seal = wanted.seal.as_ref();
        seal.is_some_and(|it| have_same_seals(&config, &it.0.stanza))
    };
    let is_missing = |(path, value): &(&str, Value)| match *path {
        IMAGE_TAG => *value != tag,
        HOOK | VARIABLES | "image.registry" | "image.repository" => {
            value != get(server, &keys(path))
        }
        _ => !has_seal(),
    };
    Ok(paths.into_iter().zip(values).filter(is_missing).collect())
}

/// Returns the place of the release's mode, or the last one that overrides this value of it.
fn find_location<'a>(found: &'a Values<'a>, path: &str) -> &'a Location<'a> {
    let later = found.installer.locations().rev();
    let mut later = later.take_while(|it| !it.is(&found.location));
    let last = later.find(|it| !get(&it.content["server"], &keys(path)).is_null());
    last.unwrap_or(&found.location)
}

/// Sets one value below `server`. The error says what is in the way.
fn set_value(
    found: &Values<'_>,
    location: &Location<'_>,
    path: &'static str,
    value: &Value,
) -> std::result::Result<Vec<Change>, String> {
    let name = format!("server.{path}");
    if found.installer.has_parameter(&name) {
        let place = &found.installer.place;
        return Err(format!("{place} sets {name} as a parameter"));
    }
    let (own, (document, server)) = (&location.content["server"], location.server());
    let (old, member) = (get(own, &keys(path)), [server.clone(), keys(path)].concat());
    let yaml = document.yaml().map_err(|it| it.to_string())?;
    let merge = |node| yaml.merge(&server, &Node::nest(vec![(path, node)]));
    let changes = match value {
        _ if path.starts_with("image.") && old.as_str().is_some_and(|it| it.contains("${")) => {
            let place = document.place_of(&member);
            return Err(format!("{place} takes {name} from the variable {old}"));
        }
        _ if path.starts_with("image.") => merge(Node::Plain(write_scalar(value))),
        Value::String(config) => merge(Node::Text(config.clone())),
        Value::Array(items) if !items.is_empty() => {
            let old = old.as_array().map_or(&[][..], Vec::as_slice);
            let lines = format!("{path}:\n{}", indent(&write_items(items), 2));
            if let Some(new) = items.strip_prefix(old).filter(|_| !old.is_empty()) {
                yaml.append(&member, &write_items(new)).map(|it| vec![it])
            } else if own.get(path).is_none() {
                yaml.append(&server, &lines).map(|it| vec![it])
            } else {
                Ok(vec![rewrite(&yaml, &member, &document.text, &lines)])
            }
        }
        Value::Array(_) if old.is_null() => merge(Node::Plain("[]".to_owned())),
        Value::Array(_) if can_remove_hook(found, location) => {
            Ok(vec![remove(&yaml, &member, &document.text)])
        }
        Value::Array(_) => Ok(vec![rewrite(&yaml, &member, "", &format!("{path}: []"))]),
        _ => return Err(format!("{} has {name} as a map", location.place())),
    };
    changes.map_err(|it| document.obstacle()(it).to_string())
}

/// False if another hook would count without this one, or if nothing would be left of `server`.
fn can_remove_hook(found: &Values<'_>, location: &Location<'_>) -> bool {
    let mut others = found.installer.locations().filter(|it| !it.is(location));
    let own = location.content["server"].as_object();
    let has_none = |hook: &Value| hook.is_null() || *hook == json!([]);
    found.installer.unread.is_empty()
        && own.is_some_and(|it| it.len() > 1)
        && others.all(|it| has_none(&it.content["server"][HOOK]))
}

/// Removes a member with the comment right above it, and leaves no second empty line.
fn remove(yaml: &Yaml, member: &[Key<'_>], text: &str) -> Change {
    let (mut start, end) = (yaml.comments_above(member).1, yaml.end_of(member));
    if text[..start].ends_with("\n\n") && text[end..].lines().next().is_none_or(str::is_empty) {
        start -= 1;
    }
    Change::new(start..end, "")
}

/// Replaces a member by these lines, with lists as the text `like` has them.
fn rewrite(yaml: &Yaml, member: &[Key<'_>], like: &str, lines: &str) -> Change {
    let text = yaml.line(member, &style::like(like, lines));
    let column = text.len() - text.trim_start().len();
    Change::new(yaml.position(member) - column..yaml.end_of(member), text)
}

/// Writes maps of scalars as the items of a list.
fn write_items(items: &[Value]) -> String {
    let item = |item: &Value| {
        let fields = fields_of(item).sorted_by_key(|it| (it.0 != "envName", it.0 != "secretName"));
        let mut fields = fields.map(|(name, value)| format!("{name}: {}", write_scalar(value)));
        format!("- {}", fields.join("\n  "))
    };
    items.iter().map(item).join("\n")
}

fn write_scalar(value: &Value) -> String {
    let plain = value.as_str().filter(|it| is_plain(it));
    plain.map_or_else(|| value.to_string(), str::to_owned)
}
