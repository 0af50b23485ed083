//! Tests the addresses of clients: each server behind one, and a request through it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use itertools::Itertools;
use tokio::time::{Instant, sleep, timeout};

use crate::context::{Context, RequestFailure, TestedAddresses, UsedAddresses};
use baoctl_bao::{Health, Node};
use baoctl_core::event::Event;
use baoctl_core::model::{CheckStatus, Finding, counted};
use baoctl_platform::{AddressRole, ClientAddress, Endpoint, name_some};

const ID: &str = "raft-addresses";
/// Time for an election, and for labels, probes and endpoints to follow the members.
const SETTLING: Duration = Duration::from_secs(15);
/// Time for one request.
const REQUEST_LIMIT: Duration = Duration::from_secs(10);
/// Lines of a log that cover a member's last try to change its labels.
const LOG_LINES: usize = 100;
const BY_HAND: &str = "try it from a client";

/// The occasion of a test.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AddressTest {
    /// The members have just changed: an address gets time to follow them.
    AfterChange,
    /// The first answers count. Only a failure gets time, because labels follow an election late.
    Health,
    /// They count too, but no address is a reason against a run.
    Preflight,
}

/// The state of an endpoint, by its own answer.
#[derive(Debug, PartialEq, Eq)]
enum EndpointState {
    Active,
    Standby,
    /// It does not serve. The text follows its name.
    Failed(String),
    /// It is unsealed, and fails the request of a client.
    FailsRequests(RequestFailure),
    /// It was not asked, for this reason.
    Untested(String),
}

/// Tests today's addresses and those that were `used`, and shows the findings.
///
/// A member that is down or sealed is no failure here: other checks fail for that.
pub async fn test_addresses(
    ctx: &Context,
    used: &UsedAddresses,
    occasion: AddressTest,
) -> TestedAddresses {
    let (started, mut found) = (Instant::now(), BTreeMap::new());
    for round in 0.. {
        found.retain(|_, it: &mut Finding| it.status == CheckStatus::Pass);
        let may_heal = test_remaining(ctx, used, round, &mut found).await;
        let is_patient = match occasion {
            AddressTest::AfterChange => true,
            AddressTest::Health => found.values().any(|it| it.status == CheckStatus::Fail),
            AddressTest::Preflight => false,
        };
        if !may_heal || !is_patient || started.elapsed() >= SETTLING {
            break;
        }
        sleep(Duration::from_millis(500)).await;
    }
    for finding in found.values_mut() {
        if occasion == AddressTest::Preflight && finding.status != CheckStatus::Pass {
            finding.status = CheckStatus::Warn;
        }
        ctx.observer.observe(&Event::Check(finding.clone()));
    }
    TestedAddresses(found.into_iter().collect())
}

/// Tests each address without a finding. Returns true if waiting may change a result.
async fn test_remaining(
    ctx: &Context,
    used: &UsedAddresses,
    round: usize,
    found: &mut BTreeMap<String, Finding>,
) -> bool {
    let mut all = match ctx.platform.list_addresses().await {
        Ok(all) => all,
        Err(error) => {
            for name in used
                .0
                .iter()
                .map(String::as_str)
                .chain(["each new address"])
            {
                let untested =
                    describe_untested(format!("{name} was not tested: {error}"), BY_HAND);
                found.entry(name.to_owned()).or_insert(untested);
            }
            return error.is_transient();
        }
    };
    for name in &used.0 {
        if all.iter().all(|it| it.name != *name) {
            let message =
                format!("{name} was in use, and is gone or no longer leads to this server");
            let hint = "give its clients another address, if it still has some";
            found.insert(name.clone(), Finding::warn(ID, message, hint));
        }
    }
    let states = ask_endpoints(ctx, &all).await;
    let is_idle = |it: &ClientAddress| {
        it.role == AddressRole::Standbys && it.endpoints.is_empty() && states.len() == 1
    };
    all.retain(|it| !found.contains_key(&it.name) && (!is_idle(it) || used.0.contains(&it.name)));
    let tests: Vec<_> = all
        .iter()
        .map(|it| test_address(ctx, it, &states, round))
        .collect();
    let (findings, mut may_heal) = (join_all(tests).await, false);
    for (address, finding) in all.iter().zip(findings) {
        let is_lasting = is_idle(address)
            || address.role == AddressRole::Lost
            || address.endpoints.iter().any(|it| it.node.is_err());
        may_heal |= finding.status != CheckStatus::Pass && !is_lasting;
        found.insert(address.name.clone(), finding);
    }
    may_heal
}

fn describe_untested(message: String, hint: &str) -> Finding {
    let hint = format!("{hint}. A command ends with exit code 0 only with --accept {ID}");
    Finding {
        status: CheckStatus::Unchecked,
        ..Finding::warn(ID, message, hint)
    }
}

/// Asks each endpoint once, also if it is behind several addresses.
async fn ask_endpoints(ctx: &Context, all: &[ClientAddress]) -> BTreeMap<String, EndpointState> {
    let endpoints = all.iter().flat_map(|it| &it.endpoints);
    let asked: Vec<_> = endpoints
        .unique_by(|it| &it.name)
        .map(|it| ask_endpoint(ctx, it))
        .collect();
    let mut states = BTreeMap::from_iter(join_all(asked).await);
    // A standby still names a leader that is lost. That of a host is on another machine.
    let has_leader = states
        .values()
        .any(|it| matches!(it, EndpointState::Active | EndpointState::FailsRequests(_)));
    if !has_leader && !ctx.platform.stops_sealed_source() {
        for state in states
            .values_mut()
            .filter(|it| **it == EndpointState::Standby)
        {
            *state = EndpointState::Failed("has no leader".to_owned());
        }
    }
    states
}

async fn ask_endpoint(ctx: &Context, endpoint: &Endpoint) -> (String, EndpointState) {
    let state = match &endpoint.node {
        Err(why) => EndpointState::Untested(why.clone()),
        Ok(node) => match timeout(REQUEST_LIMIT, read_state(node.as_ref())).await {
            Ok(Ok(state @ (EndpointState::Active | EndpointState::Standby))) => {
                let answer = Box::pin(ctx.try_request(node.as_ref())).await;
                let failure = answer.find_failure().cloned();
                failure.map_or(state, EndpointState::FailsRequests)
            }
            Ok(Ok(state)) => state,
            Ok(Err(error)) => EndpointState::Failed(format!("does not answer ({error})")),
            Err(_) => EndpointState::Failed("does not answer".to_owned()),
        },
    };
    (endpoint.name.clone(), state)
}

async fn read_state(node: &dyn Node) -> Result<EndpointState, baoctl_bao::Error> {
    Ok(EndpointState::Failed(match node.health().await? {
        Health::Active => return Ok(EndpointState::Active),
        Health::Standby if node.leader().await?.leader_address.is_empty() => {
            "has no leader".to_owned()
        }
        Health::Standby => return Ok(EndpointState::Standby),
        Health::Sealed => "is sealed".to_owned(),
        Health::Uninitialized => "is empty".to_owned(),
        Health::Other(code) => format!("answers {code}"),
    }))
}

/// Judges an address by its endpoints. Each round asks through a Service from another member.
async fn test_address(
    ctx: &Context,
    address: &ClientAddress,
    states: &BTreeMap<String, EndpointState>,
    round: usize,
) -> Finding {
    let (name, count) = (&address.name, address.endpoints.len());
    let (mut failed, mut untested) = (Vec::new(), Vec::new());
    for Endpoint { name: member, .. } in &address.endpoints {
        match &states[member] {
            EndpointState::Failed(why) => failed.push(format!("{member} {why}")),
            EndpointState::Untested(why) => untested.push(format!("{member}: {why}")),
            EndpointState::FailsRequests(failure) => {
                let message = format!("{name} leads to {member}, which {failure}");
                return Finding::fail(ID, message, failure.describe_task());
            }
            EndpointState::Standby if address.role == AddressRole::Leader => {
                return describe_stale_label(ctx, name, member).await;
            }
            EndpointState::Active | EndpointState::Standby => {}
        }
    }
    if !failed.is_empty() {
        let (some, why) = (failed.len(), failed.join("; "));
        let message = format!(
            "{name} fails at {some} of {}: {why}",
            counted(count, "endpoint")
        );
        return Finding::warn(
            ID,
            message,
            "`baoctl status` shows the state of each member",
        );
    }
    if !untested.is_empty() {
        return describe_untested(
            format!("{name} was not tested: {}", untested.join("; ")),
            BY_HAND,
        );
    }
    if let Some((service, port)) = &address.service {
        if count == 0 {
            return describe_empty_service(ctx, address, service).await;
        }
        let serves =
            |it: &EndpointState| matches!(it, EndpointState::Active | EndpointState::Standby);
        let members: Vec<_> = states.iter().rev().filter(|it| serves(it.1)).collect();
        let from = members[round % members.len()].0;
        let why = match timeout(
            REQUEST_LIMIT,
            ctx.platform.ask_through(service, *port, from),
        )
        .await
        {
            Ok(answer) => answer.err().map(|it| it.to_string()),
            Err(_) => Some("no answer".to_owned()),
        };
        if let Some(why) = why {
            let hint = format!("{BY_HAND}: a network policy may stop only the members");
            let message = format!("a request from {from} to {name} failed: {why}");
            return describe_untested(message, &hint);
        }
    }
    let members = address.endpoints.iter().map(|it| &it.name).join(", ");
    Finding::pass(
        ID,
        format!("{name} leads to an unsealed member at each endpoint: {members}"),
    )
}

/// Describes an address of the leader that leads to a standby, with that member's own reason.
async fn describe_stale_label(ctx: &Context, name: &str, member: &str) -> Finding {
    let log = ctx.read_log(member, LOG_LINES).await;
    let reason = log.iter().rfind(|it| it.contains("service_registration"));
    let reason = reason.map_or_default(|it| format!(". Its log: {}", it.trim()));
    let hint = "a member sets the label of the leader on its own pod: allow it that change";
    let message = format!("{name} is for the leader, and leads to the standby {member}{reason}");
    Finding::fail(ID, message, hint)
}

async fn describe_empty_service(ctx: &Context, address: &ClientAddress, service: &str) -> Finding {
    let name = &address.name;
    if address.role == AddressRole::Lost {
        let message =
            format!("{name} leads to the old server again, so its clients are not served");
        let hint = format!(
            "`baoctl repair` takes it again. To give it up, delete it or its annotation baoctl/routed-to. \
             Apply the old release no more while {service} has clients"
        );
        return Finding::fail(ID, message, hint);
    }
    let problem = "selects no pod that is ready, so its clients are not served";
    let hint = if ctx
        .platform
        .list_unregistered()
        .await
        .is_ok_and(|it| !it.is_empty())
    {
        "`baoctl repair` restarts the members that run without `service_registration`"
    } else if ctx
        .platform
        .closed_services()
        .await
        .is_ok_and(|all| all.iter().any(|it| it == service))
    {
        "a run has closed it: end that run, or else `baoctl repair` opens it"
    } else {
        "compare its selector with the members' labels; `service_registration` sets the leader's"
    };
    match ctx.platform.list_users_of(service).await {
        Ok(users) if users.is_empty() => Finding::warn(ID, format!("{name} {problem}"), hint),
        Ok(users) => {
            let message = format!("{name}, the backend of {}, {problem}", name_some(&users));
            Finding::fail(ID, message, hint)
        }
        Err(error) => {
            let message = format!("{name} {problem}. Its clients are unknown: {error}");
            Finding::fail(ID, message, hint)
        }
    }
}
