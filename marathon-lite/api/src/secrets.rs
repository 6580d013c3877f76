//! Secrets and configuration files: `/v2/secrets`, `/v2/configs` and their values. Marathon has no such routes.

use crate::WithJson;
use serde::{Deserialize, Serialize};

/// A secret or configuration file, without its values.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Entry {
    pub path: String,
    /// The number of the current version.
    pub version: u32,
    /// The newest version comes first.
    pub versions: Vec<WithJson<Version>>,
}

impl Entry {
    #[must_use]
    pub fn current(&self) -> Option<&Version> {
        self.versions.iter().map(|version| &version.value).find(|version| version.version == self.version)
    }

    /// The apps and pods that use any version. One that uses several versions comes several times.
    pub fn users(&self) -> impl Iterator<Item = &str> {
        self.versions.iter().flat_map(|version| &version.value.used_by).map(String::as_str)
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Version {
    pub version: u32,
    pub created_at: String,
    pub created_by: Option<String>,
    /// Whether the value is stored encrypted, if the server says so.
    pub encrypted: Option<bool>,
    /// The ids of the apps and pods that use this version.
    pub used_by: Vec<String>,
}

/// The body of `PUT /v2/secrets/{path}` and `PUT /v2/configs/{path}`. It has no `Debug`, to keep it out of logs.
#[derive(Serialize)]
pub struct NewValue {
    pub base64: String,
}

/// The answer to `GET /v2/secret-values/{path}` and `GET /v2/config-values/{path}`. It has no `Debug` either.
#[derive(Serialize, Deserialize)]
pub struct StoredValue {
    pub path: String,
    pub version: u32,
    pub base64: String,
}
