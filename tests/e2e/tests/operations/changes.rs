//! Changes that the cluster carries out by itself once they are requested. None of them may lose a request.

use crate::operations::cluster::Cluster;
use anyhow::{Result, ensure};
use harness::wait::eventually;
use proffer_client::datetime::now;
use serde_json::json;

/// The fields that give the site the variables which it shows at `/settings`.
pub(crate) const SETTINGS: &str = concat!(
    r#"'secrets={"secret":{"source":"secret:/setting"},"config":{"source":"config:/setting"}}' "#,
    r#"'env={"SECRET":{"secret":"secret"},"CONFIG":{"secret":"config"}}'"#,
);

impl Cluster {
    /// `kind` is `secret` or `config`.
    pub(crate) async fn set(&self, kind: &str, value: &str) -> Result<()> {
        self.user.run(&format!("echo {value} | proffer {kind} set /setting -")).await.map(drop)
    }

    /// Changes the site's configuration file and its secret, and rolls the secret back.
    pub(crate) async fn change_configuration(&self) -> Result<()> {
        let value = format!("v{}", now());
        self.set("config", &value).await?;
        self.expect_settings(&format!("first {value}")).await?;
        self.set("secret", &value).await?;
        self.expect_settings(&format!("{value} {value}")).await?;
        let job = format!("--secret-env SECRET=secret:/setting -- sh -c 'test $SECRET = {value}'");
        self.user.run(&format!("proffer job submit --wait -c 0.1 --mem 32 {job}")).await?;
        self.user.run("proffer secret rollback /setting 1").await?;
        self.expect_settings(&format!("first {value}")).await
    }

    async fn expect_settings(&self, expected: &str) -> Result<()> {
        self.wait_for_site().await?;
        for _ in 0..2 * self.instances {
            let shown = self.visitors.get("http://web.test/settings").await?;
            ensure!(shown == expected, "the site has the settings {shown:?}, not {expected:?}");
        }
        Ok(())
    }

    /// The visitors' ten requests per second are too many for the first target, and too few for the second.
    pub(crate) async fn autoscale(&mut self) -> Result<()> {
        self.scale(2).await?;
        for (target, instances) in [(1, 3), (1000, 1)] {
            let rule =
                json!({"minInstances": 1, "maxInstances": 3, "requestsPerSecond": target, "scaleDownDelaySeconds": 1});
            self.user.run(&format!("proffer app update /web 'autoscale={rule}'")).await?;
            self.instances = instances;
            self.wait_for_site().await?;
        }
        self.user.run("proffer app update /web autoscale=disabled").await?;
        self.scale(2).await
    }

    /// Gathers the site on one agent, and spreads it again.
    pub(crate) async fn rebalance(&mut self) -> Result<()> {
        self.scale(2).await?;
        if self.is_spread().await? {
            self.empty_agents().await?;
        }
        ensure!(!self.is_spread().await?, "the site should be on the one agent that was not drained");
        // The request ends without a move while jobs fill the other agents.
        self.jobs.change_backlog("hold").await?;
        eventually(async || {
            self.user.run("proffer rebalance /web --max-per-hour 3600").await?;
            ensure!(self.is_spread().await?, "the site is still on one agent");
            Ok(())
        })
        .await?;
        self.jobs.change_backlog("release").await
    }

    async fn is_spread(&self) -> Result<bool> {
        Ok(matches!(&self.site_instances().await?[..], [[_, one], [_, other]] if one != other))
    }
}
