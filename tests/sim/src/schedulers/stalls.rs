//! Scheduler processes that do nothing for a while. Their connections stay open.

use crate::{
    kernel::{
        Event,
        hosts::{Life, SchedulerIndex},
    },
    world::World,
};
use framework_core::Input;
use std::time::Duration;

impl World {
    pub(crate) fn stall_scheduler(&mut self, index: SchedulerIndex, length: Duration) {
        let host = self.scheduler_mut(index);
        if host.session.is_none() || host.stalled.is_some() {
            return;
        }
        host.stalled = Some(Vec::new());
        let life = host.life;
        self.kernel.note(format_args!("{index} is stalled"));
        self.kernel.after(length, Event::SchedulerWakes(index, life));
    }

    pub(crate) fn on_scheduler_wakes(&mut self, index: SchedulerIndex, life: Life) {
        let host = self.scheduler_mut(index);
        let is_alive = host.life == life;
        let Some(inbox) = host.stalled.take_if(|_| is_alive) else { return };
        self.kernel.note(format_args!("{index} is awake"));
        // It may decide by what it knew before, or first read what has arrived.
        if self.kernel.rngs.schedulers.once_in(2) {
            self.on_scheduler_acts(index, life);
            self.give_scheduler(index, Input::Tick);
        }
        for input in inbox {
            self.give_scheduler(index, input);
        }
        self.plan_act(index);
    }
}
