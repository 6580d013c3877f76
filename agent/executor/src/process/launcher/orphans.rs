//! Watches the tasks of an earlier launcher. They are not children of this one, so their exit status is lost.

use super::{
    pool::controllers::remove_everywhere,
    records::{Contents, Recorded},
    spawn::{TICKS_TOLERANCE, is_running},
    stop::Asked,
};
use crate::{
    cgroup::Hierarchy,
    host::procfs::{Parents, Stat},
};
use nix::{
    sys::signal::{Signal, kill, killpg},
    unistd::{Pid, getpgid},
};
use proffer_os::descendants::parent_of;
use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

/// How long the rest of a task's output is waited for. A process outside of the task may hold its pipes open.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Orphans {
    tasks: BTreeMap<String, Orphan>,
    hierarchy: Option<Hierarchy>,
    /// The directories of cgroups of all earlier launchers, as far as they are there.
    bases: Vec<PathBuf>,
}

#[derive(Debug)]
struct Orphan {
    pid: Pid,
    start_ticks: u64,
    cgroup: Option<PathBuf>,
    /// Its shim, which ends what is left of it.
    shim: Option<i32>,
    /// Whether it ran when it was taken over. If not, its number may be another's by now.
    ran: bool,
    /// Its fork server or shim, which copies its output and ends after that.
    copier: Pid,
    asked: Asked,
    ended: Option<Instant>,
}

impl Orphans {
    /// Takes over what an earlier launcher left, and ends what of it belongs to no task that is known to run.
    pub(crate) fn take_over(earlier: &Contents, hierarchy: Option<Hierarchy>) -> Self {
        let find = |name: &str| hierarchy.as_ref().map_or_else(|| name.into(), |hierarchy| hierarchy.earlier(name));
        let bases = earlier.cgroups().iter().map(|name| find(name)).collect();
        let mut orphans = Self { tasks: BTreeMap::new(), hierarchy, bases };
        orphans.remove_cgroups();
        for (task, recorded) in &earlier.tasks {
            if let Recorded::Started(started) = recorded {
                let pid = Pid::from_raw(started.pid);
                let start_ticks = started.start_ticks;
                let ran = is_running(started.pid, start_ticks);
                let shim = Some(started.guardian_pid).filter(|shim| *shim > 0);
                let copier = Pid::from_raw(shim.unwrap_or(started.nursery_pid));
                let orphan =
                    Orphan { pid, start_ticks, cgroup: None, shim, ran, copier, asked: Asked::Nobody, ended: None };
                orphans.tasks.insert(task.clone(), orphan);
            }
        }
        for name in orphans.cgroups() {
            let processes = orphans.processes(&name);
            let owner = orphans.tasks.values_mut().find(|orphan| orphan.ran && processes.contains(&orphan.pid));
            match owner {
                Some(orphan) => orphan.cgroup = Some(name),
                None => send(processes, Signal::SIGKILL),
            }
        }
        orphans
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    pub(crate) fn contains(&self, task: &str) -> bool {
        self.tasks.contains_key(task)
    }

    pub(crate) fn ask_main_programs(&mut self, task: &str, parents: &Parents) {
        let Some(orphan) = self.tasks.get(task).filter(|orphan| orphan.is_running()) else { return };
        let members: Vec<i32> = self.members(orphan, parents).into_iter().map(Pid::as_raw).collect();
        if let Some(orphan) = self.tasks.get_mut(task) {
            orphan.asked.ask_main_programs(orphan.pid, &members);
        }
    }

    pub(crate) fn signal(&mut self, task: &str, signal: Signal, parents: &Parents) {
        let Some(orphan) = self.tasks.get(task).filter(|orphan| !self.has_ended(orphan, parents)) else { return };
        self.signal_all(orphan, signal, parents);
        if let Some(orphan) = self.tasks.get_mut(task) {
            orphan.asked.on_signal(signal);
        }
    }

    /// Asks the rest of each task to end whose main programs have ended.
    pub(crate) fn ask_rest(&mut self) {
        let due = self.tasks.iter().filter(|(_, orphan)| orphan.asked.is_rest_due());
        let due: Vec<String> = due.map(|(task, _)| task.clone()).collect();
        let parents = Parents::default();
        for task in due {
            self.signal(&task, Signal::SIGTERM, &parents);
        }
    }

    /// A task ends with its first process. If it was asked to end, the others can use the grace period too.
    fn has_ended(&self, orphan: &Orphan, parents: &Parents) -> bool {
        !orphan.is_running() && (orphan.asked == Asked::Nobody || self.members(orphan, parents).is_empty())
    }

    /// The tasks that have ended since this was last asked. Nothing of them runs on.
    pub(crate) fn take_ended(&mut self) -> Vec<String> {
        let parents = Parents::default();
        let ended = self.tasks.iter().filter(|(_, orphan)| self.has_ended(orphan, &parents));
        let ended: Vec<String> = ended.map(|(task, _)| task.clone()).collect();
        let mut over = Vec::new();
        for task in ended {
            let Some(mut orphan) = self.tasks.remove(&task) else { continue };
            self.signal_all(&orphan, Signal::SIGKILL, &parents);
            orphan.ran = false;
            if orphan.is_copying() && orphan.ended.get_or_insert_with(Instant::now).elapsed() < OUTPUT_TIMEOUT {
                self.tasks.insert(task, orphan);
            } else {
                send(orphan.cgroup.iter().flat_map(|name| self.processes(name)), Signal::SIGKILL);
                over.push(task);
            }
        }
        self.remove_cgroups();
        over
    }

    fn signal_all(&self, orphan: &Orphan, signal: Signal, parents: &Parents) {
        // It ran a moment ago: numbers are given out anew only after all others.
        if orphan.ran {
            let _ = killpg(orphan.pid, signal);
        }
        signal_others(self.members(orphan, parents), orphan.pid, signal);
    }

    fn members(&self, orphan: &Orphan, parents: &Parents) -> Vec<Pid> {
        let cgroup = orphan.cgroup.iter().flat_map(|name| self.processes(name)).filter(|pid| *pid != orphan.copier);
        cgroup.chain(orphan.shim_descendants(parents)).collect()
    }

    /// The directories of earlier launchers that are there.
    pub(crate) fn bases(&self) -> Vec<String> {
        self.bases.iter().map(|base| base.to_string_lossy().into_owned()).collect()
    }

    /// The names of the cgroups of earlier launchers.
    fn cgroups(&self) -> Vec<PathBuf> {
        self.bases.iter().flat_map(|base| self.cgroups_in(base)).collect()
    }

    fn cgroups_in(&self, base: &Path) -> Vec<PathBuf> {
        self.hierarchy.as_ref().map(|hierarchy| hierarchy.cgroups_of(base)).unwrap_or_default()
    }

    fn processes(&self, name: &Path) -> Vec<Pid> {
        let Some(tree) = self.tree() else { return Vec::new() };
        let text = fs::read_to_string(tree.join(name).join("cgroup.procs")).unwrap_or_default();
        text.lines().filter_map(|line| line.parse().ok().map(Pid::from_raw)).collect()
    }

    fn tree(&self) -> Option<PathBuf> {
        self.hierarchy.as_ref()?.trees().into_iter().next()
    }

    /// Removes the cgroups that have become empty, and each base directory after its last.
    pub(crate) fn remove_cgroups(&mut self) {
        if self.hierarchy.is_none() {
            // They are for a launcher that can see them.
            return;
        }
        for name in self.cgroups() {
            // One that still has processes cannot be removed.
            self.remove(&name);
        }
        let bases = std::mem::take(&mut self.bases);
        let (held, empty): (Vec<_>, Vec<_>) = bases.into_iter().partition(|base| !self.cgroups_in(base).is_empty());
        empty.iter().for_each(|base| self.remove(base));
        self.bases = held;
    }

    fn remove(&self, name: &Path) {
        if let Some(hierarchy) = &self.hierarchy {
            remove_everywhere(hierarchy, name);
        }
    }
}

impl Orphan {
    fn is_running(&self) -> bool {
        is_running(self.pid.as_raw(), self.start_ticks)
    }

    fn is_copying(&self) -> bool {
        // Another process with this number would have started after the task.
        Stat::of(self.copier.as_raw())
            .is_some_and(|stat| !stat.ended && stat.start_ticks <= self.start_ticks + TICKS_TOLERANCE)
    }

    /// All its processes, if it has a shim. It is that one only as long as it is the parent of the first process.
    fn shim_descendants(&self, parents: &Parents) -> Vec<Pid> {
        let shim = self.shim.filter(|shim| parent_of(self.pid.as_raw()) == Some(*shim));
        shim.map(|shim| parents.descendants(shim)).unwrap_or_default().into_iter().map(Pid::from_raw).collect()
    }
}

/// Signals those of a cgroup that have left the group: its members have the signal already.
pub(crate) fn signal_others(cgroup: impl IntoIterator<Item = Pid>, group: Pid, signal: Signal) {
    send(cgroup.into_iter().filter(|pid| getpgid(Some(*pid)) != Ok(group)), signal);
}

pub(crate) fn send(pids: impl IntoIterator<Item = Pid>, signal: Signal) {
    for pid in pids {
        // One that has just ended needs none.
        let _ = kill(pid, signal);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        os::unix::process::{CommandExt, ExitStatusExt},
        process::{Child, Command},
    };

    fn pid(child: &Child) -> Pid {
        Pid::from_raw(i32::try_from(child.id()).unwrap())
    }

    #[test]
    fn who_is_in_the_group_is_not_signalled_again() {
        let start = || Command::new("sleep").arg("1000").process_group(0).spawn().unwrap();
        let mut member = start();
        let mut other = start();
        let group = pid(&member);
        signal_others([&member, &other].map(pid), group, Signal::SIGTERM);
        assert_eq!(other.wait().unwrap().signal(), Some(Signal::SIGTERM as i32));
        // Any earlier signal would be the one that ended it.
        kill(group, Signal::SIGKILL).unwrap();
        assert_eq!(member.wait().unwrap().signal(), Some(Signal::SIGKILL as i32));
    }
}
