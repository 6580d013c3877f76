//! The memory of running tasks: samples for their peaks, and kills for lack of memory.

use super::Server;
use crate::process::launcher::process::Process;
use executor_core::task_oom_cause;
use proffer_proto::storage::v1::ProcessExited;
use std::time::{Duration, Instant};

/// The time between samples. It grows by as much for each [`TASKS_PER_INTERVAL`] tasks.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(250);
const TASKS_PER_INTERVAL: usize = 32;

impl Server {
    pub(crate) fn sample_memory(&mut self) {
        let Some(pool) = &self.pool else { return };
        if self.sample_due.is_some_and(|due| Instant::now() < due) {
            return;
        }
        let slots = self.processes.values_mut().filter_map(|process| process.slot.as_mut());
        let mut measured = 0;
        for slot in slots.filter(|slot| slot.meter.is_some()) {
            measured += 1;
            // The first task only starts the timer, so short tasks cost nothing.
            if self.sample_due.is_some() {
                pool.sample(slot);
            }
        }
        let intervals = u32::try_from(measured / TASKS_PER_INTERVAL + 1).unwrap_or(1);
        self.sample_due = (measured > 0).then(|| Instant::now() + SAMPLE_INTERVAL * intervals);
    }

    pub(crate) fn measure(&self, process: &mut Process, ended: &mut ProcessExited) {
        let (Some(pool), Some(slot)) = (&self.pool, &mut process.slot) else { return };
        let kills = pool.oom_kills(slot);
        if kills.count > 0 {
            ended.out_of_memory =
                task_oom_cause(process.memory_bytes >> 20, process.may_exceed_memory, kills.is_machine_full());
        }
        if let Some(meter) = &mut slot.meter {
            meter.measure(ended, kills.count > 0 && !kills.is_machine_full());
        }
    }
}
