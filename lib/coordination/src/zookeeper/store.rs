//! The log in ZooKeeper: runs for election, reads the log and begins a term.

use super::{
    SESSION_TIMEOUT, announced_id,
    campaign::Campaign,
    client::NoSession,
    leader_state::{LeaderPublisher, LeaderState},
    log::ZooKeeperLog,
    runtime,
    server_kind::ServerKind,
    takeover::Takeover,
};
use crate::{
    Address, Candidate, Error, IdFile, Node, ObjectChange, Pending, Record, Store, Term,
    entry::{Author, Stamp, new_cluster},
    epoch::UnusableLog,
    replay::Read,
};
use coordination_core::{Effect, End, Input};
use proto_types::{registry::RegistryChange, retry::Backoff};
use std::{convert::Infallible, marker::PhantomData, path::PathBuf, time::Duration};
use tokio::sync::watch;

/// Between attempts to begin a session; the longest, after many failures.
const RETRY: (Duration, Duration) = (Duration::from_millis(200), Duration::from_secs(2));

#[derive(Debug)]
pub struct ZooKeeper<R = RegistryChange> {
    address: Address,
    session_timeout: Duration,
    /// The leader, as candidates see it.
    leader_state: LeaderPublisher,
    id_file: Option<IdFile>,
    kind: Option<ServerKind>,
    keeps: PhantomData<fn() -> R>,
}

/// Why a campaign came to nothing.
enum Failed {
    /// Another one may do better.
    Transient(String),
    /// It would be the same again.
    Final(Error),
}

impl ZooKeeper {
    #[must_use]
    pub fn new(address: Address) -> Self {
        Self::at(address).with_kind("master")
    }
}

impl ZooKeeper<ObjectChange> {
    /// The log of an object store at this address, which no other log may have.
    #[must_use]
    pub fn objects(address: Address) -> Self {
        Self::at(address)
    }
}

impl<R> ZooKeeper<R> {
    fn at(address: Address) -> Self {
        let leader_state = LeaderPublisher::default();
        Self { address, session_timeout: SESSION_TIMEOUT, leader_state, id_file: None, kind: None, keeps: PhantomData }
    }

    /// Keeps the log's id in this file, and refuses any other log from then on. A standby learns the id from the leader.
    #[must_use]
    pub fn with_id_file(self, id_file: IdFile) -> Self {
        Self { id_file: Some(id_file), ..self }
    }

    /// Refuses a path that another kind of server uses. `kind` is this server's subcommand, such as `batch`.
    #[must_use]
    pub fn with_kind(self, kind: &'static str) -> Self {
        Self { kind: Some(ServerKind(kind)), ..self }
    }

    /// With another session timeout. The servers may bound it.
    #[must_use]
    pub fn with_session_timeout(mut self, timeout: Duration) -> Self {
        self.session_timeout = timeout;
        self
    }
}

impl<R: Record> Store<R> for ZooKeeper<R> {
    fn begin(&self, candidate: Candidate) -> Pending<'_, Result<Term<R>, Error>> {
        Box::pin(async move {
            let term = tokio::select! {
                term = self.campaign_until_elected(&candidate) => term?,
                never = Box::pin(self.learn_id()) => match never {},
            };
            self.id_file.iter().for_each(|file| file.remember(&term.cluster));
            Ok(term)
        })
    }

    fn leader(&self) -> Option<watch::Receiver<LeaderState>> {
        Some(self.leader_state.subscribe())
    }
}

impl<R: Record> ZooKeeper<R> {
    async fn campaign_until_elected(&self, candidate: &Candidate) -> Result<Term<R>, Error> {
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        let mut logged = String::new();
        loop {
            match Box::pin(self.campaign(candidate)).await {
                Ok(term) => return Ok(term),
                Err(Failed::Final(error)) => return Err(error),
                Err(Failed::Transient(why)) if why == logged => tracing::debug!("{why}; trying again"),
                Err(Failed::Transient(why)) => {
                    self.leader_state.report(why.clone());
                    tracing::warn!("{why}; trying again until it succeeds");
                    logged = why;
                    backoff.reset();
                }
            }
            tokio::time::sleep(backoff.next_pause().mul_f64(rand::random_range(0.5..1.0))).await;
        }
    }

    /// Writes the id that another leader announces into the id file. It never returns.
    async fn learn_id(&self) -> Infallible {
        let mut leader_state = self.leader_state.subscribe();
        let announcement = Node::new(self.address.below("leader"));
        if let Some(file) = self.id_file.as_ref().filter(|file| matches!(file.read(), Ok(None))) {
            while leader_state.wait_for(|state| state.leader.is_some()).await.is_ok() {
                if let Some(id) = announcement.read().await.ok().flatten().and_then(|bytes| announced_id(&bytes)) {
                    file.remember(&id);
                    break;
                }
                tokio::time::sleep(RETRY.1).await;
            }
        }
        std::future::pending().await
    }

    async fn campaign(&self, candidate: &Candidate) -> Result<Term<R>, Failed> {
        let mut candidate = candidate.clone();
        self.id_file.iter().try_for_each(|file| file.apply_to(&mut candidate)).map_err(Failed::Final)?;
        let leader_state = self.leader_state.clone();
        let knows_log = candidate.cluster.is_some();
        let begin = Campaign::begin(self.address.clone(), self.session_timeout, leader_state, self.kind, !knows_log);
        let mut campaign = runtime::run(Box::pin(begin)).await.map_err(|error| match error {
            NoSession::Unreachable(_) | NoSession::Delayed { .. } => Failed::Transient(error.to_string()),
            NoSession::Refused { path, why } => Failed::Final(Error::Refused { path, why }),
            NoSession::Taken { path, kind } => Failed::Final(Error::Taken { path, kind }),
        })?;
        match self.win(&mut campaign, &candidate).await {
            Ok((author, mut read)) => {
                campaign.remove_leftovers(std::mem::take(&mut read.leftovers), self.address.path());
                // Earlier releases and restores leave a path unclaimed. The log's id shows that it is this server's.
                if let Some(kind) = self.kind.filter(|_| knows_log) {
                    campaign.claim(kind, self.address.path());
                }
                Ok(lead(campaign, author, read))
            }
            Err(failed) => {
                campaign.close().await;
                Err(failed)
            }
        }
    }

    /// Waits for its turn, reads, and begins the epoch.
    async fn win(&self, campaign: &mut Campaign, candidate: &Candidate) -> Result<(Author, Read<R>), Failed> {
        let mut takeover = Takeover::new(candidate.clone());
        loop {
            match campaign.next().await {
                Effect::Elected => tracing::info!("elected; reading the log"),
                Effect::Entry(index, bytes) => {
                    takeover.read(index, &bytes).map_err(|unusable| self.unusable_log(unusable))?
                }
                Effect::Read => {
                    let begun = takeover.begin(new_cluster(), Stamp::draw());
                    let (entry, shown) = begun.map_err(|unusable| self.unusable_log(unusable))?;
                    campaign.give(Input::Begin(entry, shown));
                }
                Effect::Leading => return takeover.finish().map_err(|unusable| self.unusable_log(unusable)),
                Effect::Ended(End::Refused { path, why }) => {
                    return Err(Failed::Final(Error::Refused { path, why }));
                }
                Effect::Ended(end) => return Err(Failed::Transient(end.to_string())),
                Effect::Delayed { path, why } => super::report_delay(&path, &why),
                // Only a leader announces itself.
                Effect::Ask(..) | Effect::Written(_) | Effect::Unannounced { .. } => {}
            }
        }
    }

    fn unusable_log(&self, unusable: UnusableLog) -> Failed {
        Failed::Final(unusable.at(PathBuf::from(self.address.path())))
    }
}

fn lead<R: Record>(campaign: Campaign, author: Author, read: Read<R>) -> Term<R> {
    let (log, lease) = ZooKeeperLog::begin(campaign, author.clone(), read.growth);
    Term { cluster: author.cluster, epoch: author.epoch, changes: read.changes, log: Box::new(log), lease }
}
