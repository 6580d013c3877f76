//! Instances that are to go.

use super::{Instance, Instances, Rules, Transition, TransitionKind, Write};
use crate::app::Timestamp;
use proto_types::{KillPolicy, TaskId};
use std::sync::Arc;

impl Instances {
    /// An instance is to be killed; that is stored, and the kill repeated until its end is told. One that is cut off
    /// cannot be killed: it is forgotten, and killed should it come back; unless its app waits for such instances.
    pub fn stop(&mut self, id: &TaskId, rules: &Rules<'_>, now: Timestamp) -> Transition {
        let unchanged = Transition::nothing(id, TransitionKind::Unchanged);
        let Some(before) = self.get(id).map(Arc::clone) else { return unchanged };
        if before.is_unreachable() {
            self.await_return(&before, rules.unreachable, now);
        }
        if self.cannot_wait_for(&before) {
            let known = Some(Arc::clone(&before));
            return self.expunge(&before, Transition { before: known.clone(), after: known, ..unchanged }, now);
        }
        if before.goal_stopped {
            return unchanged;
        }
        let after = Instance { goal_stopped: true, ..Instance::clone(&before) };
        let mut transition = self.replace(before, after, Vec::new());
        let Some(after) = transition.after.clone() else { return transition };
        if self.cannot_wait_for(&after) {
            return self.expunge(&after, transition, now);
        }
        transition.write = Write::Put;
        transition.kills = self.kills.begin(&after, rules.kill_policy_of(&after), now);
        transition
    }

    /// One of so many load balancers has taken an instance out of use that is being killed. When all have, it need not be
    /// drained any longer.
    pub fn taken_out(
        &mut self,
        id: &TaskId,
        balancer: &str,
        balancers: u32,
        now: Timestamp,
    ) -> Vec<(TaskId, KillPolicy)> {
        if !self.get(id).is_some_and(|instance| instance.is_going()) {
            return Vec::new();
        }
        let by = self.taken_out_by.entry(id.clone()).or_default();
        by.insert(balancer.to_owned());
        if by.len() < balancers as usize { Vec::new() } else { self.end_drain(id, now) }
    }

    /// An instance that is being killed need not be drained any longer.
    pub fn end_drain(&mut self, id: &TaskId, now: Timestamp) -> Vec<(TaskId, KillPolicy)> {
        let going = self.get(id).filter(|instance| instance.is_going()).map(Arc::clone);
        going.map(|instance| self.kills.end_drain(&instance, now)).unwrap_or_default()
    }

    /// Kills a task that is in no table, and repeats that a few times.
    pub fn kill_unknown(&mut self, task: &TaskId, policy: KillPolicy, now: Timestamp) -> Vec<(TaskId, KillPolicy)> {
        self.kills.of_unknown(task, policy, now)
    }

    /// The kills that are due again. Costs nothing while none is.
    pub fn kills_due(&mut self, now: Timestamp) -> Vec<(TaskId, KillPolicy)> {
        self.kills.due(now)
    }
}
