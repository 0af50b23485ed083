//! The operator's own unseal scripts, which must reach each member after the move.

use super::{RELEASE, Repository, assert_advice, assert_files};

const FIRST: [&str; 2] = ["Open hazards", "bin/open.sh unseals openbao-0 alone"];
const ONE: [&str; 2] = ["Open hazards", "bin/open.sh unseals one pod"];
const NONE: [&str; 2] = ["run openbao on Raft", "!unseals"];

/// `@U` is the call, and `@L` lists the pods.
fn fill(script: &str) -> String {
    let list = "kubectl -n vault get pods -l app.kubernetes.io/name=openbao -o name";
    script
        .replace("@U", "bao operator unseal")
        .replace("@L", list)
        + "\n"
}

#[track_caller]
fn assert_scripts(script: &str, others: &[(&str, &str)], words: &[&str]) {
    let script = fill(script);
    println!("{script}");
    let files = [("r.yaml", RELEASE), ("bin/open.sh", &script)];
    assert_files(&[&files, others].concat(), words);
}

#[test]
fn script_that_takes_one_pod_is_a_hazard_however_it_chooses() {
    for script in [
        "pod=$(@L -o jsonpath='{.items[0].metadata.name}')\nwhile read -r share; do\n  kubectl exec \"$pod\" -- @U \"$share\"\ndone </shares",
        "pod=\"$(@L |\n  head -n 1)\"\nfor i in 0 1 2; do kubectl exec $pod -- @U $(jq .keys[$i] k); done",
        "kubectl exec \"$(@L | awk 'NR==1 {print $1}')\" \\\n  -- @U",
        "pods=($(@L))\nkubectl exec ${pods[0]} -- @U",
        "for pod in $(@L | tail -1); do kubectl exec $pod -- @U; done",
        "for it in $(@L); do pod=$it; break; done\nkubectl exec $pod -- @U",
        "for pod in $(@L); do kubectl wait $pod; done\nkubectl exec sts/openbao -- @U",
        "@L | head -1 | xargs -I{} kubectl exec {} -- @U",
        "kubectl -n vault port-forward svc/openbao 8200 &\nfor key in $KEYS; do curl -d \"$key\" localhost:8200/v1/sys/unseal; done",
        "run() { kubectl exec \"$(@L | head -1)\" -- \"$@\"; }\nfor key in $KEYS; do run @U \"$key\"; done",
        "POD := $(shell @L | head -1)\nopen:\n\tkubectl exec $(POD) -- @U",
        "pod = api.list_namespaced_pod('vault').items[0]\nrun(['kubectl', 'exec', pod, 'bao', 'operator', 'unseal'])",
        "for pod in $(@L); do\n  kubectl exec $pod -- @U\n  break\ndone",
        "first() { @L | head -1; }\nfor pod in $(first); do kubectl exec $pod -- @U; done",
        "read -r pod < <(@L)\nkubectl exec $pod -- @U",
        "N=0\nkubectl exec openbao-$N -- @U",
        "IN=\"kubectl exec svc/openbao --\"\n$IN @U",
    ] {
        assert_scripts(script, &[], &ONE);
    }
}

#[test]
fn script_that_takes_the_first_member_is_a_hazard_whatever_else_it_repeats() {
    for script in [
        "pod=${1:-openbao-0}\nkubectl exec $pod -- @U",
        "for i in 1 2 3; do kubectl exec openbao-0 -- @U $(cat key-$i); done",
        "cat keys | xargs -n1 kubectl exec openbao-0 -- @U",
        "PODS=openbao-0\nfor pod in $PODS; do kubectl exec $pod -- @U; done",
        "for ns in a vault; do kubectl -n $ns exec openbao-0 -- @U; done",
        "kubectl exec openbao-0 -- @U # not openbao-1\necho \"then openbao-1\"",
        "open() {\n  local pod=$1 key=$2\n  kubectl exec $pod -- @U $key\n}\nfor key in a b; do open openbao-0 $key; done",
        "kubectl exec openbao-0 -- sh -c '\n  @U\n'",
        "export BAO_ADDR=http://openbao-0.openbao-internal:8200\n@U",
    ] {
        assert_scripts(script, &[], &FIRST);
    }
}

#[test]
fn script_that_reaches_each_member_is_no_hazard() {
    for script in [
        "for pod in $(@L); do\n  for key in a b; do kubectl exec $pod -- @U $key; done\ndone",
        "kubectl exec openbao-0 -- bao status\n@L | while read -r pod; do kubectl exec $pod -- @U; done",
        "while IFS= read -r pod; do kubectl exec $pod -- @U; done < <(@L)",
        "@L | xargs -I{} kubectl exec {} -- @U",
        "for n in $(seq 0 2); do pod=\"openbao-$n\"; kubectl exec \"$pod\" -- @U; done",
        "for ((k=0; k<3; k++)); do kubectl exec openbao-$k -- @U; done",
        "k=0\nwhile [ $k -lt 3 ]; do kubectl exec openbao-$k -- @U; k=$((k + 1)); done",
        "n=$(kubectl get sts -o jsonpath='{.items[0].spec.replicas}')\nfor k in $(seq 0 $n); do kubectl exec openbao-$k -- @U; done",
        "open() { kubectl exec \"$1\" -- @U; }\nopen openbao-0\nopen openbao-1\nopen openbao-2",
        "open() { kubectl exec $pod -- @U; }\nfor pod in $(@L); do open; done",
        "run() { kubectl exec $pod -- \"$@\"; }\nfor pod in $(@L); do run @U; done",
        "run() { p=$1; shift; kubectl exec $p -- \"$@\"; }\nfor pod in $(@L); do run $pod @U; done",
        "pods=(openbao-0 openbao-1 openbao-2)\nfor pod in \"${pods[@]}\"; do kubectl exec $pod -- @U; done",
        "for pod in $(@L); do\n  kubectl port-forward $pod 8200 &\n  curl localhost:8200/v1/sys/unseal\ndone",
        "for i in range(3):\n    run(f\"kubectl exec openbao-{i} -- @U {key}\")",
        "foreach ($pod in $pods) {\n  kubectl exec $pod -- @U\n}",
        "open:\n\tfor k in 0 1 2; do \\\n\t  kubectl exec openbao-$$k -- @U; \\\n\tdone",
    ] {
        assert_scripts(script, &[], &NONE);
    }
}

#[test]
fn script_for_another_server_or_that_only_prints_is_no_hazard() {
    for script in [
        "kubectl exec openbao-0 -- bao status ||\n  echo 'Type \"@U\".'",
        "cat <<END\nkubectl exec openbao-0 -- @U\nEND",
        "# kubectl exec openbao-0 -- @U",
        "docker exec openbao @U",
        "kubectl -n vault exec transit-0 -- @U",
        "NS=transit\nkubectl -n \"$NS\" exec openbao-0 -- @U",
        "BAO_ADDR=https://other.example.org @U",
        "until bao status; do @U $KEY; done",
    ] {
        assert_scripts(script, &[], &NONE);
    }
    let prose = fill("kubectl exec openbao-0 -- @U");
    assert_scripts("true", &[("NOTES.txt", &prose)], &NONE);
}

#[test]
fn pod_is_followed_into_files_that_a_script_reads_or_that_run_it() {
    let script = ". \"$(dirname \"$0\")/settings.sh\"\nfor pod in $members; do kubectl exec $pod -- @U; done";
    let settings = ("bin/settings.sh", "source ../.env\n");
    assert_scripts(script, &[settings, (".env", "members=openbao-0\n")], &FIRST);
    let all = (".env", "members=\"openbao-0 openbao-1 openbao-2\"\n");
    assert_scripts(script, &[settings, all], &NONE);

    let script = "kubectl exec \"$1\" -- @U";
    assert_scripts(script, &[("up.sh", "bin/open.sh openbao-0\n")], &FIRST);
    let all = (
        "up.sh",
        "for k in 0 1 2; do ./bin/open.sh openbao-$k; done\n",
    );
    assert_scripts(script, &[all], &NONE);
    assert_advice(
        &[("r.yaml", RELEASE), ("a.sh", &fill(script))],
        &["the pod that it is given"],
    );
}

#[test]
fn script_that_unseals_through_the_ingress_is_a_hazard() {
    let release = format!(
        "{RELEASE}  values:\n    server:\n      ingress: {{hosts: [{{host: bao.example.org}}]}}\n"
    );
    let script = fill("export BAO_ADDR=https://bao.example.org\n@U");
    assert_files(&[("r.yaml", &release), ("bin/open.sh", &script)], &ONE);
}

#[test]
fn cron_job_that_takes_one_pod_is_a_hazard_unless_there_is_one_voter() {
    let job = |script: &str| {
        fill(&format!(
            "kind: CronJob\nmetadata: {{name: open}}\nargs:\n  - |\n    {script}"
        ))
    };
    let each = job("for pod in $(@L); do kubectl exec $pod -- @U; done");
    assert_files(&[("r.yaml", RELEASE), ("job.yaml", &each)], &NONE);
    let one = job("kubectl exec $(@L | head -1) -- @U");
    let repository = Repository::of(&[("r.yaml", RELEASE), ("job.yaml", &one)]);
    assert!(
        repository
            .preview(&["--json"], 0, &[])
            .contains("job.yaml:1 unseals one pod")
    );
    assert!(
        !repository
            .preview(&["--json", "--voters=1"], 0, &[])
            .contains("job.yaml")
    );
}
