//! What this instance does when it is its turn to lead.

use crate::{
    Options, backup,
    callbacks::Callbacks,
    driver::{CALLBACKS_KEY, MarathonDriver},
    events::Events,
    metrics::Metrics,
    options::EventSubscriber,
    probes::Probes,
    term::Term,
};
use coordination::Objects;
use durable_core::Machine;
use framework_durable::{Error, Inbox, Keeper, Office, Seat};
use marathon_lite_core::{
    events::LogLimits,
    scheduler::{Marathon, SecretStore},
};
use membership::Member;
use proffer_framework::{Framework, Role};
use std::sync::Arc;

/// Where the framework's id is kept: in the directory, or below the path in ZooKeeper.
const ID_NAME: &str = "framework-id";

/// All that terms have in common.
pub(crate) struct MarathonOffice {
    /// The settings.
    pub(crate) options: Options,
    /// Its membership in the cluster.
    pub(crate) member: Member,
    /// What apps may look up.
    pub(crate) secrets: SecretStore,
    /// Who leads, for those who answer.
    pub(crate) seat: Arc<Seat<Term>>,
    /// What is measured.
    pub(crate) metrics: Arc<Metrics>,
}

impl Office for MarathonOffice {
    type Driver = MarathonDriver;

    fn take(&self, objects: Objects) -> Result<(MarathonDriver, Framework), Error> {
        self.metrics.terms.inc();
        let epoch = objects.epoch().0;
        let mut urls: Vec<String> = Vec::new();
        let mut stored = Vec::new();
        let settings = || self.options.core(self.secrets.clone());
        let after = backup::carry_out(&objects, |stored| {
            let core = Marathon::recover(settings(), stored, 0, framework_durable::now());
            core.map(drop).map_err(|error| error.to_string())
        });
        let changes = backup::changes(&objects, &after);
        for (key, value) in after {
            if key == CALLBACKS_KEY {
                urls = serde_json::from_slice(&value).unwrap_or_default();
            } else {
                stored.push((key, value));
            }
        }
        // Switched off, nobody could see or remove them either.
        if self.options.event_subscriber == EventSubscriber::None {
            urls.clear();
        }
        let core = Marathon::recover(settings(), stored, rand::random(), framework_durable::now())
            .map_err(|error| Error::Stored(error.to_string()))?;
        let framework = self.framework(epoch, core.roles())?;
        let (inbox, messages) = Inbox::new(framework.handle());
        let limits = LogLimits { events: self.options.events_kept, ..LogLimits::DEFAULT };
        let events = Arc::new(Events::new(epoch, limits));
        let probes = Probes::new(inbox.clone()).map_err(Error::Http)?;
        let client = kit::servers::client(|| reqwest::Client::builder().no_proxy()).map_err(Error::Http)?;
        let callbacks = Callbacks::new(client, Arc::clone(&events), &urls);
        let patience = self.options.request_timeout;
        let term = Arc::new(Term::new(core.view(), inbox.clone(), events, callbacks, patience));
        let mut keeper = Keeper::new(core, objects, framework.handle());
        keeper.change(changes);
        let metrics = Arc::clone(&self.metrics);
        let driver = MarathonDriver::new(keeper, Arc::clone(&term), messages, probes, inbox.clone(), metrics);
        self.seat.take(term);
        // The driver sets its clock when it is woken first.
        inbox.wake();
        Ok((driver, framework))
    }

    fn leave(&self) {
        if let Some(term) = self.seat.leave() {
            term.end();
        }
    }
}

impl MarathonOffice {
    /// The framework of a term. The epoch is its incarnation: whoever leads later takes over, and nobody else does.
    fn framework(&self, epoch: u64, roles: Vec<Role>) -> Result<Framework, Error> {
        let options = &self.options;
        let mut builder = Framework::builder(&options.framework_name)
            .master(&options.master)
            .roles(roles.iter().map(Role::as_str))
            .failover_timeout(options.failover_timeout)
            .webui_url(format!("{}://{}", self.member.scheme(), self.seat.address()))
            .incarnation(epoch)
            .explicit_acknowledgements();
        if let Some(user) = &options.user {
            builder = builder.user(user);
        }
        builder = match &options.zk {
            Some(address) => builder.id_in_zookeeper(address.below(ID_NAME).reveal()),
            None => builder.id_file(options.dir.join(ID_NAME)),
        };
        builder.build().map_err(Error::Framework)
    }
}
