//! Files that add hooks to a built-in runbook.

use baoctl_actions::runbook::{EMBEDDED, Extension, Loaded, Moment};
use baoctl_core::journal::RunbookText;

const CUTOVER: &str = include_str!("../../../../docs/examples/our-cutover.yaml");
const HEAD: &str = "version: 1\nname: own\n";
const TELL: &str = "[command: {title: tell, run: ['true'], impact: read}]";

fn apply(text: &str, base: &str) -> Loaded {
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(&file, text).unwrap();
    let hooks = Extension::find(file.path().to_str().unwrap()).unwrap();
    hooks.unwrap().apply(&Loaded::named(base).unwrap()).unwrap()
}

#[test]
fn hooks_of_the_outage_stand_where_clients_are_served_and_nothing_is_half_done() {
    let text = format!("{HEAD}before: {{outage: {TELL}}}\nafter: {{outage: {TELL}}}\n");
    for (name, _) in EMBEDDED {
        let loaded = apply(&text, name);
        let all = loaded.runbook.list_actions();
        let find = |moment| all.iter().position(|it| it.moment == Some(moment));
        let Some((first, last)) = find(Moment::BeforeOutage).zip(find(Moment::AfterOutage)) else {
            let without = ["scale", "join-host", "rotate-keys", "schedule-backups"];
            assert!(without.contains(&name), "{name}");
            assert!(loaded.warnings[0].message.contains("has no outage"));
            continue;
        };
        assert_eq!(loaded.warnings, [], "{name}");
        for it in all[..first].iter().chain(&all[last..]) {
            let kind = it.action.kind();
            let within = [
                "suspend-automation",
                "route-to-first",
                "route-to-all",
                "stash-unseal-key",
                "seal-source",
                "switch-to-raft",
                "unseal",
                "return-unseal-key",
                "join",
                "roll-members",
                "rejoin-members",
            ];
            assert!(!within.contains(&kind), "{name}: {kind}");
        }
    }
}

#[test]
fn hooks_run_in_the_order_of_their_moments() {
    let all = format!(
        "{{outage: {TELL}, run: {TELL}, followers: {TELL}, leader: {TELL}, backup: {TELL}}}"
    );
    let text = format!("{HEAD}before: {all}\nafter: {all}\non-failure: {TELL}\n");
    let loaded = apply(&text, "restart");
    let placed = loaded.runbook.list_actions().into_iter();
    let names = Vec::from_iter(placed.map(|it| format!("{}-{}", it.step, it.index)));
    // Journals have these numbers.
    assert_eq!(
        names.join(" "),
        "backup-1000 backup-2000 backup-0 backup-1 backup-5000 trial-0 \
         followers-2000 followers-3000 followers-0 followers-5000 \
         leader-2000 leader-0 leader-4000 leader-5000 end-6000 on-failure-7000"
    );
}

#[test]
fn one_file_serves_each_runbook_and_the_result_is_a_whole_one() {
    for (name, _) in EMBEDDED {
        let loaded = apply(CUTOVER, name);
        let again = Loaded::parse(&loaded.text, "whole", None).unwrap().runbook;
        assert_eq!(again, loaded.runbook);
        assert_eq!(again.name, "our-cutover");
        assert_eq!(again.steps, Loaded::named(name).unwrap().runbook.steps);
        let is_left_out = |it: &baoctl_actions::runbook::Finding| {
            it.line == 11 && it.message.contains("no step `verify`")
        };
        assert_eq!(
            loaded.warnings.iter().any(is_left_out),
            again.step("verify").is_none(),
            "{name}"
        );
        assert_eq!(
            again.after.contains_key("verify"),
            again.step("verify").is_some()
        );
    }
}

fn list_hook_steps(loaded: &Loaded) -> Vec<&str> {
    let hooks = loaded.runbook.list_actions().into_iter();
    hooks
        .filter(|it| it.moment.is_some())
        .map(|it| it.step)
        .collect()
}

#[test]
fn hooks_find_their_steps_by_earlier_names_and_by_todays() {
    let hooks = |steps: &str| {
        let hooks = Vec::from_iter(steps.split(' ').map(|it| format!("{it}: {TELL}")));
        format!("{HEAD}after: {{{}}}\n", hooks.join(", "))
    };
    for (base, written, found) in [
        (
            "migrate-raft-direct",
            "backup test-keys switch migrate finish",
            "snapshot record-keys apply init land",
        ),
        (
            "migrate-host",
            "backup snapshot migrate",
            "snapshot snapshot init",
        ),
        (
            "restore-direct",
            "check switch restore",
            "snapshot apply restore",
        ),
        ("upgrade", "snapshot land", "backup finish"),
    ] {
        let loaded = apply(&hooks(written), base);
        assert_eq!(list_hook_steps(&loaded).join(" "), found, "{base}");
        assert_eq!(loaded.list_dropped_hooks(false), [""; 0], "{base}");
    }
    // There `init` has no data yet.
    let loaded = apply(&hooks("migrate"), "migrate-by-restore");
    assert!(loaded.list_dropped_hooks(false)[0].contains("no step `migrate`"));
}

#[test]
fn pause_between_init_and_restore_is_refused_where_clients_are_back_by_then() {
    let parse = |base: &str, place: &str, hook: &str| {
        let text = format!("{HEAD}extends: {base}\n{place}: {hook}}}\n");
        Loaded::parse(&text, "r.yaml", None)
    };
    let asks = "[pause: {question: Go?}]";
    for place in [
        "after: {init",
        "before: {join",
        "after: {unseal",
        "before: {restore",
    ] {
        for base in ["migrate-raft", "migrate-vault"] {
            let error = parse(base, place, asks).unwrap_err().to_string();
            assert!(
                error.contains("approve nothing") && error.contains("`before: outage`"),
                "{error}"
            );
            let warnings = parse(base, place, TELL).unwrap().warnings;
            assert!(warnings[0].message.contains("clients use the new cluster"));
        }
        parse("migrate-by-restore", place, asks).unwrap();
    }
    parse("migrate-raft-fast", "before: {restore", asks).unwrap_err();
    parse("migrate-host", "after: {init", asks).unwrap_err();
    // Their authors have known that clients are served.
    parse("migrate-raft-direct", "before: {join", asks).unwrap();
    parse("migrate-raft", "after: {migrate", asks).unwrap();
    parse("migrate-raft", "after: {restore", asks).unwrap();
}

#[test]
fn texts_of_the_operator_stay_as_they_are() {
    let words = [
        "sh",
        "-c",
        "echo '# a: b'\n  \"$X\" ü\t",
        "true",
        "1.0",
        "null",
        "",
        "~",
        "- x",
        "0x1F",
    ];
    let command =
        serde_json::json!([{"command": {"title": "no: yes", "run": words, "impact": "read"}}]);
    let text = format!("\u{feff}{HEAD}title: 'Ours: \"the\" #1'\non-failure: {command}\n");
    let runbook = apply(&text.replace('\n', "\r\n"), "migrate-raft").runbook;
    assert_eq!(runbook.title, "Ours: \"the\" #1");
    let read = serde_json::to_value(&runbook.on_failure).unwrap();
    assert_eq!(read[0]["command"]["run"], command[0]["command"]["run"]);
    assert_eq!(read[0]["command"]["title"], "no: yes");
}

#[test]
fn open_run_keeps_its_steps_and_notices_an_edited_hook() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, CUTOVER).unwrap();
    let mut recorded =
        RunbookText::from(&Loaded::file(file.path()).unwrap().with_voters(1).unwrap());
    // As an earlier version of baoctl might have had it, also against today's rules.
    let text = recorded.text.clone();
    for action in ["list-clients", "sync-clients"] {
        recorded.text = text.replace(&format!("      - {action}: {{}}\n"), "");
        assert_ne!(recorded.text, text);
        assert_eq!(
            Loaded::reload(file.path(), &recorded).unwrap().text,
            recorded.text
        );
    }
    std::fs::write(&file, CUTOVER.replace("./chat.sh", "./mail.sh")).unwrap();
    let edited = Loaded::reload(file.path(), &recorded).unwrap();
    assert_eq!(edited.text, recorded.text.replace("./chat.sh", "./mail.sh"));
}

#[test]
fn mistakes_are_named_with_their_line_in_the_operators_file() {
    let change = "command: {title: a, run: [a], impact: change}";
    let pause = "pause: {name: go, question: Go?}";
    let cases = [
        (
            "extends: migrate-rat".to_owned(),
            "3:10: `extends` takes a name that `baoctl runbook list` prints, not `migrate-rat`, did you mean `migrate-raft`?",
        ),
        (
            format!("after:\n  verfy: {TELL}"),
            "4:3: `verfy` is not `run`, `outage` or a step (snapshot, ",
        ),
        (
            format!("after:\n  outgae: {TELL}"),
            "did you mean `outage`?",
        ),
        (
            format!("after: {{}}\non_failure: {TELL}"),
            "4:1: unknown field `on_failure`, did you mean `on-failure`?",
        ),
        (
            "extends: upgrade\nreplicas: 1".to_owned(),
            "4:1: unknown field `replicas`",
        ),
        (
            "after:\n  run:\n    - seal-source".to_owned(),
            "5:7: `before` and `after` take only `command` and `pause`",
        ),
        (
            format!("before:\n  outage:\n    - {change}"),
            "5:7: a program of the outage may run several times",
        ),
        (
            format!("on-failure:\n  - {change}"),
            "4:5: `on-failure` takes only a `command` with `impact: read`",
        ),
        (
            format!("on-failure:\n  - {pause}"),
            "4:5: `on-failure` takes only",
        ),
        (
            format!("before:\n  run:\n    - {pause}\n  verify:\n    - {pause}"),
            "7:7: name `go` is already used in line 5",
        ),
        (
            "after:\n  run:\n    - command: {title: a, impact: read}".to_owned(),
            "`run` is missing",
        ),
        (
            format!("before:\n  init:\n    - {pause}"),
            "5:7: warning: this `pause` is within the outage",
        ),
    ];
    for (rest, expected) in cases {
        let found = match Loaded::parse(&format!("{HEAD}{rest}\n"), "r.yaml", None) {
            Ok(loaded) => loaded.warnings.iter().map(ToString::to_string).collect(),
            Err(error) => error.to_string(),
        };
        assert!(
            found.starts_with("r.yaml:") && found.contains(expected),
            "{rest}\n{found}"
        );
    }
}

#[test]
fn program_before_the_return_of_the_key_is_warned_of() {
    let tell = "      - command: {title: tell, run: [a], impact: read}\n      - return-unseal-key";
    let text = EMBEDDED[0].1.replace("      - return-unseal-key", tell);
    let warnings = Loaded::parse(&text, "r.yaml", None).unwrap().warnings;
    assert!(
        warnings[0]
            .message
            .contains("a member that restarts stays sealed")
    );
}
