//! The part of marathon-lite's API that the server and its clients share.
//!
//! The server writes the answers of Proffer's own routes with these types. It renders Marathon's own documents field by
//! field, for exact compatibility, so their types can only be read, and only have the fields that commands use.
//!
//! A client may meet a real Marathon, or an earlier or later marathon-lite. So the types ignore unknown fields, and
//! have defaults for fields that a server may leave out.

pub mod apps;
pub mod certificates;
mod definition;
pub mod deployments;
pub mod documents;
pub mod error_body;
pub mod explanations;
pub mod groups;
pub mod plans;
pub mod pods;
pub mod rebalance;
pub mod secrets;
pub mod volumes;
mod with_json;

pub use definition::Definition;
pub use with_json::WithJson;
