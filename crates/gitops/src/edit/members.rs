//! Asks of the release after its change what each member needs: one cluster, a volume, and trust.

use serde_json::Value;

use crate::Part;
use crate::find::document::Document;
use crate::find::values::{RAFT_CONFIG, Values};
use crate::text::shell::matches;
use crate::text::value::{fields_of, items_of};
use crate::text::yaml::keys;
use baoctl_platform::chart::change::is_on;
use baoctl_platform::chart::member::NODE_ID;
use baoctl_platform::chart::usage::{SECOND_CLUSTER, Use, join_texts};
use baoctl_platform::config::is_json;

/// True for a release on Raft whose new members would not find the others.
fn lacks_peers(found: &Values<'_>) -> bool {
    found.is_on_raft() && found.lacks_members() && !found.config.has_retry_join
}

/// True if the change writes the configuration with its `retry_join`: for the move, or for such a release.
pub fn gets_peers(found: &Values<'_>) -> bool {
    if !found.is_on_raft() {
        return true;
    }
    let installer = &found.installer;
    let last = installer.find_last(&keys(RAFT_CONFIG));
    lacks_peers(found)
        && last.is_none_or(|it| it.is(&found.location))
        && installer.unread.is_empty()
        && !installer.has_parameter(RAFT_CONFIG)
        && !is_json(&found.config_text)
}

/// Names what keeps several members from forming a cluster.
pub fn check(found: &Values<'_>) -> Part {
    let pod = ["postStart", "extraContainers", "extraInitContainers"];
    let mut notes = pod.map(|it| check_pod(found, it)).concat();
    let volumes = ["data", "audit"].map(|it| check_volumes(found, it));
    notes.extend(volumes.into_iter().flatten().chain(check_trust(found)));
    notes.extend(check_claims(found));
    notes.extend(check_node_id(found));
    notes.extend(check_listener(found));
    if lacks_peers(found) && !gets_peers(found) {
        let place = found.place_of(&keys(RAFT_CONFIG));
        notes.push(format!("{place}: new members join only if the Raft stanza has a `retry_join` for each member. Add them"));
    }
    // A configuration that the change writes has none.
    if !gets_peers(found) && found.config.has_initialize() {
        let place = found.place_of_stanza("initialize");
        notes.push(format!("{place}: remove `initialize`, by which each new member would become a cluster of its own"));
    }
    if found.config.needs_client_certificate && !found.config_text.contains("leader_client_cert") {
        let place = found.place_of_stanza("tls_require_and_verify_client_cert");
        notes.push(format!(
            "{place}: each `retry_join` needs a leader_client_cert_file and its key"
        ));
    }
    Part::default().with_notes(notes)
}

/// Names a configuration whose API no other member reaches.
fn check_listener(found: &Values<'_>) -> Option<String> {
    // Without any address, its listener is probably in another file.
    let has_address = matches(r"(?s)listener.*\baddress\b", &found.config_text);
    (has_address && !found.config.is_reachable).then(|| {
        format!(
            "{}: the members cannot join each other, because each listener is on the loopback, on a socket, or only for \
             metrics. Add one with `address = \"[::]:8200\"`, and apply that before the migration",
            found.place_of_stanza("listener")
        )
    })
}

/// Names an id of a member on Raft that the new ones would get too.
fn check_node_id(found: &Values<'_>) -> Option<String> {
    found.config.node_id.as_ref()?;
    let (server, text) = (found.server(), found.server().to_string());
    // The variable overrides the stanza.
    let is_own = found.config.has_node_id_of_pod()
        || is_on(&server["ha"]["raft"]["setNodeId"])
        || NODE_ID.iter().any(|name| text.contains(name));
    (found.is_on_raft() && !is_own).then(|| {
        format!(
            "{}: each new member would have this `node_id` too. Give each its own while the first keeps its id, \
             or keep one member with --voters 1",
            found.place_of_stanza("node_id")
        )
    })
}

/// Names a part of the pod that initialises, or that unseals with keys from its own volume.
fn check_pod(found: &Values<'_>, key: &'static str) -> Vec<String> {
    let checkout = found.checkout;
    let (own, volumes) = (join_texts(&found.server()[key]), found.server().to_string());
    let is_run = |map: &str, file: &str| volumes.contains(map) && own.contains(file);
    let maps = checkout.objects("ConfigMap").map(|it| &it.value);
    let mut script = own.clone();
    for map in maps.chain(items_of(&found.merged["extraObjects"])) {
        let name = map["metadata"]["name"].as_str().unwrap_or_default();
        let files = fields_of(&map["data"]).filter(|it| is_run(name, it.0));
        script.extend(files.map(|it| join_texts(it.1)));
    }
    let generated = checkout.generated_files();
    let generated = generated.filter(|it| is_run(it.map, &it.key));
    script.extend(generated.filter_map(|it| checkout.read(&it.file)));
    let (usage, data) = (Use::of(&script), found.config.path.trim_end_matches('/'));
    let (place, mut notes) = (found.place_of(&["server".into(), key.into()]), Vec::new());
    if usage == Use::Initialises || matches(r"(?m)/(?:vault|bao|openbao)-init(?::\S+)?$", &own) {
        notes.push(format!(
            "{place}: server.{key} {SECOND_CLUSTER}: remove that step"
        ));
    }
    if usage != Use::Reads && script.contains(&format!("{data}/")) {
        notes.push(format!(
            "{place}: server.{key} has keys in {data}. Keys on the volume of one member do not unseal the others: mount them from a Secret, or use `baoctl migrate-seal`"
        ));
    }
    notes
}

/// Names volumes that are made by hand, if there are fewer than members.
fn check_volumes(found: &Values<'_>, name: &str) -> Option<String> {
    let checkout = found.checkout;
    let storage = &found.server()[format!("{name}Storage")];
    (is_on(&storage["enabled"]) || name == "data" && storage["enabled"].is_null()).then_some(())?;
    let named = checkout.variables.resolve_text(&storage["storageClass"]);
    let is_default = |it: &Value| {
        is_on(&it["metadata"]["annotations"]["storageclass.kubernetes.io/is-default-class"])
    };
    let class = checkout.objects("StorageClass").find(|it| match &named {
        Some(name) => it.name() == name,
        None => is_default(&it.value),
    });
    class
        .is_none_or(|it| it.value["provisioner"] == "kubernetes.io/no-provisioner")
        .then_some(())?;
    let named = class.map(Document::name).or(named.as_deref());
    let own = format!("{name}-{}-", found.fullname);
    let fits = |it: &&Document| match it.value["spec"]["claimRef"]["name"].as_str() {
        Some(claim) => claim.starts_with(&own),
        None => named.is_some_and(|class| it.value["spec"]["storageClassName"] == class),
    };
    let volumes: Vec<&Document> = checkout.objects("PersistentVolume").filter(fits).collect();
    let first = class.or(volumes.first().copied())?;
    let (count, members) = (volumes.len(), found.release.replicas);
    (count < members as usize).then(|| format!(
        "{}: with {} {} the {name} volumes are made by hand, and the repository has {count} for {members} members. Add one for each, on different nodes, or keep one member with --voters 1",
        first.place_of(&["kind".into()]), first.kind(), first.name()
    ))
}

/// Names the PVCs of the repository that serve a single member.
fn check_claims(found: &Values<'_>) -> Vec<String> {
    let claims = || found.checkout.objects("PersistentVolumeClaim");
    let [first, second] = [0, 1].map(|it| format!("data-{}-{it}", found.fullname));
    let is_single = |it: &&Document| {
        let mut volumes = items_of(&found.server()["volumes"]);
        let is_shared = volumes.any(|own| own["persistentVolumeClaim"]["claimName"] == it.name());
        let is_bound = it.name() == first && it.value["spec"]["volumeName"].is_string();
        is_shared && it.text.contains("ReadWriteOnce")
            || is_bound && claims().all(|it| it.name() != second)
    };
    let advice = "serves one member: give each its own volume, or keep one with --voters 1";
    let describe = |it: &Document| format!("{}: PVC {} {advice}", it.place(0), it.name());
    claims().filter(is_single).map(describe).collect()
}

/// Names members that join over HTTPS without a CA.
fn check_trust(found: &Values<'_>) -> Option<String> {
    let variables = found.server()["extraEnvironmentVars"].to_string();
    let has_ca = matches(r#""(?:(?:BAO|VAULT)_CACERT|SSL_CERT_\w+)""#, &variables)
        || found.config.client_ca.is_some()
        || found.config_text.contains("leader_ca_cert");
    (found.config.tls && !has_ca).then(|| format!(
        "{}: the members join over HTTPS, and trust only public CAs. For a private one, set server.extraEnvironmentVars.BAO_CACERT to its mounted file, such as the ca.crt beside the certificate, and apply that before the migration",
        found.place_of_stanza("tls_cert_file")
    ))
}
