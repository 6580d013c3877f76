//! Tells whether a container ended by itself, or was stopped by its engine's shutdown or by `docker stop`.
//!
//! The exit code does not say that: a program that handles SIGTERM may exit with 0 before its work is done.

use super::{
    engine::{SHORT_TIMEOUT, call},
    state,
};
use bollard::{Docker, errors::Error as Api, query_parameters::EventsOptionsBuilder};
use futures::StreamExt;
use std::{
    collections::HashMap,
    convert::Infallible,
    future::pending,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

/// An engine sends the last events of a container within this time of its end.
const EVENTS_WITHIN: Duration = Duration::from_secs(2);

/// What the engine's events have said about a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Seen {
    Running,
    Signalled,
    /// `stop` follows if the signal was part of one.
    EndedAfterSignal,
    Ended,
    Stopped,
    /// The engine went away before it reported an end.
    EngineLost,
}

impl Seen {
    fn after(self, action: &str) -> Self {
        match (self, action) {
            (_, "start") => Self::Running,
            (Self::Running, "kill") => Self::Signalled,
            (Self::Running, "die") => Self::Ended,
            (Self::Signalled, "die") => Self::EndedAfterSignal,
            (_, "stop") => Self::Stopped,
            _ => self,
        }
    }

    const fn is_final(self) -> bool {
        matches!(self, Self::Ended | Self::Stopped | Self::EngineLost)
    }
}

/// Waits for the container's end. Also returns whether it was stopped from outside.
pub(super) async fn during<T>(
    docker: &Docker,
    id: &str,
    end: impl Future<Output = T>,
    was_asked: impl Fn() -> bool,
) -> (T, bool) {
    let (sender, mut seen) = watch::channel(Seen::Running);
    let conclusion = async {
        let end = end.await;
        if was_asked() {
            return (end, false);
        }
        let last = timeout(EVENTS_WITHIN, seen.wait_for(|seen| seen.is_final())).await;
        let was_stopped = match last.ok().and_then(|last| last.ok().map(|last| *last)) {
            Some(Seen::Stopped) => true,
            Some(Seen::EngineLost) => !keeps_containers(docker).await,
            _ => false,
        };
        (end, was_stopped)
    };
    tokio::select! {
        conclusion = conclusion => conclusion,
        never = follow(docker, id, &sender) => match never {},
    }
}

async fn keeps_containers(docker: &Docker) -> bool {
    matches!(call(SHORT_TIMEOUT, docker.info()).await, Ok(Ok(info)) if info.live_restore_enabled == Some(true))
}

async fn follow(docker: &Docker, id: &str, seen: &watch::Sender<Seen>) -> Infallible {
    let filters = HashMap::from([("container", vec![id]), ("event", vec!["start", "kill", "die", "stop"])]);
    // A short container may have ended already, so the engine first repeats the events that it remembers.
    let mut since = "1".to_owned();
    loop {
        let options = EventsOptionsBuilder::default().since(&since).filters(&filters).build();
        let mut events = Box::pin(docker.events(Some(options)));
        while let Some(event) = events.next().await {
            match event {
                Ok(event) => seen.send_modify(|seen| *seen = seen.after(event.action.as_deref().unwrap_or_default())),
                // The engine is there, but a proxy or plugin refuses its events. Only the exit code is known then.
                Err(Api::DockerResponseServerError { .. } | Api::JsonDataError { .. }) => {
                    seen.send_replace(Seen::Ended);
                    pending::<!>().await;
                }
                Err(_) => break,
            }
        }
        seen.send_modify(|seen| *seen = if seen.is_final() { *seen } else { Seen::EngineLost });
        let mut backoff = state::BACKOFF;
        loop {
            sleep(backoff.next_pause()).await;
            since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs().to_string();
            if state::state(docker, id).await.is_ok_and(|state| state.running) {
                break;
            }
        }
        seen.send_replace(Seen::Running);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stop_counts_and_not_a_signal_that_the_program_handles() {
        let seen = |actions: &str| actions.split(' ').fold(Seen::Running, Seen::after);
        assert_eq!(seen("start die"), Seen::Ended);
        assert_eq!(seen("start kill die"), Seen::EndedAfterSignal);
        assert_eq!([seen("start kill die stop"), seen("kill kill stop die")], [Seen::Stopped; 2]);
        assert_eq!(seen("kill die stop start die"), Seen::Ended);
    }
}
