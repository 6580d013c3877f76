//! Starts the driver and its background tasks when this instance becomes the leader.

use crate::{
    Options,
    api::{Copies, CopyLocks, Execs, InFlight, collect_caches},
    driver::{DockerShell, Message},
    engines::{Engines, Setup},
    ports::Ports,
    term::Term,
};
use coordination::Objects;
use docker_front_core::{Config, Input, NodeReport, Pool, Publish};
use docker_relay::runs::Runs;
use durable_core::Machine;
use framework_durable::{DurableCore, Error, Inbox, Instance, LeaderFactory, NewTerm, StoredSettings};
use proffer_framework::{Framework, MasterAddress, operator::Operator};
use proto_types::AgentId;
use std::{sync::Arc, time::Duration};
use tokio::sync::mpsc;

/// How long an answer may take besides its wait for room, including the time to store it.
const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct DockerLeaderFactory {
    pub(crate) options: Options,
}

impl LeaderFactory for DockerLeaderFactory {
    type Shell = DockerShell;

    fn begin_term(
        &self,
        instance: &Instance<Term>,
        objects: Objects,
    ) -> Result<(NewTerm<DockerShell>, Framework), Error> {
        let options = &self.options;
        let member = instance.member.clone();
        let mut stored_settings = StoredSettings::of(&objects);
        options.settings.check_name(&options.instance, &mut stored_settings)?;
        let settings = options.settings.resolve(&mut stored_settings)?;
        let config = Config { cluster: Arc::new(move || member.cluster()), ..settings.core() };
        let builder = instance.framework(&options.instance, objects.epoch().0).roles([&settings.role]);
        // Node executors must also start on full agents.
        let framework = builder
            .failover_timeout(settings.failover_timeout)
            .small_offers()
            .skip_reservations()
            .build()
            .map_err(Error::Framework)?;
        let stored = objects.list("").map(|(key, object)| (key, &*object.value));
        let core = Pool::recover(config.clone(), stored, framework_durable::now())
            .map_err(|error| Error::Stored(error.into()))?;
        let (common, messages) = framework_durable::Term::new(core.view(), framework.handle(), config.wait + TIMEOUT);
        let budget = framework_durable::StoreBudget { bytes: options.instance.store_bytes(), owner_of: |_| "" };
        let mut durable = DurableCore::new(core, objects, budget, framework.handle());
        durable.change(stored_settings.into_objects().into_iter().map(|(key, value)| (key, Some(value))).collect());
        let (engines, reports) = Engines::new(Setup {
            address: instance.leadership.address().to_owned(),
            keyring: Arc::clone(instance.member.credential().keyring()),
            executor: config.executor_id,
            stop: common.over(),
        });
        let ip = (settings.publish == Publish::Front).then_some(instance.bound.ip());
        let term = Arc::new(Term {
            ports: Ports::start(engines.clone(), common.views(), ip, common.over()),
            common,
            member: instance.member.clone(),
            operator: Operator::of(MasterAddress::list(&options.instance.master).map_err(Error::Framework)?),
            engines,
            in_flight: InFlight::default(),
            copies: Copies::default(),
            copy_locks: CopyLocks::default(),
            buildkit_claims: Default::default(),
            execs: Execs::default(),
            runs: Runs::default(),
            name: options.instance.framework_name.clone(),
            defaults: config.defaults,
            mem_limit: settings.mem_limit,
            names: settings.names,
        });
        tokio::spawn(term.over().run_until_cancelled_owned(forward(reports, term.inbox().clone())));
        let owners = Box::pin(crate::owners::watch(Arc::clone(&term), instance.member.clone()));
        tokio::spawn(term.over().run_until_cancelled_owned(owners));
        tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(crate::gone_agents::watch(Arc::clone(&term)))));
        tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(crate::policies::watch(Arc::clone(&term)))));
        tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(collect_caches(Arc::clone(&term)))));
        Ok((NewTerm { shell: DockerShell::new(Arc::clone(&term)), durable, term, messages }, framework))
    }
}

async fn forward(mut reports: mpsc::Receiver<(AgentId, NodeReport)>, inbox: Inbox<Message>) {
    while let Some((agent, report)) = reports.recv().await
        && inbox.put(Message::Input(Box::new(Input::Node { agent, report }))).await
    {}
}
