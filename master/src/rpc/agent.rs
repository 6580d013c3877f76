//! The gRPC service for agents.

use super::disconnect::notify_on_disconnect;
use crate::{
    driver::{LinkMessage, Message, handle::Handle, queue::queue},
    security::{AccessStore, Security, authorise::caller},
    transfers::Transfers,
};
use futures::{Stream, StreamExt};
use master_core::{Input, LinkId};
use proffer_proto::{
    convert::{
        registration::{PARTS_ACCEPTED, Parts},
        status,
    },
    v1::{self, agent_service_server::AgentService},
};
use proffer_server::serve::Peer;
use proto_types::{
    AgentId, Epoch, Principal,
    link::{FromAgent, RefusedReason, ToAgent},
};
use std::{
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::{Semaphore, mpsc};
use tonic::{Code, Request, Response, Status, Streaming, metadata::MetadataValue};

/// How long an agent may take to say whose data it sends.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// Agents that register at once. After a failover all come with all their tasks; those that wait for their turn wait in
/// the network, and whoever else says something meanwhile is heard soon.
pub(crate) const REGISTRATIONS_MAX: usize = 64;

/// An agent that has not said who it is after so long in its turn goes on without: it keeps nobody waiting.
const REGISTRATION_SLOT_TIMEOUT: Duration = Duration::from_secs(1);

/// Between signs of life to an agent while the parts of its registration arrive. It leaves a silent master after 30 s.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug)]
pub(crate) struct AgentHandler {
    pub(crate) handle: Arc<Handle>,
    pub(crate) security: Arc<Security>,
    /// Whose turn it is to register.
    pub(crate) turns: Arc<Semaphore>,
    pub(crate) transfers: Arc<Transfers>,
}

type Messages = Pin<Box<dyn Stream<Item = Result<v1::MasterMessage, Status>> + Send>>;
type Inputs = Pin<Box<dyn Stream<Item = Result<v1::MasterData, Status>> + Send>>;

impl AgentHandler {
    async fn linked(&self, request: Request<Streaming<v1::AgentMessage>>) -> Result<Messages, Status> {
        let (caller, principal) = caller(&request)?;
        let inputs = self.handle.inputs().await?;
        let link = self.handle.next_link();
        let epoch = self.handle.model()?.epoch;
        let access = self.security.access().await?;
        if let Some(why) = caller.gone() {
            // Only now may it end its tasks.
            let refused = ToAgent::Refused { reason: RefusedReason::Gone, message: why.to_owned() };
            return Ok(Box::pin(futures::stream::iter([Ok((epoch, refused).into())])));
        }
        let (messages, reader) = queue();
        let dropped = reader.dropped();
        inputs.send(Message::Link { link, messages }).await.map_err(|_| status::not_leader(None))?;
        let messages = notify_on_disconnect(reader, inputs.clone(), Input::AgentLinkClosed { link });
        let agent_reader = AgentReader {
            link,
            principal,
            access: Arc::clone(&access),
            peer: request.extensions().get::<Peer>().map(|peer| peer.0),
            parts: Parts::default(),
            progress_due: Instant::now() + PROGRESS_INTERVAL,
            stream: request.into_inner(),
            inputs,
            turns: Arc::clone(&self.turns),
        };
        // When our half of the link ends, nobody needs to hear the other any more.
        tokio::spawn(dropped.run_until_cancelled_owned(agent_reader.listen()));
        let transfers = Arc::clone(&self.transfers);
        Ok(Box::pin(messages.map(move |message| Ok(write(epoch, &access, &transfers, message?)))))
    }
}

struct AgentReader {
    link: LinkId,
    principal: Principal,
    access: Arc<AccessStore>,
    peer: Option<SocketAddr>,
    parts: Parts,
    progress_due: Instant,
    stream: Streaming<v1::AgentMessage>,
    inputs: mpsc::Sender<Message>,
    turns: Arc<Semaphore>,
}

impl AgentReader {
    /// Passes on what the agent says until it ends or says something that cannot be understood.
    async fn listen(mut self) {
        let Ok(turn) = Arc::clone(&self.turns).acquire_owned().await else { return };
        let mut next = match tokio::time::timeout(REGISTRATION_SLOT_TIMEOUT, self.receive()).await {
            Ok(first) => first.map(|input| Message::Register { input, turn }),
            Err(_) => {
                drop(turn);
                self.receive().await.map(Message::Input)
            }
        };
        while let Ok(message) = next {
            if self.inputs.send(message).await.is_err() {
                return;
            }
            next = self.receive().await.map(Message::Input);
        }
        if let Err(last) = next {
            let _ = self.inputs.send(*last).await;
        }
    }

    /// The next that the agent says, or the last that the driver is told of the link. Cancelling it loses nothing.
    async fn receive(&mut self) -> Result<Input, Box<Message>> {
        loop {
            let message = match self.stream.next().await {
                Some(Ok(message)) => message,
                Some(Err(status)) if status.code() == Code::OutOfRange => {
                    let remedy =
                        "upgrade the agent, because newer versions split a large registration into several messages";
                    return Err(self.refuse(format_args!("{}; {remedy}", status.message())));
                }
                Some(Err(_)) | None => {
                    return Err(Box::new(Message::Input(Input::AgentLinkClosed { link: self.link })));
                }
            };
            if let Some(whole) = self.parts.join(message).map_err(|invalid| self.refuse(invalid))? {
                let message = FromAgent::try_from(whole).map_err(|invalid| self.refuse(invalid))?;
                if let FromAgent::Register(registration) = &message {
                    self.check_id(registration.id.as_ref())?;
                }
                return Ok(Input::Agent { link: self.link, principal: self.principal.clone(), message });
            }
            self.show_progress();
        }
    }

    /// Checks that the agent's certificate may register under this id, or get a new one.
    fn check_id(&self, id: Option<&AgentId>) -> Result<(), Box<Message>> {
        if id.is_none() && self.access.has_only_gone_agents(&self.principal) {
            let remedy = "start it with --join and a token from `proffer token create agent`";
            let message = format!("the certificate of {} belongs to an agent that is gone; {remedy}", self.principal);
            return Err(Box::new(Message::RefuseAgent { link: self.link, reason: RefusedReason::Gone, message }));
        }
        self.access.check_claim(&self.principal, id).map_err(|why| self.refuse(why))
    }

    fn show_progress(&mut self) {
        let now = Instant::now();
        if now >= self.progress_due && self.inputs.try_send(Message::Registering { link: self.link }).is_ok() {
            self.progress_due = now + PROGRESS_INTERVAL;
        }
    }

    /// Logs why the link ends. The driver sends the same reason to the agent.
    fn refuse(&self, reason: impl std::fmt::Display) -> Box<Message> {
        let peer = self.peer.map(tracing::field::display);
        tracing::warn!(link = self.link.0, peer, "refused a message of an agent: {reason}");
        Box::new(Message::RefuseAgent { link: self.link, reason: RefusedReason::Invalid, message: reason.to_string() })
    }
}

fn write(epoch: Epoch, access: &AccessStore, transfers: &Transfers, message: LinkMessage) -> v1::MasterMessage {
    let mut written = match message {
        LinkMessage::Control(message) => v1::MasterMessage::from((epoch, message)),
        LinkMessage::OpenData(request) => v1::MasterMessage::from((epoch, request)),
        LinkMessage::OpenVolume(token) => {
            v1::MasterMessage { epoch: epoch.0, message: Some(v1::master_message::Message::OpenVolume(token)) }
        }
    };
    match &mut written.message {
        Some(v1::master_message::Message::Launch(launch)) => access.add_task_credentials(launch),
        Some(v1::master_message::Message::OpenData(open)) => open.session = transfers.is_session(&open.token),
        _ => {}
    }
    written
}

#[tonic::async_trait]
impl AgentService for AgentHandler {
    type LinkStream = Messages;
    type DataStream = Inputs;

    async fn link(&self, request: Request<Streaming<v1::AgentMessage>>) -> Result<Response<Messages>, Status> {
        let mut response = Response::new(self.linked(request).await?);
        response.metadata_mut().insert(PARTS_ACCEPTED, MetadataValue::from_static("1"));
        Ok(response)
    }

    async fn data(&self, request: Request<Streaming<v1::AgentData>>) -> Result<Response<Inputs>, Status> {
        if let Some(why) = caller(&request)?.0.gone() {
            return Err(Status::unauthenticated(why));
        }
        let mut data = request.into_inner();
        let late = |_| Status::deadline_exceeded("data: no header arrived in time");
        let header = tokio::time::timeout(HEADER_TIMEOUT, data.message()).await.map_err(late)??;
        let header = header.and_then(|first| first.data);
        let Some(v1::agent_data::Data::Header(header)) = header else {
            return Err(Status::invalid_argument("data: the first message must be a header"));
        };
        Ok(Response::new(Box::pin(self.transfers.answer(&header, data)?.map(Ok))))
    }
}
