//! The options that select agents.

use super::{GpuRequest, Order};
use crate::{
    Failure, JobOptions, OptionName,
    options::{Given, Origin, values::NodeCount},
};
use batch_api::{slurm::hostlist, spec::NodeConstraint};
use std::collections::BTreeSet;

/// The hosts that an option lists, in their order. A value with a slash names a file with the list.
pub(super) fn host_list(options: &JobOptions, name: OptionName) -> Result<Vec<String>, Failure> {
    let Some(given) = options.last_of(&[name]) else { return Ok(Vec::new()) };
    if !given.value.contains('/') {
        return hostlist::expand(&given.value).map_err(|why| given.invalid(why));
    }
    let text = std::fs::read_to_string(&given.value).map_err(|why| given.invalid(why))?;
    hostlist::expand_file(&text).map_err(|why| given.invalid(why))
}

/// The distinct hosts that an option lists. An arbitrary distribution may leave some of `--nodelist` unused.
pub(crate) fn hosts(options: &JobOptions, name: OptionName) -> Result<BTreeSet<String>, Failure> {
    Ok(BTreeSet::from_iter(match Order::of(options)? {
        Order::Arbitrary(hosts) if name == OptionName::Nodelist => hosts,
        _ => host_list(options, name)?,
    }))
}

/// The hosts of `--nodelist` if the job may need more, so that any others can join them. Empty otherwise.
pub(super) fn required_hosts(options: &JobOptions) -> Result<BTreeSet<String>, Failure> {
    let listed = hosts(options, OptionName::Nodelist)?;
    let nodes = options.get(OptionName::Nodes)?.map(|NodeCount(least, _)| least);
    let needs_more = nodes.or(options.count(OptionName::Ntasks)?).is_some_and(|count| count as usize > listed.len());
    Ok(if needs_more && !matches!(Order::of(options)?, Order::Arbitrary(_)) { listed } else { BTreeSet::new() })
}

/// All conditions that each agent of the job must meet.
pub(super) fn constraints(options: &JobOptions) -> Result<Vec<NodeConstraint>, Failure> {
    // Slurm takes the last one, and `proffer job submit` takes all.
    let (of_slurm, own): (Vec<&Given>, Vec<&Given>) =
        options.all(OptionName::Constraint).partition(|given| given.origin == Origin::Slurm);
    let mut texts = of_slurm.last().map(|given| features(given)).transpose()?.unwrap_or_default();
    texts.extend(
        own.iter().flat_map(|given| given.value.split('&')).map(|part| bracketed(part).unwrap_or(part).to_owned()),
    );
    let listed: Vec<String> =
        hosts(options, OptionName::Nodelist)?.iter().map(|host| format!("hostname={host}")).collect();
    texts.extend((!listed.is_empty()).then(|| listed.join("|")));
    texts.extend(hosts(options, OptionName::Exclude)?.iter().map(|host| format!("hostname!={host}")));
    let of_gpus = GpuRequest::of(options)?.model.map(|model| NodeConstraint::for_gpu_model(&model));
    let all = texts.iter().map(|text| text.parse()).chain(of_gpus);
    all.map(|constraint| constraint.map_err(|why| Failure::Usage(format!("--constraint: {why}")))).collect()
}

/// The alternatives of `[a|b]`, of which all agents must have the same one. Empty without such a condition.
pub(super) fn matching(options: &JobOptions) -> Result<Vec<NodeConstraint>, Failure> {
    let of_slurm = options.all(OptionName::Constraint).filter(|given| given.origin == Origin::Slurm).last();
    let all = options.all(OptionName::Constraint).filter(|given| given.origin != Origin::Slurm).chain(of_slurm);
    let mut lists = all.flat_map(|given| {
        given
            .value
            .split(['&', ','])
            .filter(|part| !part.contains('*'))
            .filter_map(bracketed)
            .map(move |list| (given, list))
    });
    let Some((given, list)) = lists.next() else { return Ok(Vec::new()) };
    if lists.next().is_some() {
        return Err(given.invalid("only one pair of square brackets is allowed"));
    }
    list.split('|').map(|one| one.parse().map_err(|why| given.invalid(why))).collect()
}

/// The features that have a count, as in `a*2` or `[a*2&b*1]`: so many of the job's agents must have them.
pub(super) fn counted(options: &JobOptions) -> Result<Vec<(NodeConstraint, u32)>, Failure> {
    let Some(given) = options.all(OptionName::Constraint).filter(|given| given.origin == Origin::Slurm).last() else {
        return Ok(Vec::new());
    };
    let read = |(feature, count): (&str, &str)| {
        let count = count.parse::<u32>().ok().filter(|count| *count > 0 && !feature.contains('|'));
        feature
            .parse::<NodeConstraint>()
            .ok()
            .zip(count)
            .ok_or_else(|| given.invalid("write counts as in a*2 or [a*2&b*1]"))
    };
    given.value.split(['&', ',']).filter_map(|part| part.trim_matches(['[', ']']).split_once('*')).map(read).collect()
}

fn bracketed(text: &str) -> Option<&str> {
    text.strip_prefix('[')?.strip_suffix(']')
}

/// Slurm's features as conditions with alternatives. Slurm reads from left to right, so `a&b|c` is `a|c` and `b|c`.
fn features(given: &Given) -> Result<Vec<String>, Failure> {
    let mut conditions: Vec<String> = Vec::new();
    for part in given.value.split(['&', ',']).filter(|part| !part.is_empty() && !part.contains('*')) {
        let inner = part.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).or_else(|| bracketed(part));
        if inner.unwrap_or(part).contains(['[', ']', '(', ')']) {
            return Err(given.invalid(
                "nested conditions are not supported; write features such as a&b, a|b, (a|b)&c, [a|b] or a*2",
            ));
        }
        if let Some(start) = part.find('|').filter(|_| inner.is_none()) {
            conditions.iter_mut().for_each(|earlier| earlier.push_str(&part[start..]));
        }
        conditions.push(inner.unwrap_or(part).to_owned());
    }
    Ok(conditions)
}
