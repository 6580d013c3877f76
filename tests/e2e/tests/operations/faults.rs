//! Unplanned events. Requests may fail only if the machine carries traffic, and the cluster has to keep working.

use crate::operations::cluster::{BALANCER, Cluster};
use anyhow::{Result, ensure};
use harness::wait::eventually;
use proffer_client::datetime::now;

/// How long a load balancer stays away: long enough for `proffer status` to have to show it.
const BALANCER_AWAY_MS: u64 = 22_000;

/// How a machine fails.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    /// Its power is cut, and it boots again later.
    Lost,
    /// Its processes stand still, while its kernel still accepts connections.
    Frozen,
    /// Its power is cut, and a new control machine takes its place.
    Replaced,
}

impl Cluster {
    /// Takes a machine away, deploys a new version and submits a job without it, and brings it back.
    pub(crate) async fn fail_machine(&mut self, index: usize, failure: Failure) -> Result<()> {
        let (began, machine) = (now(), &self.machines[index]);
        let (is_balancer, is_agent) = (machine.address == BALANCER, machine.runs("agent"));
        println!("  {}", machine.address);
        let fault = (is_balancer || is_agent).then(|| self.record.borrow_mut().begin_fault(began));
        match failure {
            Failure::Lost | Failure::Replaced => machine.control("power-off").await?,
            Failure::Frozen => machine.control("freeze").await?,
        }
        // Neither command is repeated: each has to wait for the failover by itself.
        let (apps, job) = tokio::join!(self.user.run("proffer app list"), self.jobs.submit("-- true"));
        apps.and(job)?;
        println!("  commands work after {:.1} s", (now() - began) as f64 / 1000.0);
        if is_balancer {
            self.wait_for_failures_until(began + BALANCER_AWAY_MS).await?;
            self.wait_for_problem("haproxy-gen").await?;
        } else {
            self.deploy().await?;
        }
        self.wait_for_problem(self.machines[index].host()).await?;
        let machine = &self.machines[index];
        match failure {
            Failure::Lost => machine.control("boot").await?,
            Failure::Frozen => machine.control("thaw").await?,
            Failure::Replaced => self.replace_control_machine(index).await?,
        }
        let number = self.machines[index].number;
        self.wait_for_recovery().await?;
        let mut record = self.record.borrow_mut();
        record.reruns.extend((failure == Failure::Lost).then(|| (number, began..now())));
        fault.into_iter().for_each(|fault| record.faults[fault].end = now());
        Ok(())
    }

    async fn wait_for_failures_until(&self, time: u64) -> Result<()> {
        eventually(async || {
            ensure!(self.record.borrow().failures.iter().any(|(sent, _)| sent.end > time), "no request has failed");
            Ok(())
        })
        .await
    }

    /// Restarts an agent of the site with a new address. Its instances keep running, and have to get requests again.
    pub(crate) async fn change_address(&mut self) -> Result<()> {
        let hosts: Vec<String> = self.site_instances().await?.into_iter().map(|[_, host]| host).collect();
        let fault = self.record.borrow_mut().begin_fault(now());
        for machine in self.machines.iter_mut().filter(|machine| hosts.first() == Some(machine.host())) {
            let first = format!("10.0.0.{}", machine.number);
            let address = if machine.address == first { format!("10.0.0.{}", machine.number + 100) } else { first };
            println!("  {} becomes {address}", machine.address);
            machine.systemctl("stop").await?;
            machine.set_address(address).await?;
            machine.systemctl("restart").await?;
        }
        self.wait_for_recovery().await?;
        self.record.borrow_mut().faults[fault].end = now();
        Ok(())
    }
}
