//! Sets the umask of agents, executors and tasks.

use nix::sys::stat::{Mode, umask};

/// Only the owner may write, and everybody may read.
const DEFAULT: Mode = Mode::S_IWGRP.union(Mode::S_IWOTH);

/// Sets the umask of this process, and of all tasks that it starts, to 022. Agents on hardened machines are often
/// started with 027 or 077, and tasks of other users could then not reach their own sandboxes. Private files have their
/// mode set explicitly.
pub fn set_default() {
    umask(DEFAULT);
}
