//! Right values, with something around them that would do harm after the merge.

use serde_json::Value;

use super::Repository;

const VALUES: &str = "vault/release.yaml";

/// Expects exactly one hazard for each of these texts, and a last line that counts them.
#[track_caller]
fn assert_hazards(repository: &Repository, texts: &[&str]) -> String {
    let printed: Value = serde_json::from_str(&repository.preview(&["--json"], 0, &[])).unwrap();
    let found = &printed["repository"];
    let hazards = found["hazards"].as_array().unwrap();
    assert_eq!(hazards.len(), texts.len(), "{hazards:#?}");
    for (hazard, text) in hazards.iter().zip(texts) {
        assert!(hazard.as_str().unwrap().contains(text), "{hazard}");
    }
    let result = found["result"].as_str().unwrap();
    assert_eq!(result.contains("Do not merge yet"), !texts.is_empty());
    found["diff"].as_str().unwrap().to_owned()
}

#[test]
fn hook_that_initialises_is_named_with_its_keys_and_in_the_pull_request() {
    let repository = Repository::case("hook-initialises");
    let hook = "argocd/openbao.yaml:18: server.postStart initialises";
    assert_hazards(&repository, &[hook, "do not unseal the others"]);
    let said = String::from_utf8(repository.land(&["--dry-run"]).stderr).unwrap();
    assert!(said.lines().last().unwrap().contains("2 open hazards"));
    let release = baoctl_gitops::Release {
        name: "openbao".to_owned(),
        namespace: "vault".to_owned(),
        replicas: 3,
        max_entry_size: None,
        version: None,
        cluster: None,
        context: String::new(),
    };
    let change = baoctl_gitops::prepare(&repository.root(), &release, false).unwrap();
    let message = baoctl_gitops::Branch::new(&release, &change, false, None).message;
    assert!(
        message.contains(&format!("Open hazards:\n\n- {hook}")),
        "{message}"
    );
}

#[test]
fn sidecar_that_initialises_by_a_mounted_script_is_named() {
    let repository = Repository::case("certificate-has-the-names");
    let pod = "      extraContainers:\n        - {name: setup, command: [/own/start.sh]}\n      volumes:\n        - {name: own, configMap: {name: scripts}}\n";
    repository.change(VALUES, "      volumes:\n", pod);
    assert_hazards(&repository, &[]);
    repository.add(
        "vault/scripts.yaml",
        "kind: ConfigMap\nmetadata: {name: scripts}\ndata: {start.sh: bao operator init}\n",
    );
    assert_hazards(&repository, &["server.extraContainers initialises"]);
}

#[test]
fn missing_ca_is_named_and_a_certificate_gets_only_the_names_that_it_lacks() {
    assert_hazards(&Repository::case("private-ca"), &["BAO_CACERT"]);
    let (repository, file) = (
        Repository::case("certificate-has-the-names"),
        "vault/certificate.yaml",
    );
    assert!(!assert_hazards(&repository, &[]).contains(file));
    repository.change(file, "*.openbao-internal", "openbao-0.openbao-internal");
    assert!(assert_hazards(&repository, &[]).contains("+    - \"*.openbao-internal\""));
}

#[test]
fn certificate_for_a_public_name_gets_no_name_of_the_cluster() {
    let (repository, file) = (Repository::case("private-ca"), "vault/certificate.yaml");
    repository.change(file, "openbao.vault.svc", "openbao.example.org");
    let diff = assert_hazards(&repository, &["BAO_CACERT", "needs the names"]);
    assert!(!diff.contains(file), "{diff}");
}

#[test]
fn job_that_will_run_again_is_named() {
    let named = "vault/seed.yaml:2: Job seed gets another address, so it runs again";
    assert_hazards(&Repository::case("job-runs-again"), &[named]);
}

#[test]
fn unsealer_with_a_chart_of_its_own_keeps_its_address() {
    let (repository, file) = (Repository::case("unsealer-release"), "vault/unsealer.yaml");
    repository.change(file, "name: unsealer", "name: opener");
    let diff = assert_hazards(&repository, &["vault/unsealer.yaml:1 unseals one member"]);
    assert!(!diff.contains(file), "{diff}");
}

#[test]
fn volumes_that_are_made_by_hand_must_be_enough() {
    let repository = Repository::case("one-static-volume");
    assert_hazards(
        &repository,
        &["vault/volume.yaml:2: with StorageClass by-hand"],
    );
    repository.preview(&[], 0, &["has 1 for 3 members", "--voters 1"]);
    let volume = "---\nkind: PersistentVolume\nspec: {storageClassName: by-hand}\n";
    repository.add("vault/more.yaml", &volume.repeat(2));
    assert_hazards(&repository, &[]);
}

#[test]
fn policy_allows_only_in_the_cluster_whose_rendered_path_leads_to_it() {
    let repository = Repository::case("path-by-replacement");
    let rule = "port: \"8201\"";
    assert!(assert_hazards(&repository, &["is for clusters/lab too"]).contains(rule));
    repository.expect(&["--dry-run"], 0, &[rule]);
    let of_lab = repository.expect(&["--dry-run", "--cluster-dir=clusters/lab"], 0, &[]);
    assert!(!of_lab.contains(rule), "{of_lab}");
    let demand = "    - authentication: {mode: required}\n      fromEndpoints:";
    repository.change("sites/south/open.yaml", "    - fromEndpoints:", demand);
    repository.expect(&["--dry-run", "--cluster-dir=clusters/lab"], 0, &[rule]);
}

#[test]
fn rolling_update_ends_in_git_as_in_the_cluster() {
    let repository = Repository::case("certificate-has-the-names");
    repository.change(
        VALUES,
        "    server:\n",
        "    server:\n      updateStrategyType: RollingUpdate\n",
    );
    repository.preview(&[], 0, &["+      updateStrategyType: OnDelete\n"]);
}

#[test]
fn refusal_has_the_true_reason_and_a_way_that_fits_the_release() {
    for (case, release, words) in [
        (
            "values-partly-missing",
            "vault",
            ["../private/values.yaml", "helm get values vault -n vault"],
        ),
        (
            "hashicorp-vault",
            "vault",
            ["baoctl migrate-vault --vault vault", "keep it stopped"],
        ),
        (
            "config-in-a-variable",
            "openbao",
            ["templates/server.yaml:19", "--from-directory"],
        ),
    ] {
        Repository::case(case).preview(&["--release", release], 2, &words);
    }
}

#[test]
fn other_objects_that_suit_a_single_server_are_named_and_stay() {
    let address = "http://openbao.vault.svc:8200";
    let pod =
        |container: &str| format!("kind: Deployment\nspec:\n  containers:\n    - {container}\n");
    let by_map = pod("{command: [bao operator unseal], envFrom: [{configMapRef: {name: own}}]}");
    for (text, words) in [
        (format!("kind: ConfigMap\nmetadata: {{name: own}}\ndata: {{A: '{address}'}}\n---\n{by_map}"), "unseals one member"),
        (pod(&format!("image: tools/vault-init:1\n      args: ['{address}']")), "unseals one member"),
        ("kind: PersistentVolumeClaim\nmetadata: {name: data-openbao-0}\nspec: {volumeName: a}\n".to_owned(), "serves one member"),
    ] {
        let repository = Repository::case("certificate-has-the-names");
        repository.add("vault/more.yaml", &text);
        assert!(!assert_hazards(&repository, &[words]).contains("more.yaml"));
    }
}

#[test]
fn clients_stay_where_servers_on_raft_do_not_label_their_leader() {
    let repository = Repository::case("certificate-has-the-names");
    repository.apply(&repository.preview(&[], 0, &[]));
    repository.add(
        "vault/store.yaml",
        "kind: SecretStore\nserver: https://openbao.vault.svc:8200\n",
    );
    repository.preview(&[], 0, &["+server: https://openbao-active"]);
    repository.change(VALUES, "service_registration \"kubernetes\" {}", "");
    assert_eq!(repository.preview(&[], 0, &[]), "");
}

#[test]
fn helm_release_that_flux_does_not_apply_is_named() {
    let named = "applies the HelmRelease in vault/release.yaml, so the merge may not reach";
    let repository = Repository::case("certificate-has-the-names");
    let (list, entry) = ("vault/kustomization.yaml", "  - release.yaml");
    repository.change(list, entry, "  # - release.yaml");
    assert_hazards(&repository, &[named]);
    repository.expect(&["--dry-run"], 0, &[named]);
    repository.change(list, "  # - release.yaml", entry);
    assert_hazards(&repository, &[]);

    // Its own kustomization has it, but that of the cluster leads elsewhere.
    let overlay = "prod/kustomization.yaml";
    let other = "apiVersion: v1\nkind: Namespace\nmetadata: {name: mail}\n";
    repository.add("prod/mail.yaml", other);
    repository.add(overlay, "resources: [mail.yaml]\n");
    repository.change("clusters/prod/vault.yaml", "./vault", "./prod");
    assert_hazards(&repository, &[named]);
    repository.expect(&["--dry-run"], 0, &[named, "name yours with --cluster-dir"]);
    repository.add(overlay, "resources: [mail.yaml, ../vault]\n");
    assert_hazards(&repository, &[]);
}

fn application(name: &str, source: &str) -> String {
    format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}}}\n\
         spec: {{source: {{repoURL: \"https://git.example.org/own\", {source}}}}}\n"
    )
}

#[test]
fn application_that_its_parent_leaves_out_is_named() {
    let repository = Repository::case("hook-initialises");
    let known = ["initialises", "do not unseal the others"];
    // Without a parent, a person applies both.
    repository.add("argocd/mail.yaml", &application("mail", "path: mail"));
    assert_hazards(&repository, &known);
    repository.add("root.yaml", &application("root", "path: argocd"));
    assert_hazards(&repository, &known);
    repository.add("argocd/kustomization.yaml", "resources: [mail.yaml]\n");
    let named = "applies the Application in argocd/openbao.yaml";
    assert_hazards(&repository, &[named, known[0], known[1]]);
}

fn flux(name: &str, path: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1\nkind: Kustomization\nmetadata: {{name: {name}}}\n\
         spec: {{path: ./{path}, sourceRef: {{kind: GitRepository, name: own}}}}\n"
    )
}

#[test]
fn flux_kustomization_that_is_switched_off_is_named() {
    let repository = Repository::case("certificate-has-the-names");
    // Nothing applies the first object, as with the Flux Operator.
    repository.add("clusters/prod/vault.yaml", &flux("apps", "apps"));
    repository.add("apps/mail.yaml", &flux("mail", "mail"));
    let list = "apps/kustomization.yaml";
    repository.add(list, "resources: [mail.yaml, vault.yaml]\n");
    repository.add("apps/vault.yaml", &flux("vault", "vault"));
    assert_hazards(&repository, &[]);
    repository.add(list, "resources: [mail.yaml]\n");
    let named = "applies apps/vault.yaml:1, which leads to the HelmRelease in vault/release.yaml";
    assert_hazards(&repository, &[named]);

    // Outside of each applied directory, only a comment tells it from a first object.
    repository.git(&["mv", "apps/vault.yaml", "vault.yaml"]);
    repository.add(list, "resources:\n- mail.yaml\n");
    let by_hand = "resources:\n#\n- ../vault.yaml\n";
    repository.add("bootstrap/kustomization.yaml", by_hand);
    assert_hazards(&repository, &[]);
    repository.add(list, "resources:\n- mail.yaml\n# - ../vault.yaml\n");
    assert_hazards(&repository, &["applies vault.yaml:1, which leads to"]);
}

#[test]
fn first_object_whose_children_apply_its_directory_is_not_switched_off() {
    let repository = Repository::case("certificate-has-the-names");
    repository.add("clusters/prod/vault.yaml", &flux("apps", "apps"));
    repository.add("apps/vault.yaml", &flux("vault", "vault"));
    repository.add("apps/flux.yaml", &flux("flux", "clusters/prod"));
    assert_hazards(&repository, &[]);
    repository.add("clusters/prod/kustomization.yaml", "resources: []\n");
    assert_hazards(&repository, &[]);
}

#[test]
fn application_applies_subdirectories_only_with_recurse() {
    let repository = Repository::case("hook-initialises");
    let known = ["initialises", "do not unseal the others"];
    repository.add("argocd/off/README.md", "");
    repository.git(&["mv", "argocd/openbao.yaml", "argocd/off"]);
    repository.add("argocd/mail.yaml", &application("mail", "path: mail"));
    let named = "applies the Application in argocd/off/openbao.yaml";
    for (options, is_applied) in [
        ("", false),
        ("directory: {recurse: false}", false),
        ("directory: {include: '*.yaml'}", false),
        ("directory: {recurse: true}", true),
        ("plugin: {name: own}", true),
    ] {
        let source = format!("path: argocd, {options}");
        repository.add("root.yaml", &application("root", &source));
        let all = [named, known[0], known[1]];
        assert_hazards(&repository, &all[usize::from(is_applied)..]);
    }
}

#[test]
fn job_initialises_only_by_the_scripts_that_it_runs() {
    let job = "apiVersion: batch/v1\nkind: CronJob\nmetadata: {name: save, namespace: vault}\nspec:\n  jobTemplate:\n    spec:\n      template:\n        spec:\n          \
               containers: [{name: a, command: [sh, /own/save.sh]}]\n          volumes: [{name: own, configMap: {name: scripts}}]\n";
    for (save, hazards) in [
        ("bao kv list secret", &[][..]),
        ("# After setup.sh", &[]),
        (". /own/setup.sh", &["CronJob save initialises"]),
    ] {
        for is_generated in [true, false] {
            let repository = Repository::case("certificate-has-the-names");
            repository.add("jobs/save.yaml", job);
            if is_generated {
                repository.add("jobs/setup.sh", "bao operator init\n");
                repository.add("jobs/save.sh", save);
                let list = "configMapGenerator: [{name: scripts, files: [setup.sh, save.sh]}]\n";
                repository.add("jobs/kustomization.yaml", list);
            } else {
                let data = format!("{{setup.sh: bao operator init, save.sh: '{save}'}}");
                let map = format!("kind: ConfigMap\nmetadata: {{name: scripts}}\ndata: {data}\n");
                repository.add("jobs/scripts.yaml", &map);
            }
            assert_hazards(&repository, hazards);
        }
    }
}

#[test]
fn network_policy_of_the_chart_is_a_hazard_only_with_rules_of_the_operator() {
    let with = |rules: &str| {
        let text = format!(
            "kind: HelmRelease\nmetadata: {{name: openbao}}\nspec:\n  chart: {{spec: {{chart: openbao}}}}\n  values:\n    \
             server:\n      networkPolicy:\n        enabled: true\n        {rules}\n"
        );
        Repository::of(&[(VALUES, &text)])
    };
    assert_hazards(&with(""), &[]);
    assert_hazards(&with("egress: []"), &[]);
    for rules in [
        "ingress: []",
        "ingress: [{ports: [{port: 8200}]}]",
        "egress: [{ports: [{port: 53}]}]",
    ] {
        assert_hazards(
            &with(rules),
            &["vault/release.yaml:9 has server.networkPolicy"],
        );
    }
}
