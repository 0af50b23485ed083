//! Compares the values of a repository with a release as it runs.

use serde_json::json;

use super::find::chart::CHART_CONFIG;
use super::*;

const SEAL: &str = "seal \"awskms\" {\n  kms_key_id = \"one\"\n}\n";
const COMPUTED: &str = "server: {{ .Values.all | toJson }}\n";

/// Prepares the move of a helmfile with these values, whose release has moved with this configuration.
fn prepare_beside(values: &str, set: &str, config: &str) -> std::result::Result<Change, String> {
    prepare_chart(["bao/openbao", "openbao:2.6.2"], values, set, config)
}

fn prepare_chart(
    [chart, image]: [&str; 2],
    values: &str,
    set: &str,
    config: &str,
) -> std::result::Result<Change, String> {
    let helmfile =
        format!("releases: [{{name: openbao, chart: {chart}, values: [v.yaml.gotmpl]}}]\n");
    let files = [("helmfile.yaml", &*helmfile), ("v.yaml.gotmpl", values)];
    prepare_files(files, image, set, config)
}

fn prepare_files(
    files: [(&str, &str); 2],
    image: &str,
    set: &str,
    config: &str,
) -> std::result::Result<Change, String> {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    for (name, text) in files {
        std::fs::write(root.join(name), text).unwrap();
    }
    program::run("sh", root, &["-ec", "git init -q; git add ."], &[]).unwrap();
    let release = Release {
        name: "openbao".to_owned(),
        namespace: "vault".to_owned(),
        replicas: 3,
        max_entry_size: None,
        version: None,
        cluster: None,
        context: "prod".to_owned(),
    };
    let (mut plan, config) = (
        GitPlan::new(root.to_owned(), release),
        config.replace("\"file\"", "\"raft\""),
    );
    let values = json!({"server": {
        "ha": {"enabled": true, "replicas": 3, "raft": {"enabled": true, "config": config}},
        "extraEnvironmentVars": {"ANY": "canary"},
    }});
    plan.live = Some(LiveRelease {
        set: set.to_owned(),
        image: Some(image.to_owned()),
        config,
        values,
    });
    plan.prepare().map_err(|it| it.to_string())
}

fn write_values(config: &str) -> String {
    format!(
        "server:\n  standalone:\n    config: |\n{}",
        text::yaml::indent(config, 6)
    )
}

#[test]
fn values_that_do_not_give_the_running_release_are_refused() {
    let own = format!("{CHART_CONFIG}{SEAL}");
    let values = write_values(&own);
    assert_eq!(
        prepare_beside(&values, "openbao", &own).unwrap().hazards,
        [""; 0]
    );
    for (set, config, difference) in [
        ("openbao", CHART_CONFIG, "the kind of seal"),
        (
            "openbao",
            &own.replace("one", "canary"),
            "the options of the seal",
        ),
        (
            "openbao",
            &own.replace("/data", "/other"),
            "the data directory",
        ),
        ("keys", &own, "the name of the StatefulSet"),
    ] {
        let why = prepare_beside(&values, set, config).unwrap_err();
        assert!(why.contains(difference) && !why.contains("canary"), "{why}");
    }
    let more = prepare_beside(
        &values,
        "openbao",
        &format!("{own}max_lease_ttl = \"1h\"\n"),
    );
    assert!(more.unwrap().hazards[0].contains("lose them: max_lease_ttl"));
    // A variable may have any value.
    prepare_beside(&values.replace("\"one", "\"${key}"), "openbao", &own).unwrap();
}

#[test]
fn script_that_passes_its_arguments_on_gets_its_file_edited_if_that_gives_the_running_release() {
    let sealed = format!("{CHART_CONFIG}{SEAL}");
    for (arguments, values, set, config, is_edited) in [
        ("\"$@\"", "ui: {}\n", "openbao", CHART_CONFIG, true),
        ("$*", &write_values(&sealed), "openbao", &sealed, true),
        ("\"$@\"", "ui: {}\n", "openbao", &sealed, false),
        ("\"$@\"", "ui: {}\n", "keys", CHART_CONFIG, false),
        ("\"$@\" $MORE", "ui: {}\n", "openbao", CHART_CONFIG, false),
    ] {
        let script = format!("helm upgrade --install openbao bao/openbao -f v.yaml {arguments}\n");
        let files = [("deploy.sh", &*script), ("v.yaml", values)];
        let change = prepare_files(files, "openbao:2.6.2", set, config).unwrap();
        let found = [
            change.diff.contains("+++ b/v.yaml"),
            !change.diff.contains("openbao-raft.values.yaml"),
            change.hazards.is_empty(),
        ];
        assert_eq!(found, [is_edited; 3], "{arguments} {set}: {}", change.diff);
    }
}

#[test]
fn script_that_a_hook_writes_from_its_own_text_is_no_hazard() {
    let retries = "until bao status; do bao operator unseal $KEY; sleep 2; done";
    for (write, is_hazard) in [
        (
            format!("cat > /tmp/unseal.sh <<'END'\n{retries}\nEND"),
            false,
        ),
        (
            format!("cat <<END >\"/tmp/unseal.sh\"\n{retries}\nEND"),
            false,
        ),
        (
            format!("tee /tmp/unseal.sh >/dev/null <<END\n{retries}\nEND"),
            false,
        ),
        (format!("cat > /tmp/other.sh <<END\n{retries}\nEND"), true),
        ("base64 -d /hook/text > /tmp/unseal.sh".to_owned(), true),
    ] {
        let hook = format!("{write}\nsetsid sh /tmp/unseal.sh >/dev/null 2>&1 &\n");
        let values = format!("server:\n  postStart: {}\n", json!(["sh", "-c", hook]));
        let hazards = prepare_beside(&values, "openbao", CHART_CONFIG)
            .unwrap()
            .hazards;
        let is_named = hazards.iter().any(|it| it.contains("unseal.sh, which"));
        assert_eq!(
            (is_named, hazards.len()),
            (is_hazard, usize::from(is_hazard)),
            "{hook}: {hazards:?}"
        );
    }
}

#[test]
fn default_configuration_keeps_the_data_directory_of_the_newer_chart() {
    let config = CHART_CONFIG.replace("/data", "/data/pebbledb");
    let change = prepare_beside("ui: {}\n", "openbao", &config).unwrap();
    assert!(
        change.diff.contains("/openbao/data/pebbledb"),
        "{}",
        change.diff
    );
}

#[test]
fn values_for_raft_with_another_data_directory_are_refused() {
    let values = "server:\n  ha:\n    enabled: true\n    raft:\n      enabled: true\n";
    let prepare = |path| prepare_beside(values, "openbao", &CHART_CONFIG.replace("/data", path));
    let why = prepare("/data/pebbledb").unwrap_err();
    assert!(
        why.contains("/openbao/data/pebbledb, and would start empty"),
        "{why}"
    );
    prepare("/data").unwrap();
    prepare("/data/").unwrap();
}

#[test]
fn computed_configuration_comes_from_the_running_release_unless_it_has_a_credential() {
    let own = format!("{CHART_CONFIG}{SEAL}");
    for values in [
        COMPUTED,
        &write_values(&own.replace("one", "{{ .Values.key }}")),
    ] {
        let diff = prepare_beside(values, "keys", &own).unwrap().diff;
        let words = [
            "b/openbao-raft.values.yaml",
            "replicas: 3",
            "//keys-2.",
            "kms_key_id = \"one\"",
        ];
        assert!(
            words.iter().all(|it| diff.contains(it)) && !diff.contains("canary"),
            "{diff}"
        );
    }
    let secret = own.replace("kms_key_id = \"one", "secret_key = \"canary");
    let why = prepare_beside(COMPUTED, "keys", &secret).unwrap_err();
    assert!(
        why.contains("--kube-context prod") && !why.contains("canary"),
        "{why}"
    );
}

#[test]
fn running_image_tells_vault_from_openbao_only_where_git_does_not() {
    let refuse = |values: &str, image| {
        prepare_chart(
            ["hashicorp/vault", image],
            values,
            "openbao-vault",
            CHART_CONFIG,
        )
        .err()
    };
    assert_eq!(refuse(COMPUTED, "openbao/openbao:2.6.2"), None);
    for (values, image) in [
        (COMPUTED, "images.example/vault:1.21.4"),
        // The merge would bring the chart's image back.
        (&write_values(CHART_CONFIG), "openbao/openbao:2.6.2"),
    ] {
        let why = refuse(values, image).unwrap();
        assert!(why.contains("installs HashiCorp Vault. "), "{why}");
        assert!(why.contains("--context prod -n vault`"), "{why}");
    }
}
