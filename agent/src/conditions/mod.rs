//! Checks the machine regularly, and tells the core its conditions. No check writes anything or starts a process.
//!
//! The address and the engine have their own loops, so that a name server or an engine that hangs delays nothing else.

pub mod address;
mod disks;
pub(crate) mod engine;
pub(crate) mod users;

use crate::{event::Event, resources::disk::Disk, usage::Usages};
use agent_core::Input;
use agent_executor::layout::Layout;
use disks::Disks;
use engine::EngineState;
use proto_types::AgentCondition;
use std::time::Duration;
use tokio::{
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::sleep,
};
use tracing::{info, warn};

const INTERVAL: Duration = Duration::from_secs(2);

pub(crate) struct Checks {
    pub(crate) layout: Layout,
    /// The part of the disk that is to stay free.
    pub(crate) headroom: f64,
    pub(crate) usages: Usages,
    pub(crate) address: watch::Receiver<Option<AgentCondition>>,
    pub(crate) engine: watch::Receiver<EngineState>,
    /// Gets each measurement of the work directory's disk.
    pub(crate) disk: watch::Sender<Option<Disk>>,
    pub(crate) events: mpsc::Sender<Event>,
}

impl Checks {
    /// Checks once, so that the agent registers with its conditions, and returns the loop of all further checks.
    pub(crate) async fn start(self) -> impl Future<Output = ()> {
        let mut disks = self.check(Disks::default()).await;
        async move {
            loop {
                sleep(INTERVAL).await;
                disks = self.check(disks).await;
            }
        }
    }

    async fn check(&self, before: Disks) -> Disks {
        let (layout, engine) = (self.layout.clone(), self.engine.borrow().clone());
        let directory = engine.directory.clone();
        let disks = spawn_blocking(move || before.measure(&layout, directory)).await.unwrap_or_default();
        self.disk.send_replace(disks.own);
        let mut conditions = disks.conditions(self.headroom, &self.usages);
        conditions.extend(self.address.borrow().iter().cloned().chain(engine.fault));
        conditions.extend(self.usages.volumes_over_size());
        // Also if nothing has changed, because a driver that has begun anew knows none.
        let _ = self.events.send(Event::Input(Input::Checked(conditions))).await;
        disks
    }
}

pub(crate) fn log_changes(before: &[AgentCondition], after: &[AgentCondition]) {
    let lacks = |all: &[AgentCondition], one: &AgentCondition| !all.iter().any(|other| other.is_same(one));
    for begun in after.iter().filter(|one| lacks(before, one)) {
        warn!(condition = begun.kind.name(), "the agent {}. {}", begun.kind.title(), begun.message);
    }
    for ended in before.iter().filter(|one| lacks(after, one)) {
        info!(condition = ended.kind.name(), subject = ended.subject, "a condition of the agent has ended");
    }
}
