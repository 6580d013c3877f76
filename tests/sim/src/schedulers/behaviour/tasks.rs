//! The tasks and executors that frameworks launch.

use proto_types::{
    ExecutorId, KillPolicy, Resource, ResourceName, Resources, Scalar, TaskId, TaskInfo,
    task::{Command, ExecutorInfo},
};
use std::{collections::BTreeMap, time::Duration};

/// What the tasks of a framework are like.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    pub(super) milli_cpus: (u64, u64),
    pub(super) mem: (u64, u64),
    /// How long they run; none: until they are killed.
    pub(super) length: Option<(Duration, Duration)>,
    pub(super) port: bool,
}

pub(super) const SHORT: Shape = Shape {
    milli_cpus: (100, 1000),
    mem: (32, 512),
    length: Some((Duration::from_millis(20), Duration::from_secs(20))),
    port: false,
};

pub(super) const MIXED: Shape = Shape {
    milli_cpus: (250, 2000),
    mem: (64, 1024),
    length: Some((Duration::from_secs(1), Duration::from_secs(120))),
    port: true,
};

/// Lines of these often take longer than successors wait.
pub(super) const BRIEF: Shape = Shape { length: Some((Duration::from_millis(1), Duration::from_millis(500))), ..MIXED };

pub(super) const ENDLESS: Shape = Shape { milli_cpus: (250, 1000), mem: (64, 512), length: None, port: true };

/// A task that is described by what it uses and does.
#[must_use]
pub fn task_info(id: TaskId, resources: Resources, command: String) -> TaskInfo {
    TaskInfo {
        name: id.to_string(),
        id,
        resources,
        command: Command { value: command, shell: true, ..Command::default() },
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: BTreeMap::new(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    }
}

/// The executor that frameworks bring.
#[must_use]
pub fn custom_executor() -> ExecutorInfo {
    let id = ExecutorId::new("own").unwrap_or_else(|_| unreachable!("a word is an id"));
    ExecutorInfo {
        id,
        name: "own".to_owned(),
        command: Command { value: "own".to_owned(), shell: true, ..Command::default() },
        resources: Resources::from_iter([
            Resource::scalar(ResourceName::Cpus, Scalar::from_milli(100)),
            Resource::scalar(ResourceName::Mem, Scalar::from_units(32)),
        ]),
        data: Vec::new(),
    }
}

pub(super) fn port_resource(port: u64) -> Resources {
    format!("ports:[{port}-{port}]").parse().unwrap_or_default()
}
