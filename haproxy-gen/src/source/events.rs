//! Reads Marathon's event stream, and reconnects when it ends.

use super::{
    api::Api,
    backoff::{BACKOFF, PAUSE_MAX},
    sse::{Frame, Frames},
};
use haproxy_gen_core::source::{Event, read_event};
use proto_types::wording::span;
use reqwest::Response;
use std::time::Duration;
use tokio::{
    sync::mpsc,
    time::{Instant, timeout},
};

/// How long a source may take to open a stream, before another one is asked.
const OPENING_MAX: Duration = Duration::from_secs(15);

/// How long a stream may be silent: a sign of life comes every ten seconds.
const SILENCE_MAX: Duration = Duration::from_secs(25);

#[derive(Debug)]
pub(super) enum StreamMessage {
    /// A stream is open. What happened before it is told only if it goes on where the last one ended.
    Open {
        /// Whether the source was asked to go on there; if it cannot, it says so.
        resumed: bool,
    },
    Event {
        /// Whether the source numbers its events: then they come in order and none is missing.
        numbered: bool,
        event: Box<Event>,
    },
    Closed {
        why: String,
    },
}

/// Reads event streams until the receiver is dropped.
pub(super) async fn listen(mut api: Api, incoming: mpsc::Sender<StreamMessage>) {
    let mut last = None;
    let mut backoff = BACKOFF;
    while !incoming.is_closed() {
        let begun = Instant::now();
        let why = match timeout(OPENING_MAX, api.events(last.as_deref())).await {
            Err(_) => "no answer in time".to_owned(),
            Ok(Ok(stream)) => {
                let open = StreamMessage::Open { resumed: last.is_some() };
                if incoming.send(open).await.is_err() {
                    return;
                }
                receive(&api, stream, &mut last, &incoming).await
            }
            Ok(Err(error)) => proffer_client::exit::chain(&error),
        };
        tracing::debug!(why, "no event stream is open");
        if incoming.send(StreamMessage::Closed { why }).await.is_err() {
            return;
        }
        api.next_instance();
        if begun.elapsed() > PAUSE_MAX {
            backoff.reset();
        }
        tokio::time::sleep(backoff.next_pause()).await;
    }
}

/// Passes on what a stream tells; why it ended.
async fn receive(
    api: &Api,
    mut stream: Response,
    last: &mut Option<String>,
    incoming: &mpsc::Sender<StreamMessage>,
) -> String {
    let mut frames = Frames::default();
    loop {
        let piece = match timeout(SILENCE_MAX, api.piece(&mut stream)).await {
            Err(_) => return format!("the event stream was silent for {}", span(SILENCE_MAX)),
            Ok(Err(error)) => return proffer_client::exit::chain(&error),
            Ok(Ok(None)) => return "the event stream ended".to_owned(),
            Ok(Ok(Some(piece))) => piece,
        };
        let ended = match frames.push(&piece) {
            Ok(ended) => ended,
            Err(error) => return error.to_string(),
        };
        for Frame { id, data } in ended {
            let event = read_event(&data).unwrap_or_else(|garbage| {
                tracing::warn!(%garbage, "cannot parse an event; fetching all apps instead");
                Event::Changed
            });
            let numbered = id.is_some();
            // What is known to be lost has no number, and changes nothing about what was seen.
            if numbered {
                *last = id;
            }
            if incoming.send(StreamMessage::Event { numbered, event: Box::new(event) }).await.is_err() {
                return "the event reader has stopped".to_owned();
            }
        }
    }
}
