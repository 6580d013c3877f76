//! Handles the agent's messages, and takes tasks from their launch until they run.

use crate::{
    Adoption, Effect, Executor, Script,
    health::Health,
    status_updates::{running, status},
    task::{KillReason, Phase, Task},
};
use proto_types::{
    AgentCondition, ConditionKind, KillPolicy, Labels, ResolvedImage, Resources, TaskId, TaskInfo, TaskState,
    executor_messages::{TaskLaunch, ToExecutor},
    status::{ContainerStatus, Reason},
    task::Command,
};
use std::{path::PathBuf, sync::Arc, time::Duration};

impl Executor {
    pub(crate) fn on_agent(&mut self, message: ToExecutor) {
        match message {
            ToExecutor::Subscribed { agent, kill_grace, .. } => {
                self.agent = Some(agent);
                self.kill_grace = kill_grace;
                self.subscribed = true;
                self.is_unknown_to_agent = false;
            }
            ToExecutor::Launch { tasks, group } => self.on_launch(tasks, group),
            ToExecutor::Kill { tasks, policy } => {
                for task in tasks {
                    self.kill_task(&task, KillReason::Requested, policy);
                }
            }
            ToExecutor::Acknowledged(numbers) => self.on_acknowledged(numbers),
            ToExecutor::Message(data) => self.on_message(&data),
            ToExecutor::ControlTask(control) => self.on_control(control),
            ToExecutor::Shutdown { grace } => {
                self.is_unknown_to_agent = !self.subscribed;
                self.on_shutdown(grace);
            }
            ToExecutor::FrameworkRemoved => self.on_shutdown(None),
        }
    }

    fn on_launch(&mut self, tasks: Vec<TaskLaunch>, group: bool) {
        self.shutting_down = false;
        self.groups += 1;
        let group = group.then_some(self.groups);
        for launch in tasks {
            let id = launch.task.id.clone();
            if self.tasks.contains_key(&id) || self.ended.contains(&id) {
                continue;
            }
            let launch = Arc::new(launch);
            if launch.adopt {
                self.effects.push(Effect::Adopt(Arc::clone(&launch)));
                self.tasks.insert(id, Task::new(launch, group, Phase::Adopting));
            } else if self.needs(Script::Prolog, &launch) {
                self.effects.push(Effect::RunScript(Script::Prolog, Arc::clone(&launch)));
                self.tasks.insert(id.clone(), Task::new(launch, group, Phase::Prolog));
                self.on_progress(&id, "running the prolog".to_owned());
            } else {
                self.tasks.insert(id.clone(), Task::new(launch, group, Phase::Starting));
                self.begin(&id);
            }
        }
    }

    /// Starts a task, or first fills its sandbox.
    pub(crate) fn begin(&mut self, id: &TaskId) {
        let Some(task) = self.tasks.get_mut(id) else {
            debug_assert!(false, "every caller has just found or added the task");
            return;
        };
        let launch = Arc::clone(&task.launch);
        let Command { uris, directories, .. } = &launch.task.command;
        let is_contained = launch.task.container.is_some();
        // The engine mounts a container's directories, but those of a process must be set up in its sandbox first. A
        // process with private IPC starts as root, so its sandbox must first be handed to its user.
        let is_plain = directories.is_empty() && launch.task.private_ipc() == Ok(None);
        let is_ready = uris.is_empty() && (is_plain || is_contained);
        // Only slow steps get a STARTING update.
        let fetches = uris.iter().any(|uri| !uri.is_secret()).then_some("fetching files");
        let progress = fetches.or(is_contained.then_some("starting the container"));
        task.phase = if is_ready { Phase::Starting } else { Phase::Preparing };
        self.effects.push(if is_ready { Effect::Start(launch) } else { Effect::Prepare(launch) });
        if let Some(progress) = progress {
            self.on_progress(id, progress.to_owned());
        }
    }

    /// Reports a task that cannot be decoded as ERROR, and kills any processes that an earlier start of this executor
    /// has left of it.
    pub(crate) fn on_unreadable(&mut self, id: TaskId, message: String) {
        if self.tasks.contains_key(&id) || self.ended.contains(&id) {
            return;
        }
        let task = Task::new(Arc::new(placeholder(id.clone())), None, Phase::Adopting);
        let status = status(&task, TaskState::Error, self.now.wall).because(Reason::TaskInvalid, message);
        self.tasks.insert(id.clone(), task);
        self.effects.push(Effect::Signal { task: id.clone(), hard: true });
        self.end(&id, status);
    }

    pub(crate) fn on_progress(&mut self, id: &TaskId, message: String) {
        let Some(task) = self.tasks.get_mut(id) else { return };
        if !matches!(task.phase, Phase::Prolog | Phase::Preparing | Phase::Starting)
            || task.kill.is_some()
            || task.progress == message
        {
            return;
        }
        task.progress.clone_from(&message);
        let mut status = status(task, TaskState::Starting, self.now.wall);
        status.message = message;
        self.report(id, status);
    }

    pub(crate) fn on_warned(&mut self, id: &TaskId, message: String) {
        if let Some(task) = self.tasks.get_mut(id) {
            task.warning = message;
        }
    }

    pub(crate) fn on_image_resolved(&mut self, id: &TaskId, image: Box<ResolvedImage>) {
        if let Some(task) = self.tasks.get_mut(id) {
            task.image = Some(image);
        }
    }

    pub(crate) fn on_prepared(&mut self, id: &TaskId, result: Result<(), String>) {
        let Some(task) = self.tasks.get_mut(id).filter(|task| matches!(task.phase, Phase::Preparing)) else { return };
        match result {
            Ok(()) => {
                task.phase = Phase::Starting;
                self.effects.push(Effect::Start(Arc::clone(&task.launch)));
            }
            Err(message) => self.fail(id, Reason::FetchFailed, message),
        }
    }

    /// Reports that a task is running. For an adopted task, `ran` says how long it has already run.
    pub(crate) fn on_running(&mut self, id: &TaskId, container: ContainerStatus, ran: Duration) {
        let Some(task) = self.tasks.get_mut(id).filter(|task| matches!(task.phase, Phase::Starting | Phase::Adopting))
        else {
            return;
        };
        let now = self.now.monotonic;
        let health = task.launch.task.health_check.as_ref().map(|check| Health::new(check, now));
        task.phase = Phase::Running { container, health };
        let status = running(task, self.now.wall);
        let killed = task.kill.as_ref().map(|kill| kill.stage);
        self.report(id, status);
        self.start_clock(id, ran);
        let Some(stage) = killed else { return self.probe_if_due(id) };
        // The kill arrived while the task was being started or adopted.
        self.report_killing(id);
        self.effects.extend(stage.signal().map(|hard| Effect::Signal { task: id.clone(), hard }));
    }

    pub(crate) fn on_start_failed(&mut self, id: &TaskId, message: String) {
        let Some(task) = self.tasks.get(id).filter(|task| matches!(task.phase, Phase::Starting)) else { return };
        if task.kill.is_some() {
            self.end_killed(id, None);
        } else {
            self.fail(id, Reason::ContainerLaunchFailed, message);
        }
    }

    /// Fails a task, and names the machine's fault in the update. The agent and the master decide whether the machine
    /// really is at fault.
    pub(crate) fn on_machine_failed(&mut self, id: &TaskId, kind: ConditionKind, message: String) {
        let is_unstarted = |task: &&Task| matches!(task.phase, Phase::Prolog | Phase::Preparing | Phase::Starting);
        let Some(task) = self.tasks.get(id).filter(is_unstarted) else { return };
        if task.kill.is_some() {
            return self.end_killed(id, None);
        }
        let subject = match kind {
            ConditionKind::UnknownUser => task.launch.task.command.user.as_deref().or(task.launch.user.as_deref()),
            ConditionKind::NoRoomForImage => task.launch.task.image_name(),
            _ => None,
        };
        let fault = AgentCondition::of_launch(kind, subject.unwrap_or_default(), &message);
        let mut status = status(task, TaskState::Failed, self.now.wall).because(Reason::ContainerLaunchFailed, message);
        // Leave the fault out if its user or image name was shortened or cleaned, because it would match no task.
        status.set_machine_fault(subject.is_none_or(|subject| subject == fault.subject).then_some(&fault));
        self.end(id, status);
    }

    pub(crate) fn on_adopted(&mut self, id: &TaskId, adoption: Adoption) {
        if !self.tasks.get(id).is_some_and(|task| matches!(task.phase, Phase::Adopting)) {
            return;
        }
        match adoption {
            Adoption::Running { container, ran } => self.on_running(id, container, ran),
            Adoption::Exited(exit) => self.on_exited(id, exit),
            Adoption::Unstarted => {
                if let Some(task) = self.tasks.get(id) {
                    let dropped = status(task, TaskState::Dropped, self.now.wall);
                    let why = "its executor ended, and nothing of the task was found";
                    self.end(id, dropped.because(Reason::ExecutorTerminated, why));
                }
            }
            Adoption::Lost(message) => self.fail(id, Reason::ExecutorTerminated, message),
        }
    }

    pub(crate) fn on_shutdown(&mut self, grace: Option<Duration>) {
        self.shutting_down = true;
        let running: Vec<TaskId> = self.tasks.keys().cloned().collect();
        for id in running {
            self.kill_task(&id, KillReason::Requested, KillPolicy { grace, ..KillPolicy::UNDRAINED });
        }
    }
}

/// The launch of a task of which only the id could be read.
fn placeholder(id: TaskId) -> TaskLaunch {
    let task = TaskInfo {
        name: id.to_string(),
        id,
        resources: Resources::default(),
        command: Command::default(),
        container: None,
        health_check: None,
        kill_policy: KillPolicy::default(),
        max_completion_time: None,
        labels: Labels::default(),
        data: Vec::new(),
        discovery: None,
        options: Default::default(),
    };
    TaskLaunch { task: Arc::new(task), sandbox: PathBuf::new(), user: None, adopt: false, gpus: Vec::new() }
}
