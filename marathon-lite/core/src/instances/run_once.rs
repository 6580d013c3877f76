//! How far an app is that runs to its end.

use crate::{
    app::{RunOnce, Timestamp},
    stored::{Read, Stored, bytes, moment, number, or_malformed, parse},
};
use imbl::OrdMap;
use proto_types::{TaskId, TaskState};
use serde_json::{Value, json};
use std::{collections::BTreeMap, iter::repeat_n, num::NonZeroU32};

/// The stored progress is rewritten at every launch and end, so it lists at most this many runs and retries. The lists exist
/// because earlier releases read nothing else.
const LISTED_MAX: usize = 32;

/// How far an app with `runOnce` is: each of its instances is a run, which is started until it ends with success, and at
/// most as often as the policy says. A new configuration begins anew.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RunProgress {
    /// For which `lastConfigChangeAt` this counts.
    pub config_version: Timestamp,
    /// So many runs ended with success.
    pub succeeded: u32,
    /// So many failed for the last time.
    pub given_up: u32,
    /// How many runs wait for a retry, by the number of attempts that they had.
    retries: BTreeMap<u32, usize>,
    /// The attempt, from 1, of each instance that is listed in the stored progress.
    running: OrdMap<TaskId, u32>,
    /// The same for the other instances. Each of them is stored as a separate object.
    separate: OrdMap<TaskId, u32>,
}

impl RunProgress {
    #[must_use]
    pub fn new(config_version: Timestamp) -> Self {
        Self { config_version, ..Self::default() }
    }

    /// An instance is launched: for a run that failed before, if there is one.
    pub fn launched(&mut self, instance: &TaskId) {
        if !self.running.contains_key(instance) && !self.separate.contains_key(instance) {
            let attempt = self.take_retry().saturating_add(1);
            let list = if self.running.len() < LISTED_MAX { &mut self.running } else { &mut self.separate };
            list.insert(instance.clone(), attempt);
        }
    }

    /// Takes the waiting run with the most attempts and returns their number, or 0 if no run waits.
    fn take_retry(&mut self) -> u32 {
        let Some((attempts, runs)) = self.retries.pop_last() else { return 0 };
        if runs > 1 {
            self.retries.insert(attempts, runs - 1);
        }
        attempts
    }

    /// The attempts that [`Self::write`] leaves out. The caller stores each of them separately.
    pub(crate) const fn separate(&self) -> &OrdMap<TaskId, u32> {
        &self.separate
    }

    /// Adds an attempt that was stored separately.
    pub(crate) fn restore(&mut self, instance: TaskId, attempt: NonZeroU32) {
        self.separate.insert(instance, attempt.get());
    }

    /// An instance ended. What certainly never ran was no attempt.
    pub fn ended(&mut self, instance: &TaskId, state: TaskState, policy: RunOnce) {
        let Some(attempt) = self.running.remove(instance).or_else(|| self.separate.remove(instance)) else { return };
        match state {
            TaskState::Finished => self.succeeded = self.succeeded.saturating_add(1),
            TaskState::Dropped => self.again(attempt - 1),
            TaskState::Staging
            | TaskState::Starting
            | TaskState::Running
            | TaskState::Killing
            | TaskState::Failed
            | TaskState::Killed
            | TaskState::Error
            | TaskState::Unreachable
            | TaskState::Gone
            | TaskState::GoneByOperator
            | TaskState::Unknown => {
                if attempt < policy.max_attempts {
                    self.again(attempt);
                } else {
                    self.given_up = self.given_up.saturating_add(1);
                }
            }
        }
    }

    fn again(&mut self, attempts: u32) {
        if attempts > 0 {
            *self.retries.entry(attempts).or_default() += 1;
        }
    }

    /// As it is stored.
    pub(crate) fn write(&self) -> Vec<u8> {
        let running: BTreeMap<&str, u32> =
            self.running.iter().map(|(task, attempt)| (task.as_str(), *attempt)).collect();
        let retries = self.retries.iter().flat_map(|(attempts, runs)| repeat_n(*attempts, *runs));
        bytes(&json!({
            "configVersion": self.config_version.millis(),
            "succeeded": self.succeeded,
            "givenUp": self.given_up,
            "retries": retries.take(LISTED_MAX).collect::<Value>(),
            "retryCounts": self.retries,
            "running": running,
        }))
    }

    /// From what is stored.
    pub(crate) fn read(bytes: &[u8]) -> Read<Self> {
        let value = parse(bytes)?;
        let stored = Stored::of(&value)?;
        let run = |(task, attempt): (&String, &Value)| {
            Some((TaskId::new(task).ok()?, number::<u32>(attempt).filter(|attempt| *attempt > 0)?))
        };
        let running = |value: &Value| value.as_object()?.iter().map(run).collect();
        Ok(Self {
            config_version: stored.need("configVersion", moment)?,
            succeeded: stored.need("succeeded", number)?,
            given_up: stored.need("givenUp", number)?,
            retries: read_retries(stored)?,
            separate: OrdMap::new(),
            running: stored.need("running", running)?,
        })
    }
}

fn read_retries(stored: Stored<'_>) -> Read<BTreeMap<u32, usize>> {
    if let Some(counts) = stored.may("retryCounts", |value| serde_json::from_value(value.clone()).ok())? {
        return Ok(counts);
    }
    let mut counts = BTreeMap::new();
    for attempts in stored.each("retries", |value| or_malformed(value, number))? {
        *counts.entry(attempts).or_default() += 1;
    }
    Ok(counts)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task(number: u32) -> TaskId {
        TaskId::new(format!("job.{number}")).unwrap()
    }

    #[test]
    fn a_run_ends_with_success_or_after_its_last_attempt() {
        let policy = RunOnce { max_attempts: 2 };
        let mut progress = RunProgress::new(Timestamp::default());
        progress.launched(&task(1));
        progress.launched(&task(2));
        progress.ended(&task(1), TaskState::Finished, policy);
        progress.ended(&task(1), TaskState::Failed, policy);
        assert_eq!((progress.succeeded, progress.given_up), (1, 0));
        progress.ended(&task(2), TaskState::Failed, policy);
        assert_eq!((progress.succeeded, progress.given_up), (1, 0), "it is started again");
        progress.launched(&task(3));
        progress.ended(&task(3), TaskState::Failed, policy);
        assert_eq!((progress.succeeded, progress.given_up), (1, 1));
    }

    #[test]
    fn what_never_ran_was_no_attempt() {
        let policy = RunOnce { max_attempts: 1 };
        let mut progress = RunProgress::new(Timestamp::default());
        for number in 0..5 {
            progress.launched(&task(number));
            progress.ended(&task(number), TaskState::Dropped, policy);
            assert_eq!((progress.succeeded, progress.given_up), (0, 0));
        }
    }

    #[test]
    fn progress_of_an_earlier_release_is_read_completely() {
        let running: BTreeMap<String, u32> = (0..50).map(|number| (task(number).to_string(), 2)).collect();
        let old = json!({"configVersion": 7, "succeeded": 3, "givenUp": 0, "retries": vec![1; 50], "running": running});
        let rewritten = RunProgress::read(&bytes(&old)).unwrap().write();
        let mut progress = RunProgress::read(&rewritten).unwrap();
        (50..110).for_each(|number| progress.launched(&task(number)));
        (0..110).for_each(|number| progress.ended(&task(number), TaskState::Failed, RunOnce { max_attempts: 2 }));
        assert_eq!((progress.succeeded, progress.given_up), (3, 100));
    }

    #[test]
    fn what_is_written_is_read() {
        let policy = RunOnce { max_attempts: 9 };
        let mut progress = RunProgress::new(Timestamp::from_millis(7));
        for number in 0..4 {
            progress.launched(&task(number));
        }
        progress.ended(&task(0), TaskState::Failed, policy);
        progress.ended(&task(1), TaskState::Finished, policy);
        assert_eq!(RunProgress::read(&progress.write()).unwrap(), progress);
        assert!(RunProgress::read(b"{}").is_err());
    }
}
