//! The event log of a term, shared by the driver and all subscribers.
//!
//! Whoever listens keeps only a place in the log: there is one bound, and whoever falls behind it knows so.

pub(crate) mod callbacks;
pub(crate) mod history;

use marathon_lite_core::events::{Event, EventId, EventLog, LogLimits, LoggedEvent, Lost};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use tokio::sync::watch;

/// Events read at once.
const BATCH_MAX: usize = 64;

/// The log, and news of it.
#[derive(Debug)]
pub(crate) struct Events {
    log: Mutex<EventLog>,
    newest: watch::Sender<u64>,
}

/// A place in the log, from which somebody reads on.
#[derive(Debug)]
pub(crate) struct Reader {
    events: Arc<Events>,
    newest: watch::Receiver<u64>,
    seen: EventId,
}

impl Events {
    /// An empty log of this term.
    pub(crate) fn new(epoch: u64, limits: LogLimits) -> Self {
        Self { log: Mutex::new(EventLog::new(epoch, limits)), newest: watch::Sender::new(0) }
    }

    pub(crate) fn publish(&self, event: &Event) {
        let number = self.lock().push(event).number;
        // Two that publish at once may come here in either order.
        self.newest.send_if_modified(|newest| {
            let is_newer = number > *newest;
            *newest = number.max(*newest);
            is_newer
        });
    }

    /// Reads from the next event on.
    pub(crate) fn reader(self: &Arc<Self>) -> Reader {
        let seen = self.lock().last();
        Reader { events: Arc::clone(self), newest: self.newest.subscribe(), seen }
    }

    fn lock(&self) -> MutexGuard<'_, EventLog> {
        // A log is whole between two calls.
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Reader {
    /// Goes back to the event of this id, which was the last that somebody saw.
    pub(crate) fn resume(&mut self, last: &str) -> Result<(), Lost> {
        self.seen = self.events.lock().resume(last)?;
        Ok(())
    }

    /// The next events, as soon as there are any. Nothing is lost if it is not waited for.
    ///
    /// # Errors
    /// It was read too slowly, and events are lost; the next time it goes on with those that are new.
    pub(crate) async fn next(&mut self) -> Result<Vec<Arc<LoggedEvent>>, Lost> {
        loop {
            let logged = self.events.lock().after(self.seen, BATCH_MAX);
            match logged.as_ref().map(|logged| logged.last()) {
                Ok(Some(last)) => self.seen = last.id,
                Ok(None) => {
                    // The sender lives as long as the events do.
                    let _ = self.newest.wait_for(|newest| *newest > self.seen.number).await;
                    continue;
                }
                Err(_) => self.seen = self.events.lock().last(),
            }
            return logged;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use marathon_lite_core::{
        app::{PathId, Timestamp},
        events::app_terminated,
    };

    fn event() -> Event {
        app_terminated(Timestamp::from_millis(0), &PathId::parse("/a").unwrap())
    }

    async fn numbers(reader: &mut Reader) -> Result<Vec<u64>, Lost> {
        reader.next().await.map(|logged| logged.iter().map(|logged| logged.id.number).collect())
    }

    #[tokio::test]
    async fn readers_go_on_where_they_were() {
        let events = Arc::new(Events::new(7, LogLimits { events: 3, ..LogLimits::DEFAULT }));
        let mut slow = events.reader();
        (0..5).for_each(|_| events.publish(&event()));
        let mut back = events.reader();
        assert_eq!(back.resume("7-1"), Err(Lost(Some(1))));
        back.resume("7-3").unwrap();
        assert_eq!(numbers(&mut back).await, Ok(vec![4, 5]));
        assert_eq!(numbers(&mut slow).await, Err(Lost(Some(2))));
        events.publish(&event());
        assert_eq!(numbers(&mut slow).await, Ok(vec![6]));
    }

    #[tokio::test]
    async fn news_wakes_those_who_wait() {
        let events = Arc::new(Events::new(7, LogLimits::DEFAULT));
        let mut reader = events.reader();
        let waiting = tokio::spawn(async move { numbers(&mut reader).await });
        tokio::task::yield_now().await;
        events.publish(&event());
        assert_eq!(waiting.await.unwrap(), Ok(vec![1]));
    }
}
