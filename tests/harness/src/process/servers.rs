//! The processes that must not exit during the test.

use crate::logs;
use anyhow::{Result, bail};
use nix::{
    sys::wait::{Id, WaitPidFlag, WaitStatus, waitid},
    unistd::Pid,
};
use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
};

/// The log of each server. One table is enough, because each test is a process.
fn table() -> MutexGuard<'static, BTreeMap<Pid, PathBuf>> {
    static SERVERS: Mutex<BTreeMap<Pid, PathBuf>> = Mutex::new(BTreeMap::new());
    SERVERS.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn add(pid: Pid, log: &Path) {
    table().insert(pid, log.to_owned());
}

pub(super) fn remove(pid: Pid) {
    table().remove(&pid);
}

/// Fails with the last lines of a server that has exited.
pub(crate) fn check() -> Result<()> {
    for (pid, log) in table().iter() {
        // With WNOWAIT, the owner of the process can still collect it.
        let how = match waitid(Id::Pid(*pid), WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT) {
            Ok(WaitStatus::Exited(_, code)) => format!("exited with code {code}"),
            Ok(WaitStatus::Signaled(_, signal, _)) => format!("was ended by {signal}"),
            _ => continue,
        };
        bail!(
            "the server {} {how}. Its last lines:\n{}",
            log.file_stem().unwrap_or_default().display(),
            logs::tail(log)
        );
    }
    Ok(())
}
