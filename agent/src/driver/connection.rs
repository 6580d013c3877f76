//! The driver's end of an executor's connection.

use proto_types::{FrameworkId, TaskId, executor_messages::ToExecutor};
use std::time::Duration;
use tokio::sync::mpsc;
use tonic::Status;

/// How long acknowledgements wait for another message at most. Alone, they would wake executor and launcher just to
/// forget a task.
pub(super) const HOLD_MAX: Duration = Duration::from_millis(20);

/// So many acknowledgements are worth a message of their own.
const HELD_MAX: usize = 100;

pub(crate) struct Connection {
    pub(super) events: mpsc::Sender<Result<Vec<ToExecutor>, Status>>,
    /// Whose it is, once it has said so: its tasks' sandboxes lie there.
    pub(super) framework: Option<FrameworkId>,
    /// A custom executor may wait for each acknowledgement, so only those for the built-in one are held.
    pub(super) is_built_in: bool,
    held: Vec<(TaskId, u64)>,
}

impl Connection {
    pub(super) const fn new(events: mpsc::Sender<Result<Vec<ToExecutor>, Status>>) -> Self {
        Self { events, framework: None, is_built_in: false, held: Vec::new() }
    }

    pub(super) const fn is_holding(&self) -> bool {
        !self.held.is_empty()
    }

    /// An empty acknowledgement, which executors of all releases can read.
    pub(super) fn send_heartbeat(&self) {
        if self.is_built_in {
            let _ = self.events.try_send(Ok(vec![ToExecutor::Acknowledged(Vec::new())]));
        }
    }

    /// Returns what to send now. Acknowledgements that come alone are held until the next call with other messages, or
    /// with none.
    pub(super) fn hold_or_release(&mut self, mut messages: Vec<ToExecutor>) -> Vec<ToExecutor> {
        if let [ToExecutor::Acknowledged(numbers)] = messages.as_mut_slice()
            && self.is_built_in
            && self.held.len() + numbers.len() < HELD_MAX
        {
            self.held.append(numbers);
            return Vec::new();
        }
        if self.is_holding() {
            messages.insert(0, ToExecutor::Acknowledged(std::mem::take(&mut self.held)));
        }
        messages
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn acknowledged(count: usize) -> ToExecutor {
        ToExecutor::Acknowledged(vec![(TaskId::new("t").unwrap(), 1); count])
    }

    #[test]
    fn acknowledgements_leave_with_the_next_message() {
        let mut connection = Connection::new(mpsc::channel(1).0);
        assert_eq!(connection.hold_or_release(vec![acknowledged(1)]), [acknowledged(1)], "it is a custom executor");
        connection.is_built_in = true;
        let launch = || ToExecutor::Launch { tasks: Vec::new(), group: false };
        for next in [vec![launch()], vec![acknowledged(HELD_MAX)], Vec::new()] {
            for _ in 0..2 {
                assert!(connection.hold_or_release(vec![acknowledged(1)]).is_empty());
            }
            let expected = [vec![acknowledged(2)], next.clone()].concat();
            assert_eq!(connection.hold_or_release(next), expected);
            assert!(!connection.is_holding());
        }
    }
}
