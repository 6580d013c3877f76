//! Deployments that make no progress.

use super::{excerpt, sentence, waiting::wait_reason, wall};
use crate::{
    app::{PathId, Timestamp},
    deployment::{Deployment, OpenAction},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::SubjectKind,
    wording::count,
};
use std::time::Duration;

/// A deployment without progress for this long is a problem. Draining adds to it.
const STUCK_AFTER: Duration = Duration::from_secs(120);

/// The same if its instances find no place, because waiting rarely helps then.
const UNPLACED_AFTER: Duration = Duration::from_secs(10);

/// The most apps among the subjects of a problem.
const NAMED_MAX: usize = 18;

impl View {
    /// The problem of a deployment that makes no progress.
    #[must_use]
    pub fn stuck(&self, deployment: &Deployment, now: Timestamp) -> Option<Problem> {
        // A view for a caller has only that caller's actions, but the progress of all.
        let open = deployment.step()?.actions.iter().filter_map(|one| Some((one, deployment.progress.open(&one.id)?)));
        let mut stalled: Vec<_> =
            open.filter(|(action, open)| self.is_stalled(deployment, &action.id, open, now)).collect();
        stalled.sort_by_key(|(_, open)| open.progressed_at);
        let &(action, open) = stalled.first()?;
        let id = &action.id;
        let step = deployment.current_step + 1;
        let steps = deployment.steps.len();
        let what = deployment.describe(action);
        let cause = self.cause(id, now);
        let mut reason = format!("Step {step} of {steps} makes no progress: {what}. {cause}");
        if stalled.len() > 1 {
            reason += &format!(" The step also waits for {}.", count(stalled.len() as u64 - 1, "other app"));
        }
        let own = self.subject(SubjectKind::Deployment, &deployment.id).named(deployment.id.short());
        let apps = stalled.iter().take(NAMED_MAX).map(|(action, _)| self.subject(SubjectKind::App, &action.id));
        // Reverting a rollback would bring the broken version back.
        let verb = if deployment.is_rollback { "show" } else { "rollback" };
        Some(Problem {
            kind: ProblemKind::DeploymentStuck,
            severity: Severity::Warning,
            since: wall(open.progressed_at),
            subjects: [own].into_iter().chain(apps).chain(self.lost_agent(id)).collect(),
            title: format!("Deployment {} of {id} is stuck", deployment.id.short()),
            reason,
            remedy: format!("proffer deployment {verb} {}", deployment.id),
        })
    }

    fn is_stalled(&self, deployment: &Deployment, id: &PathId, open: &OpenAction, now: Timestamp) -> bool {
        let drains = [&deployment.original, &deployment.target].map(|root| RunSpec::find(root, id)?.drain());
        let timeout = if self.without_place(id, now).is_some() { UNPLACED_AFTER } else { STUCK_AFTER };
        let timeout = timeout.saturating_add(drains.into_iter().flatten().max().unwrap_or_default());
        // The pause of a canary step is planned, and so is the minimum healthy time.
        let is_planned = open.canary.good_since.is_some() || self.is_trial_going_well(id);
        let is_overdue = now.since(open.progressed_at) >= timeout || self.never_gets_healthy(id, now);
        // A release that was given up is the problem of its app.
        is_overdue && !is_planned && self.given_up(id).is_none()
    }

    /// Whether no instance of a release in its trial serves, although one has failed its checks for a while.
    fn never_gets_healthy(&self, id: &PathId, now: Timestamp) -> bool {
        let Some(releases) = self.releases.get(id).filter(|releases| releases.is_in_trial()) else { return false };
        let own = || self.instances_of(id).filter(|instance| instance.config_version == releases.newest());
        !own().any(Instance::serves) && own().any(|instance| self.fails_first_checks(instance, now))
    }

    /// Why a deployment waits for an app or pod, as a sentence.
    fn cause(&self, id: &PathId, now: Timestamp) -> String {
        if let Some(other) = self.awaited.get(id) {
            return format!("It waits until the run-once app {other} has succeeded.");
        }
        if let Some(choices) = RunSpec::find(&self.root, id).and_then(|spec| self.explain_obstacle(&spec)) {
            return format!("No instance serves. {}", sentence(&choices));
        }
        if RunSpec::find(&self.root, id).is_some_and(|spec| self.is_restarting(&spec, now)) {
            return "The new instances keep failing.".to_owned();
        }
        if let Some((item, _)) = self.without_place(id, now) {
            return sentence(&format!(
                "there is no room for {}: {}",
                count(item.count.into(), "instance"),
                wait_reason(item, now)
            ));
        }
        match self.explain(id, now).and_then(|explanation| explanation.reasons.into_iter().next()) {
            Some(reason) => format!("Instances are not ready: {}.", excerpt(&reason)),
            None => "Old instances have not ended yet.".to_owned(),
        }
    }
}
