//! What operators see: status, usage, history, dry runs, terminals, metrics and the web console.

mod accounting;
mod batch;
mod browser;
mod history;
mod marathon;
mod master;
mod metrics;
mod rehearsal;
mod status;
mod terminal;
mod usage;
