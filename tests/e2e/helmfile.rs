//! A release of helmfile, which no run can suspend.

use std::process::Command;

use crate::cluster::{cluster, expect_success};
use crate::figures::Figures;
use crate::release::{PLAIN, Release};

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

pub fn full_helmfile_keeps_three_voters_after_the_printed_way() -> Figures {
    let made = Command::new("make").args(["-C", ROOT, "helmfile"]).output();
    expect_success(&made.unwrap(), "make helmfile");
    let release = Release::install("helmfile", PLAIN);
    let repository = release.directory.path().join("repository");
    let shell = |script: &str| {
        let script = format!(
            "mkdir -p {0}; cd {0}; PATH={ROOT}/.cache/helmfile/1.5.2/bin:$PATH\n{script}",
            repository.display()
        );
        let mut command = cluster().shell(&script);
        command.env("HELMFILE_UPGRADE_NOTICE_DISABLED", "true");
        expect_success(&command.output().unwrap(), &script)
    };
    shell(&format!(
        "(cat {}; echo 'fullnameOverride: {{{{ .Release.Name }}}}') >values.yaml.gotmpl; cat >helmfile.yaml <<END
releases:
  - name: openbao
    namespace: {}
    chart: {}
    values:
      - values.yaml.gotmpl
END
git init -q; git config user.name test; git config user.email test@example.invalid; git add .; git commit -qm one
helmfile sync",
        cluster().values("standalone-file").display(),
        release.namespace,
        cluster().chart.display()
    ));
    let find = |id: &str| {
        let events = release.run(&["check", "--json"]).expect(0).events;
        events.into_iter().find(|it| it["id"] == id).unwrap()
    };
    let before = find("cluster-owner");
    release
        .run(&release.with_consent(&["migrate-raft"]))
        .expect(0);
    let after = find("raft-owner");
    for found in [&before, &after] {
        let message = found["message"].as_str().unwrap();
        assert!(
            found["status"] == "warn"
                && message.contains("helmfile")
                && message.contains("return to file storage"),
            "{found}"
        );
    }

    let list_pods = || release.kubectl(&["get", "pods", "-o=jsonpath={.items[*].metadata.uid}"]);
    let pods = list_pods();
    let said = release
        .run(&["land", "--yes", "--repo", repository.to_str().unwrap()])
        .text;
    assert!(said.contains("openbao-raft.values.yaml"), "{said}");
    let by_land = "git switch $(git branch --list 'baoctl/*'); echo '      - openbao-raft.values.yaml' >>helmfile.yaml";
    let printed = after["hint"].as_str().unwrap().split('`').nth(1).unwrap();
    shell(&format!("{printed} >../printed.yaml"));
    for way in [by_land, "cp ../printed.yaml openbao-raft.values.yaml"] {
        shell(&format!("{way}; helmfile sync"));
        assert_eq!(find("raft-owner")["status"], "pass");
        release.verify();
        assert_eq!(list_pods(), pods);
    }
    release.expect_helm_agrees();
    Figures::default()
}
