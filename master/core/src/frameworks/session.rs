//! A scheduler's session. The session numbers the events, and buffers the latest events so that the scheduler can
//! resume a broken stream.

use crate::{effect::LogIndex, input::ConnectionId};
use proto_types::{
    Epoch, SessionId,
    scheduling::{Event, NumberedEvent},
    weight::Weigh as _,
};
use std::{collections::VecDeque, sync::Arc};

/// The maximum total size of a session's buffered events. With a smaller buffer, fewer broken streams could resume.
/// With a larger buffer, frameworks with disconnected schedulers would use too much memory.
const BUFFER_BYTES_MAX: usize = 4 * 1024 * 1024;

#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) id: SessionId,
    /// This is `None` while the stream is broken. The scheduler may still resume the session.
    pub(crate) connection: Option<ConnectionId>,
    epoch: Epoch,
    last: u64,
    ring: VecDeque<BufferedEvent>,
    ring_max: usize,
    ring_weight: usize,
}

/// A buffered event, which the master can send again if the scheduler has missed it.
#[derive(Debug, Clone)]
pub(crate) struct BufferedEvent {
    /// The event must wait until this log entry is stored.
    pub(crate) after: Option<LogIndex>,
    pub(crate) event: Arc<NumberedEvent>,
}

impl Session {
    pub(crate) fn new(id: SessionId, connection: ConnectionId, epoch: Epoch, ring_max: usize) -> Self {
        Self { id, connection: Some(connection), epoch, last: 0, ring: VecDeque::new(), ring_max, ring_weight: 0 }
    }

    /// Gives an event the next number, and buffers the event. `after` is the log entry that must be stored before the
    /// event is sent.
    pub(crate) fn number(&mut self, after: Option<LogIndex>, event: Event) -> Arc<NumberedEvent> {
        self.last += 1;
        let numbered = Arc::new(NumberedEvent { number: self.last, epoch: self.epoch, event });
        self.ring_weight += numbered.weight();
        self.ring.push_back(BufferedEvent { after, event: Arc::clone(&numbered) });
        while self.ring.len() > self.ring_max || self.ring_weight > BUFFER_BYTES_MAX {
            let Some(oldest) = self.ring.pop_front() else {
                debug_assert!(false, "an empty ring exceeds no limit");
                break;
            };
            self.ring_weight -= oldest.event.weight();
        }
        numbered
    }

    /// Builds an event that gets no number of its own, such as a heartbeat. The event repeats an existing `number`, and
    /// is not buffered.
    pub(crate) fn unnumbered(&self, number: u64, event: Event) -> Arc<NumberedEvent> {
        Arc::new(NumberedEvent { number, epoch: self.epoch, event })
    }

    pub(crate) fn last(&self) -> u64 {
        self.last
    }

    /// Returns the events with numbers above `number`. Returns `None` if the buffer no longer has all of those events,
    /// or if `number` is higher than the last event's number.
    pub(crate) fn after(&self, number: u64) -> Option<Vec<BufferedEvent>> {
        let oldest = self.last - self.ring.len() as u64;
        if number < oldest || number > self.last {
            return None;
        }
        Some(self.ring.iter().filter(|kept| kept.event.number > number).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{AgentId, ExecutorId};

    fn session(ring_max: usize) -> Session {
        Session::new(SessionId::new("S1-1").unwrap(), ConnectionId(1), Epoch(1), ring_max)
    }

    fn numbers(kept: &[BufferedEvent]) -> Vec<u64> {
        kept.iter().map(|kept| kept.event.number).collect()
    }

    #[test]
    fn a_session_cannot_resume_before_its_oldest_kept_event() {
        let mut session = session(3);
        assert_eq!(session.after(0).unwrap().len(), 0);
        for _ in 0..5 {
            session.number(None, Event::Heartbeat);
        }
        assert!(session.after(1).is_none());
        assert_eq!(numbers(&session.after(2).unwrap()), [3, 4, 5]);
        assert_eq!(session.after(5).unwrap().len(), 0);
        assert!(session.after(6).is_none());
    }

    #[test]
    fn heavy_events_are_forgotten_sooner() {
        let mut session = session(100);
        for _ in 0..5 {
            let agent = AgentId::new("A1-1").unwrap();
            let executor = ExecutorId::built_in();
            session.number(None, Event::Message { agent, executor, data: vec![0; BUFFER_BYTES_MAX / 3] });
        }
        assert!(session.after(2).is_none());
        assert_eq!(numbers(&session.after(3).unwrap()), [4, 5]);
        for _ in 0..10 {
            session.number(None, Event::Heartbeat);
        }
        assert_eq!(session.after(3).unwrap().len(), 12, "what was forgotten weighs no more");
    }
}
