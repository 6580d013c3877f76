//! The rules that apps, pods and the root must obey beyond the types of their fields.

mod app;
mod disks;
mod health;
mod limits;
mod networking;
mod root;
mod scaling;
mod storage;
mod strategy;
mod task_size;
mod user;

pub use app::{app, app_change};
pub use disks::disks;
pub use root::root;

pub(crate) use app::{accepted_roles, identifier, patterns, role};
pub(crate) use disks::disk;
pub(crate) use limits::limits;
pub(crate) use networking::{named_networks, repeated};
pub(crate) use storage::{
    host_path, mount_path, resident_role, secret_reference, secret_references, volumes_available,
};
pub(crate) use strategy::{time_labels, unreachable};
pub(crate) use user::users;
