//! Computes HAProxy's configuration from the answers of Marathon's API, and the commands that update a running HAProxy.
//!
//! ```text
//!   answers, events          labels                 templates         HAProxy's own word
//!         |                    |                        |                     |
//!         v                    v                        v                     v
//!      source  -- Known -->  model  -- Model -->  render  -- Rendered -->  apply -> Plan: commands, or why to reload
//!                                                                           drain -> who is free of sessions
//! ```
//!
//! **Architecture invariant:** no clock, no chance, no disk, no socket, no logging. What is wrong with an app is a
//! [`model::Report`], and takes out that app or port alone.
//!
//! **Architecture invariant:** what a person wrote into a label reaches a configuration only as a value of a type that
//! cannot hold a space, a quote or a line end.
pub mod apply;
pub mod availability;
pub mod certificates;
pub mod load;
pub mod model;
pub mod problems;
pub mod render;
pub mod source;

pub use haproxy_labels as labels;
