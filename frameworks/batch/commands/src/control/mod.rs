//! The commands that change jobs: `scancel` and `scontrol`.

mod change;
mod records;
mod scancel;
mod scontrol;
mod show;
mod update;

pub(crate) use scancel::scancel;
pub(crate) use scontrol::scontrol;
