//! What node executors report.
//!
//! They get their orders as tasks. The data of a claim is the container's [`crate::Key`]. A task without data only starts
//! the executor, and is FINISHED at once. The data of a claim's first update is its GPUs, separated by commas.

use crate::{ContainerState, Inventory};
use proto_types::Labels;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The newest version of the API that the front knows. A later one could have fields that it does not check or translate.
pub(crate) const API_VERSION_MAX: (u32, u32) = (1, 52);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeReport {
    /// The engine answers. This is the first report of a tunnel, and comes again whenever the engine is back.
    EngineUp {
        engine: Engine,
        /// All containers of this pool and agent.
        containers: Vec<ReportedContainer>,
    },
    /// The engine does not answer, for this reason.
    EngineDown(String),
    /// The engine's `info` has changed, for example because it has joined a swarm.
    EngineChanged(Engine),
    /// A container was created, or its state has changed.
    Container(ReportedContainer),
    /// The container with this id was removed.
    Removed(String),
    /// All images of the engine.
    Images(Vec<Image>),
    /// The agent has no tunnel any more. The front's end of the tunnel reports this.
    Disconnected,
    /// The front's end of the tunnel reports this before each `EngineUp`.
    #[serde(skip)]
    Inventory(Inventory),
    /// The engine has not listed its volumes and containers. The front's end of the tunnel holds back all further
    /// reports, and asks again.
    #[serde(skip)]
    InventoryFailed,
}

/// An engine's answers to `/version` and `/info`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Engine {
    pub version: Value,
    pub info: Value,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedContainer {
    pub id: String,
    /// With or without the slash.
    pub name: String,
    pub image: String,
    pub state: ContainerState,
    /// It must contain [`docker_front_api::labels::KEY`] and [`docker_front_api::labels::RECORD`].
    pub labels: Labels,
    /// Whether it was stopped against its owner's will. Its machine stores that, so that a restore cannot lose it. None:
    /// the node executor is older than 0.6.
    #[serde(default)]
    pub is_interrupted: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// With `sha256:`.
    pub id: String,
    /// Its `RepoTags` and `RepoDigests`.
    pub names: Vec<String>,
}

impl Engine {
    /// The newest version of the API that it speaks, such as `(1, 41)`.
    #[must_use]
    pub fn api_version(&self) -> Option<(u32, u32)> {
        parse_version(&self.version["ApiVersion"])
    }

    #[must_use]
    pub fn min_api_version(&self) -> Option<(u32, u32)> {
        parse_version(&self.version["MinAPIVersion"])
    }

    /// Whether it can use overlay networks.
    #[must_use]
    pub fn is_in_swarm(&self) -> bool {
        self.info["Swarm"]["LocalNodeState"] == "active"
    }

    /// Whether it can create overlay networks.
    #[must_use]
    pub fn is_swarm_manager(&self) -> bool {
        self.is_in_swarm() && self.info["Swarm"]["ControlAvailable"] == true
    }
}

fn parse_version(version: &Value) -> Option<(u32, u32)> {
    let (major, minor) = version.as_str()?.split_once('.')?;
    Some((major.parse().ok()?, minor.parse().ok()?))
}
