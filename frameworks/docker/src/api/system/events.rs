//! Merges the events of all engines. A stream goes on when agents join, leave and return.

use super::visible::{Visible, translate_filters};
use crate::api::{Call, Failure};
use axum::{
    body::Body,
    extract::Request,
    http::header,
    response::{IntoResponse, Response},
};
use futures::{StreamExt, TryStreamExt, future::join_all, stream};
use proffer_client::datetime;
use proto_types::AgentId;
use serde_json::Value;
use std::{collections::BTreeSet, future::ready, io, time::Duration};
use tokio::{io::AsyncBufReadExt, sync::mpsc, task::JoinSet};
use tokio_util::io::StreamReader;

/// Events that may wait for a slow client. Then its streams from the engines wait too.
const WAITING_MAX: usize = 64;

/// Before an engine whose stream has ended is asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// An engine that hangs is asked again later, for the events since the stream began.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(3);

const NANOS: u64 = 1_000_000_000;

type Sender = mpsc::Sender<(AgentId, Value)>;

pub(in crate::api) async fn events(mut call: Call, _: Request) -> Result<Response, Failure> {
    translate_filters(&mut call)?;
    let begun_ms = datetime::now();
    let agents: Vec<AgentId> = call.term.view().engines().map(|node| node.id.clone()).collect();
    // Clients act as soon as they have the head of the answer, so the engines must be listening by then.
    let answers = join_all(agents.iter().map(|agent| subscribe(&call, agent))).await;
    let mut opened = Vec::new();
    for (agent, answer) in agents.into_iter().zip(answers) {
        match answer {
            Some(refusal) if !refusal.status().is_success() => return Ok(refusal),
            answer => opened.push((agent, answer)),
        }
    }
    if call.param("since").is_none() {
        call.set_param("since", Some(timestamp(begun_ms * 1_000_000)));
    }
    let is_past = until_ms(&call).is_some_and(|until| until <= begun_ms);
    let (sender, mut receiver) = mpsc::channel(WAITING_MAX);
    let following = tokio::spawn(call.term.over().run_until_cancelled_owned(follow_all(call.clone(), opened, sender)));
    let mut visible = Visible::new(call);
    let events = stream::poll_fn(move |context| receiver.poll_recv(context))
        .filter_map(move |(agent, event)| ready(visible.show(&agent, event)));
    let events = if is_past {
        // An engine only remembers its last few hundred events.
        let mut all: Vec<Value> = events.collect().await;
        all.sort_by_key(|event| event["timeNano"].as_u64());
        stream::iter(all).boxed()
    } else {
        events.boxed()
    };
    // A proper end would tell the client that it has all events.
    let cut = stream::once(following).filter_map(|is_complete| {
        ready((!matches!(is_complete, Ok(Some(true)))).then(|| Err(io::Error::other("events are missing"))))
    });
    let lines = events.map(|event| Ok(format!("{event}\n"))).chain(cut);
    Ok(([(header::CONTENT_TYPE, "application/json")], Body::from_stream(lines)).into_response())
}

async fn subscribe(call: &Call, agent: &AgentId) -> Option<Response> {
    let answer = call.term.engines.send(agent, call.retarget(Request::default(), &["events"]));
    tokio::time::timeout(SUBSCRIBE_TIMEOUT, answer).await.ok()?.ok()
}

/// Follows each agent until the client has gone, or until the time in `until`. Returns whether no event is missing.
async fn follow_all(call: Call, opened: Vec<(AgentId, Option<Response>)>, sender: Sender) -> bool {
    let mut followed = BTreeSet::new();
    let mut followers = JoinSet::new();
    let mut views = call.term.views();
    for (agent, answer) in opened {
        followed.insert(agent.clone());
        followers.spawn(follow(call.clone(), agent, answer, sender.clone()));
    }
    views.mark_changed();
    let mut is_complete = true;
    loop {
        tokio::select! {
            () = sender.closed() => return false,
            ended = followers.join_next(), if call.param("until").is_some() => {
                let Some(ended) = ended else { return is_complete };
                is_complete &= ended.unwrap_or(false);
            }
            Ok(()) = views.changed() => {}
        }
        for node in call.term.view().engines().filter(|node| followed.insert(node.id.clone())) {
            followers.spawn(follow(call.clone(), node.id.clone(), None, sender.clone()));
        }
    }
}

/// Sends one engine's events. After a break, it asks for those since the last one. Returns whether it has sent all.
async fn follow(mut call: Call, agent: AgentId, mut opened: Option<Response>, sender: Sender) -> bool {
    loop {
        if opened.is_none() {
            opened = subscribe(&call, &agent).await.filter(|answer| answer.status().is_success());
        }
        let is_complete = match opened.take() {
            Some(answer) => send_all(&mut call, &agent, answer, &sender).await.is_some(),
            None => false,
        };
        if until_ms(&call).is_some_and(|until| until <= datetime::now()) {
            return is_complete;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// None: the answer broke off, or the client has gone.
async fn send_all(call: &mut Call, agent: &AgentId, answer: Response, sender: &Sender) -> Option<()> {
    let mut lines = StreamReader::new(answer.into_body().into_data_stream().map_err(io::Error::other)).lines();
    while let Some(line) = lines.next_line().await.ok()? {
        let Ok(event) = serde_json::from_str::<Value>(&line) else { continue };
        if let Some(nanos) = event["timeNano"].as_u64() {
            call.set_param("since", Some(timestamp(nanos.saturating_add(1))));
        }
        sender.send((agent.clone(), event)).await.ok()?;
    }
    Some(())
}

/// Engines have checked the form, which is seconds with an optional fraction.
fn until_ms(call: &Call) -> Option<u64> {
    let until = call.param("until")?;
    let seconds: u64 = until.split('.').next()?.parse().unwrap_or_default();
    Some(seconds.saturating_mul(1000))
}

fn timestamp(nanos: u64) -> String {
    format!("{}.{:09}", nanos / NANOS, nanos % NANOS)
}
