//! The decisions after a refusal, in a run that has sealed its source.

use std::sync::Arc;

use super::*;
use crate::session::{OpenTarget, RunIo, RunOptions, TargetFlags};
use baoctl_actions::runbook::Loaded;
use baoctl_checks::context::Error as ActionError;
use baoctl_core::event::{AutoApprove, Fanout};
use baoctl_core::journal::Mark;
use baoctl_core::model::StorageKind;
use baoctl_engine::Interrupt;
use baoctl_machine::local::{CreateOptions, LocalPlatform, find_bao};

#[test]
fn rewording_a_refusal_changes_no_decision() {
    let (work, bao) = (
        tempfile::tempdir().unwrap(),
        find_bao(None, StorageKind::File).unwrap(),
    );
    let platform = LocalPlatform::create(&work.path().join("work"), &bao, CreateOptions::default());
    let target = OpenTarget::new(Arc::new(platform.unwrap()), TargetFlags::default());
    let runbook = Loaded::named("migrate-raft").unwrap();
    let mut session = RunSession::new(target, runbook, Mode::Live, RunOptions::default());
    session.create_journal().unwrap();
    let mut state = State::clone(&session.state().unwrap());
    state.mark(Mark::OutageStarted, jiff::Timestamp::now());
    let io = RunIo {
        observer: Arc::new(Fanout::default()),
        operator: Arc::new(AutoApprove),
        interrupt: Interrupt::default(),
    };
    let plan = session.create_plan();
    let engine = session.create_engine(&plan, &io);
    let decide = |remedy, why: &str| {
        let (step, kind) = ("restore".to_owned(), "restore".to_owned());
        let error = Error::Action {
            step,
            kind,
            source: ActionError::Refused {
                why: why.to_owned(),
                remedy,
            },
        };
        let (failure, exit) = describe_failure(&session, &engine, Some(&state), &error);
        (failure.next, exit, error.remedy().is_hopeless())
    };
    let hints = [Remedy::RollBack, Remedy::RepairAgain].map(|it| it.add_hint(String::new()));
    for (remedy, first, exit, rolls_back) in [
        (Remedy::ByHand, "resume", Exit::Failed, false),
        (Remedy::FindOut, "resume", Exit::Unknown, false),
        (Remedy::GrantAccess, "resume", Exit::NotAuthorised, false),
        (Remedy::ByHandOrRollBack, "resume", Exit::Failed, true),
        (Remedy::RollBack, "rollback", Exit::Failed, true),
        (
            Remedy::OtherKeys,
            "resume --keys-file FILE",
            Exit::Failed,
            false,
        ),
        (Remedy::Repair, "repair", Exit::Failed, false),
        (Remedy::RepairAgain, "rollback", Exit::Failed, false),
        (
            Remedy::Restore,
            "migrate-raft --from-backup FILE    # your newest snapshot",
            Exit::Failed,
            false,
        ),
    ] {
        let decided = decide(remedy.clone(), "no");
        assert!(
            decided.0[0].ends_with(&format!("baoctl {first}")),
            "{remedy:?}: {decided:?}"
        );
        assert_eq!((decided.1, decided.2), (exit, rolls_back), "{remedy:?}");
        for why in [
            &*hints[0],
            &hints[1],
            "the keys file x, --keys-file",
            "name it with --seal-key-file",
        ] {
            assert_eq!(decide(remedy.clone(), why), decided, "{remedy:?}: {why}");
        }
    }
}
