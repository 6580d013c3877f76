//! marathon-lite's health checks and readiness checks. A probe reaches whichever task listens at its address now.

use crate::{
    kernel::{hosts::SchedulerIndex, time::Time},
    world::World,
};
use marathon_lite_core::{
    health::{Probe, ProbeResult, ProbeTarget},
    scheduler::Input,
};
use proto_types::TaskId;
use std::collections::BTreeMap;

/// While there are faults, one in so many probes of a healthy instance fails.
const FAILS_ONE_IN: u32 = 200;

/// The probes of a term by instance and check, and when each is due. The readiness check has no number.
pub(super) type Probes = BTreeMap<(TaskId, Option<usize>), (Probe, Time)>;

impl World {
    pub(super) fn start_probe(&mut self, index: SchedulerIndex, instance: TaskId, check: Option<usize>, probe: Probe) {
        let due = self.kernel.now + probe.first_after;
        let Some(term) = self.term_mut(index) else { return };
        term.probes.insert((instance, check), (probe, due));
    }

    pub(super) fn stop_probes(&mut self, index: SchedulerIndex, instance: &TaskId) {
        let Some(term) = self.term_mut(index) else { return };
        term.probes.retain(|(probed, _), _| probed != instance);
    }

    /// Runs the probes that are due, and hands their results to the core.
    pub(super) fn run_probes(&mut self, index: SchedulerIndex) {
        let now = self.kernel.now;
        let Some(term) = self.term_mut(index) else { return };
        let mut targets = Vec::new();
        for (key, (probe, due)) in term.probes.iter_mut().filter(|(_, (_, due))| *due <= now) {
            *due = now + probe.interval;
            targets.push((key.clone(), probe.target.clone()));
        }
        for ((instance, check), target) in targets {
            let Some(check) = check else {
                self.check_readiness(index, instance);
                continue;
            };
            let passes = self.answers_probe(&target);
            if self.checker.instance_probed(index, &instance, passes) {
                self.kernel.note(format_args!("{index} probes {instance}: healthy: {passes}"));
            }
            let result = if passes { ProbeResult::Passed } else { ProbeResult::Failed("refused".to_owned()) };
            self.give_marathon(index, Input::Health { instance, check, result });
        }
    }

    /// An instance gets ready some time after it has begun to listen.
    fn check_readiness(&mut self, index: SchedulerIndex, instance: TaskId) {
        let is_ready = self.checker.apps.has_passed(&instance) && self.kernel.rngs.tasks.once_in(3);
        if is_ready {
            self.kernel.note(format_args!("{index} finds {instance} ready"));
            self.checker.apps.unready.remove(&instance);
        }
        let response = Ok((if is_ready { 200 } else { 503 }, String::new(), String::new()));
        self.give_marathon(index, Input::Readiness { instance, response });
    }

    fn answers_probe(&mut self, target: &ProbeTarget) -> bool {
        let ProbeTarget::Tcp { host, port } = target else { return false };
        let mut running =
            self.agents.iter().filter(|agent| agent.info.hostname == *host).flat_map(|agent| agent.machine.running());
        let Some(key) = running.find(|key| self.checker.evidence.port_of(key) == Some(*port)) else { return false };
        let apps = &self.checker.apps;
        // A new instance needs some time before it listens.
        let fails_one_in = match (apps.has_passed(&key.task), self.faults_over) {
            (false, _) => 2,
            (true, false) => FAILS_ONE_IN,
            (true, true) => 0,
        };
        apps.can_serve(&key.task) && !self.kernel.rngs.tasks.once_in(fails_one_in)
    }
}
