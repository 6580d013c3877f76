//! Handles the start and the loss of the subscription, and reconciles tasks.

use crate::{
    events,
    scheduler::{Body, Marathon, stored::Key},
};
use proto_types::FrameworkId;
use std::time::Duration;

/// A master that has just begun to lead may not know all agents before this time has passed.
const AGENTS_KNOWN_WITHIN: Duration = Duration::from_secs(10);

impl Marathon {
    /// All known instances are asked about: what ended unheard is told, and what was stored and never launched is given
    /// up, once the master says that there is no such task.
    pub(crate) fn on_subscribed(&mut self, framework: FrameworkId, resumed: bool) {
        let master = self.config.master.clone();
        let event = match &self.view.framework {
            Some(before) if *before == framework => events::scheduler_reregistered(self.wall(), &master),
            _ => events::scheduler_registered(self.wall(), &framework, &master),
        };
        self.publish(event);
        if self.view.framework.as_ref() != Some(&framework) {
            self.outbox.put(&Key::Framework, framework.as_str().as_bytes().to_vec());
            self.view.framework = Some(framework);
        }
        self.subscribed = true;
        let now = self.wall();
        self.queue.offered_from(if resumed { now } else { now.after(AGENTS_KNOWN_WITHIN) });
        if resumed {
            return;
        }
        self.queue.subscribed();
        self.reconcile();
        self.check_reservations();
        // And about everything that runs: what was given up and came back meanwhile is killed.
        self.outbox.push(Body::Reconcile(Vec::new()));
    }

    /// Asks about all known instances.
    pub(crate) fn reconcile(&mut self) {
        self.reconciled_at = self.now.monotonic;
        let queries: Vec<_> = self.instances.queries().collect();
        if !queries.is_empty() {
            self.outbox.push(Body::Reconcile(queries));
        }
    }

    pub(crate) fn on_disconnected(&mut self) {
        if std::mem::take(&mut self.subscribed) {
            self.publish(events::scheduler_disconnected(self.wall()));
        }
    }
}
