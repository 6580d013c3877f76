//! An agent with its engine and its node executor.

use docker_front_api::labels;
use docker_front_core::{ContainerState, Engine, NodeReport, Placed, ReportedContainer};
use proto_types::{
    AgentId, AgentInfo, GpuDevice, Resources, TaskId, TaskInfo, TaskState, TaskStatus, resources::parse_attributes,
    status::Source, time::Wall,
};
use serde_json::json;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

pub(crate) struct Agent {
    pub(crate) id: AgentId,
    pub(crate) info: Arc<AgentInfo>,
    /// What neither this pool nor another framework uses.
    pub(crate) free: Resources,
    /// Whether the master can reach it.
    pub(crate) is_connected: bool,
    /// The resources of the node executor, while it runs.
    pub(crate) executor: Option<Resources>,
    pub(crate) has_tunnel: bool,
    pub(crate) is_engine_up: bool,
    pub(crate) engine: Engine,
    /// By key.
    pub(crate) containers: BTreeMap<String, ReportedContainer>,
    /// By the key of their container.
    pub(crate) tasks: BTreeMap<String, Task>,
    pub(crate) reports: VecDeque<NodeReport>,
    pub(crate) updates: VecDeque<TaskStatus>,
    /// The names of the running containers that the front has stopped.
    pub(crate) stopped: Vec<String>,
    /// The GPU that a task of another framework has.
    pub(crate) taken_gpu: Option<GpuDevice>,
}

pub(crate) struct Task {
    pub(crate) info: Arc<TaskInfo>,
    pub(crate) state: TaskState,
}

fn key_of(task: &TaskId) -> &str {
    task.as_str().split('.').next().unwrap()
}

impl Agent {
    pub(crate) fn new(number: usize, resources: &str, attributes: &str) -> Self {
        let info = AgentInfo {
            hostname: format!("node{number}"),
            resources: resources.parse().unwrap(),
            attributes: parse_attributes(attributes).unwrap(),
            ..AgentInfo::default()
        };
        Self {
            id: AgentId::new(format!("A{number}")).unwrap(),
            free: info.resources.clone(),
            info: Arc::new(info),
            is_connected: true,
            executor: None,
            has_tunnel: false,
            is_engine_up: true,
            engine: Engine {
                version: json!({"ApiVersion": "1.41", "MinAPIVersion": "1.12"}),
                info: json!({"OSType": "linux"}),
            },
            containers: BTreeMap::new(),
            tasks: BTreeMap::new(),
            reports: VecDeque::new(),
            updates: VecDeque::new(),
            stopped: Vec::new(),
            taken_gpu: None,
        }
    }

    pub(crate) fn report(&mut self, report: NodeReport) {
        if self.has_tunnel {
            self.reports.push_back(report);
        }
    }

    fn report_engine(&mut self) {
        self.report(match self.is_engine_up {
            true => NodeReport::EngineUp {
                engine: self.engine.clone(),
                containers: self.containers.values().cloned().collect(),
            },
            false => NodeReport::EngineDown("connection refused".to_owned()),
        });
    }

    pub(crate) fn open_tunnel(&mut self) {
        self.has_tunnel = true;
        self.report_engine();
    }

    pub(crate) fn break_tunnel(&mut self) {
        self.reports.clear();
        self.has_tunnel = false;
        self.reports.push_back(NodeReport::Disconnected);
    }

    pub(crate) fn kill_executor(&mut self) {
        self.break_tunnel();
        self.free.add(&self.executor.take().unwrap_or_default());
        for key in self.tasks.keys().cloned().collect::<Vec<_>>() {
            self.update(&key, TaskState::Failed);
        }
    }

    /// Containers end with the engine, but the executor only learns that later.
    pub(crate) fn stop_engine(&mut self) {
        self.is_engine_up = false;
        for container in self.containers.values_mut().filter(|container| container.state.runs()) {
            container.state = ContainerState::Exited;
        }
        self.report_engine();
    }

    pub(crate) fn start_engine(&mut self) {
        self.is_engine_up = true;
        for key in self.containers.keys().cloned().collect::<Vec<_>>() {
            self.follow(&key);
        }
        self.report_engine();
    }

    pub(crate) fn status(&self, task: &TaskId, state: TaskState) -> TaskStatus {
        TaskStatus { agent: Some(self.id.clone()), ..TaskStatus::new(task.clone(), state, Source::Master, Wall(0)) }
    }

    pub(crate) fn state_of(&self, task: &TaskId) -> TaskState {
        self.tasks.get(key_of(task)).filter(|own| own.info.id == *task).map_or(TaskState::Unknown, |own| own.state)
    }

    fn update(&mut self, key: &str, state: TaskState) {
        let task = self.tasks.get_mut(key).unwrap();
        task.state = state;
        let info = Arc::clone(&task.info);
        self.updates.push_back(TaskStatus { sequence: 1, ..self.status(&info.id, state) });
        if state.is_terminal() {
            self.free.add(&info.resources);
            self.tasks.remove(key);
        }
    }

    pub(crate) fn launch(&mut self, executor: &Resources, info: Arc<TaskInfo>) {
        if self.executor.replace(executor.clone()).is_none() {
            self.free.subtract(executor).expect("an executor fits into its offer");
        }
        if let Some(gpu) = self.taken_gpu.as_ref().filter(|gpu| info.options.pinned_gpus.contains(gpu)) {
            let message = format!("GPU {gpu} is in use by another task");
            return self.updates.push_back(TaskStatus { message, ..self.status(&info.id, TaskState::Dropped) });
        }
        self.free.subtract(&info.resources).expect("a launch fits into its offer");
        let key = key_of(&info.id).to_owned();
        let has_container = !info.data.is_empty();
        assert!(!has_container || info.data == key.as_bytes());
        assert!(self.tasks.insert(key.clone(), Task { info, state: TaskState::Staging }).is_none(), "a second claim");
        self.update(&key, if has_container { TaskState::Starting } else { TaskState::Finished });
        self.follow(&key);
    }

    /// Brings a task in line with its container.
    fn follow(&mut self, key: &str) {
        let runs = self.containers.get(key).is_some_and(|container| container.state.runs());
        match (self.tasks.get(key).map(|task| task.state), runs) {
            (Some(TaskState::Starting), true) => self.update(key, TaskState::Running),
            (Some(TaskState::Running), false) => self.update(key, TaskState::Finished),
            _ => {}
        }
    }

    pub(crate) fn kill(&mut self, task: &TaskId) {
        if self.state_of(task) != TaskState::Unknown {
            self.update(key_of(task), TaskState::Killed);
            self.stop(key_of(task));
        }
    }

    pub(crate) fn stop(&mut self, key: &str) {
        if let Some(container) = self.containers.get(key).filter(|container| container.state.runs()) {
            self.stopped.push(container.name.clone());
            self.set_state(key, ContainerState::Exited);
        }
    }

    pub(crate) fn key_of_id(&self, id: &str) -> Option<String> {
        self.containers.values().find(|container| container.id == id).map(|found| found.labels[labels::KEY].clone())
    }

    /// Returns the new container's id.
    pub(crate) fn create(&mut self, placed: &Placed) -> String {
        let key = &placed.container.key.0;
        let container = ReportedContainer {
            id: format!("{:f<64}", key.chars().rev().collect::<String>()),
            name: placed.container.name.clone(),
            image: placed.container.image.clone(),
            state: ContainerState::Created,
            labels: placed.container.labels.clone().into_iter().chain(placed.labels.clone()).collect(),
            is_interrupted: None,
        };
        self.containers.insert(key.clone(), container.clone());
        self.report(NodeReport::Container(container.clone()));
        container.id
    }

    pub(crate) fn set_state(&mut self, key: &str, state: ContainerState) {
        let Some(container) = self.containers.get_mut(key) else { return };
        container.state = state;
        let report = NodeReport::Container(container.clone());
        self.report(report);
        self.follow(key);
    }

    pub(crate) fn rename(&mut self, id: &str, name: String) {
        let Some(container) = self.containers.values_mut().find(|container| container.id == id) else { return };
        container.name = name;
        let report = NodeReport::Container(container.clone());
        self.report(report);
    }

    pub(crate) fn remove(&mut self, key: &str) {
        if let Some(container) = self.containers.remove(key) {
            self.report(NodeReport::Removed(container.id));
            self.follow(key);
        }
    }
}
