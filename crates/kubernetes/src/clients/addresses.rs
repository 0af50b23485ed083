//! Finds the server's address in an object, or in those that it refers to.

use std::collections::BTreeMap;

use kube::ResourceExt;
use kube::api::DynamicObject;
use regex::Regex;
use serde_json::Value;

use baoctl_platform::{Result, refused};

/// Fields that refer to another object, and its kind where they do not say it.
const REFERENCES: [(&str, &str); 8] = [
    ("secretStoreRef", "SecretStore"),
    ("secretStoreRefs", "SecretStore"),
    ("storeRef", "SecretStore"),
    ("generatorRef", "VaultDynamicSecret"),
    ("configMapRef", "ConfigMap"),
    ("configMapKeyRef", "ConfigMap"),
    ("configMap", "ConfigMap"),
    ("volumeAttributes", "SecretProviderClass"),
];

/// The beginning of a JSON object in base64. The agent injector gives its agents their
/// configuration in this form.
const ENCODED_JSON: &str = "eyJ";

/// The addresses of a release, and the objects that have one.
pub(super) struct Addresses {
    url: Regex,
    namespace: String,
    /// The Service in each object, by kind, namespace and name. A cluster-wide one has no namespace.
    sources: BTreeMap<(String, String, String), String>,
}

impl Addresses {
    /// Looks for the Services of a StatefulSet, such as `openbao` and `openbao-active`.
    pub fn new(set: &str, namespace: &str) -> Result<Self> {
        let set = regex::escape(set);
        let url = format!(
            r"://(?<service>(?:{set}-\d+\.)?{set}(?:-(?:active|standby|ui|internal))?)(?:\.(?<namespace>[a-z0-9-]+))?(?:[^a-z0-9-]|$)"
        );
        Ok(Self {
            url: Regex::new(&url).map_err(|error| refused!("{error}"))?,
            namespace: namespace.to_owned(),
            sources: BTreeMap::new(),
        })
    }

    /// Remembers an object that has an address for others, for example a `SecretStore`.
    pub fn add_source(&mut self, kind: &str, object: &DynamicObject) {
        let own = object.namespace().unwrap_or_default();
        let mut add = |name: String, value: &Value| {
            if let Some(service) = self.find_in(&own, "", value) {
                let source = (kind.to_owned(), own.clone(), name);
                self.sources.insert(source, service);
            }
        };
        let name = object.name_any();
        add(name.clone(), &object.data["spec"]);
        add(name.clone(), &object.data["data"]);
        // A container may use one key of a ConfigMap.
        for (key, value) in object.data["data"].as_object().into_iter().flatten() {
            add(format!("{name}/{key}"), value);
        }
    }

    /// Returns the Service by which an object reaches the server.
    pub fn find(&self, object: &DynamicObject) -> Option<String> {
        let own = object.namespace().unwrap_or_default();
        self.find_in(&own, "", &object.data["spec"])
    }

    fn find_in(&self, own: &str, field: &str, value: &Value) -> Option<String> {
        match value {
            Value::String(text) => self.find_in_text(own, text),
            Value::Array(items) => items.iter().find_map(|it| self.find_in(own, field, it)),
            Value::Object(fields) => self.find_reference(own, field, value).or_else(|| {
                // A synced Secret may hold the address for others.
                let mut fields = fields.iter().filter(|it| it.0 != "template");
                fields.find_map(|(field, it)| self.find_in(own, field, it))
            }),
            _ => None,
        }
    }

    /// A host without a namespace is one in the object's own.
    fn find_in_text(&self, own: &str, text: &str) -> Option<String> {
        if text.starts_with(ENCODED_JSON) {
            let decoded = base64_simd::STANDARD.decode_to_vec(text).ok()?;
            return self.find_in_text(own, &String::from_utf8(decoded).ok()?);
        }
        let mut urls = self.url.captures_iter(text);
        let found = urls.find(|it| {
            let namespace = it.name("namespace").map_or(own, |it| it.as_str());
            namespace == self.namespace
        })?;
        Some(found["service"].to_owned())
    }

    fn find_reference(&self, own: &str, field: &str, value: &Value) -> Option<String> {
        let (_, kind) = REFERENCES.iter().find(|it| it.0 == field)?;
        let text = |name: &str| value[name].as_str();
        let kind = text("kind").unwrap_or(kind);
        let name = text("name").or_else(|| text("secretProviderClass"))?;
        let name = text("key").map_or_else(|| name.to_owned(), |key| format!("{name}/{key}"));
        let namespace = if kind.starts_with("Cluster") { "" } else { own };
        let source = (kind.to_owned(), namespace.to_owned(), name);
        self.sources.get(&source).cloned()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn addresses() -> Addresses {
        Addresses::new("openbao", "vault").unwrap()
    }

    fn object(namespace: &str, name: &str, spec: &Value) -> DynamicObject {
        let metadata = json!({"name": name, "namespace": namespace});
        serde_json::from_value(json!({"metadata": metadata, "spec": spec})).unwrap()
    }

    fn pod(container: &Value) -> DynamicObject {
        object("shop", "api", &json!({"containers": [container]}))
    }

    #[test]
    fn address_of_each_service_belongs_to_the_release() {
        let find = |text| addresses().find_in_text("apps", text);
        let full = "http://openbao.vault.svc.cluster.local:8200";
        assert_eq!(find(full).unwrap(), "openbao");
        let active = "curl https://openbao-active.vault:8200/v1/sys/health";
        assert_eq!(find(active).unwrap(), "openbao-active");
        let member = "http://openbao-0.openbao-internal.vault:8200";
        assert_eq!(find(member).unwrap(), "openbao-0.openbao-internal");
        for other in [
            "http://openbao.other.svc:8200",
            "http://openbaox.vault.svc:8200",
            "http://openbao-staging.vault.svc:8200",
            // A short name is one of the client's own namespace.
            "http://openbao:8200",
        ] {
            assert_eq!(find(other), None, "{other}");
        }
        let short = addresses().find_in_text("vault", "http://openbao:8200");
        assert_eq!(short.unwrap(), "openbao");
    }

    #[test]
    fn external_secret_reaches_the_server_by_its_stores_and_generators() {
        let mut all = addresses();
        let server = json!({"server": "http://openbao.vault:8200"});
        let store = json!({"provider": {"vault": server}});
        all.add_source("SecretStore", &object("shop", "bao", &store));
        all.add_source("ClusterSecretStore", &object("", "shared", &store));
        let generator = json!({"path": "database/creds/shop", "provider": server});
        let generator = object("shop", "creds", &generator);
        all.add_source("VaultDynamicSecret", &generator);
        let find = |spec: Value| all.find(&object("shop", "db", &spec));
        for spec in [
            json!({"secretStoreRef": {"name": "bao"}}),
            json!({"secretStoreRefs": [{"name": "shared", "kind": "ClusterSecretStore"}]}),
            json!({"data": [{"sourceRef": {"storeRef": {"name": "bao", "kind": "SecretStore"}}}]}),
            json!({"dataFrom": [{"sourceRef": {"generatorRef": {"kind": "VaultDynamicSecret", "name": "creds"}}}]}),
        ] {
            assert_eq!(find(spec.clone()).as_deref(), Some("openbao"), "{spec}");
        }
        let template = json!({"data": {"BAO_ADDR": "http://openbao.vault:8200"}});
        let other = json!({"secretStoreRef": {"name": "other"}, "target": {"template": template}});
        assert_eq!(find(other), None);
        let password = json!({"generatorRef": {"kind": "Password", "name": "creds"}});
        assert_eq!(find(password), None);
        let elsewhere = json!({"secretStoreRef": {"name": "bao"}});
        assert_eq!(all.find(&object("other", "db", &elsewhere)), None);
    }

    #[test]
    fn pod_has_the_address_in_its_environment_or_in_a_config_map() {
        let mut all = addresses();
        let map = json!({"metadata": {"name": "settings", "namespace": "shop"},
            "data": {"BAO_ADDR": "http://openbao-active.vault:8200", "LOG": "debug"}});
        all.add_source("ConfigMap", &serde_json::from_value(map).unwrap());
        let find = |container: Value| all.find(&pod(&container));
        let direct =
            json!({"env": [{"name": "VAULT_ADDR", "value": "http://openbao.vault.svc:8200"}]});
        assert_eq!(find(direct).unwrap(), "openbao");
        let whole = json!({"envFrom": [{"configMapRef": {"name": "settings"}}]});
        assert_eq!(find(whole).unwrap(), "openbao-active");
        let key = |key: &str| {
            let from = json!({"configMapKeyRef": {"name": "settings", "key": key}});
            find(json!({"env": [{"name": "X", "valueFrom": from}]}))
        };
        assert_eq!(key("BAO_ADDR").unwrap(), "openbao-active");
        assert_eq!(key("LOG"), None);
    }

    /// As `openbao-k8s` and `vault-k8s` write it after `agent-inject: "true"`.
    #[test]
    fn injected_agent_has_the_address_in_its_encoded_configuration() {
        let config = json!({"auto_auth": {"method": {"type": "kubernetes"}}, "exit_after_auth": false,
            "openbao": {"address": "http://openbao.vault.svc:8200"}});
        let config = base64_simd::STANDARD.encode_to_string(config.to_string());
        let agent = |value: &str| {
            let variable = json!({"name": "OPENBAO_CONFIG", "value": value});
            pod(&json!({"name": "openbao-agent", "env": [variable]}))
        };
        assert_eq!(addresses().find(&agent(&config)).unwrap(), "openbao");
        assert_eq!(addresses().find(&agent("eyJhbGciOi.no.json")), None);
    }

    #[test]
    fn pod_reaches_the_server_by_the_class_of_its_csi_volume() {
        let mut all = addresses();
        let class = json!({"provider": "vault", "parameters": {"vaultAddress": "http://openbao.vault:8200"}});
        all.add_source("SecretProviderClass", &object("shop", "db", &class));
        let volume = json!({"name": "secrets", "csi": {"driver": "secrets-store.csi.k8s.io",
            "volumeAttributes": {"secretProviderClass": "db"}}});
        let pod = object("shop", "api", &json!({"volumes": [volume]}));
        assert_eq!(all.find(&pod).unwrap(), "openbao");
    }
}
