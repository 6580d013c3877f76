//! Calls to whichever master leads.

use coordination::{Detector, Masters};
use futures::FutureExt;
use proffer_client::{
    credentials::Credential,
    discovery::{Discovery, Store},
};
use proffer_proto::{
    convert::status::{Problem, is_unknown_call, read},
    v1::membership_service_client::MembershipServiceClient,
};
use std::{
    sync::{Arc, Mutex, OnceLock, PoisonError},
    time::Duration,
};
use tokio::time::timeout;
use tonic::{Code, Response, Status, transport::Channel};

/// How long it is waited for ZooKeeper to name a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(2);

/// How long an answer may take. Thousands of machines may ask for certificates at once.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Masters that point at each other are followed only so far.
const REDIRECTS_MAX: usize = 3;

/// With these codes the leader has answered, and would say the same over another connection.
const FINAL: [Code; 3] = [Code::FailedPrecondition, Code::InvalidArgument, Code::NotFound];

pub(crate) type Client = MembershipServiceClient<Channel>;

/// The way to the leading master.
pub(crate) struct Leader {
    /// None: no master is named.
    pub(crate) discovery: Option<Discovery>,
    /// The channel of an agent's link.
    linked: Mutex<Option<Channel>>,
}

impl Leader {
    pub(crate) fn new(masters: Option<Masters>, store: Store, credential: Credential) -> Self {
        let discovery = masters.map(|masters| match masters {
            Masters::Listed(masters) => Discovery::new(masters, store),
            Masters::Elected(address) => {
                let name = address.to_string();
                let shared = OnceLock::new();
                let election = move || {
                    let detector = Arc::clone(shared.get_or_init(|| Detector::shared(address.clone())));
                    async move { Ok(detector.leader(ELECTION_TIMEOUT).await?.address) }.boxed()
                };
                Discovery::elected(name, Arc::new(election), store)
            }
        });
        Self { discovery: discovery.map(|discovery| discovery.with_credential(credential)), linked: Mutex::default() }
    }

    /// The same masters, to be reached over a new connection with this credential.
    pub(crate) fn with_credential(&self, credential: Credential) -> Self {
        let discovery = self.discovery.as_ref().map(|discovery| discovery.with_credential(credential));
        Self { discovery, linked: Mutex::default() }
    }

    pub(crate) fn is_named(&self) -> bool {
        self.discovery.is_some()
    }

    /// Uses this channel from now on. None: the next call opens a new connection.
    pub(crate) fn remember(&self, channel: Option<Channel>) {
        if let Some(discovery) = self.discovery.as_ref().filter(|_| channel.is_none()) {
            discovery.forget(None);
        }
        *self.linked.lock().unwrap_or_else(PoisonError::into_inner) = channel;
    }

    /// Waits until another master leads than the one in use.
    pub(crate) async fn replaced(&self) {
        match self.discovery.as_ref().and_then(|discovery| Some((discovery, discovery.connected()?))) {
            Some((discovery, leader)) => drop(discovery.replaced(&leader).await),
            None => std::future::pending().await,
        }
    }

    /// Makes a call of the membership service at the leader.
    pub(crate) async fn call<T, F>(&self, call: impl Fn(Client) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask(|channel| call(Client::new(channel))).await
    }

    /// Makes any call at the leader. A server whose certificate is not accepted counts as `UNAUTHENTICATED`.
    pub(crate) async fn ask<T, F>(&self, call: impl Fn(Channel) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let attempt = |channel: Channel| {
            let answer = timeout(TIMEOUT, call(channel));
            async { answer.await.unwrap_or_else(|_| Err(Status::deadline_exceeded("the master does not answer"))) }
        };
        let is_final = |status: &Status| FINAL.contains(&status.code()) || is_unknown_call(status);
        let linked = self.linked.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(channel) = linked {
            match attempt(channel).await {
                Err(status) if !is_final(&status) => self.remember(None),
                answer => return answer.map(Response::into_inner),
            }
        }
        let discovery = self.discovery.as_ref();
        let discovery = discovery.ok_or_else(|| Status::unavailable("no master address was given; add --master"))?;
        let mut last = Status::unavailable("the leader keeps changing");
        for _ in 0..=REDIRECTS_MAX {
            // An older connection may show a certificate that has been replaced since.
            let is_new = discovery.connected().is_none();
            let leader = discovery.leader().await.map_err(|missing| {
                let code = if missing.is_rejection { Code::Unauthenticated } else { Code::Unavailable };
                Status::new(code, missing.to_string())
            })?;
            last = match discovery.unless_replaced(&leader, Box::pin(attempt(leader.channel.clone()))).await {
                None => continue,
                Some(Err(status)) if !is_final(&status) => status,
                Some(answer) => return answer.map(Response::into_inner),
            };
            let redirect = match read(&last) {
                Some(Problem::NotLeader { leader }) => leader,
                _ => None,
            };
            let is_over = is_new && redirect.is_none();
            discovery.forget(redirect);
            if is_over {
                break;
            }
        }
        Err(last)
    }
}
