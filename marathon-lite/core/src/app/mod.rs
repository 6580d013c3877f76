//! What an app is: Marathon's `App`, with every legacy form already put into today's.
//!
//! What Marathon does not have, and nobody gets who does not ask for it, by a field or by a label. Answers have the labels,
//! for Marathon's clients refuse fields that they do not know:
//!
//! | field | label | meaning |
//! |---|---|---|
//! | `runOnce: true` | `PROFFER_RUN_ONCE`: `1` | an instance that ends with success is not started again |
//! | `runOncePolicy.maxAttempts` | `PROFFER_RUN_ONCE`: so many | how often each instance is started at most; 1 if absent |
//! | `upgradeStrategy.progressDeadlineSeconds` | `PROFFER_PROGRESS_DEADLINE_SECONDS` | a deployment that makes no progress for so long has failed |
//! | `upgradeStrategy.rollbackOnFailure: true` | `PROFFER_ROLLBACK_ON_FAILURE`: `true` | what a failed deployment changed is set back |
//! | `upgradeStrategy.canarySteps` | `PROFFER_CANARY_STEPS` | `[{"instances": 1, "pauseSeconds": 60}, {"share": 0.25, "pauseSeconds": 300}]`: how many new instances there are, and for how long, before the rest follows |
//! | | `PROFFER_DRAIN_SECONDS` | load balancers have so long to take an instance out of use before it is asked to end |
//! | `constraints`: `["prefer:rack", "UNIQUE"]` | | a wish: agents that do not match are the second choice |

mod apply;
mod backoff;
mod constraint;
mod container;
mod definition;
mod drain;
mod environment_value;
mod extensions;
mod fetch;
mod health_check;
mod label_selector;
mod linux_info;
mod network;
mod path_id;
mod port;
pub(crate) mod read;
mod readiness_check;
pub(crate) mod render;
mod request;
mod residency;
mod resources;
mod run_once;
mod task_environment;
mod task_port;
mod timestamp;
mod unreachable;
mod update;
mod upgrade;
mod volume;

pub use apply::scaled_by;
pub use backoff::Backoff;
pub use constraint::{Constraint, Operator, PREFERRED_PREFIX};
pub use container::{Container, Docker, Engine, Parameter};
pub use definition::{AppDefinition, KillSelection, VersionInfo};
pub use drain::DRAIN_LABEL;
pub(crate) use drain::{drain, read_drain};
pub use environment_value::EnvironmentValue;
pub use fetch::Artifact;
pub use health_check::{CHECK_TIME_MIN, CheckedPort, HealthCheck, HealthProtocol};
pub use label_selector::{InvalidSelector, LabelSelector};
pub use linux_info::{IpcInfo, IpcMode, LinuxInfo, Seccomp};
pub use network::Network;
pub use path_id::{ID_BYTES_MAX, InvalidPathId, PathId};
pub use port::{PortDefinition, PortMapping, Protocol};
pub use read::{Purpose, read};
pub use readiness_check::{ReadinessCheck, Scheme};
pub use request::{Change, change, changes, define, restore};
pub use residency::{Residency, TaskLostBehavior};
pub use resources::AppResources;
pub use run_once::RunOnce;
pub use task_environment::Place;
pub(crate) use task_environment::about;
pub(crate) use task_port::TaskPort;
pub use timestamp::{InvalidTimestamp, Timestamp};
pub use unreachable::UnreachableStrategy;
pub use update::AppUpdate;
pub use upgrade::{CanarySize, CanaryStep, UpgradeStrategy};
pub use volume::{HostVolume, PersistentDisk, PersistentKind, PersistentVolume, ReadMode, SecretVolume, Volume};
