//! What an app is: Marathon's `App`, with every legacy form already put into today's.
//!
//! What Marathon does not have, and nobody gets who does not ask for it, by a field or by a label. Answers have the labels,
//! for Marathon's clients refuse fields that they do not know:
//!
//! | field | label | meaning |
//! |---|---|---|
//! | `runOnce: true` | `PROFFER_RUN_ONCE`: `1` | an instance that ends with success is not started again |
//! | `runOncePolicy.maxAttempts` | `PROFFER_RUN_ONCE`: so many | how often each instance is started at most; 1 if absent |
//! | `upgradeStrategy.minHealthySeconds` | `PROFFER_MIN_HEALTHY_SECONDS` | how long the first instances of a release must stay healthy |
//! | `upgradeStrategy.progressDeadlineSeconds` | `PROFFER_PROGRESS_DEADLINE_SECONDS` | a deployment that makes no progress for so long has failed |
//! | `upgradeStrategy.rollbackOnFailure: true` | `PROFFER_ROLLBACK_ON_FAILURE`: `true` | what a failed deployment changed is set back |
//! | `upgradeStrategy.canarySteps` | `PROFFER_CANARY_STEPS` | `[{"instances": 1, "pauseSeconds": 60}, {"share": 0.25, "pauseSeconds": 300}]`: how many new instances there are, and for how long, before the rest follows |
//! | `placementStrategy` | `PROFFER_PLACEMENT_STRATEGY` | `spread`, `binpack` or `random`: which agent gets an instance that fits on several |
//! | `autoscale` | `PROFFER_AUTOSCALE`, in JSON | the number of instances follows the load |
//! | `everyAgent: true` | `PROFFER_EVERY_AGENT`: `true` | one instance runs on each agent that the constraints admit |
//! | `healthCheckHost` | `PROFFER_HEALTH_CHECK_HOST` | the header `Host` of HTTP health checks and readiness checks |
//! | | `PROFFER_DRAIN_SECONDS` | load balancers have so long to take an instance out of use before it is asked to end |
//! | `constraints`: `["prefer:rack", "UNIQUE"]` | | a preference: agents that do not match are the second choice |

mod checks;
mod container;
mod definition;
mod extensions;
mod label_selector;
mod path_id;
mod policy;
pub(crate) mod read;
pub(crate) mod render;
mod request;
mod task;
mod timestamp;
mod update;

pub use checks::health::{CHECK_TIME_MIN, CheckedPort, HealthCheck, HealthProtocol};
pub(crate) use checks::host as check_host;
pub use checks::readiness::{ReadinessCheck, Scheme};
pub use container::linux_info::{IpcInfo, IpcMode, LinuxInfo, Seccomp};
pub use container::network::Network;
pub use container::port::{PortDefinition, PortMapping, Protocol};
pub use container::volume::{
    HostVolume, PersistentDisk, PersistentKind, PersistentVolume, ReadMode, SecretVolume, Volume,
};
pub use container::{Container, Docker, Engine, Parameter};
pub use definition::{AppDefinition, KillSelection, VersionInfo};
pub use label_selector::{InvalidSelector, LabelSelector};
pub use path_id::{ID_BYTES_MAX, InvalidPathId, PathId};
pub use policy::backoff::Backoff;
pub use policy::constraint::{Constraint, Operator, PREFERRED_PREFIX};
pub use policy::drain::DRAIN_LABEL;
pub(crate) use policy::drain::{drain, read_drain};
pub(crate) use policy::placement_strategy;
pub use policy::residency::{Residency, TaskLostBehavior};
pub(crate) use policy::resource_limits;
pub use policy::run_once::RunOnce;
pub(crate) use policy::scaling::refuse_for_pod;
pub use policy::scaling::{Autoscale, Metric};
pub use policy::unreachable::UnreachableStrategy;
pub use policy::upgrade::{CanarySize, CanaryStep, UpgradeStrategy};
pub(crate) use policy::upgrade::{MIN_HEALTHY_LABEL, MIN_HEALTHY_SECONDS_MAX, read_min_healthy_time};
pub use read::{Purpose, read};
pub use request::{Change, change, changes, define, restore};
pub use task::environment::TaskLocation;
pub(crate) use task::environment::about;
pub use task::environment_value::EnvironmentValue;
pub use task::fetch::Artifact;
pub(crate) use task::ports::TaskPort;
pub use task::resources::AppResources;
pub use timestamp::{InvalidTimestamp, Timestamp};
pub use update::AppUpdate;
pub use update::apply::scaled_by;
