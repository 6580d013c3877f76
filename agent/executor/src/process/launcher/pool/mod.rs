//! A pool of reusable cgroups, each with a fork server inside. Creating, entering and removing a cgroup costs two
//! milliseconds, mostly under a global kernel lock, which would slow short tasks down.

pub(crate) mod cgroup_files;
pub(crate) mod controllers;
pub(crate) mod meter;

use super::{
    fork_server::ForkServer,
    requests::{Placement, Start},
};
use crate::cgroup::{self, Hierarchy};
use cgroup_files::Counters;
use controllers::remove_everywhere;
use meter::Meter;
use nix::unistd::Pid;
use proffer_os::memory::OomKills;
use proffer_proto::storage::v1::DeviceNumber;
use std::{
    collections::BTreeSet,
    fs::{self, OpenOptions},
    io,
    path::PathBuf,
};

/// Idle cgroups kept ready. A burst may need more; the oldest are removed then.
const IDLE_MAX: usize = 64;

/// The most processes and threads of a task whose executor is of an earlier version, which does not say.
const EARLIER_PIDS_MAX: u32 = 4096;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Limits {
    cpus_milli: u64,
    /// 0: unlimited.
    cpu_limit_milli: u64,
    memory_bytes: u64,
    /// 0: unlimited.
    pids_max: u32,
    /// Empty: not pinned.
    cores: Vec<u32>,
    measured: bool,
    /// Devices that its processes must not open.
    denied: Vec<DeviceNumber>,
}

impl Limits {
    pub(crate) fn of(spec: &Placement) -> Self {
        Self {
            cpus_milli: spec.cpus_milli,
            cpu_limit_milli: spec.cpu_limit_milli,
            memory_bytes: spec.memory_bytes,
            pids_max: spec.pids_max.unwrap_or(EARLIER_PIDS_MAX),
            cores: spec.cores.clone(),
            measured: spec.measured,
            denied: spec.devices.as_ref().map(|devices| devices.denied.clone()).unwrap_or_default(),
        }
    }

    /// Whether one cgroup can serve both. A fork server enters its trees only once.
    fn needs_same_controllers(&self, other: &Self) -> bool {
        self.cores.is_empty() == other.cores.is_empty()
            && self.measured == other.measured
            && self.denied == other.denied
    }
}

#[derive(Debug)]
pub(crate) struct Pool {
    hierarchy: Hierarchy,
    /// The start of the names of its cgroups.
    prefix: String,
    made: u64,
    idle: Vec<Slot>,
    dying: Vec<Slot>,
}

#[derive(Debug)]
pub(crate) struct Slot {
    name: PathBuf,
    limits: Limits,
    /// The directory of its cpuset, if its tasks are pinned and the controller is available.
    cpuset: Option<PathBuf>,
    /// Present if its tasks report their usage.
    pub(crate) meter: Option<Meter>,
    /// Whether it was just seen to have no kills for lack of memory. It is not reused after one, so its counters start at 0.
    is_clean: bool,
    is_restricted: bool,
    counters: Counters,
    /// Lives in the cgroup and starts its processes there.
    pub(crate) fork_server: ForkServer,
}

impl Slot {
    /// Saves descriptors. The counters are opened again when the task ends.
    pub(crate) fn close_counters(&mut self) {
        self.counters.close();
        self.meter.iter_mut().for_each(Meter::close_counters);
    }

    /// Asks for a process, whose variables count only the GPUs that it can open here.
    pub(crate) fn ask(&mut self, start: &Start) -> io::Result<()> {
        if self.is_restricted {
            self.fork_server.ask(&start.restricted())
        } else {
            self.fork_server.ask(&start.encoded)
        }
    }
}

impl Pool {
    pub(crate) const fn new(hierarchy: Hierarchy, prefix: String) -> Self {
        Self { hierarchy, prefix, made: 0, idle: Vec::new(), dying: Vec::new() }
    }

    pub(crate) fn take(&mut self, limits: &Limits) -> io::Result<Slot> {
        self.collect_dead();
        let same = self.idle.iter().rposition(|slot| slot.limits == *limits);
        let similar = || self.idle.iter().rposition(|slot| slot.limits.needs_same_controllers(limits));
        let Some(index) = same.or_else(similar) else { return self.take_fresh(limits) };
        let mut slot = self.idle.remove(index);
        if slot.limits != *limits
            && let Err(error) = self.limit(&mut slot, limits)
        {
            // What an earlier task left in memory may not fit into the new limit.
            self.remove(slot);
            tracing::debug!(%error, "cannot reuse a cgroup");
            return self.take_fresh(limits);
        }
        Ok(slot)
    }

    /// A cgroup with these limits that nobody used before.
    pub(crate) fn take_fresh(&mut self, limits: &Limits) -> io::Result<Slot> {
        let mut slot = self.make(limits)?;
        self.limit(&mut slot, limits)?;
        Ok(slot)
    }

    fn make(&mut self, limits: &Limits) -> io::Result<Slot> {
        self.made += 1;
        let name = PathBuf::from(format!("{}-{}", self.prefix, self.made));
        let mut directories: BTreeSet<_> = self.hierarchy.trees().iter().map(|tree| tree.join(&name)).collect();
        directories.iter().try_for_each(fs::create_dir_all)?;
        let available = |made: io::Result<PathBuf>| {
            made.inspect_err(|error| tracing::debug!(%error, "cpuset or cpuacct is not available")).ok()
        };
        let is_pinned = !limits.cores.is_empty();
        let cpuset =
            is_pinned.then(|| controllers::make_cpuset(&self.hierarchy, &name, &limits.cores)).and_then(available);
        let account = limits.measured.then(|| controllers::make_cpuacct(&self.hierarchy, &name)).and_then(available);
        let denied = (!limits.denied.is_empty()).then(|| self.hierarchy.deny_devices(&name, &limits.denied));
        let devices =
            denied.and_then(|made| made.inspect_err(|error| tracing::warn!(%error, "a task can open all GPUs")).ok());
        directories.extend(cpuset.iter().chain(&account).chain(&devices).cloned());
        let procs_files = directories.iter().map(|path| OpenOptions::new().write(true).open(path.join("cgroup.procs")));
        let fork_server = ForkServer::start(&procs_files.collect::<io::Result<Vec<_>>>()?)?;
        let meter = limits.measured.then(|| Meter::new(&self.hierarchy, &name, account));
        Ok(Slot {
            counters: Counters::new(&self.hierarchy, &name),
            name,
            limits: limits.clone(),
            cpuset,
            meter,
            is_clean: false,
            is_restricted: devices.is_some(),
            fork_server,
        })
    }

    fn limit(&self, slot: &mut Slot, limits: &Limits) -> io::Result<()> {
        let Limits { cpus_milli, memory_bytes, pids_max, .. } = *limits;
        self.hierarchy.set_limits(&slot.name, cgroup::Limits { cpus_milli, memory_bytes, pids_max })?;
        if limits.cpu_limit_milli > 0 || slot.limits.cpu_limit_milli > 0 {
            self.hierarchy.set_cpu_limit(&slot.name, limits.cpu_limit_milli)?;
        }
        if let Some(cpuset) = slot.cpuset.as_ref().filter(|_| slot.limits.cores != limits.cores) {
            controllers::set_cores(cpuset, &limits.cores)?;
        }
        slot.limits.clone_from(limits);
        Ok(())
    }

    /// The processes of the slot's task that were killed for lack of memory.
    pub(crate) fn oom_kills(&self, slot: &mut Slot) -> OomKills {
        slot.is_clean = !slot.counters.has_oom_kills();
        if slot.is_clean { OomKills::default() } else { self.hierarchy.oom_kills(&slot.name) }
    }

    pub(crate) fn sample(&self, slot: &mut Slot) {
        if let Some(meter) = &mut slot.meter
            && let Some((used, mapped)) = self.hierarchy.memory_bytes(&slot.name)
        {
            meter.note_memory(used, mapped);
        }
    }

    /// The processes in the slot besides its fork server, whose end is noticed.
    pub(crate) fn processes(&self, slot: &mut Slot) -> Vec<i32> {
        if slot.fork_server.is_alive() && slot.counters.has_one_process() {
            return Vec::new();
        }
        let Some(tree) = self.hierarchy.trees().first().map(|tree| tree.join(&slot.name)) else { return Vec::new() };
        let mut processes = cgroup_files::processes(&tree);
        match processes.iter().position(|pid| slot.fork_server.is(Pid::from_raw(*pid))) {
            Some(own) => drop(processes.swap_remove(own)),
            None => slot.fork_server.on_gone(),
        }
        processes
    }

    /// Takes a slot back: one that is empty at once, another when its last process is gone.
    pub(crate) fn give_back(&mut self, mut slot: Slot, empty: bool) {
        if !empty {
            slot.meter.iter_mut().for_each(Meter::on_leftover_processes);
            slot.is_clean = false;
            slot.close_counters();
            self.dying.push(slot);
        } else if self.is_reusable(&mut slot) {
            self.idle.push(slot);
            if self.idle.len() > IDLE_MAX {
                let oldest = self.idle.remove(0);
                self.remove(oldest);
            }
        } else {
            self.remove(slot);
        }
    }

    /// Whether the next task will notice nothing of the last one.
    fn is_reusable(&self, slot: &mut Slot) -> bool {
        if !std::mem::take(&mut slot.is_clean) && slot.counters.has_oom_kills() {
            return false;
        }
        // A peak can only be reset if little memory is in use, and then files need not be asked for.
        let is_clean = match &mut slot.meter {
            Some(meter) if meter.has_peak() => meter.reset(),
            meter => !slot.counters.holds_files(&self.hierarchy, &slot.name) && meter.as_mut().is_none_or(Meter::reset),
        };
        slot.fork_server.is_alive() && is_clean
    }

    /// Whether this ended child was the fork server of a slot that no task has. An idle one is not used again.
    pub(crate) fn was_fork_server(&mut self, pid: Pid) -> bool {
        if let Some(slot) = self.dying.iter_mut().find(|slot| slot.fork_server.is(pid)) {
            slot.fork_server.on_reaped();
            return true;
        }
        let Some(index) = self.idle.iter().position(|slot| slot.fork_server.is(pid)) else { return false };
        let mut slot = self.idle.remove(index);
        slot.fork_server.on_reaped();
        self.remove(slot);
        true
    }

    fn collect_dead(&mut self) {
        for mut slot in std::mem::take(&mut self.dying) {
            let empty = self.processes(&mut slot).is_empty();
            self.give_back(slot, empty);
        }
    }

    fn remove(&self, slot: Slot) {
        let Slot { name, fork_server, .. } = slot;
        fork_server.end();
        remove_everywhere(&self.hierarchy, &name);
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.collect_dead();
        for slot in std::mem::take(&mut self.idle) {
            self.remove(slot);
        }
    }
}
