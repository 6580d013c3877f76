//! Sets the umask of agents, executors and tasks.

use nix::sys::stat::{Mode, umask};

/// Only the owner may write, and everybody may read.
const DEFAULT: Mode = Mode::S_IWGRP.union(Mode::S_IWOTH);

/// Sets the umask of this process, and of all tasks that it starts, to 022. Agents on hardened machines are often
/// started with 027 or 077, and tasks of other users could then not reach their own sandboxes. Private files have their
/// mode set explicitly.
pub fn set_default() {
    set(None);
}

/// Sets this umask, or the default. It is safe between fork and exec.
pub(crate) fn set(mask: Option<u32>) {
    umask(mask.map_or(DEFAULT, Mode::from_bits_truncate));
}
