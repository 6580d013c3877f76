//! The options that select agents.

use super::GpuRequest;
use crate::{
    Failure, JobOptions,
    options::{Given, Origin, texts::NodeCount},
};
use batch_core::{slurm::hostlist, spec::NodeConstraint};
use std::collections::BTreeSet;

/// The attribute with the model of an agent's GPUs. An agent without it counts as having any model.
const GPU_MODEL: &str = "gpu_model";

/// The distinct hosts that an option lists. A value with a slash names a file with the list.
pub(crate) fn hosts(options: &JobOptions, name: &str) -> Result<BTreeSet<String>, Failure> {
    let Some(given) = options.last_of(&[name]) else { return Ok(BTreeSet::new()) };
    let list = if given.value.contains('/') {
        std::fs::read_to_string(&given.value).map_err(|why| given.invalid(why))?
    } else {
        given.value.clone()
    };
    hostlist::expand(list.trim_start_matches('\u{feff}')).map(BTreeSet::from_iter).map_err(|why| given.invalid(why))
}

/// The hosts of `--nodelist` if the job may need more, so that any others can join them. Empty otherwise.
pub(super) fn required_hosts(options: &JobOptions) -> Result<BTreeSet<String>, Failure> {
    let listed = hosts(options, "nodelist")?;
    let nodes = options.get("nodes")?.map(|NodeCount(least, _)| least);
    let needs_more = nodes.or(options.count("ntasks")?).is_some_and(|count| count as usize > listed.len());
    Ok(if needs_more { listed } else { BTreeSet::new() })
}

/// All conditions that each agent of the job must meet.
pub(super) fn constraints(options: &JobOptions) -> Result<Vec<NodeConstraint>, Failure> {
    // Slurm takes the last one, and `proffer job submit` takes all.
    let (of_slurm, own): (Vec<&Given>, Vec<&Given>) =
        options.all("constraint").partition(|given| given.origin == Origin::Slurm);
    let mut texts = of_slurm.last().map(|given| features(given)).transpose()?.unwrap_or_default();
    texts.extend(own.iter().flat_map(|given| given.value.split('&')).map(str::to_owned));
    let listed: Vec<String> = hosts(options, "nodelist")?.iter().map(|host| format!("hostname={host}")).collect();
    texts.extend((!listed.is_empty()).then(|| listed.join("|")));
    texts.extend(hosts(options, "exclude")?.iter().map(|host| format!("hostname!={host}")));
    texts.extend(GpuRequest::of(options)?.model.map(|model| format!("!{GPU_MODEL}|{GPU_MODEL}={model}")));
    texts.iter().map(|text| text.parse().map_err(|why| Failure::Usage(format!("--constraint: {why}")))).collect()
}

/// Slurm's features as conditions with alternatives. Slurm reads from left to right, so `a&b|c` is `a|c` and `b|c`.
fn features(given: &Given) -> Result<Vec<String>, Failure> {
    let mut conditions: Vec<String> = Vec::new();
    for part in given.value.split(['&', ',']).filter(|part| !part.is_empty()) {
        let inner = part.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
        if inner.unwrap_or(part).contains(['[', ']', '*', '(', ')']) {
            return Err(given
                .invalid("counts and square brackets are not supported; write features such as a&b, a|b or (a|b)&c"));
        }
        if let Some(start) = part.find('|').filter(|_| inner.is_none()) {
            conditions.iter_mut().for_each(|earlier| earlier.push_str(&part[start..]));
        }
        conditions.push(inner.unwrap_or(part).to_owned());
    }
    Ok(conditions)
}
