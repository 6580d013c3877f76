//! The link to the master: found, opened, kept, and found again.

pub(crate) mod data;
pub(crate) mod gone;
pub(crate) mod join;
mod reconnect;
mod sending;

use crate::{
    completed_tasks::CompletedTasks,
    event::{Event, LinkHandle},
    executors::ClusterVariables,
};
use agent_core::{Closed, Input, LinkId};
use coordination::{Detector, Masters};
use data::{DataStreams, Purpose};
use membership::Member;
use proffer_client::discovery::{Discovery, Leader};
use proffer_proto::{
    convert::{link::FromMaster, registration::PARTS_ACCEPTED, status},
    v1::{MasterMessage, agent_service_client::AgentServiceClient},
};
use proto_types::{
    Epoch,
    link::{FromAgent, RefusedReason, ToAgent},
};
use reconnect::ReconnectDelay;
use std::time::{Duration, Instant};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Code, Status, Streaming, transport::Channel};
use tracing::{debug, info, warn};

/// Batches of messages to the master that may wait. A master that lets more gather is too slow; the link is opened anew.
const BATCHES_MAX: usize = 4096;

const OPEN_TIMEOUT: Duration = Duration::from_secs(5);

/// Time after which the agent checks whether a silent master still leads. Once the master has named its ping interval, two missed pings count
/// instead.
const PING_TIMEOUT: Duration = Duration::from_secs(10);

/// After so many failures in a row, the agent pauses before it follows a standby to the leader.
const REDIRECTS_MAX: u32 = 3;

/// How often it is logged why there is no link.
const REPORT_INTERVAL: Duration = Duration::from_secs(60);

/// How often it is said that no master leads.
const DETECTION_REPORT: Duration = Duration::from_secs(5);

/// Messages of a master may be as large as a launch of a thousand tasks with long commands; but one launch must fit into
/// a record of the journal.
const MESSAGE_BYTES_MAX: usize = 32 << 20;

enum Ended {
    /// The leader is elsewhere.
    Elsewhere(String),
    /// The connection is gone or was never there.
    Broken(String),
    /// One side does not accept the other's certificate, or the agent has none.
    Unauthenticated(String),
    Closed(Closed),
}

enum LeaderFinder {
    Masters(Discovery),
    Election(Detector),
}

pub(crate) struct Connector {
    finder: LeaderFinder,
    member: Member,
    cluster: ClusterVariables,
    /// Whether it joins as a new agent when it is marked as gone.
    join_anew: bool,
    events: mpsc::Sender<Event>,
    files: DataStreams,
    completed_tasks: CompletedTasks,
}

#[derive(Default)]
struct Attempts {
    links: u64,
    /// Who leads, as far as anybody said.
    leader: Option<String>,
    delay: ReconnectDelay,
    /// When it was last logged why there is no link.
    logged: Option<Instant>,
}

impl Connector {
    pub(crate) fn new(
        masters: Masters,
        member: Member,
        cluster: ClusterVariables,
        join_anew: bool,
        events: mpsc::Sender<Event>,
        files: DataStreams,
        completed_tasks: CompletedTasks,
    ) -> Self {
        let finder = match masters {
            Masters::Listed(_) => LeaderFinder::Masters(cluster.discovery.clone()),
            Masters::Elected(address) => LeaderFinder::Election(Detector::on_demand(address)),
        };
        Self { finder, member, cluster, join_anew, events, files, completed_tasks }
    }

    pub(crate) async fn run(self) {
        let mut attempts = Attempts::default();
        while !self.events.is_closed() {
            let (address, channel, leader) = match self.connect(&mut attempts).await {
                Ok(connected) => connected,
                Err((address, ended)) => {
                    self.pause(&address, ended, &mut attempts).await;
                    continue;
                }
            };
            attempts.links += 1;
            let link = LinkId(attempts.links);
            let ended = Box::pin(self.run_link(link, &address, channel, leader.as_ref(), &mut attempts.delay)).await;
            if self.events.send(Event::Input(Input::LinkClosed { link })).await.is_err() {
                return;
            }
            self.pause(&address, ended, &mut attempts).await;
        }
    }

    /// Connects to the leader. The error names the addresses that were tried.
    async fn connect(&self, attempts: &mut Attempts) -> Result<(String, Channel, Option<Leader>), (String, Ended)> {
        let named = match (attempts.leader.take(), &self.finder) {
            (None, LeaderFinder::Election(detector)) => Some(wait_for_leader(detector).await),
            (named, _) => named,
        };
        if let Some(leader) = &named {
            tokio::time::sleep(attempts.delay.jitter(leader, rand::random())).await;
        }
        let failed = |is_rejection, why| if is_rejection { Ended::Unauthenticated(why) } else { Ended::Broken(why) };
        if let LeaderFinder::Masters(discovery) = &self.finder {
            discovery.forget(named);
            return match discovery.connect().await {
                Ok(leader) => Ok((leader.address.clone(), leader.channel.clone(), Some(leader))),
                Err(missing) => Err((missing.addresses(), failed(missing.is_rejection, missing.why()))),
            };
        }
        let address = named.unwrap_or_default();
        match proffer_client::channel::to_master(&address, &self.member.credential()).await {
            Ok(channel) => Ok((address, channel, None)),
            Err(error) => {
                Err((address, failed(proffer_client::tls::is_rejection(&error), proffer_client::exit::chain(&error))))
            }
        }
    }

    async fn pause(&self, address: &str, ended: Ended, attempts: &mut Attempts) {
        let wait = self.on_ended(address, ended, attempts);
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            // However long the old leader was tried in vain: the new one is there now.
            leader = self.leader_change(address, None) => attempts.leader = Some(leader),
        }
    }

    /// Waits until another master than this one leads. Over a connection to it, the agent also learns the standbys.
    async fn leader_change(&self, address: &str, connection: Option<&Leader>) -> String {
        match (&self.finder, connection) {
            (LeaderFinder::Election(detector), _) => detector.replaced(address).await.address,
            (LeaderFinder::Masters(discovery), Some(leader)) => discovery.replaced(leader).await.address,
            (LeaderFinder::Masters(_), None) => std::future::pending().await,
        }
    }

    /// Learns the standbys for tasks, because ZooKeeper only names the leader. It never returns.
    async fn follow_masters(&self, address: &str, channel: Channel, wait: Duration) {
        tokio::time::sleep(wait).await;
        self.cluster.discovery.follow_at(address, channel).await;
        std::future::pending().await
    }

    /// The master may not lead any more.
    fn recheck_leader(&self) {
        if let LeaderFinder::Election(detector) = &self.finder {
            detector.recheck();
        }
    }

    /// Says how long to wait before the next try.
    fn on_ended(&self, address: &str, ended: Ended, attempts: &mut Attempts) -> Duration {
        attempts.delay.ended();
        self.recheck_leader();
        match ended {
            Ended::Elsewhere(leader) if leader != address => {
                debug!(%address, %leader, "the leader is elsewhere");
                attempts.leader = Some(leader);
                if attempts.delay.failures() <= REDIRECTS_MAX {
                    return Duration::ZERO;
                }
            }
            Ended::Elsewhere(_) => {}
            Ended::Broken(why)
                if attempts.delay.failures() == 1
                    || attempts.logged.is_none_or(|logged| logged.elapsed() >= REPORT_INTERVAL) =>
            {
                attempts.logged = Some(Instant::now());
                warn!(%address, "no link to the master: {why}");
            }
            Ended::Broken(why) => debug!(%address, "no link to the master: {why}"),
            Ended::Unauthenticated(why) => {
                warn!(%address, "the agent cannot register, but its tasks keep running: {why}");
                self.member.refused();
                return attempts.delay.wait_for_certificate();
            }
            Ended::Closed(Closed::Refused { reason, message }) => {
                if reason == RefusedReason::Gone && self.join_anew {
                    // Its certificate is revoked, so the new agent needs another.
                    self.member.refused();
                }
                warn!(%address, ?reason, "the master refused the agent: {message}");
                if matches!(reason, RefusedReason::WrongCluster | RefusedReason::Invalid | RefusedReason::Copy) {
                    return reconnect::REFUSED_PAUSE;
                }
            }
            Ended::Closed(why) => info!(%address, ?why, "the link to the master is closed"),
        }
        attempts.delay.wait(rand::random())
    }

    /// Opens a link and passes on what the master says, until it ends.
    async fn run_link(
        &self,
        link: LinkId,
        address: &str,
        channel: Channel,
        leader: Option<&Leader>,
        delay: &mut ReconnectDelay,
    ) -> Ended {
        let (messages, outgoing) = mpsc::channel(BATCHES_MAX);
        let (close, mut closed) = oneshot::channel();
        let sender = messages.downgrade();
        if self.events.send(Event::LinkOpened(link, LinkHandle { messages, close })).await.is_err() {
            return Ended::Broken("the agent is stopping".to_owned());
        }
        let mut client = AgentServiceClient::new(channel.clone()).max_decoding_message_size(MESSAGE_BYTES_MAX);
        let (answer, parts_accepted) = oneshot::channel();
        let opening = timeout(OPEN_TIMEOUT, client.link(sending::wire(ReceiverStream::new(outgoing), parts_accepted)));
        let mut incoming: Streaming<MasterMessage> = match opening.await {
            Ok(Ok(response)) => {
                let _ = answer.send(response.metadata().contains_key(PARTS_ACCEPTED));
                response.into_inner()
            }
            Ok(Err(status)) => return ended_by(&status),
            Err(_) => return Ended::Broken("the master does not answer".to_owned()),
        };
        let tickets = proffer_client::channel::keep_tickets(address.to_owned(), self.member.credential());
        let _tickets = AbortOnDropHandle::new(tokio::spawn(tickets));
        let mut leader_change = std::pin::pin!(self.leader_change(address, leader));
        let mut masters = std::pin::pin!(futures::future::OptionFuture::from(None));
        let mut ping_timeout = PING_TIMEOUT;
        let mut is_registered = false;
        loop {
            tokio::select! {
                // It stands still or is cut off. Another one may lead already.
                () = tokio::time::sleep(ping_timeout) => self.recheck_leader(),
                // A leader that is cut off from ZooKeeper may not know yet that it leads no more.
                // The masters of a cluster that refuses the agent must not replace those that it knows.
                leader = &mut leader_change, if is_registered || leader.is_none() => return Ended::Elsewhere(leader),
                _ = &mut masters, if is_registered && leader.is_none() => {}
                why = &mut closed => return match why {
                    Ok(why) => Ended::Closed(why),
                    // The driver let go of a link on which too much waited.
                    Err(_) => Ended::Broken("the master reads too slowly".to_owned()),
                },
                message = incoming.message() => match message {
                    Ok(Some(message)) => match self.on_message((link, &sender, &channel), address, message, delay).await {
                        Ok(Some(ping_interval)) => {
                            ping_timeout = ping_interval * 2;
                            is_registered = true;
                            let wait = delay.following_delay(rand::random());
                            masters.set(Some(self.follow_masters(address, channel.clone(), wait)).into());
                        }
                        Ok(None) => {}
                        Err(ended) => return ended,
                    },
                    Ok(None) => return Ended::Broken("the master closed the link".to_owned()),
                    Err(status) => return ended_by(&status),
                },
            }
        }
    }

    /// Passes a message on. The answer is the time between the master's pings, if the message names it.
    async fn on_message(
        &self,
        (link, sender, channel): (LinkId, &mpsc::WeakSender<Vec<FromAgent>>, &Channel),
        address: &str,
        message: MasterMessage,
        delay: &mut ReconnectDelay,
    ) -> Result<Option<Duration>, Ended> {
        let read: Result<(Epoch, FromMaster), _> = message.try_into();
        let (epoch, message) = match read {
            Ok(read) => read,
            Err(invalid) => {
                warn!(%address, "ignored a message from the master: {invalid}");
                return Ok(None);
            }
        };
        let mut pings = None;
        match message {
            FromMaster::OpenData(open) => self.files.open(address, open.token, Purpose::Files(open.request)),
            FromMaster::OpenSession(open) => self.files.open(address, open.token, Purpose::Session(open.request.key)),
            FromMaster::OpenVolume(token) => self.files.open(address, token, Purpose::Volume),
            FromMaster::Control(message) => {
                let mut completed_wanted = 0;
                if let ToAgent::Registered { id, cluster, reconnect_within, ping_interval, past_tasks_max, .. } =
                    &message
                {
                    pings = Some(*ping_interval);
                    info!(%address, agent = %id, %cluster, %epoch, "registered");
                    delay.admitted(address, *reconnect_within);
                    self.files.admitted_by(address);
                    self.cluster.set_leader(address);
                    proffer_server::readiness::set_joined(true);
                    if self.member.has_joined() {
                        self.member.linked(channel.clone(), delay.following_delay(rand::random()));
                    }
                    completed_wanted = *past_tasks_max;
                }
                // The master ends the link with it, which may be seen before the core has judged it.
                let refused = match &message {
                    ToAgent::Refused { reason, message } => {
                        Some(Closed::Refused { reason: *reason, message: message.clone() })
                    }
                    _ => None,
                };
                let input = Input::FromMaster { link, epoch, message };
                let gone = |_| Ended::Broken("the agent is stopping".to_owned());
                self.events.send(Event::Input(input)).await.map_err(gone)?;
                if completed_wanted > 0 {
                    tokio::spawn(report_completed_tasks(
                        self.completed_tasks.clone(),
                        completed_wanted,
                        sender.clone(),
                    ));
                }
                if let Some(refused) = refused {
                    return Err(Ended::Closed(refused));
                }
            }
        }
        Ok(pings)
    }
}

/// Tells a master of tasks that are over, as fast as it listens.
async fn report_completed_tasks(completed_tasks: CompletedTasks, max: u32, sender: mpsc::WeakSender<Vec<FromAgent>>) {
    let max = usize::try_from(max).unwrap_or(usize::MAX);
    // The thread that adds tasks to the store may be waiting for a slow disk.
    let Ok(messages) = tokio::task::spawn_blocking(move || completed_tasks.messages(max)).await else { return };
    for message in messages {
        let Some(sender) = sender.upgrade() else { return };
        if sender.send(vec![message]).await.is_err() {
            return;
        }
    }
}

async fn wait_for_leader(detector: &Detector) -> String {
    let mut logged = String::new();
    loop {
        match detector.leader(DETECTION_REPORT).await.map_err(|error| error.to_string()) {
            Ok(leader) => return leader.address,
            Err(why) if why == logged => debug!("no master to register with: {why}"),
            Err(why) => {
                warn!("no master to register with: {why}");
                logged = why;
            }
        }
    }
}

fn ended_by(status: &Status) -> Ended {
    match status::read(status) {
        Some(status::Problem::NotLeader { leader: Some(leader) }) => Ended::Elsewhere(leader),
        _ if status.code() == Code::Unauthenticated => Ended::Unauthenticated(status.message().to_owned()),
        _ => Ended::Broken(format!("{}: {}", status.code(), status.message())),
    }
}
