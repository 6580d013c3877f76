//! Brings a running HAProxy to the wanted state. It uses commands of the Runtime API where possible, and otherwise asks
//! for a reload and gives the reason.

mod batch;
mod change;
mod command;
mod drain;
mod maps;
mod old_workers;
mod plan;
mod processes;
mod response;
mod servers;
mod sessions;
mod state;
mod stopping_tasks;

pub use batch::{Batch, LONGEST as BATCH_LONGEST};
pub use command::{Command, ServerKey};
pub use drain::Drains;
pub use old_workers::{OldWorker, Redirect, TOO_MANY, pause_for, reload_pause};
pub use plan::{Applied, Plan, Reason, plan};
pub use processes::{Process, Processes, parse_processes};
pub use response::{Failed, answers};
pub use sessions::{servers_in_use, sessions_question, shutdown_commands};
pub use state::{
    BackendSessions, Responses, Running, RunningServer, Stats, Unreadable, parse_map_dump, parse_servers, parse_stats,
    state_question,
};
pub use stopping_tasks::{StoppingTasks, busy_servers};

#[cfg(test)]
mod tests;
