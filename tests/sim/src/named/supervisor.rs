//! Runs the schedulers of a named framework as an app with two instances, submits work to them, and disturbs them.

use crate::{
    faults::Fault,
    kernel::{
        Event,
        hosts::{FrameworkIndex, Host, SchedulerIndex},
        time::Time,
    },
    world::World,
};
use framework_core::{Input, UserCall};
use std::time::Duration;

/// The active scheduler and one standby.
const INSTANCES: usize = 2;

/// What keeps the schedulers of a named framework running.
#[derive(Debug, Default)]
pub struct Supervisor {
    /// The schedulers with lower indices have an old version, and are replaced one by one.
    first_updated: u32,
    /// No scheduler starts before this time.
    paused_until: Time,
}

impl World {
    /// The framework's schedulers whose processes run, the oldest first.
    pub(crate) fn running_schedulers(&self, framework: FrameworkIndex) -> Vec<SchedulerIndex> {
        let all = (0..).map(SchedulerIndex).zip(&self.schedulers);
        all.filter(|(_, host)| host.framework == framework && host.session.is_some()).map(|(index, _)| index).collect()
    }

    /// Whether it has the right number of schedulers, all of the newest version.
    pub(crate) fn is_deployed(&self, framework: FrameworkIndex) -> bool {
        let running = self.running_schedulers(framework);
        running.len() == INSTANCES && running[0].0 >= self.framework(framework).supervisor.first_updated
    }

    pub(crate) fn plan_supervisor(&mut self, framework: FrameworkIndex) {
        let pause = self.kernel.rngs.users.between(Duration::from_millis(100), Duration::from_secs(3));
        self.kernel.after(pause, Event::SupervisorActs(framework));
    }

    pub(crate) fn on_supervisor_acts(&mut self, framework: FrameworkIndex) {
        self.plan_supervisor(framework);
        let running = self.running_schedulers(framework);
        if !self.faults_over {
            for index in &running {
                self.submit_item(*index);
            }
        }
        if running.len() > INSTANCES {
            self.give_scheduler(running[0], Input::User(UserCall::Stop));
            self.plan_act(running[0]);
        } else if !self.is_deployed(framework) && self.framework(framework).supervisor.paused_until <= self.kernel.now {
            self.on_scheduler_takes_over(framework);
        }
    }

    /// Every scheduler that takes itself for the active one gets work, so a fenced one tries to write.
    fn submit_item(&mut self, index: SchedulerIndex) {
        // The simulated directory of a single master keeps any prefix of a batch, but the real one is atomic.
        let attaches = self.coordination.ensemble.is_some() && self.kernel.rngs.users.once_in(30);
        let Some(queue) = self.queue_mut(index) else { return };
        queue.submit();
        if attaches {
            queue.toggle_attachment();
        }
        self.plan_act(index);
    }

    /// Begins a rolling update: a new scheduler starts before an old one is asked to stop.
    pub(crate) fn update_schedulers(&mut self, framework: FrameworkIndex) {
        self.framework_mut(framework).supervisor.first_updated = self.schedulers.len() as u32;
    }

    /// Something happens to a scheduler of a named framework, mostly to the active one.
    pub(crate) fn disturb_named(&mut self, framework: FrameworkIndex) {
        let running = self.running_schedulers(framework);
        let active = self.framework(framework).scheduler.filter(|active| running.contains(active));
        let rng = &mut self.kernel.rngs.faults;
        let Some(index) = active.filter(|_| rng.once_in(2)).or_else(|| rng.pick(&running).copied()) else { return };
        let length = rng.between(Duration::from_millis(500), Duration::from_secs(40));
        match rng.below(11) {
            0 | 1 => self.crash_scheduler(index),
            2 | 3 => self.cut_power(index),
            4 | 5 => self.stall_scheduler(index, length),
            6 | 7 => self.inject_fault(Fault::SchedulerCut(index)),
            8 | 9 => self.update_schedulers(framework),
            _ => self.stop_all_schedulers(framework, length * 4),
        }
    }

    /// Nobody is told that the scheduler's connections have ended.
    fn cut_power(&mut self, index: SchedulerIndex) {
        self.kernel.abandon(Host::Scheduler(index), false);
        self.crash_scheduler(index);
    }

    /// A pause beyond the failover timeout removes the framework. Its name then belongs to a new one.
    fn stop_all_schedulers(&mut self, framework: FrameworkIndex, pause: Duration) {
        for index in self.running_schedulers(framework) {
            self.crash_scheduler(index);
        }
        self.framework_mut(framework).supervisor.paused_until = self.kernel.now + pause;
    }
}
