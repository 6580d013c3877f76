//! Gives the names in `VIP_n` labels their addresses, and refuses names that another app or pod has.

mod labels;
#[cfg(test)]
mod tests;

use super::Root;
use crate::{
    app::{AppDefinition, PathId, Timestamp},
    json::{Refusal, Report},
    pods::PodDefinition,
    run_spec::RunSpec,
};
use ipnet::Ipv4Net;
use labels::Request;
use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
};

/// The label in which the server stores the addresses of an app or pod, and from which proxies and DNS servers read them.
/// Its entries are `NAME:PORT ADDRESS INDEX`, separated by commas. The server overwrites a value from a client.
pub const STABLE_ADDRESSES_LABEL: &str = "PROFFER_STABLE_ADDRESSES";

/// The default range. It is reserved for benchmarks (RFC 2544), so neither the Internet nor Docker uses it.
pub const STABLE_ADDRESSES: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(198, 18, 0, 0), 16);

/// Writes the label of each changed app and pod.
pub(super) fn assign(before: &Root, after: &mut Root, version: Timestamp, range: Ipv4Net) -> Result<(), Refusal> {
    let report = Report::default();
    let mut wanted = Vec::new();
    // A name keeps its address, also if it moves to another app.
    let mut earlier: BTreeMap<String, Ipv4Addr> = BTreeMap::new();
    for (old, new) in changes(before, after) {
        let had = old.iter().flat_map(stored).filter(|(_, address)| range.contains(address));
        let had: BTreeMap<String, Ipv4Addr> = had.map(|(name, address)| (name.to_owned(), address)).collect();
        earlier.extend(had.clone());
        let Some(new) = new else { continue };
        let (requests, faults) = labels::read(&new);
        let is_concerned = !requests.is_empty() || !faults.is_empty() || stored_label(&new).is_some();
        // Scaling must not restart an app that was stored without an address, or with one of an earlier range.
        if !is_concerned || old.as_ref().is_some_and(|old| old.runs_the_same_as(&new)) {
            continue;
        }
        // Earlier releases stored any label, and those apps can still be changed.
        let (asked, tolerated) = old.as_ref().map(labels::read).unwrap_or_default();
        for fault in faults.into_iter().filter(|fault| !tolerated.contains(fault)) {
            report.refuse(&fault.field, fault.why);
        }
        wanted.push((new, requests, had, asked));
    }
    let mut owners = Owners::default();
    if wanted.iter().any(|(_, requests, had, _)| requests.iter().any(|request| !had.contains_key(&request.name))) {
        let changed: BTreeSet<&PathId> = wanted.iter().map(|(spec, ..)| spec.id()).collect();
        owners = Owners::of(after, &changed);
    }
    owners.addresses.extend(earlier.values());
    for (spec, requests, had, _) in &wanted {
        for (name, address) in requests.iter().filter_map(|request| had.get_key_value(&request.name)) {
            owners.names.entry(name.clone()).or_insert_with(|| (spec.id().clone(), *address));
        }
    }
    for (spec, requests, had, asked) in &wanted {
        let mut entries = Vec::new();
        for request @ Request { name, port, index, field } in requests {
            let own = had.get(name).copied();
            match own.map_or_else(|| owners.claim(spec.id(), request, earlier.get(name).copied(), range), Ok) {
                Ok(address) => entries.push(format!("{name}:{port} {address} {index}")),
                // Earlier releases stored several apps with one name. The others stay without an address.
                Err(_) if owners.names.contains_key(name) && asked.iter().any(|one| one.name == *name) => {}
                Err(why) => report.refuse(field, why),
            }
        }
        put(after, spec, entries.join(", "), version);
    }
    report.finish()
}

/// Refuses to bring back names and addresses that have been given to other apps or pods since.
pub(super) fn check_rollback(before: &Root, after: &Root, report: &Report) {
    let restored: Vec<RunSpec> = changes(before, after).into_iter().filter_map(|(_, new)| new).collect();
    if restored.iter().all(|spec| stored_label(spec).is_none()) {
        return;
    }
    let owners = Owners::of(after, &restored.iter().map(RunSpec::id).collect());
    for spec in &restored {
        for (name, address) in stored(spec) {
            let has_address = || owners.names.values().find(|(_, used)| *used == address);
            if let Some((owner, _)) = owners.names.get(name).or_else(has_address) {
                let why = format!("the stable address {name}.vip of {} now belongs to {owner}", spec.id());
                report.refuse("/labels", why);
            }
        }
    }
}

/// The label of an earlier version, without the names and addresses that other apps or pods have got since.
pub(crate) fn remaining_stable_addresses(root: &Root, earlier: &RunSpec) -> Option<String> {
    let label = stored_label(earlier)?;
    if RunSpec::find(root, earlier.id()).is_some_and(|current| stored_label(&current) == Some(label)) {
        return Some(label.clone());
    }
    let others = Owners::of(root, &[earlier.id()].into());
    let is_free = |entry: &&str| {
        parse(entry)
            .is_some_and(|(name, address)| !others.names.contains_key(name) && !others.addresses.contains(&address))
    };
    Some(label.split(", ").filter(is_free).collect::<Vec<_>>().join(", "))
}

/// The names and addresses that are in use.
#[derive(Default)]
struct Owners {
    names: BTreeMap<String, (PathId, Ipv4Addr)>,
    addresses: BTreeSet<Ipv4Addr>,
}

impl Owners {
    fn of(root: &Root, except: &BTreeSet<&PathId>) -> Self {
        let mut owners = Self::default();
        let specs = root.apps().cloned().map(RunSpec::App).chain(root.pods().cloned().map(RunSpec::Pod));
        for spec in specs.filter(|spec| !except.contains(spec.id())) {
            for (name, address) in stored(&spec) {
                owners.names.insert(name.to_owned(), (spec.id().clone(), address));
                owners.addresses.insert(address);
            }
        }
        owners
    }

    /// The address for a name that is new to this app, or the reason to refuse the name.
    fn claim(
        &mut self,
        id: &PathId,
        request: &Request,
        earlier: Option<Ipv4Addr>,
        range: Ipv4Net,
    ) -> Result<Ipv4Addr, String> {
        let name = &request.name;
        match self.names.get(name) {
            Some((owner, address)) if owner == id => return Ok(*address),
            Some((owner, _)) => {
                return Err(format!(
                    "the stable address {name}.vip of {id} already belongs to {owner}; choose another name"
                ));
            }
            None => {}
        }
        let address = earlier.or_else(|| candidates(name, range).find(|address| !self.addresses.contains(address)));
        let address = address.ok_or_else(|| {
            format!("no address in {range} is free for {name}.vip; widen the range with --stable-addresses")
        })?;
        self.names.insert(name.clone(), (id.clone(), address));
        self.addresses.insert(address);
        Ok(address)
    }
}

/// All addresses of the range but its first and last. The start follows from the name. So an app that is created again
/// usually gets its old address, and clients of a deleted app rarely reach a new one.
fn candidates(name: &str, range: Ipv4Net) -> impl Iterator<Item = Ipv4Addr> {
    let first = u32::from(range.network()).saturating_add(1);
    let count = u32::from(range.hostmask()).saturating_sub(1);
    // FNV-1a.
    let hash = name.bytes().fold(0x811c_9dc5_u32, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193));
    let start = hash.checked_rem(count).unwrap_or(0);
    (start..count).chain(0..start).map(move |offset| Ipv4Addr::from(first + offset))
}

fn changes(before: &Root, after: &Root) -> Vec<(Option<RunSpec>, Option<RunSpec>)> {
    let apps = after.changed_apps(before).into_iter();
    let pods = after.changed_pods(before).into_iter();
    let apps = apps.map(|change| (change.before.map(RunSpec::App), change.after.map(RunSpec::App)));
    apps.chain(pods.map(|change| (change.before.map(RunSpec::Pod), change.after.map(RunSpec::Pod)))).collect()
}

fn stored_label(spec: &RunSpec) -> Option<&String> {
    spec.labels().get(STABLE_ADDRESSES_LABEL)
}

pub(super) fn stored(spec: &RunSpec) -> impl Iterator<Item = (&str, Ipv4Addr)> {
    stored_label(spec).into_iter().flat_map(|label| label.split(", ")).filter_map(parse)
}

fn parse(entry: &str) -> Option<(&str, Ipv4Addr)> {
    let (name, rest) = entry.split_once(':')?;
    Some((name, rest.split(' ').nth(1)?.parse().ok()?))
}

/// Puts the app or pod into the tree with this value of the label. An empty value removes the label.
fn put(root: &mut Root, spec: &RunSpec, value: String, version: Timestamp) {
    let mut labels = spec.labels().clone();
    labels.remove(STABLE_ADDRESSES_LABEL);
    labels.extend((!value.is_empty()).then(|| (STABLE_ADDRESSES_LABEL.to_owned(), value)));
    match spec {
        RunSpec::App(app) => {
            root.put_app(Arc::new(AppDefinition { labels, ..AppDefinition::clone(app) }), version);
        }
        RunSpec::Pod(pod) => {
            root.put_pod(Arc::new(PodDefinition { labels, ..PodDefinition::clone(pod) }), version);
        }
    }
}
