//! Checks the machine regularly, and tells the core its conditions. No check writes anything or starts a process.
//!
//! The address and the engine have their own loops, so that a name server or an engine that hangs delays nothing else.

pub mod address;
mod disks;
pub(crate) mod engine;
pub(crate) mod users;

use crate::{
    event::Event,
    gc::images::{Images, Unremoved},
    resources::disk::Disk,
    usage::Usages,
};
use agent_core::Input;
use agent_executor::layout::Layout;
use disks::Disks;
use engine::EngineState;
use proffer_server::shutdown::CancellationToken;
use proto_types::AgentCondition;
use std::time::Duration;
use tokio::{
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::sleep,
};
use tracing::{info, warn};

const INTERVAL: Duration = Duration::from_secs(2);

/// Starts the checks of the machine, and the removal of images, which follows those of the engine.
pub(crate) async fn start(
    images: Images,
    name: address::PublishedName,
    (usages, disk): (Usages, watch::Sender<Option<Disk>>),
    events: mpsc::Sender<Event>,
    stop: &CancellationToken,
) {
    let layout = images.layout.clone();
    let headroom = images.policy.headroom;
    let (address, address_checks) = name.watch();
    let (engine_state, engine) = watch::channel(Default::default());
    let engine_checks = engine::run(images.engine.clone(), engine_state);
    let (report, unremoved) = watch::channel(None);
    let checks = Checks { layout, headroom, usages, address, engine: engine.clone(), unremoved, disk, events };
    let checks = checks.start().await;
    let all = async move { tokio::join!(checks, address_checks, engine_checks, images.run(engine, report)) };
    tokio::spawn(stop.clone().run_until_cancelled_owned(Box::pin(all)));
}

struct Checks {
    layout: Layout,
    /// The part of the disk that is to stay free.
    headroom: f64,
    usages: Usages,
    address: watch::Receiver<Option<AgentCondition>>,
    engine: watch::Receiver<EngineState>,
    unremoved: watch::Receiver<Option<Unremoved>>,
    /// Gets each measurement of the work directory's disk.
    disk: watch::Sender<Option<Disk>>,
    events: mpsc::Sender<Event>,
}

impl Checks {
    /// Checks once, so that the agent registers with its conditions, and returns the loop of all further checks.
    async fn start(self) -> impl Future<Output = ()> {
        let mut disks = self.check(Disks::default()).await;
        async move {
            loop {
                sleep(INTERVAL).await;
                disks = self.check(disks).await;
            }
        }
    }

    async fn check(&self, before: Disks) -> Disks {
        let layout = self.layout.clone();
        let engine = self.engine.borrow().clone();
        let description = engine.description().cloned();
        let disks = spawn_blocking(move || before.measure(&layout, description)).await.unwrap_or_default();
        self.disk.send_replace(disks.own);
        let unremoved = self.unremoved.borrow().clone();
        let mut conditions = disks.conditions(self.headroom, || self.usages.largest_writers(), unremoved.as_ref());
        conditions.extend(self.address.borrow().iter().cloned().chain(engine.condition()));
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
