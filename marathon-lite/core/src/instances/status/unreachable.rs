//! Replaces and expunges instances whose agent is unreachable.

use crate::{
    app::{PathId, Timestamp, UnreachableStrategy},
    events::instance_changed,
    instances::{Condition, Instance, Instances, Transition, TransitionKind, Write},
};
use proto_types::{TaskId, TaskState};
use std::{cmp::Reverse, sync::Arc};

impl Instances {
    /// Gives up instances that were unreachable for too long: first they count no more, so that others are launched in
    /// their place; then they are forgotten. Costs nothing while none is due.
    ///
    /// Those for which `may_serve` is true stay until [`Self::expunge_overdue`], because only their agent may be silent.
    pub fn give_up(&mut self, now: Timestamp, may_serve: impl Fn(&Instance) -> bool) -> Vec<Transition> {
        let mut given_up = Vec::new();
        while let Some(id) = self.unreachable.pop(now) {
            given_up.extend(self.give_up_one(&id, now, &may_serve));
        }
        given_up
    }

    /// Forgets the instances of an app that [`Self::give_up`] has left, except for `needed` of them.
    pub fn expunge_overdue(&mut self, app: &PathId, needed: u32, now: Timestamp) -> Vec<Transition> {
        if self.counts(app).unreachable == 0 {
            return Vec::new();
        }
        let mut overdue: Vec<_> = self.of_app(app).filter(|one| self.overdue.contains(&one.id)).cloned().collect();
        overdue.sort_by_key(|one| Reverse(one.unreachable_since));
        overdue.into_iter().skip(needed as usize).map(|one| self.expunge_unchanged(&one, now)).collect()
    }

    fn give_up_one(
        &mut self,
        id: &TaskId,
        now: Timestamp,
        may_serve: impl Fn(&Instance) -> bool,
    ) -> Option<Transition> {
        let before = self.get(id).filter(|one| one.is_unreachable()).map(Arc::clone)?;
        let strategy = *self.strategies.get(id)?;
        let UnreachableStrategy::Enabled { expunge_after, .. } = strategy else { return None };
        let since = before.unreachable_since.unwrap_or(now);
        let is_overdue = now >= since.after(expunge_after);
        if is_overdue && !may_serve(&before) {
            return Some(self.expunge_unchanged(&before, now));
        }
        let after = Instance { condition: Condition::UnreachableInactive, ..Instance::clone(&before) };
        let events = (after.condition != before.condition).then(|| instance_changed(now, &after));
        if is_overdue {
            self.overdue.insert(id.clone());
        } else {
            self.await_return(&after, strategy, now);
        }
        Some(self.replace(before, after, events.into_iter().collect()))
    }

    fn expunge_unchanged(&mut self, instance: &Arc<Instance>, now: Timestamp) -> Transition {
        let known = Some(Arc::clone(instance));
        let nothing = Transition::nothing(&instance.id, TransitionKind::Changed);
        self.expunge(instance, Transition { before: known.clone(), after: known, ..nothing }, now)
    }

    /// From now on an unreachable instance is waited for as the strategy says.
    pub(crate) fn await_return(&mut self, instance: &Instance, strategy: UnreachableStrategy, now: Timestamp) {
        self.strategies.insert(instance.id.clone(), strategy);
        let since = instance.unreachable_since.unwrap_or(now);
        match strategy {
            UnreachableStrategy::Disabled => self.unreachable.clear(&instance.id),
            UnreachableStrategy::Enabled { inactive_after, expunge_after } => {
                let inactive = instance.condition == Condition::UnreachableInactive;
                let wait = if inactive { expunge_after } else { inactive_after.min(expunge_after) };
                self.unreachable.set(&instance.id, since.after(wait));
            }
        }
    }

    pub(crate) fn forget_unreachable(&mut self, id: &TaskId) {
        self.unreachable.clear(id);
        self.strategies.remove(id);
        self.overdue.remove(id);
    }

    /// Whether nobody would ever tell the end of an instance that is to be killed: it is cut off, and may be replaced.
    pub(crate) fn cannot_wait_for(&self, instance: &Instance) -> bool {
        let waits = self.strategies.get(&instance.id) == Some(&UnreachableStrategy::Disabled);
        instance.goal_stopped && instance.is_unreachable() && !waits
    }

    /// Forgets an unreachable instance. Should it come back, nobody knows it, and it is killed.
    pub(crate) fn expunge(&mut self, instance: &Instance, mut transition: Transition, now: Timestamp) -> Transition {
        self.remove(instance);
        let last = Instance { condition: Condition::Task(TaskState::Gone), ..instance.clone() };
        transition.events.push(instance_changed(now, &last));
        Transition { kind: TransitionKind::Expunged, write: Write::Remove, kills: Vec::new(), ..transition }
    }
}
