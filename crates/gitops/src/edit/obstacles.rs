//! Values that suit a single server, and stop or harm several members.

use std::path::Path;

use serde_json::Value;

use crate::find::values::{ConfigOrigin, Values};
use crate::text::shell::matches;
use crate::text::value::items_of;
use crate::text::yaml::Key;
use crate::{Error, Part, Result, credentials};
use baoctl_core::model::StorageKind;
use baoctl_platform::chart::change::is_on;

/// Kinds of volume that each pod has for itself.
const OWN_VOLUMES: [&str; 2] = ["emptyDir", "ephemeral"];
const HOSTNAME: &str = "kubernetes.io/hostname";

/// Refuses a release that cannot be switched, and names what the operator has to change.
pub fn check(found: &Values<'_>) -> Result<Part> {
    let release = found.release;
    let has = |name| found.config.foreign.iter().any(|it| it.starts_with(name));
    if has("ha_storage") && !found.is_on_raft() {
        return Err(Error::Refused(format!(
            "{}: Raft storage has no `ha_storage`: remove that stanza",
            found.place_of_stanza("ha_storage")
        )));
    }
    if let Some(option) =
        credentials::find_in_seal(&found.config_text).filter(|_| has("seal") && !found.is_on_raft())
    {
        return Err(Error::Refused(format!(
            "{}: `{option}` of the seal stands in Git in clear, and the commit would have it again. Put it into a Secret, \
             and give it to the server by server.extraSecretEnvironmentVars: `baoctl docs auto-unseal`",
            found.place_of_stanza("seal")
        )));
    }
    let ha = &found.server()["ha"];
    if is_on(&ha["enabled"])
        && found.origin == ConfigOrigin::Repository
        && ha["replicas"] != 1
        && found.config.storage == StorageKind::File.name()
    {
        return Err(Error::Refused(format!(
            "{}: server.ha with file storage makes separate servers, each with data of its own, and the chart gives them no \
             volume. Do not restart the one with your data: copy its data directory, and restore that into a new release by \
             `baoctl restore --from-directory COPY`",
            found.place_of(&["server".into(), "ha".into()])
        )));
    }
    let mut part = Part::default();
    if release.replicas > 1 {
        check_volume(found)?;
        part.notes.extend(note_on_node(found));
    }
    if !found.is_on_raft() {
        part.notes.extend(found.describe_extra_config());
        part.notes.extend(note_on_service(found, release.replicas));
        part.notes
            .extend(note_on_ui(found).filter(|_| release.replicas > 1));
    }
    Ok(part)
}

/// Refuses several members on one data volume.
fn check_volume(found: &Values<'_>) -> Result<()> {
    let server = found.server();
    let items = |name: &str| items_of(&server[name]);
    let path_of = |mount: &Value| mount["mountPath"].as_str().unwrap_or("-").to_owned();
    let mounts =
        items("volumeMounts").filter(|it| Path::new(&found.config.path).starts_with(path_of(it)));
    let mount = mounts.max_by_key(|it| path_of(it).len());
    let mut volumes = items("volumes").enumerate();
    let volume = mount.and_then(|mount| volumes.find(|it| it.1["name"] == mount["name"]));
    let Some((index, volume)) =
        volume.filter(|it| OWN_VOLUMES.iter().all(|kind| it.1[kind].is_null()))
    else {
        return Ok(());
    };
    let name = volume["name"].as_str().unwrap_or_default();
    let claim = volume["persistentVolumeClaim"]["claimName"].as_str();
    let claim = claim.map_or_else(String::new, |it| format!(" (the PVC {it})"));
    Err(Error::Refused(format!(
        "{}: the data is on the volume {name}{claim}, which all {} members would share. Each needs its own: keep one member \
         with --voters 1, or restore a copy of the data into a release with server.dataStorage, by `baoctl restore \
         --from-directory COPY`",
        found.place_of(&["server".into(), "volumes".into(), index.into()]),
        found.release.replicas
    )))
}

/// True if each member needs a node of its own, as by the chart's default.
pub fn are_apart(found: &Values<'_>) -> bool {
    let affinity = &found.server()["affinity"];
    affinity.is_null() || matches(r"(?s)podAntiAffinity.*required", &affinity.to_string())
}

/// Names a selector of one node, unless the members may share it.
fn note_on_node(found: &Values<'_>) -> Option<String> {
    let text = |key: &str| found.server()[key].to_string();
    if are_apart(found) && text("nodeSelector").contains(HOSTNAME) {
        return Some(format!(
            "{}: server.nodeSelector binds all {} members to one node, and they must be on different ones: the others would never \
             start. Remove `{HOSTNAME}` there, or keep one member with --voters 1",
            found.place_of(&["server".into(), "nodeSelector".into()]),
            found.release.replicas
        ));
    }
    // The chart takes a text or an object.
    matches(r"nodeAffinity.*required.*\bkey\W+kubernetes\.io/hostname", &text("affinity")).then(|| {
        format!(
            "{}: server.affinity chooses nodes by their names: check that it leaves one for each of the {} members",
            found.place_of(&["server".into(), "affinity".into()]),
            found.release.replicas
        )
    })
}

/// Names an address outside the cluster: with Raft the chart makes three Services of its type.
fn note_on_service(found: &Values<'_>, members: u32) -> Option<String> {
    let (service, name) = (&found.server()["service"], &found.fullname);
    let place = |key| found.place_of(&["server", "service", key].map(Key::from));
    match service["type"].as_str()? {
        "LoadBalancer" => Some(format!(
            "{}: the chart now makes three load balancers, {name}, {name}-active and {name}-standby, each with \
             server.service.annotations, and {name} reaches sealed members too. Move what asks for the address to \
             server.service.active.annotations, and set server.service.standby.enabled to false",
            place("type")
        )),
        "NodePort"
            if members > 1
                && !service["nodePort"].is_null()
                && service["activeNodePort"].is_null() =>
        {
            Some(format!(
                "{}: the node port {} now reaches sealed members too. After the migration, remove server.service.nodePort, and once \
             that is applied, set server.service.activeNodePort to it",
                place("nodePort"),
                service["nodePort"]
            ))
        }
        _ => None,
    }
}

/// Names an address of the UI outside the cluster that reaches every member.
fn note_on_ui(found: &Values<'_>) -> Option<String> {
    let ui = &found.merged["ui"];
    let is_outside = matches!(
        ui["serviceType"].as_str(),
        Some("LoadBalancer" | "NodePort")
    );
    let is_leader = is_on(&ui["activeOpenbaoPodOnly"]) || is_on(&ui["activeVaultPodOnly"]);
    let product = if found.installer.chart.has_names_of_vault() {
        "Vault"
    } else {
        "Openbao"
    };
    (is_on(&ui["enabled"]) && is_outside && !is_leader).then(|| {
        format!(
            "{}: the Service {}-ui now reaches sealed members too: set ui.active{product}PodOnly to true",
            found.place_of(&["ui".into(), "serviceType".into()]),
            found.fullname
        )
    })
}
