//! What a client of a cluster needs: finding the servers, credentials, TLS, and gRPC and HTTP connections.
//!
//! **Architecture invariant:** no other crate opens a channel to a cluster's server. The SDK uses this crate without
//! the feature `full`, so a library that only commands and servers need belongs to that feature.

#![cfg_attr(not(feature = "full"), allow(dead_code, reason = "some private items only serve that feature"))]

#[cfg(feature = "full")]
pub mod api_address;
pub mod channel;
pub mod clock;
pub mod credentials;
#[cfg(feature = "full")]
pub mod datetime;
pub mod discovery;
#[cfg(feature = "full")]
pub mod dry_run;
pub mod exit;
#[cfg(feature = "full")]
pub mod framework_api;
pub mod hosts;
mod listeners;
#[cfg(feature = "full")]
pub mod local_socket;
pub mod outage;
pub mod own_address;
pub mod passwords;
pub mod printable;
pub mod purpose;
#[cfg(feature = "full")]
pub mod requests;
pub mod secrets;
pub mod tls;
pub mod unix_stream;
