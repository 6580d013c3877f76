//! The master as a synchronous function. It takes an [`Input`], changes its state, and returns [`Effect`]s.
//!
//! ```text
//!            agents                    schedulers                operators
//!              | FromAgent                 | Subscribe, Call          | OperatorCall
//!              v                           v                          v
//!           agents/                   frameworks/              operator_calls, explain/
//!               \                          |                          /
//!                +------ tasks/   offers/   roles/   registry/ ------+
//!                                       |
//!                               allocator::round      (paced by the shell)
//!                                       |
//!                     Effect { after, body }: append, send, reply, changed
//! ```
//!
//! **Architecture invariant:** the core uses no clock, random numbers, disk, socket or log. Every call gets the time as
//! an argument. Ids are made from the epoch and counters, and reports are returned as values.
//!
//! **Architecture invariant:** handlers only mark the records that changed. Only [`Input::Allocate`] allocates.

mod agents;
mod allocator;
mod budgets;
pub mod config;
mod demands;
pub mod dry_run;
pub mod effect;
mod explain;
mod frameworks;
pub mod input;
mod offers;
mod operator_calls;
pub mod problems;
mod registry;
mod roles;
mod state;
mod tasks;
#[cfg(test)]
mod tests;

pub use agents::liveness::MissingAgents;
pub use allocator::RoundReport;
pub use budgets::usage::{OtherWork, UsagePeriod};
pub use config::Config;
pub use demands::role_shares::RoleShare;
pub use effect::{Body, Change, Effect, LogIndex, Recipient};
pub use explain::{Audience, DemandExplanation, DemandQuery};
pub use input::{CallId, ConnectionId, Input, LinkId, OperatorCall, OperatorReply, RoleChange};
pub use state::invariants::Violation;

use agents::Agents;
use allocator::Allocator;
use effect::output::Output;
use frameworks::Frameworks;
use offers::Offers;
use proto_types::{ClusterId, Epoch, Now, Principal, link::FromAgent, time::Monotonic};
use registry::adoption::Adoption;
pub use registry::backup::RestoredRegistry;
use roles::Roles;
use state::{ids::IdGenerator, timers::Timers};
use std::{collections::BTreeMap, sync::Arc};
use tasks::{history::History, shared_resources::SharedResources};

/// The state of a master during one term as the leader.
#[derive(Debug)]
pub struct Master {
    config: Config,
    cluster: ClusterId,
    epoch: Epoch,
    now: Now,
    ids: IdGenerator,
    agents: Agents,
    frameworks: Frameworks,
    /// The size of the named frameworks' stored state, by owner.
    store_usage: coordination_core::StoreUsage,
    offers: Offers,
    roles: Roles,
    timers: Timers,
    out: Output,
    last_tick: Option<Monotonic>,
    last_round: RoundReport,
    allocator: Allocator,
    planner: demands::Planner,
    budgets: budgets::Accounts,
    history: History,
    shared_resources: SharedResources,
    /// When the master last marked an agent as unreachable.
    last_marked_unreachable: Option<Monotonic>,
    missing_agents: Option<MissingAgents>,
    /// How many more agents must register with this new leader until half of the expected agents are back. At zero, the
    /// leader shortens its wait for the remaining agents.
    returns_needed: usize,
    unknown_users: agents::unknown_users::UnknownUsers,
    /// The last log entry that removed a framework, marked an agent as unreachable or gone, or forgot a gone agent. A
    /// message that could reveal such a change waits until this entry is stored.
    last_removal: Option<LogIndex>,
    /// This is set if the registry replaces a lost one, or was restored from a backup.
    adoption: Option<Adoption>,
    /// This is set if an agent or a scheduler has seen an epoch that the registry does not know. The value is the
    /// highest such epoch. See `Master::on_later_epoch`.
    later_epoch: Option<Epoch>,
    /// The encrypted records about users, tokens and machines, by key. Each record is paired with the principal that
    /// stored it. The core keeps the records only to write them into snapshots.
    access: BTreeMap<String, (Principal, Arc<[u8]>)>,
    servers: problems::StoredServers,
}

impl Master {
    /// Handles one input, and appends its effects in the order in which the shell must carry them out.
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Vec<Effect>) {
        self.handle_in_batch(now, input, effects);
        self.end_batch(effects);
    }

    /// Handles one input of a batch. The shell carries out the batch's effects after [`Master::end_batch`].
    ///
    /// Many inputs only change how many resources a framework, an agent or a role uses. The master postpones the new
    /// views of those records, so that it publishes each of them once per batch. It publishes every other change at
    /// once.
    pub fn handle_in_batch(&mut self, now: Now, input: Input, effects: &mut Vec<Effect>) {
        self.now = now;
        self.writing_to(effects, |master| {
            // Publishing cannot be postponed while an agent drains, because the end of a task can complete the drain
            // and so change the agent's state.
            let can_wait = input.changes_only_tasks_and_amounts() && master.agents.draining.is_empty();
            if !can_wait {
                // Publish the postponed changes of earlier inputs first. This input may write to the log, and a view
                // that is published after that write would have to wait until the write is stored.
                master.publish_records();
            }
            master.dispatch(input);
            master.wake_relieved_users();
            master.conclude_drains();
            master.keep_room();
            master.send_notices();
            master.publish_tasks();
            if !can_wait {
                master.publish_records();
            }
        });
    }

    /// Appends the changes that [`Master::handle_in_batch`] has not published yet.
    pub fn end_batch(&mut self, effects: &mut Vec<Effect>) {
        self.writing_to(effects, Self::publish_records);
    }

    /// Runs `work` so that it appends its effects directly to the caller's list, which saves a copy.
    fn writing_to(&mut self, effects: &mut Vec<Effect>, work: impl FnOnce(&mut Self)) {
        effects.append(&mut self.out.effects);
        std::mem::swap(effects, &mut self.out.effects);
        work(self);
        std::mem::swap(effects, &mut self.out.effects);
    }

    fn dispatch(&mut self, input: Input) {
        match input {
            Input::Tick => {
                self.budgets.meter.end_period(self.now.wall);
                self.on_tick();
            }
            Input::Allocate => self.on_allocate(),
            Input::Agent { link, principal, message } => self.on_agent(link, principal, message),
            Input::AgentLinkClosed { link } => self.on_link_closed(link),
            Input::Subscribe { connection, principal, request } => self.on_subscribe(connection, &principal, &request),
            Input::SchedulerClosed { connection, too_slow } => self.on_scheduler_closed(connection, too_slow),
            Input::Call { call, principal, may_view, session, body } => {
                self.on_call(call, &principal, may_view, &session, body)
            }
            Input::Operate { call, principal, body } => self.on_operate(call, &principal, body),
        }
    }

    /// Whether an allocation round would have any work to do. If so, the shell sends [`Input::Allocate`]
    /// when its rate limit allows.
    #[must_use]
    pub fn wants_allocation(&self) -> bool {
        !self.agents.dirty.is_empty()
            || !self.frameworks.dirty.is_empty()
            || self.planner.has_room_to_offer()
            || self.roles.has_relaxed_limits()
            || self.allocator.may_have_more_headroom(self)
    }

    #[must_use]
    pub fn last_round(&self) -> RoundReport {
        self.last_round
    }

    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    fn on_agent(&mut self, link: LinkId, principal: Principal, message: FromAgent) {
        if let FromAgent::Register(registration) = message {
            self.on_register(link, principal, *registration);
            return;
        }
        // The master ignores messages on a link whose agent has not registered.
        let Some(id) = self.agents.by_link(link).cloned() else { return };
        match message {
            FromAgent::Register(_) => {}
            FromAgent::Updates(updates) => self.on_updates(&id, updates),
            FromAgent::Pong { number, conditions, generation } => {
                self.on_pong(&id, number, conditions);
                self.on_generation(&id, generation);
            }
            FromAgent::UserLookedUp { name, is_known } => self.on_user_looked_up(&id, &name, is_known),
            FromAgent::Message(message) => self.on_executor_message(&id, message),
            FromAgent::ExecutorExited { framework, executor, message } => {
                self.on_executor_exited(&id, framework, executor, message);
            }
            FromAgent::VolumesWiped(volumes) => self.on_volumes_wiped(&id, volumes),
            FromAgent::Past(tasks) => self.on_past_tasks(&id, tasks),
        }
    }
}
