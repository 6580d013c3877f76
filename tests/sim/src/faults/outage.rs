//! The control machines are away for longer than the time limits of jobs.

use super::Fault;
use crate::{
    kernel::{
        Event,
        hosts::{AgentIndex, FrameworkIndex, Host, MasterIndex},
    },
    world::World,
};

impl World {
    /// All masters and the framework's scheduler die, and return together. One agent finds them later than the others.
    pub(super) fn begin_outage(&mut self, framework: FrameworkIndex, late_agent: AgentIndex) {
        let length = self.draw_length(20_000, 90_000);
        for number in 0..self.masters.len() as u32 {
            let index = MasterIndex(number);
            self.crash_master(index);
            self.kernel.after(length, Event::MasterStarts(index, self.master(index).life));
        }
        if let Some(index) = self.framework(framework).scheduler {
            self.crash_scheduler(index);
            self.kernel.after(length, Event::SchedulerTakesOver(framework));
        }
        self.cut(Host::Agent(late_agent));
        let delay = self.draw_length(0, 15_000);
        self.kernel.after(length + delay, Event::FaultOver(Fault::AgentCut(late_agent)));
    }
}
