//! The events of tasks: their ends, and that they became unreachable.

use super::{OWN_IDS, recorder::event};
use history::Event;
use master_core::effect::TaskView;
use proffer_proto::v1;
use proto_types::{
    AgentId, TaskKey, TaskState, TaskStatus,
    status::{Reason, Source},
    subject::{Subject, SubjectKind},
    time::Wall,
    wording::span,
};
use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

const TASK_UNREACHABLE: &str = "task_unreachable";

pub(super) const KINDS: [&str; 2] = [Event::TASK_ENDED, TASK_UNREACHABLE];

/// The detail with the principal of the task's framework.
pub(super) const LAUNCHED_BY: &str = "launched_by";

/// How much of a status message the summary shows.
const MESSAGE_CHARACTERS_MAX: usize = 300;

#[derive(Default)]
pub(super) struct Tasks {
    /// When the tasks that are not over began to run, by their agents' clocks.
    started: HashMap<TaskKey, Wall>,
}

impl Tasks {
    pub(super) fn changed(
        &mut self,
        key: &TaskKey,
        old: Option<&TaskView>,
        new: &TaskView,
    ) -> Option<v1::HistoryEvent> {
        let status = &new.latest;
        let launched =
            old.map(|old| &old.latest).filter(|old| matches!(old.state, TaskState::Staging | TaskState::Starting));
        match status.state {
            // A new leader only hears the latest report. One with a reason, such as a change of health, came later.
            TaskState::Running if launched.is_some() || old.is_none() && status.reason.is_none() => {
                self.started.insert(key.clone(), status.timestamp);
                None
            }
            TaskState::Unreachable if old.is_some() => {
                let since = status.unreachable_since.unwrap_or(status.timestamp);
                Some(described(TASK_UNREACHABLE, since, key, new, None))
            }
            state if state.is_terminal() => {
                // The start and the end of a short task can arrive together.
                let has_exited = status.exit_code.is_some();
                let started = self.started.remove(key).or(launched.filter(|_| has_exited).map(|old| old.timestamp));
                let ran_ms = started.and_then(|started| status.timestamp.0.checked_sub(started.0));
                // Every leader derives these ends anew, with its own time.
                let is_derived =
                    status.source == Source::Master && matches!(state, TaskState::Gone | TaskState::GoneByOperator);
                let moment = if is_derived { Wall(0) } else { status.timestamp };
                Some(described(Event::TASK_ENDED, moment, key, new, ran_ms.filter(|_| !is_derived)))
            }
            _ => None,
        }
    }

    /// The master has forgotten a task that never ended.
    pub(super) fn forget(&mut self, key: &TaskKey) {
        self.started.remove(key);
    }
}

/// The same at every leader. The moment tells tasks with the same id apart, and keeps new ids together in the index.
pub(super) fn id(kind: &str, key: &TaskKey, agent: &AgentId, moment: Wall) -> String {
    format!("{OWN_IDS}{:011x}{}", moment.0, &proffer_client::secrets::hash(format!("{kind}/{key}/{agent}"))[..24])
}

fn described(kind: &str, moment: Wall, key: &TaskKey, task: &TaskView, ran_ms: Option<u64>) -> v1::HistoryEvent {
    let info = task.info.as_deref();
    let status = &task.latest;
    let subjects = [
        Some(Subject::task(key).named(name(task))),
        info.and_then(|info| Subject::parent(&key.framework, &info.options)),
        Some(Subject::agent(&task.agent, &task.hostname)),
        Some(Subject::new(SubjectKind::Framework, &key.framework)),
    ];
    let owner = info.and_then(|info| info.owner());
    v1::HistoryEvent {
        id: id(kind, key, &task.agent, moment),
        time_ms: status.timestamp.0.min(proffer_client::datetime::now()),
        is_failure: is_failure(status),
        owner: owner.map(|name| access::Kind::User.join(name)).unwrap_or_default(),
        details: details(task, ran_ms),
        ..event(kind, subjects.into_iter().flatten().collect(), summary(key, task, ran_ms))
    }
}

fn name(task: &TaskView) -> &str {
    task.info.as_ref().map_or("", |info| &info.name)
}

/// A task that somebody asked to stop has not failed.
fn is_failure(status: &TaskStatus) -> bool {
    match status.state {
        TaskState::Finished => false,
        TaskState::Killed => status.healthy == Some(false) || status.reason == Some(Reason::MaxCompletionTimeReached),
        _ => true,
    }
}

fn summary(key: &TaskKey, task: &TaskView, ran_ms: Option<u64>) -> String {
    let status = &task.latest;
    let verb = match status.state {
        TaskState::Finished => "finished",
        TaskState::Failed => "failed",
        TaskState::Killed => "was killed",
        TaskState::Error => "was rejected",
        TaskState::Dropped => "was dropped",
        TaskState::Unreachable => "became unreachable",
        _ => "was lost",
    };
    let place = if task.hostname.is_empty() { task.agent.as_str() } else { &task.hostname };
    let after = match ran_ms {
        None => String::new(),
        Some(ran_ms @ 0..1000) => format!(" after {ran_ms} ms"),
        Some(ran_ms) => format!(" after {}", span(Duration::from_millis(ran_ms))),
    };
    let why = match (status.message.trim().trim_end_matches('.'), status.exit_code) {
        _ if status.state == TaskState::Finished => String::new(),
        ("", None) => String::new(),
        ("", Some(code)) => format!(": exit code {code}"),
        (message, _) => format!(": {}", proffer_client::printable::line(message, MESSAGE_CHARACTERS_MAX)),
    };
    format!("Task {} {verb} on {place}{after}{why}", key.task)
}

fn details(task: &TaskView, ran_ms: Option<u64>) -> BTreeMap<String, String> {
    let status = &task.latest;
    let reason = status.reason.map(|reason| v1::Reason::from(reason).as_str_name().trim_start_matches("REASON_"));
    let details = [
        ("state", Some(status.state.name().to_owned())),
        ("reason", reason.map(str::to_owned)),
        ("exit_code", status.exit_code.map(|code| code.to_string())),
        ("signal", status.signal.map(|signal| signal.to_string())),
        ("run_ms", ran_ms.map(|ran_ms| ran_ms.to_string())),
        ("name", Some(name(task).to_owned())),
        ("agent_id", Some(task.agent.to_string())),
        ("hostname", Some(task.hostname.clone())),
        (LAUNCHED_BY, Some(task.principal.to_string())),
    ];
    details.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect()
}
