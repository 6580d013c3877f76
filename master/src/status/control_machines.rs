//! Learns from this machine's supervisor how the control machines are.

use super::StatusMonitor;
use crate::read_model::ReadModel;
use control_machines::Health;
use proffer_proto::v1;
use std::{path::Path, time::Duration};
use tokio::{
    io::AsyncReadExt,
    net::UnixStream,
    time::{sleep, timeout},
};

const INTERVAL: Duration = Duration::from_secs(1);

/// After this time without an answer, the status promises nothing any more.
const TIMEOUT: Duration = Duration::from_secs(5);

impl StatusMonitor {
    pub(super) async fn follow_control_machines(&self, model: &ReadModel) {
        while let Some(socket) = &self.health_socket {
            let health = timeout(TIMEOUT, ask(socket)).await.ok().flatten();
            self.with_term(model, |term| term.observations.control = health);
            sleep(INTERVAL).await;
        }
    }
}

async fn ask(socket: &Path) -> Option<Health> {
    let mut answer = Vec::new();
    UnixStream::connect(socket).await.ok()?.read_to_end(&mut answer).await.ok()?;
    serde_json::from_slice(&answer).ok()
}

/// Each loss also needs a standby master to be left.
pub(super) fn summary(health: &Health, servers: &[v1::ServerRecord]) -> v1::ControlMachines {
    let running =
        servers.iter().filter(|server| server.down.is_empty()).filter_map(|server| server.announcement.as_ref());
    let standbys = running.filter(|said| said.role == super::announcement::MASTER).count();
    let number = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    v1::ControlMachines {
        count: number(health.machines.members.len()),
        survived_losses: number(health.survived_losses().map_or(standbys, |survived| survived.min(standbys))),
        backup_ms: health.backup_ms().unwrap_or(0),
    }
}
