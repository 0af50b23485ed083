//! Writes the change of the release into its values, with an unseal hook that retries.

use serde_json::Value;

use super::alerts::add_alerts;
use super::clients::can_find_leader;
use super::members::gets_peers;
use super::scripts::{copy_hook, retry_hook};
use super::{budget, outdated, reads};
use crate::find::values::{ConfigOrigin, Values};
use crate::find::variables::without_variables;
use crate::text::value::fields_of;
use crate::text::yaml::{Change, Key, Node, Yaml, below, get, keys};
use crate::{Error, Part, Result};
use baoctl_platform::RaftSwitch;
use baoctl_platform::chart::change::{
    BUDGET, Budget, CONFIG, CurrentRelease, IMAGE_TAG, ON_DELETE, REPLICAS, ReleaseEdit, STRATEGY,
    WantedRelease, change_release, is_on,
};
use baoctl_platform::chart::member::named_host;
use baoctl_platform::chart::monitoring::MonitoringEdit;
use baoctl_platform::standbys::ConsistentReads;

const PROBE: &str = "livenessProbe.path";
/// The path of the chart's liveness probe, unless the values name another.
const LIVENESS: &str = "/v1/sys/health?standbyok=true";
/// The values by which the chart moves its routes to the leader's Service.
const ROUTES: [&str; 4] = [
    "ingress.activeService",
    "route.activeService",
    "gateway.httpRoute.activeService",
    "gateway.tlsRoute.activeService",
];

/// Switches the release to Raft, or gives one on Raft its members.
pub fn change(found: &Values<'_>, reads: Option<&ConsistentReads>) -> Result<Part> {
    let reads = reads.filter(|it| reads::is_missing(found, it));
    let release = found.release;
    let (document, server) = found.location.server();
    let (is_raft, yaml) = (found.is_on_raft(), document.yaml()?);
    let edit = compute_change(found, reads);
    let edit = edit.map_err(|why| Error::Refused(format!("{}: {why}", found.location.place())))?;
    let config = below(&server, "standalone.config");
    let is_fewer = found.lacks_members();
    let version = release.version.as_ref();
    let version = version.filter(|it| found.server()["image"]["tag"] != **it);
    let (mut own, mut image) = (Vec::new(), Vec::new());
    let (access, namespace) = (found.config.metrics, &release.namespace);
    let mut monitoring = MonitoringEdit::new(&found.merged, access, namespace, &found.fullname);
    for (path, value) in edit.values.iter().chain(&monitoring.label) {
        let variable = found.replicas_variable().filter(|_| *path == REPLICAS);
        let node = match (*path, value) {
            (IMAGE_TAG, _) => {
                image.extend(version.map(|it| (*path, Node::Plain(it.clone()))));
                continue;
            }
            // A release on Raft only gets members. Another part sets their variable.
            (REPLICAS, _) | (BUDGET, Value::Bool(true))
                if is_raft && is_fewer && variable.is_none() =>
            {
                Node::Plain(value.to_string())
            }
            (STRATEGY, _) if !is_raft || is_fewer => Node::Plain(ON_DELETE.to_owned()),
            (CONFIG, _) if is_raft && gets_peers(found) => Node::Text(edit.config.clone()),
            _ if is_raft => continue,
            (CONFIG, _) => {
                let text = Node::Text(edit.config.clone());
                Node::Commented(yaml.comments_above(&config).0, Box::new(text))
            }
            _ => Node::Plain(variable.map_or_else(|| value.to_string(), str::to_owned)),
        };
        own.push((*path, node));
    }
    own.extend(keep_probe(found, &edit));
    own.extend(keep_routes(found));
    own.extend(copy_hook(found).map(|it| ("postStart", Node::List(it))));
    let has_more_members = is_raft && !own.is_empty();
    if let Some(reads) = reads.filter(|_| is_raft) {
        own.extend(reads::list_missing(found, reads, &edit));
    }
    let merge = |values: Vec<(&'static str, Node)>| match values[..] {
        [] => Ok(Vec::new()),
        _ => document.merge(&server, &Node::nest(values)),
    };
    // Both would add the key `server`.
    if fields_of(&found.location.content["server"]).count() == 0 {
        own.append(&mut image);
    }
    let mut changes = merge(own)?;
    if !is_raft {
        remove_config(found, &yaml, &config, &mut changes);
    }
    changes.extend(retry_hook(&found.location)?.0);
    changes.extend(merge(image)?);
    let title = if let Some(version) = version {
        format!("run {} on Raft with OpenBao {version}", release.name)
    } else if has_more_members {
        format!("give {} {} members", release.name, release.replicas)
    } else if is_raft && reads.is_some() {
        format!("let the standbys of {} forward reads", release.name)
    } else if is_raft {
        "let the unseal hook retry".to_owned()
    } else {
        format!("run {} on Raft", release.name)
    };
    let mut notes = outdated::name_beside_values(document, &changes);
    if let Some(reads) = reads {
        changes.extend(reads::change_services(found, reads, &mut notes)?);
    }
    if !is_raft {
        let locations = found.others().chain([&found.location]);
        notes.extend(locations.filter_map(outdated::name_above_storage).flatten());
        changes.extend(add_alerts(found, &mut monitoring));
        notes.extend(monitoring.notes);
    }
    let mut part = Part::new(title, found.location.edit(changes)?);
    if found.config.has_initialize() && gets_peers(found) {
        part.notes.push(format!(
            "{}: `initialize` is removed, because each empty member would become a cluster of its own by it. What it \
             made stays in the data",
            found.place_of_stanza("initialize")
        ));
    }
    part.notes.extend(notes);
    let file = found.location.document.file.clone();
    part.for_others
        .extend(describe_effect(found, version).map(|it| (file, it)));
    Ok(part)
}

/// Lists the values that keep the chart's routes at their Service, if that of the leader leads nowhere.
fn keep_routes<'a>(found: &'a Values<'_>) -> impl Iterator<Item = (&'static str, Node)> + 'a {
    let would_move = |path: &&str| {
        let route = path.trim_end_matches(".activeService");
        let route = get(found.server(), &keys(route));
        is_on(&route["enabled"]) && route["activeService"] != false
    };
    let is_needed = !found.is_on_raft() && !can_find_leader(found);
    let moving = ROUTES
        .into_iter()
        .filter(move |it| is_needed && would_move(it));
    moving.map(|it| (it, Node::Plain("false".to_owned())))
}

/// Returns the liveness probe that the run has changed already: the repository may have the old one.
fn keep_probe(found: &Values<'_>, edit: &ReleaseEdit) -> Option<(&'static str, Node)> {
    let probe = &found.server()["livenessProbe"];
    let is_live = found.origin == ConfigOrigin::Live && is_on(&probe["enabled"]);
    (is_live && edit.values.iter().all(|it| it.0 != PROBE))
        .then(|| (PROBE, Node::Plain(probe["path"].to_string())))
}

/// Says what the changed values do to another cluster. `version` is a new one.
fn describe_effect(found: &Values<'_>, version: Option<&String>) -> Option<String> {
    if found.is_on_raft() {
        return version.map(|version| format!(
            "would also get OpenBao {version}. That breaks a Raft cluster that has run 2.7: set server.image.tag only for the \
             migrated cluster"
        ));
    }
    let way = if found.needs_include && found.installer.tool.is_some() {
        "include the file only for"
    } else {
        "move these values to the directory of"
    };
    Some(format!(
        "would start an empty server after the merge. Migrate that cluster first, or {way} this one"
    ))
}

/// Computes the change of the release as the repository has it.
fn compute_change(
    found: &Values<'_>,
    reads: Option<&ConsistentReads>,
) -> baoctl_platform::Result<ReleaseEdit> {
    let release = found.release;
    let (server, config) = (found.server(), &found.config);
    let variables = &server["extraEnvironmentVars"];
    let variable = |names: [&str; 2]| names.iter().find_map(|it| variables[it].as_str());
    // As the run does it: a certificate for one name is not valid for the members' own.
    let host = variable(["BAO_ADDR", "VAULT_ADDR"]).and_then(named_host);
    let host = host.filter(|it| config.tls && it != "localhost");
    let was_single = found.is_on_raft() && found.count_members() == Some(1);
    let probe = &server["livenessProbe"];
    let now = CurrentRelease {
        config: "",
        set: &found.fullname,
        service: &format!("{}-internal", found.fullname),
        port: config.port,
        tls: config.tls,
        ca_file: variable(["BAO_CACERT", "VAULT_CACERT"]),
        server_name: found.server_name.clone().or(host),
        has_leader_service: can_find_leader(found),
        is_rolling: server[STRATEGY]
            .as_str()
            .is_some_and(|it| it == "RollingUpdate" || found.is_computed(it))
            || found.origin == ConfigOrigin::Live,
        liveness_path: is_on(&probe["enabled"]).then(|| probe["path"].as_str().unwrap_or(LIVENESS)),
        budget: match budget::find(found) {
            Some(_) => Budget::Own,
            None if was_single && server["ha"]["disruptionBudget"]["enabled"] == false => {
                Budget::OffForSingle
            }
            None => Budget::OfChart,
        },
    };
    let switch = &RaftSwitch {
        version: release.version.clone(),
        ..RaftSwitch::new(release.replicas, release.max_entry_size)
    };
    let (members, mut edit) = (release.replicas, ReleaseEdit::default());
    let config = without_variables(&found.config_text, |config| {
        edit = change_release(
            &CurrentRelease { config, ..now },
            &WantedRelease {
                switch,
                members,
                reads,
            },
        )?;
        baoctl_platform::Result::Ok(edit.config.clone())
    })?;
    Ok(ReleaseEdit { config, ..edit })
}

/// Removes the configuration of the standalone server, with its comments.
fn remove_config(found: &Values<'_>, yaml: &Yaml, config: &[Key<'_>], changes: &mut Vec<Change>) {
    let standalone = found.location.content["server"]["standalone"].as_object();
    let Some(standalone) = standalone.filter(|it| it.contains_key("config")) else {
        return;
    };
    let mut text = String::new();
    // Its only member would leave nothing behind.
    if standalone.len() == 1 {
        changes.retain(|it| !it.text.trim_start().starts_with("enabled: false"));
        text = yaml.line(config, "enabled: false");
    }
    let range = yaml.comments_above(config).1..yaml.end_of(config);
    changes.push(Change { range, text });
}
