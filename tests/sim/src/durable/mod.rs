//! Frameworks with stored state: the shells around the cores of marathon-lite, the batch framework and the Docker front.
//!
//! Each scheduler process of such a framework leads for one [`Term`]. It rebuilds its core from the framework's store,
//! and talks to the masters through the same session as every other scheduler. A newer scheduler fences the store, so
//! the next write of an older one fails and ends its term.

mod batch;
mod docker;
mod marathon;
mod probes;
mod restore;
mod sabotage;
mod term;
pub mod users;
mod volumes;

pub use term::{Term, View};

use crate::{
    checker::invariants::Invariant,
    faults::Fault,
    kernel::{
        Event,
        hosts::{FrameworkIndex, Life, SchedulerIndex},
    },
    sabotage::Switch,
    schedulers::behaviour::Behaviour,
    world::World,
};
use durable_core::{CommitNumber, ObjectWrite};
use framework_core::Input;
use proto_types::{SchedulerEvent, drain::DrainPolicy};
use std::time::Duration;
use term::{Action, Core};

/// How often a core is told that time passes, as in the real driver.
const TICK: Duration = Duration::from_millis(200);

/// Something that happens to a term.
#[derive(Debug)]
pub enum TermEvent {
    Tick,
    /// The commits up to this one reach the store, even if their writer has died since.
    Write(CommitNumber, Vec<ObjectWrite>),
    /// The writer learns that they are stored.
    Stored(CommitNumber),
}

impl World {
    /// The first framework with this behaviour.
    pub(crate) fn framework_with(&self, behaviour: &Behaviour) -> Option<FrameworkIndex> {
        let position = self.frameworks.iter().position(|framework| framework.behaviour == *behaviour)?;
        Some(FrameworkIndex(position as u32))
    }

    /// The newest scheduler of the framework with this behaviour and what it shows, while its process runs.
    pub(crate) fn leader_of(&self, behaviour: &Behaviour) -> Option<(SchedulerIndex, &View)> {
        let index = self.framework(self.framework_with(behaviour)?).scheduler?;
        Some((index, &self.scheduler(index).term.as_ref()?.shown))
    }

    /// The drain policy with which a framework subscribes.
    pub(crate) fn drain_policy(&self, behaviour: &Behaviour) -> DrainPolicy {
        match behaviour {
            Behaviour::Marathon if !self.sabotages(Switch::DrainPolicyIgnored) => DrainPolicy::MoveTasks,
            Behaviour::Jobs => DrainPolicy::FinishJobs,
            _ => DrainPolicy::StopTasks,
        }
    }

    fn term_mut(&mut self, index: SchedulerIndex) -> Option<&mut Term> {
        self.scheduler_mut(index).term.as_deref_mut()
    }

    /// A scheduler process has started. If its framework has stored state, it rebuilds its core.
    pub(crate) fn begin_term_of_scheduler(&mut self, index: SchedulerIndex) {
        let framework = self.framework(self.scheduler(index).framework);
        let behaviour = framework.behaviour.clone();
        let objects = self.tamper_objects(framework.objects.clone());
        let recovered = match behaviour {
            Behaviour::Marathon => self.recover_marathon(index, &objects),
            Behaviour::Jobs => self.recover_batch(&objects),
            Behaviour::Containers => self.recover_docker(&objects),
            _ => return,
        };
        match recovered {
            Ok(core) => self.scheduler_mut(index).term = Some(Box::new(Term::new(core))),
            Err(why) => return self.checker.violate(Invariant::StoredStateCanBeRead, format!("{index}: {why:#}")),
        }
        self.give_batch(index, batch_core::Input::RestoreCheck(batch_core::RestoreCheck::Begin));
        self.kernel.after(TICK, Event::Term(index, self.scheduler(index).life, TermEvent::Tick));
    }

    /// Hands a notice of the session to the scheduler's core, if it has one.
    pub(crate) fn notify_term(&mut self, index: SchedulerIndex, notice: &SchedulerEvent) {
        match self.scheduler(index).term.as_ref().map(|term| &term.core) {
            Some(Core::Marathon(_)) => self.notify_marathon(index, notice.clone()),
            Some(Core::Batch(_)) => self.notify_batch(index, notice.clone()),
            Some(Core::Docker(_)) => self.notify_docker(index, notice.clone()),
            None => {}
        }
    }

    pub(crate) fn on_term_event(&mut self, index: SchedulerIndex, life: Life, event: TermEvent) {
        match event {
            TermEvent::Write(number, writes) => return self.write_objects(index, life, number, writes),
            _ if self.scheduler(index).life != life => return,
            TermEvent::Stored(number) => self.term_mut(index).into_iter().for_each(|term| term.on_stored(number)),
            TermEvent::Tick => {
                self.kernel.after(TICK, Event::Term(index, life, TermEvent::Tick));
                self.give_marathon(index, marathon_lite_core::scheduler::Input::Tick);
                self.give_batch(index, batch_core::Input::Tick);
                self.give_docker(index, docker_front_core::Input::Tick);
                self.serve_tunnels(index);
                self.run_probes(index);
                self.send_evidence(index);
                self.send_agents(index);
                self.send_step_files(index);
            }
        }
        self.settle_term(index);
    }

    fn write_objects(&mut self, index: SchedulerIndex, life: Life, number: CommitNumber, writes: Vec<ObjectWrite>) {
        let owner = self.scheduler(index).framework;
        if self.framework(owner).scheduler != Some(index) {
            self.kernel.note(format_args!("{index} cannot store commit {}: a newer scheduler leads", number.0));
            return self.crash_scheduler(index);
        }
        let may_fail = !self.faults_over && self.scheduler(index).life == life;
        let fails = may_fail && self.kernel.rngs.disk.once_in(self.settings.fatal_write_one_in);
        if !fails || self.kernel.rngs.disk.once_in(2) {
            self.kernel.note(format_args!("{index} stores commit {} with {} objects", number.0, writes.len()));
            let objects = &mut self.framework_mut(owner).objects;
            for ObjectWrite { key, value } in writes {
                match value {
                    Some(value) => objects.insert(key, value),
                    None => objects.remove(&key),
                };
            }
        }
        if fails {
            return self.inject_fault(Fault::SchedulerCrash(index));
        }
        let delay = self.settings.disk_delay(&mut self.kernel.rngs.disk, self.slow_disk);
        self.kernel.after(delay, Event::Term(index, life, TermEvent::Stored(number)));
    }

    /// Starts the next write, and carries out the actions whose commits are stored.
    pub(crate) fn settle_term(&mut self, index: SchedulerIndex) {
        if let Some((number, writes)) = self.term_mut(index).and_then(Term::next_write) {
            let delay = self.settings.disk_delay(&mut self.kernel.rngs.disk, self.slow_disk);
            let life = self.scheduler(index).life;
            self.kernel.after(delay, Event::Term(index, life, TermEvent::Write(number, writes)));
        }
        let mut has_acted = false;
        while let Some(action) = self.term_mut(index).and_then(Term::next_action) {
            has_acted = true;
            match action {
                Action::Marathon(body) => self.carry_out_marathon(index, body),
                Action::Batch(body) => self.carry_out_batch(index, body),
                Action::Docker(action) => self.carry_out_docker(index, action),
            }
        }
        if has_acted {
            self.give_scheduler(index, Input::Handled);
        }
    }

    /// The leader of a framework dies, or it is replaced while it still runs, cut off from the masters or not.
    pub(crate) fn fail_over(&mut self, framework: FrameworkIndex) {
        let Some(index) = self.framework(framework).scheduler else { return };
        match self.kernel.rngs.faults.below(3) {
            0 => self.inject_fault(Fault::SchedulerCrash(index)),
            1 => self.inject_fault(Fault::SchedulerReplaced(framework)),
            _ => self.on_scheduler_takes_over(framework),
        }
    }
}
