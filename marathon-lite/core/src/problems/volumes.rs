//! Instances that wait for their data, and data that no instance uses.
//!
//! People run remedies without reading the reason, so no remedy starts an app empty.

use super::wall;
use crate::{
    app::{PathId, Timestamp},
    reservations::{Presence, Reservation, Status},
    run_spec::RunSpec,
    scheduler::{View, warning_time},
};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    wording::span,
};

/// The most volumes that a problem names.
const NAMED_MAX: usize = 3;

impl View {
    /// The problem of an app or pod whose instances cannot start until a volume returns or an operator decides.
    pub(crate) fn awaited_volume(&self, spec: &RunSpec) -> Option<Problem> {
        self.reservations.of_app(spec.id()).next().filter(|_| spec.is_resident() && spec.instances() > 0)?;
        let problem = self
            .ambiguous_volumes(spec)
            .or_else(|| self.unclear_paths(spec))
            .or_else(|| self.absent_volume(spec.id()))?;
        let serves = self.instances_of(spec.id()).any(|one| one.serves());
        Some(Problem { severity: if serves { Severity::Warning } else { Severity::Critical }, ..problem })
    }

    fn ambiguous_volumes(&self, spec: &RunSpec) -> Option<Problem> {
        let id = spec.id();
        let all = &self.reservations;
        let first = all.having(id, Status::Found).next().filter(|_| all.is_ambiguous(id, spec.instances() as usize))?;
        let choices = all.of_app(id).filter(|one| one.status.is_owned()).chain(all.having(id, Status::Found));
        let choice =
            |one: &Reservation| format!("`proffer volume attach {} {id}` ({})", one.name(), one.placeholder.host);
        let reason = format!(
            "It has more volumes than instances, and the stored state does not tell which data is the newest. No \
             instance starts until you choose, for example with {}.{}",
            choices.take(NAMED_MAX).map(choice).collect::<Vec<_>>().join(" or "),
            self.unclear_paths(spec).map(|paths| format!(" {}", paths.reason)).unwrap_or_default()
        );
        Some(self.volume_problem(first, first.since, format!("{id} needs a choice between its volumes"), reason))
    }

    fn unclear_paths(&self, spec: &RunSpec) -> Option<Problem> {
        let id = spec.id();
        let one = self.reservations.of_app(id).find(|one| one.has_unclear_paths(spec))?;
        let mounted = one.mounts(spec).into_iter().enumerate().filter(|(_, path)| !path.is_empty());
        let mounts: Vec<String> = mounted.map(|(number, path)| format!(".{number} at '{path}'")).collect();
        let reason = format!(
            "The paths of its found volumes are unknown. `proffer volume attach {} {id}` mounts them by the ends of \
             their names: {}. If that is wrong, first create {id} again with the original order and sizes.",
            one.name(),
            mounts.join(", ")
        );
        Some(self.volume_problem(one, one.since, format!("{id} needs the paths of its volumes confirmed"), reason))
    }

    fn absent_volume(&self, id: &PathId) -> Option<Problem> {
        let users = self.volume_users(id);
        let one = self.reservations.of_app(id).find(|one| one.is_awaited(users.get(&one.id).copied()))?;
        let name = one.name();
        let host = &one.placeholder.host;
        let cause = match one.presence {
            Presence::Gone => "which is gone. The instance starts if the machine joins again with its work directory",
            Presence::Missing => "but no agent reports it. The instance starts when an agent does",
            _ => "which is unreachable. The instance continues when the agent returns",
        };
        let copies = one.copies.iter().take(NAMED_MAX).map(|(agent, host)| {
            format!(
                " Another agent on {host} has it too: `proffer volume attach {name} {id} --agent {agent}` uses that."
            )
        });
        let reason = format!(
            "Its volume belongs to the agent on {host}, {cause}.{} To start without the data, run `proffer volume detach {name}`.",
            copies.collect::<Vec<_>>().concat()
        );
        let since = users.get(&one.id).and_then(|user| user.unreachable_since);
        let since = since.or_else(|| Some(self.queue.get(id)?.since)).unwrap_or(one.since);
        let mut problem = self.volume_problem(one, since, format!("{id} waits for its volume on {host}"), reason);
        problem.subjects.push(Subject::agent(one.agent(), host));
        Some(problem)
    }

    /// For each app, the volume that expires first, and one that was found while the app does not exist.
    pub(super) fn unused_volumes(&self) -> impl Iterator<Item = Problem> {
        self.reservations.apps().flat_map(|id| self.expiring_volume(id).into_iter().chain(self.found_volume(id)))
    }

    fn expiring_volume(&self, id: &PathId) -> Option<Problem> {
        let retention = self.settings.volume_retention;
        let one = self.reservations.of_app(id).filter(|one| one.is_ageing()).max_by_key(|one| one.kept_for)?;
        let left = self.expires_in(one).filter(|left| *left <= warning_time(retention))?;
        let name = one.name();
        let reason = format!(
            "No app uses the volume {name} on {}, so its data will be removed in {}. Attach it to an app, export it, or \
             keep it for another {}.",
            one.placeholder.host,
            span(left),
            span(retention)
        );
        let since = one.since.after(retention.saturating_sub(warning_time(retention)));
        let problem = self.volume_problem(one, since, format!("A volume of {id} expires soon"), reason);
        Some(Problem { remedy: format!("proffer volume keep {name}"), ..problem })
    }

    fn found_volume(&self, id: &PathId) -> Option<Problem> {
        let has_app = RunSpec::find(&self.root, id).is_some_and(|spec| spec.is_resident());
        let one = self.reservations.having(id, Status::Found).next().filter(|_| !has_app)?;
        let reason = format!(
            "The volume {} on {} may be newer than the stored apps. It stays until you deploy {id} again, attach the \
             volume to another app, or remove it.",
            one.name(),
            one.placeholder.host
        );
        Some(self.volume_problem(one, one.since, format!("A volume of {id} has no app"), reason))
    }

    fn volume_problem(&self, one: &Reservation, since: Timestamp, title: String, reason: String) -> Problem {
        Problem {
            kind: ProblemKind::Volume,
            severity: Severity::Warning,
            since: wall(since),
            subjects: vec![self.subject(SubjectKind::App, one.app())],
            title,
            reason,
            remedy: "proffer volume list".to_owned(),
        }
    }
}
