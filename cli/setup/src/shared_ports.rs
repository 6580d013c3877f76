//! Writes the settings with which the servers of one machine leave each other's ports free.
//!
//! Apps choose the ports of a load balancer and of an agent's proxy. If one of these took a server's port while the
//! server was down, as after a reboot, the server could not start.

use super::{settings::Settings, unit::Unit};
use agent_executor::layout::Layout;
use anyhow::Result;
use std::{net::SocketAddr, path::Path};
use toml::Value;

const EXCLUDED_STABLE_PORTS: &str = "excluded-stable-ports";

/// The setting with which an agent's proxy and a load balancer leave each other's ports free.
const OTHER_HAPROXY: &str = "other-haproxy-dir";

/// The servers that share a machine with its agent.
pub(super) struct Servers<'a> {
    pub(super) ports: Vec<u16>,
    /// The directory of the load balancer among them. Its service ports come and go with the apps.
    pub(super) load_balancer: Option<&'a Path>,
}

impl Servers<'_> {
    /// Adds them to an agent's settings. False: it had them all.
    pub(super) fn add_to(&self, agent: &mut Settings) -> Result<bool> {
        let before = agent.text(OTHER_HAPROXY);
        if let Some(directory) = self.load_balancer {
            agent.set(OTHER_HAPROXY, directory.display().to_string())?;
        }
        Ok(exclude(agent, EXCLUDED_STABLE_PORTS, &self.ports)? || agent.text(OTHER_HAPROXY) != before)
    }

    /// Tells this machine's present or later agent of them. They run in `unit`.
    pub(super) async fn tell_agent(&self, unit: &Unit) -> Result<()> {
        let mut agent = unit.of_other_role("agent").await?;
        if !self.add_to(&mut agent.settings)? {
            return Ok(());
        }
        if agent.is_active().await? {
            agent.mark_changed()?;
            eprintln!("# Restart proffer-agent, so that its stable addresses leave this server's ports free.");
        }
        agent.settings.save()
    }
}

/// An agent, as the load balancer of its machine sees it.
pub(super) struct Agent {
    pub(super) layout: Layout,
    pub(super) listen: SocketAddr,
    pub(super) resolver: SocketAddr,
}

impl Agent {
    /// Has a load balancer leave free the ports of the agent, its resolver, its instances and its stable addresses.
    pub(super) fn add_to(&self, balancer: &mut Settings) -> Result<()> {
        balancer.set("beside-agent", true)?;
        balancer.set(OTHER_HAPROXY, self.layout.proxy().display().to_string())?;
        exclude(balancer, "excluded-ports", &[self.resolver, self.listen]).map(drop)
    }
}

/// Adds ports to the list with this key. False: it had them all.
fn exclude(settings: &mut Settings, key: &str, ports: &[impl ToString]) -> Result<bool> {
    let written = settings.words(key);
    let added: Vec<String> = ports.iter().map(ToString::to_string).filter(|port| !written.contains(port)).collect();
    if added.is_empty() {
        return Ok(false);
    }
    let value = |word: String| word.parse().map_or(Value::String(word), Value::Integer);
    settings.set(key, written.into_iter().chain(added).map(value).collect::<Vec<_>>()).map(|()| true)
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
            assert_eq!([(); 2].map(|()| exclude(&mut agent, EXCLUDED_STABLE_PORTS, &ports).unwrap()), [true, false]);
            assert_eq!(agent.get(EXCLUDED_STABLE_PORTS).unwrap().to_string(), "[22, 80, 443]");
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
