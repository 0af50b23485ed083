//! Runs schedules of faults on two threads.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use super::faults::{Fault, Faults};
use super::lab::{Lab, ProcessEnd, in_virtual_time};
use super::world::Mishap;

/// Returns the points of an undisturbed run.
pub fn undisturbed(create: fn() -> Lab, mishap: Option<Mishap>) -> Vec<String> {
    let lab = create();
    lab.world().mishap = mishap;
    let faults = Arc::new(Faults::none());
    in_virtual_time(async {
        let ended = lab.process(&faults).await;
        assert!(ended.is_finished(), "{}", ended.message());
        lab.check();
    });
    faults.points()
}

/// Kills a run at each point from the first with this text on, and resumes it to the same end.
pub fn crash_everywhere(create: fn() -> Lab, mishap: Option<Mishap>, from: &str) {
    let points = undisturbed(create, mishap);
    let first = points.iter().position(|point| point.contains(from));
    run_schedules(first.unwrap()..points.len(), &points, |point| {
        in_virtual_time(async {
            let lab = create();
            lab.world().mishap = mishap;
            let ended = lab
                .process(&Arc::new(Faults::at(point, Fault::Crash)))
                .await;
            assert!(matches!(ended, ProcessEnd::Killed), "{}", ended.message());
            lab.check_source();
            let ended = lab.process(&Arc::new(Faults::none())).await;
            if !ended.is_finished() {
                return Err(ended.message());
            }
            lab.check();
            Ok(())
        })
    });
}

/// Calls `each` with every number on two threads, and reports all failures.
///
/// Returns how many schedules ran. `BAOCTL_CRASH_STRIDE` reduces that, and `BAOCTL_CRASH_OFFSET`
/// chooses among them.
pub fn run_schedules(
    numbers: impl Iterator<Item = usize>,
    names: &[String],
    each: impl Fn(usize) -> Result<(), String> + Sync,
) -> usize {
    // `make test` tries some of them, `make test-full` all.
    let read = |name, default| std::env::var(name).map_or(default, |it| it.parse().unwrap());
    let stride = read("BAOCTL_CRASH_STRIDE", 1);
    let all: Vec<usize> = numbers.collect();
    assert!(!all.is_empty(), "there is no schedule to run");
    let first = read("BAOCTL_CRASH_OFFSET", 0) % stride.min(all.len());
    run_each_schedule(all.into_iter().skip(first).step_by(stride), names, each)
}

/// Like [`run_schedules`], but leaves none out: for a test that counts rare outcomes.
pub fn run_each_schedule(
    numbers: impl Iterator<Item = usize>,
    names: &[String],
    each: impl Fn(usize) -> Result<(), String> + Sync,
) -> usize {
    let numbers: Vec<usize> = numbers.collect();
    let (next, failures) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let work = || {
        while let Some(number) = numbers.get(next.fetch_add(1, Ordering::Relaxed)) {
            let ended = catch_unwind(AssertUnwindSafe(|| each(*number)));
            let why = match ended {
                Ok(Ok(())) => continue,
                Ok(Err(why)) => why,
                Err(_) => "the end is another, see above".to_owned(),
            };
            let name = names.get(*number).map_or("", String::as_str);
            let failure = format!("{number} ({name}): {why}");
            failures.lock().unwrap().push(failure);
        }
    };
    std::thread::scope(|scope| {
        scope.spawn(work);
        scope.spawn(work);
    });
    let failures = failures.into_inner().unwrap();
    assert!(
        failures.is_empty(),
        "{} of {} failed:\n{}",
        failures.len(),
        numbers.len(),
        failures.join("\n")
    );
    numbers.len()
}

/// A small random generator that gives the same schedules each time.
pub struct Dice(pub u64);

impl Dice {
    /// Returns a number below `end`.
    pub fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 33).unwrap() % end
    }
}
