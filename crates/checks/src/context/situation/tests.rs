use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::sample::select;
use serde_json::json;

use super::*;
use crate::context::RequestFailure;
use crate::context::survey::{Connection, ConnectionResult, LeaderView};
use baoctl_bao::RaftServer;
use baoctl_platform::ReturnToRaft;
use baoctl_storage::StoreLabel;

/// A member by a letter: `L` leads, `f` follows, `s` is sealed, `e` empty and `d` down.
fn member(number: usize, letter: char, cluster: &str) -> MemberSurvey {
    let (name, is_open) = (format!("m{number}"), "Lf".contains(letter));
    let status = json!({"type": "shamir", "initialized": letter != 'e', "sealed": !is_open, "t": 1, "n": 1,
        "progress": 0, "version": "2.6.2", "storage_type": "raft", "cluster_id": is_open.then_some(cluster)});
    let addresses = (0..3).map(|it| (format!("m{it}"), format!("m{it}:8201")));
    MemberSurvey {
        process: match letter {
            'L' => ProcessState::Active,
            'f' => ProcessState::Standby("https://m0:8200".to_owned()),
            's' => ProcessState::Sealed,
            'e' => ProcessState::Empty,
            _ => ProcessState::Down,
        },
        status: (letter != 'd').then(|| serde_json::from_value(status).unwrap()),
        store: (letter != 'e').then(|| StoreLabel {
            identity: cluster.to_owned(),
            addresses: addresses.collect(),
            version: "2.6.2".to_owned(),
            ..StoreLabel::default()
        }),
        answer: ClientAnswer::Served,
        raft_id: Some(name.clone()),
        address: Some(format!("https://{name}:8201")),
        member: name.clone(),
        name,
        ..MemberSurvey::default()
    }
}

/// Members by their letters, and by those of their clusters. The earlier runs have left cluster `a`.
fn survey(letters: &str, clusters: &str) -> Survey {
    let all = letters.chars().zip(clusters.chars()).enumerate();
    Survey {
        members: all
            .map(|(at, (it, of))| member(at, it, &of.to_string()))
            .collect(),
        cluster_of_runs: Some("a".to_owned()),
        ..Survey::default()
    }
}

fn view(cluster: &str, count: usize) -> LeaderView {
    let peer = |it| RaftServer {
        node_id: format!("m{it}"),
        address: format!("m{it}:8201"),
        leader: it == 0,
        voter: true,
    };
    LeaderView {
        cluster_id: Some(cluster.to_owned()),
        peers: (0..count).map(peer).collect(),
        states: BTreeMap::new(),
    }
}

fn connection(number: usize, result: ConnectionResult) -> Connection {
    let (peer, address) = (format!("m{number}"), format!("m{number}:8201"));
    Connection {
        peer,
        address,
        result,
    }
}

#[track_caller]
fn assert_means(survey: &Survey, verdict: &str, repair: &str) {
    let found = diagnose(survey, &[]);
    assert!(found.verdict.contains(verdict), "{}", found.verdict);
    assert_eq!(found.format_repair(), repair);
}

#[test]
fn standby_that_names_a_lost_leader_is_no_service() {
    assert_means(
        &survey("Lfd", "aaa"),
        "clients are served: m0 leads",
        "repair",
    );
    let lost = "clients are not served: the quorum is lost (m0 is empty: it has joined no cluster; m2 is down)";
    assert_means(&survey("efd", "aaa"), lost, "repair");
}

#[test]
fn cluster_of_the_earlier_runs_stays_even_if_another_one_has_the_majority() {
    for letters in ["Lff", "Lfs", "Lfd"] {
        let words =
            "m0 has the data of another cluster than m2, which has that of the earlier runs";
        assert_means(&survey(letters, "bba"), words, "repair --gone m0,m1");
        assert!(!diagnose(&survey(letters, "bba"), &[]).has_leader);
    }
    assert_means(
        &survey("LLf", "baa"),
        "m1 leads, but m0 has the data",
        "repair --gone m0",
    );
    assert_means(
        &survey("dLf", "baa"),
        "served: m1 leads",
        "repair --gone m0",
    );
}

#[test]
fn member_that_is_far_ahead_of_the_leader_keeps_its_data_unless_it_is_given_up() {
    let with_first_ahead = |letters| {
        let mut found = survey(letters, "aaa");
        for (it, index) in found.members.iter_mut().zip([1_000_600, 500, 500]) {
            it.store.as_mut().unwrap().index = index;
        }
        found
    };
    assert!(diagnose(&with_first_ahead("Lff"), &[]).faults.is_empty());
    for found in ["fLf", "sLf", "dLf"].map(with_first_ahead) {
        assert_means(&found, "clients are not served", "repair --gone m1,m2");
        let other = diagnose(&found, &["m0".to_owned()]);
        assert!(other.has_leader && other.list_to_give_up(&[]) == ["m0"]);
    }
}

#[test]
fn both_sides_are_offered_if_no_run_knows_the_cluster() {
    let unknown = Survey {
        cluster_of_runs: None,
        ..survey("Lff", "bba")
    };
    let remedy = diagnose(&unknown, &[])
        .check_consent(&[])
        .unwrap_err()
        .remedy();
    assert!(
        matches!(&remedy, Remedy::RepairWith(it) if it[0] == "--gone m2" && it[1].starts_with("--gone m0,m1"))
    );
    let gone = ["m0", "m1"].map(str::to_owned);
    let found = diagnose(&unknown, &gone);
    assert!(found.check_consent(&gone).is_ok() && found.leader.is_none());
}

#[test]
fn member_that_is_no_peer_or_lags_is_named_in_the_verdict() {
    let mut found = survey("Lff", "aaa");
    found.members[1].follows = Some(true);
    found.members[2].follows = Some(false);
    assert_means(&found, "but m2 does not get the leader's writes", "repair");
    found.view = Some(view("a", 2));
    assert_means(
        &found,
        "but m2 has data, and is no peer",
        "repair --gone m2",
    );
}

#[test]
fn port_is_closed_only_if_its_server_listens_or_its_machine_drops_the_call() {
    for (letters, result, is_closed) in [
        ("Lff", ConnectionResult::Refused, true),
        ("Lsf", ConnectionResult::Refused, false),
        ("Lsf", ConnectionResult::NoAnswer, true),
    ] {
        let mut found = survey(letters, "aaa");
        found.members[0].connections = vec![connection(1, result)];
        let task = diagnose(&found, &[])
            .check_no_task(&[])
            .map_err(|it| it.to_string());
        assert_eq!(
            task.is_err_and(|it| it.contains("m0 cannot connect to m1 at m1:8201")),
            is_closed
        );
    }
}

#[test]
fn follower_on_a_host_is_served_without_a_token_only_if_it_reaches_a_majority() {
    let mut own = survey("f", "a");
    own.is_partial = true;
    for (result, is_served) in [
        (ConnectionResult::Open, true),
        (ConnectionResult::Refused, false),
    ] {
        own.members[0].connections = vec![
            connection(1, result),
            connection(2, ConnectionResult::Refused),
        ];
        assert_eq!(diagnose(&own, &[]).has_leader, is_served);
    }
}

#[test]
fn election_is_given_up_only_if_the_stores_show_that_none_can_be_won() {
    let lost = |survey: &Survey, gone: &[&str]| {
        let gone: Vec<String> = gone.iter().map(|it| (*it).to_owned()).collect();
        let found = survey.list_lost_majority(&gone);
        found.map(|it| it.into_keys().join(","))
    };
    assert_eq!(lost(&survey("dee", "aaa"), &[]).unwrap(), "m1,m2");
    assert_eq!(lost(&survey("dse", "aaa"), &["m1"]).unwrap(), "m1,m2");
    assert_eq!(lost(&survey("s", "a"), &["m1", "m2"]).unwrap(), "");
    for letters in ["dde", "Lee", "eee", "d"] {
        assert_eq!(lost(&survey(letters, "aaa"), &[]), None, "{letters}");
    }
    let mut unread = survey("dde", "aaa");
    (unread.members[1].store, unread.members[1].raft_id) = (None, None);
    assert_eq!(lost(&unread, &[]), None);
}

#[test]
fn restore_is_the_remedy_only_if_each_member_is_known_to_be_empty() {
    let remedy = |it: &Survey| diagnose(it, &[]).format_remedy();
    assert_eq!(remedy(&survey("e", "a")), "restore FILE --voters 1");
    let mut found = survey("eed", "aaa");
    (found.members[2].store, found.newest_backup) = (None, Some("a b".into()));
    for (files, expected) in [
        (None, "repair"),
        (Some(true), "repair"),
        (Some(false), "restore 'a b'"),
    ] {
        found.members[2].has_raft_files = files;
        assert_eq!(remedy(&found), expected);
    }
    let left = Survey {
        left_stores: vec!["m0 has a store in /old".to_owned()],
        ..found.clone()
    };
    assert_eq!(remedy(&Survey::join([left.clone()], false)), "repair");
    assert_means(&left, "m0 has a store in /old", "repair");
    found.is_partial = true;
    assert_eq!(remedy(&found), "repair");
}

prop_compose! {
    fn any_member()(
        letter in select(&['L', 'f', 'f', 's', 'e', 'd'][..]),
        cluster in select(&["a", "a", "a", "b", "c"][..]),
        index in prop::option::of(select(&[500, 500, 500, 1_000_500][..])),
        [follows, has_quorum]: [Option<bool>; 2],
        [is_store_known, is_full, has_other_id, has_other_address, is_newer] in [0.5, 0.1, 0.1, 0.1, 0.1].map(prop::bool::weighted),
        reach in select(&[ConnectionResult::Open, ConnectionResult::Open, ConnectionResult::NoAnswer][..]),
    ) -> MemberSurvey {
        let mut it = member(0, letter, cluster);
        it.store = it.store.filter(|_| is_store_known);
        it.store.iter_mut().filter(|_| is_newer).for_each(|it| it.version = "2.7.2".to_owned());
        it.raft_id = has_other_id.then(|| "x".to_owned());
        it.other_address = has_other_address.then(|| "x:1".to_owned());
        it.connections = vec![connection(0, reach)];
        MemberSurvey { index, follows, has_quorum, free_bytes: is_full.then_some(0), ..it }
    }
}

prop_compose! {
    fn any_survey()(
        mut members in prop::collection::vec(any_member(), 1..6),
        cluster_of_runs in prop::option::of("[ad]"),
        peers in prop::option::of(("[ab]", 1..6_usize)),
        set_back in prop::option::weighted(0.1, prop::option::of("helm")),
        is_partial: bool,
    ) -> Survey {
        for (at, it) in members.iter_mut().enumerate() {
            (it.name, it.member, it.address) = (format!("m{at}"), format!("m{at}"), Some(format!("m{at}:8201")));
            it.raft_id.get_or_insert(it.name.clone());
        }
        let set_back = set_back.map(|call| ReturnToRaft { call, task: "save it".to_owned(), ..ReturnToRaft::default() });
        let view = peers.map(|(cluster, count)| view(&cluster, count));
        Survey { set_back, cluster_of_runs, is_partial, members, view, ..Survey::default() }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3000))]
    #[test]
    fn any_survey_gets_a_remedy_that_repair_accepts(survey in any_survey()) {
        let found = diagnose(&survey, &[]);
        assert_eq!(found.verdict.starts_with("clients are served"), found.has_leader);
        assert!(found.has_leader || !found.faults.is_empty());
        let is_restored = found.format_remedy().starts_with("restore");
        assert!(!is_restored || !survey.is_partial && !survey.members.iter().any(has_data));
        assert!(!found.has_leader || survey.members.iter().any(MemberSurvey::is_unsealed));
        assert!(found.list_faults(Cure::ByHand).all(|it| it.problem.describe_task().is_some()));
        assert_eq!(found.check_no_task(&[]).is_err(), found.list_faults(Cure::ByHand).count() > 0);
        let mut gone: Vec<String> = found.list_to_give_up(&[]).into_iter().map(str::to_owned).collect();
        assert!(found.leader.as_ref().is_none_or(|it| !gone.contains(it)));
        // A store that could not be read may have hidden that two others differ.
        if survey.members.iter().any(|it| it.is_unsealed() && it.store.is_none()) {
            let more = diagnose(&survey, &gone);
            gone.extend(more.list_to_give_up(&gone).into_iter().map(str::to_owned));
        }
        let then = diagnose(&survey, &gone);
        assert!(then.check_consent(&gone).is_ok(), "{found:#?}\n{then:#?}");
    }
}

#[test]
fn leader_that_fails_requests_restarts_only_if_that_can_help() {
    let audit = || RequestFailure::AuditLog("no space".to_owned());
    for (letters, failure, cure) in [
        ("Lff", audit(), Cure::Restart),
        ("Lfs", audit(), Cure::ByHand),
        ("L", audit(), Cure::ByHand),
        ("L", RequestFailure::Transactions, Cure::Restart),
        ("Lff", RequestFailure::Other("500".to_owned()), Cure::ByHand),
    ] {
        let mut survey = survey(letters, "aaa");
        for member in &mut survey.members {
            member.answer = ClientAnswer::Failed(failure.clone());
        }
        let found = diagnose(&survey, &[]);
        let verdict = format!("clients are not served: m0 leads, but {failure}");
        assert_eq!((found.is_served(), &found.verdict), (Some(false), &verdict));
        let fails = |it: &&Fault| matches!(it.problem, Problem::FailsRequests { .. });
        let faults: Vec<_> = found.faults.iter().filter(fails).collect();
        assert!(
            matches!(faults[..], [it] if it.name == "m0" && it.problem.cure() == cure),
            "{letters}: {faults:?}"
        );
    }
}

#[test]
fn leader_serves_only_if_a_request_has_shown_it() {
    let mut survey = survey("Lff", "aaa");
    survey.members[0].answer = ClientAnswer::NoToken;
    let found = diagnose(&survey, &[]);
    let verdict = "m0 leads, but no request was tried: there is no token";
    assert_eq!((found.is_served(), &*found.verdict), (None, verdict));
}
