//! The move to Raft, its rollback and a second move, as the clients of two Services see them.

use serde_json::Value;

use crate::addresses::expect_all_answer;
use crate::backup;
use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::flux::Platform;
use crate::operator::CommandOutput;
use crate::reading_client::ReadingClient;
use crate::release::{PLAIN, Release};
use crate::rollback::expect_rolled_back;
use crate::rolling::UPGRADE;
use crate::routes::dry_run_changes_nothing;

/// Seconds that a client may wait longer than the reported outage.
const ALLOWANCE: f64 = 3.0;
/// Scripts of `sed` that change values which have nothing to do with the storage.
pub const LATER_VALUES: [&str; 2] = [
    r"s/^\( *\)dataStorage:/\1resources: {limits: {memory: 900Mi}}\n&/",
    r#"s/^\( *\)ui = true/&\n\1default_lease_ttl = "99h"/"#,
];

struct Story<'a> {
    release: &'a Release,
    flux: Option<&'a Platform>,
    clients: [ReadingClient<'a>; 2],
    /// The gaps that were longer than allowed.
    long_gaps: Vec<String>,
}

/// Expects that the first member runs with [`LATER_VALUES`], and this limit of memory.
#[track_caller]
pub fn expect_later_values(release: &Release, memory: &str) {
    let limit = "-o=jsonpath={.spec.containers[0].resources.limits.memory}";
    assert_eq!(release.kubectl(&["get", "pod", "openbao-0", limit]), memory);
    let (_, tuned) = release.api("openbao-0").get("sys/mounts/secret/tune");
    assert_eq!(tuned["data"]["default_lease_ttl"], 99 * 3600, "{tuned}");
}

impl<'a> Story<'a> {
    fn start(release: &'a Release, flux: Option<&'a Platform>) -> Self {
        let clients = ["openbao", "openbao-active"].map(|it| ReadingClient::start(release, it));
        Self {
            release,
            flux,
            clients,
            long_gaps: Vec::new(),
        }
    }

    /// Runs a command, and compares what it reports with what the clients saw.
    fn run(&mut self, words: &[&str]) -> CommandOutput {
        let repository = self
            .flux
            .map(|it| format!("--repo={}", it.root().display()));
        let words: Vec<&str> = words.iter().copied().chain(repository.as_deref()).collect();
        let output = self
            .release
            .run(&self.release.with_consent(&words))
            .expect(0);
        let ended = output
            .events
            .iter()
            .find(|it| it["event"] == "outage-ended");
        let mut reported = ended.map_or(0.0, |it| it["seconds"].as_f64().unwrap());
        if words[0] == "upgrade" {
            let wait = output.summary()["facts"]["longest wait for a leader"].as_str();
            reported = wait.unwrap().trim_end_matches(" s").parse().unwrap();
        }
        for client in &mut self.clients {
            let (gap, service) = (client.expect_served(), client.service);
            let line = format!(
                "{}: {reported:.1} s reported, {gap:.1} s on {service}",
                words[0]
            );
            println!("    {line}");
            self.long_gaps
                .extend((gap > reported + ALLOWANCE).then_some(line));
        }
        output
    }

    fn land(&mut self) {
        let Some(flux) = self.flux else { return };
        flux.merge();
        flux.publish();
        let landed = self.run(&["land", "--watch=2s"]);
        let returned = landed.finished("return-to-source");
        assert!(returned.ends_with("no server restarted"), "{returned}");
        flux.await_ready();
    }

    fn list_secrets(&self, labels: &str) -> String {
        self.release
            .kubectl(&["get", "secrets", "-l", labels, "-o=name"])
    }

    /// Changes the values by a commit, or by `helm` with as short a history as that of Flux.
    fn change_values(&self, script: &str) {
        let Some(flux) = self.flux else {
            let (namespace, chart) = (&self.release.namespace, cluster().chart.display());
            let script = format!(
                "helm -n {namespace} get values openbao -o yaml | sed '{script}' |
                 helm -n {namespace} upgrade openbao '{chart}' --history-max=5 -f -"
            );
            expect_success(&cluster().shell(&script).output().unwrap(), &script);
            return;
        };
        let before = self.list_secrets("owner=helm");
        flux.shell(&format!(
            "sed -i '{script}' infrastructure/openbao/helm-release.yaml; git commit -qam later"
        ));
        flux.publish();
        wait_for("a new revision", || {
            self.list_secrets("owner=helm") != before
        });
        flux.await_ready();
    }

    fn raise_memory(&self, limits: std::ops::RangeInclusive<u32>) {
        for limit in limits {
            self.change_values(&format!("s/memory: 9..Mi/memory: {limit}Mi/"));
        }
    }

    /// Without Flux it uses `--reuse-values`, which makes the values for Raft the chart's defaults.
    fn raise_memory_once_more(&self, limit: u32) {
        if self.flux.is_some() {
            return self.raise_memory(limit..=limit);
        }
        self.reuse_values(&format!("--set=server.resources.limits.memory={limit}Mi"));
    }

    fn reuse_values(&self, flag: &str) -> String {
        let (namespace, chart) = (&self.release.namespace, cluster().chart.to_str().unwrap());
        let upgrade = [
            "upgrade",
            "openbao",
            chart,
            "--reuse-values",
            "--history-max=5",
        ];
        cluster().helm(&[&upgrade[..], &["-n", namespace, flag]].concat())
    }

    fn describe_rollback(&self) -> String {
        let history = self.release.run(&["history", "--json"]).expect(0);
        let runs = history.events[0]["runs"].as_array().unwrap();
        runs.last().unwrap()["rollback"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    /// Expects that `history` knows whether the copies of the pruned revisions exist.
    fn expect_true_history(&self) {
        let release = self.release;
        assert_eq!(self.list_secrets("owner=helm,version in (1,2)"), "");
        let copies = release.kubectl(&["get", "secrets", "-l=baoctl/revision", "-o=json"]);
        release.kubectl(&["delete", "secrets", "-l=baoctl/revision"]);
        let said = self.describe_rollback();
        assert!(said.starts_with("not now: helm no longer has"), "{said}");
        cluster().apply(&release.namespace, &copies);
        let said = self.describe_rollback();
        assert!(said.starts_with("possible"), "{said}");
    }

    fn tell(&mut self) -> Figures {
        let release = self.release;
        let migrated = self.run(&["migrate-raft"]);
        let outage = migrated.expect_parity();
        expect_all_answer(&migrated);
        self.land();
        for script in LATER_VALUES {
            self.change_values(script);
        }
        self.raise_memory(901..=903);
        self.raise_memory_once_more(904);
        self.expect_true_history();

        let said = self.run(&["rollback", "--keep-writes"]).text;
        assert!(
            said.contains("server.resources.limits.memory")
                && !said.contains("could not")
                && !said.contains("did not pass"),
            "{said}"
        );
        expect_rolled_back(release);
        expect_later_values(release, "904Mi");
        release.expect_objects_of_helm();
        let next = self.reuse_values("--dry-run=client");
        assert!(
            next.contains("904Mi") && !next.contains(r#"storage "raft""#),
            "{next}"
        );
        self.land();

        self.run(&["migrate-raft"]).expect_parity();
        release.expect_helm_agrees();
        self.land();
        backup::schedule(release);
        self.run(&UPGRADE);
        self.land();
        release.verify();
        expect_later_values(release, "904Mi");
        Figures {
            outage: Some(outage),
            client: None,
        }
    }

    /// Expects that a cleanup leaves nothing of the rollback, but the Service that is in use again.
    fn clean_up(&self) {
        let release = self.release;
        release
            .run(&release.with_consent(&["cleanup", "--all", "--grace=0s"]))
            .expect(0);
        assert_eq!(self.list_secrets("baoctl/revision"), "");
        let service = release.kubectl(&["get", "service", "openbao-active", "-o=json"]);
        assert!(
            !service.contains("baoctl/") && !service.contains("resource-policy"),
            "{service}"
        );
        let service: Value = serde_json::from_str(&service).unwrap();
        assert_eq!(service["spec"]["selector"]["openbao-active"], "true");
    }

    fn end_clients(&self) {
        self.clients.iter().for_each(ReadingClient::end);
    }
}

/// Other cases share the processor with this one, so it prints its gaps and does not judge them.
pub fn clients_read_their_writes_on_the_way_to_raft_and_back() -> Figures {
    let release = Release::install("round-trip", PLAIN);
    dry_run_changes_nothing(&release);
    let mut story = Story::start(&release, None);
    let figures = story.tell();
    story.end_clients();
    story.clean_up();
    figures
}

/// The same by commits. Then the upgrade is rolled back, after Flux has pruned its revision too.
pub fn full_flux_clients_read_their_writes_on_the_way_to_raft_and_back() -> Figures {
    let flux = Platform::install_flux_only("flux-round-trip");
    let (release, repository) = (&flux.release, format!("--repo={}", flux.root().display()));
    let mut story = Story::start(release, Some(&flux));
    let figures = story.tell();
    story.end_clients();

    story.raise_memory(905..=908);
    release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    assert_eq!(release.api("openbao-0").seal_status()["version"], "2.6.2");
    expect_later_values(release, "908Mi");
    flux.merge();
    flux.publish();
    release
        .run(&release.with_consent(&["land", "--watch=2s", &repository]))
        .expect(0);
    story.clean_up();
    assert_eq!(story.long_gaps, [""; 0]);
    figures
}
