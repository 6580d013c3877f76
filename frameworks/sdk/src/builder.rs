//! Configures and starts a framework.

use crate::{
    Error, Handle, MasterAddress, Scheduler,
    driver::Driver,
    handle::Command,
    identity::{IdFile, IdStore, Identity},
    operator::Credential,
    validate::invalid_tasks,
};
use framework_core::{Config, TASKS_MAX};
use proto_types::{
    FrameworkInfo, Labels, Role,
    constraints::OfferConstraints,
    drain::DrainPolicy,
    framework::{FAILOVER_TIMEOUT_DEFAULT, NAMED_FAILOVER_TIMEOUT_DEFAULT},
    scheduling::{Credit, Wants},
};
use std::{
    collections::BTreeMap,
    path::PathBuf,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::sync::mpsc;

/// A framework that is ready to run.
#[derive(Debug)]
pub struct Framework {
    pub(crate) config: Config,
    /// The masters' addresses. The list is empty if neither the program nor the user's settings name a master.
    masters: Vec<MasterAddress>,
    pub(crate) id_store: Option<IdStore>,
    pub(crate) credential: Option<Credential>,
    /// Whether the program has set the scheduler's incarnation number. Otherwise, the number comes from the clock.
    pub(crate) has_explicit_incarnation: bool,
    pub(crate) handle: Handle,
    pub(crate) commands: mpsc::Receiver<Command>,
}

/// Describes a framework.
#[derive(Debug, Clone)]
pub struct Builder {
    name: String,
    masters: Vec<String>,
    credential: Option<Credential>,
    roles: Vec<String>,
    user: Option<String>,
    is_named: bool,
    failover_timeout: Option<Duration>,
    webui_url: String,
    labels: Labels,
    suppressed: Vec<String>,
    constraints: BTreeMap<String, OfferConstraints>,
    credit: Credit,
    small_offers: bool,
    skips_reservations: bool,
    drain_policy: DrainPolicy,
    id_file: Option<PathBuf>,
    #[cfg(feature = "zookeeper")]
    id_address: Option<String>,
    incarnation: Option<u64>,
    explicit_acknowledgements: bool,
    connect_timeout: Option<Duration>,
    tasks_max: usize,
}

impl Framework {
    /// Starts to build a framework with this name.
    pub fn builder(name: impl Into<String>) -> Builder {
        Builder {
            name: name.into(),
            masters: Vec::new(),
            credential: None,
            roles: Vec::new(),
            user: None,
            is_named: false,
            failover_timeout: None,
            webui_url: String::new(),
            labels: Labels::new(),
            suppressed: Vec::new(),
            constraints: BTreeMap::new(),
            credit: Credit::default(),
            small_offers: false,
            skips_reservations: false,
            drain_policy: DrainPolicy::default(),
            id_file: None,
            #[cfg(feature = "zookeeper")]
            id_address: None,
            incarnation: None,
            explicit_acknowledgements: false,
            connect_timeout: None,
            tasks_max: TASKS_MAX,
        }
    }

    /// Returns a handle that controls the driver from other async tasks.
    #[must_use]
    pub fn handle(&self) -> Handle {
        self.handle.clone()
    }

    /// Runs the scheduler until it stops, its framework is torn down, or a fatal error occurs.
    ///
    /// # Errors
    /// The driver cannot continue, for example because another scheduler has taken over.
    pub async fn run<S: Scheduler>(mut self, scheduler: &mut S) -> Result<(), Error> {
        if let Some(id_store) = &self.id_store
            && let Some(Identity { framework, cluster, incarnation }) = id_store.read_remote().await?
        {
            self.config.framework.id = Some(framework);
            self.config.cluster = Some(cluster);
            if !self.has_explicit_incarnation {
                self.config.incarnation = self.config.incarnation.max(incarnation + 1);
            }
        }
        let mut discovery = crate::connect::discovery(&self.masters);
        if let Some(credential) = self.credential {
            discovery = discovery.with_credential(credential);
        }
        Box::pin(Driver::run(self.config, self.id_store, discovery, self.handle, self.commands, scheduler)).await
    }
}

impl TryFrom<Builder> for Framework {
    type Error = Error;

    fn try_from(builder: Builder) -> Result<Self, Error> {
        builder.build()
    }
}

impl Builder {
    /// Sets the address of any master as `host:port`, or several addresses separated by commas. With the feature
    /// `zookeeper`, `zk://host:port[,host:port ...]/path` also works.
    ///
    /// The driver finds the leader through these masters. It also learns the addresses of the other masters, and stores
    /// them for later.
    ///
    /// The default is `PROFFER_MASTER`, or else the masters of the latest `proffer login`. If neither is set, the
    /// driver uses 127.0.0.1:5050. It does not use that address if the server there belongs to another person's Unix
    /// account.
    #[must_use]
    pub fn master(mut self, addresses: impl Into<String>) -> Self {
        self.masters.push(addresses.into());
        self
    }

    /// Sets the framework's credential, such as `Credential::of_token(text.parse()?, "my settings")`. Default:
    /// `PROFFER_TOKEN` or `PROFFER_TOKEN_FILE`, or else the token from `proffer login`.
    #[must_use]
    pub fn credential(mut self, credential: Credential) -> Self {
        self.credential = Some(credential);
        self
    }

    /// Sets the roles for which the framework gets offers. Default: `*`.
    #[must_use]
    pub fn roles<R: Into<String>>(mut self, roles: impl IntoIterator<Item = R>) -> Self {
        self.roles = roles.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the Unix user of the framework's tasks. Default: the agent's user.
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.user = Some(user.into());
        self
    }

    /// Identifies the framework by its name. The master finds or creates your framework of that name, so you need not
    /// store an id. While another scheduler of the framework is active, this scheduler waits as a standby. A named
    /// framework has a [`crate::State`] that the master stores, and owns the reservations that it makes. This needs
    /// masters of release 0.6 or later.
    ///
    /// If you also set [`Builder::id_file`], the existing framework whose id is in that file gets the name.
    #[must_use]
    pub fn named(mut self) -> Self {
        self.is_named = true;
        self
    }

    /// Sets how long tasks keep running while no scheduler is connected. Default: one hour. For a named framework, the
    /// default is one year, because the master also deletes the framework's stored state when the timeout expires.
    #[must_use]
    pub fn failover_timeout(mut self, timeout: Duration) -> Self {
        self.failover_timeout = Some(timeout);
        self
    }

    /// Sets the URL of the framework's web interface.
    #[must_use]
    pub fn webui_url(mut self, url: impl Into<String>) -> Self {
        self.webui_url = url.into();
        self
    }

    /// Adds a label to the framework.
    #[must_use]
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Suppresses offers for these roles until the scheduler revives them.
    #[must_use]
    pub fn suppressed<R: Into<String>>(mut self, roles: impl IntoIterator<Item = R>) -> Self {
        self.suppressed = roles.into_iter().map(Into::into).collect();
        self
    }

    /// Limits the offers for a role to those that match the constraints.
    #[must_use]
    pub fn constraints(mut self, role: impl Into<String>, constraints: OfferConstraints) -> Self {
        self.constraints.insert(role.into(), constraints);
        self
    }

    /// Also asks for offers that have no CPUs and no memory. For example, an agent whose CPUs and memory are all in use
    /// may still have free ports.
    ///
    /// Use this if the scheduler needs an offer from every agent, for example to start an executor on each of them.
    #[must_use]
    pub fn small_offers(mut self) -> Self {
        self.small_offers = true;
        self
    }

    /// Leaves resources that any scheduler has reserved out of this framework's offers. Resources that an operator has
    /// reserved are still offered.
    ///
    /// Use this if the scheduler launches tasks on whatever it is offered. Its tasks could otherwise occupy resources
    /// that another scheduler has reserved.
    #[must_use]
    pub fn skip_reservations(mut self) -> Self {
        self.skips_reservations = true;
        self
    }

    /// Sets the maximum numbers of outstanding offers and unacknowledged updates.
    #[must_use]
    pub fn credit(mut self, offers: u32, updates: u32) -> Self {
        self.credit = Credit { offers, updates };
        self
    }

    /// Sets what happens to the framework's tasks when an operator drains their agent. Default: the master kills the
    /// tasks.
    ///
    /// If you choose another policy, the driver tells you about drains in [`Scheduler::agent_notices`]. Masters older
    /// than release 0.3 ignore the policy, and always kill the tasks.
    #[must_use]
    pub fn drain_policy(mut self, policy: DrainPolicy) -> Self {
        self.drain_policy = policy;
        self
    }

    /// Stores the framework's id in this file, so that the next scheduler takes over the framework's tasks. By default,
    /// every run of the program registers a new framework.
    #[must_use]
    pub fn id_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.id_file = Some(path.into());
        self
    }

    /// Stores the framework's id in the ZooKeeper node at `zk://host:port[,host:port ...]/path`. The next scheduler
    /// then takes over the tasks, even on another machine.
    #[cfg(feature = "zookeeper")]
    #[must_use]
    pub fn id_in_zookeeper(mut self, address: impl Into<String>) -> Self {
        self.id_address = Some(address.into());
        self
    }

    /// Sets the scheduler's incarnation number. A scheduler takes over the framework from a scheduler with a lower
    /// number. If the numbers are equal, the scheduler that subscribes later takes over. Default: the start time in
    /// milliseconds since 1970.
    #[must_use]
    pub fn incarnation(mut self, incarnation: u64) -> Self {
        self.incarnation = Some(incarnation);
        self
    }

    /// Turns off automatic acknowledgements. The scheduler must call [`crate::Context::acknowledge`] for its updates.
    ///
    /// With this setting, the scheduler may hear twice that a task has ended: first in the answer to a reconciliation,
    /// and then in the task's terminal update. The driver delivers that update too, because the scheduler must
    /// acknowledge it.
    #[must_use]
    pub fn explicit_acknowledgements(mut self) -> Self {
        self.explicit_acknowledgements = true;
        self
    }

    /// Gives up if no master answers the first subscription within this time. By default, the driver retries forever.
    #[must_use]
    pub fn connect_timeout(mut self, timeout: Duration) -> Self {
        self.connect_timeout = Some(timeout);
        self
    }

    /// Sets the maximum number of active tasks. Default: one million.
    #[must_use]
    pub fn tasks_max(mut self, max: usize) -> Self {
        self.tasks_max = max;
        self
    }

    /// Validates the settings and reads the id file.
    ///
    /// # Errors
    /// A setting is invalid, or the id file cannot be used.
    pub fn build(self) -> Result<Framework, Error> {
        let masters = self.masters()?;
        let role = |role: &String| Role::new(role).map_err(Error::Role);
        let mut roles = self.roles.iter().map(role).collect::<Result<Vec<_>, _>>()?;
        if roles.is_empty() {
            roles.push(Role::any());
        }
        let suppressed = self.suppressed.iter().map(role).collect::<Result<_, _>>()?;
        let constraints = self.constraints.iter().map(|(name, constraints)| Ok((role(name)?, constraints.clone())));
        let constraints = constraints.collect::<Result<_, Error>>()?;
        let id_store = self.id_store()?;
        let identity = match &id_store {
            Some(IdStore::File(file)) => file.read()?,
            _ => None,
        };
        let has_explicit_incarnation = self.incarnation.is_some();
        let stored_incarnation = identity.as_ref().map_or(0, |identity| identity.incarnation);
        let (id, cluster) = identity.map(|identity| (identity.framework, identity.cluster)).unzip();
        let default_timeout = if self.is_named { NAMED_FAILOVER_TIMEOUT_DEFAULT } else { FAILOVER_TIMEOUT_DEFAULT };
        let framework = FrameworkInfo {
            id,
            name: self.name,
            user: self.user,
            roles,
            failover_timeout: self.failover_timeout.unwrap_or(default_timeout),
            webui_url: self.webui_url,
            hostname: hostname(),
            labels: self.labels,
        };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
        let config = Config {
            framework,
            cluster,
            // The incarnation number must be higher than that of the previous scheduler, even if the wall clock was set
            // back.
            incarnation: self.incarnation.unwrap_or(now.max(stored_incarnation + 1)),
            wants: Wants { suppressed, constraints, credit: self.credit },
            small_offers: self.small_offers,
            skips_reservations: self.skips_reservations,
            by_name: self.is_named,
            reports_reconciled: true,
            drain_policy: self.drain_policy,
            masters: addresses(&masters),
            request_prefix: format!("{now:x}-{:x}", u64::from_be_bytes(proffer_client::secrets::random())),
            check: invalid_tasks,
            explicit_acknowledgements: self.explicit_acknowledgements,
            tasks_max: self.tasks_max,
            connect_timeout: self.connect_timeout,
        };
        let (handle, commands) = Handle::new();
        Ok(Framework {
            config,
            masters,
            id_store,
            credential: self.credential,
            has_explicit_incarnation,
            handle,
            commands,
        })
    }

    /// Builds the framework and runs the scheduler.
    ///
    /// # Errors
    /// The errors of [`Builder::build`] and [`Framework::run`].
    pub async fn run<S: Scheduler>(self, scheduler: &mut S) -> Result<(), Error> {
        self.build()?.run(scheduler).await
    }

    fn id_store(&self) -> Result<Option<IdStore>, Error> {
        #[cfg(feature = "zookeeper")]
        if let Some(address) = &self.id_address {
            return crate::identity::IdNode::new(address).map(IdStore::Node).map(Some);
        }
        Ok(self.id_file.clone().map(|path| IdStore::File(IdFile::new(path))))
    }

    fn masters(&self) -> Result<Vec<MasterAddress>, Error> {
        let mut masters = Vec::new();
        for list in &self.masters {
            masters.extend(MasterAddress::list(list)?);
        }
        if masters.is_empty() {
            return MasterAddress::configured(None);
        }
        Ok(masters)
    }
}

/// The addresses of these masters as text. If the list is empty, returns the default address.
fn addresses(masters: &[MasterAddress]) -> Vec<String> {
    if masters.is_empty() {
        return vec![MasterAddress::default().to_string()];
    }
    masters.iter().map(|master| master.as_str().to_owned()).collect()
}

/// This machine's hostname, for display. Returns an empty string if the hostname cannot be read.
fn hostname() -> String {
    nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok()).unwrap_or_default()
}
