//! The last events, for subscribers that read slowly or come back.

use super::{Event, EventId, Frame};
use std::{collections::VecDeque, sync::Arc};

/// An event in the log. Made once, however many subscribers there are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LoggedEvent {
    pub id: EventId,
    pub kind: &'static str,
    pub frame: Frame,
    /// The frame with only the fields for agents, once the first one has asked for it.
    pub for_agents: std::sync::OnceLock<Option<Frame>>,
}

/// How much is kept: the only bound that subscribers have, for each keeps but a place in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogLimits {
    pub events: u32,
    pub bytes: usize,
}

impl LogLimits {
    /// Those of servers that are told nothing else.
    pub const DEFAULT: Self = Self { events: 10_000, bytes: 16 << 20 };
}

/// What came after an event is not kept any more, or never was here: so many events, where that is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Lost(pub Option<u64>);

/// The last events of this leader's term, numbered without gaps.
#[derive(Debug, Clone)]
pub struct EventLog {
    term: u64,
    limits: LogLimits,
    last: u64,
    bytes: usize,
    kept: VecDeque<Arc<LoggedEvent>>,
}

impl EventLog {
    #[must_use]
    pub const fn new(term: u64, limits: LogLimits) -> Self {
        Self { term, limits, last: 0, bytes: 0, kept: VecDeque::new() }
    }

    /// The id of the last event; its number is 0 if there was none.
    #[must_use]
    pub const fn last(&self) -> EventId {
        EventId { term: self.term, number: self.last }
    }

    /// Takes an event in, and lets the oldest go that are too many; says what id it has.
    pub fn push(&mut self, event: &Event) -> EventId {
        self.last += 1;
        let id = self.last();
        let logged = LoggedEvent {
            id,
            kind: event.kind,
            frame: Frame::new(Some(id), event),
            for_agents: std::sync::OnceLock::new(),
        };
        self.bytes += size(&logged);
        self.kept.push_back(Arc::new(logged));
        while self.kept.len() > self.limits.events as usize || self.bytes > self.limits.bytes {
            let Some(oldest) = self.kept.pop_front() else { break };
            self.bytes -= size(&oldest);
        }
        id
    }

    /// What came after an event, oldest first, and no more than so many at once.
    ///
    /// # Errors
    /// It cannot be had: whoever asks has to begin anew.
    pub fn after(&self, seen: EventId, max: usize) -> Result<Vec<Arc<LoggedEvent>>, Lost> {
        // The numbers of another leader, or numbers that were never given out: nobody knows what is missing.
        if seen.term != self.term || seen.number > self.last {
            return Err(Lost(None));
        }
        let oldest = self.kept.front().map_or(self.last + 1, |logged| logged.id.number);
        if seen.number + 1 < oldest {
            return Err(Lost(Some(oldest - 1 - seen.number)));
        }
        let skipped = usize::try_from(seen.number + 1 - oldest).unwrap_or(usize::MAX);
        Ok(self.kept.iter().skip(skipped).take(max).map(Arc::clone).collect())
    }

    /// Where a subscriber goes on that names the last event that it saw.
    pub fn resume(&self, last: &str) -> Result<EventId, Lost> {
        let seen = last.parse().map_err(|_| Lost(None))?;
        self.after(seen, 0).map(|_| seen)
    }
}

fn size(logged: &LoggedEvent) -> usize {
    logged.frame.as_str().len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        app::{PathId, Timestamp},
        events::app_terminated,
    };
    use proptest::prelude::*;

    fn log_of(count: u64, limits: LogLimits) -> EventLog {
        let mut log = EventLog::new(7, limits);
        for number in 0..count {
            let app = PathId::parse(&format!("/a{number}")).unwrap();
            assert_eq!(log.push(&app_terminated(Timestamp::from_millis(number), &app)), id(number + 1));
        }
        log
    }

    fn id(number: u64) -> EventId {
        EventId { term: 7, number }
    }

    #[test]
    fn a_frame_has_everything_in_it() {
        let events = log_of(1, LogLimits::DEFAULT).after(id(0), 9).unwrap();
        assert_eq!(
            events[0].frame.as_str(),
            "id: 7-1\r\nevent: app_terminated_event\r\ndata: {\"appId\":\"/a0\",\
             \"eventType\":\"app_terminated_event\",\"timestamp\":\"1970-01-01T00:00:00.000Z\"}\r\n\r\n"
        );
    }

    #[test]
    fn what_another_leader_told_is_lost() {
        let log = log_of(3, LogLimits::DEFAULT);
        for unknown in [EventId { term: 6, number: 1 }, id(4), id(u64::MAX)] {
            assert_eq!(log.after(unknown, 9), Err(Lost(None)));
        }
        assert_eq!(log.after(log.last(), 9), Ok(Vec::new()));
    }

    #[test]
    fn whoever_comes_back_misses_nothing_that_is_kept() {
        let log = log_of(5, LogLimits { events: 3, ..LogLimits::DEFAULT });
        assert_eq!(log.resume("7-3"), Ok(id(3)));
        assert_eq!(log.resume("7-1"), Err(Lost(Some(1))));
        for unknown in ["6-4", "7-9", "x", ""] {
            assert_eq!(log.resume(unknown), Err(Lost(None)), "{unknown}");
        }
    }

    #[test]
    fn bytes_are_bounded_too() {
        let mut log = log_of(100, LogLimits { events: 1000, bytes: 2000 });
        assert!(log.bytes <= 2000 && !log.kept.is_empty());
        log.limits.bytes = 0;
        log.push(&app_terminated(Timestamp::default(), &PathId::root()));
        assert_eq!((log.kept.len(), log.bytes), (0, 0));
        assert_eq!(log.after(id(100), 9), Err(Lost(Some(1))));
    }

    proptest! {
        #[test]
        fn either_all_that_came_after_is_told_or_how_much_is_lost(
            count in 0_u64..60, events in 0_u32..20, seen in 0_u64..70, max in 0_usize..30,
        ) {
            let log = log_of(count, LogLimits { events, bytes: usize::MAX });
            match log.after(id(seen), max) {
                Ok(logged) => {
                    let numbers: Vec<u64> = logged.iter().map(|logged| logged.id.number).collect();
                    prop_assert_eq!(numbers, (seen + 1..=count).take(max).collect::<Vec<_>>());
                }
                Err(Lost(Some(missed))) => prop_assert_eq!(missed, count - u64::from(events) - seen),
                Err(Lost(None)) => prop_assert!(seen > count),
            }
        }
    }
}
