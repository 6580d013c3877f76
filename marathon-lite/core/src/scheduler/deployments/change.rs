//! Plans the deployment of a change, together with the work that it takes over from the deployments in its way.

use crate::{
    app::PathId,
    deployment::{Action, ActionKind, Deployment, DeploymentId, Note, plan},
    group::{Root, dependencies_of, routes_of},
    release::Releases,
    run_spec::RunSpec,
    scheduler::{Force, Marathon},
};
use std::{collections::BTreeSet, sync::Arc};

/// What a command wants to deploy.
#[derive(Debug, Clone)]
pub(crate) struct Change {
    pub(crate) target: Root,
    pub(crate) purpose: Purpose,
    /// The apps and pods whose failed release is deployed again.
    pub(crate) retried: BTreeSet<PathId>,
    /// The apps and pods whose number of instances is set, even if their definition has it already.
    pub(crate) scaled: BTreeSet<PathId>,
    /// The apps and pods that the command names.
    pub(crate) named: BTreeSet<PathId>,
    /// The run-once apps that get a new definition, but do not run.
    pub(crate) held_runs: BTreeSet<PathId>,
    /// Whether it drops a release that does not work, instead of correcting it.
    pub(crate) drops_release: bool,
    /// See [`Deployment::is_rollback`].
    pub(crate) is_final_rollback: bool,
    pub(crate) notes: Vec<Note>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Definition,
    /// A new value of a secret or configuration file.
    Secret,
    Rollback,
}

impl Change {
    pub(crate) const fn new(target: Root, purpose: Purpose) -> Self {
        Self {
            target,
            purpose,
            retried: BTreeSet::new(),
            scaled: BTreeSet::new(),
            named: BTreeSet::new(),
            held_runs: BTreeSet::new(),
            drops_release: matches!(purpose, Purpose::Rollback),
            is_final_rollback: false,
            notes: Vec::new(),
        }
    }

    /// The definitions that it deploys as releases.
    pub(crate) fn released(&self, before: &Root) -> Vec<RunSpec> {
        let mut specs = self.target.changed_specs(before);
        specs.retain(|spec| self.is_release_of(before, spec) && !self.retried.contains(spec.id()));
        specs.extend(self.retried.iter().filter_map(|id| RunSpec::find(&self.target, id)));
        specs
    }

    /// Whether it deploys this definition as a release, and not only its number of instances.
    pub(crate) fn is_release_of(&self, before: &Root, spec: &RunSpec) -> bool {
        let before = RunSpec::find(before, spec.id());
        self.retried.contains(spec.id()) || before.is_none_or(|before| before.config_version() != spec.config_version())
    }
}

impl Marathon {
    /// The deployment of a change, as if no other one were in its way.
    pub(crate) fn plan_alone(&self, change: &Change, id: DeploymentId) -> Deployment {
        let mut deployment = plan(&self.view.root, &change.target, &self.restarts_of(change), id, self.next_version());
        deployment.notes = self.view.notes_on(change).into();
        deployment
    }

    /// The apps and pods that get a rollout, although their definitions stay.
    fn restarts_of(&self, change: &Change) -> BTreeSet<PathId> {
        let mut restarts = change.retried.clone();
        restarts.extend(self.unproven_successors(change));
        restarts.extend(self.kept_from_removal(change));
        // A release that waits without a deployment, because it had no instances, needs one once it has some.
        for spec in change.target.changed_specs(&self.view.root) {
            let is_waiting = self.view.releases_of(&spec).is_some_and(Releases::is_waiting);
            if is_waiting && self.view.fallback(&spec).is_some() && !self.view.locks.contains_key(spec.id()) {
                restarts.insert(spec.id().clone());
            }
        }
        restarts
    }

    /// A removed app may still be in the root. A user who asks for it conflicts with the deployment that removes it.
    fn kept_from_removal(&self, change: &Change) -> Vec<PathId> {
        let is_removed = |id: &&PathId| self.view.unfinished_action(id) == Some(ActionKind::StopApplication);
        let named = change.named.iter().filter(|_| change.purpose == Purpose::Definition);
        named.filter(is_removed).filter(|id| self.view.root.has(id) && change.target.has(id)).cloned().collect()
    }

    /// An earlier deployment may have begun the app that takes over a route. The removed app must still wait for it.
    fn unproven_successors(&self, change: &Change) -> Vec<PathId> {
        let removed = self.view.root.changed_specs(&change.target).into_iter();
        let routes: BTreeSet<String> =
            removed.filter(|spec| !change.target.has(spec.id())).flat_map(|spec| routes_of(&spec)).collect();
        let named = change.named.iter().filter(|_| !routes.is_empty());
        let is_unproven =
            |spec: &RunSpec| self.view.releases_of(spec).is_some_and(|releases| !releases.has_succeeded());
        let unproven = named.filter_map(|id| RunSpec::find(&change.target, id)).filter(is_unproven);
        unproven.filter(|spec| !routes.is_disjoint(&routes_of(spec))).map(|spec| spec.id().clone()).collect()
    }

    pub(crate) fn in_the_way_of(&self, deployment: &Deployment) -> Vec<Arc<Deployment>> {
        let locks = deployment.actions().filter_map(|action| self.view.locks.get(&action.id));
        let ids: BTreeSet<&DeploymentId> = locks.map(|lock| &lock.deployment).collect();
        ids.into_iter().filter_map(|id| self.view.deployments.get(id).cloned()).collect()
    }

    /// Whether a change cancels the deployments in its way.
    pub(crate) fn is_forced(&self, force: Force, change: &Change) -> bool {
        if force == Force::Always || self.view.deployments.is_empty() {
            return force == Force::Always;
        }
        let planned = self.plan_alone(change, DeploymentId::none());
        let may_cancel = |other: &Arc<Deployment>| {
            self.view.has_failed_migration(other)
                || (force == Force::IfFailing && self.view.is_failing(&other.id, self.wall()))
        };
        let in_the_way = self.in_the_way_of(&planned);
        !in_the_way.is_empty() && in_the_way.iter().all(may_cancel)
    }

    /// The deployment of a change that cancels others. It finishes their work, even if the change only scales one of
    /// their apps, because old instances would otherwise stay for ever.
    pub(crate) fn plan_takeover(&self, change: &Change, cancelled: &[Arc<Deployment>], id: DeploymentId) -> Deployment {
        let version = self.next_version();
        let mut original = self.view.root.clone();
        let mut target = change.target.clone();
        let mut restarts = self.restarts_of(change);
        let mut notes = self.view.notes_on(change);
        for other in cancelled {
            let dropped = other.unfinished().filter(|action| !self.goes_on(change, other, action));
            let dropped: BTreeSet<&PathId> = dropped.map(|action| &action.id).collect();
            let continues = !change.drops_release && dropped.is_empty();
            let mut unbegun = BTreeSet::new();
            for action in other.unfinished().filter(|action| self.view.given_up(&action.id).is_none()) {
                let id = &action.id;
                let is_unbegun_scaling =
                    action.kind == ActionKind::ScaleApplication && target.has(id) && other.progress.open(id).is_none();
                let is_pending_removal = action.kind == ActionKind::StopApplication
                    && self.view.root.has(id)
                    && target.has(id)
                    && !change.named.contains(id);
                if is_unbegun_scaling {
                    unbegun.insert(id.clone());
                } else if self.takes_over_release(change, action, &dropped) {
                    restarts.insert(id.clone());
                } else if self.is_left_behind(change, action) {
                    notes.push(Note::of_cancelled_release(id));
                } else if is_pending_removal && continues {
                    target.remove_spec(id, version);
                } else if is_pending_removal && change.purpose != Purpose::Rollback {
                    notes.push(Note::of_cancelled_removal(id));
                }
            }
            original = other.set_back(&original, &unbegun, original.version());
        }
        Deployment { notes: notes.into(), ..plan(&original, &target, &restarts, id, version) }
    }

    /// Whether the change cancels a release that it does not touch.
    fn is_left_behind(&self, change: &Change, action: &Action) -> bool {
        let spec = RunSpec::find(&change.target, &action.id).filter(|spec| spec.instances() > 0);
        action.kind == ActionKind::RestartApplication
            && spec.is_some_and(|spec| !change.is_release_of(&self.view.root, &spec))
    }

    /// A release that has begun goes on. One that waits needs the releases of its dependencies, or a user who names it.
    fn takes_over_release(&self, change: &Change, action: &Action, dropped: &BTreeSet<&PathId>) -> bool {
        let id = &action.id;
        let needs_dropped = || {
            let dependencies = dependencies_of(&self.view.root, id);
            dropped.contains(id) || dependencies.iter().any(|dependency| dropped.contains(dependency.id()))
        };
        let continues = !change.drops_release && (dropped.is_empty() || !needs_dropped());
        let is_named = change.named.contains(id) && !change.scaled.contains(id);
        let is_wanted = continues || (is_named && change.purpose == Purpose::Definition);
        let is_waiting = self.view.releases.get(id).is_some_and(Releases::is_waiting);
        let is_in_trial = RunSpec::find(&self.view.root, id).is_some_and(|spec| self.view.awaits_trial(&spec));
        match action.kind {
            ActionKind::RestartApplication => is_wanted || !is_waiting,
            ActionKind::ScaleApplication => is_wanted && (is_waiting || is_in_trial),
            ActionKind::StartApplication | ActionKind::StopApplication => false,
        }
    }

    /// Whether the app of an unfinished action still gets what the action leads to, or a corrected release. If not,
    /// the releases that wait behind it must not begin.
    fn goes_on(&self, change: &Change, deployment: &Deployment, action: &Action) -> bool {
        let Some(spec) = RunSpec::find(&change.target, &action.id) else {
            return action.kind == ActionKind::StopApplication;
        };
        let had_instances = RunSpec::find(&deployment.target, &action.id).is_some_and(|wanted| wanted.instances() > 0);
        let is_suspended = had_instances && spec.instances() == 0;
        change.is_release_of(&self.view.root, &spec) || (self.view.given_up(&action.id).is_none() && !is_suspended)
    }
}
