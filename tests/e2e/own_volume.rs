//! Servers on a PVC that no StatefulSet has made: a Deployment, and a release with an existing one.

use std::time::Duration;

use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::operator::in_action;
use crate::release::{Kind, PLAIN, Release};

pub const PVC: &str = "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: store}\n\
                   spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}\n";

/// Returns the storage of a server that has the data.
#[track_caller]
fn storage_of(release: &Release, pod: &str) -> String {
    let api = release.api(pod);
    assert_eq!(api.get("secret/app/1").0, 200, "{pod}");
    api.seal_status()["storage_type"]
        .as_str()
        .unwrap()
        .to_owned()
}

pub fn full_release_on_an_existing_pvc_moves_to_one_voter() -> Figures {
    let kind = Kind {
        overlays: &["existing-claim"],
        ..PLAIN
    };
    let namespace = Release::deploy("existing-claim", kind);
    cluster().apply(&namespace, PVC);
    let release = Release::fill(namespace, "openbao-0", kind);
    for words in ["the PVC store, which 3 servers would share", "--voters 1"] {
        let text = release.run(&["check", "--json"]).expect(5).text;
        assert!(text.contains(words), "{text}");
    }
    let migrate = release.with_consent(&["migrate-raft", "--voters", "1"]);
    let output = release.run(&migrate).expect(0);
    assert_eq!(output.summary()["parity"]["missing"], 0);
    assert_eq!(storage_of(&release, "openbao-0"), "raft");
    release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    assert_eq!(storage_of(&release, "openbao-0"), "file");
    Figures::default()
}

/// The first run is killed after the source has stopped, and rolled back.
pub fn deployment_moves_to_the_release_beside_it() -> Figures {
    let kind = Kind {
        overlays: &["beside-vault"],
        ..PLAIN
    };
    let namespace = Release::deploy("deployment", kind);
    cluster().apply(&namespace, PVC);
    cluster().apply(&namespace, include_str!("../cluster/deployment.yaml"));
    let pods = || {
        let names = "-o=jsonpath={.items[*].metadata.name}";
        // A pod that has ended is listed for another moment.
        let live = "--field-selector=status.phase!=Failed,status.phase!=Succeeded";
        cluster().kubectl(&[
            "-n",
            &namespace,
            "get",
            "pods",
            "-l=app=secrets",
            live,
            names,
        ])
    };
    wait_for("the pod of the Deployment", || !pods().is_empty());
    let release = Release::fill(namespace.clone(), &pods(), kind);
    let migrate = release.with_consent(&["migrate-vault", "--vault=secrets", "--take-services"]);
    let killed = release.run_and_kill(&migrate, in_action("write-store", Duration::ZERO));
    assert_eq!((killed.code, pods().as_str()), (-1, ""), "{}", killed.text);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    assert_eq!(storage_of(&release, &pods()), "file");

    let outage = release.run(&migrate).expect(0).expect_parity();
    release.verify();
    assert_eq!(pods(), "");
    let selector = release.kubectl(&["get", "service", "secrets", "-o=jsonpath={.spec.selector}"]);
    assert!(
        selector.contains("openbao") && !selector.contains("secrets"),
        "{selector}"
    );
    Figures {
        outage: Some(outage),
        client: None,
    }
}
