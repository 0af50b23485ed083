//! The Kubernetes platform behaves like the scripted and the local one.

use baoctl_kubernetes::{Cluster, KubernetesPlatform, Options};

use crate::api::runtime;
use crate::behaviour::check_platform;
use crate::figures::Figures;
use crate::release::{Kind, PLAIN, Release};

pub fn full_platform_behaviour() -> Figures {
    let kind = Kind {
        overlays: &["no-hook"],
        ..PLAIN
    };
    let release = Release::install("platform", kind);
    runtime().block_on(check_platform(&open_platform(&release)));
    Figures::default()
}

/// Opens the platform of a release, with the least Role.
pub fn open_platform(release: &Release) -> KubernetesPlatform {
    let options = Options {
        kubeconfig: Some(release.kubeconfig()),
        namespace: release.namespace.clone(),
        release: release.kind.name.to_owned(),
        driver: None,
        force_conflicts: false,
        chart: None,
        values: None,
        unseal_secret: release.kind.unseal_secret.to_owned(),
        helper_image: None,
        run_dir: release.directory.path().join("behaviour"),
        members: 3,
        observe_only: false,
        is_source: false,
    };
    runtime().block_on(async {
        let connected =
            Cluster::connect(Some(&release.kubeconfig()), None, &release.namespace).await;
        let platform = KubernetesPlatform::find(connected.unwrap(), options).await;
        platform.unwrap()
    })
}
