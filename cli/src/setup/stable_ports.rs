//! Keeps stable addresses off the ports of Proffer's own servers.
//!
//! These servers listen on all addresses. If an agent's proxy took such a port while they were down, as after a reboot,
//! they could not start.

use super::{settings::Settings, unit::Unit};
use anyhow::Result;
use std::collections::BTreeSet;

const KEY: &str = "excluded-stable-ports";

/// Adds the ports to an agent's settings. False: it had them all.
pub(super) fn exclude(agent: &mut Settings, ports: &[u16]) -> Result<bool> {
    // The operator may have written a list, a text or one number.
    let written = agent.get(KEY).map(|value| value.to_string()).unwrap_or_default();
    let mut all: BTreeSet<u16> =
        written.split(|one: char| !one.is_ascii_digit()).filter_map(|port| port.parse().ok()).collect();
    let before = all.len();
    all.extend(ports.iter().filter(|port| **port > 0));
    if all.len() == before {
        return Ok(false);
    }
    agent.set(KEY, all.into_iter().map(i64::from).collect::<Vec<_>>()).map(|()| true)
}

/// Tells this machine's present or later agent of the ports of the server in `unit`.
pub(super) async fn tell_agent(unit: &Unit, ports: &[u16]) -> Result<()> {
    let mut agent = unit.of_other_role("agent").await?;
    if !exclude(&mut agent.settings, ports)? {
        return Ok(());
    }
    if agent.is_active().await? {
        agent.mark_changed()?;
        eprintln!("# Restart proffer-agent, so that its stable addresses leave this server's ports free.");
    }
    agent.settings.save()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> (Settings, tempfile::TempDir) {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("role.toml"), text).unwrap();
        (Settings::read(directory.path().join("role.toml")).unwrap(), directory)
    }

    #[test]
    fn the_operators_ports_stay_and_a_second_run_changes_nothing() {
        for written in ["22", "'22'", "[22]", "'22, 80'"] {
            let (mut agent, _directory) = settings(&format!("excluded_stable_ports = {written}"));
            let ports = [80, 443];
            assert_eq!([(); 2].map(|()| exclude(&mut agent, &ports).unwrap()), [true, false]);
            assert_eq!(agent.get(KEY).unwrap().to_string(), "[22, 80, 443]");
        }
    }

    #[test]
    fn only_a_load_balancer_on_all_addresses_takes_ports_from_stable_addresses() {
        for (text, expected) in [("", vec![80, 443, 9091]), ("bind = '10.0.0.5'", Vec::new())] {
            let directory = tempfile::tempdir().unwrap();
            std::fs::write(directory.path().join("haproxy-gen.toml"), text).unwrap();
            assert_eq!(control::balancer_ports_on_all_addresses(Some(directory.path())), expected);
        }
    }
}
