//! What the tests of the database sample share: a client that writes rows, and the list of the servers.

use super::SCRIPTS;
use anyhow::{Context, Result};
use e2e::site::{Shell, Site};
use serde_json::Value;
use std::collections::BTreeMap;

/// Writes rows to all servers of some databases from the laptop.
pub(super) struct Client {
    laptop: Shell,
    databases: String,
}

impl Client {
    pub(super) async fn start(site: &Site, databases: &[&str]) -> Result<Self> {
        let token = site.shell("root", "control1").run("proffer token create service --may view --quiet").await?;
        let laptop = site.shell("ann", "laptop");
        let dns = format!("proffer dns --master 10.0.0.5:5050 --join {token} --dir dns --listen 127.0.0.1:8053");
        laptop.run(&format!("setsid --fork {dns} &>dns.log")).await?;
        let databases = databases.join(" ");
        laptop.run(&format!("setsid --fork python {SCRIPTS}/rows.py write {databases} &>rows.log")).await?;
        Ok(Self { laptop, databases })
    }

    /// Waits until every server takes rows, and fails if one has lost any.
    pub(super) async fn check(&self) -> Result<String> {
        self.laptop.run(&format!("python {SCRIPTS}/rows.py check {}", self.databases)).await
    }
}

/// The host of each healthy server of a database, by its task's id.
pub(super) async fn servers(site: &Site, database: &str) -> Result<BTreeMap<String, String>> {
    let listed =
        site.shell("ann", "laptop").run(&format!("proffer tasks --active --json --framework {database}")).await?;
    let mut servers = BTreeMap::new();
    for task in serde_json::from_str::<Vec<Value>>(&listed)? {
        if task["state"] == "RUNNING" && task["healthy"] == true {
            servers.insert(text(&task["id"])?, text(&task["hostname"])?);
        }
    }
    Ok(servers)
}

pub(super) fn text(value: &Value) -> Result<String> {
    value.as_str().map(str::to_owned).with_context(|| format!("{value} is no text"))
}
