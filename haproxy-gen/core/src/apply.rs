//! From the state in which HAProxy is to the one in which it is wanted: by commands of its Runtime API where that can
//! be, else by a reload, with the reason.

mod answer;
mod change;
mod command;
mod departures;
mod drain;
mod exchange;
mod maps;
mod old_workers;
mod plan;
mod processes;
mod servers;
mod state;

pub use answer::{Failed, answers};
pub use command::{Command, ServerKey};
pub use departures::{Departures, busy_servers};
pub use drain::Drains;
pub use exchange::{Exchange, LONGEST as EXCHANGE_LONGEST};
pub use old_workers::{OldWorker, PILED_UP, Redirect, reload_pause};
pub use plan::{Applied, Plan, Reason, plan};
pub use processes::{Process, Processes, parse_processes};
pub use state::{
    Responses, Running, RunningServer, Stats, Unreadable, parse_map_dump, parse_servers, parse_stats, state_question,
};

#[cfg(test)]
mod tests;
