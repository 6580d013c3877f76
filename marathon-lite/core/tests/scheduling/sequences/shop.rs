//! The shop on the real cores of marathon-lite and haproxy-gen, with programs that behave as their commands say.

use super::{
    file::{File, Variant},
    program::{Part, Quality, Release},
    routes::Routes,
    rules::Rules,
};
use crate::{reservations, world::World};
use marathon_lite_core::{app::Timestamp, health::ProbeResult, instances::Instance, scheduler::Input};
use proto_types::{TaskId, TaskState};
use std::{fmt, time::Duration};

const AGENT: &str = "cpus:16;mem:8000;disk:1000;ports:[31000-31100]";

/// A good migration takes this long, so that the next step finds it running.
const MIGRATION_TIME: Duration = Duration::from_secs(8);

/// A program that crashes late has passed its trial of 10 s by then.
const LATE_CRASH_TIME: Duration = Duration::from_secs(25);

const DATABASE_OUTAGE: Duration = Duration::from_secs(40);

pub(super) struct Shop {
    pub(super) world: World,
    pub(super) file: File,
    pub(super) rules: Rules,
    /// The version of the root after the first deployment.
    pub(super) first_version: Timestamp,
    /// Whether it prints what happens.
    pub(super) traces: bool,
    /// The password of the last command, if the web app must get it although a migration has failed.
    pub(super) awaited_password: Option<String>,
    routes: Routes,
    numbers: u32,
    database_is_away_until: Timestamp,
}

impl Shop {
    /// A shop whose first release serves.
    pub(super) fn new(variant: Variant) -> Self {
        let world = World::with_exact(reservations::config(), &[("10.0.0.1", AGENT), ("10.0.0.2", AGENT)]);
        let mut shop = Self {
            routes: Routes::new(&world.view()),
            world,
            file: File::new(variant),
            rules: Rules::new(variant),
            first_version: Timestamp::default(),
            traces: false,
            awaited_password: None,
            numbers: 0,
            database_is_away_until: Timestamp::default(),
        };
        assert!(shop.set_secret("right") && shop.set_code() && shop.apply());
        shop.first_version = shop.world.view().root.version();
        shop.wait(40);
        assert_eq!(shop.world.deployments(), 0);
        shop
    }

    pub(super) const fn next_number(&mut self) -> u32 {
        self.numbers += 1;
        self.numbers
    }

    pub(super) const fn now(&self) -> Timestamp {
        Timestamp::from_millis(self.world.now.wall.0)
    }

    /// Lets time pass, and checks the rules after each change.
    pub(super) fn wait(&mut self, seconds: u64) -> bool {
        let mut left = seconds;
        let mut quiet = 0;
        while left > 0 {
            // Steps grow while nothing happens.
            let step = (quiet / 3).clamp(1, left);
            left -= step;
            self.world.tick_after(Duration::from_secs(step));
            let mut has_changed = self.check();
            if self.run_programs() {
                has_changed |= self.check();
            }
            quiet = if has_changed || self.is_launch_due() { 0 } else { quiet + step };
        }
        self.rules.check(&self.world, &self.routes, self.is_database_away());
        true
    }

    fn is_launch_due(&self) -> bool {
        let view = self.world.view();
        view.queue.values().any(|item| item.delay(self.now()).is_zero())
    }

    /// Checks what has happened since the last call. Returns whether anything has.
    pub(super) fn check(&mut self) -> bool {
        if self.world.events.is_empty() {
            return false;
        }
        if self.traces {
            self.trace_state();
        }
        self.routes.follow(&mut self.world);
        self.check_running_migration();
        self.rules.check(&self.world, &self.routes, self.is_database_away());
        true
    }

    pub(super) fn trace(&self, what: fmt::Arguments<'_>) {
        if self.traces {
            println!("{:>5} s  {what}", self.world.now.monotonic.0.as_secs());
        }
    }

    fn trace_state(&self) {
        let view = self.world.view();
        let failed =
            view.specs().filter_map(|spec| Some(format!("{}: {}", spec.id(), view.failed_release(&spec)?.reason)));
        let mut tasks: Vec<Release> = self.world.cluster.alive().map(|(id, task)| Release::of(id, task)).collect();
        tasks.sort();
        self.trace(format_args!("{tasks:?}, {} open, failed: {:?}", view.deployments.len(), Vec::from_iter(failed)));
    }

    pub(super) fn is_database_away(&self) -> bool {
        self.now() < self.database_is_away_until
    }

    /// Ends the tasks whose time has come, and answers the health checks of the others. Returns whether any did either.
    fn run_programs(&mut self) -> bool {
        let mut has_acted = false;
        for instance in self.world.instances() {
            let Some(id) = instance.tasks().next() else { continue };
            let Some(task) = self.world.cluster.tasks.get(id).filter(|task| !task.state.is_terminal()) else {
                continue;
            };
            let release = Release::of(id, task);
            if let Some(end) = self.end_of(&release, task.state, &instance) {
                self.end_task(id, end);
                has_acted = true;
            } else if self.needs_answer(&instance, &release) {
                let hangs = release.quality() == Quality::Hanging;
                let result = if hangs { ProbeResult::Failed("no answer".into()) } else { ProbeResult::Passed };
                self.world.input(Input::Health { instance: instance.id.clone(), check: 0, result });
                has_acted = true;
            }
        }
        self.world.settle();
        has_acted
    }

    /// Further successes change nothing, so each probe only gets the first one.
    fn needs_answer(&mut self, instance: &Instance, release: &Release) -> bool {
        let probe = (instance.id.clone(), Some(0));
        if release.quality() == Quality::Hanging {
            self.world.probes.contains_key(&probe)
        } else {
            self.world.probes.remove(&probe).is_some()
        }
    }

    fn end_of(&self, release: &Release, state: TaskState, instance: &Instance) -> Option<TaskState> {
        let age = self.now().since(instance.staged_at);
        let needs_database = matches!(release.program.part, Part::Database | Part::Web);
        match release.quality() {
            _ if state == TaskState::Killing => Some(TaskState::Killed),
            _ if needs_database && self.is_database_away() => Some(TaskState::Failed),
            Quality::Crashing | Quality::Unstartable => Some(TaskState::Failed),
            Quality::CrashingLate if age >= LATE_CRASH_TIME => Some(TaskState::Failed),
            Quality::Good if release.program.part == Part::Migration && age >= MIGRATION_TIME => {
                Some(TaskState::Finished)
            }
            _ => None,
        }
    }

    fn end_task(&mut self, id: &TaskId, end: TaskState) {
        self.world.cluster.update(id, end, self.world.now.wall);
    }

    pub(super) fn kill_one(&mut self, part: Part) -> bool {
        let found = self.world.cluster.alive().find(|(id, task)| Release::of(id, task).program.part == part);
        let Some(id) = found.map(|(id, _)| id.clone()) else { return false };
        self.end_task(&id, TaskState::Failed);
        self.world.settle();
        self.check();
        true
    }

    /// The database fails for a while, and so does every web instance.
    pub(super) fn take_database_away(&mut self) -> bool {
        self.database_is_away_until = self.now().after(DATABASE_OUTAGE);
        true
    }

    pub(super) fn change_leader(&mut self) -> bool {
        self.world.crash();
        self.world.settle();
        self.routes.reconnect(&self.world.view());
        self.check();
        true
    }
}
