//! Decides which of a server's events are stored. The others are dropped, because a refusal would block those behind them.

use super::{OWN_IDS, machines, recorder, tasks};
use crate::read_model::Snapshot;
use access::{Identity, Kind};
use history::Event;
use proto_types::{AgentId, TaskKey, time::Wall};

/// The event as it is stored. None: the caller may not report it.
pub(super) fn admit(caller: &Identity, snapshot: &Snapshot, now_ms: u64, event: Event) -> Option<Event> {
    if event.id.starts_with(OWN_IDS) || caller.kind == Kind::Master {
        return (caller.kind == Kind::Master || caller.is_unchecked()).then_some(event);
    }
    let event = if event.kind == Event::TASK_OUTPUT {
        output(caller, snapshot, event)?
    } else {
        framework_event(caller, event)?
    };
    // An event from the future would stay on top of every list, and outlive its time.
    Some(Event { time_ms: event.time_ms.min(now_ms), ..event })
}

/// The last lines of a task. Their id contains the agent's, so they only join an end on the reporting agent.
fn output(caller: &Identity, snapshot: &Snapshot, event: Event) -> Option<Event> {
    let [task, agent] = &event.subjects[..] else { return None };
    let key = TaskKey { framework: task.framework.parse().ok()?, task: task.id.parse().ok()? };
    let agent: AgentId = agent.id.parse().ok()?;
    let is_its_own = snapshot.agents.get(&agent).is_some_and(|agent| agent.principal == caller.principal);
    let Event { time_ms, kind, output, mut details, .. } = event;
    details.retain(|name, _| name == proto_types::reported_output::STDOUT_LINES);
    let id = tasks::id(Event::TASK_ENDED, &key, &agent, Wall(time_ms)) + Event::OUTPUT_SUFFIX;
    (is_its_own || caller.is_unchecked()).then(|| Event { id, time_ms, kind, output, details, ..Event::default() })
}

/// An event of a framework. It must not pass for one of the master's, because a task's end says who may read its files.
fn framework_event(caller: &Identity, event: Event) -> Option<Event> {
    let runs_framework = caller.kind == Kind::Service && caller.permissions.include_a_framework();
    let mut reserved = tasks::KINDS.iter().chain(&machines::KINDS).chain(&recorder::KINDS);
    let is_reserved = reserved.any(|kind| *kind == event.kind) || event.id.ends_with(Event::OUTPUT_SUFFIX);
    (caller.is_unchecked() || runs_framework && !is_reserved).then_some(event)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::events::machines::tests::agent;
    use access::Permissions;
    use master_core::effect::AgentState;

    fn event(id: &str, kind: &str, agent: &str) -> Event {
        let subject =
            |id: &str| history::Subject { id: id.to_owned(), framework: "F1".to_owned(), ..Default::default() };
        let subjects = vec![subject("t"), subject(agent)];
        Event { id: id.to_owned(), time_ms: 9, kind: kind.to_owned(), subjects, ..Event::default() }
    }

    #[test]
    fn a_server_reports_only_its_own_matters() {
        let mut snapshot = Snapshot::default();
        snapshot.agents.insert("A1".parse().unwrap(), agent(AgentState::Connected).into());
        let admit = |caller: &Identity, event| admit(caller, &snapshot, 5, event);
        let one = Identity::new(Kind::Agent, "one");
        let two = Identity::new(Kind::Agent, "two");
        let lines = admit(&one, event("x", "task_output", "A1")).unwrap();
        assert!(lines.id.starts_with(OWN_IDS) && lines.subjects.is_empty() && lines.time_ms == 5, "{lines:?}");
        assert_eq!(admit(&two, event("x", "task_output", "A1")), None);
        assert_eq!(admit(&two, lines.clone()), None);
        assert_eq!(admit(&one, event("x", "job_ended", "A1")), None);
        assert_eq!(admit(&Identity::new(Kind::Master, "m"), lines.clone()), Some(lines));

        let reader = Identity::new(Kind::Service, "dns");
        let batch = Identity { permissions: Permissions::of_service(), ..reader.clone() };
        assert!(admit(&batch, event("x", "job_ended", "A1")).is_some());
        assert_eq!(admit(&batch, event("x", "task_ended", "A1")), None);
        assert_eq!(admit(&reader, event("x", "job_ended", "A1")), None);
    }
}
