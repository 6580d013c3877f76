//! Finds the programs that share HAProxy's ports.
//!
//! HAProxy lets any process of its Unix user listen on them too, and the kernel then divides the connections.

use nix::{
    sys::signal::{Signal, kill},
    unistd::{Pid, geteuid},
};
use proffer_os::listeners::{self, Listener};
use std::{
    collections::BTreeSet,
    ffi::OsStr,
    fs,
    os::unix::{ffi::OsStrExt, fs::MetadataExt},
    path::Path,
};

/// The HAProxy of an earlier run whose directory was erased, or replaced by a copy. Nobody can update it any more.
#[derive(Debug, Default)]
pub(crate) struct Abandoned(Vec<Pid>);

impl Abandoned {
    /// Finds the processes that run with this configuration file. Call it only while no HAProxy of this run does.
    pub(crate) fn find(config: &Path) -> Self {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).map(Pid::from_raw);
        Self(pids.filter(|pid| runs_with(*pid, config)).collect())
    }

    /// Tells these processes to close their ports and to finish their requests. Returns whether there were any.
    pub(crate) fn stop(&mut self, config: &Path) -> bool {
        // One may have ended since it was found, and another process may have its id.
        let pids: Vec<Pid> = self.0.drain(..).filter(|pid| runs_with(*pid, config)).collect();
        for pid in &pids {
            tracing::warn!(%pid, "stopping the HAProxy of an earlier run, whose directory is gone");
            let _ = kill(*pid, Signal::SIGUSR1);
        }
        !pids.is_empty()
    }
}

/// Whether a process has the arguments with which haproxy-gen starts HAProxy, as this user and in this network.
fn runs_with(pid: Pid, config: &Path) -> bool {
    let process = Path::new("/proc").join(pid.to_string());
    let Ok(arguments) = fs::read(process.join("cmdline")) else { return false };
    let words: Vec<&[u8]> = arguments.split(|byte| *byte == 0).collect();
    // After a move, a link may lead from the earlier path to this file.
    let is_config = |word: &[u8]| {
        let path = Path::new(OsStr::from_bytes(word));
        path == config || fs::canonicalize(path).is_ok_and(|target| target == config)
    };
    words.contains(&&b"-W"[..])
        && words.windows(2).any(|pair| pair[0] == b"-f" && is_config(pair[1]))
        && fs::metadata(&process).is_ok_and(|found| found.uid() == geteuid().as_raw())
        && fs::read_link(process.join("ns/net")).ok() == fs::read_link("/proc/thread-self/ns/net").ok()
}

/// The ports of a worker on which another process listens at the same address. Listeners at different addresses
/// share no connections, and the proxy for stable addresses relies on that.
///
/// The result is empty if the worker belongs to another user.
pub(crate) fn shared_ports(worker: u32) -> BTreeSet<u16> {
    let mut listeners = listeners::all();
    listeners.sort_by_key(|listener| listener.address);
    let at_same_address = listeners.chunk_by(|first, second| first.address == second.address);
    let groups: Vec<&[Listener]> = at_same_address.filter(|group| group.len() > 1).collect();
    // A worker may have very many connections, so its sockets are only listed if necessary.
    if groups.is_empty() {
        return BTreeSet::new();
    }
    let own = listeners::sockets_of(worker).unwrap_or_default();
    let is_own = |listener: &Listener| own.contains(&listener.inode);
    let shared = groups.into_iter().filter(|group| group.iter().any(is_own) && !group.iter().all(is_own));
    shared.map(|group| group[0].address.port()).collect()
}
