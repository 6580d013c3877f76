//! What a task finds in its environment, under names of Proffer's own and under Slurm's, which many programs look for.

use super::Attempt;
use batch_api::slurm::{STEP_HOSTS, STEP_KEY};
use std::collections::BTreeMap;

/// The environment of one task.
pub(super) fn environment(attempt: &Attempt<'_>, rank: u32) -> BTreeMap<String, String> {
    let job = attempt.job;
    let placements = attempt.placements;
    let spec = &job.spec;
    let placement = &placements[rank as usize];
    let nodes = placements.last().map_or(0, |last| last.node + 1);
    let mut hosts: Vec<&str> = placements.iter().map(|placement| placement.host.as_str()).collect();
    // Placements of one agent stand side by side.
    hosts.dedup();
    let local = placements[..rank as usize].iter().rev().take_while(|other| other.node == placement.node).count();
    let tasks: u32 = placements.iter().map(|placement| placement.slots).sum();
    let mut facts = vec![
        ("JOB_ID", attempt.title()),
        ("JOB_NAME", spec.title().to_owned()),
        ("JOB_USER", job.user.clone()),
        ("JOB_NUM_NODES", nodes.to_string()),
        ("NNODES", nodes.to_string()),
        ("NTASKS", tasks.to_string()),
        ("PROCID", rank.to_string()),
        ("LOCALID", local.to_string()),
        ("NODEID", placement.node.to_string()),
        ("RESTART_COUNT", attempt.element.restarts().to_string()),
    ];
    if spec.cpus >= 1.0 {
        facts.push(("CPUS_PER_TASK", spec.cpus.floor().to_string()));
    }
    facts.extend(job.array_variables(attempt.id.index));
    let named = facts
        .iter()
        .flat_map(|(name, value)| ["PROFFER_", "SLURM_"].map(|prefix| (format!("{prefix}{name}"), value.clone())));
    let mut environment: BTreeMap<String, String> = named.collect();
    // Said once: with the tasks of a gang the agents add up, and a message must hold all of it. The shell says the rest.
    environment.insert("PROFFER_NODELIST".to_owned(), hosts.join(","));
    if attempt.has_launcher() {
        let address = |placement: &super::Placement| {
            format!("{}:{}:{}", placement.host, placement.port.unwrap_or_default(), placement.slots)
        };
        let steps: Vec<String> = placements.iter().map(address).collect();
        environment.insert(STEP_HOSTS.to_owned(), steps.join(","));
        environment.insert(STEP_KEY.to_owned(), attempt.key.to_owned());
    }
    // What the user says wins, but a script is what the job is.
    environment.extend(BTreeMap::clone(&spec.environment));
    if rank == 0 || !attempt.has_launcher() {
        environment.extend(attempt.script_variables());
    }
    environment
}
