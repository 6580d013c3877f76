//! What a client of a cluster needs: finding the servers, credentials, TLS, and gRPC and HTTP connections.
//!
//! **Architecture invariant:** no other crate opens a channel to a cluster's server.

pub mod api_address;
pub mod channel;
pub mod credentials;
pub mod datetime;
pub mod discovery;
pub mod exit;
pub mod framework_api;
pub mod local_socket;
pub mod own_address;
pub mod passwords;
pub mod printable;
pub mod purpose;
pub mod requests;
pub mod secrets;
pub mod tls;
pub mod unix_stream;
