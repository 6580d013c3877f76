//! The largest pilots that the nodes of a partition allow.

use batch_api::{listing::Amounts, pilots::PILOTS_MAX};
use std::{cmp::Reverse, collections::BTreeMap};

/// The columns of `sinfo` that [`of_nodes`] reads.
pub(super) const SINFO_FORMAT: &str = "%P|%c|%m|%G";

/// The MiB that a pilot requests for its agent, in addition to those for jobs.
pub(super) const AGENT_MEM: u64 = 128;

/// Sites often keep a part of a node's memory for the system, and `sinfo` does not show it.
const MEM_PERCENT: u64 = 95;

/// The memory that a node is assumed to have if Slurm does not know it.
pub(super) const ASSUMED_MEM_PER_CPU: u64 = 1024;

/// Whether Slurm knows the memory of any node. Without `RealMemory`, it counts 1 MiB and refuses requests for more.
pub(super) fn has_memory(sinfo: &str, only_default_partition: bool) -> bool {
    nodes(sinfo, only_default_partition).any(|node| node.mem > 1)
}

fn nodes(sinfo: &str, only_default_partition: bool) -> impl Iterator<Item = Amounts> {
    sinfo.lines().filter_map(move |line| {
        let fields: Vec<&str> = line.split('|').map(str::trim).collect();
        let [partition, cpus, mem, gres] = fields[..] else { return None };
        let [cpus, mem] = [cpus, mem].map(|text| text.parse::<u32>().ok().map(u64::from));
        (partition.ends_with('*') || !only_default_partition).then_some(Amounts {
            cpus: cpus?,
            mem: mem?,
            gpus: gpus(gres),
        })
    })
}

/// The distinct sizes, each cut to `most`. Nodes without GPUs come first, and then the more common ones.
pub(super) fn of_nodes(sinfo: &str, only_default_partition: bool, most: Amounts) -> Vec<Amounts> {
    let mut counts: BTreeMap<(u64, u64, u64), usize> = BTreeMap::new();
    let has_memory = has_memory(sinfo, only_default_partition);
    for node in nodes(sinfo, only_default_partition) {
        let cpus = most.cpus.min(node.cpus);
        let mem = match most.mem {
            limit if has_memory => limit.min((node.mem * MEM_PERCENT / 100).saturating_sub(AGENT_MEM)),
            u64::MAX => cpus * ASSUMED_MEM_PER_CPU,
            given => given,
        };
        *counts.entry((cpus, mem, most.gpus.min(node.gpus))).or_default() += 1;
    }
    let mut sizes: Vec<_> = counts.into_iter().collect();
    sizes.sort_by_key(|((_, _, gpus), count)| (*gpus > 0, Reverse(*count)));
    sizes.into_iter().take(PILOTS_MAX).map(|((cpus, mem, gpus), _)| Amounts { cpus, mem, gpus }).collect()
}

/// The number of GPUs in a list such as `gpu:a100:2(S:0,1),mps:200`.
fn gpus(gres: &str) -> u64 {
    let count = |entry: &str| entry.strip_prefix("gpu:")?.split('(').next()?.rsplit(':').next()?.parse::<u32>().ok();
    gres.split(',').filter_map(count).map(u64::from).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANY: Amounts = Amounts { cpus: u64::MAX, mem: u64::MAX, gpus: u64::MAX };
    const SINFO: &str = "gpu|32|100000|gpu:a100:2(S:0,1),gpu:1,mps:200\r\n\nmain*|4|1000|(null)\n\
                         main*|8|2000|(null)\nmain*|8|2000|(null)\n";

    fn sizes(only_default: bool, most: Amounts) -> Vec<[u64; 3]> {
        of_nodes(SINFO, only_default, most).iter().map(|size| [size.cpus, size.mem, size.gpus]).collect()
    }

    #[test]
    fn common_nodes_come_first_and_those_with_gpus_last() {
        assert_eq!(sizes(false, ANY), [[8, 1772, 0], [4, 822, 0], [32, 94_872, 3]]);
        assert_eq!(sizes(true, ANY), [[8, 1772, 0], [4, 822, 0]]);
        assert_eq!(sizes(false, Amounts { cpus: 2, mem: 500, gpus: 0 }), [[2, 500, 0]]);
    }

    #[test]
    fn nodes_without_real_memory_get_the_given_or_an_assumed_amount() {
        let sinfo = "main*|8|1|(null)\nother|8|9000|(null)\n";
        assert_eq!([has_memory(sinfo, true), has_memory(sinfo, false)], [false, true]);
        let limits = [ANY, Amounts { cpus: 2, ..ANY }, Amounts { mem: 50_000, ..ANY }];
        assert_eq!(limits.map(|most| of_nodes(sinfo, true, most)[0].mem), [8192, 2048, 50_000]);
    }

    #[test]
    fn damaged_lines_never_exceed_the_limits() {
        let most = Amounts { cpus: 16, mem: 5000, gpus: 2 };
        for (at, inserted) in (0..SINFO.len()).flat_map(|at| ["|", "9999999", ":", "(", "é", "\n"].map(|one| (at, one)))
        {
            for size in of_nodes(&[&SINFO[..at], inserted, &SINFO[at..]].concat(), false, most) {
                assert!(size.cpus <= most.cpus && size.mem <= most.mem && size.gpus <= most.gpus);
            }
        }
    }
}
