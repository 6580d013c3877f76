//! The master's part in security: it keeps the directory of users, tokens and machines, issues certificates, and says
//! whose a credential is.
//!
//! A cluster gets its certificate authority when a master leads that needs one, or when the first token is asked for.
//! Until then the registry has nothing that a master of an earlier version could not read.

mod access_store;
pub(crate) mod authorise;
mod authority;
mod bootstrap;
mod issuing;
mod key;
mod local_copy;
mod login_nodes;
mod renewal;
pub(crate) mod restore;
pub(crate) mod task_users;
mod token_uses;
mod visibility;
mod warnings;

pub(crate) use access_store::{AccessStore, refused};
pub(crate) use bootstrap::new_token;
pub(crate) use visibility::Visibility;

use crate::{driver::handle::Handle, options::Options};
use access::directory::Refusal;
use arc_swap::ArcSwapOption;
use futures::{FutureExt, future::BoxFuture};
use membership::Member;
use proffer_server::gate::{Denial, Proof, TicketKey, Verified, Verifier};
use std::{path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::watch;
use tonic::Status;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another master was first.
    #[error(
        "this cluster has a master already{0}; run `proffer token create master` there, and start this one with --join TOKEN"
    )]
    NotJoined(String),
    /// The registry is encrypted with another key.
    #[error(
        "the key in {} does not open the registry, because the key belongs to another cluster. Check --zk and \
         --dir, or start with --join and a token from `proffer token create master`", .0.display()
    )]
    WrongKey(PathBuf),
    /// The registry is empty, and there is no copy.
    #[error(
        "this master has joined a secured cluster, but the registry has no users and certificates, and there is no \
         copy of them in {0}. Check --zk, or first start the master that led last. To start over, remove {0}"
    )]
    NoRecords(String),
    #[error(transparent)]
    Member(#[from] membership::Error),
    #[error("cannot create the cluster's certificate authority: {0}")]
    Bootstrap(String),
}

/// What decides about security in every term of this master.
#[derive(Debug, Clone)]
pub(crate) struct Policy {
    /// Whether every caller needs a credential, also before there are users.
    pub(crate) is_strict: bool,
    /// Whether nobody needs one.
    pub(crate) is_insecure: bool,
    /// Whether only this machine reaches the master.
    pub(crate) is_local: bool,
    /// How long certificates are valid.
    pub(crate) lifetime: Duration,
    pub(crate) directory: PathBuf,
    /// Where further masters have to stand for election.
    zookeeper: Option<coordination::Address>,
    zookeeper_file: Option<PathBuf>,
}

impl Policy {
    pub(crate) fn of(options: &Options) -> Self {
        let is_local = options.listen.ip().is_loopback();
        Self {
            is_strict: options.secure || !is_local && !options.insecure,
            is_insecure: options.insecure,
            is_local,
            lifetime: options.certificate_lifetime,
            directory: options.dir.join(membership::DIRECTORY),
            zookeeper: options.zk.clone(),
            zookeeper_file: options.zk_file.clone(),
        }
    }

    /// ZooKeeper's address. The servers of control machines change while a master runs.
    pub(crate) fn zookeeper(&self) -> Option<coordination::Address> {
        let current = self.zookeeper_file.as_ref().and_then(|file| std::fs::read_to_string(file).ok()?.parse().ok());
        current.or_else(|| self.zookeeper.clone())
    }

    pub(crate) const fn is_on_control_machine(&self) -> bool {
        self.zookeeper_file.is_some()
    }
}

/// What outlasts terms.
#[derive(Debug)]
pub(crate) struct Security {
    pub(crate) member: Member,
    pub(crate) policy: Policy,
    handle: Arc<Handle>,
    access: ArcSwapOption<AccessStore>,
}

impl Security {
    pub(crate) fn new(member: Member, policy: Policy, handle: Arc<Handle>) -> Self {
        Self { member, policy, handle, access: ArcSwapOption::empty() }
    }

    pub(crate) fn lead(&self, access: Option<Arc<AccessStore>>) {
        self.access.store(access);
    }

    /// The access store of the present term, without waiting for a term that is about to begin.
    pub(crate) fn current_access(&self) -> Option<Arc<AccessStore>> {
        self.access.load_full()
    }

    pub(crate) async fn access(&self) -> Result<Arc<AccessStore>, Status> {
        if !self.handle.leads() {
            self.handle.inputs().await?;
        }
        self.access.load_full().ok_or_else(|| self.handle.not_leader())
    }

    async fn identify(&self, proof: &Proof, is_call: bool) -> Result<Verified, Denial> {
        match self.access().await {
            Ok(access) => access.identify(proof),
            Err(_) if is_call => Err(Denial::Elsewhere(self.handle.leader())),
            Err(_) => self.member.verify(proof, is_call).await,
        }
    }
}

impl Verifier for Security {
    fn verify<'a>(&'a self, proof: &'a Proof, is_call: bool) -> BoxFuture<'a, Result<Verified, Denial>> {
        self.identify(proof, is_call).boxed()
    }

    fn is_open(&self) -> bool {
        let is_open =
            || self.access.load().as_ref().map_or_else(|| self.member.is_open(), |access| access.directory().is_open());
        !self.policy.is_strict && is_open()
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.member.changes()
    }

    /// Only the leader has one, because only it knows whether the authority has been replaced.
    fn ticket_key(&self) -> Option<TicketKey> {
        let directory = self.current_access()?.directory();
        let signer = directory.settings.as_ref()?.signer().filter(|signer| !signer.key.is_empty())?;
        Some(TicketKey::of_authority(&signer.key))
    }
}

fn denied(refusal: Refusal) -> Denial {
    match refusal {
        Refusal::Gone(why) => Denial::Gone(why),
        refusal => Denial::Unauthenticated(refusal.to_string()),
    }
}
