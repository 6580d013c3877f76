//! A machine of the site, and the servers that `proffer setup` has put there.

use anyhow::{Context, Result};
use e2e::site::{Shell, Site};

pub(crate) struct Machine {
    /// The last part of its first address.
    pub(crate) number: u8,
    pub(crate) address: String,
    /// Root's shell.
    pub(crate) shell: Shell,
    /// The command of `proffer setup` that it has joined with.
    pub(crate) setup: String,
}

impl Machine {
    /// Boots a new machine. As in the manual, control machines start at 10.0.0.5, and agents at 10.0.0.11.
    pub(crate) async fn add(site: &Site, address: &str) -> Result<Self> {
        let number: u8 = address.strip_prefix("10.0.0.").context("an address outside the network")?.parse()?;
        let name = if number > 10 { format!("node{}", number - 10) } else { format!("control{}", number - 4) };
        Ok(Self { number, address: address.to_owned(), shell: site.add(&name, address).await?, setup: String::new() })
    }

    /// The cluster knows agents by their names, and control machines by their addresses.
    pub(crate) fn host(&self) -> &String {
        if self.runs("agent") { &self.shell.machine } else { &self.address }
    }

    /// The servers that report to the masters.
    pub(crate) fn roles(&self) -> Vec<&'static str> {
        let own: &[&str] = if self.unit() == "agent" { &["agent"] } else { &["master", "marathon", "batch", "docker"] };
        own.iter().copied().chain(self.setup.contains("--load-balancer").then_some("haproxy-gen")).collect()
    }

    pub(crate) fn runs(&self, role: &str) -> bool {
        self.roles().contains(&role)
    }

    /// `control` or `agent`.
    pub(crate) fn unit(&self) -> &str {
        self.setup.split(' ').nth(2).unwrap_or_default()
    }

    /// Applies a command of `tests/site/site`, such as `power-off`.
    pub(crate) async fn control(&self, command: &str) -> Result<()> {
        self.shell.site.control(&format!("{command} {}", self.shell.machine)).await
    }

    pub(crate) async fn systemctl(&self, verb: &str) -> Result<()> {
        self.shell.run(&format!("systemctl {verb} proffer-{}", self.unit())).await.map(drop)
    }

    /// The command lines of the processes that its unit has started, each behind its process id.
    pub(crate) async fn children(&self) -> Result<Vec<String>> {
        let listed = self.shell.run(&format!("pgrep -aP $(systemctl show -P MainPID proffer-{})", self.unit())).await?;
        Ok(listed.lines().map(str::to_owned).collect())
    }
}
