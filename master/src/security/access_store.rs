//! The users, tokens and machines of one term. The store reads them from the registry, changes them one command at a
//! time, and checks credentials.

use super::{
    Error, Policy, Security, denied,
    key::{MasterKey, Sealed},
    local_copy,
};
use crate::{driver::handle::Handle, read_model::ReadModel};
use access::{
    Identity, Kind,
    directory::{Addition, Change, Directory, Refusal},
    token::Token,
};
use arc_swap::{ArcSwap, Guard};
use imbl::OrdMap;
use master_core::{OperatorCall, effect::AgentState};
use membership::Member;
use proffer_client::{credentials::login_node::Claim, datetime};
use proffer_proto::v1;
use proffer_server::{
    gate::{Denial, Proof, Verified},
    shutdown::CancellationToken,
};
use proto_types::{
    AgentId, Principal,
    registry::{Fact, RegistryChange},
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, OnceLock},
};
use tokio::sync::{OwnedMutexGuard, watch};
use tonic::Status;

/// The encrypted records, by key.
pub(super) type Records = OrdMap<String, Arc<[u8]>>;

/// The one record that is not encrypted. It says that the cluster is on a single machine and has no users, so a master
/// without the key may begin anew: `proffer up` with another directory does that.
pub(super) const OPEN: &str = "open";

#[derive(Debug)]
pub(crate) struct AccessStore {
    pub(super) member: Member,
    pub(super) policy: Policy,
    pub(crate) model: Arc<ReadModel>,
    /// Empty: the cluster has no authority yet, or this master cannot read its records.
    pub(super) key: OnceLock<MasterKey>,
    pub(super) state: ArcSwap<State>,
    /// Whether the records come from this master's copy, and the registry does not have them yet.
    pub(super) is_restored: bool,
    /// Whether the registry has taken the place of one that was lost.
    is_adopted: bool,
    /// What the members that follow the cluster say about themselves, by principal.
    pub(crate) followers: Mutex<BTreeMap<String, Arc<v1::FollowRequest>>>,
    /// The principals in the list of servers.
    pub(crate) listed_servers: Mutex<std::collections::BTreeSet<String>>,
    /// The ids of the tokens whose use has yet to be stored.
    pub(super) used_tokens: Mutex<std::collections::BTreeSet<String>>,
    pub(crate) ended: CancellationToken,
    /// Changes with the directory.
    pub(crate) changes: watch::Sender<()>,
    handle: Arc<Handle>,
    /// Held from a decision until its changes are stored and applied.
    turn: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct State {
    pub(super) directory: Directory,
    pub(super) records: Records,
}

/// An agent registers under the id of another.
#[derive(Debug, thiserror::Error)]
#[error(
    "agent {id} belongs to the certificate of {owner}; if that certificate was lost, run `proffer token withdraw {owner}`"
)]
pub(crate) struct ForeignAgentId {
    id: AgentId,
    owner: Principal,
}

pub(super) type WriteLock = OwnedMutexGuard<()>;

/// Tells a removed user from one who never existed.
fn denied_user(principal: &str, refusal: Refusal) -> Denial {
    match refusal {
        Refusal::Removed(why) => Denial::ExpiredOrWithdrawn { holder: principal.to_owned(), why },
        other => denied(other),
    }
}

pub(crate) fn refused(refusal: Refusal) -> Status {
    let message = refusal.to_string();
    match refusal {
        Refusal::Unauthenticated(_) | Refusal::Gone(_) => Status::unauthenticated(message),
        Refusal::Removed(_) | Refusal::Forbidden(_) => Status::permission_denied(message),
        Refusal::Invalid(_) => Status::invalid_argument(message),
        Refusal::Conflict(_) => Status::failed_precondition(message),
        Refusal::NotFound(_) => Status::not_found(message),
    }
}

pub(super) fn records_in(changes: &[RegistryChange]) -> Records {
    let mut records = Records::new();
    for change in changes {
        match &change.fact {
            Fact::AccessChanged { key, sealed: Some(sealed) } => drop(records.insert(key.clone(), Arc::clone(sealed))),
            Fact::AccessChanged { key, sealed: None } => drop(records.remove(key)),
            _ => {}
        }
    }
    records
}

/// None: the key does not open them.
pub(super) fn open(key: &MasterKey, records: &Records) -> Option<Directory> {
    let mut directory = Directory::default();
    for (name, sealed) in records.iter().filter(|(name, _)| *name != OPEN) {
        directory.apply(key.open(name, sealed)?);
    }
    directory.settings.is_some().then_some(directory)
}

impl AccessStore {
    /// Reads the records of a registry.
    ///
    /// # Errors
    /// This master must not lead the cluster, because it could not keep it secure.
    pub(crate) fn recover(
        security: &Security,
        changes: &[RegistryChange],
        model: Arc<ReadModel>,
    ) -> Result<Self, Error> {
        let member = security.member.clone();
        let policy = security.policy.clone();
        let mut records = records_in(changes);
        let is_restored = records.is_empty() && member.has_joined();
        if is_restored {
            let missing = || Error::NoRecords(policy.directory.display().to_string());
            records = local_copy::read(&policy.directory).ok_or_else(missing)?;
            tracing::warn!("the registry has no users and certificates; restoring them from this master's copy");
        }
        let key = member.master_key()?.map(MasterKey::new);
        let has_key = key.is_some();
        let (key, directory) = key.and_then(|key| open(&key, &records).map(|directory| (key, directory))).unzip();
        let may_be_blind = policy.is_insecure || !policy.is_strict && records.contains_key(OPEN);
        if directory.is_none() && !records.is_empty() && (is_restored || !may_be_blind) {
            return Err(if has_key { Error::WrongKey(policy.directory) } else { Error::NotJoined(String::new()) });
        }
        Ok(Self {
            member,
            policy,
            model,
            key: key.map(OnceLock::from).unwrap_or_default(),
            state: ArcSwap::from_pointee(State { directory: directory.unwrap_or_default(), records }),
            is_restored,
            is_adopted: changes.iter().any(|change| matches!(change.fact, Fact::ClusterAdopted { .. })),
            followers: Mutex::default(),
            used_tokens: Mutex::default(),
            listed_servers: Mutex::default(),
            ended: CancellationToken::new(),
            changes: watch::Sender::default(),
            handle: Arc::clone(&security.handle),
            turn: Arc::default(),
        })
    }

    pub(crate) fn directory(&self) -> impl std::ops::Deref<Target = Directory> + Send + use<> {
        struct DirectoryRef(Arc<State>);
        impl std::ops::Deref for DirectoryRef {
            type Target = Directory;

            fn deref(&self) -> &Directory {
                &self.0.directory
            }
        }
        DirectoryRef(Guard::into_inner(self.state.load()))
    }

    pub(super) async fn turn(&self) -> WriteLock {
        Arc::clone(&self.turn).lock_owned().await
    }

    /// Decides on changes while nobody else does, stores them and applies them. Returns them.
    pub(crate) async fn change(
        self: &Arc<Self>,
        by: &Principal,
        decide: impl FnOnce(&Directory) -> Result<Vec<Change>, Refusal>,
    ) -> Result<Vec<Change>, Status> {
        let turn = self.turn().await;
        let changes = decide(&self.directory()).map_err(refused)?;
        if changes.is_empty() {
            return Ok(changes);
        }
        self.store(turn, by, Vec::new(), changes.clone()).await.map(|_| changes)
    }

    /// Stores records and then changes, and applies them. It goes on if the caller hangs up, or the directory would
    /// differ from the registry.
    pub(super) async fn store(
        self: &Arc<Self>,
        turn: WriteLock,
        by: &Principal,
        mut sealed: Vec<Sealed>,
        changes: Vec<Change>,
    ) -> Result<WriteLock, Status> {
        let key = self.key()?;
        for change in &changes {
            sealed.push(key.seal(change));
            if let Change::Settings(settings) = change {
                sealed.push((OPEN.to_owned(), settings.is_open.then(Arc::default)));
            }
        }
        let access = Arc::clone(self);
        let by = by.clone();
        let stored = tokio::spawn(async move {
            if access.ended.is_cancelled() {
                return Err(access.handle.not_leader());
            }
            access.handle.operate(by.clone(), OperatorCall::StoreAccess(sealed.clone())).await?;
            let has_budgets = changes.iter().any(|change| matches!(change, Change::Addition(Addition::Budgets(..))));
            access.apply(sealed, changes);
            if has_budgets {
                let budgets = access.directory().budgets.clone().into_iter().collect();
                access.handle.operate(by, OperatorCall::SetBudgets(budgets)).await?;
            }
            Ok(turn)
        });
        stored.await.map_err(|error| Status::internal(error.to_string()))?
    }

    fn apply(&self, sealed: Vec<Sealed>, changes: Vec<Change>) {
        let mut state = State::clone(&self.state.load());
        let is_news = changes.iter().any(|change| concerns_others(&state.directory, change));
        changes.into_iter().for_each(|change| state.directory.apply(change));
        for (key, sealed) in sealed {
            match sealed {
                Some(sealed) => drop(state.records.insert(key, sealed)),
                None => drop(state.records.remove(&key)),
            }
        }
        self.state.store(Arc::new(state));
        self.changes.send_replace(());
        if is_news {
            self.member.update_security(self.security_state());
        }
    }

    /// Whether this master can read and store records.
    pub(crate) fn has_key(&self) -> bool {
        self.key.get().is_some() && self.directory().settings.is_some()
    }

    pub(super) fn key(&self) -> Result<&MasterKey, Status> {
        self.key.get().ok_or_else(|| {
            Status::invalid_argument(match self.state.load().records.is_empty() {
                true => "this cluster has no certificate authority; `proffer token create` creates one",
                false => {
                    "the leading master has not joined the cluster; stop it so that a master that has joined takes \
                     over, then restart it with --join"
                }
            })
        })
    }

    /// What every server of the cluster has to know.
    pub(crate) fn security_state(&self) -> v1::Standing {
        let directory = self.directory();
        let settings = directory.settings.as_ref();
        let authorities = settings.iter().flat_map(|settings| &settings.authorities).filter(|one| !one.is_retired);
        v1::Standing {
            fingerprints: settings.map(|settings| settings.trusted()).unwrap_or_default(),
            authorities: authorities.rev().map(|authority| authority.certificate.as_str()).collect(),
            is_open: directory.is_open(),
            now_ms: datetime::now(),
        }
    }

    /// Whether a framework may exist that the registry does not know.
    pub(crate) fn has_lost_frameworks(&self) -> bool {
        self.is_adopted
    }

    pub(crate) fn is_secured(&self) -> bool {
        !self.policy.is_insecure && !self.directory().is_open()
    }

    /// Where masters are, the leader first. The others are known while they follow it.
    pub(crate) fn masters(&self) -> Vec<String> {
        let followers = self.followers.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        let standbys = followers.iter().filter(|(principal, _)| Kind::of(principal) == Kind::Master);
        let addresses = standbys.map(|(_, standby)| standby.address.clone()).filter(|address| !address.is_empty());
        [self.model.leader.clone()].into_iter().chain(addresses).collect()
    }

    pub(crate) fn identify(&self, proof: &Proof) -> Result<Verified, Denial> {
        let directory = self.directory();
        let (mut identity, expires_ms) = match proof {
            Proof::Token(token) if token.kind == Kind::Task => (self.identify_task(token)?, None),
            Proof::Token(token) if let Some(claim) = Claim::of(token) => {
                super::login_nodes::identify(&directory, token, &claim, datetime::now()).map_err(denied)?
            }
            Proof::Token(token) => {
                let hash = proffer_client::secrets::hash(&token.secret);
                directory.identify_user(token, &hash, datetime::now()).map_err(|refusal| {
                    match directory.holder(&hash) {
                        Some(user) => {
                            Denial::ExpiredOrWithdrawn { holder: Kind::User.join(user), why: refusal.to_string() }
                        }
                        None => denied(refusal),
                    }
                })?
            }
            // Users have no certificates. A server asks about the owner of something that it runs.
            Proof::Certified(principal) if let Some(id) = access::Owner::user(principal) => {
                (directory.identify_owner(id, datetime::now()).map_err(|why| denied_user(principal, why))?, None)
            }
            Proof::Certified(asked) if let Some((signer, user)) = Claim::parse_session(asked) => {
                let node = directory.login_node(signer, datetime::now()).map_err(denied)?;
                (directory.identify_unix_user(node, user).map_err(denied)?, node.expires_ms)
            }
            Proof::Certified(principal) => (directory.identify_machine(principal).map_err(denied)?, None),
        };
        if let Proof::Token(token) = proof
            && token.kind != Kind::Task
        {
            self.note_use(token);
        }
        // Services also run the work of callers without a credential, which stays as it was while there are any.
        if identity.kind == Kind::Service && (self.policy.is_insecure || directory.is_open()) {
            identity.unix_user = None;
        }
        Ok(Verified { identity: Arc::new(identity), expires_ms })
    }

    pub(crate) fn responsible_user(&self, id: &str) -> Result<Verified, Denial> {
        let found = self.directory().identify_responsible(id, datetime::now());
        let identity = found.map_err(|why| denied_user(&Kind::User.join(id), why))?;
        Ok(Verified { identity: Arc::new(identity), expires_ms: None })
    }

    fn identify_task(&self, token: &Token) -> Result<Identity, Denial> {
        let foreign =
            || Denial::Unauthenticated("the task's credential is damaged or belongs to another cluster".to_owned());
        let key = self.key.get().and_then(|key| key.task_of(token)).ok_or_else(foreign)?;
        let snapshot = self.model.snapshot();
        let has = |state| snapshot.counts.agents.get(&state).is_some_and(|count| *count > 0);
        let are_agents_missing = || {
            has(AgentState::Recovered)
                || has(AgentState::Unreachable) && snapshot.agents.values().any(|agent| agent.may_hold_unknown_tasks())
        };
        match snapshot.tasks.get(&key) {
            Some(task) if !task.latest.state.is_terminal() => Ok(Identity::of_task(key)),
            None if are_agents_missing() => {
                Err(Denial::Unavailable(format!("the agent of task {key} has not returned yet")))
            }
            _ => Err(Denial::ExpiredOrWithdrawn {
                why: format!("the credential of task {key} has expired, because the task has ended"),
                holder: Identity::of_task(key).principal.to_string(),
            }),
        }
    }

    /// Checks that an agent does not register under the id of another, whose tasks and secrets it would get.
    pub(crate) fn check_claim(&self, principal: &Principal, id: Option<&AgentId>) -> Result<(), ForeignAgentId> {
        let snapshot = self.model.snapshot();
        let Some((id, owner)) = id.and_then(|id| Some((id, &snapshot.agents.get(id)?.principal))) else {
            return Ok(());
        };
        if owner == principal || !principal.is_verified() || self.directory().identify_machine(owner.as_str()).is_err()
        {
            return Ok(());
        }
        Err(ForeignAgentId { id: id.clone(), owner: owner.clone() })
    }

    /// Gives each task of a launch its credential. It is added on the way to the agent, so that no list shows it.
    pub(crate) fn add_task_credentials(&self, launch: &mut v1::AgentLaunch) {
        let directory = self.directory();
        let (Some(key), Some(settings)) = (self.key.get(), &directory.settings) else { return };
        let mut token = Token { kind: Kind::Task, fingerprints: settings.trusted(), secret: String::new() };
        token.fingerprints.extend((!self.is_secured()).then(|| access::token::UNSECURED.to_owned()));
        for task in launch.launch.iter_mut().flat_map(|launch| &mut launch.tasks) {
            if let Some(command) = &mut task.command {
                token.secret = key.task_secret(&launch.framework_id, &task.id);
                command.environment.insert(access::token::TASK_VARIABLE.to_owned(), token.reveal());
            }
        }
    }
}

/// Whether a change may make an earlier answer about a credential wrong. New machines, tokens and certificates do not,
/// and thousands of them would wake every agent each.
fn concerns_others(directory: &Directory, change: &Change) -> bool {
    match change {
        Change::Settings(_) | Change::Account(..) | Change::Token(_, None) => true,
        Change::Addition(Addition::TaskUsers(_)) => true,
        Change::Addition(Addition::Owner(_, record)) => record.is_removed,
        Change::Token(_, Some(_)) | Change::Machine(_, None) | Change::Addition(_) => false,
        Change::Machine(principal, Some(new)) => directory
            .machines
            .get(principal)
            .is_some_and(|old| old.account != new.account || old.revoked != new.revoked),
    }
}
