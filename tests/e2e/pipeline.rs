//! The jobs of a pipeline follow the example of a runbook with hooks. They share no directory.

use baoctl_testkit::hooks::Cutover;

use crate::figures::Figures;
use crate::release::{PLAIN, Release};
use crate::rolling::UPGRADE;

pub fn full_jobs_without_a_common_directory_finish_a_cutover_and_an_upgrade_with_hooks() -> Figures
{
    let release = Release::install("pipeline", PLAIN);
    let check_out = || {
        let directory = tempfile::tempdir().unwrap();
        (Cutover::create(&directory.path().join("git")), directory)
    };
    let run = |words: &[&str], directory: &tempfile::TempDir| {
        release.run_in(&release.with_consent(words), &directory.path().join("work"))
    };

    let (own, evening) = check_out();
    let prepare = [
        "migrate-raft",
        "--runbook",
        &own.file(),
        "--until=record-keys",
    ];
    let prepared = run(&prepare, &evening).expect(0);
    assert!(
        prepared.text.contains("estimated outage"),
        "{}",
        prepared.text
    );
    drop(evening);

    let (own, morning) = check_out();
    let refused = run(&["resume"], &morning).expect(5);
    assert!(
        refused.text.contains("resume --from-cluster"),
        "{}",
        refused.text
    );
    let resume = ["resume", "--from-cluster", "--runbook", &own.file()];
    own.set_failing("freeze", true);
    let frozen = run(&resume, &morning).expect(5);
    assert!(
        frozen.text.contains(r#""outcome":"unchanged""#),
        "{}",
        frozen.text
    );
    own.set_failing("freeze", false);
    run(&[&resume[..], &["--max-outage=5m"]].concat(), &morning).expect(3);
    let (names, variables) = own.take_calls();
    assert_eq!(names, "freeze page freeze chat");
    assert_eq!(variables[3]["LEADER"], release.member(0));
    assert!(variables[3]["ADDRESS"].ends_with(":8200"), "{variables:?}");
    drop(morning);

    let (own, later) = check_out();
    let file = own.file();
    let approve = [
        "resume",
        "--from-cluster",
        "--runbook",
        &file,
        "--approve=sign-off",
    ];
    run(&approve, &later).expect(0).expect_parity();
    release.verify();
    run(&[&UPGRADE[..], &["--runbook", &file]].concat(), &later).expect(0);
    assert_eq!(own.take_calls().0, "freeze chat");
    release.verify();
    Figures::default()
}
