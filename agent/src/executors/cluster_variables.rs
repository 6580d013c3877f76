//! The variables that tell tasks and custom executors where the masters are, and how to verify them.
//!
//! They are added on the way to the executor, so they are current, and neither the journal nor the master stores them.

use base64::{Engine, engine::general_purpose::STANDARD};
use membership::Member;
use proffer_client::{
    credentials::{TASK_CA_VARIABLE, TASK_MASTERS_VARIABLE},
    discovery::Discovery,
};
use proffer_proto::v1::{ExecutorEvent, executor_event::Event};
use std::sync::{Arc, Mutex, PoisonError};

/// What the agent knows about its cluster. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct ClusterVariables {
    member: Member,
    pub(crate) discovery: Discovery,
    /// The address at which the agent has registered last. Masters before 0.3 list no others.
    leader: Arc<Mutex<Option<String>>>,
}

impl ClusterVariables {
    pub(crate) fn new(member: Member) -> Self {
        Self { discovery: member.discovery().expect("an agent has masters"), member, leader: Arc::default() }
    }

    pub(crate) fn set_leader(&self, address: &str) {
        *self.leader.lock().unwrap_or_else(PoisonError::into_inner) = Some(address.to_owned());
    }

    /// Names and values, from memory.
    pub(crate) fn current(&self) -> Vec<(&'static str, String)> {
        let mut masters = self.discovery.masters();
        let leader = self.leader.lock().unwrap_or_else(PoisonError::into_inner).clone();
        masters.extend(leader.filter(|leader| !masters.contains(leader)));
        let authorities = STANDARD.encode(self.member.authorities().as_bytes());
        let all = [(TASK_MASTERS_VARIABLE, masters.join(",")), (TASK_CA_VARIABLE, authorities)];
        all.into_iter().filter(|(_, value)| !value.is_empty()).collect()
    }

    /// Adds the variables to the tasks of a launch. A task's own values stay.
    pub(crate) fn add_to(&self, mut message: ExecutorEvent) -> ExecutorEvent {
        if let Some(Event::Launch(launch)) = &mut message.event {
            let variables = self.current();
            for command in launch.tasks.iter_mut().filter_map(|launch| launch.task.as_mut()?.command.as_mut()) {
                for (name, value) in &variables {
                    command.environment.entry((*name).to_owned()).or_insert_with(|| value.clone());
                }
            }
        }
        message
    }
}
