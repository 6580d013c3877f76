//! One role's membership.

use crate::{
    Error, Options,
    certificate::{authorities, hosts, operator::OperatorCertificate},
    leader::Leader,
    server_id::ServerId,
    verifier::Answers,
};
use access::Kind;
use coordination::Masters;
use futures::future::BoxFuture;
use history::{AuditLog, EventLog};
use proffer_client::credentials::role_files::{Files, State};
use proffer_client::{
    credentials::Credential,
    discovery::{Discovery, Store},
    tls::{CertifiedKey, Keyring, certificate},
};
use proffer_server::{
    gate::{Gate, Parts, Table, Verifier},
    origin_check::HostOptions,
    shutdown::CancellationToken,
};
use std::{
    fmt,
    net::SocketAddr,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::sync::{Notify, watch};
use tonic::transport::Channel;

/// The most entries in a role's own file of the audit log: about 3 GB.
const ENTRIES_MAX: u64 = 10_000_000;

#[derive(Debug, Clone)]
pub struct Setup<'a> {
    pub kind: Kind,
    pub options: &'a Options,
    /// Its own directory. Credentials and the audit log are kept below it, once there are any.
    pub directory: &'a Path,
    /// Where the masters are. None: it cannot join.
    pub masters: Option<Masters>,
    pub listen: SocketAddr,
    /// The address or host name under which others find it, if the operator has named one.
    pub advertise: Option<&'a str>,
    pub framework: Option<&'a str>,
    pub host_options: &'a HostOptions,
    /// Whether callers without a credential may do everything.
    pub is_insecure: bool,
}

/// One role's membership. Cheap to clone.
#[derive(Clone)]
pub struct Member(pub(crate) Arc<Inner>);

pub(crate) struct Inner {
    pub(crate) kind: Kind,
    pub(crate) options: Options,
    pub(crate) hosts: Vec<String>,
    /// What it advertises. May be empty.
    pub(crate) address: String,
    /// Where browsers reach it through a reverse proxy. Empty: there is none.
    pub(crate) console_url: String,
    pub(crate) files: Files,
    pub(crate) server_id: ServerId,
    pub(crate) started_ms: u64,
    /// Cancelled once the first announcement has its answer, or has failed.
    pub(crate) announced: CancellationToken,
    pub(crate) keyring: Arc<Keyring>,
    pub(crate) leader: Leader,
    addresses: Store,
    pub(crate) audit_log: AuditLog,
    pub(crate) events: EventLog,
    pub(crate) answers: Answers,
    /// Wakes the renewal before its time.
    pub(crate) renewal: Notify,
    /// For an agent: how long after it has registered to wait before following.
    pub(crate) linked: watch::Sender<Duration>,
    /// Says that the operator's certificate has changed, of which the master has to hear.
    pub(crate) reloaded: Notify,
    pub(crate) is_insecure: bool,
    current: Mutex<Current>,
}

/// What changes.
#[derive(Clone, Default)]
pub(crate) struct Current {
    pub(crate) state: State,
    /// The certificate from the cluster's authority.
    pub(crate) issued: Option<Arc<CertifiedKey>>,
    pub(crate) given: Option<OperatorCertificate>,
    /// The certificates of the trusted authorities, as PEM.
    pub(crate) authorities: Arc<str>,
    /// Whether a master has refused the certificate since it was issued.
    pub(crate) is_refused: bool,
    /// The id of the framework that this server runs. Empty: none, or not known yet.
    pub(crate) framework: String,
}

pub(crate) fn credential_of(keyring: &Arc<Keyring>) -> Credential {
    Credential::of_keyring(Arc::clone(keyring), "with this role's certificate")
}

impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Member({})", self.current().state.principal)
    }
}

impl Member {
    /// Joins if the options say so, and stays a member until `stop`. A service's clients use its certificate from now on.
    /// A first join waits for a master for as long as it takes, so run this until `stop`.
    pub async fn start(setup: Setup<'_>, stop: &CancellationToken) -> Result<Self, Error> {
        let member = Self::open(&setup)?;
        if setup.kind == Kind::Service {
            member.credential().adopt();
            member.0.addresses.clone().adopt();
        }
        member.join().await?;
        tokio::spawn(stop.clone().run_until_cancelled_owned(member.clone().run()));
        tokio::spawn(stop.clone().run_until_cancelled_owned(member.clone().reload()));
        Ok(member)
    }

    /// Reads what the role has, without asking anybody.
    pub fn open(setup: &Setup<'_>) -> Result<Self, Error> {
        let options = setup.options.clone();
        let files = Files::below(setup.directory);
        let (state, issued) = match files.state().and_then(|state| Ok((state, files.certificate()?))) {
            Err(error) if options.join.is_some() => {
                tracing::warn!("joining again, because the stored credentials cannot be read: {error}");
                Default::default()
            }
            read => read?,
        };
        let given = OperatorCertificate::read(&options, setup.kind)?;
        let file = setup.directory.join("history/history.sqlite");
        let postgres = options.history.clone();
        let audit_log =
            AuditLog::start(history::Settings { file, postgres, keep: options.audit_keep(), size_max: ENTRIES_MAX })?;
        let events = crate::reporting::events::start(setup.kind, &options, setup.directory)?;
        if setup.is_insecure {
            tracing::warn!(
                "--insecure: everybody who can reach {} may do everything without a credential",
                setup.listen
            );
        }
        let keyring = Arc::<Keyring>::default();
        let addresses = Store::of_server(setup.directory);
        let member = Self(Arc::new(Inner {
            kind: setup.kind,
            options,
            hosts: hosts::of(setup),
            address: setup.advertise.unwrap_or_default().to_owned(),
            console_url: setup.host_options.console_url.as_ref().map(ToString::to_string).unwrap_or_default(),
            files,
            server_id: ServerId::below(setup.directory),
            started_ms: proffer_client::datetime::now(),
            announced: CancellationToken::new(),
            leader: Leader::new(setup.masters.clone(), addresses.clone(), credential_of(&keyring)),
            keyring,
            addresses,
            audit_log,
            events,
            answers: Answers::default(),
            renewal: Notify::new(),
            reloaded: Notify::new(),
            linked: watch::Sender::default(),
            is_insecure: setup.is_insecure,
            current: Mutex::default(),
        }));
        member.change(|current| *current = Current { state, issued, given, ..Current::default() });
        Ok(member)
    }

    /// Renews the certificate, follows the cluster and hands the audit log and events over, for ever.
    pub fn run(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            tokio::join!(
                Box::pin(self.keep_renewing()),
                Box::pin(self.follow()),
                Box::pin(self.follow_addresses()),
                Box::pin(self.exchange_audit_log()),
                Box::pin(self.exchange_events())
            );
        })
    }

    /// Keeps the stored addresses current. An agent does that over its link.
    async fn follow_addresses(&self) {
        if let Some(discovery) = self.discovery().filter(|_| self.0.kind != Kind::Agent) {
            discovery.follow().await;
        }
    }

    /// Finds the leading master with this role's credential, over a connection of its own. None: no master is named.
    #[must_use]
    pub fn discovery(&self) -> Option<Discovery> {
        self.0.leader.with_credential(self.credential()).discovery
    }

    /// The id of the cluster whose masters it has reached last. Empty: none.
    #[must_use]
    pub fn cluster(&self) -> String {
        self.0.leader.discovery.as_ref().and_then(Discovery::cluster).unwrap_or_default()
    }

    #[must_use]
    pub fn has_joined(&self) -> bool {
        !self.current().state.principal.is_empty()
    }

    /// Its principal. Empty: it has not joined.
    #[must_use]
    pub fn principal(&self) -> String {
        self.current().state.principal.clone()
    }

    #[must_use]
    pub fn may_be_public(&self) -> bool {
        self.0.is_insecure || self.has_joined()
    }

    /// Whether programs on its machine need no credential.
    #[must_use]
    pub fn is_open(&self) -> bool {
        let current = self.current();
        current.state.principal.is_empty() || current.state.is_open
    }

    /// `https` if its clients need a credential, otherwise `http`. For addresses that are shown to people.
    #[must_use]
    pub fn scheme(&self) -> &'static str {
        if self.0.is_insecure || self.is_open() { "http" } else { "https" }
    }

    /// What it shows to other servers. Before it has joined, that is nothing.
    #[must_use]
    pub fn credential(&self) -> Credential {
        credential_of(&self.0.keyring)
    }

    /// The certificates of the authorities that it trusts, as PEM. Empty: it has not joined.
    #[must_use]
    pub fn authorities(&self) -> Arc<str> {
        Arc::clone(&self.current().authorities)
    }

    /// A secret that all services with frameworks share and that is not in ZooKeeper. None: it has not joined, or runs
    /// no framework.
    #[must_use]
    pub fn framework_key(&self) -> Option<Vec<u8>> {
        hex::decode(&self.current().state.framework_key).ok().filter(|key| !key.is_empty())
    }

    /// Makes a call at the leading master with this role's credential. `call` may run more than once.
    ///
    /// # Errors
    /// No leader answers within a minute, or it refuses. A master of an earlier release may say `UNIMPLEMENTED`.
    pub async fn ask<T, F>(&self, call: impl Fn(Channel) -> F) -> Result<T, tonic::Status>
    where
        F: Future<Output = Result<tonic::Response<T>, tonic::Status>>,
    {
        self.0.leader.ask(call).await
    }

    #[must_use]
    pub fn audit_log(&self) -> &AuditLog {
        &self.0.audit_log
    }

    /// The gate for a server with these routes. `server` names it in the audit log, such as `batch 10.0.0.5:8081`.
    #[must_use]
    pub fn gate(&self, table: Table, server: String) -> Gate {
        self.gate_with(table, server, Arc::new(self.clone()))
    }

    /// The same for a server that can check credentials by itself.
    #[must_use]
    pub fn gate_with(&self, table: Table, server: String, verifier: Arc<dyn Verifier>) -> Gate {
        let keyring = Arc::clone(&self.0.keyring);
        let member = self.clone();
        let record = Box::new(move |seen| {
            if let Some(mut action) = crate::reporting::actions::event(member.0.kind, &seen) {
                let framework = member.current().framework.clone();
                for subject in action.subjects.iter_mut().filter(|subject| subject.framework_id.is_empty()) {
                    subject.framework_id.clone_from(&framework);
                }
                member.record_event(action);
            }
            member.0.audit_log.record(crate::reporting::audit::entry(&server, seen));
        });
        Gate::new(Parts { keyring, verifier, table, is_insecure: self.0.is_insecure, record })
    }

    /// Says that an agent has registered over this channel, which saves it a connection of its own. It starts to follow
    /// the cluster after `delay`, so that other agents can register first.
    pub fn linked(&self, channel: Channel, delay: Duration) {
        self.0.leader.remember(Some(channel));
        self.0.linked.send_replace(delay);
    }

    /// Says that this server runs a framework. Its apps and jobs may have the same ids as those of another one.
    pub fn runs(&self, framework: &str) {
        framework.clone_into(&mut self.current().framework);
    }

    /// Says that a master has refused the certificate. It asks for a new one, with its token if it has to.
    pub fn refused(&self) {
        if !std::mem::replace(&mut self.current().is_refused, true) {
            self.0.renewal.notify_one();
        }
    }

    pub(crate) fn current(&self) -> MutexGuard<'_, Current> {
        self.0.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Changes what it holds, and puts that into the keyring.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Current)) {
        let mut current = self.current();
        change(&mut current);
        current.fill(&self.0.keyring);
    }
}

/// What a certificate says about its holder, and who vouches for it.
#[derive(PartialEq, Eq)]
pub(crate) struct CertifiedIdentity {
    name: String,
    unit: Option<certificate::Unit>,
    authority: String,
}

impl Current {
    /// None: it has no issued certificate that is valid now.
    pub(crate) fn valid_identity(&self) -> Option<CertifiedIdentity> {
        let details = certificate::details(self.issued.as_ref()?.cert.first()?)?;
        let is_valid = (details.begins_ms..details.expires_ms).contains(&proffer_client::datetime::now());
        is_valid.then(|| CertifiedIdentity {
            name: details.name,
            unit: details.unit,
            authority: self.state.authority.clone(),
        })
    }

    /// Whether the issued certificate is not valid yet, because a clock was ahead. Clients refuse it.
    pub(crate) fn is_from_future(&self) -> bool {
        let details = self.issued.as_ref().and_then(|issued| certificate::details(issued.cert.first()?));
        details.is_some_and(|details| details.begins_ms > proffer_client::datetime::now())
    }

    pub(crate) fn fill(&mut self, keyring: &Keyring) {
        let role = self.given.as_ref().filter(|given| given.names_role());
        let mut trusted = self.state.fingerprints.clone();
        let added =
            role.iter().flat_map(|given| &given.fingerprints).filter(|one| !self.state.fingerprints.contains(one));
        trusted.extend(added.cloned());
        let certificate = |given: &OperatorCertificate| Arc::clone(&given.certificate);
        keyring.hold(role.map(certificate).or_else(|| self.issued.clone()), self.given.as_ref().map(certificate));
        self.authorities = authorities::pem(self, &trusted).into();
        keyring.trust(trusted);
    }
}
