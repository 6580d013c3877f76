//! What a client knows about one cluster.

use super::distinct;
use proffer_proto::v1::ClusterAddresses;
use serde::{Deserialize, Serialize};

/// The most entries in each list.
const ENTRIES_MAX: usize = 32;

/// The addresses of a cluster, each as `host:port`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct KnownCluster {
    pub(super) cluster: String,
    pub(super) masters: Vec<String>,
    /// Masters' addresses that users gave. They keep naming the cluster after their machine is gone.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) contacts: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) frameworks: Vec<Framework>,
    /// The same as `contacts`, for frameworks.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(super) framework_contacts: Vec<Framework>,
}

/// Instances of one framework.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Framework {
    pub(super) role: String,
    pub(super) name: String,
    pub(super) instances: Vec<String>,
}

impl KnownCluster {
    /// Whether a master's address names this cluster.
    pub(super) fn has_master(&self, address: &String) -> bool {
        self.contacts.contains(address) || self.masters.contains(address)
    }

    /// The framework of this role to which an address belongs.
    pub(super) fn framework_at(&self, role: &str, address: &String) -> Option<&Framework> {
        let mut all = self.frameworks.iter().chain(&self.framework_contacts);
        all.find(|framework| framework.role == role && framework.instances.contains(address))
    }

    /// Takes over the leader's lists. The incomplete lists of a new leader only add addresses.
    pub(super) fn update(&mut self, reported: &ClusterAddresses) {
        let mut masters = std::mem::take(&mut self.masters);
        let mut frameworks = std::mem::take(&mut self.frameworks);
        if reported.is_complete {
            masters.clear();
            frameworks.clear();
        }
        self.masters = latest(reported.masters.iter().cloned().chain(masters));
        for framework in &reported.frameworks {
            let before = take(&mut frameworks, &framework.role, &framework.name);
            self.frameworks.push(Framework {
                instances: latest([&framework.instances[..], &before.instances].concat()),
                ..before
            });
        }
        self.frameworks.extend(frameworks);
        self.frameworks.truncate(ENTRIES_MAX);
    }

    /// Adds the masters and the framework that a job was told. Either may be the newer knowledge.
    pub(super) fn merge(&mut self, of_job: Self) {
        self.masters = latest(std::mem::take(&mut self.masters).into_iter().chain(of_job.masters));
        for Framework { role, name, instances } in &of_job.framework_contacts {
            instances.iter().for_each(|address| self.add_framework_contact(role, name, address));
        }
    }

    pub(super) fn add_contact(&mut self, address: &String) {
        if !self.contacts.contains(address) {
            self.contacts = latest([address].into_iter().chain(&self.contacts).cloned());
        }
    }

    pub(super) fn add_framework_contact(&mut self, role: &str, name: &str, address: &String) {
        let is_noted = |one: &Framework| one.role == role && one.name == name && one.instances.contains(address);
        if self.framework_contacts.iter().any(is_noted) {
            return;
        }
        self.framework_contacts.retain(|one| !one.instances.contains(address));
        let contact = Framework { role: role.to_owned(), name: name.to_owned(), instances: vec![address.clone()] };
        self.framework_contacts.insert(0, contact);
        self.framework_contacts.truncate(ENTRIES_MAX);
    }

    /// Forgets the addresses that now belong to another cluster.
    pub(super) fn remove_addresses_of(&mut self, other: &Self) {
        self.contacts.retain(|address| !other.has_master(address));
        self.masters.retain(|address| !other.has_master(address));
        for framework in self.frameworks.iter_mut().chain(&mut self.framework_contacts) {
            framework.instances.retain(|address| other.framework_at(&framework.role, address).is_none());
        }
    }
}

/// The first of these addresses, each only once.
fn latest(addresses: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut addresses = distinct(addresses);
    addresses.truncate(ENTRIES_MAX);
    addresses
}

/// Removes a framework from a list. Returns one without instances if it is not there.
fn take(frameworks: &mut Vec<Framework>, role: &str, name: &str) -> Framework {
    match frameworks.iter().position(|one| one.role == role && one.name == name) {
        Some(position) => frameworks.remove(position),
        None => Framework { role: role.to_owned(), name: name.to_owned(), instances: Vec::new() },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::v1::FrameworkAddresses;

    fn reported(host: &str, is_complete: bool) -> ClusterAddresses {
        let [role, name] = ["batch"; 2].map(str::to_owned);
        let frameworks = vec![FrameworkAddresses { role, name, instances: vec![format!("{host}:8081")] }];
        ClusterAddresses { masters: vec![format!("{host}:5050")], frameworks, is_complete, ..Default::default() }
    }

    #[test]
    fn a_new_leader_adds_addresses_and_later_removes_those_that_are_gone() {
        let mut known = KnownCluster::default();
        known.update(&reported("a", true));
        known.update(&reported("b", false));
        assert_eq!(known.masters, ["b:5050", "a:5050"]);
        assert_eq!(known.frameworks[0].instances, ["b:8081", "a:8081"]);
        known.update(&reported("b", true));
        assert_eq!([known.masters, known.frameworks[0].instances.clone()], [["b:5050"], ["b:8081"]]);
    }

    #[test]
    fn a_job_knows_its_framework_after_the_masters_have_dropped_the_address() {
        let mut of_user = KnownCluster::default();
        let mut of_job = KnownCluster::default();
        let first = "a:8081".to_owned();
        of_user.update(&reported("b", true));
        of_job.add_framework_contact("batch", "batch", &first);
        of_user.merge(of_job);
        of_user.update(&reported("b", true));
        assert_eq!(of_user.framework_at("batch", &first).map(|framework| &*framework.name), Some("batch"));
    }

    #[test]
    fn addresses_do_not_pile_up() {
        let mut known = KnownCluster::default();
        for host in 0..100 {
            known.update(&reported(&host.to_string(), false));
            known.add_contact(&host.to_string());
            known.add_framework_contact("batch", "batch", &host.to_string());
        }
        let lengths = [&known.masters, &known.contacts, &known.frameworks[0].instances].map(Vec::len);
        assert_eq!((lengths, known.framework_contacts.len()), ([ENTRIES_MAX; 3], ENTRIES_MAX));
    }
}
