//! The agent's logic as a synchronous function. It takes each [`Input`], changes its state, and returns [`Effect`]s.
//! The caller, called the shell, does all I/O.
//!
//! ```text
//!         master                        executors                     processes
//!           | epoch, ToAgent               | FromExecutor                 | ExecutorExited
//!           v                              v                              v
//!    link (the fence)                connections                     lifecycle
//!       |       |      \                   |                              |
//!    launch    kill   shutdown          updates  ------------------->  restart, adopt
//!        \       |       |                 |                              |
//!              frameworks: tasks, executors, what they use, what is free
//!                                          |
//!              Effect { after, body }: append, send, start, kill, changed
//! ```
//!
//! **Architecture invariant:** this crate uses no clock, random numbers, disk, sockets or logging. The caller passes
//! the time with every call, and gets reports back as values.
//!
//! **Architecture invariant:** the agent writes a fact to its journal before it acts on that fact. It journals a
//! master's epoch before it obeys that master, a launch before the executor gets the launch, and an update before the
//! update is sent. A master receives nothing that a crash of the machine could undo ([`Durability`]).

mod conditions;
pub mod config;
pub mod effect;
mod effect_queue;
mod executors;
mod frameworks;
pub mod input;
pub mod invariants;
pub mod journal;
mod link;
pub mod message_size;
mod resources;
pub mod sabotage;
mod shutdown;
mod tasks;
mod timers;

#[cfg(test)]
mod tests;

pub use config::Config;
pub use effect::{
    AgentView, Body, Change, Closed, Effect, ExecutorCloseReason, ExecutorView, LogIndex, Recipient, TaskView,
};
pub use input::{ConnectionId, Input, LinkId};
pub use invariants::Violation;
pub use journal::durability::Durability;
pub use journal::fact::Fact;
pub use journal::recover::Recovered;
pub use sabotage::{Sabotage, Switch};

use effect_queue::EffectQueue;
use frameworks::Frameworks;
use link::Link;
use proto_types::{AgentId, AgentInfo, ClusterId, Epoch, ExecutorId, FrameworkId, Now, VolumeId};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};
use tasks::{forgotten::Forgotten, places::Places, successors::Chains};
use timers::{Timer, Timers};

#[derive(Debug)]
pub struct Agent {
    config: Config,
    info: Arc<AgentInfo>,
    now: Now,
    id: Option<AgentId>,
    cluster: Option<ClusterId>,
    epoch: Epoch,
    link: Option<Link>,
    frameworks: Frameworks,
    connections: BTreeMap<ConnectionId, (FrameworkId, ExecutorId)>,
    forgotten: Forgotten,
    chains: Chains,
    places: Places,
    wiping: BTreeSet<VolumeId>,
    in_transfer: BTreeSet<VolumeId>,
    timers: Timers,
    effect_queue: EffectQueue,
    /// The number of executor starts since the agent's process started.
    starts: u64,
    /// Whether the agent is stopping all its tasks and executors.
    is_stopping: bool,
    /// Whether the agent was restarted with fewer resources than its tasks and executors use.
    shrunk: bool,
    last_ping: u64,
    conditions: conditions::Conditions,
    was_refused_as_copy: bool,
    /// Whether the agent's own state has changed since the agent last published an [`AgentView`].
    view_changed: bool,
}

impl Agent {
    /// Handles one input, and appends its effects in the order in which the shell must carry them out.
    pub fn handle(&mut self, now: Now, input: Input, effects: &mut Vec<Effect>) {
        self.now = now;
        match input {
            Input::Tick => self.on_tick(),
            Input::LinkOpened { link } => self.on_link_opened(link),
            Input::LinkClosed { link } => self.on_link_closed(link),
            Input::FromMaster { link, epoch, message } => self.on_master(link, epoch, message),
            Input::FromExecutor { connection, message } => self.on_executor(connection, message),
            Input::ExecutorClosed { connection } => self.on_executor_closed(connection),
            Input::ExecutorExited { framework, executor, token, message, is_success } => {
                self.on_executor_exited(&framework, &executor, &token, &message, is_success);
            }
            Input::SandboxesFailed { connection, tasks, message, is_machine_fault } => {
                self.on_sandboxes_failed(connection, tasks, &message, is_machine_fault);
            }
            Input::ExecutorCannotStart { framework, executor, token, message, unknown_user } => {
                self.on_executor_cannot_start(&framework, &executor, &token, &message, unknown_user.as_deref());
            }
            Input::ExecutorOomKilled { framework, executor, token, message } => {
                self.on_executor_oom_killed(&framework, &executor, &token, &message);
            }
            Input::ExecutorNeverRan { framework, executor, token } => {
                self.on_executor_never_ran(&framework, &executor, &token);
            }
            Input::VolumeWiped { volume, gone } => self.on_volume_wiped(volume, gone),
            Input::VolumesInTransfer(volumes) => self.in_transfer = volumes,
            Input::Checked(conditions) => self.on_checked(conditions),
            Input::Journal { error } => self.on_journal(error),
            Input::UserLookedUp { name, is_known, for_master } => self.on_user_looked_up(name, is_known, for_master),
            Input::EndAll => self.on_end_all(),
        }
        self.advance_chains();
        self.register_if_ready();
        self.publish();
        effects.append(&mut self.effect_queue.effects);
    }

    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.frameworks
            .by_id
            .values()
            .all(|framework| framework.executors.is_empty() && framework.tasks.values().all(tasks::Task::is_over))
    }

    /// Whether a master has marked the agent as GONE, and the agent has no new id yet.
    ///
    /// Such an agent stops all its tasks and executors. It then asks for a new id when it next connects to a master.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.id.is_none() && self.cluster.is_some()
    }

    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.epoch
    }

    fn on_tick(&mut self) {
        self.send_deferred();
        self.review_conditions();
        while let Some(timer) = self.timers.pop(self.now.monotonic) {
            match timer {
                Timer::MasterTimeout => self.on_master_timeout(),
                Timer::Retry(key) => self.on_retry(&key),
                Timer::Executor(framework, executor) => self.on_executor_timer(&framework, &executor),
                Timer::KillLimit(key) => self.on_kill_limit(&key),
                Timer::Chain(first) => self.on_chain_expired(&first),
                Timer::Wipe(volume) => self.wipe(volume),
            }
        }
    }
}
