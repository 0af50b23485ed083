//! A runbook that was edited during its run.

use crate::errors::parse;
use crate::journal::{directory, header};
use baoctl_actions::runbook::EMBEDDED;
use baoctl_core::journal::{ActionId, Journal, Record};

#[test]
fn edited_runbook_must_keep_actions_that_have_acted() {
    let (_directory, path) = directory();
    let mut journal = Journal::create(&path, header()).unwrap();
    journal
        .intend(
            "record-keys",
            1,
            "trial-restore",
            Vec::new(),
            std::collections::BTreeMap::new(),
            false,
        )
        .unwrap();
    journal
        .append(Record::Failed {
            action: ActionId::new("backup", 2, "never-acted"),
            why: String::new(),
        })
        .unwrap();
    // The action that ends a run is in no runbook.
    let no_facts = std::collections::BTreeMap::new();
    journal
        .intend("end", 3, "keep-revisions", Vec::new(), no_facts, false)
        .unwrap();
    let against = |text: &str| {
        let runbook = parse(text).unwrap();
        runbook.contradictions(journal.state())
    };
    let text = EMBEDDED[1].1;
    assert!(against(text).is_empty());
    let later = text.replace("      - await-storage: {storage: raft}\n", "");
    assert!(against(&later).is_empty());
    let shifted = text.replace("- read-keys", "- preflight\n      - read-keys");
    insta::assert_snapshot!(against(&shifted).join("\n"), @"action 1 of step `record-keys` was `trial-restore` and is now `read-keys`");
    let renamed = text.replace("id: record-keys", "id: keys");
    insta::assert_snapshot!(against(&renamed).join("\n"), @"action 1 of step `record-keys` was `trial-restore` and is missing now");
}
