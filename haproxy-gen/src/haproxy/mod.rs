//! Controls HAProxy through its files, its sockets and its process.
//!
//! **Architecture invariant:** a configuration stands in the place of the one before only after HAProxy has read it, and is
//! taken back if HAProxy does not run with it.

pub(crate) mod control;
pub(crate) mod files;
pub(crate) mod master;
pub(crate) mod other_listeners;
pub(crate) mod process;
pub(crate) mod program;
pub(crate) mod socket;

/// What is wrong, of all that HAProxy says.
pub(crate) fn alerts(said: &str) -> String {
    let alerts = said.lines().filter(|line| line.contains("[ALERT]"));
    let alerts: Vec<&str> = alerts.map(|line| line.split_once(" : ").map_or(line, |(_, rest)| rest)).collect();
    if alerts.is_empty() { said.trim().to_owned() } else { alerts.join("; ") }
}
