//! The agent's connection to the master, called the link: registration, pings and fencing. The agent ignores a master
//! whose epoch is lower than the highest epoch that the agent has seen.

use crate::{
    Agent, Body, Closed, LinkId,
    frameworks::FrameworkState,
    journal::fact::Fact,
    sabotage::Switch,
    timers::{Timer, TimerKey},
};
use proto_types::{
    AgentId, ClusterId, Epoch, TASK_FORMAT, TaskKey,
    link::{AgentExecutor, AgentTask, Boot, FromAgent, REGISTRATION_PING, RefusedReason, Registration, ToAgent},
    task::ExecutorInfo,
};
use std::time::Duration;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RegistrationState {
    NotSent,
    Sent,
    Accepted,
}

#[derive(Debug)]
pub(crate) struct Link {
    pub(crate) id: LinkId,
    pub(crate) registration_state: RegistrationState,
    /// Whether the master has sent a question about a Unix user on this connection. Only such a master is known to
    /// understand the answer.
    pub(crate) asks_for_users: bool,
    master_timeout: Duration,
    timer: Option<TimerKey>,
}

impl Agent {
    /// Whether a master has admitted the agent on the present link.
    #[must_use]
    pub fn is_registered(&self) -> bool {
        self.link.as_ref().is_some_and(|link| link.registration_state == RegistrationState::Accepted)
    }

    pub(crate) fn on_link_opened(&mut self, link: LinkId) {
        if let Some(old) = self.drop_link() {
            self.close_link(old, Closed::Replaced);
        }
        let master_timeout = self.config.master_timeout;
        self.link = Some(Link {
            id: link,
            registration_state: RegistrationState::NotSent,
            asks_for_users: false,
            master_timeout,
            timer: None,
        });
    }

    pub(crate) fn on_link_closed(&mut self, link: LinkId) {
        if self.link.as_ref().is_some_and(|present| present.id == link) {
            self.drop_link();
        }
    }

    pub(crate) fn on_master_timeout(&mut self) {
        if let Some(link) = self.drop_link() {
            self.close_link(link, Closed::Silent);
        }
    }

    pub(crate) fn on_master(&mut self, link: LinkId, epoch: Epoch, message: ToAgent) {
        if self.link.as_ref().is_none_or(|present| present.id != link) {
            return;
        }
        if let ToAgent::Refused { reason, message } = message {
            self.on_refused(link, epoch, reason, message);
            return;
        }
        let registration_state = self.link.as_ref().map_or(RegistrationState::NotSent, |link| link.registration_state);
        // The master sends this ping while it is still reading a large registration. The agent keeps waiting, even if
        // the master's epoch is lower than the agent's. The master must read the whole registration to learn that a
        // higher epoch exists, so the agent must not close the link yet.
        if registration_state == RegistrationState::Sent && message == ToAgent::Ping(REGISTRATION_PING) {
            self.reset_master_timeout();
            return;
        }
        if self.is_stale_epoch(epoch) {
            self.close_stale_link(link, epoch);
            return;
        }
        if registration_state == RegistrationState::NotSent {
            return;
        }
        self.reset_master_timeout();
        if let ToAgent::Registered { id, cluster, ping_interval, ping_misses, .. } = message {
            if self.is_other_cluster(link, &cluster) {
                return;
            }
            self.record_epoch(epoch);
            self.on_registered(id, cluster, ping_interval * ping_misses);
        } else if registration_state == RegistrationState::Accepted {
            self.record_epoch(epoch);
            self.on_master_command(message);
        }
    }

    /// Handles a message from the master that has admitted the agent.
    fn on_master_command(&mut self, message: ToAgent) {
        match message {
            // `on_master` handles these two messages itself.
            ToAgent::Registered { .. } | ToAgent::Refused { .. } => {}
            ToAgent::Launch(launch) => self.on_launch(*launch),
            ToAgent::Kill { framework, tasks, policy, max_grace, cause } => {
                if let Some(cause) = cause {
                    self.record_kill_cause(&framework, &tasks, cause);
                }
                self.on_kill(&framework, tasks, policy, max_grace);
            }
            ToAgent::Acknowledge(acknowledgements) => self.on_acknowledge(acknowledgements),
            ToAgent::Ping(number) => {
                self.last_ping = number;
                self.pong();
            }
            ToAgent::ShutdownFramework(framework) => self.on_shutdown_framework(&framework, FrameworkState::ShutDown),
            ToAgent::ShutdownExecutor(framework, executor) => self.on_shutdown_executor(&framework, &executor),
            ToAgent::Message(message) => self.on_message_for_executor(message),
            ToAgent::ControlTask(framework, control) => self.on_control_task(&framework, control),
            ToAgent::WipeVolumes(volumes) => self.on_wipe(volumes),
            ToAgent::LookUpUser(name) => {
                if let Some(link) = &mut self.link {
                    link.asks_for_users = true;
                }
                self.effect_queue.push(None, Body::LookUpUser { name, for_master: true });
            }
        }
    }

    pub(crate) fn pong(&mut self) {
        // The shell fills in the generation.
        let pong = FromAgent::Pong { number: self.last_ping, conditions: self.conditions.list(), generation: 0 };
        self.send_to_master(None, pong);
    }

    fn is_stale_epoch(&self, epoch: Epoch) -> bool {
        epoch < self.epoch && !self.breaks(Switch::AcceptLowerEpoch)
    }

    fn close_stale_link(&mut self, link: LinkId, epoch: Epoch) {
        self.drop_link();
        self.close_link(link, Closed::Deposed { epoch, seen: self.epoch });
    }

    /// Records the epoch if it is the highest so far, so that the agent refuses earlier leaders. Only call this for a
    /// master of the agent's own cluster, because the epochs of different clusters cannot be compared.
    fn record_epoch(&mut self, epoch: Epoch) {
        if epoch > self.epoch {
            self.epoch = epoch;
            self.append(Fact::EpochSeen(epoch));
            self.view_changed = true;
        }
    }

    /// Whether the master and the agent belong to different clusters. If they do, this also closes the connection.
    fn is_other_cluster(&mut self, link: LinkId, cluster: &ClusterId) -> bool {
        let Some(ours) = self.cluster.as_ref().filter(|ours| *ours != cluster) else { return false };
        let message = format!("the master belongs to cluster {cluster}, but the agent belongs to cluster {ours}");
        self.drop_link();
        self.close_link(link, Closed::Refused { reason: RefusedReason::WrongCluster, message });
        true
    }

    fn on_registered(&mut self, id: AgentId, cluster: ClusterId, master_timeout: Duration) {
        if self.id.as_ref() != Some(&id) || self.cluster.as_ref() != Some(&cluster) {
            self.append(Fact::Identified { agent: id.clone(), cluster: cluster.clone() });
            self.id = Some(id);
            self.cluster = Some(cluster);
        }
        if let Some(link) = &mut self.link {
            link.registration_state = RegistrationState::Accepted;
            link.master_timeout = master_timeout;
        }
        self.view_changed = true;
        self.reset_master_timeout();
        self.was_refused_as_copy = false;
        // A master older than version 0.5 only learns of a full disk from a pong, which is the answer to a ping. So
        // send a pong now, without waiting for a ping.
        if self.conditions.is_disk_full() {
            self.pong();
        }
    }

    /// Handles a master's refusal of the registration. The agent does not record the master's epoch, because the master
    /// may belong to another cluster.
    ///
    /// The reason `Gone` makes the agent stop all its tasks. So the agent ignores that reason if it has seen a higher
    /// epoch than this master's. It passes every other refusal to the shell, whatever the epoch is, so that the
    /// operator sees the reason.
    fn on_refused(&mut self, link: LinkId, epoch: Epoch, reason: RefusedReason, message: String) {
        if reason == RefusedReason::Gone && self.is_stale_epoch(epoch) {
            self.close_stale_link(link, epoch);
            return;
        }
        self.drop_link();
        self.was_refused_as_copy |= reason == RefusedReason::Copy;
        if reason == RefusedReason::Gone && self.id.is_some() {
            self.abandon();
        }
        self.close_link(link, Closed::Refused { reason, message });
    }

    /// Stops all frameworks, because a master has marked the agent as GONE. When no task or executor is left, the agent
    /// asks for a new id on its next connection to a master.
    fn abandon(&mut self) {
        let frameworks: Vec<_> = self.frameworks.by_id.keys().cloned().collect();
        self.append(Fact::Abandoned);
        self.id = None;
        self.view_changed = true;
        for framework in frameworks {
            self.on_shutdown_framework(&framework, FrameworkState::Abandoned);
        }
    }

    /// Registers with the master if the connection is new. An agent that was marked as GONE first waits until its old
    /// tasks and executors have ended. The reason is that it registers as a new agent, and the master assumes that all
    /// resources of a new agent are free to offer.
    pub(crate) fn register_if_ready(&mut self) {
        let has_abandoned_work = self.is_gone() && !self.frameworks.by_id.is_empty();
        let Some(link) = self
            .link
            .as_mut()
            .filter(|link| link.registration_state == RegistrationState::NotSent && !has_abandoned_work)
        else {
            return;
        };
        link.registration_state = RegistrationState::Sent;
        self.reset_master_timeout();
        self.register();
    }

    /// Sends the agent's description, tasks and executors to the master.
    fn register(&mut self) {
        let mut tasks = Vec::new();
        let mut executors = Vec::new();
        let mut written = None;
        for (id, framework) in &self.frameworks.by_id {
            for (task_id, task) in &framework.tasks {
                written = written.max(task.written);
                let unacknowledged = if self.breaks(Switch::DropTailOnReconnect) {
                    Vec::new()
                } else {
                    task.unacknowledged.iter().cloned().collect()
                };
                tasks.push(AgentTask {
                    key: TaskKey { framework: id.clone(), task: task_id.clone() },
                    executor: task.executor.clone(),
                    role: task.role.clone(),
                    info: task.info.clone(),
                    latest: task.latest.clone(),
                    unacknowledged,
                });
            }
            for executor in framework.executors.values() {
                let info: ExecutorInfo = executor.info.clone();
                executors.push(AgentExecutor { framework: id.clone(), info, role: executor.role.clone() });
            }
        }
        let registration = Registration {
            id: self.id.clone(),
            cluster: self.cluster.clone(),
            info: (*self.info).clone(),
            epoch: self.epoch,
            tasks,
            executors,
            task_format: TASK_FORMAT,
            capabilities: self.config.capabilities,
            places: self.places.report(self.now.monotonic),
            // The shell reads the volumes and the generation from the disk, and fills them in.
            volumes: Vec::new(),
            conditions: self.conditions.list(),
            boot: Boot {
                id: self.config.boot_id.clone(),
                was_refused_as_copy: self.was_refused_as_copy,
                generation: 0,
            },
        };
        self.send_to_master(written, FromAgent::Register(Box::new(registration)));
        for key in self.frameworks.select(|task| !task.unacknowledged.is_empty()) {
            self.schedule_retry(&key, true);
        }
    }

    fn reset_master_timeout(&mut self) {
        let Some(link) = &mut self.link else {
            debug_assert!(false, "every caller has just checked that there is a link");
            return;
        };
        self.timers.cancel(link.timer.take());
        link.timer = Some(self.timers.set(self.now.monotonic + link.master_timeout, Timer::MasterTimeout));
    }

    fn drop_link(&mut self) -> Option<LinkId> {
        let link = self.link.take()?;
        self.timers.cancel(link.timer);
        self.forget_chains();
        self.forget_held_launches();
        self.view_changed = true;
        Some(link.id)
    }
}
