//! The commands that change jobs, nodes and the policy: `scancel`, `scontrol` and `sacctmgr`.

mod change;
mod nodes;
mod partitions;
mod policy_records;
mod records;
mod sacctmgr;
mod scancel;
mod scontrol;
mod show;
mod update;

pub(crate) use sacctmgr::sacctmgr;
pub(crate) use scancel::scancel;
pub(crate) use scontrol::scontrol;
