//! The launcher's state of one running task.

use super::{
    pool::{Pool, Slot},
    shim::Shim,
    stop::Asked,
};
use crate::host::procfs::Parents;
use nix::{errno::Errno, sys::signal::killpg, unistd::Pid};
use proffer_proto::storage::v1::ProcessExited;
use std::{os::fd::BorrowedFd, time::Instant};

#[derive(Debug)]
pub(crate) struct Process {
    /// Its first; none until another process has started it.
    pub(crate) pid: Option<Pid>,
    /// Its cgroup, where there are any.
    pub(crate) slot: Option<Slot>,
    /// Its shim, where there are no cgroups. None: somebody killed it.
    pub(crate) shim: Option<Shim>,
    pub(crate) memory_bytes: u64,
    /// Whether it may use more memory than it has requested.
    pub(crate) may_exceed_memory: bool,
    pub(crate) begun: Instant,
    pub(crate) asked: Asked,
    /// How the first one ended, while others still take the time that they have.
    pub(crate) ended: Option<ProcessExited>,
    /// How it ended, while its fork server copies the rest of its output.
    pub(crate) flushing: Option<ProcessExited>,
}

impl Process {
    pub(crate) fn in_cgroup(slot: Slot, memory_bytes: u64, may_exceed_memory: bool) -> Self {
        Self { may_exceed_memory, ..Self::new(Some(slot), None, memory_bytes) }
    }

    pub(crate) fn with_shim(shim: Shim) -> Self {
        Self::new(None, Some(shim), 0)
    }

    fn new(slot: Option<Slot>, shim: Option<Shim>, memory_bytes: u64) -> Self {
        Self {
            pid: None,
            slot,
            shim,
            memory_bytes,
            may_exceed_memory: false,
            begun: Instant::now(),
            asked: Asked::Nobody,
            ended: None,
            flushing: None,
        }
    }

    pub(crate) const fn is_starting_in_cgroup(&self) -> bool {
        self.pid.is_none() && self.slot.is_some()
    }

    /// Where news of it will come from; none if only the end of a child is still to come.
    pub(crate) fn reply_stream(&self) -> Option<BorrowedFd<'_>> {
        let slot = self.slot.as_ref().filter(|_| self.pid.is_none() || self.flushing.is_some());
        slot.map(|slot| slot.fork_server.stream()).or_else(|| self.shim.as_ref().map(Shim::stream))
    }

    /// Whether anything is left of it, once the first one has ended.
    pub(crate) fn has_others(&mut self, pool: Option<&Pool>) -> bool {
        match (pool, &mut self.slot) {
            (Some(pool), Some(slot)) => !pool.processes(slot).is_empty(),
            // A shim ends after the last of them.
            _ => self.shim.is_some() || self.pid.is_some_and(|pid| killpg(pid, None) != Err(Errno::ESRCH)),
        }
    }

    /// Its processes, as far as they can be told from those of others.
    pub(crate) fn all(&mut self, pool: Option<&Pool>, parents: &Parents) -> Vec<i32> {
        match (pool, &mut self.slot, &self.shim) {
            (Some(pool), Some(slot), _) => pool.processes(slot),
            (_, _, Some(shim)) => shim.processes(parents),
            _ => Vec::new(),
        }
    }
}
