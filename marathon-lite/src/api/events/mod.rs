//! `/v2/events`: the event stream.

pub(crate) mod subscriptions;
pub(crate) mod visibility;

use super::{
    Term,
    permissions::visibility::Visibility,
    request::{
        call::{Answered, Call},
        errors::Failure,
    },
};
use crate::{
    clock,
    events::{Events, Reader},
};
use axum::{
    body::Body,
    http::{HeaderValue, Version, header},
    response::Response,
};
use bytes::Bytes;
use futures::{Stream, StreamExt};
use marathon_lite_core::events::{
    Filter, Frame, HEARTBEAT, Lost, TOO_SLOW, event_stream_attached, event_stream_detached, events_lost,
};
use proffer_server::shutdown::CancellationToken;
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::time::{Instant, Interval, MissedTickBehavior};

/// Between signs of life. Clients count a stream as broken that is silent for five minutes, proxies for one.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Answers a request for `/v2/events`.
pub(crate) fn answer(term: &Arc<Term>, call: &Call, version: Version) -> Answered {
    if call.segments.len() > 2 {
        return Err(Failure::no_such_address());
    }
    open(term, call, version, Some(Visibility::of(&call.caller, &term.view())))
}

/// Answers a request for `/v2/network/events`.
pub(super) fn stream_for_agents(term: &Arc<Term>, call: &Call, version: Version) -> Answered {
    open(term, call, version, None)
}

fn open(term: &Arc<Term>, call: &Call, version: Version, visibility: Option<Visibility>) -> Answered {
    if call.method != "GET" || !call.accepts("text/event-stream") {
        return Err(Failure::method("GET"));
    }
    let last = call.headers.get("last-event-id").and_then(|id| id.to_str().ok());
    let mut events = term.events().reader();
    let lost = last.and_then(|last| events.resume(last).err());
    let greeting = lost.map(|Lost(missed)| Frame::new(None, &events_lost(clock::timestamp(), missed)));
    // It is the first event that the stream tells, or the first that is new to it.
    let attached = Attached::new(Arc::clone(term.events()), &call.client);
    let mut heartbeat = tokio::time::interval_at(Instant::now() + SILENCE_MAX, SILENCE_MAX);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let subscriber = Subscriber {
        events,
        filter: Filter::new(call.query.all("event_type")),
        visibility,
        heartbeat,
        over: term.over(),
        greeting,
        is_cut_off: false,
        _attached: attached,
    };
    // A load balancer with an open stream makes no further request while nothing changes.
    let reader = crate::balancers::reader(call);
    let balanced = Arc::downgrade(term);
    let pieces = stream(subscriber).inspect(move |_| {
        if let Some(reader) = reader
            && let Some(term) = balanced.upgrade()
        {
            term.balancers.note_read(reader, clock::timestamp());
        }
    });
    let mut response = Response::new(Body::from_stream(pieces));
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/event-stream"));
    if version < Version::HTTP_2 {
        headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    Ok(response)
}

/// Tells of a stream's beginning and, when it is dropped, of its end.
struct Attached {
    events: Arc<Events>,
    client: String,
}

impl Attached {
    fn new(events: Arc<Events>, client: &str) -> Self {
        events.publish(&event_stream_attached(clock::timestamp(), client));
        Self { events, client: client.to_owned() }
    }
}

impl Drop for Attached {
    fn drop(&mut self) {
        self.events.publish(&event_stream_detached(clock::timestamp(), &self.client));
    }
}

/// A client of the stream. It keeps a place in the log and no events of its own.
struct Subscriber {
    events: Reader,
    filter: Filter,
    /// None: it only gets what says where instances are.
    visibility: Option<Visibility>,
    heartbeat: Interval,
    over: CancellationToken,
    /// What it hears before any event.
    greeting: Option<Frame>,
    is_cut_off: bool,
    _attached: Attached,
}

fn stream(subscriber: Subscriber) -> impl Stream<Item = Result<Bytes, Infallible>> {
    futures::stream::unfold(subscriber, |mut subscriber| async move {
        let piece = subscriber.next().await?;
        Some((Ok(piece), subscriber))
    })
}

impl Subscriber {
    /// The next piece; none: the stream ends.
    async fn next(&mut self) -> Option<Bytes> {
        if let Some(greeting) = self.greeting.take() {
            return Some(greeting.as_str().to_owned().into());
        }
        while !self.is_cut_off {
            let logged = tokio::select! {
                // What was told before the end is heard, and whoever wants little of it is still given signs of life.
                biased;
                _ = self.heartbeat.tick() => return Some(Bytes::from_static(HEARTBEAT.as_bytes())),
                logged = self.events.next() => logged,
                () = self.over.cancelled() => return None,
            };
            let Ok(logged) = logged else {
                self.is_cut_off = true;
                return Some(Bytes::from_static(TOO_SLOW.as_bytes()));
            };
            let wanted = logged.iter().filter(|event| self.filter.wants(event.kind));
            let frames: String = match &self.visibility {
                Some(visibility) => wanted.filter_map(|event| visibility::frame(event, visibility)).collect(),
                None => wanted.filter_map(|event| super::network::frame(event)).collect(),
            };
            if !frames.is_empty() {
                return Some(frames.into());
            }
        }
        None
    }
}
