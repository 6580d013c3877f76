//! An API that says what a test has it say, for faults that no real one shows on demand.

use axum::{
    Router,
    body::Body,
    extract::{Request, State},
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use futures::StreamExt;
use harness::wait::until;
use serde_json::{Value, json};
use std::{
    collections::VecDeque,
    convert::Infallible,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::{net::TcpListener, sync::mpsc, task::JoinHandle, time::timeout};

/// Between two signs of life. A client gives up a stream that stays silent.
const HEARTBEAT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Script {
    /// What is answered to questions for apps, by path; else there is no such app.
    answers: Vec<(String, String)>,
    /// What was asked for, without the query.
    asked: Vec<String>,
    /// How often a client had the answer already.
    spared: usize,
    /// Streams that were opened and not taken yet.
    streams: VecDeque<Stream>,
}

/// An event stream that a client opened. It ends when this is dropped.
pub struct Stream {
    /// What the client saw last.
    pub last: Option<String>,
    sender: mpsc::UnboundedSender<Bytes>,
}

impl Stream {
    pub fn send(&self, text: &str) {
        self.sender.send(Bytes::copy_from_slice(text.as_bytes())).expect("a client");
    }

    /// Tells an event, with a number or without.
    pub fn send_event(&self, id: Option<&str>, event: &Value) {
        let id = id.map(|id| format!("id: {id}\r\n")).unwrap_or_default();
        self.send(&format!("{id}event: x\r\ndata: {event}\r\n\r\n"));
    }
}

/// The API. It ends when this is dropped.
pub struct FakeApi {
    pub address: String,
    script: Arc<Mutex<Script>>,
    serving: JoinHandle<()>,
}

impl Drop for FakeApi {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl FakeApi {
    pub async fn start() -> Self {
        let script = Arc::new(Mutex::new(Script::default()));
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = format!("http://{}", listener.local_addr().expect("an address"));
        let router = Router::new().fallback(answer).with_state(Arc::clone(&script));
        let serving = tokio::spawn(async move { axum::serve(listener, router).await.expect("it serves") });
        Self { address, script, serving }
    }

    /// From now on this is said of all apps, and of each.
    pub fn has(&self, apps: &[Value]) {
        let each =
            apps.iter().map(|app| (format!("/v2/apps{}", app["id"].as_str().expect("an id")), json!({"app": app})));
        let all = ("/v2/apps".to_owned(), json!({"apps": apps}));
        let answers = each.chain([all]).map(|(path, answer)| (path, answer.to_string())).collect();
        self.script.lock().expect("a lock").answers = answers;
    }

    /// From now on this is answered to whatever is asked.
    pub fn always_answers(&self, text: &str) {
        self.script.lock().expect("a lock").answers = vec![(String::new(), text.to_owned())];
    }

    /// The next stream that a client opened.
    pub async fn stream(&self) -> Stream {
        let next = || async { self.script.lock().expect("a lock").streams.pop_front() };
        until("a client listens", next).await.expect("a stream")
    }

    /// How often a client had the answer already.
    pub fn spared(&self) -> usize {
        self.script.lock().expect("a lock").spared
    }

    /// How often this was asked for.
    pub fn asked(&self, path: &str) -> usize {
        self.script.lock().expect("a lock").asked.iter().filter(|asked| *asked == path).count()
    }
}

async fn answer(State(script): State<Arc<Mutex<Script>>>, request: Request) -> Response {
    let path = request.uri().path().to_owned();
    let mut script = script.lock().expect("a lock");
    script.asked.push(path.clone());
    if path == "/v2/events" {
        let last = request.headers().get("last-event-id").map(|id| id.to_str().expect("a text").to_owned());
        let (sender, receiver) = mpsc::unbounded_channel();
        script.streams.push_back(Stream { last, sender });
        let stream = futures::stream::unfold(receiver, |mut receiver| async move {
            let next = timeout(HEARTBEAT, receiver.recv()).await.unwrap_or(Some(Bytes::from_static(b"\r\n")))?;
            Some((next, receiver))
        });
        let body = Body::from_stream(stream.map(Ok::<_, Infallible>));
        return ([(header::CONTENT_TYPE, "text/event-stream")], body).into_response();
    }
    let found = script.answers.iter().find(|(known, _)| known.is_empty() || *known == path);
    match found.cloned() {
        Some((_, text)) => {
            let tag = format!("\"{}\"", text.len());
            if request.headers().get(header::IF_NONE_MATCH).is_some_and(|known| *known == tag) {
                script.spared += 1;
                return StatusCode::NOT_MODIFIED.into_response();
            }
            ([(header::ETAG, tag)], text).into_response()
        }
        None => (StatusCode::NOT_FOUND, json!({"message": "there is no such app"}).to_string()).into_response(),
    }
}
