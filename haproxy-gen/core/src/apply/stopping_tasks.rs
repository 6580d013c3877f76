//! Tracks whether tasks that are being stopped still have connections.

use super::{Running, ServerKey};
use crate::{
    model::{Model, ServerState},
    source::{AppId, Apps, TaskId, TaskState},
};
use std::collections::{BTreeMap, BTreeSet};

/// The tasks that get traffic here, until they have ended. Of others nothing can be said: another load balancer may serve
/// them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StoppingTasks {
    served: BTreeMap<TaskId, ServedTask>,
    /// The apps that have services here. Their tasks are ours even before they get traffic.
    apps: BTreeSet<AppId>,
}

/// A task that got traffic.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ServedTask {
    app: AppId,
    /// The names of its servers. Their backends may be renamed or gone while workers from before a reload still use them.
    servers: BTreeSet<String>,
}

impl StoppingTasks {
    /// Notes who gets traffic, and forgets who has ended.
    pub fn note(&mut self, apps: &Apps, model: &Model) {
        let has_ended =
            |task: &TaskId, served: &ServedTask| apps.get(&served.app).is_some_and(|app| !app.tasks.contains_key(task));
        self.served.retain(|task, served| !has_ended(task, served));
        let owners: BTreeMap<&TaskId, &AppId> =
            apps.iter().flat_map(|(id, app)| app.tasks.keys().map(move |task| (task, id))).collect();
        for server in model.services.values().flat_map(|service| service.servers.values()) {
            let Some(app) = owners.get(&server.task) else { continue };
            let begun = || ServedTask { app: AppId::clone(app), servers: BTreeSet::new() };
            self.served.entry(server.task.clone()).or_insert_with(begun).servers.insert(server.name.clone());
        }
        // Whose place is another's by now has ended.
        let servers = model.services.values().flat_map(|service| service.servers.values());
        let holders: BTreeMap<&str, &TaskId> = servers.map(|server| (server.name.as_str(), &server.task)).collect();
        for (task, served) in &mut self.served {
            served.servers.retain(|server| holders.get(server.as_str()).is_none_or(|holder| *holder == task));
        }
        let own = model.services.values().map(|service| service.app.clone());
        self.apps = own.chain(self.served.values().map(|served| served.app.clone())).collect();
    }

    /// Finds the servers that stopping tasks had under an earlier hostname or address, which a restart of haproxy-gen
    /// forgets. A server that is no longer wanted counts for each stopping task with the same backend and port.
    pub fn note_earlier_servers<'a>(&mut self, model: &Model, servers: impl Iterator<Item = &'a ServerKey>) {
        for key in servers {
            let Some(service) = model.services.get(&key.backend) else { continue };
            if service.servers.contains_key(&key.server) {
                continue;
            }
            let port = key.server.rsplit('_').next().and_then(|port| port.parse::<u16>().ok());
            let leaving = service.servers.values().filter(|server| server.state != ServerState::Ready);
            for server in leaving.filter(|server| Some(server.port) == port) {
                if let Some(served) = self.served.get_mut(&server.task) {
                    served.servers.insert(key.server.clone());
                }
            }
        }
    }

    /// Those that are being killed, as the source says, or whose app is gone, so that it says nothing of them.
    #[must_use]
    pub fn stopping(&self, apps: &Apps) -> BTreeSet<TaskId> {
        let own = apps.iter().filter(|(id, _)| self.apps.contains(*id)).flat_map(|(_, app)| app.tasks.values());
        let killed = own.filter(|task| task.state == TaskState::Killing).map(|task| &task.id);
        killed.chain(self.abandoned(apps).map(|(task, ..)| task)).cloned().collect()
    }

    #[must_use]
    pub fn servers_of(&self, tasks: &BTreeSet<TaskId>) -> BTreeSet<String> {
        tasks
            .iter()
            .filter_map(|task| self.served.get(task))
            .flat_map(|served| served.servers.iter().cloned())
            .collect()
    }

    /// Those whose app is gone: nothing else tells of them any more. To be given back with [`StoppingTasks::restore`].
    pub fn abandoned(&self, apps: &Apps) -> impl Iterator<Item = (&TaskId, &AppId, &BTreeSet<String>)> {
        let abandoned = self.served.iter().filter(|(_, served)| !apps.contains_key(&served.app));
        abandoned.map(|(task, served)| (task, &served.app, &served.servers))
    }

    /// A task that an earlier run served.
    pub fn restore(&mut self, task: TaskId, app: AppId, servers: BTreeSet<String>) {
        self.served.insert(task, ServedTask { app, servers });
    }

    /// Whether anybody uses a task or may still begin to. `busy` are the servers that are in use.
    #[must_use]
    pub fn is_used(&self, task: &TaskId, busy: &BTreeSet<&str>) -> bool {
        self.served.get(task).is_some_and(|served| served.servers.iter().any(|server| busy.contains(server.as_str())))
    }

    pub fn forget(&mut self, task: &TaskId) {
        self.served.remove(task);
    }
}

/// The names of the servers that are in use or may be in a moment. `finishing` are the sessions that workers from before a
/// reload still have.
#[must_use]
pub fn busy_servers<'a>(running: &'a Running, finishing: &'a BTreeMap<ServerKey, u64>) -> BTreeSet<&'a str> {
    let newest = running.servers.iter().filter(|(_, server)| server.state == ServerState::Ready || server.sessions > 0);
    let before = finishing.iter().filter(|(_, sessions)| **sessions > 0).map(|(key, _)| key);
    newest.map(|(key, _)| key).chain(before).map(|key| key.server.as_str()).collect()
}
