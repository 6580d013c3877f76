//! What the tasks of the shop have done, as the agents saw it.

use super::program::{Part, Program, Quality, Release};
use crate::world::World;
use marathon_lite_core::app::Timestamp;
use proto_types::{TaskId, TaskState};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// An instance that has served for this long shows that its release works.
const TRIAL_TIME: Duration = Duration::from_secs(10);

/// A task that has not ended.
#[derive(Debug)]
pub(super) struct Live {
    pub(super) release: Release,
    /// When it passed its first health check.
    serves_since: Option<Timestamp>,
}

/// What has happened between two checks.
#[derive(Debug, Default)]
pub(super) struct News {
    pub(super) launched: Vec<Release>,
    /// The instances that served, and that marathon-lite has stopped.
    pub(super) stopped: Vec<Release>,
}

#[derive(Debug, Default)]
pub(super) struct Evidence {
    seen: BTreeSet<TaskId>,
    live: BTreeMap<TaskId, Live>,
    /// The releases of which an instance has served for the time of a trial.
    pub(super) proven: BTreeSet<Release>,
    /// The apps of which an instance has ever served.
    pub(super) has_served: BTreeSet<String>,
    /// The migrations that have succeeded, in their order.
    pub(super) migrated: Vec<Program>,
}

impl Evidence {
    pub(super) fn follow(&mut self, world: &World) -> News {
        let now = Timestamp::from_millis(world.now.wall.0);
        let mut news = News::default();
        if world.cluster.tasks.len() > self.seen.len() {
            for (id, task) in &world.cluster.tasks {
                if self.seen.insert(id.clone()) {
                    let release = Release::of(id, task);
                    news.launched.push(release.clone());
                    self.live.insert(id.clone(), Live { release, serves_since: None });
                }
            }
        }
        for instance in world.instances().iter().filter(|instance| instance.serves()) {
            if let Some(live) = instance.tasks().next().and_then(|task| self.live.get_mut(task)) {
                live.serves_since.get_or_insert(now);
                self.has_served.insert(live.release.app.to_string());
            }
        }
        for (id, live) in std::mem::take(&mut self.live) {
            if live.serves_since.is_some_and(|since| now.since(since) >= TRIAL_TIME) {
                self.proven.insert(live.release.clone());
            }
            match world.cluster.tasks[&id].state {
                TaskState::Killing | TaskState::Killed if live.serves() => news.stopped.push(live.release),
                TaskState::Finished => self.migrated.push(live.release.program),
                TaskState::Staging | TaskState::Running => drop(self.live.insert(id, live)),
                _ => {}
            }
        }
        news
    }

    pub(super) fn live(&self, part: Part) -> impl Iterator<Item = &Live> {
        self.live.values().filter(move |live| live.release.program.part == part)
    }

    pub(super) fn serving(&self, part: Part) -> impl Iterator<Item = &Release> {
        self.live(part).filter(|live| live.serves()).map(|live| &live.release)
    }
}

impl Live {
    /// A pod without a health check counts as serving in the moment before it crashes.
    fn serves(&self) -> bool {
        self.serves_since.is_some() && self.release.quality() != Quality::Crashing
    }
}
