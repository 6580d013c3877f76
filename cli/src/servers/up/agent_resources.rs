//! Divides this machine's resources among the agents.

use anyhow::{Context, Result};
use proffer_framework::{ResourceName, Resources};
use std::{ops::RangeInclusive, path::Path};

/// The least that an agent gets, in thousandths of a processor and in MiB: what a job needs that says nothing about it.
const LEAST: (u64, u64) = (1000, 512);

/// The resources of each agent: equal parts of this machine, but enough for one job. Many agents can have more in total
/// than the machine, since they are only for trying things out.
pub(super) fn shares(agents: u16, ports: &RangeInclusive<u16>, directory: &Path) -> Result<Vec<String>> {
    let whole =
        agent::resources::detect::resources(None, directory).context("cannot detect this machine's resources")?;
    Ok((0..agents).map(|index| share(&whole, ports, agents, index)).collect())
}

fn share(whole: &Resources, ports: &RangeInclusive<u16>, agents: u16, index: u16) -> String {
    let agents = u64::from(agents);
    let index = u64::from(index);
    let cpus = (whole.scalar(&ResourceName::Cpus).milli() / agents).max(LEAST.0);
    let part = |name| whole.scalar(&name).milli() / 1000 / agents;
    // Graphics processors cannot be cut: the first agents get one more.
    let gpus = whole.scalar(&ResourceName::Gpus).milli() / 1000;
    let gpus = gpus / agents + u64::from(index < gpus % agents);
    let lowest = u64::from(*ports.start());
    let ports = ports.len() as u64 / agents;
    let first = lowest + index * ports;
    format!(
        "cpus:{}.{:03};mem:{};disk:{};gpus:{gpus};ports:[{first}-{}]",
        cpus / 1000,
        cpus % 1000,
        part(ResourceName::Mem).max(LEAST.1),
        part(ResourceName::Disk),
        first + ports - 1,
    )
}

/// The GPUs of one of the agents with these shares, as `--gpu-devices` takes them. None: the machine has none.
pub(super) fn gpu_devices(shares: &[String], index: usize, all: &[impl ToString]) -> Option<String> {
    if all.is_empty() {
        return None;
    }
    let count = |share: &String| share.parse::<Resources>().ok()?.gpus().ok();
    let before = shares[..index].iter().filter_map(count).sum();
    let own = all.iter().skip(before).take(count(&shares[index])?).map(ToString::to_string);
    Some(own.collect::<Vec<_>>().join(",")).filter(|list| !list.is_empty()).or_else(|| Some("none".to_owned()))
}

/// The cores of one agent, as `--cores` takes them. The list wraps around if there are more agents than cores.
pub(super) fn cores(agents: usize, index: usize, all: &[u32]) -> String {
    if all.is_empty() {
        return "none".to_owned();
    }
    let each = (all.len() / agents).max(1);
    all.iter().cycle().skip(index * each).take(each).map(u32::to_string).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    const PORTS: RangeInclusive<u16> = 31000..=31999;

    #[test]
    fn parts_are_equal_and_ports_are_disjoint() {
        let whole = "cpus:5;mem:3000;disk:900;gpus:1;ports:[1-2]".parse().unwrap();
        let shares: Vec<Resources> = (0..3).map(|index| share(&whole, &PORTS, 3, index).parse().unwrap()).collect();
        assert_eq!(shares[1].to_string(), "cpus:1.666;mem:1000;disk:300;ports:[31333-31665]");
        assert_eq!(shares[0].scalar(&ResourceName::Gpus).milli(), 1000);
        assert!(!shares[0].ports().contains(&shares[1].ports()));
        let shares: Vec<String> = (0..3).map(|index| share(&"gpus:4".parse().unwrap(), &PORTS, 3, index)).collect();
        let gpus = |all: &[&str]| [0, 1, 2].map(|index| gpu_devices(&shares, index, all));
        assert_eq!(gpus(&["a", "b", "c", "d"]), ["a,b", "c", "d"].map(|list| Some(list.to_owned())));
        assert_eq!(gpus(&[]), [None, None, None]);
    }

    #[test]
    fn cores_are_divided_and_wrap_around() {
        let divided = |all: &[u32]| [0, 1, 2].map(|index| cores(3, index, all));
        assert_eq!(divided(&[0, 4, 1, 5, 2, 6, 3]), ["0,4", "1,5", "2,6"]);
        assert_eq!(divided(&[0, 1]), ["0", "1", "0"]);
        assert_eq!(divided(&[]), ["none"; 3]);
    }

    #[test]
    fn each_agent_has_room_for_a_job() {
        let whole = "cpus:2;mem:1000;disk:900".parse().unwrap();
        let share: Resources = share(&whole, &PORTS, 3, 0).parse().unwrap();
        assert!(share.contains(&batch_api::Spec::default().resources()), "{share}");
    }
}
