//! The manual is true: its commands exist and work, its links and paths resolve, and its reference is up to date.

mod commands;
mod dependencies;
mod generated;
mod links;
mod markdown;
mod metrics;
mod openapi;
mod paths;
mod program;
mod readme;
mod refusals;
mod sdk;
mod shell;
mod variables;
mod walk;
pub(crate) mod web_application;
