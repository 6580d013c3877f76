//! The body of a refusal. Its code is in a header: see [`proto_types::refusal_code`].

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusalBody {
    /// The field of the request that is wrong or unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The reason, for people. Programs must not depend on its wording.
    pub message: String,
    /// The part that the framework could not use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unavailable: Option<Service>,
}

/// A service that the framework depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Service {
    /// The database of the accounting.
    Database,
    /// A service that only a later release knows.
    #[serde(other)]
    Other,
}
