//! A PostgreSQL whose rows must never disappear, and pairs of faults that hit it. The operator only does what
//! `proffer status` says.

use crate::operations::{cluster::Cluster, visitors};
use anyhow::{Context, Result, ensure};
use e2e::workloads::database::{app, url};
use harness::wait::eventually;
use proffer_client::datetime::now;
use serde_json::Value;
use std::fs;

impl Cluster {
    pub(crate) async fn add_database(&self) -> Result<()> {
        let mut app = app("/db");
        app["cpus"] = 0.1.into();
        app["env"]["LISTEN"] = "*".into();
        app["labels"]["VIP_0"] = "/orders:5433".into();
        fs::write(self.user.home().join("db.json"), app.to_string())?;
        self.user.run("proffer apply -f db.json").await?;
        eventually(async || self.sql("create table if not exists orders (id int primary key)").await).await.map(drop)
    }

    /// Checks that all earlier rows are there, and adds one.
    pub(crate) async fn add_row(&mut self) -> Result<()> {
        eventually(async || self.sql("select 1").await).await?;
        let found = self.sql("select count(*) from orders").await?;
        ensure!(found == self.rows.to_string(), "the database has {found} of {} rows", self.rows);
        self.rows += 1;
        self.sql(&format!("insert into orders values ({})", self.rows)).await.map(drop)
    }

    async fn database_task(&self) -> Result<Option<Value>> {
        let app = self.json("app show /db").await?;
        Ok(app["tasks"].as_array().into_iter().flatten().find(|task| task["state"] == "TASK_RUNNING").cloned())
    }

    async fn sql(&self, statement: &str) -> Result<String> {
        self.user.run(&format!("psql -XAtqc '{statement}' '{}'", url(&self.database_address().await?))).await
    }

    pub(crate) async fn database_address(&self) -> Result<String> {
        let task = self.database_task().await?.context("the database does not run")?;
        Ok(format!("{}:{}", task["host"].as_str().unwrap_or_default(), task["ports"][0]))
    }

    pub(crate) async fn database_machine(&self) -> Result<usize> {
        let task = self.database_task().await?.context("the database does not run")?;
        self.machines.iter().position(|machine| task["host"] == *machine.host()).context("an unknown host")
    }

    /// Waits for a remedy with these words, and runs it.
    async fn follow_remedy(&self, words: &str) -> Result<()> {
        let remedy = eventually(async || {
            let problems = visitors::problems(&self.user).await?;
            let remedy =
                problems.iter().filter_map(|problem| problem["remedy"].as_str()).find(|line| line.contains(words));
            remedy.map(str::to_owned).with_context(|| format!("no remedy has {words:?}: {problems:?}"))
        })
        .await?;
        println!("  {remedy}");
        self.user.run(&remedy).await.map(drop)
    }

    /// The machine of the database reboots during a release that crashes.
    pub(crate) async fn release_badly_and_reboot(&mut self) -> Result<()> {
        let index = self.database_machine().await?;
        self.user.run("proffer app update /db cmd='exit 1' --no-wait").await?;
        self.wait_for_problem("rollback").await?;
        let fault = self.cut_power(index).await?;
        self.machines[index].control("boot").await?;
        self.follow_remedy("rollback").await?;
        self.recover_from(fault, index).await
    }

    /// The machine of the database is lost. It returns after a restore of a backup without the last row.
    pub(crate) async fn lose_database_and_restore(&mut self) -> Result<()> {
        let index = self.database_machine().await?;
        let backup = self.back_up().await?;
        self.add_row().await?;
        let fault = self.cut_power(index).await?;
        self.wait_for_problem("proffer volume detach").await?;
        self.wait_for_site().await?;
        ensure!(self.database_task().await?.is_none(), "the database runs without its volume");
        self.restore_from(&backup).await?;
        self.machines[index].control("boot").await?;
        eventually(async || self.expect_all_servers().await).await?;
        self.follow_remedy("backup release").await?;
        self.recover_from(fault, index).await
    }

    /// Returns the fault's index in the record.
    async fn cut_power(&mut self, machine: usize) -> Result<usize> {
        let fault = self.record.borrow_mut().begin_fault(now());
        self.machines[machine].control("power-off").await.map(|()| fault)
    }

    async fn recover_from(&self, fault: usize, machine: usize) -> Result<()> {
        self.wait_for_recovery().await?;
        let mut record = self.record.borrow_mut();
        record.faults[fault].end = now();
        let period = record.faults[fault].clone();
        record.reruns.push((self.machines[machine].number, period));
        Ok(())
    }
}
