//! Limits the number of open exec and copy sessions, per agent and per task.

use proto_types::TaskKey;
use std::sync::{Arc, Mutex, PoisonError};

/// Sessions on one agent. Each costs a connection, a small process and up to a MiB of input.
const SESSIONS_MAX: usize = 64;

/// Sessions in one task, so that one task's owner cannot keep everybody else out.
const SESSIONS_PER_TASK_MAX: usize = 16;

#[derive(Debug, thiserror::Error)]
pub(crate) enum SessionLimitError {
    #[error("the task is at its limit of {SESSIONS_PER_TASK_MAX} open exec and cp sessions; close one")]
    Task,
    #[error("the task's agent is at its limit of {SESSIONS_MAX} open exec and cp sessions; close one")]
    Agent,
}

/// The task of each open session.
#[derive(Debug, Clone, Default)]
pub(super) struct SessionLimits(Arc<Mutex<Vec<TaskKey>>>);

/// Counts as an open session until it is dropped.
#[derive(Debug)]
pub(super) struct SessionSlot<'a> {
    limits: &'a SessionLimits,
    key: &'a TaskKey,
}

impl SessionLimits {
    pub(super) fn take<'a>(&'a self, key: &'a TaskKey) -> Result<SessionSlot<'a>, SessionLimitError> {
        let mut taken = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if taken.iter().filter(|other| *other == key).count() >= SESSIONS_PER_TASK_MAX {
            return Err(SessionLimitError::Task);
        }
        if taken.len() >= SESSIONS_MAX {
            return Err(SessionLimitError::Agent);
        }
        taken.push(key.clone());
        Ok(SessionSlot { limits: self, key })
    }
}

impl Drop for SessionSlot<'_> {
    fn drop(&mut self) {
        let mut taken = self.limits.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = taken.iter().position(|other| other == self.key) {
            taken.swap_remove(index);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_and_the_agent_have_limits() {
        let key = |task: &str| TaskKey { framework: "f".parse().unwrap(), task: task.parse().unwrap() };
        let limits = SessionLimits::default();
        let busy = ["a", "b", "c", "d"].map(key);
        let other = key("e");
        let mut taken: Vec<SessionSlot<'_>> = busy.iter().cycle().map_while(|key| limits.take(key).ok()).collect();
        assert_eq!(taken.len(), SESSIONS_MAX);
        assert!(limits.take(&other).unwrap_err().to_string().contains("agent is at its limit of 64"));
        taken.pop();
        assert!(limits.take(&busy[0]).unwrap_err().to_string().contains("task is at its limit of 16"));
        assert!(limits.take(&other).is_ok());
    }
}
