//! Faults of one machine. Each is repaired after its time.

use super::{CONTROLS, History, note};
use anyhow::Result;
use std::time::Duration;

/// Puts the id of a random server, executor or load balancer into `$pid`.
const ANY_PROCESS: &str = "pid=$(pgrep '^(proffer|java|haproxy)' | shuf -n 1); ps -o args= $pid | cut -c -80";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FaultKind {
    PowerOff,
    Reboot,
    Freeze,
    Disconnect,
    FillDisk,
    StopUnit,
    KillProcess,
    HangProcess,
    RestartEngine,
    ChangeAddress,
}

#[derive(Debug)]
pub(super) struct Fault {
    pub(super) kind: FaultKind,
    pub(super) machine: &'static str,
    pub(super) length: Duration,
}

impl FaultKind {
    pub(super) const ALL: [Self; 10] = [
        Self::PowerOff,
        Self::Reboot,
        Self::Freeze,
        Self::Disconnect,
        Self::FillDisk,
        Self::StopUnit,
        Self::KillProcess,
        Self::HangProcess,
        Self::RestartEngine,
        Self::ChangeAddress,
    ];

    pub(super) const fn needs_agent(self) -> bool {
        matches!(self, Self::RestartEngine | Self::ChangeAddress)
    }
}

pub(super) fn unit_of(machine: &str) -> &'static str {
    if CONTROLS.contains(&machine) { "proffer-control" } else { "proffer-agent" }
}

impl History {
    pub(super) async fn inject(&self, fault: &Fault) -> Result<()> {
        let _alone = self.machines[fault.machine].lock().await;
        self.traffic.begin_fault(fault.machine);
        note(format_args!("FAULT {fault:?}"));
        let root = self.site.shell("root", fault.machine);
        let unit = unit_of(fault.machine);
        let control = async |verb: &str| self.site.control(&format!("{verb} {}", fault.machine)).await;
        let between = async |harm: &str, repair: &str| {
            control(harm).await?;
            tokio::time::sleep(fault.length).await;
            control(repair).await
        };
        match fault.kind {
            FaultKind::PowerOff => between("power-off", "boot").await?,
            FaultKind::Freeze => between("freeze", "thaw").await?,
            FaultKind::Disconnect => between("disconnect", "connect").await?,
            FaultKind::FillDisk => between("fill", "free").await?,
            FaultKind::Reboot => control("reboot").await?,
            FaultKind::StopUnit => {
                let seconds = fault.length.as_secs();
                root.run(&format!("systemctl stop {unit} && sleep {seconds} && systemctl start {unit}")).await?;
            }
            // The chosen process may end by itself first.
            FaultKind::KillProcess => {
                note(format_args!("killed {}", root.attempt(&format!("{ANY_PROCESS}; kill -9 $pid")).await?.output));
            }
            FaultKind::HangProcess => {
                let line = format!("{ANY_PROCESS}; kill -STOP $pid; sleep {}; kill -CONT $pid", fault.length.as_secs());
                note(format_args!("hung {}", root.attempt(&line).await?.output));
            }
            FaultKind::RestartEngine => {
                drop(root.run("systemctl reset-failed docker; systemctl restart docker").await?)
            }
            FaultKind::ChangeAddress => {
                let address = std::fs::read_to_string(self.site.directory().join(fault.machine).join("address"))?;
                let last: u8 = address.trim().trim_start_matches("10.0.0.").parse()?;
                let other = if last > 100 { last - 100 } else { last + 100 };
                self.site.control(&format!("readdress {} 10.0.0.{other}", fault.machine)).await?;
                root.run(&format!("systemctl restart {unit}")).await?;
            }
        }
        note(format_args!("repaired {fault:?}"));
        Ok(())
    }
}
