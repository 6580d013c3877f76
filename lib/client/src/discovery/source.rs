//! The order in which a client finds its cluster. `docs/reference/overview.md` has the same table.

use crate::credentials::{
    login_node,
    logins::{self, Addresses},
    variable,
};
use std::{fmt, path::Path};

/// Where systemd records the units that start at boot.
const ENABLED_UNITS: &str = "/etc/systemd/system/multi-user.target.wants";

/// A machine with one of these units belongs to a cluster. Its settings are closed to most users.
const CLUSTER_UNITS: [&str; 3] = ["proffer-control.service", "proffer-master.service", "proffer-agent.service"];

/// Where a client's addresses come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The option or the variable that names the instances of the framework with this role.
    Instances(&'static str),
    Named,
    Login,
    LoginNode,
    /// Nothing names a cluster. Only then is the loopback address tried.
    Default,
}

/// Reads the addresses in one place. Its argument is the value of `--master`.
type Lookup = fn(Option<&str>) -> Option<Addresses>;

/// The places that may name a cluster. The first that names any masters decides, also if they do not answer.
const PLACES: [(Source, Lookup); 5] = [
    (Source::Named, |option| option.map(only_masters)),
    (Source::Named, |_| variable("PROFFER_MASTER").as_deref().map(only_masters)),
    (Source::Login, |_| logins::all().into_iter().map(|login| login.addresses).find(has_masters)),
    (Source::LoginNode, |_| login_node::ask().map(|login| login.addresses)),
    // The login node's service may be down.
    (Source::LoginNode, |_| login_node::recorded_masters().as_deref().map(only_masters)),
];

fn only_masters(list: &str) -> Addresses {
    Addresses { master: list.to_owned(), ..Addresses::default() }
}

fn has_masters(addresses: &Addresses) -> bool {
    !addresses.master.trim().is_empty()
}

/// The masters that a command uses, separated by commas. `option` is the value of `--master`.
#[must_use]
pub fn masters(option: Option<&str>) -> (String, Source) {
    let (addresses, source) = first(PLACES, option);
    (addresses.master, source)
}

/// The addresses that count unless the user names masters.
pub(crate) fn stored() -> Addresses {
    first(PLACES.into_iter().filter(|(source, _)| *source != Source::Named), None).0
}

fn first(places: impl IntoIterator<Item = (Source, Lookup)>, option: Option<&str>) -> (Addresses, Source) {
    for (source, lookup) in places {
        if let Some(addresses) = lookup(option).filter(has_masters) {
            return (addresses, source);
        }
    }
    (Addresses::default(), Source::Default)
}

impl fmt::Display for Source {
    /// What a user should know when the addresses do not answer.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instances(role) => write!(f, "--{role} or PROFFER_{} names this cluster", role.to_uppercase()),
            Self::Named => f.write_str("--master or PROFFER_MASTER names this cluster"),
            Self::Login => f.write_str("your latest `proffer login` names this cluster"),
            Self::LoginNode => f.write_str("this login node names this cluster"),
            Self::Default => {
                write!(f, "no cluster is configured, so these are defaults; {}", advice(Path::new(ENABLED_UNITS)))
            }
        }
    }
}

/// What to do if nothing names a cluster, and nothing answers at the default address.
fn advice(enabled_units: &Path) -> String {
    match CLUSTER_UNITS.into_iter().find(|unit| enabled_units.join(unit).symlink_metadata().is_ok()) {
        Some(unit) => format!("this machine belongs to one, so use `proffer login`, or check {unit}"),
        None => "`proffer login` connects to one, and the full build's `proffer up` starts one here".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_machine_of_a_cluster_gets_no_advice_to_start_another() {
        let units = tempfile::tempdir().unwrap();
        assert!(advice(units.path()).contains("proffer up"));
        std::os::unix::fs::symlink("/missing", units.path().join("proffer-agent.service")).unwrap();
        assert!(!advice(units.path()).contains("proffer up"));
    }

    #[test]
    fn the_option_comes_first() {
        assert_eq!(masters(Some("m1:5050")), ("m1:5050".to_owned(), Source::Named));
    }
}
