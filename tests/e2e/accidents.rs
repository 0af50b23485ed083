//! Accidents that the commit draws. The operator types `check`, and then only what is printed.

use std::fs;
use std::thread::sleep;
use std::time::Duration;

use reqwest::Method;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;

use crate::api::runtime;
use crate::client::Client;
use crate::cluster::{cluster, wait_for};
use crate::figures::Figures;
use crate::operator::CommandOutput;
use crate::release::{PLAIN, Release, is_running};
use crate::repair::{apply_old_values, damage_store};
use crate::rolling::{await_serving, run};

/// The commands that may change something until all voters are back.
const COMMANDS: usize = 4;

type Accident = (&'static str, fn(&Release, &str));

/// The first ones need a leader, and after the last one none is left.
const ACCIDENTS: [Accident; 6] = [
    ("no-peer", remove_peer),
    ("lost-disk", lose_disk),
    ("damaged-store", damage_store),
    ("paused", |release, it| signal(release, it, Signal::STOP)),
    ("down", |release, it| signal(release, it, Signal::KILL)),
    ("old-values", |release, _| apply_old_values(release)),
];

pub fn lose_disk(release: &Release, member: &str) {
    release.kubectl(&["delete", "--wait=false", &format!("pvc/data-{member}")]);
    release.kubectl(&["delete", "pod", member]);
    cluster().renew_volumes();
}

fn remove_peer(release: &Release, member: &str) {
    let (path, body) = ("sys/storage/raft/remove-peer", json!({"server_id": member}));
    wait_for("the removal", || post(release, &[], path, &body));
}

/// Signals a server from this machine. In its container it is the first process, which ignores that.
fn signal(release: &Release, member: &str, signal: Signal) {
    let wanted = [
        format!("BAO_K8S_NAMESPACE={}\0", release.namespace),
        format!("BAO_K8S_POD_NAME={member}\0"),
    ];
    let mut processes = fs::read_dir("/proc").unwrap().map(|it| it.unwrap().path());
    let server = processes.find(|path| {
        let read = |name| fs::read_to_string(path.join(name)).unwrap_or_default();
        read("comm") == "bao\n"
            && read("cmdline").contains("\0server\0")
            && wanted.iter().all(|it| read("environ").contains(it))
    });
    let pid = server
        .unwrap()
        .file_name()
        .unwrap()
        .to_str()
        .unwrap()
        .parse();
    kill_process(Pid::from_raw(pid.unwrap()).unwrap(), signal).unwrap();
}

/// True if a member that is not paused leads, and takes this write.
fn post(release: &Release, paused: &[String], path: &str, body: &serde_json::Value) -> bool {
    let mut members = release.members().into_iter();
    members.any(|it| {
        !paused.contains(&it) && release.health_status(&it) == Some(200) && {
            let api = release.api(&it);
            runtime()
                .block_on(api.send(Method::POST, path, Some(body)))
                .0
                == 204
        }
    })
}

/// Types `check`, and compares its verdict with what a client gets before and after it.
fn check(release: &Release, paused: &[String]) -> CommandOutput {
    let is_served = || post(release, paused, "secret/probe", &json!({"v": 1}));
    let (before, output) = (is_served(), release.run(&["check"]));
    let verdict = output.text.lines().next().unwrap();
    println!("      check: exit {}, {verdict}", output.code);
    if before == is_served() {
        let is_true = verdict.contains("clients are served") == before;
        assert!(is_true && (before || output.code != 0), "{}", output.text);
    }
    output
}

/// Returns the last `repair` that an output offers, without its target.
fn find_repair(output: &CommandOutput) -> Option<Vec<String>> {
    let next = output.events.iter().find_map(|it| it["next"][0].as_str());
    let line = next.or_else(|| {
        output
            .text
            .rsplit('`')
            .find(|it| it.starts_with("baoctl repair"))
    });
    let words = shlex::split(line?)?.into_iter().skip(1);
    let is_of_target = |it: &String| ["--context", "--kubeconfig"].contains(&it.as_str());
    let mut words: Vec<String> = words.take_while(|it| !is_of_target(it)).collect();
    // Each command of a release gets this flag, and the parser takes it only once.
    if let Some(at) = words.iter().position(|it| it == "--unseal-secret") {
        words.drain(at..=at + 1);
    }
    Some(words)
}

pub fn lead_out(release: &Release, mut paused: Vec<String>) {
    let mut typed = 0;
    loop {
        let mut output = check(release, &paused);
        if output.code == 0 {
            return;
        }
        while output.code != 0 {
            let words = find_repair(&output).filter(|_| typed < COMMANDS);
            let words = words.unwrap_or_else(|| panic!("no way out:\n{}", output.text));
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            (output, typed) = (release.run(&release.with_consent(&words)), typed + 1);
            println!("      {}: exit {}", words.join(" "), output.code);
        }
        paused.clear();
    }
}

/// `BAOCTL_ACCIDENTS` is their least number, and `BAOCTL_CRASH_OFFSET` the seed.
pub fn full_drawn_accidents_end_with_three_voters_and_every_write() -> Figures {
    let read = |name, default: usize| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let (count, mut state) = (read("BAOCTL_ACCIDENTS", 3), read("BAOCTL_CRASH_OFFSET", 1));
    let release = Release::install(&format!("accidents-{state}"), PLAIN);
    let mut draw = |end: usize| {
        state = (state * 1_103_515_245 + 12_345) % (1 << 31);
        (state >> 16) % end
    };
    run(&release, &["migrate-raft"]);
    let (client, mut happened) = (Client::start(&release), 0);
    while happened < count {
        let (first, at, mut paused) = (draw(ACCIDENTS.len()), draw(3), Vec::new());
        let has_second = draw(2) == 0 && first + 1 < ACCIDENTS.len();
        let second = has_second.then(|| 1 + draw(ACCIDENTS.len() - 1));
        for (kind, ordinal) in [first].into_iter().chain(second).zip(at..) {
            let ((name, strike), member) = (ACCIDENTS[kind], &release.members()[ordinal % 3]);
            println!("    {name}: {member}");
            assert!(is_running(&release.namespace, member));
            strike(&release, member);
            paused.extend((name == "paused").then(|| member.clone()));
            happened += 1;
        }
        // A leader notices within this time that it has lost its majority.
        sleep(Duration::from_secs(6));
        lead_out(&release, paused);
        await_serving(&release);
        release.verify();
    }
    println!("    {happened} accidents");
    client.end();
    release.expect_helm_agrees();
    Figures::default()
}
