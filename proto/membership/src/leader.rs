//! Calls to whichever master leads.

use coordination::{Detector, Masters};
use kit::credentials::Credential;
use proffer_proto::{
    convert::status::{Problem, is_unknown_call, read},
    v1::membership_service_client::MembershipServiceClient,
};
use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};
use tokio::time::timeout;
use tonic::{Code, Response, Status, transport::Channel};

/// How long it is waited for ZooKeeper to name a leader.
const ELECTION_PATIENCE: Duration = Duration::from_secs(5);

/// How long an answer may take. Thousands of machines may ask for certificates at once.
const PATIENCE: Duration = Duration::from_secs(60);

/// Masters that point at each other are followed only so far.
const REDIRECTS_MAX: usize = 3;

/// With these codes the leader has answered, and would say the same over another connection.
const FINAL: [Code; 3] = [Code::FailedPrecondition, Code::InvalidArgument, Code::NotFound];

pub(crate) type Client = MembershipServiceClient<Channel>;

/// The way to the leading master.
pub(crate) struct Leader {
    masters: Option<Masters>,
    /// The channel that worked last.
    known: Mutex<Option<Channel>>,
}

impl Leader {
    pub(crate) fn new(masters: Option<Masters>) -> Self {
        Self { masters, known: Mutex::default() }
    }

    /// The same masters, to be reached over a new connection.
    pub(crate) fn anew(&self) -> Self {
        Self::new(self.masters.clone())
    }

    pub(crate) fn is_named(&self) -> bool {
        self.masters.is_some()
    }

    /// Keeps what is needed to follow an election for as long as the answer is held.
    pub(crate) fn detector(&self) -> Option<Arc<Detector>> {
        match &self.masters {
            Some(Masters::Elected(address)) => Some(Detector::shared(address.clone())),
            _ => None,
        }
    }

    /// Uses this channel from now on, or none.
    pub(crate) fn remember(&self, channel: Option<Channel>) -> Option<Channel> {
        std::mem::replace(&mut self.known.lock().unwrap_or_else(PoisonError::into_inner), channel)
    }

    /// Makes a call of the membership service at the leader.
    pub(crate) async fn call<T, F>(&self, credential: &Credential, call: impl Fn(Client) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.ask(credential, |channel| call(Client::new(channel))).await
    }

    /// Makes any call at the leader. A server whose certificate is not accepted counts as `UNAUTHENTICATED`.
    pub(crate) async fn ask<T, F>(&self, credential: &Credential, call: impl Fn(Channel) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let attempt = |channel: Channel| {
            let answer = timeout(PATIENCE, call(channel));
            async { answer.await.unwrap_or_else(|_| Err(Status::deadline_exceeded("the master does not answer"))) }
        };
        let known = self.known.lock().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some(channel) = known {
            match attempt(channel).await {
                Ok(response) => return Ok(response.into_inner()),
                Err(status) if FINAL.contains(&status.code()) || is_unknown_call(&status) => return Err(status),
                Err(_) => drop(self.remember(None)),
            }
        }
        let mut addresses = self.addresses().await?;
        let (mut last, mut tries) =
            (Status::unavailable("no master address was given; add --master"), addresses.len() + REDIRECTS_MAX);
        while let Some(address) = addresses.pop_front().filter(|_| tries > 0) {
            tries -= 1;
            let channel = match Box::pin(kit::channel::to_master(&address, credential)).await {
                Ok(channel) => channel,
                Err(error) => {
                    let code = if kit::tls::is_rejection(&error) { Code::Unauthenticated } else { Code::Unavailable };
                    last = Status::new(code, format!("{address}: {}", innermost(&error)));
                    continue;
                }
            };
            last = match attempt(channel.clone()).await {
                Ok(response) => {
                    self.remember(Some(channel));
                    return Ok(response.into_inner());
                }
                Err(status) if status.code() == Code::Unavailable => status,
                Err(status) => return Err(status),
            };
            if let Some(Problem::NotLeader { leader: Some(leader) }) = read(&last) {
                addresses.push_front(leader);
            }
        }
        self.detector().inspect(|detector| detector.doubt());
        Err(last)
    }

    async fn addresses(&self) -> Result<VecDeque<String>, Status> {
        match (&self.masters, self.detector()) {
            (Some(Masters::Listed(masters)), _) => Ok(masters.iter().cloned().collect()),
            (_, Some(detector)) => {
                Ok([detector.leader(ELECTION_PATIENCE).await.map_err(Status::unavailable)?.address].into())
            }
            _ => Ok(VecDeque::new()),
        }
    }
}

fn innermost(error: &dyn std::error::Error) -> String {
    std::iter::successors(Some(error), |error| error.source()).last().map(ToString::to_string).unwrap_or_default()
}
