//! The CPU time and peak memory of each task in a cgroup that is reused.
//!
//! The kernel's peak includes the file cache, so it is only an upper bound. The peak without cache comes from samples, and
//! from the largest process for what the samples miss.

use super::cgroup_files::{Counter, USUAL_BYTES, number};
use crate::cgroup::Hierarchy;
use proffer_proto::storage::v1::ProcessExited;
use std::{
    fs::File,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

#[derive(Debug)]
pub(crate) struct Meter {
    /// What counts CPU time, if anything.
    account: Option<Account>,
    /// The CPU time of earlier tasks.
    before: CpuTime,
    /// The CPU time at the last measurement, until the reset after it.
    measured: Option<CpuTime>,
    /// Stays open, because version 2 resets the peak per descriptor. Version 2 has none before Linux 5.19.
    peak: Option<File>,
    /// The largest samples of the memory without cache, and of mapped files.
    used_bytes_max: u64,
    mapped_bytes_max: u64,
}

#[derive(Debug)]
enum Account {
    V1 { usage: Counter, stat: Counter },
    V2 { stat: Counter },
}

/// The total is exact. The kernel only samples the two modes, so only their ratio is used.
#[derive(Debug, Default)]
struct CpuTime {
    total_micros: u64,
    user: u64,
    system: u64,
}

impl Meter {
    pub(crate) fn new(hierarchy: &Hierarchy, name: &Path, account: Option<PathBuf>) -> Self {
        let is_unified = matches!(hierarchy, Hierarchy::V2 { .. });
        let file = if is_unified { "memory.peak" } else { "memory.max_usage_in_bytes" };
        let peak = hierarchy.base("memory").join(name).join(file);
        let peak = File::options().read(true).write(true).open(&peak).or_else(|_| File::open(&peak)).ok();
        let account = account.map(|directory| {
            let counter = |file| Counter::new(directory.join(file));
            if is_unified {
                Account::V2 { stat: counter("cpu.stat") }
            } else {
                Account::V1 { usage: counter("cpuacct.usage"), stat: counter("cpuacct.stat") }
            }
        });
        Self { account, before: CpuTime::default(), measured: None, peak, used_bytes_max: 0, mapped_bytes_max: 0 }
    }

    /// Prepares for the next task. Returns false if earlier tasks would distort its peak: they left cached files, or the
    /// kernel cannot reset the peak (version 2 before Linux 6.12).
    pub(crate) fn reset(&mut self) -> bool {
        self.before = self.measured.take().or_else(|| self.cpu_time()).unwrap_or_default();
        self.used_bytes_max = 0;
        self.mapped_bytes_max = 0;
        if let Some(peak) = &self.peak {
            let _ = peak.write_at(b"0", 0);
        }
        self.peak_bytes().is_none_or(|bytes| bytes <= USUAL_BYTES)
    }

    pub(crate) const fn has_peak(&self) -> bool {
        self.peak.is_some()
    }

    /// Processes are left in the cgroup, so its CPU time will still grow.
    pub(crate) const fn on_leftover_processes(&mut self) {
        self.measured = None;
    }

    pub(crate) fn note_memory(&mut self, used_bytes: u64, mapped_bytes: u64) {
        self.used_bytes_max = self.used_bytes_max.max(used_bytes);
        self.mapped_bytes_max = self.mapped_bytes_max.max(mapped_bytes);
    }

    /// Replaces the figures of `wait4` with those that the cgroup has. `was_full`: the kernel killed a process at the
    /// limit, which it only does after it has dropped the cache.
    pub(crate) fn measure(&mut self, ended: &mut ProcessExited, was_full: bool) {
        self.measured = self.cpu_time();
        if let Some(now) = &self.measured {
            (ended.user_ms, ended.system_ms) = now.millis_since(&self.before);
        }
        let largest_process = (ended.resident_kib_max * 1024).saturating_sub(self.mapped_bytes_max);
        let seen = self.used_bytes_max.max(largest_process);
        let bytes = self.peak_bytes().map_or(seen, |peak| if was_full { peak } else { peak.min(seen) });
        ended.resident_kib_max = bytes / 1024;
    }

    pub(crate) fn close_counters(&mut self) {
        match &mut self.account {
            Some(Account::V1 { usage, stat }) => [usage, stat].into_iter().for_each(Counter::close),
            Some(Account::V2 { stat }) => stat.close(),
            None => {}
        }
    }

    fn cpu_time(&mut self) -> Option<CpuTime> {
        match self.account.as_mut()? {
            Account::V1 { usage, stat } => {
                let nanos = usage.value()?;
                let stat = stat.read();
                let [user, system] = ["user ", "system "].map(|name| number(&stat, name));
                Some(CpuTime { total_micros: nanos / 1000, user, system })
            }
            Account::V2 { stat } => {
                let stat = stat.read();
                let [total_micros, user, system] =
                    ["usage_usec ", "user_usec ", "system_usec "].map(|name| number(&stat, name));
                (!stat.is_empty()).then_some(CpuTime { total_micros, user, system })
            }
        }
    }

    fn peak_bytes(&self) -> Option<u64> {
        let mut bytes = [0_u8; 32];
        let count = self.peak.as_ref()?.read_at(&mut bytes, 0).ok()?;
        std::str::from_utf8(&bytes[..count]).ok()?.trim().parse().ok()
    }
}

impl CpuTime {
    /// The milliseconds in user mode and in the kernel.
    fn millis_since(&self, before: &Self) -> (u64, u64) {
        let total = self.total_micros.saturating_sub(before.total_micros) / 1000;
        let user = u128::from(self.user.saturating_sub(before.user));
        let system = u128::from(self.system.saturating_sub(before.system));
        let in_kernel = u64::try_from(u128::from(total) * system / (user + system).max(1)).unwrap_or(total);
        (total - in_kernel, in_kernel)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn version_2_counts_since_the_reset_and_may_lack_a_peak() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let new = || {
            Meter::new(
                &Hierarchy::V2 { root: root.into(), controllers: vec!["memory"] },
                Path::new(""),
                Some(root.into()),
            )
        };
        let mut meter = new();
        fs::write(root.join("cpu.stat"), "usage_usec 9000\nuser_usec 1000\nsystem_usec 8000\n").unwrap();
        assert!(meter.reset());
        fs::write(root.join("cpu.stat"), "usage_usec 49000\nuser_usec 31000\nsystem_usec 18000\n").unwrap();
        let mut ended = ProcessExited { resident_kib_max: 7, ..ProcessExited::default() };
        meter.measure(&mut ended, false);
        assert_eq!((ended.user_ms, ended.system_ms, ended.resident_kib_max), (30, 10, 7));
        fs::write(root.join("memory.peak"), "8192\n").unwrap();
        new().measure(&mut ended, true);
        assert_eq!(ended.resident_kib_max, 8);
    }

    #[test]
    fn the_peak_leaves_out_cached_and_mapped_files() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("memory.peak"), (500 << 10).to_string()).unwrap();
        let hierarchy = Hierarchy::V2 { root: root.path().into(), controllers: vec!["memory"] };
        let peak = |resident_kib_max, used_kib: u64, mapped_kib: u64| {
            let mut meter = Meter::new(&hierarchy, Path::new(""), None);
            let mut ended = ProcessExited { resident_kib_max, ..ProcessExited::default() };
            meter.note_memory(used_kib << 10, mapped_kib << 10);
            meter.measure(&mut ended, false);
            ended.resident_kib_max
        };
        assert_eq!([peak(20, 80, 0), peak(90, 5, 0), peak(310, 5, 300), peak(900, 5, 0)], [80, 90, 10, 500]);
    }
}
