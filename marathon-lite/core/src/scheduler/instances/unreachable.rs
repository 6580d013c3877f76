//! Keeps an unreachable instance until a replacement serves. It may still answer, and load balancers only use the
//! instances that are listed.

use crate::{app::PathId, instances::Instance, run_spec::RunSpec, scheduler::Marathon};

impl Marathon {
    pub(crate) fn give_up_unreachable(&mut self) {
        let now = self.wall();
        let view = &self.view;
        let may_serve = |one: &Instance| {
            let has_served = one.started_at.is_some() && one.readiness.ready && one.is_healthy(one.health.len());
            has_served && view.spec_of(one).is_some_and(|spec| spec.run_once().is_none())
        };
        for transition in self.instances.give_up(now, may_serve) {
            self.apply_transition(transition);
        }
    }

    pub(crate) fn expunge_replaced(&mut self, id: &PathId) {
        if self.instances.counts(id).unreachable == 0 {
            return;
        }
        let spec = RunSpec::find(&self.view.root, id);
        let needed = spec.map_or(0, |spec| spec.instances().saturating_sub(self.trusted_count(&spec)));
        for transition in self.instances.expunge_overdue(id, needed, self.wall()) {
            self.apply_transition(transition);
        }
    }
}
