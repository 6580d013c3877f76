//! The master as a synchronous function: what it knows, what it reacts to ([`Input`]) and what it does ([`Effect`]).
//!
//! ```text
//!            agents                    schedulers                operators
//!              | FromAgent                 | Subscribe, Call          | OperatorCall
//!              v                           v                          v
//!   register  liveness  updates     subscribe  accept  calls       operate, drain, maintenance, gone
//!              |                            |                         |
//!              +------------------- reservations --------------------+
//!              \           |            /                             |
//!               agents   frameworks (tasks, sessions)   offers   roles, explain
//!                              \        |        /
//!                               allocator::round      (paced by the shell)
//!                                       |
//!                     Effect { after, body }: append, send, reply, changed
//! ```
//!
//! **Architecture invariant:** no clock, no chance, no disk, no socket, no logging. Time comes in with every call; ids
//! are made from the epoch and counters; reports are values.
//!
//! **Architecture invariant:** handlers mark what changed; only [`Input::Allocate`] allocates.

mod abridge;
mod accept;
mod access;
mod accounts;
mod adoption;
mod agents;
mod allocator;
mod answers;
mod calls;
pub mod check;
pub mod config;
mod description;
mod drain;
pub mod effect;
mod explain;
mod frameworks;
mod gone;
mod history;
pub mod input;
mod liveness;
mod maintenance;
mod minted;
mod neglect;
mod notices;
mod offers;
mod operate;
mod output;
mod outranked;
mod own_executors;
mod plan;
pub mod problems;
mod reconcile;
mod recover;
mod register;
pub mod rehearsal;
mod removal;
mod reservations;
mod roles;
mod seat;
mod servers;
mod session;
mod strays;
mod subscribe;
mod succession;
mod table;
mod tasks;
#[cfg(test)]
mod tests;
mod timers;
mod updates;
mod volumes;

pub use allocator::RoundReport;
pub use check::Violation;
pub use config::Config;
pub use effect::{Body, Change, Effect, LogIndex, Recipient};
pub use input::{CallId, ConnectionId, Input, LinkId, OperatorCall, OperatorReply, RoleChange};
pub use liveness::Absence;

use adoption::Adoption;
use agents::Agents;
use allocator::Allocator;
use frameworks::Frameworks;
use history::History;
use minted::Mint;
use offers::Offers;
use output::Output;
use proto_types::{ClusterId, Epoch, Now, Principal, link::FromAgent, time::Monotonic};
use roles::Roles;
use std::{collections::BTreeMap, sync::Arc};
use timers::Timers;

/// A master for one term.
#[derive(Debug)]
pub struct Master {
    config: Config,
    cluster: ClusterId,
    epoch: Epoch,
    now: Now,
    mint: Mint,
    agents: Agents,
    frameworks: Frameworks,
    offers: Offers,
    roles: Roles,
    timers: Timers,
    out: Output,
    last_tick: Option<Monotonic>,
    last_round: RoundReport,
    allocator: Allocator,
    history: History,
    last_marked: Option<Monotonic>,
    absence: Option<Absence>,
    /// The last write that removed a framework or says that an agent is lost: whoever is told of that, such as where a task
    /// is asked about, is told after it.
    last_removal: Option<LogIndex>,
    /// The registry takes the place of one that was lost.
    adoption: Option<Adoption>,
    /// The highest epoch that others have seen and the registry does not know.
    outranked: Option<Epoch>,
    /// The encrypted records about users, tokens and machines, by key, with who stored them. Only snapshots need them.
    access: BTreeMap<String, (Principal, Arc<[u8]>)>,
    servers: problems::StoredServers,
}

impl Master {
    /// Reacts to one input. Effects are appended in the order in which they are to be carried out.
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Vec<Effect>) {
        self.now = now;
        match input {
            Input::Tick => self.on_tick(),
            Input::Allocate => self.on_allocate(),
            Input::Agent { link, principal, message } => self.on_agent(link, principal, message),
            Input::AgentLinkClosed { link } => self.on_link_closed(link),
            Input::Subscribe { connection, principal, request } => self.on_subscribe(connection, &principal, &request),
            Input::SchedulerClosed { connection, too_slow } => self.on_scheduler_closed(connection, too_slow),
            Input::Call { call, principal, session, body } => self.on_call(call, &principal, &session, body),
            Input::Operate { call, principal, body } => self.on_operate(call, &principal, body),
        }
        self.conclude_drains();
        self.send_notices();
        self.publish();
        if effects.is_empty() {
            // Effects are large, so they are not copied if that can be avoided.
            std::mem::swap(effects, &mut self.out.effects);
        } else {
            effects.append(&mut self.out.effects);
        }
    }

    /// Whether a round of allocation has anything to look at: the shell gives [`Input::Allocate`] then, paced.
    #[must_use]
    pub fn wants_allocation(&self) -> bool {
        !self.agents.dirty.is_empty()
            || !self.frameworks.dirty.is_empty()
            || self.roles.is_loosened()
            || self.allocator.may_have_more_to_spare(self)
    }

    /// What the last round of allocation looked at and did.
    #[must_use]
    pub fn last_round(&self) -> RoundReport {
        self.last_round
    }

    /// The epoch of the term.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    fn on_agent(&mut self, link: LinkId, principal: Principal, message: FromAgent) {
        if let FromAgent::Register(registration) = message {
            self.on_register(link, principal, *registration);
            return;
        }
        // Before its registration a link has no agent; what it says then is not to be believed.
        let Some(id) = self.agents.by_link(link).cloned() else { return };
        match message {
            FromAgent::Register(_) => {}
            FromAgent::Updates(updates) => self.on_updates(&id, updates),
            FromAgent::Pong { number, disk_full } => self.on_pong(&id, number, disk_full),
            FromAgent::Message(message) => self.on_executor_message(&id, message),
            FromAgent::ExecutorExited { framework, executor, message } => {
                self.on_executor_exited(&id, framework, executor, message);
            }
            FromAgent::VolumesWiped(volumes) => self.on_volumes_wiped(&id, volumes),
            FromAgent::Past(tasks) => self.on_past(&id, tasks),
        }
    }
}
