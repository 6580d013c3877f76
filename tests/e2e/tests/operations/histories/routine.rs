//! An operator's routine work, as the manual describes it. Each step has to succeed, or to fail as the manual says.

use super::{CONTROLS, History, NODES, faults::unit_of, note};
use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use proffer_client::datetime::now;
use std::time::Duration;
use tokio::sync::MutexGuard;

/// The time between a backup and its restore.
const BACKUP_AGE: Duration = Duration::from_secs(20);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Routine {
    RestartControlMachines,
    RestartAgents,
    RestartLoginNode,
    /// A check finds a wrong setting before a restart.
    MistypeSetting,
    /// A control machine starts without its data.
    ForgetDisk,
    /// A control machine is erased, removed and added again.
    ReinstallControlMachine,
    /// A copy of an agent's machine runs for a while.
    CloneAgent,
    Restore,
    /// All machines lose their power, and boot in any order.
    CutAllPower,
}

impl Routine {
    pub(super) const ALL: [Self; 10] = [
        Self::RestartControlMachines,
        Self::RestartAgents,
        Self::RestartLoginNode,
        Self::MistypeSetting,
        Self::ForgetDisk,
        Self::ReinstallControlMachine,
        Self::CloneAgent,
        Self::Restore,
        Self::Restore,
        Self::CutAllPower,
    ];

    pub(super) const fn stops_tasks(self) -> bool {
        matches!(self, Self::CutAllPower)
    }
}

impl History {
    pub(super) async fn do_routine(&self, routine: Routine) -> Result<()> {
        note(format_args!("ROUTINE {routine:?}"));
        match routine {
            Routine::RestartControlMachines => self.restart_in_turn(&CONTROLS).await?,
            Routine::RestartAgents => self.restart_in_turn(&NODES).await?,
            Routine::RestartLoginNode => drop(self.admin.run("systemctl restart proffer-login-node").await?),
            Routine::MistypeSetting => self.mistype_setting().await?,
            Routine::ForgetDisk => self.forget_disk().await?,
            Routine::ReinstallControlMachine => self.reinstall_control_machine().await?,
            Routine::CloneAgent => self.clone_agent().await?,
            Routine::Restore => self.restore().await?,
            Routine::CutAllPower => self.cut_all_power().await?,
        }
        note(format_args!("finished {routine:?}"));
        Ok(())
    }

    /// Waits until no fault has any of these machines, and keeps further ones away. The order prevents a deadlock.
    async fn reserve(&self, machines: &[&str]) -> Vec<MutexGuard<'_, ()>> {
        let mut guards = Vec::new();
        for (_, lock) in self.machines.iter().filter(|(name, _)| machines.contains(name)) {
            guards.push(lock.lock().await);
        }
        guards
    }

    async fn wait_until_joined(&self, machines: &[&str]) -> Result<()> {
        for machine in machines {
            self.repeat(async || self.site.shell("root", machine).run("proffer machine wait").await).await?;
        }
        Ok(())
    }

    async fn restart_in_turn(&self, machines: &[&str]) -> Result<()> {
        let _alone = self.reserve(machines).await;
        self.wait_until_joined(machines).await?;
        for machine in machines {
            let line = format!("proffer machine check && systemctl restart {}", unit_of(machine));
            self.site.shell("root", machine).run(&line).await?;
            self.wait_until_joined(&[machine]).await?;
        }
        Ok(())
    }

    async fn mistype_setting(&self) -> Result<()> {
        let _alone = self.reserve(&["control2"]).await;
        let line = r#"cd /etc/proffer; echo 'events-kep = "60d"' >>master.toml
            proffer machine check 2>&1; code=$?; sed -i /events-kep/d master.toml; test $code != 0"#;
        let said = self.site.shell("root", "control2").run(line).await?;
        ensure!(said.contains("master.toml") && said.contains("events-kep"), "{said}");
        Ok(())
    }

    async fn forget_disk(&self) -> Result<()> {
        let _alone = self.reserve(&["control3"]).await;
        let root = self.site.shell("root", "control3");
        self.traffic.begin_fault("control3");
        root.run("systemctl stop proffer-control && mv /var/lib/proffer /var/lib/unmounted").await?;
        root.run("! systemctl start proffer-control && systemctl stop proffer-control").await?;
        root.run("test ! -e /var/lib/proffer/control/state.json && rm -rf /var/lib/proffer").await?;
        root.run("mv /var/lib/unmounted /var/lib/proffer && systemctl start proffer-control").await.map(drop)
    }

    async fn reinstall_control_machine(&self) -> Result<()> {
        let _alone = self.reserve(&CONTROLS).await;
        self.wait_until_joined(&CONTROLS).await?;
        let first = self.site.shell("root", "control1");
        let erased = self.site.shell("root", "control3");
        self.traffic.begin_fault("control3");
        erased
            .run("systemctl disable --now proffer-control && rm -r /var/lib/proffer /etc/proffer/control.member")
            .await?;
        let printed = self.repeat(async || first.run("proffer control remove 10.0.0.7").await).await?;
        let setup = printed.lines().find(|line| line.starts_with("proffer setup control"));
        let setup = setup.with_context(|| format!("no command in {printed}"))?;
        erased.run(&format!("{setup} --load-balancer")).await?;
        self.wait_until_joined(&CONTROLS).await
    }

    /// The original must be connected, or the master could not tell the two apart.
    async fn clone_agent(&self) -> Result<()> {
        let _alone = self.reserve(&[&CONTROLS[..], &["node3"]].concat()).await;
        self.wait_until_joined(&["node3"]).await?;
        let name = self.model.borrow_mut().unique("clone");
        // The copy freezes the original for a moment.
        self.traffic.begin_fault("node3");
        self.site.control(&format!("clone node3 {name} 10.0.0.50")).await?;
        let listed = self.repeat(async || self.admin.run("proffer status | grep 'node3 has a copy'").await).await;
        self.site.control(&format!("power-off {name}")).await?;
        std::fs::remove_file(self.site.directory().join(&name).join("disk.img"))?;
        listed.map(drop)
    }

    async fn restore(&self) -> Result<()> {
        let began = now();
        let file = self.model.borrow_mut().unique("backup");
        if self.admin.attempt(&format!("proffer backup create {file}")).await?.code != Some(0) {
            return Ok(());
        }
        tokio::time::sleep(BACKUP_AGE).await;
        let _alone = self.reserve(&CONTROLS).await;
        self.wait_until_joined(&CONTROLS).await?;
        let control = self.site.shell("root", "control1");
        std::fs::copy(self.admin.home().join(&file), control.home().join("backup"))?;
        note(format_args!("restoring {file}"));
        control.run("proffer backup restore backup --control").await?;
        self.model.borrow_mut().restore(began..now());
        Ok(())
    }

    async fn cut_all_power(&self) -> Result<()> {
        let all = [CONTROLS, NODES].concat();
        let _alone = self.reserve(&all).await;
        self.traffic.begin_fault(NODES[0]);
        for verb in ["power-off", "boot"] {
            try_join_all(all.iter().map(async |machine| self.site.control(&format!("{verb} {machine}")).await)).await?;
        }
        Ok(())
    }
}
