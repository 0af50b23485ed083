//! Processes of this machine.

/// Returns true while a process runs. A zombie does not run.
pub fn lives(number: u32) -> bool {
    let (mut system, pid) = (
        sysinfo::System::new().unwrap(),
        sysinfo::Pid::from_u32(number),
    );
    system.refresh_processes(sysinfo::ProcessesToUpdate::Some(&[pid]), true);
    let ended = [sysinfo::ProcessStatus::Zombie, sysinfo::ProcessStatus::Dead];
    system
        .process(pid)
        .is_some_and(|it| !ended.contains(&it.status()))
}
