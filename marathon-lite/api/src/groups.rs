//! Marathon's groups: `/v2/groups`.

use crate::{WithJson, apps::App};
use serde::{Deserialize, de::IgnoredAny};

/// A group with its direct members, as far as the request embeds them.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Group {
    pub id: String,
    pub version: String,
    pub dependencies: Vec<String>,
    pub apps: Vec<App>,
    pub pods: Vec<IgnoredAny>,
    pub groups: Vec<WithJson<Self>>,
}
