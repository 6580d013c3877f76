//! The servers whose pages the master relays, and what it may ask them for.

use crate::console::context::PageContext;
use axum::http::Method;
use master_core::effect::{AgentState, AgentView};
use proffer_server::origin_check::host_of;
use proto_types::{AgentId, server::FRAMEWORK_ROLES};
use reqwest::Url;
use web_console::{Failure, is_loopback, places};

const AGENT: &str = "agent";

/// All pages of agents, haproxy-gen and DNS servers. These name their own addresses, and could name a framework's. So the
/// master uses its certificate for nothing that needs more than `view` on any server.
const READ_ONLY_PATHS: [&str; 3] = ["/", "/ui/servers", "/ui/changes"];

/// A server with pages.
#[derive(Debug)]
pub(super) struct Target {
    pub(super) role: String,
    /// Its host and port.
    pub(super) address: String,
}

impl Target {
    /// The server of this name. Of a framework's instances, it is the leader if that is up.
    pub(super) fn find(context: &PageContext, name: &str) -> Result<Self, Failure> {
        let named = context.status.servers.iter().filter(|server| places::relay_name(server).as_deref() == Some(name));
        let server = named
            .filter_map(|server| Some((!server.down.is_empty(), server.announcement.as_ref()?)))
            .min_by_key(|(is_down, said)| (*is_down, said.is_standby))
            .and_then(|(_, said)| Some((said.role.as_str(), Url::parse(&said.url).ok()?)))
            .and_then(|(role, url)| Some((role, format!("{}:{}", url.host_str()?, url.port_or_known_default()?))));
        let agent = || {
            let id = AgentId::new(name.strip_prefix(AGENT)?.strip_prefix('-')?).ok()?;
            let agent = context.snapshot.agents.get(&id).filter(|agent| can_reach(agent))?;
            Some((AGENT, agent.info.address.clone()))
        };
        let unknown = || Failure::not_found(format!("the master knows no server {name} whose pages it can show"));
        let (role, address) = server.or_else(agent).ok_or_else(unknown)?;
        Ok(Self { role: role.to_owned(), address })
    }

    /// Whether it may get the viewer's token, and show forms. Only administrators let such services join.
    pub(super) fn is_framework(&self) -> bool {
        FRAMEWORK_ROLES.contains(&self.role.as_str())
    }

    /// The address of a path with its parameters on this server. None: it is no page, such as a route of an API.
    pub(super) fn url(&self, method: &Method, path: &str) -> Option<Url> {
        // Parsing resolves `..`, so the check comes afterwards.
        let url = Url::parse(&format!("http://{}/{path}", self.address)).ok()?;
        let is_page = match self.is_framework() {
            true => url.path() == "/" || url.path().starts_with("/ui/"),
            false => method.is_safe() && READ_ONLY_PATHS.contains(&url.path()),
        };
        is_page.then_some(url)
    }
}

/// The path of an agent's own page on the master. None: the master cannot reach it.
pub(in crate::console) fn agent_path(id: &AgentId, agent: &AgentView) -> Option<String> {
    can_reach(agent).then(|| format!("{}{AGENT}-{}/", places::VIA, places::encode(id.as_str())))
}

/// An address on loopback only leads to the agent if it shares the master's machine.
fn can_reach(agent: &AgentView) -> bool {
    let address = &agent.info.address;
    let hostname = agent.info.hostname.as_str();
    let is_here = || is_loopback(hostname) || nix::unistd::gethostname().is_ok_and(|own| own == hostname);
    agent.state == AgentState::Connected && !host_of(address).is_empty() && (!is_loopback(address) || is_here())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_relayed(role: &str, method: &Method, path: &str) -> bool {
        Target { role: role.to_owned(), address: "a:1".to_owned() }.url(method, path).is_some()
    }

    #[test]
    fn only_pages_are_relayed() {
        assert!(is_relayed("marathon", &Method::POST, "ui/actions/scale") && is_relayed("batch", &Method::GET, "?q=a"));
        for path in ["v2/apps", "ui/../v2/apps", "ui/%2E%2e/v2/apps", "ui/..\\v2", "/b:2/ui/", "login"] {
            assert!(!is_relayed("marathon", &Method::GET, path), "{path}");
        }
    }

    #[test]
    fn the_masters_certificate_only_reads_what_every_viewer_may() {
        assert!(is_relayed(AGENT, &Method::GET, "") && is_relayed("haproxy-gen", &Method::GET, "ui/servers?q=a"));
        assert!(!is_relayed(AGENT, &Method::GET, "ui/output?task=a") && !is_relayed("dns", &Method::POST, ""));
    }
}
