//! One user runs the database sample twice from its app file, as staging and production.

use super::{
    databases::{Client, servers, text},
    leading_machine,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    binary::sample,
    site::{Shell, Site},
    wait::eventually,
};
use serde_json::Value;
use std::{collections::BTreeMap, fs};

const APP: &str = include_str!("../../../../frameworks/samples/database/app.yaml");
const DATABASES: [&str; 2] = ["staging", "production"];
const NODES: [&str; 3] = ["node1", "node2", "node3"];

struct Shop {
    site: Site,
    ann: Shell,
    client: Client,
    /// The host of each server that should run, by its task's id.
    expected: BTreeMap<String, String>,
}

impl Shop {
    async fn deploy() -> Result<Self> {
        let site = Site::with_agents(3, NODES.len()).await?;
        site.shell("root", "control1").run("proffer user change ann --may developer,framework:shop").await?;
        for node in NODES {
            site.shell("root", node).run("docker pull redis").await?;
        }
        let ann = site.shell("ann", "login");
        site.shell("root", "login").run("mkdir -m 755 /home/shop").await?;
        fs::copy(sample("database")?, ann.path("/home/shop/database"))?;
        ann.run("proffer token create user --quiet | proffer secret set /shop/token").await?;
        for database in DATABASES {
            fs::write(ann.home().join(format!("{database}.yaml")), APP.replace("cache", database))?;
            ann.run(&format!("proffer apply -f {database}.yaml")).await?;
        }
        let client = Client::start(&site, &DATABASES).await?;
        client.check().await?;
        let mut shop = Self { site, ann, client, expected: BTreeMap::new() };
        shop.expected = eventually(async || shop.servers().await).await?;
        Ok(shop)
    }

    async fn servers(&self) -> Result<BTreeMap<String, String>> {
        let mut all = BTreeMap::new();
        for database in DATABASES {
            all.extend(servers(&self.site, database).await?);
        }
        ensure!(all.len() == DATABASES.len() * NODES.len(), "some servers are missing: {all:?}");
        Ok(all)
    }

    /// The record of a database's framework, which must be the only one of its name.
    async fn framework(&self, database: &str) -> Result<Value> {
        let listed: Vec<Value> = serde_json::from_str(&self.ann.run("proffer frameworks --json").await?)?;
        let mut named: Vec<Value> = listed.into_iter().filter(|framework| framework["name"] == database).collect();
        ensure!(named.len() == 1, "not one framework: {named:?}");
        Ok(named.remove(0))
    }

    /// The host of the active scheduler, if a standby waits too.
    async fn host_of_scheduler(&self, database: &str) -> Result<String> {
        let framework = self.framework(database).await?;
        let standbys = framework["standby_hostnames"].as_array().context("no list of standbys")?;
        ensure!(framework["state"] == "CONNECTED" && standbys.len() == 1, "{framework}");
        text(&framework["hostname"])
    }

    /// Each chosen server should now run as its next task, on the same host.
    fn expect_restarts(&mut self, is_chosen: impl Fn(&str, &str) -> bool) -> Result<()> {
        for (task, host) in std::mem::take(&mut self.expected) {
            let (server, launch) = task.split_once('.').context("a task's id has no number")?;
            let launch = launch.parse::<u32>()? + u32::from(is_chosen(server, &host));
            self.expected.insert(format!("{server}.{launch}"), host);
        }
        Ok(())
    }

    async fn check(&self, step: &str) -> Result<()> {
        let has_settled = async || {
            for database in DATABASES {
                self.host_of_scheduler(database).await?;
            }
            let servers = self.servers().await?;
            ensure!(servers == self.expected, "{servers:?} run instead of {:?}", self.expected);
            Ok(())
        };
        eventually(has_settled).await.with_context(|| format!("after {step}"))?;
        println!("{step}: {}", self.client.check().await.with_context(|| format!("after {step}"))?);
        Ok(())
    }

    async fn replace_token(&self) -> Result<()> {
        let tokens: Vec<Value> = serde_json::from_str(&self.ann.run("proffer token list --json").await?)?;
        let latest =
            tokens.iter().filter(|token| token["name"] == "ann").max_by_key(|token| token["created_ms"].as_u64());
        let old = text(&latest.context("ann has no token")?["id"])?;
        self.ann.run("proffer token create user --quiet | proffer secret set /shop/token").await?;
        self.ann.run(&format!("proffer token withdraw {old}")).await.map(drop)
    }

    /// Turns the machine of production's active scheduler off until a standby has taken over. Returns the machine.
    async fn power_off_scheduler(&self) -> Result<String> {
        let host = self.host_of_scheduler("production").await?;
        self.site.control(&format!("power-off {host}")).await?;
        let is_elsewhere = async || {
            let framework = self.framework("production").await?;
            ensure!(framework["state"] == "CONNECTED" && framework["hostname"] != host, "{framework}");
            Ok(())
        };
        eventually(is_elsewhere).await?;
        self.site.control(&format!("boot {host}")).await?;
        Ok(host)
    }
}

#[harness::test]
async fn schedulers_are_updated_and_lose_power_while_their_servers_keep_running() -> Result<()> {
    let mut shop = Shop::deploy().await?;
    shop.check("the deployment").await?;
    shop.ann.run("proffer run -- getent hosts production-0.production.proffer").await?;

    for database in DATABASES {
        shop.ann
            .run(&format!("sed -i 's/mem: 64/mem: 96/' {database}.yaml && proffer apply -f {database}.yaml"))
            .await?;
    }
    shop.check("an update of the schedulers").await?;

    for database in DATABASES {
        let host = shop.host_of_scheduler(database).await?;
        shop.site.shell("root", &host).run(&format!("pkill -KILL -f '^/home/shop/database {database}'")).await?;
    }
    shop.check("a kill of the schedulers").await?;

    shop.replace_token().await?;
    shop.check("a new token").await?;

    shop.ann.run("sed -i 's/REVISION: .*/REVISION: \"2\"/' staging.yaml && proffer apply -f staging.yaml").await?;
    shop.expect_restarts(|server, _| server.starts_with("staging"))?;
    shop.check("a new revision of staging").await?;

    let leader = leading_machine(&shop.site).await?;
    shop.site.control(&format!("power-off {leader}")).await?;
    shop.check("the leading master lost power").await?;

    let lost = shop.power_off_scheduler().await?;
    shop.expect_restarts(|_, host| host == lost)?;
    shop.check("the scheduler's agent lost power").await?;
    ensure!(shop.servers().await? == shop.expected, "a server has restarted late");
    Ok(())
}
