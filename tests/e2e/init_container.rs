//! A Deployment moves on its own volume, by the lines of the guide for containers.

use baoctl_testkit::guide::{IMAGE, list_blocks};
use baoctl_testkit::package::Packages;

use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::own_volume::PVC;
use crate::release::{Kind, PLAIN, Release, is_running};

const DEPLOYMENT: &str = "apiVersion: apps/v1
kind: Deployment
metadata: {name: openbao}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: openbao}}
  template:
    metadata: {labels: {app: openbao}}
    spec:
      securityContext: {runAsUser: 100, fsGroup: 1000}
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: store}}
        - {name: config, configMap: {name: config}}
      containers:
        - name: server
          image: quay.io/openbao/openbao:2.6.2
          volumeMounts:
            - {name: data, mountPath: /openbao/file}
            - {name: config, mountPath: /openbao/config}
";

fn configure(namespace: &str, storage: &str) {
    let text = format!(
        "{storage}\nlistener \"tcp\" {{\n  address = \"[::]:8200\"\n  tls_disable = true\n}}\n"
    );
    let map = serde_json::json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "config"}, "data": {"openbao.hcl": text},
    });
    cluster().apply(namespace, &map.to_string());
}

/// Waits for the only pod, unless that is `former`, and returns its name.
fn await_pod(namespace: &str, former: &str) -> String {
    let mut found = String::new();
    wait_for("the pod of the Deployment", || {
        let names = "-o=jsonpath={.items[*].metadata.name}";
        found = cluster().kubectl(&["-n", namespace, "get", "pods", "-l=app=openbao", names]);
        !found.is_empty() && !found.contains(' ') && found != former
    });
    found
}

pub fn full_deployment_that_2_7_has_stopped_moves_by_the_init_containers_of_the_guide() -> Figures {
    let kind = Kind {
        overlays: &["beside-vault"],
        ..PLAIN
    };
    let packages = Packages::build(env!("CARGO_BIN_EXE_baoctl"));
    let (archive, own_image) = packages.image();
    cluster().fault(&["load", archive.to_str().unwrap()]);
    let namespace = Release::deploy("init-container", kind);
    configure(&namespace, "storage \"file\" { path = \"/openbao/file\" }");
    cluster().apply(&namespace, PVC);
    cluster().apply(&namespace, DEPLOYMENT);
    let first = await_pod(&namespace, "");
    let release = Release::fill(namespace.clone(), &first, kind);
    let image = "server=quay.io/openbao/openbao:2.7.2";
    release.kubectl(&["set", "image", "deployment/openbao", image]);
    let stopped = await_pod(&namespace, &first);
    wait_for("the refusal of 2.7", || {
        let log = cluster().try_kubectl(&["-n", &namespace, "logs", &stopped]);
        log.is_some_and(|it| it.contains("unknown storage type file"))
    });

    let [storage, patch, command] = list_blocks("A Deployment")[..] else {
        panic!("the guide has other blocks");
    };
    configure(&namespace, storage);
    let directory = release.directory.path();
    std::fs::write(
        directory.join("baoctl.yaml"),
        patch.replace(IMAGE, &own_image),
    )
    .unwrap();
    let script = format!("kubectl() {{ command kubectl -n {namespace} \"$@\"; }}\n{command}");
    let patched = cluster().shell(&script).current_dir(directory).output();
    expect_success(&patched.unwrap(), "the patch");

    let mut former = stopped;
    for said in ["compared byte for byte", "nothing to move"] {
        let pod = await_pod(&namespace, &former);
        wait_for("the server", || is_running(&namespace, &pod));
        let log = release.kubectl(&["logs", &pod, "-c", "migrate-raft"]);
        assert!(log.contains(said), "{log}");
        let (api, key) = (
            release.api(&pod),
            "-o=go-template={{index .data \"unseal-key\" | base64decode}}",
        );
        wait_for("an answer", || api.seal_status()["initialized"] == true);
        let key = release.kubectl(&["get", "secret", kind.unseal_secret, key]);
        api.put("sys/unseal", &serde_json::json!({"key": key}));
        wait_for("a leader", || api.get("sys/health").0 == 200);
        release.verify_member(&pod);
        release.kubectl(&["delete", "pod", &pod]);
        former = pod;
    }
    Figures::default()
}
