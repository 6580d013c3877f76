//! Reads processes and the boot id from `/proc`, and kills processes by an environment variable.

use nix::{
    fcntl::OFlag,
    sys::{
        signal::{Signal, kill},
        stat::Mode,
    },
    time::{ClockId, clock_gettime},
    unistd::Pid,
};
use proffer_os::descendants::parent_of;
use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    fs,
};

/// Looks at all processes when some are to be ended: one may start another between a look and its end.
const POLLS_MAX: usize = 8;

/// What is known of a process. Numbers are used again, so that only both together say which one it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stat {
    /// When it started, in hundredths of a second since the machine did.
    pub start_ticks: u64,
    /// Whether it has ended, and its parent has not asked how yet.
    pub ended: bool,
}

impl Stat {
    /// The process that has this number now.
    #[must_use]
    pub fn of(pid: i32) -> Option<Self> {
        Self::parse(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
    }

    /// The calling process. It only makes system calls, and may be called between fork and exec.
    #[must_use]
    pub fn own() -> Option<Self> {
        let file = nix::fcntl::open(c"/proc/self/stat", OFlag::O_RDONLY | OFlag::O_CLOEXEC, Mode::empty()).ok()?;
        let mut stat = [0_u8; 1024];
        let length = nix::unistd::read(&file, &mut stat).ok()?;
        Self::parse(std::str::from_utf8(&stat[..length]).ok()?)
    }

    fn parse(stat: &str) -> Option<Self> {
        // The name may contain anything, so fields are counted from its closing parenthesis: state first, start 20th.
        let mut fields = stat.rsplit_once(')')?.1.split_ascii_whitespace();
        let ended = matches!(fields.next()?, "Z" | "X");
        Some(Self { ended, start_ticks: fields.nth(18)?.parse().ok()? })
    }
}

/// How long the machine runs, in hundredths of a second.
pub(crate) fn boot_ticks() -> u64 {
    let now = clock_gettime(ClockId::CLOCK_BOOTTIME);
    now.map_or(0, |now| {
        u64::try_from(now.tv_sec()).unwrap_or(0) * 100 + u64::try_from(now.tv_nsec()).unwrap_or(0) / 10_000_000
    })
}

/// Another one each time that the machine is started.
#[must_use]
pub fn boot_id() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}

/// Kills all processes that were started with this variable, in whichever session they are now; says how many.
pub fn kill_all_with(name: &str, value: &str) -> usize {
    let variable = format!("{name}={value}");
    let marked = format!("{}\n", process_name_for(name, value));
    // The name is read first, because exec replaces it with the variable.
    let matches = |pid: i32| {
        std::fs::read(format!("/proc/{pid}/comm")).is_ok_and(|found| found == marked.as_bytes())
            || has(pid, variable.as_bytes())
    };
    let mut killed = BTreeSet::new();
    for _ in 0..POLLS_MAX {
        let found: Vec<i32> = pids().filter(|pid| !killed.contains(pid) && matches(*pid)).collect();
        if found.is_empty() {
            break;
        }
        killed.extend(found.into_iter().filter(|pid| kill(Pid::from_raw(*pid), Signal::SIGKILL).is_ok()));
    }
    killed.len()
}

/// The name by which [`kill_all_with`] finds a process that cannot have the variable in its environment yet.
pub(crate) fn process_name_for(name: &str, value: &str) -> String {
    // FNV-1a, which is the same in every release. A name has at most 15 bytes.
    let add = |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
    let hash = name.bytes().chain(value.bytes()).fold(0xcbf2_9ce4_8422_2325, add);
    format!("job-{:011x}", hash & ((1 << 44) - 1))
}

/// The parents of all processes, as they were when this was first asked. Looking at all processes takes a while, so those
/// who ask about many share one look.
#[derive(Debug, Default)]
pub(crate) struct Parents(OnceCell<BTreeMap<i32, i32>>);

impl Parents {
    /// All processes that came of this one and were still below it.
    pub(crate) fn descendants(&self, ancestor: i32) -> Vec<i32> {
        let parents = self.0.get_or_init(|| pids().filter_map(|pid| Some((pid, parent_of(pid)?))).collect());
        let is_below = |pid: &i32| {
            let above = std::iter::successors(parents.get(pid).copied(), |pid| parents.get(pid).copied());
            // Numbers that were used again while they were read could lead in a circle.
            above.take(parents.len()).any(|pid| pid == ancestor)
        };
        parents.keys().copied().filter(is_below).collect()
    }
}

pub(crate) fn pids() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn has(pid: i32, variable: &[u8]) -> bool {
    let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
    environment.split(|byte| *byte == 0).any(|found| found == variable)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        os::unix::process::{CommandExt, ExitStatusExt},
        process::Command,
    };

    #[test]
    fn processes_are_found_by_what_they_were_started_with() {
        let value = std::process::id().to_string();
        let start = |value: &str| {
            Command::new("sleep").arg("1000").env("PROFFER_TEST_KILL", value).process_group(0).spawn().unwrap()
        };
        let mut one = start(&value);
        let mut another = start(&value);
        let mut other = start("else");
        // `spawn` returns before the kernel has set up the environment.
        let variable = format!("PROFFER_TEST_KILL={value}");
        let is_set = |child: &std::process::Child| has(child.id().cast_signed(), variable.as_bytes());
        harness::wait::block_until("both have the variable", || is_set(&one) && is_set(&another));
        assert_eq!(kill_all_with("PROFFER_TEST_KILL", &value), 2);
        assert_eq!([one.wait().unwrap(), another.wait().unwrap()].map(|status| status.signal()), [Some(9); 2]);
        assert!(other.try_wait().unwrap().is_none(), "it has another value");
        other.kill().unwrap();
        other.wait().unwrap();
        assert_eq!(kill_all_with("PROFFER_TEST_KILL", &value), 0);
    }

    #[test]
    fn many_questions_about_descendants_share_one_look() {
        let mut child = Command::new("sleep").arg("1000").spawn().unwrap();
        let own = std::process::id().cast_signed();
        let pid = child.id().cast_signed();
        let parents = Parents::default();
        assert!(parents.descendants(own).contains(&pid));
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(parents.descendants(own).contains(&pid), "as it was");
        assert!(!Parents::default().descendants(own).contains(&pid));
    }

    #[test]
    fn a_process_that_nobody_waited_for_has_ended() {
        let mut child = Command::new("true").spawn().unwrap();
        let pid = i32::try_from(child.id()).unwrap();
        nix::sys::wait::waitid(
            nix::sys::wait::Id::Pid(Pid::from_raw(pid)),
            nix::sys::wait::WaitPidFlag::WEXITED | nix::sys::wait::WaitPidFlag::WNOWAIT,
        )
        .unwrap();
        assert!(Stat::of(pid).unwrap().ended);
        child.wait().unwrap();
    }

    #[test]
    fn a_process_without_the_variable_is_found_by_its_name() {
        let value = std::process::id().to_string();
        let line = format!("printf {} > /proc/$$/comm; echo; read line", process_name_for("NAMED", &value));
        let mut shell = std::process::Command::new("/bin/sh");
        shell.args(["-c", &line]).stdin(std::process::Stdio::piped()).stdout(std::process::Stdio::piped());
        let mut child = shell.spawn().unwrap();
        std::io::Read::read_exact(child.stdout.as_mut().unwrap(), &mut [0]).unwrap();
        let killed = kill_all_with("NAMED", &value);
        child.wait().unwrap();
        assert_eq!(killed, 1);
    }
}
