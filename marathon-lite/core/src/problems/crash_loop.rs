//! Apps and pods whose instances keep failing.

use super::{excerpt, sentence, wall};
use crate::{
    app::Timestamp,
    deployment::listed,
    instances::{HOSTS_MAX, Restarts, Streak, TaskFailure},
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::{
    TaskState,
    problem::{Problem, ProblemKind, Severity},
    subject::{Subject, SubjectKind},
    wording::{count, span},
};
use std::time::Duration;

/// This many early failures in a row are a problem. Lists show the state RESTARTING one failure earlier.
const FAILURES_MIN: u32 = 3;

/// A change counts as the cause if the first failing instance started within this time after it.
const CAUSED_WITHIN: Duration = Duration::from_secs(300);

impl View {
    /// Whether instances end again and again. Then the app does not work, even if an instance runs right now.
    #[must_use]
    pub fn is_restarting(&self, spec: &RunSpec, now: Timestamp) -> bool {
        self.streak_of(spec, now).is_some()
    }

    /// The streak of failures that is going on.
    fn streak_of(&self, spec: &RunSpec, now: Timestamp) -> Option<(&Restarts, &Streak)> {
        let restarts = self.restarts_of(spec)?;
        let streak = restarts.streak.as_ref().filter(|streak| streak.repeats && !self.has_fallen_back(spec))?;
        let ended = self.ended_runs(spec).map_or(0, |(succeeded, failed)| succeeded.saturating_add(failed));
        let instances = self.instances_of(spec.id());
        let waits = self.queue.contains_key(spec.id());
        let own = instances.filter(|one| one.config_version == spec.config_version());
        let goes_on = spec.instances() > ended && streak.goes_on(own, waits, spec.backoff().max, now);
        goes_on.then_some((restarts, streak))
    }

    pub(super) fn crash_loop(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        let (restarts, streak) = self.streak_of(spec, now).filter(|(_, streak)| streak.count >= FAILURES_MIN)?;
        let id = spec.id();
        let last = &restarts.last;
        let mut reason = format!("{} {}", frequency(streak), ending(streak, last));
        let began_after = streak.since.since(spec.config_version());
        let is_since_change = began_after <= CAUSED_WITHIN.saturating_add(streak.longest);
        let fields = if is_since_change { self.last_change(spec) } else { Vec::new() };
        if !fields.is_empty() {
            reason += &format!(" The failures began {} after a change to {}.", span(began_after), listed(&fields));
        }
        reason.extend(self.user_hint(spec, now).map(|hint| format!(" {}", sentence(&hint))));
        let choices = self.explain_obstacle(spec);
        reason.extend(choices.as_ref().map(|choices| format!(" {}", sentence(choices))));
        let mut subjects = vec![self.subject(SubjectKind::App, id), self.subject(SubjectKind::Task, &last.task)];
        // The last end may be no part of the streak, such as that of an instance on a lost agent.
        let only_agent = last.agent.as_ref().filter(|_| streak.hosts.iter().eq([&last.host]));
        subjects.extend(only_agent.map(|agent| Subject::agent(agent, &last.host)));
        // Going back is no remedy to copy if it may harm the data.
        let rollback = if fields.is_empty() || choices.is_some() { None } else { self.rollback_command(spec) };
        Some(Problem {
            kind: ProblemKind::CrashLoop,
            severity: Severity::Critical,
            since: wall(streak.since),
            subjects,
            title: format!("{id} keeps failing"),
            reason,
            remedy: rollback.unwrap_or_else(|| format!("proffer history {id}")),
        })
    }

    /// The command that reverts the last change of an app or pod, if there is one.
    fn rollback_command(&self, spec: &RunSpec) -> Option<String> {
        if let Some(deployment) = self.deployment_of(spec.id()) {
            let is_cause = deployment.version == spec.config_version() && !deployment.is_rollback;
            if is_cause {
                return Some(format!("proffer deployment rollback {}", deployment.id));
            }
        }
        if let Some(value) = self.only_new_value_of(spec) {
            return Some(value.rollback_command());
        }
        let target = self.rollback_target(spec).filter(|_| !spec.is_pod())?;
        let force = if self.locks.contains_key(spec.id()) { " --force" } else { "" };
        Some(format!("proffer app rollback {} {}{force}", spec.id(), target.version()))
    }
}

/// `14 restarts in 21 minutes, on 5 agents, so no single machine is to blame.`
fn frequency(streak: &Streak) -> String {
    let place = match (streak.hosts.first(), streak.hosts.len()) {
        (Some(host), 1) => format!("all on {host}"),
        (_, HOSTS_MAX..) => format!("on {HOSTS_MAX} or more agents, so no single machine is the cause"),
        (_, agents) => format!("on {agents} agents, so no single machine is the cause"),
    };
    let took = streak.until.since(streak.since).max(Duration::from_secs(1));
    format!("{} in {}, {place}.", count(streak.count.into(), "restart"), span(took))
}

/// `Each instance ends after about 3 s. The last one failed: “exited with code 3”.`
fn ending(streak: &Streak, last: &TaskFailure) -> String {
    let shortest = streak.shortest;
    let longest = streak.longest;
    let life = if longest < Duration::from_secs(1) {
        "within a second".to_owned()
    } else if longest <= shortest.saturating_add(Duration::from_secs(1).max(shortest / 4)) {
        format!("after about {}", span(longest))
    } else {
        format!("after {} to {}", span(shortest), span(longest))
    };
    let end = match last.state {
        TaskState::Finished => "ended without an error, but a service must keep running",
        TaskState::Killed => "was killed",
        _ => "failed",
    };
    let message = if last.message.is_empty() { String::new() } else { format!(": “{}”", excerpt(&last.message)) };
    format!("Each instance ends {life}. The last one {end}{message}.")
}
