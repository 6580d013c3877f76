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

/// The places that may name a cluster, without those that a command line can override.
const STORED: [(Source, fn() -> Option<Addresses>); 3] = [
    (Source::Login, || logins::all().into_iter().map(|login| login.addresses).find(has_masters)),
    (Source::LoginNode, || login_node::ask().map(|login| login.addresses).filter(has_masters)),
    // The login node's service may be down.
    (Source::LoginNode, || Some(Addresses { master: login_node::recorded_masters()?, ..Addresses::default() })),
];

fn has_masters(addresses: &Addresses) -> bool {
    !addresses.master.is_empty()
}

/// The masters of the first place that names any, separated by commas. `option` is the value of `--master`. A client
/// never turns to a later place, also if these masters do not answer.
#[must_use]
pub fn masters(option: Option<&str>) -> (String, Source) {
    let is_list = |text: &String| !text.trim().is_empty();
    let named = option.map(str::to_owned).filter(is_list).or_else(|| variable("PROFFER_MASTER").filter(is_list));
    if let Some(named) = named {
        return (named, Source::Named);
    }
    let (addresses, source) = stored();
    (addresses.master, source)
}

/// The addresses of the first stored place that names masters.
pub(crate) fn stored() -> (Addresses, Source) {
    for (source, look) in STORED {
        if let Some(addresses) = look().filter(has_masters) {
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
        None => "`proffer up` starts one here".to_owned(),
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
