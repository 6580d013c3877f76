//! Places the servers, launches them on their reservations, and stops them one at a time.

use crate::server::{self, Server};
use anyhow::{Result, ensure};
use proffer_framework::{
    AgentId, AgentNotices, Context, Demand, FrameworkId, Offer, OfferId, Query, Rejection, Scheduler, State, TaskId,
    TaskState, TaskStatus,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

const SERVERS: usize = 3;

/// The key of the reservations' role in the stored state. The other keys are the servers' names.
const ROLE_KEY: &str = "role";

/// Between two tries to reserve or to launch a server.
const PAUSE: Duration = Duration::from_secs(2);

#[derive(Default)]
pub(crate) struct Database {
    name: String,
    role: String,
    image: String,
    version: String,
    servers: Vec<Server>,
    draining: BTreeSet<AgentId>,
    /// The offers from which the master takes new reservations.
    held: Vec<OfferId>,
    given_up: Option<AgentId>,
    /// How often each server without an agent was moved.
    moves: BTreeMap<String, u32>,
    has_state: bool,
    /// Why it has stopped without using the stored state.
    pub(crate) error: Option<anyhow::Error>,
    /// Whether the servers' health is known, so that one may be stopped.
    is_reconciled: bool,
    has_timer: bool,
    is_suppressed: bool,
}

impl Database {
    pub(crate) fn new(name: &str, role: &str, image: &str, version: &str) -> Result<Self> {
        ensure!(name.parse::<TaskId>().is_ok() && !name.contains(' '), "{name:?} is not a valid name");
        Ok(Self {
            name: name.to_owned(),
            role: role.to_owned(),
            image: image.to_owned(),
            version: version.to_owned(),
            ..Self::default()
        })
    }

    /// Accepts that the data on this agent is lost.
    pub(crate) fn give_up(&mut self, agent: AgentId) {
        self.given_up = Some(agent);
    }

    fn load(&mut self, state: &State) -> Result<()> {
        if let Some(stored) = state.get(ROLE_KEY) {
            // A server that it stopped could not return to its reservation.
            let stored = str::from_utf8(stored)?;
            ensure!(stored == self.role, "the volumes of {} are in the role {stored}; use that role", self.name);
        }
        for (_, line) in state.with_prefix("").filter(|(key, _)| *key != ROLE_KEY) {
            let server = Server::read(str::from_utf8(line)?)?;
            if self.given_up.as_ref() == Some(&server.agent) {
                self.moves.insert(server.name, server.moves + 1);
            } else {
                self.servers.push(server);
            }
        }
        self.has_state = true;
        Ok(())
    }

    fn use_offer(&mut self, context: &mut Context<'_>, offer: &Offer) -> Result<()> {
        let free_port = server::free_port(offer);
        let is_vacant = self.servers.iter().all(|server| server.agent != offer.agent);
        let mut names = (0..SERVERS).map(|number| format!("{}-{number}", self.name));
        let missing = names.find(|name| self.servers.iter().all(|server| server.name != *name));
        if let Some((name, port)) = missing.zip(free_port).filter(|_| is_vacant) {
            let moves = self.moves.get(&name).copied().unwrap_or(0);
            self.servers.push(Server { moves, ..Server::new(name, offer.agent.clone(), port) });
        }
        let waits = |server: &&mut Server| !server.is_launched && server.paused_until <= context.now();
        let Some(server) = self.servers.iter_mut().filter(waits).find(|server| server.agent == offer.agent) else {
            context.decline(offer);
            return Ok(());
        };
        let reserved = server.reservation(offer)?.makes();
        if offer.resources.contains(&reserved) {
            context.launch(offer, [server.task(offer, &self.image, &reserved)?]);
            server.launches += 1;
            server.is_launched = true;
            server.version.clone_from(&self.version);
            println!("{} starts on {}:{}", server.name, offer.agent_info.hostname, server.port);
        } else {
            // Somebody else may have taken the first port. Repeating a reservation changes nothing.
            server.port = free_port.filter(|_| server.launches == 0).unwrap_or(server.port);
            context.reserve(offer.agent.clone(), server.reservation(offer)?);
            self.held.push(offer.id.clone());
        }
        Ok(())
    }

    /// Stops an outdated or draining server, but only while all others are healthy.
    fn stop_next(&mut self, context: &mut Context<'_>) {
        let healthy = self.servers.iter().filter(|server| server.is_healthy).count();
        let is_next = |server: &&mut Server| {
            let must_stop = server.version != self.version || self.draining.contains(&server.agent);
            let others = healthy - usize::from(server.is_healthy);
            server.is_launched && !server.is_stopping && must_stop && others == SERVERS - 1
        };
        if let Some(server) = self.servers.iter_mut().find(is_next) {
            server.is_stopping = true;
            server.is_healthy = false;
            context.kill_all(server.task_id(), Default::default());
        }
    }

    fn ask_for_offers(&mut self, context: &mut Context<'_>) {
        let mut demand = Demand::new("servers", &server::needs(), SERVERS - self.servers.len());
        demand.excluded_agents = self.servers.iter().map(|server| server.agent.clone()).collect();
        demand.per_agent = Some(1);
        // Until its first launch, a server may have no reservation.
        let unreserved = self.servers.iter().filter(|server| server.launches == 0).map(Server::demand);
        context.set_demands(unreserved.chain([demand]));
        let is_complete = self.servers.iter().filter(|server| server.is_launched).count() == SERVERS;
        match (std::mem::replace(&mut self.is_suppressed, is_complete), is_complete) {
            (false, true) => context.suppress(),
            (true, false) => context.revive(),
            _ => {}
        }
        if !is_complete && !std::mem::replace(&mut self.has_timer, true) {
            context.after(PAUSE, 0);
        }
    }

    fn server_of(&mut self, task: &TaskId) -> Option<&mut Server> {
        self.servers.iter_mut().find(|server| server.task_id().as_ref() == Some(task))
    }
}

impl Scheduler for Database {
    fn subscribed(&mut self, context: &mut Context<'_>, _: &FrameworkId, resumed: bool) {
        let query = |server: &Server| Some(Query { task: server.task_id()?, agent: Some(server.agent.clone()) });
        self.is_reconciled &= resumed;
        if let Some(state) = context.state().filter(|_| !self.has_state) {
            self.error = self.load(state).err();
        }
        if self.error.is_some() {
            return context.stop();
        }
        context.reconcile(self.servers.iter().filter_map(query));
    }

    fn reconciled(&mut self, _: &mut Context<'_>) {
        self.is_reconciled = true;
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        if !self.has_state {
            return;
        }
        offers.iter().try_for_each(|offer| self.use_offer(context, offer)).expect("the name and the image are valid");
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        for server in &mut self.servers {
            server.adopt(&status.task);
        }
        let Some(server) = self.server_of(&status.task) else { return };
        // An UNREACHABLE server may still run, and its data is nowhere else. So it is waited for.
        server.is_healthy = status.state == TaskState::Running && status.healthy == Some(true) && !server.is_stopping;
        println!("{}: {} {}", status.task, status.state, if server.is_healthy { "healthy" } else { &status.message });
        if status.state.is_terminal() || status.state == TaskState::Unknown {
            server.paused_until = context.now() + if server.is_stopping { Duration::ZERO } else { PAUSE };
            server.is_launched = false;
            server.is_stopping = false;
        }
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        println!("{task} was rejected: {}", rejection.message);
        let Some(server) = self.server_of(&task) else { return };
        server.is_launched = false;
        server.is_stopping = false;
        server.paused_until = context.now() + PAUSE;
    }

    fn agent_notices(&mut self, _: &mut Context<'_>, notices: AgentNotices) {
        self.draining.retain(|agent| !notices.snapshot && notices.notices.iter().all(|notice| notice.agent != *agent));
        self.draining.extend(notices.notices.into_iter().filter_map(|notice| notice.drain.map(|_| notice.agent)));
    }

    fn timer(&mut self, context: &mut Context<'_>, _: u64) {
        context.decline_for(self.held.drain(..), Duration::ZERO);
        context.revive();
        self.has_timer = false;
        self.is_suppressed = false;
    }

    /// The launches and reservations of the batch only leave when the master has stored the servers.
    fn after_events(&mut self, context: &mut Context<'_>) {
        let Some(state) = context.state().filter(|_| self.has_state) else { return };
        for server in &self.servers {
            state.put(ROLE_KEY, &self.role);
            state.put(&server.name, server.line());
        }
        if self.is_reconciled {
            self.stop_next(context);
        }
        self.ask_for_offers(context);
    }
}
