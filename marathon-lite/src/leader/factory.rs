//! Builds the core and its shell when this instance becomes the leader.

use super::{
    backup,
    driver::{CALLBACKS_KEY, MarathonShell},
    term::Term,
};
use crate::{
    Options,
    events::{Events, callbacks::Callbacks},
    metrics::Metrics,
    probes::Probes,
    settings::EventSubscriber,
};
use coordination::Objects;
use durable_core::Machine;
use framework_durable::{DurableCore, Error, Instance, LeaderFactory, NewTerm, StoredSettings};
use marathon_lite_core::{
    events::LogLimits,
    scheduler::{Marathon, SecretStore},
};
use proffer_framework::{Framework, Role};
use std::sync::Arc;

/// All that terms have in common.
pub(crate) struct MarathonLeaderFactory {
    pub(crate) options: Options,
    /// The certificates of `--acme-ca`.
    pub(crate) acme_ca: Option<String>,
    /// What apps may look up.
    pub(crate) secrets: SecretStore,
    pub(crate) metrics: Arc<Metrics>,
}

impl LeaderFactory for MarathonLeaderFactory {
    type Shell = MarathonShell;

    fn begin_term(
        &self,
        instance: &Instance<Term>,
        objects: Objects,
    ) -> Result<(NewTerm<MarathonShell>, Framework), Error> {
        self.metrics.terms.inc();
        self.options.settings.check_name(&self.options.instance, &mut StoredSettings::of(&objects))?;
        let epoch = objects.epoch().0;
        let mut urls: Vec<String> = Vec::new();
        let mut stored = Vec::new();
        let mut after = backup::carry_out(&objects, |stored| {
            let config = self.options.core(self.secrets.clone(), &mut StoredSettings::among(stored));
            let core = Marathon::recover(config.map_err(std::io::Error::other)?.0, stored, 0, framework_durable::now());
            core.map(drop).map_err(std::io::Error::other)
        });
        let mut stored_settings = StoredSettings::among(&after);
        let (config, settings) = self.options.core(self.secrets.clone(), &mut stored_settings)?;
        let acme = crate::acme::server_of_term(
            settings.acme_server.as_ref(),
            &self.options.acme,
            self.acme_ca.clone(),
            &mut stored_settings,
        )?;
        // A restore through Marathon's API may bring the apps of a framework with another name.
        stored_settings.set("framework-name", &self.options.instance.framework_name)?;
        after.extend(stored_settings.into_objects());
        let cipher = crate::cipher::Cipher::of(instance.member.clone());
        crate::secrets::encrypt_stored(&cipher, &mut after);
        let certificates = crate::acme::select(&cipher, &mut after);
        let changes = backup::changes(&objects, &after);
        for (key, value) in after {
            if key == CALLBACKS_KEY {
                urls = serde_json::from_slice(&value).unwrap_or_default();
            } else {
                stored.push((key, value));
            }
        }
        // Switched off, nobody could see or remove them either.
        if settings.event_subscriber == EventSubscriber::None {
            urls.clear();
        }
        let core = Marathon::recover(config.clone(), stored, rand::random(), framework_durable::now())
            .map_err(|error| Error::Stored(error.into()))?;
        let mut builder =
            instance.framework(&self.options.instance, epoch).roles(core.roles().iter().map(Role::as_str));
        builder =
            builder.failover_timeout(settings.failover_timeout).drain_policy(proffer_framework::DrainPolicy::MoveTasks);
        if let Some(user) = &settings.user {
            builder = builder.user(user);
        }
        let framework = builder.build().map_err(Error::Framework)?;
        let (common, messages) =
            framework_durable::Term::new(core.view(), framework.handle(), self.options.request_timeout);
        let limits = LogLimits { events: settings.events_kept, ..LogLimits::DEFAULT };
        let events = Arc::new(Events::new(epoch, limits));
        let probes = Probes::new(common.inbox().clone()).map_err(Error::Http)?;
        let client =
            proffer_client::framework_api::client(|| reqwest::Client::builder().no_proxy()).map_err(Error::Http)?;
        let callbacks = Callbacks::new(client, Arc::clone(&events), &urls);
        let mut term = Term::new(common, config, settings, events, callbacks);
        // A further marathon-lite, such as one for staging, has its own values under the same paths.
        term.cluster_secrets = (self.options.instance.framework_name == "marathon")
            .then(|| crate::master::secrets::ClusterSecrets::new(instance.member.clone(), cipher.clone()));
        term.masters = proffer_framework::MasterAddress::list(&self.options.instance.master).unwrap_or_default();
        let term = Arc::new(term);
        crate::master::secrets::keep_publishing(&term);
        let budget = crate::leader::store_budget::of(self.options.instance.store_bytes());
        let mut durable = DurableCore::new(core, objects, budget, framework.handle());
        durable.change(changes);
        crate::acme::start(&term, acme, cipher, &certificates);
        // The framework has accepted this address already.
        let masters = proffer_framework::MasterAddress::list(&self.options.instance.master).unwrap_or_default();
        crate::master::balancers::watch(&masters, &term);
        let shell = MarathonShell::new(Arc::clone(&term), probes, Arc::clone(&self.metrics), masters);
        Ok((NewTerm { shell, durable, term, messages }, framework))
    }

    fn end_term(&self, term: &Term) {
        term.callbacks().stop();
    }
}
