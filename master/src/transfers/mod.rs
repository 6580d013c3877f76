//! Connects a caller's stream to the stream that an agent opens for it: for sandbox files, volumes, `exec` and `cp`.

mod session_limits;
mod volumes;

use crate::{
    driver::{LinkMessage, Message, handle::Handle},
    events::Events,
    security::authorise::{Action, authorise, forbidden},
};
use futures::{Stream, StreamExt, TryStreamExt, stream, stream::BoxStream};
use master_core::{LinkId, OperatorCall, OperatorReply};
use proffer_proto::{
    convert::Invalid,
    v1::{self, agent_data::Data},
};
use proffer_server::gate::Caller;
use proto_types::{
    AgentId, FrameworkId, Principal, TaskId, TaskKey,
    files::{FileAction, FileRequest, OpenData},
};
use session_limits::{OpenStreams, StreamSlot};
use std::{
    collections::BTreeMap,
    fmt,
    pin::Pin,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak},
    time::Duration,
};
use tokio::sync::{mpsc::WeakSender, oneshot};
use tonic::{Status, Streaming};

/// How long an agent has to open the stream that it was asked for.
const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// Streams that agents may be asked for at once. Each that is not opened is kept for as long as that may take.
const PENDING_MAX: usize = 1024;

/// Streams that agents were asked to open.
#[derive(Default)]
pub(crate) struct Transfers {
    asked: Mutex<BTreeMap<String, PendingStream>>,
    history: OnceLock<Weak<Events>>,
    streams: OpenStreams,
}

struct PendingStream {
    answer: oneshot::Sender<OpenedStream>,
    /// What the caller of a session sends. None: files are wanted.
    inputs: Option<ToAgent>,
}

struct OpenedStream {
    data: BoxStream<'static, Result<v1::AgentData, Status>>,
    is_session: bool,
    /// Dropping this ends the stream to the agent.
    wanted: oneshot::Sender<()>,
}

#[derive(Debug)]
pub(crate) struct TaskLocation {
    pub(crate) key: TaskKey,
    agent: AgentId,
    link: Option<LinkId>,
}

impl TaskLocation {
    fn link(&self) -> Result<LinkId, Status> {
        let agent = &self.agent;
        self.link
            .ok_or_else(|| Status::unavailable(format!("agent {agent}, which has the task's files, is not connected")))
    }
}

pub(crate) type Chunks = Pin<Box<dyn Stream<Item = Result<v1::FileChunk, Status>> + Send>>;
type ToAgent = BoxStream<'static, v1::MasterData>;

impl Transfers {
    /// Lets owners read the files of tasks that only this history still knows.
    pub(crate) fn use_history(&self, history: &Arc<Events>) {
        self.history.get_or_init(|| Arc::downgrade(history));
    }

    /// Joins the stream that an agent opened with whoever waits for it. Returns what the agent is sent, which ends when
    /// nobody wants more.
    pub(crate) fn answer(&self, header: &v1::DataHeader, data: Streaming<v1::AgentData>) -> Result<ToAgent, Status> {
        let gone = || Status::not_found("data.header.token: this stream is no longer needed");
        let asked = self.asked().remove(&header.token).ok_or_else(gone)?;
        let (wanted, unwanted) = oneshot::channel();
        let data = if header.confirms_end { until_complete(data) } else { data.boxed() };
        asked.answer.send(OpenedStream { data, is_session: header.session, wanted }).map_err(|_| gone())?;
        let inputs = asked.inputs.filter(|_| header.session).unwrap_or_else(|| stream::pending().boxed());
        Ok(inputs.take_until(unwanted).boxed())
    }

    pub(crate) fn is_session(&self, token: &str) -> bool {
        self.asked().get(token).is_some_and(|asked| asked.inputs.is_some())
    }

    /// Has the task's agent open a stream for the request, and passes on what comes.
    pub(crate) async fn read(
        &self,
        handle: &Handle,
        (caller, principal): (Caller, Principal),
        mut request: v1::FileRequest,
    ) -> Result<Chunks, Status> {
        let names = [&request.framework_id, &request.task_id, &request.agent_id].map(String::as_str);
        let place = locate(handle, principal, names).await?;
        caller.set_audit_object(&place.key);
        // A new leader learns a task's owner from its agent. Until then, it would refuse the owner.
        place.link()?;
        let allowed = authorise(&caller, &handle.model()?.snapshot(), Action::Read(&place.key));
        if let Err(refusal) = allowed {
            let history = self.history.get().and_then(Weak::upgrade).ok_or(refusal)?;
            Box::pin(history.may_read_files(&caller, &place.key)).await.map_err(forbidden)?;
        }
        request.framework_id = place.key.framework.to_string();
        let slot = self.streams.take(&place.agent, &caller, false)?;
        let answer = self.open(handle, &place, FileRequest::try_from(request)?, None).await?;
        Ok(answer.pick(slot, |data| if let Data::Chunk(chunk) = data { Some(chunk) } else { None }))
    }

    /// Has the task's agent open a stream for a session, which must be authorised, and passes on what both sides send.
    pub(crate) async fn session(
        &self,
        handle: &Handle,
        caller: &Caller,
        place: &TaskLocation,
        inputs: ToAgent,
    ) -> Result<BoxStream<'static, Result<v1::ExecOutput, Status>>, Status> {
        let slot = self.streams.take(&place.agent, caller, true)?;
        // An agent that knows no sessions answers this harmless request, so the caller does not wait for a timeout.
        let key = place.key.clone();
        let path = String::new();
        let request = FileRequest { key, path, action: FileAction::List, offset: 0, length: None, whole: false };
        let answer = self.open(handle, place, request, Some(inputs)).await?;
        let agent = place.agent.clone();
        if !answer.is_session {
            let why = format!("agent {agent} is too old for exec and cp; upgrade it (its tasks keep running)");
            return Err(Status::failed_precondition(why));
        }
        Ok(answer.pick(slot, |data| if let Data::Output(output) = data { Some(output) } else { None }))
    }

    async fn open(
        &self,
        handle: &Handle,
        place: &TaskLocation,
        request: FileRequest,
        inputs: Option<ToAgent>,
    ) -> Result<OpenedStream, Status> {
        let agent = &place.agent;
        let link = place.link()?;
        self.request(handle, (agent, link), |token| LinkMessage::OpenData(OpenData { token, request }), inputs).await
    }

    /// Sends the agent a message with a new token, and waits for the stream with that token.
    async fn request(
        &self,
        handle: &Handle,
        (agent, link): (&AgentId, LinkId),
        message: impl FnOnce(String) -> LinkMessage,
        inputs: Option<ToAgent>,
    ) -> Result<OpenedStream, Status> {
        let (asked, token) = self.ask(inputs)?;
        let open = Message::OpenData { link, request: message(token.name.clone()) };
        let term = handle.inputs().await?;
        term.send(open).await.map_err(|_| Status::unavailable("this master is no longer the leader"))?;
        let late = || Status::unavailable(format!("agent {agent} does not answer"));
        let opened = tokio::time::timeout(OPEN_TIMEOUT, asked).await.map_err(|_| late())?.map_err(|_| late())?;
        Ok(opened.with_causes(agent.clone(), term.downgrade()))
    }

    fn ask(&self, inputs: Option<ToAgent>) -> Result<(oneshot::Receiver<OpenedStream>, Token<'_>), Status> {
        let (answer, receiver) = oneshot::channel();
        let name = uuid::Uuid::new_v4().to_string();
        let mut asked = self.asked();
        if asked.len() == PENDING_MAX {
            return Err(Status::resource_exhausted("too many file requests at a time; try again later"));
        }
        asked.insert(name.clone(), PendingStream { answer, inputs });
        Ok((receiver, Token { name, transfers: self }))
    }

    fn asked(&self) -> MutexGuard<'_, BTreeMap<String, PendingStream>> {
        self.asked.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for Transfers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transfers").finish_non_exhaustive()
    }
}

/// Finds a task by the ids of its framework, itself and its agent. The first and the last may be empty.
pub(crate) async fn locate(
    handle: &Handle,
    principal: Principal,
    [framework, task, agent]: [&str; 3],
) -> Result<TaskLocation, Status> {
    let task = TaskId::new(task).map_err(|error| invalid("task_id", &error))?;
    let framework = match framework {
        "" => None,
        id => Some(FrameworkId::new(id).map_err(|error| invalid("framework_id", &error))?),
    };
    let agent = match agent {
        "" => None,
        id => Some(AgentId::new(id).map_err(|error| invalid("agent_id", &error))?),
    };
    let located = handle.operate(principal, OperatorCall::LocateTask { framework, task: task.clone(), agent }).await?;
    let OperatorReply::Located { framework, agent, link } = located else {
        return Err(Status::internal("internal error: unexpected answer to a task lookup"));
    };
    Ok(TaskLocation { key: TaskKey { framework, task }, agent, link })
}

fn invalid(field: &str, error: &dyn std::error::Error) -> Status {
    Status::from(Invalid { field: field.to_owned(), message: error.to_string() })
}

/// To a gRPC server, a cancelled stream looks like one that has ended.
fn until_complete(data: Streaming<v1::AgentData>) -> BoxStream<'static, Result<v1::AgentData, Status>> {
    let data = data.chain(stream::iter([Err(Status::unavailable("its stream ended early"))]));
    data.take_while(|next| std::future::ready(!matches!(next, Ok(v1::AgentData { data: Some(Data::Complete(_)) }))))
        .boxed()
}

/// A token that is forgotten when nobody waits for its stream any more.
struct Token<'a> {
    name: String,
    transfers: &'a Transfers,
}

impl Drop for Token<'_> {
    fn drop(&mut self) {
        self.transfers.asked().remove(&self.name);
    }
}

impl OpenedStream {
    /// Names the cause in each error. A master that stops cuts the agent's stream itself.
    fn with_causes(self, agent: AgentId, term: WeakSender<Message>) -> Self {
        let explain = move |status: Status| {
            Status::unavailable(match term.upgrade().is_some_and(|term| !term.is_closed()) {
                true => format!("agent {agent} interrupted the transfer: {}", status.message()),
                false => "the master has stopped or no longer leads, which ends the transfer; try again".to_owned(),
            })
        };
        Self { data: self.data.map_err(explain).boxed(), ..self }
    }

    /// The messages of one kind, and errors.
    fn pick<T: Send + 'static>(
        self,
        slot: StreamSlot,
        kind: fn(Data) -> Option<T>,
    ) -> BoxStream<'static, Result<T, Status>> {
        let Self { data, wanted, .. } = self;
        let picked = data.filter_map(move |message| {
            // Held by the stream: when the caller goes away it is dropped, and the agent's stream ends.
            let _held = (&wanted, &slot);
            std::future::ready(match message.map(|message| message.data) {
                Ok(Some(Data::Error(error))) if error.not_found => Some(Err(Status::not_found(error.message))),
                Ok(Some(Data::Error(error))) => Some(Err(Status::failed_precondition(error.message))),
                Ok(data) => data.and_then(kind).map(Ok),
                Err(status) => Some(Err(status)),
            })
        });
        picked.boxed()
    }
}
