//! A host name belongs to the top-level group that used it first. marathon-lite refuses apps by the same rule, but
//! Marathon does not.

use super::{Owners, Report, Service, owners::Claimant};
use crate::labels::{Effect, Host};
use std::collections::{BTreeMap, BTreeSet};

/// The start of a host name's claim among the [`Owners`].
const CLAIM: &str = "host ";

/// The first label of a name that stands for all names of its domain.
const WILDCARD: &str = "*";

/// Takes from each service the names that belong to another group. Without a record of the owners, all services keep
/// their names, because groups may have shared them before.
pub(super) fn remove_foreign(
    services: &mut BTreeMap<String, Service>,
    claimants: &BTreeMap<String, &Claimant<'_>>,
    before: &Owners,
    owners: &mut Owners,
    reports: &mut Vec<Report>,
) {
    let mut users = remaining_users(services, before, reports);
    let mut named: Vec<&mut Service> = services.values_mut().filter(|service| !service.vhosts.is_empty()).collect();
    named.sort_by_cached_key(|service| claimants[&service.name].seniority());
    for service in named {
        let group = group_of(service.app.as_str()).to_owned();
        for host in std::mem::take(&mut service.vhosts) {
            if let Some(owner) = users.other_owner(host.as_str(), &group).filter(|_| before.knows_host_names) {
                reports.push(foreign(service, &host, owner));
                continue;
            }
            users.add(host.as_str(), &group);
            owners.grant(format!("{CLAIM}{host}"), claimants[&service.name]);
            service.vhosts.push(host);
        }
    }
    owners.knows_host_names = true;
}

/// The earlier owners that still ask for their names, or whose app is left out for a wrong label.
fn remaining_users(services: &BTreeMap<String, Service>, before: &Owners, reports: &[Report]) -> Users {
    let is_left_out = |report: &&Report| matches!(report.effect, Effect::AppLeftOut | Effect::PortLeftOut);
    let left_out: BTreeSet<&str> = reports.iter().filter(is_left_out).map(|report| report.app.as_str()).collect();
    let mut wanted = BTreeSet::new();
    for service in services.values() {
        wanted.extend(service.vhosts.iter().map(|host| (host.as_str(), group_of(service.app.as_str()))));
    }
    let mut users = Users::default();
    for (host, app) in before.claims_with(CLAIM) {
        if left_out.contains(app) || wanted.contains(&(host, group_of(app))) {
            users.add(host, group_of(app));
        }
    }
    users
}

/// `/shop` for `/shop/eu/web`, and `/` for `/web`.
fn group_of(app: &str) -> &str {
    app.match_indices('/').nth(1).map_or("/", |(end, _)| &app[..end])
}

/// The groups that use each name, by its domain and its first label.
#[derive(Default)]
struct Users(BTreeMap<String, BTreeMap<String, BTreeSet<String>>>);

impl Users {
    fn add(&mut self, host: &str, group: &str) {
        let (label, domain) = host.split_once('.').unwrap_or((host, ""));
        self.0.entry(domain.to_owned()).or_default().entry(label.to_owned()).or_default().insert(group.to_owned());
    }

    /// The group that keeps `group` from using a name.
    fn other_owner(&self, host: &str, group: &str) -> Option<&str> {
        let (label, domain) = host.split_once('.').unwrap_or((host, ""));
        let names = self.0.get(domain)?;
        let owner = match names.get(label).or_else(|| names.get(WILDCARD)) {
            Some(groups) => groups.first().filter(|_| !groups.contains(group)),
            None if label == WILDCARD => names.values().flatten().find(|other| *other != group),
            None => None,
        };
        owner.map(String::as_str)
    }
}

fn foreign(service: &Service, host: &Host, owner: &str) -> Report {
    Report {
        app: service.app.clone(),
        port: Some(service.index),
        label: format!("HAPROXY_{}_VHOST", service.index),
        why: format!("{host} is in use by the group {owner}, which had it first"),
        remedy: "choose another name, or move the app into that group".into(),
        effect: Effect::RouteLeftOut,
    }
}
