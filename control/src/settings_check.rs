//! Checks the settings of all roles before the first one starts.

use crate::{
    Error, Options, State,
    roles::{self, Role},
};
use std::{net::Ipv4Addr, process::Stdio};

/// A machine that has not joined yet has no address of ZooKeeper, but its roles need one to read their settings.
const ANY_ZOOKEEPER: &str = "zk://127.0.0.1/proffer";

/// Checks that the machine has its data. Then it runs each role's command with `--check`, and returns the first refusal.
pub fn check_settings(options: &Options) -> Result<(), Error> {
    crate::check_has_data(options)?;
    let state = match State::find(&options.dir)? {
        Some(state) => state,
        None => State::new(&options.dir, Ipv4Addr::LOCALHOST.into(), ANY_ZOOKEEPER.parse().expect("it is valid"))?,
    };
    check_distinct_ports(options, &state)?;
    for role in Role::WITH_STATE.into_iter().chain(options.load_balancer.then_some(Role::LoadBalancer)) {
        let mut command = role.command(options.config_dir.as_deref(), &state, None)?;
        let ended = command.arg("--check").stdin(Stdio::null()).output().map_err(Error::Supervisor)?;
        if !ended.status.success() {
            let said = String::from_utf8_lossy(&ended.stderr);
            let why = said.trim().trim_start_matches("proffer: ");
            return Err(Error::Usage(format!("{role} cannot start: {why}")));
        }
    }
    Ok(())
}

/// Two roles can only have the same port at different addresses.
fn check_distinct_ports(options: &Options, state: &State) -> Result<(), Error> {
    let ports = roles::ports(options, state.runs_zookeeper());
    for port in roles::ports_on_all_addresses(options, state.runs_zookeeper()) {
        let users: Vec<&str> = ports.iter().filter(|(_, used)| *used == port).map(|(role, _)| role.as_str()).collect();
        if port != 0 && users.len() > 1 {
            return Err(Error::Usage(format!("{} have the same port {port}; change one setting", users.join(" and "))));
        }
    }
    Ok(())
}
