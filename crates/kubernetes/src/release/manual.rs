//! Lets the operator change the release: prints exact instructions, then waits for the change.

use std::time::Duration;

use futures_util::FutureExt;

use super::objects::ReleaseObjects;
use super::spec::ReleaseSpec;
use crate::KubernetesPlatform;
use crate::api::wait::{tolerate_transient, wait_for};
use crate::pods::members::spec_replicas;
use baoctl_core::model::Meter;
use baoctl_platform::config::seal;
use baoctl_platform::{RaftSwitch, ReleaseChange, Result, refused};

/// Time for the operator, while clients may be waiting.
const MANUAL_TIMEOUT: Duration = Duration::from_mins(30);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl KubernetesPlatform {
    /// Returns the release on Raft and the steps to it, without asking the API server.
    pub(super) async fn preview_manual_steps(
        &self,
        switch: &RaftSwitch,
    ) -> Result<(ReleaseSpec, Vec<String>)> {
        let objects = ReleaseObjects::on_raft(self, switch).await?;
        let now = self.stateful_set().await?;
        let steps = objects.describe_changes(&now);
        let calls = steps.iter().map(|step| format!("manual step: {step}"));
        Ok((objects.spec(&now), calls.collect()))
    }

    /// Writes instructions for the operator; `None` if the change is done.
    pub(super) async fn write_instructions(
        &self,
        change: ReleaseChange<'_>,
        previous: &ReleaseSpec,
    ) -> Result<Option<String>> {
        let now = self.release_spec().await?;
        if self.list_problems(previous, change, &now).is_empty() {
            return Ok(None);
        }
        let (objects, hint) = match change {
            ReleaseChange::SwitchToRaft(switch) => {
                let objects = ReleaseObjects::on_raft(self, switch).await?;
                let hint = format!("With the chart, set {}.", objects.values);
                (objects, hint)
            }
            ReleaseChange::SwitchBack => (
                ReleaseObjects::of_previous(self, previous),
                "With helm, run `helm rollback` to the previous revision. Also remove the variables that were set for Raft."
                    .to_owned(),
            ),
        };
        let steps = objects.describe_changes(&self.stateful_set().await?);
        let first = self.layout.member(0);
        Ok(Some(format!(
            "manual step: make these changes now; the run continues by itself when it sees them\n  - {}\n\
             Delete no pod: the run replaces {first} later. Change neither the image nor anything else.\n{hint} \
             With helm 4, add --server-side=false.\n{}",
            steps.join("\n  - "),
            whole_diff(&now.config, &objects.config)
        )))
    }

    /// Waits until the operator has made the change.
    pub(super) async fn await_manual_change(
        &self,
        change: ReleaseChange<'_>,
        previous: &ReleaseSpec,
        meter: &dyn Meter,
    ) -> Result<()> {
        let (what, command) = match change {
            ReleaseChange::SwitchToRaft(_) => ("the switch to Raft", "resume"),
            ReleaseChange::SwitchBack => ("the switch back", "rollback"),
        };
        await_change(meter, what, command, || async {
            let set = self.stateful_set().await?;
            let mut written = ReleaseSpec::new(&set, self.config_text().await?);
            // The operator writes the spec, not the replicas that are noted while members are
            // scaled away.
            written.replicas = spec_replicas(&set);
            Ok(self.list_problems(previous, change, &written))
        })
        .await
    }
}

/// Returns a diff that shows the whole configuration, so that it can be copied.
fn whole_diff(now: &str, then: &str) -> String {
    let lines = now.lines().count() + then.lines().count();
    let names = ["server configuration (now)", "server configuration (then)"];
    let diff = seal::diff(now, then, names, lines);
    if seal::to_record(then) == then {
        return diff;
    }
    format!("Keep your own values where it says (hidden).\n{diff}")
}

/// Waits until nothing is missing. `command` repeats the instructions.
pub(super) async fn await_change<F>(
    meter: &dyn Meter,
    what: &str,
    command: &str,
    mut missing: impl FnMut() -> F + Send,
) -> Result<()>
where
    F: Future<Output = Result<Vec<String>>> + Send,
{
    let report = |missing: Result<Vec<String>>| {
        let observed = missing.map(|it| it.is_empty().then_some(()).ok_or(it.join("; ")));
        let show = |last: &String| meter.waiting(&format!("{what}, a manual step: {last}"));
        Ok(tolerate_transient(observed)?.inspect_err(show))
    };
    let last = wait_for(MANUAL_TIMEOUT, POLL_INTERVAL, || missing().map(report)).await?;
    last.map_err(|last| {
        refused!("{what} was not made within {} minutes; still missing: {last}. `baoctl {command}` repeats the instructions and waits \
             again",
            MANUAL_TIMEOUT.as_secs() / 60)
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use tokio::time::Instant;

    use super::*;
    use baoctl_core::model::{SilentMeter, Unit};

    #[test]
    fn diff_shows_the_whole_configuration() {
        let now = "some = 1\n".repeat(20) + "line = 20\n" + &"more = 2\n".repeat(20);
        let then = now.replace("line = 20\n", "another = 3\n");
        let diff = whole_diff(&now, &then);
        let new: Vec<&str> = diff
            .lines()
            .skip_while(|line| !line.starts_with("@@"))
            .skip(1)
            .filter(|line| !line.starts_with('-'))
            .map(|line| &line[1..])
            .collect();
        assert_eq!(new, then.lines().collect::<Vec<_>>());
    }

    #[tokio::test(start_paused = true)]
    async fn wait_for_manual_change_ends() {
        let began = Instant::now();
        let error = await_change(&SilentMeter, "it", "resume", || async {
            Ok(vec!["1 replicas instead of 3".to_owned()])
        })
        .await
        .unwrap_err()
        .to_string();
        assert!(error.contains("1 replicas instead of 3"), "{error}");
        assert!(error.contains("`baoctl resume`"), "{error}");
        assert!(began.elapsed() < MANUAL_TIMEOUT + POLL_INTERVAL * 2);
    }

    #[derive(Default)]
    struct MessageRecorder(Mutex<Vec<String>>);

    impl Meter for MessageRecorder {
        fn total(&self, _: Unit, _: u64) {}
        fn advance(&self, _: Unit, _: u64) {}
        fn waiting(&self, what: &str) {
            self.0.lock().unwrap().push(what.to_owned());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn wait_for_manual_change_reports_what_is_missing() {
        let mut answers = vec![vec![], vec!["the image is b instead of a".to_owned()]];
        let meter = MessageRecorder::default();
        let missing = || std::future::ready(Ok(answers.pop().unwrap()));
        await_change(&meter, "it", "resume", missing).await.unwrap();
        let messages = meter.0.into_inner().unwrap();
        assert_eq!(messages, ["it, a manual step: the image is b instead of a"]);
    }
}
