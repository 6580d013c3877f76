//! Keeps names unique when an engine reports a name that the records have given to another container, as after a restore.

use crate::{Container, Key, Pool, names, store::Object, view::keys_under};

impl Pool {
    /// The engine has just given the container its name. Clients may already use another container by that name, so
    /// that one keeps it, unless its name only comes from a backup.
    pub(super) fn resolve_name_conflict(&mut self, key: &Key) {
        let Ok(container) = self.container(key) else { return };
        let others = keys_under(&self.view.names, &container.name).filter(|other| *other != key);
        let others: Vec<_> = others.filter_map(|other| self.view.containers.get(other)).cloned().collect();
        let mut is_taken = self.queue.has_name(&container.name);
        for other in others {
            if self.view.restore.awaits(&other.agent) {
                // Its engine will report that it was removed or renamed since the backup.
                self.give_free_name(&other);
            } else {
                is_taken = true;
            }
        }
        if is_taken {
            self.give_free_name(&container);
            self.change(key, |container| container.needs_rename = true);
        }
    }

    fn give_free_name(&mut self, container: &Container) {
        let old = &container.name;
        let name = loop {
            let name = names::substitute(old, &self.ids.digits(8));
            if self.check_name_is_free(&container.owner, &name).is_ok() {
                break name;
            }
        };
        let there = self.view.hostname(&container.agent);
        let summary = format!("container {old} on {there} is now named {name}, because another container has its name");
        self.record_event("container_renamed", container, summary);
        self.change(&container.key, |container| container.name = name);
        self.unsaved.now(Object::Container(container.key.clone()));
    }
}
