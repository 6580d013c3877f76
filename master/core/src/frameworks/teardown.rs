//! Removes a framework after a teardown or when its failover timeout expires.

use super::stored_state::store_owner;
use crate::{Body, Change, LogIndex, Master};
use proto_types::{FrameworkId, Principal, TaskKey, link::ToAgent, registry::Fact, scheduling::CloseReason};
use std::sync::Arc;

impl Master {
    pub(crate) fn on_failover_timeout(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.get(id) else { return };
        if framework.away.is_some() && !framework.removed {
            let principal = framework.principal.clone();
            self.remove_framework(id, &principal);
        }
    }

    /// Removes the framework permanently. The framework's id becomes invalid at once, but the master keeps the
    /// framework's record until all of its tasks have ended.
    pub(crate) fn remove_framework(&mut self, id: &FrameworkId, principal: &Principal) -> Option<LogIndex> {
        let framework = self.frameworks.change(id).filter(|framework| !framework.removed)?;
        framework.removed = true;
        let written = self.out.append(principal, Fact::FrameworkRemoved { framework: id.clone() });
        framework.written = Some(written);
        self.last_removal = Some(written);
        if let Some(away) = framework.away.take() {
            self.timers.cancel(Some(away.failover));
            self.timers.cancel(Some(away.checkpoint));
        }
        let offers: Vec<_> = framework.offers.iter().cloned().collect();
        let agents = std::mem::take(&mut framework.agents);
        let roles = framework.info.roles.clone();
        let tasks: Vec<_> = framework.tasks.keys().cloned().collect();
        self.remember_dead_framework(id);
        self.close_stream(id, CloseReason::Removed, "the framework was removed");
        self.close_standbys(id, CloseReason::Removed, "the framework was removed");
        self.drop_name(id);
        self.frameworks.update_name_rank(id);
        self.offer_reservations_again(id);
        for offer in offers {
            self.release_offer(&offer);
        }
        self.clear_filters(id, None);
        self.forget_demands(id);
        for role in &roles {
            self.leave_role(role, id);
        }
        // Only connected agents get the message now. A disconnected agent gets it when that agent registers again and
        // reports a task or an executor of this framework.
        for link in agents.iter().filter_map(|agent| self.agents.get(agent)?.link) {
            self.out.send_agent(Some(written), link, ToAgent::ShutdownFramework(id.clone()));
        }
        for task in tasks {
            self.acknowledge_all(&TaskKey { framework: id.clone(), task });
        }
        if self.frameworks.get(id).is_some_and(|framework| framework.tasks.is_empty()) {
            self.archive_framework(id);
        }
        Some(written)
    }

    /// Frees the lasting name of a removed framework, and stops counting the framework's stored state against the
    /// store's budget.
    fn drop_name(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.change(id) else {
            debug_assert!(false, "a removed framework is archived only after it has lost its name");
            return;
        };
        let Some(named) = framework.named.take() else { return };
        self.store_usage.change(store_owner(&framework.principal), named.state.bytes(), 0, self.now.wall);
        // A master before version 0.6 cannot read a log that mentions a named framework, even a removed one. So when
        // the last named framework is removed, ask the shell to replace the log with a snapshot. The snapshot does not
        // mention the name, so an older master can read the log again.
        let was_last = self.frameworks.iter().all(|(_, other)| other.named.is_none());
        self.frameworks.has_removed_state = was_last;
    }

    /// Moves a removed framework to the history. Call this once the framework has no tasks left.
    pub(crate) fn archive_framework(&mut self, id: &FrameworkId) {
        let Some(framework) = self.frameworks.remove(id) else {
            debug_assert!(false, "the callers have just found the framework");
            return;
        };
        self.budgets.set_owner(id, None, self.now.wall);
        self.out.push(
            framework.written,
            Body::Changed(Change::Framework(id.clone(), Arc::new(framework.view(self.config.store_budget)))),
        );
        self.history.keep(id.clone(), framework.completed_views);
        let Some((framework, tasks)) = self.history.trim(self.config.completed_frameworks_max) else { return };
        for task in tasks.into_keys() {
            let key = TaskKey { framework: framework.clone(), task };
            self.out.push(None, Body::Changed(Change::TaskForgotten(key)));
        }
        self.out.push(None, Body::Changed(Change::FrameworkForgotten(framework)));
    }
}
