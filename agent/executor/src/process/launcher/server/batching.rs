//! Batches records for the executor. Each message wakes executor, agent, master and framework, which together costs more
//! than a short task.
//!
//! While short tasks follow each other, a start is sent together with the next exit. Exits wait for each other only while
//! enough other short tasks keep all cores busy, so that nothing could start earlier anyway.

use crate::process::launcher::pool::cgroup_files::Counter;
use proffer_proto::storage::v1::{LauncherRecord, launcher_record::Record};
use std::{
    thread::available_parallelism,
    time::{Duration, Instant},
};

/// For so long after an end, further news waits for the next end.
pub(crate) const DELAY_MS: u16 = 5;
const DELAY: Duration = Duration::from_millis(DELAY_MS as u64);

/// A task that has run for longer is not expected to end soon.
const SHORT: Duration = Duration::from_millis(100);

#[derive(Debug)]
pub(crate) struct Batching {
    ended: Option<Instant>,
    /// Since when ends are held, and how many.
    held: Option<(Instant, usize)>,
    cores: usize,
    load: Counter,
}

impl Batching {
    pub(crate) fn new() -> Self {
        let cores = available_parallelism().map_or(1, usize::from);
        Self { ended: None, held: None, cores, load: Counter::new("/proc/loadavg".into()) }
    }

    /// Notes what has just happened, and returns whether the executor is told everything now. `running` has the start of
    /// each task that has not ended.
    pub(crate) fn is_due(
        &mut self,
        fresh: &[LauncherRecord],
        running: impl Iterator<Item = Instant>,
        now: Instant,
    ) -> bool {
        let ends = fresh.iter().filter(|one| matches!(one.record, Some(Record::Exited(_) | Record::Failed(_)))).count();
        if ends > 0 {
            self.ended = Some(now);
            self.held.get_or_insert((now, 0)).1 += ends;
        }
        let Some((since, held)) = self.held else {
            self.ended.take_if(|ended| now >= *ended + DELAY);
            return self.ended.is_none();
        };
        let short = || running.filter(|begun| now < *begun + SHORT).count();
        // At most half of the tasks are held, so the others have work until those are replaced.
        let waits = now < since + DELAY && (ends == 0 || short() > held.max(self.cores) && self.are_cores_busy());
        self.held.take_if(|_| !waits).is_some()
    }

    /// Whether news may be waiting, so that the launcher must look again within [`DELAY_MS`].
    pub(crate) const fn is_holding(&self) -> bool {
        self.ended.is_some()
    }

    fn are_cores_busy(&mut self) -> bool {
        let load = self.load.read();
        let runnable = load.split([' ', '/']).nth(3).and_then(|count| count.parse::<usize>().ok());
        // The launcher is one of them.
        runnable.is_some_and(|count| count > self.cores)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::storage::v1::{ProcessExited, ProcessStarted};
    use std::iter::{empty, repeat_n};

    fn end() -> [LauncherRecord; 1] {
        [LauncherRecord { record: Some(Record::Exited(ProcessExited::default())) }]
    }

    /// On two cores with so many runnable processes.
    fn with_load(runnable: usize) -> Batching {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, format!("0.10 0.20 0.30 {runnable}/500 77\n")).unwrap();
        let mut load = Counter::new(file.path().to_owned());
        load.read();
        Batching { cores: 2, load, ..Batching::new() }
    }

    #[test]
    fn a_start_waits_only_shortly_after_an_end() {
        let start = [LauncherRecord { record: Some(Record::Started(ProcessStarted::default())) }];
        let mut batching = Batching::new();
        let now = Instant::now();
        assert!(batching.is_due(&start, empty(), now) && batching.is_due(&end(), empty(), now));
        assert!(!batching.is_due(&start, empty(), now) && batching.is_holding());
        assert!(batching.is_due(&[], empty(), now + DELAY) && !batching.is_holding());
    }

    #[test]
    fn ends_wait_until_half_of_the_tasks_have_ended_or_the_delay_is_over() {
        let mut batching = with_load(9);
        let now = Instant::now();
        let due = [7, 6, 5, 4].map(|left| batching.is_due(&end(), repeat_n(now, left), now));
        assert_eq!(due, [false, false, false, true]);
        assert!(!batching.is_due(&end(), repeat_n(now, 8), now) && !batching.is_due(&[], repeat_n(now, 8), now));
        assert!(batching.is_holding() && batching.is_due(&[], repeat_n(now, 8), now + DELAY));
    }

    #[test]
    fn an_end_waits_neither_beside_an_idle_core_nor_for_long_tasks() {
        let now = Instant::now();
        assert!(with_load(2).is_due(&end(), repeat_n(now, 8), now));
        assert!(with_load(9).is_due(&end(), repeat_n(now, 2), now));
        assert!(with_load(9).is_due(&end(), repeat_n(now, 8), now + SHORT));
    }
}
