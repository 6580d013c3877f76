//! Computes HAProxy's configuration from the answers of Marathon's API, and the commands that update a running HAProxy.
//!
//! ```text
//!   answers, events          labels                 templates         HAProxy's own state
//!         |                    |                        |                     |
//!         v                    v                        v                     v
//!      source  -- Known -->  model  -- Model -->  render  -- Rendered -->  apply -> Plan: commands, or why to reload
//!                                                                           drain -> the tasks without sessions
//! ```
//!
//! **Architecture invariant:** this crate uses no clock, random numbers, disk, socket or log. A mistake in an app
//! becomes a [`model::Report`], and only affects that app or port.
//!
//! **Architecture invariant:** a label's text only reaches a configuration through a type that cannot hold a space, a
//! quote or a line end.
pub mod apply;
pub mod availability;
pub mod certificates;
pub mod load;
pub mod model;
pub mod problems;
pub mod render;
pub mod source;

pub use haproxy_labels as labels;
