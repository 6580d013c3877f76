//! Pods: containers that start, live and end together, as a task group.

mod container;
mod definition;
mod read;
mod read_container;
mod render;
mod task_environment;
mod validate;

pub use container::{Endpoint, Image, PodCommand, PodContainer, PodHealthCheck, PodProbe, VolumeMount};
pub use definition::{PodDefinition, PodVolume, PodVolumeSource};
pub use read::{define, define_strictly, read, restore};
pub(crate) use validate::check_change;
