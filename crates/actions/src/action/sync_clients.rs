//! Lists the clients of the server, and waits until they are as healthy with the new cluster.

use std::collections::BTreeMap;

use super::prelude::*;
use baoctl_platform::{Client, FoundClients, name_some};

/// See [`super::ActionSpec::ListClients`].
pub struct ListClients;

/// See [`super::ActionSpec::SyncClients`].
pub struct SyncClients;

/// Time without a change for the better.
const LIMIT: Duration = Duration::from_mins(2);
const PAUSE: Duration = Duration::from_secs(2);
/// A container that restarts again and again is ready in between.
const STABLE: Duration = Duration::from_secs(15);
const NONE: &str = "found no client of this server";
/// Further searches for clients after an error that may pass.
const REPEATS: usize = 3;

/// Searches for clients. The outer error is that of a platform that is away, which the run can outlast.
async fn find_clients(ctx: &Context) -> Result<baoctl_platform::Result<FoundClients>> {
    let mut repeats = 0..REPEATS;
    loop {
        match ctx.platform.find_clients().await {
            Err(error) if error.is_transient() && repeats.next().is_some() => {}
            found => return Ok(found),
        }
        tokio::time::sleep(PAUSE).await;
        ctx.platform.release().await?;
    }
}

#[async_trait]
impl Action for ListClients {
    fn title(&self, _: &Context) -> String {
        "list the clients of the server".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "read the state of everything that has the address of the server"
        ])
    }

    /// Clients that cannot be listed stop no migration, which may be a rescue. It ends as not verified.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let (gap, clients) = match find_clients(ctx).await? {
            Ok(found) => (found.find_gap(), found.clients),
            Err(error) => (Some(FoundClients::describe_gap(error)), Vec::new()),
        };
        let unhealthy = clients.iter().filter(|it| it.problem.is_some()).count();
        let counted = (!clients.is_empty()).then(|| count_healthy(clients.len(), unhealthy));
        let unlisted = gap.as_ref().map(|it| it.message.clone());
        let summary = Vec::from_iter(counted.into_iter().chain(unlisted)).join("; ");
        if summary.is_empty() {
            return Ok(Observation::NotApplicable(NONE.to_owned()));
        }
        let evidence = Evidence::new(summary)
            .with_optional((!clients.is_empty()).then_some(KnownClients(clients)))
            .with_optional(gap.map(UnlistedClients));
        Ok(Observation::Done(evidence))
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        bail!("the list changes nothing")
    }
}

fn count_healthy(all: usize, unhealthy: usize) -> String {
    match (all, unhealthy) {
        (1, 0) => "the only client is healthy".to_owned(),
        (all, 0) => format!("all {all} clients are healthy"),
        (all, unhealthy) => format!("{} of {all} clients are healthy", all - unhealthy),
    }
}

/// Returns the states of each client that still exists, the earlier one first.
fn pair<'a>(
    before: &'a [Client],
    now: &'a [Client],
) -> impl Iterator<Item = (&'a Client, &'a Client)> {
    now.iter()
        .filter_map(move |now| Some((before.iter().find(|it| it.is_same(now))?, now)))
}

/// Returns the problem of each client that is worse than before, or has not synced since.
fn find_worse(before: &[Client], now: &[Client]) -> BTreeMap<String, String> {
    let worse = pair(before, now).filter_map(|(before, now)| {
        let problem = match &now.problem {
            Some(problem) if now.ready < before.ready => problem.as_str(),
            None if now.has_mark() && now.synced == before.synced => "not synced yet",
            _ => return None,
        };
        Some((now.to_string(), problem.to_owned()))
    });
    worse.collect()
}

fn find_restarted(before: &[Client], now: &[Client]) -> BTreeMap<String, String> {
    let restarted = pair(before, now).filter(|(before, now)| now.restarts > before.restarts);
    let describe =
        |(_, now): (_, &Client)| (now.to_string(), "restarts again and again".to_owned());
    restarted.map(describe).collect()
}

/// The clients with the new cluster.
struct Observed {
    now: Vec<Client>,
    worse: BTreeMap<String, String>,
}

async fn observe_clients(ctx: &Context, before: &[Client]) -> Result<Observed> {
    let since = ctx.state.outage_started_at();
    let now = ctx.platform.client_states(before, since).await?;
    let worse = find_worse(before, &now);
    if !worse.is_empty() || find_restarted(before, &now).is_empty() {
        return Ok(Observed { now, worse });
    }
    tokio::time::sleep(STABLE).await;
    let later = ctx.platform.client_states(before, since).await?;
    let worse = find_restarted(&now, &later);
    Ok(Observed { now: later, worse })
}

#[async_trait]
impl Action for SyncClients {
    fn title(&self, _: &Context) -> String {
        "sync the clients with the new cluster, and wait until they are healthy".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "annotate each ExternalSecret and PushSecret, so that it syncs now",
            "wait until each client is as healthy as before the outage"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.find::<KnownClients>().is_none() {
            return Ok(Observation::NotApplicable(NONE.to_owned()));
        }
        Ok(Observation::of_fact(ctx, evidence))
    }

    /// A client that is not healthy is named, and the run continues: its data is there.
    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let KnownClients(mut before) = ctx.fact()?;
        // They may have synced with the source since they were listed.
        let now = ctx.platform.client_states(&before, None).await?;
        for client in &mut before {
            let now = now.iter().find(|it| it.is_same(client));
            client.synced = now.and_then(|it| it.synced.clone());
        }
        let mut problems = BTreeMap::new();
        for client in before.iter().filter(|it| it.synced.is_some()) {
            if let Err(error) = ctx.platform.sync_client(client, &armed).await {
                problems.insert(client.to_string(), error.to_string());
            }
        }
        before.retain(|it| !problems.contains_key(&it.to_string()));
        let observe = async || {
            let observed = observe_clients(ctx, &before).await?;
            let (is_done, seen) = (observed.worse.is_empty(), name_some(&join(&observed.worse)));
            Ok(Readiness::ready_if(is_done, observed, seen))
        };
        let waited = ctx.wait_for("every client to be healthy", LIMIT, PAUSE, observe);
        let observed = match waited.await {
            Err(Error::Stuck { .. }) => observe_clients(ctx, &before).await?,
            observed => observed?,
        };
        problems.extend(observed.worse);
        for problem in join(&problems) {
            let message = format!("{problem}; before the outage it was healthier");
            ctx.note(Level::Warn, message);
        }
        Ok(evidence(&summarize(&observed.now, problems)).into())
    }
}

fn evidence(synced: &SyncedClients) -> Evidence {
    Evidence::new(&synced.summary).with(synced)
}

fn join(problems: &BTreeMap<String, String>) -> Vec<String> {
    let describe = |(client, problem)| format!("{client}: {problem}");
    problems.iter().map(describe).collect()
}

fn summarize(now: &[Client], problems: BTreeMap<String, String>) -> SyncedClients {
    let is_other = |it: &&Client| !problems.contains_key(&it.to_string());
    let others = || now.iter().filter(is_other);
    let unhealthy = problems.len() + others().filter(|it| it.problem.is_some()).count();
    let mut summary = count_healthy(problems.len() + others().count(), unhealthy);
    let mut failed: Vec<&Client> = now.iter().filter(|it| it.failures > 0).collect();
    failed.sort_by_key(|it| std::cmp::Reverse(it.failures));
    let describe = |it: &&Client| {
        let end = it.problem.as_ref().map_or(", and is healthy again", |_| "");
        let times = match it.failures {
            1 => "once",
            count => &format!("{count} times"),
        };
        format!("{it} failed at least {times} since the outage began{end}")
    };
    let failures: Vec<String> = failed.iter().map(describe).collect();
    if !failures.is_empty() {
        summary = format!("{summary}; {}", name_some(&failures));
    }
    SyncedClients {
        summary,
        problems,
        failures,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn secret(name: &str, problem: Option<&str>, synced: &str) -> Client {
        Client {
            kind: "ExternalSecret".to_owned(),
            namespace: "shop".to_owned(),
            name: name.to_owned(),
            ready: usize::from(problem.is_none()),
            problem: problem.map(str::to_owned),
            synced: Some(synced.to_owned()),
            ..Client::default()
        }
    }

    fn workload(ready: usize, problem: Option<&str>, restarts: u64) -> Client {
        Client {
            kind: "Deployment".to_owned(),
            ready,
            restarts,
            synced: None,
            ..secret("api", problem, "")
        }
    }

    #[test]
    fn only_clients_that_were_ready_are_awaited() {
        let error = Some("SecretSyncedError");
        let before = [
            secret("a", None, "1"),
            secret("b", error, "1"),
            secret("c", None, "1"),
        ];
        let now = [
            secret("a", None, "2"),
            secret("b", error, "2"),
            secret("c", error, "1"),
        ];
        assert_eq!(
            join(&find_worse(&before, &now)),
            ["ExternalSecret shop/c: SecretSyncedError"]
        );
        assert_eq!(
            find_worse(&before, &before).len(),
            2,
            "they have not synced since"
        );
    }

    #[test]
    fn workload_is_as_before_with_as_many_ready_pods() {
        let crash = Some("CrashLoopBackOff");
        let before = [workload(2, crash, 5)];
        assert!(find_worse(&before, &[workload(2, crash, 5)]).is_empty());
        assert!(
            find_worse(&before, &[workload(1, None, 0)]).is_empty(),
            "scaled down"
        );
        let worse = find_worse(&before, &[workload(1, crash, 6)]);
        assert_eq!(join(&worse), ["Deployment shop/api: CrashLoopBackOff"]);
        assert_eq!(find_restarted(&before, &[workload(2, None, 6)]).len(), 1);
    }

    #[test]
    fn summary_says_at_one_glance_who_is_not_healthy() {
        let mut now = [
            secret("a", None, "2"),
            secret("b", None, "2"),
            workload(1, None, 0),
        ];
        assert_eq!(
            summarize(&now, BTreeMap::new()).summary,
            "all 3 clients are healthy"
        );
        now[0].failures = 2;
        assert_eq!(
            summarize(&now, BTreeMap::new()).summary,
            "all 3 clients are healthy; ExternalSecret shop/a failed at least 2 times since the outage \
             began, and is healthy again"
        );
        now[0] = secret("a", Some("SecretSyncedError"), "1");
        let worse = find_worse(&[secret("a", None, "1")], &now);
        assert_eq!(summarize(&now, worse).summary, "2 of 3 clients are healthy");
    }
}
