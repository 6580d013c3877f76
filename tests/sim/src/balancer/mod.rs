//! A load balancer: the shell around haproxy-gen's core, which follows marathon-lite and steers a simulated HAProxy.

mod haproxy;
mod source;

pub use haproxy::Haproxy;

use crate::{
    checker::invariants::Invariant,
    kernel::{Event, time::Time},
    sabotage::Switch,
    world::World,
};
use anyhow::{Result, anyhow};
use haproxy_gen_core::{
    apply::{Applied, Command, Drains, Running, StoppingTasks, busy_servers, plan},
    model::{Model, Options, build, hosts_named},
    render::{Params, Rendered, Renderer, Topology},
    source::{Apps, TaskId, task_health},
};
use marathon_lite_core::scheduler::{self, RequestId};
use source::Source;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

/// The time between two rounds of haproxy-gen.
const ROUND: Duration = Duration::from_secs(1);

/// How long a server that is no longer wanted may keep its sessions.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(15);

/// A machine with HAProxy and haproxy-gen.
#[derive(Debug, Default)]
pub struct Balancer {
    /// HAProxy. It keeps serving while haproxy-gen is down.
    pub haproxy: Haproxy,
    stored: StoredState,
    process: Process,
    /// haproxy-gen does not run before this time.
    down_until: Time,
}

/// What haproxy-gen stores for its next start.
#[derive(Debug, Default)]
struct StoredState {
    task_health: BTreeMap<TaskId, bool>,
    stopping_tasks: StoppingTasks,
    options: Options,
    loaded: Option<Topology>,
}

/// What haproxy-gen loses in a crash.
#[derive(Debug, Default)]
struct Process {
    source: Source,
    drains: Drains,
    stopping_tasks: StoppingTasks,
    composed: Option<Composed>,
}

/// Apps with their model and its text.
#[derive(Debug)]
struct Composed {
    apps: Apps,
    model: Model,
    rendered: Rendered,
}

/// The address of an agent: `host7` and `a7` have 10.0.0.7.
#[must_use]
pub fn resolve(hostname: &str) -> Option<IpAddr> {
    let number: u32 = hostname.trim_start_matches(char::is_alphabetic).parse().ok()?;
    Some(Ipv4Addr::from((10 << 24) + number).into())
}

impl World {
    /// Starts the load balancer.
    pub(crate) fn add_balancer(&mut self) {
        self.balancer = Some(Box::default());
        self.kernel.after(ROUND, Event::BalancerTicks);
    }

    /// haproxy-gen crashes, its event stream breaks, or HAProxy restarts with its last configuration.
    pub(crate) fn disturb_balancer(&mut self) {
        let Some(balancer) = &mut self.balancer else { return };
        match self.kernel.rngs.faults.below(3) {
            0 => balancer.process.source.disconnect(),
            1 => balancer.haproxy.restart(),
            _ => {
                let StoredState { task_health, stopping_tasks, .. } = &balancer.stored;
                let source = Source::new(task_health.clone());
                balancer.process = Process { source, stopping_tasks: stopping_tasks.clone(), ..Process::default() };
                balancer.down_until = self.kernel.now + self.kernel.rngs.faults.between(ROUND, 15 * ROUND);
            }
        }
    }

    pub(crate) fn on_balancer_ticks(&mut self) {
        self.kernel.after(ROUND, Event::BalancerTicks);
        let Some(mut balancer) = self.balancer.take() else { return };
        balancer.haproxy.carry_traffic(&mut self.kernel.rngs.traffic);
        let mut released = BTreeSet::new();
        if self.kernel.now >= balancer.down_until {
            match self.run_round(&mut balancer) {
                Ok(unused) => released = unused,
                Err(why) => self.checker.violate(Invariant::HaproxyGenUnderstandsItsPeers, format!("{why:#}")),
            }
        }
        self.balancer = Some(balancer);
        for task in released.into_iter().filter_map(|task| proto_types::TaskId::new(task.0).ok()) {
            let request = self.next_request();
            self.kernel.note(format_args!("request {request}: haproxy-gen releases {task}"));
            let command = scheduler::Command::TakenOut { task, balancer: String::new(), balancers: 1 };
            self.ask_marathon(RequestId(request), command);
        }
    }

    /// Brings HAProxy up to date. Returns the tasks that are being killed and that nobody uses any more.
    fn run_round(&mut self, balancer: &mut Balancer) -> Result<BTreeSet<TaskId>> {
        let Balancer { haproxy, stored, process, .. } = balancer;
        process.source.follow(self.marathon())?;
        let Some(apps) = process.source.apps() else { return Ok(BTreeSet::new()) };
        stored.options.healthy_only = !self.sabotages(Switch::UnhealthyInstanceServed);
        if self.sabotages(Switch::PortOwnerForgotten) {
            stored.options.owners = Default::default();
        }
        let Process { drains, stopping_tasks, composed, .. } = process;
        let next = compose(apps, &mut stored.options, composed.take())?;
        let Composed { apps, model, rendered } = &*composed.insert(next);
        stopping_tasks.note(apps, model);
        let stopping = stopping_tasks.stopping(apps);
        drains.spare(stopping_tasks.servers_of(&stopping));

        let running = haproxy.running.clone();
        let directory = Params::default().directory;
        let applied = Applied { topology: stored.loaded.as_ref(), directory: &directory };
        let plan = plan(&running, model, rendered, applied, drains, self.kernel.now.now(0).monotonic, DRAIN_TIMEOUT);
        let commands = plan.batches.iter().flat_map(|batch| &batch.commands);
        let keeps_servers = self.sabotages(Switch::ServerNotRemoved);
        for command in commands.filter(|command| !(keeps_servers && matches!(command, Command::DeleteServer(_)))) {
            self.kernel.note(format_args!("haproxy <- {command}"));
            haproxy.run(command, &directory).map_err(|why| anyhow!("HAProxy rejects \"{command}\": {why}"))?;
        }
        stopping_tasks.note_earlier_servers(model, running.servers.keys().chain(haproxy.finishing.keys()));
        let unused = self.unused(stopping_tasks, stopping, &running, haproxy);
        haproxy.write_configuration(model, rendered);
        if let Some(reason) = plan.reload.first() {
            self.kernel.note(format_args!("haproxy reloads: {reason}"));
            haproxy.reload();
            stored.loaded = Some(rendered.topology.clone());
        }
        self.checker.balancer_updated(haproxy, apps);
        self.checker.balancer_releases(haproxy, apps, &unused);
        stored.note(apps, stopping_tasks);
        Ok(self.forget_unknown(stopping_tasks, unused))
    }

    fn unused(
        &self,
        stopping_tasks: &StoppingTasks,
        mut stopping: BTreeSet<TaskId>,
        running: &Running,
        haproxy: &Haproxy,
    ) -> BTreeSet<TaskId> {
        if !self.sabotages(Switch::InstanceReleasedInUse) {
            let busy = busy_servers(running, &haproxy.finishing);
            stopping.retain(|task| !stopping_tasks.is_used(task, &busy));
        }
        stopping
    }

    /// marathon-lite answers the release of a task that has ended with 404, and haproxy-gen then forgets the task.
    fn forget_unknown(&self, stopping_tasks: &mut StoppingTasks, unused: BTreeSet<TaskId>) -> BTreeSet<TaskId> {
        let Some((_, view)) = self.marathon() else { return BTreeSet::new() };
        let is_known = |task: &TaskId| view.instances.values().any(|all| all.keys().any(|id| id.as_str() == task.0));
        let (known, unknown): (BTreeSet<TaskId>, _) = unused.into_iter().partition(is_known);
        unknown.iter().for_each(|task| stopping_tasks.forget(task));
        known
    }
}

impl StoredState {
    fn note(&mut self, apps: &Apps, stopping_tasks: &StoppingTasks) {
        self.task_health = task_health(apps);
        self.stopping_tasks = StoppingTasks::default();
        for (task, app, servers) in stopping_tasks.abandoned(apps) {
            self.stopping_tasks.restore(task.clone(), app.clone(), servers.clone());
        }
    }
}

/// The configuration for these apps. Building and rendering are slow, so `last` is used again where it can be.
fn compose(apps: Apps, options: &mut Options, last: Option<Composed>) -> Result<Composed> {
    let last = match last {
        Some(last) if last.apps == apps => return Ok(last),
        other => other,
    };
    options.hosts = hosts_named(&apps).into_iter().filter_map(|host| Some((host.to_owned(), resolve(host)?))).collect();
    let model = build(&apps, options).model;
    options.assigned.clone_from(&model.assigned);
    options.owners.clone_from(&model.owners);
    let render = || Renderer::new(BTreeMap::new())?.render(&model, &Params::default());
    let rendered = last.filter(|last| last.model == model).map_or_else(render, |last| Ok(last.rendered));
    Ok(Composed { apps, model, rendered: rendered? })
}
