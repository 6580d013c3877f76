//! Shows operators' actions in the history of their objects.
//!
//! More people may read the history than the audit log. So it gets no addresses, no refusals, and nothing about users,
//! tokens and certificates.

use access::Kind;
use proffer_proto::v1;
use proffer_server::gate::{Event, Outcome};
use proto_types::subject::{Subject, SubjectKind};

/// The event for what the gate of a role has seen. None: it is no successful change of an object with a history.
pub(crate) fn event(role: Kind, seen: &Event) -> Option<v1::HistoryEvent> {
    let Event { principal, action, object, outcome, .. } = seen;
    if *outcome != Outcome::Done || object.is_empty() {
        return None;
    }
    let subjects = if role == Kind::Service { of_service(action, object) } else { of_master(action, object) };
    let kind = subjects.first()?.kind;
    let ids = subjects.iter().map(|subject| subject.id.as_str()).collect::<Vec<_>>().join(", ");
    // The list of apps may end with the number of further ones.
    let named = if kind == SubjectKind::App { object } else { &ids };
    let colon = if action.trim_end_matches('s').ends_with(kind.name()) { "" } else { ":" };
    Some(v1::HistoryEvent {
        kind: "action".to_owned(),
        summary: format!("{principal} asked to {action}{colon} {named}"),
        subjects: subjects.into_iter().map(Into::into).collect(),
        principal: principal.clone(),
        details: [("action".to_owned(), action.clone())].into(),
        ..v1::HistoryEvent::default()
    })
}

fn of_master(action: &str, object: &str) -> Vec<Subject> {
    let has = |word: &str| action.split(' ').any(|one| one == word);
    match action {
        // A scheduler names its session.
        "remove framework" if !object.starts_with("session ") => vec![Subject::new(SubjectKind::Framework, object)],
        "change role" => vec![Subject::new(SubjectKind::Role, object)],
        "remove server" => vec![Subject::new(SubjectKind::Server, object)],
        "reserve" | "unreserve" => {
            object.rsplit_once(" on ").map(|(_, agent)| Subject::new(SubjectKind::Agent, agent)).into_iter().collect()
        }
        _ if has("agent") || has("maintenance") => {
            object.split(", ").map(|agent| Subject::new(SubjectKind::Agent, agent)).collect()
        }
        _ if has("task") => vec![task(object)],
        _ => Vec::new(),
    }
}

/// Reads `TASK` or `FRAMEWORK/TASK`. A command or a path may follow behind a colon, and is left out.
fn task(object: &str) -> Subject {
    let named = object.split_once(": ").map_or(object, |(named, _)| named);
    let (framework, id) = named.split_once('/').unwrap_or(("", named));
    Subject { framework: framework.parse().ok(), ..Subject::new(SubjectKind::Task, id) }
}

fn of_service(action: &str, object: &str) -> Vec<Subject> {
    // A request that names no object has its path in that place.
    let is_route = ["/v1/", "/v2/", "/ui/"].iter().any(|routes| object.starts_with(routes));
    match object.strip_prefix("job ") {
        Some(job) => vec![Subject::new(SubjectKind::Job, job)],
        None if is_route => Vec::new(),
        None if object.starts_with('/') => {
            let paths = object.split([',', ' ']).filter(|word| word.starts_with('/'));
            paths.map(|path| Subject::new(SubjectKind::App, path)).collect()
        }
        None if action.ends_with("deployment") => vec![Subject::new(SubjectKind::Deployment, object)],
        None => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(role: Kind, action: &str, object: &str, outcome: Outcome) -> Option<String> {
        let principal = "ann".to_owned();
        let address = "10.0.0.1".to_owned();
        let message = String::new();
        let seen = Event { principal, address, action: action.to_owned(), object: object.to_owned(), outcome, message };
        let event = event(role, &seen)?;
        let subjects: Vec<_> = event.subjects.iter().map(|one| format!("{} {}", one.kind, one.id)).collect();
        Some(format!("{} [{}]", event.summary, subjects.join("|")))
    }

    #[test]
    fn a_change_appears_at_its_objects() {
        for (role, action, object, expected) in [
            (Kind::Master, "drain agent", "A1", "drain agent A1 [agent A1]"),
            (Kind::Master, "cancel maintenance", "A1, A2", "cancel maintenance: A1, A2 [agent A1|agent A2]"),
            (Kind::Master, "run command in task", "F1/t: sh -c secret", "run command in task t [task t]"),
            (Kind::Service, "change apps", "/a, /b and 3 more", "change apps /a, /b and 3 more [app /a|app /b]"),
            (Kind::Service, "cancel job", "job 7", "cancel job 7 [job 7]"),
        ] {
            assert_eq!(shown(role, action, object, Outcome::Done), Some(format!("ann asked to {expected}")));
        }
    }

    #[test]
    fn refusals_schedulers_and_accounts_stay_in_the_audit_log() {
        assert_eq!(shown(Kind::Master, "drain agent", "A1", Outcome::Refused), None);
        for (action, object) in [("kill tasks", "t in session 1"), ("remove framework", "session 1"), ("add user", "x")]
        {
            assert_eq!(shown(Kind::Master, action, object, Outcome::Done), None);
        }
        assert_eq!(shown(Kind::Service, "give up leadership", "/v2/leader", Outcome::Done), None);
    }
}
