//! The end of a task's output on a page, and what the task writes from then on.

mod decode;
mod follow;

pub use follow::follow;

use crate::{
    Body, Failure, PageRequest,
    components::{body::Shape, text::Text},
    places::encode,
};
use decode::Decoder;
use futures::{StreamExt, stream::BoxStream};
use proffer_proto::v1;
use serde::Serialize;
use std::time::Duration;
use tonic::{Code, Status};

/// A page starts with so many bytes of each stream.
const TAIL_BYTES: u16 = 16 * 1024;

/// How long a page waits for the output.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The files of a task's output.
const STREAMS: [&str; 2] = ["stdout", "stderr"];

pub type Chunks = BoxStream<'static, Result<v1::FileChunk, Status>>;

pub trait Source: Sync {
    /// Starts to read.
    fn read(&self, request: v1::FileRequest) -> impl Future<Output = Result<Chunks, Status>> + Send;
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Task {
    pub framework: String,
    pub id: String,
    /// Its agent's id. Empty: the master knows it.
    pub agent: String,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Output {
    /// Where the script follows it. Empty: nothing will be added.
    address: String,
    note: Text,
    streams: Vec<Stream>,
}

#[derive(Debug, Clone, Serialize)]
struct Stream {
    name: &'static str,
    text: String,
    /// The position behind the text. Negative: the text is not loaded yet.
    offset: i64,
}

impl Task {
    /// The task that a request for `/ui/output` names. Check that the viewer may read its files.
    pub fn of(request: &PageRequest) -> Result<Self, Failure> {
        Ok(Self {
            framework: request.query.required("framework", "a framework's id")?,
            id: request.query.required("task", "a task's id")?,
            agent: request.query.get("agent").unwrap_or_default().to_owned(),
        })
    }

    fn request(&self, stream: &str, action: v1::FileAction, offset: i64) -> v1::FileRequest {
        v1::FileRequest {
            framework_id: self.framework.clone(),
            task_id: self.id.clone(),
            agent_id: self.agent.clone(),
            path: stream.to_owned(),
            action: action.into(),
            offset,
            length: if action == v1::FileAction::Read { TAIL_BYTES.into() } else { 0 },
            whole_output: true,
        }
    }

    fn address(&self) -> String {
        let [framework, task, agent] = [&self.framework, &self.id, &self.agent].map(|value| encode(value));
        format!("/ui/output?framework={framework}&task={task}&agent={agent}")
    }
}

/// The end of a task's output, which the script then follows. Check first that the viewer may read the task's files.
/// If the output cannot be read, it says why and shows `last_lines`, which may be empty.
pub async fn live(source: &impl Source, task: &Task, last_lines: &str, request: &PageRequest) -> Body {
    let unloaded = |name| Stream { name, text: String::new(), offset: -i64::from(TAIL_BYTES) };
    let mut streams = STREAMS.map(unloaded).to_vec();
    let mut note = String::new();
    // The script keeps the output that it shows, so an update need not ask the agent.
    if !request.is_refresh {
        let both = async { tokio::try_join!(tail(source, task, STREAMS[0]), tail(source, task, STREAMS[1])) };
        let late = |_| Err(Status::unavailable("the agent does not answer"));
        match tokio::time::timeout(TIMEOUT, both).await.unwrap_or_else(late) {
            Ok(tails) => streams = <[Stream; 2]>::from(tails).to_vec(),
            Err(status) if last_lines.is_empty() => note = unreadable(&status),
            Err(status) => {
                note = format!("{} These are the last lines from the history.", unreadable(&status));
                streams[0].text = Decoder::whole(last_lines);
            }
        }
    }
    Body(Shape::Output(Output { address: task.address(), note: Text::sentence(note), streams }))
}

/// Output that is not followed, with a sentence that says where it comes from.
pub fn stored(text: &str, note: &str) -> Body {
    let streams = vec![Stream { name: STREAMS[0], text: Decoder::whole(text), offset: 0 }];
    Body(Shape::Output(Output { address: String::new(), note: Text::sentence(note), streams }))
}

async fn tail(source: &impl Source, task: &Task, name: &'static str) -> Result<Stream, Status> {
    let start = -i64::from(TAIL_BYTES);
    let mut chunks = source.read(task.request(name, v1::FileAction::Read, start)).await?;
    let mut decoder = Decoder::default();
    let mut stream = Stream { name, text: String::new(), offset: 0 };
    while let Some(chunk) = chunks.next().await.filter(|_| stream.text.len() < 4 * usize::from(TAIL_BYTES)) {
        let (text, offset) = decoder.push(&chunk?);
        stream.text.push_str(&text);
        stream.offset = offset;
    }
    Ok(stream)
}

fn unreadable(status: &Status) -> String {
    let state = if status.code() == Code::NotFound { "There is no output" } else { "The output cannot be read" };
    format!("{state}: {}.", status.message().trim_end_matches('.'))
}
