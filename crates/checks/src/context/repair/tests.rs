use super::*;
use crate::context::Breakage;

fn names(text: &str) -> Vec<String> {
    text.split_whitespace().map(str::to_owned).collect()
}

/// A store of three peers, whose last write is an hour old.
fn store(member: &str, term: u64, index: u64) -> MemberStore {
    let mut store = MemberStore {
        member: member.to_owned(),
        index,
        peers: names("a b c"),
        ..MemberStore::default()
    };
    store.details.term = term;
    store.details.written_at = Some(Timestamp::now() - SignedDuration::from_hours(1));
    "ours".clone_into(&mut store.details.label.identity);
    store
}

fn flawed(member: &str, index: u64) -> MemberStore {
    MemberStore {
        flaw: Some("it is closed".to_owned()),
        ..store(member, 2, index)
    }
}

fn diagnose(members: &str, broken: &str, stores: &[MemberStore]) -> Diagnosis {
    Diagnosis {
        members: names(members),
        broken: names(broken)
            .into_iter()
            .map(|it| (it, Breakage::NoStore))
            .collect(),
        stores: stores.to_vec(),
        ..Diagnosis::default()
    }
}

/// Returns the chosen member, or the refusal with the flags that it offers.
fn choose(found: &Diagnosis, flags: &str) -> String {
    let (switches, gone): (Vec<_>, _) = names(flags)
        .into_iter()
        .partition(|it| it.starts_with("lose-"));
    let mut arguments =
        RunInputs::read(&switches.into_iter().map(|it| (it, String::new())).collect());
    arguments.gone = gone;
    let chosen = found.choose_store(&arguments);
    chosen.map_or_else(
        |it| format!("{it} {:?}", it.remedy()),
        |it| it.member.clone(),
    )
}

#[test]
fn most_advanced_store_wins_even_if_its_server_does_not_start() {
    for (stores, expected) in [
        ([store("a", 2, 7), store("c", 2, 9)], "c"),
        ([flawed("a", 9), store("b", 2, 9)], "b"),
        // A former leader has entries that no majority has.
        ([store("a", 2, 12), store("b", 3, 9)], "b"),
        // A member returns after a recovery.
        ([store("a", 9, 12), store("b", 2, INDEX_GAP + 9)], "b"),
    ] {
        assert_eq!(choose(&diagnose("a b c", "b c", &stores), ""), expected);
    }
}

#[test]
fn newer_store_that_does_not_open_is_given_up_only_by_name() {
    let why = choose(
        &diagnose("a b c", "b c", &[store("a", 2, 7), flawed("c", 9)]),
        "b",
    );
    assert!(
        why.contains("it is closed") && why.contains("--gone c"),
        "{why}"
    );
    let why = choose(&diagnose("a b c", "a b", &[flawed("c", 9)]), "");
    assert!(!why.contains("--gone"), "{why}");
}

#[test]
fn damaged_entries_are_named_and_given_up_only_by_their_own_flag() {
    let mut only = store("c", 2, 9);
    only.details.damaged = names("logical/a/victim");
    let found = diagnose("a b c", "a b", &[only]);
    let why = choose(&found, "lose-writes");
    assert!(
        why.contains("victim") && why.ends_with(r#"(["--lose-entries"])"#),
        "{why}"
    );
    assert_eq!(choose(&found, "lose-entries"), "c");
}

#[test]
fn only_a_later_backup_of_the_same_cluster_with_a_higher_index_is_newer() {
    let mut found = diagnose("a b c", "a b", &[store("c", 2, 9)]);
    for (identity, index, hours, is_newer) in [
        ("ours", 10, 0, true),
        ("ours", 9, 0, false),
        ("ours", 99, 2, false),
        ("other", 10, 0, false),
    ] {
        found.backups = vec![KnownBackup {
            path: "/my backups/a".into(),
            index,
            saved_at: Timestamp::now() - SignedDuration::from_hours(hours),
            identity: identity.to_owned(),
            peers: Vec::new(),
        }];
        let why = choose(&found, "lose-entries");
        assert_eq!(why != "c", is_newer, "{why}");
        assert!(
            !is_newer || why.contains("--from-backup '/my backups/a'") && why.contains(" ago)")
        );
        assert_eq!(choose(&found, "lose-writes"), "c");
    }
}

#[test]
fn stores_of_two_clusters_are_not_compared() {
    let mut stray = store("a", 7, 90);
    "other".clone_into(&mut stray.details.label.identity);
    let why = choose(&diagnose("a b c", "a b c", &[stray, store("c", 2, 9)]), "");
    assert!(
        why.contains("different clusters") && why.contains("--gone a"),
        "{why}"
    );
}

#[test]
fn peers_that_the_run_cannot_stop_must_be_named() {
    let found = diagnose("a", "", &[store("a", 2, 7)]);
    assert!(choose(&found, "").starts_with("b and c may still run"));
    assert!(choose(&found, "b x").starts_with("c may still run"));
    assert_eq!(choose(&found, "b c"), "a");
}

#[test]
fn unsealed_majority_and_missing_stores_are_refused() {
    assert!(choose(&diagnose("a b c", "c", &[store("a", 2, 7)]), "").contains("a majority"));
    let two = MemberStore {
        peers: names("a c"),
        ..store("a", 2, 7)
    };
    assert_eq!(
        choose(&diagnose("a b c", "c", &[two]), ""),
        "a",
        "b is no peer"
    );
    let empty = diagnose("a b c", "a b c", &[]);
    assert!(choose(&empty, "").contains("baoctl docs restore"));
    assert!(choose(&empty, "c").contains("leave that flag out"));
}
