//! Which events a caller may see. The rules are those of [`crate::security::Visibility`], applied to what an event remembers.

use super::tasks::LAUNCHED_BY;
use access::{Identity, Kind, Permission};
use history::{Audience, Event, Subject};
use proto_types::{TaskKey, subject::SubjectKind};

#[derive(Clone, Copy)]
pub(super) struct Viewer<'a>(pub(super) &'a Identity);

impl Viewer<'_> {
    /// Narrows a search to the events that may be the caller's. None: they see all.
    pub(super) fn audience(self) -> Option<Audience> {
        if self.0.may(&Permission::View) {
            return None;
        }
        let permitted = self.0.permissions.iter().filter_map(|permission| match permission {
            Permission::Deploy(path) => Some((SubjectKind::App, path.as_str())),
            Permission::AllJobs => Some((SubjectKind::Job, "")),
            _ => None,
        });
        let itself = self.0.task.as_ref().map(|own| (SubjectKind::Task, own.task.as_str()));
        let subjects = permitted.chain(itself).map(|(kind, id)| (kind.name().to_owned(), id.to_owned())).collect();
        Some(Audience { principal: self.0.principal.to_string(), subjects })
    }

    /// The event as the caller may see it. Output is only for those who may read the task's files.
    pub(super) fn show(self, event: Event) -> Option<Event> {
        if self.0.may(&Permission::Operate) || self.owns(&event) {
            return Some(event);
        }
        (self.0.may(&Permission::View) || self.is(&event.principal)).then(|| Event { output: String::new(), ..event })
    }

    /// Whether the event is about the caller's own task, app, job or framework.
    pub(super) fn owns(self, event: &Event) -> bool {
        let of = |kind: SubjectKind| event.subjects.iter().filter(move |subject| subject.kind == kind.name());
        let may_deploy = |app: &Subject| self.0.may(&Permission::Deploy(app.id.clone()));
        let is_itself = |own: &TaskKey| {
            of(SubjectKind::Task).any(|task| task.framework == own.framework.as_str() && task.id == own.task.as_str())
        };
        let has = |kind| of(kind).next().is_some();
        let is_of_a_job = has(SubjectKind::Job) || has(SubjectKind::Task) && !event.owner.is_empty();
        self.is(&event.owner)
            || event.details.get(LAUNCHED_BY).is_some_and(|principal| self.is(principal))
            || self.0.task.as_ref().is_some_and(is_itself)
            || has(SubjectKind::App) && of(SubjectKind::App).all(may_deploy)
            || is_of_a_job && self.0.may(&Permission::AllJobs)
    }

    fn is(self, principal: &str) -> bool {
        self.0.kind != Kind::Anonymous && self.0.principal.as_str() == principal
    }
}

/// The smallest permission with which anybody owns the end of a task.
pub(super) fn to_own(end: &Event) -> Permission {
    let of = |kind: SubjectKind| end.subjects.iter().find(|subject| subject.kind == kind.name());
    match of(SubjectKind::App) {
        Some(app) if app.id.starts_with('/') => Permission::to_deploy(&app.id),
        _ if of(SubjectKind::Job).is_some() || !end.owner.is_empty() => Permission::AllJobs,
        _ => Permission::Operate,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// None: hidden. Otherwise whether the output is shown.
    fn shown(permissions: &str, owner: &str, subjects: &[(&str, &str)]) -> Option<bool> {
        let joe = Identity { permissions: permissions.parse().unwrap(), ..Identity::new(Kind::User, "joe") };
        let subject =
            |(kind, id): &(&str, &str)| Subject { kind: (*kind).into(), id: (*id).into(), ..Subject::default() };
        let subjects = subjects.iter().map(subject).collect();
        let event = Event { owner: owner.to_owned(), subjects, output: "secret".to_owned(), ..Event::default() };
        Viewer(&joe).show(event).map(|event| !event.output.is_empty())
    }

    #[test]
    fn callers_see_their_own_and_viewers_see_no_output() {
        let job = [("task", "t"), ("job", "7")];
        let of_ann = ["jobs", "view", "jobs:all", "operate"].map(|may| shown(may, "user:ann", &job));
        assert_eq!(of_ann, [None, Some(false), Some(true), Some(true)]);
        assert_eq!(shown("jobs", "user:joe", &job), Some(true));
        assert_eq!(shown("deploy:/shop", "", &[("app", "/shop/web")]), Some(true));
        assert_eq!(shown("deploy:/shop", "", &[("app", "/shopping")]), None);
        assert_eq!(shown("deploy:/shop", "", &[("app", "/shop/web"), ("app", "/bank")]), None);
        assert_eq!(shown("deploy:/", "", &[("agent", "A1")]), None);
    }
}
