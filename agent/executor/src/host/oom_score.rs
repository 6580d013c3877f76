//! Makes the kernel kill tasks that exceed their requested memory first, when the machine has none left.

use proto_types::{ResourceName, TaskInfo};

/// Above the score of any other task, which is up to 200.
const LOWEST: u32 = 500;
const HIGHEST: u32 = 1000;

/// The `oom_score_adj` that a task starts with. None: its request is its limit, so it keeps the usual one.
#[must_use]
pub fn of(task: &TaskInfo) -> Option<u32> {
    task.may_exceed_memory().then(|| {
        let machine_bytes = nix::sys::sysinfo::sysinfo().map_or(0, |machine| machine.ram_total());
        score(task.resources.scalar(&ResourceName::Mem).milli(), machine_bytes >> 20)
    })
}

/// The kernel adds the score to a process's share of the machine, in thousandths. Subtracting the requested share
/// makes it choose the process that is furthest above the request.
fn score(requested_milli: u64, machine_mib: u64) -> u32 {
    let share = requested_milli.checked_div(machine_mib).unwrap_or(0);
    HIGHEST.saturating_sub(u32::try_from(share).unwrap_or(HIGHEST)).max(LOWEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_larger_request_protects_a_task() {
        assert_eq!([0, 1024, 4096, 1 << 40].map(|mib| score(mib * 1000, 8192)), [1000, 875, 500, 500]);
        assert_eq!(score(64_000, 0), 1000);
    }
}
