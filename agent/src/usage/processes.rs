//! The usage of processes, from `/proc`.

use super::meter::Sample;
use proffer_os::memory::process_bytes;
use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    fs,
    time::Duration,
};

/// The unit of CPU times in `/proc`. It is the same on all of Linux's common architectures.
pub(super) const TICK_MS: u64 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Stat {
    parent: u32,
    session: u32,
    own_ticks: u64,
    /// Of the children that have ended.
    children_ticks: u64,
    threads: u64,
}

impl Stat {
    fn of(pid: u32) -> Option<Self> {
        Self::parse(&String::from_utf8_lossy(&fs::read(format!("/proc/{pid}/stat")).ok()?))
    }

    fn parse(text: &str) -> Option<Self> {
        // The name may contain anything, so fields are counted from its closing parenthesis.
        let fields: Vec<&str> = text.rsplit_once(')')?.1.split_ascii_whitespace().take(18).collect();
        let number = |index: usize| fields.get(index)?.parse::<u64>().ok();
        Some(Self {
            parent: number(1)?.try_into().ok()?,
            session: number(3)?.try_into().ok()?,
            own_ticks: number(11)? + number(12)?,
            children_ticks: number(13)? + number(14)?,
            threads: number(17)?,
        })
    }
}

/// The children and session members of all processes. The first question reads them, and later ones share the answer.
#[derive(Debug, Default)]
pub(super) struct ProcessTrees(OnceCell<BTreeMap<u32, Vec<u32>>>);

impl ProcessTrees {
    /// A process, its session if it leads one, and their descendants.
    pub(super) fn members(&self, first: u32) -> BTreeSet<u32> {
        let children = self.0.get_or_init(children);
        let mut found = BTreeSet::new();
        let mut waiting = vec![first];
        while let Some(pid) = waiting.pop() {
            if found.insert(pid) {
                waiting.extend(children.get(&pid).into_iter().flatten());
            }
        }
        found
    }

    /// The usage of these members.
    pub(super) fn sample(&self, first: u32) -> Option<Sample> {
        let found = self.members(first);
        let memory_bytes = Some(found.iter().filter_map(|pid| process_bytes(*pid)).sum());
        sum(found).map(|sample| Sample { memory_bytes, ..sample })
    }
}

pub(super) fn parent(pid: u32) -> Option<u32> {
    Stat::of(pid).map(|stat| stat.parent)
}

fn children() -> BTreeMap<u32, Vec<u32>> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let mut children: BTreeMap<u32, Vec<u32>> = BTreeMap::new();
    for (pid, stat) in pids.filter_map(|pid| Some((pid, Stat::of(pid)?))) {
        children.entry(stat.parent).or_default().push(pid);
        children.entry(stat.session).or_default().push(pid);
    }
    children
}

/// The threads and CPU time of these processes, with that of their ended children. None if none of them exists.
pub(super) fn sum(pids: impl IntoIterator<Item = u32>) -> Option<Sample> {
    let amounts =
        pids.into_iter().filter_map(Stat::of).map(|stat| (stat.own_ticks + stat.children_ticks, stat.threads));
    amounts.reduce(|sum, one| (sum.0 + one.0, sum.1 + one.1)).map(sample)
}

/// The usage of one process without its children.
pub(super) fn single(pid: u32) -> Option<Sample> {
    let stat = Stat::of(pid)?;
    Some(Sample { memory_bytes: process_bytes(pid), ..sample((stat.own_ticks, stat.threads)) })
}

fn sample((ticks, threads): (u64, u64)) -> Sample {
    Sample { cpu: Some(Duration::from_millis(ticks * TICK_MS)), threads: Some(threads), ..Sample::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead, BufReader},
        process::{Command, Stdio},
    };

    #[test]
    fn a_name_does_not_shift_the_fields() {
        let text = "42 (a) S 9 (b) R 7 42 40 0 -1 4194304 85 0 0 0 100 20 3 4 20 0 5 0 2291 5742592 224 1844674407";
        let stat = Stat { parent: 7, session: 40, own_ticks: 120, children_ticks: 7, threads: 5 };
        assert_eq!(Stat::parse(text), Some(stat));
        assert_eq!(Stat::parse("42 (a) S 9"), None);
    }

    #[test]
    fn shared_pages_count_once() {
        // Each subshell shares the 20 MB of the variable.
        let line = "a=$(head -c 20000000 /dev/zero | tr '\\0' x); exec 3<&0; \
            for n in 1 2 3 4 5 6 7; do read end <&3 & done; echo; wait";
        let mut shell =
            Command::new("sh").args(["-c", line]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        BufReader::new(shell.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
        let sample = ProcessTrees::default().sample(shell.id()).unwrap();
        shell.wait().unwrap();
        assert!((19_000_000..130_000_000).contains(&sample.memory_bytes.unwrap()), "{sample:?}");
    }

    #[test]
    fn a_process_tree_includes_children() {
        let mut command = Command::new("sh");
        command.args(["-c", "exec 3<&0; cat <&3 & cat <&3 & echo; wait"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut shell = command.spawn().unwrap();
        BufReader::new(shell.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
        let threads = [ProcessTrees::default().sample(shell.id()), single(shell.id())].map(|sample| sample?.threads);
        // This closes their input, so they all end.
        shell.wait().unwrap();
        assert_eq!(threads, [Some(3), Some(1)]);
        assert_eq!(ProcessTrees::default().sample(shell.id()), None);
    }
}
