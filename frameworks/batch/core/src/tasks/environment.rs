//! What a task finds in its environment, under names of Proffer's own and under Slurm's, which many programs look for.

use super::Attempt;
use crate::slurm::{STEP_HOSTS, STEP_KEY};
use std::collections::BTreeMap;

/// The environment of one task.
pub(super) fn environment(attempt: &Attempt<'_>, rank: u32) -> BTreeMap<String, String> {
    let (job, seats) = (attempt.job, attempt.seats);
    let (spec, seat) = (&job.spec, &seats[rank as usize]);
    let nodes = seats.last().map_or(0, |last| last.node + 1);
    let mut hosts: Vec<&str> = seats.iter().map(|seat| seat.host.as_str()).collect();
    // Seats of one agent stand side by side.
    hosts.dedup();
    let local = seats[..rank as usize].iter().rev().take_while(|other| other.node == seat.node).count();
    let tasks: u32 = seats.iter().map(|seat| seat.slots).sum();
    let mut facts = vec![
        ("JOB_ID", attempt.title()),
        ("JOB_NAME", spec.title().to_owned()),
        ("JOB_USER", job.user.clone()),
        ("JOB_NUM_NODES", nodes.to_string()),
        ("NNODES", nodes.to_string()),
        ("NTASKS", tasks.to_string()),
        ("PROCID", rank.to_string()),
        ("LOCALID", local.to_string()),
        ("NODEID", seat.node.to_string()),
        ("RESTART_COUNT", attempt.element.restarts().to_string()),
    ];
    if spec.cpus >= 1.0 {
        facts.push(("CPUS_PER_TASK", spec.cpus.floor().to_string()));
    }
    facts.extend(job.array_facts(attempt.id.index));
    let named = facts
        .iter()
        .flat_map(|(name, value)| ["PROFFER_", "SLURM_"].map(|prefix| (format!("{prefix}{name}"), value.clone())));
    let mut environment: BTreeMap<String, String> = named.collect();
    // Said once: with the tasks of a gang the agents add up, and a message must hold all of it. The shell says the rest.
    environment.insert("PROFFER_NODELIST".to_owned(), hosts.join(","));
    if attempt.is_led() {
        let address = |seat: &super::Seat| format!("{}:{}:{}", seat.host, seat.port.unwrap_or_default(), seat.slots);
        let steps: Vec<String> = seats.iter().map(address).collect();
        environment.insert(STEP_HOSTS.to_owned(), steps.join(","));
        environment.insert(STEP_KEY.to_owned(), attempt.key.to_owned());
    }
    // What the user says wins, but a script is what the job is.
    environment.extend(spec.environment.clone());
    if rank == 0 || !attempt.is_led() {
        environment.extend(attempt.script_variables());
    }
    environment
}
