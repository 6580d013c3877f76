//! The plan of a deployment: its steps and their actions.

pub(crate) mod layers;
pub(crate) mod lock;
pub(crate) mod planner;
mod removals;
pub(crate) mod revert;

use super::{Note, Progress};
use crate::{
    app::{PathId, Timestamp},
    group::Root,
};
use std::{collections::BTreeSet, fmt, sync::Arc};

/// The id of a deployment, a UUID.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DeploymentId(pub String);

impl DeploymentId {
    /// The id of a plan that is not carried out.
    pub(crate) const fn none() -> Self {
        Self(String::new())
    }

    /// Its first eight characters, for people.
    #[must_use]
    pub fn short(&self) -> &str {
        self.0.get(..8).unwrap_or(&self.0)
    }
}

impl fmt::Display for DeploymentId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// A way from one root to another.
#[derive(Debug, Clone, PartialEq)]
pub struct Deployment {
    pub id: DeploymentId,
    /// When it was made: the version of the root that it leads to.
    pub version: Timestamp,
    pub original: Root,
    pub target: Root,
    /// One after the other; the actions of one step go on side by side. Shared, for a deployment is copied whenever
    /// something in it moves on.
    pub steps: Arc<[Step]>,
    /// The step that is under way, from 0; as many as there are steps: it is over.
    pub current_step: usize,
    pub progress: Progress,
    /// Whether it sets back what another one changed. Such a one is never set back itself by a deadline: two versions that
    /// both fail would take turns for ever.
    pub is_rollback: bool,
    /// Who began it. None: marathon-lite itself, or a caller without a credential.
    pub principal: Option<String>,
    pub notes: Arc<[Note]>,
}

/// Actions that go on side by side.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    pub actions: Vec<Action>,
}

impl Step {
    /// Whether it removes apps and pods. Removals never share a step with other actions.
    pub(crate) fn is_removal(&self) -> bool {
        self.actions.first().is_some_and(|action| action.kind == ActionKind::StopApplication)
    }
}

/// What is done to one app or pod.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Action {
    pub kind: ActionKind,
    pub id: PathId,
    /// Whether that is a pod.
    pub pod: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ActionKind {
    /// A new one begins, with no instances.
    StartApplication,
    /// It gets as many instances as it wants.
    ScaleApplication,
    /// All its instances become those of the new version.
    RestartApplication,
    StopApplication,
}

impl ActionKind {
    /// Its name in JSON, of an app.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::StartApplication => "StartApplication",
            Self::ScaleApplication => "ScaleApplication",
            Self::RestartApplication => "RestartApplication",
            Self::StopApplication => "StopApplication",
        }
    }

    /// Its name in JSON, of a pod.
    #[must_use]
    pub const fn name_of_pod(self) -> &'static str {
        match self {
            Self::StartApplication => "StartPod",
            Self::ScaleApplication => "ScalePod",
            Self::RestartApplication => "RestartPod",
            Self::StopApplication => "StopPod",
        }
    }
}

impl Action {
    /// Its name in JSON.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        if self.pod { self.kind.name_of_pod() } else { self.kind.name() }
    }
}

impl Deployment {
    /// Whether there is nothing left to do; one that changes nothing is over from the beginning.
    #[must_use]
    pub fn is_over(&self) -> bool {
        self.current_step >= self.steps.len()
    }

    /// The step that is under way.
    #[must_use]
    pub fn step(&self) -> Option<&Step> {
        self.steps.get(self.current_step)
    }

    /// All actions of all steps.
    pub fn actions(&self) -> impl Iterator<Item = &Action> {
        self.steps.iter().flat_map(|step| &step.actions)
    }

    /// The open actions of the current step, and all actions of later steps.
    pub fn unfinished(&self) -> impl Iterator<Item = &Action> {
        let now = self.step().into_iter().flat_map(|step| &step.actions);
        now.filter(|action| self.progress.open(&action.id).is_some()).chain(self.ahead())
    }

    /// The actions of the steps that have not begun.
    pub fn ahead(&self) -> impl Iterator<Item = &Action> {
        self.steps.iter().skip(self.current_step + 1).flat_map(|step| &step.actions)
    }

    /// The removed apps and pods whose step has not begun.
    pub fn pending_removals(&self) -> impl Iterator<Item = &PathId> {
        let later = self.steps.iter().skip(self.current_step + 1);
        let steps = later.filter(|step| step.is_removal());
        steps.flat_map(|step| &step.actions).map(|action| &action.id)
    }

    /// The apps that something is done to: those are locked while it goes on.
    #[must_use]
    pub fn affected_apps(&self) -> BTreeSet<&PathId> {
        self.actions().filter(|action| !action.pod).map(|action| &action.id).collect()
    }

    #[must_use]
    pub fn affected_pods(&self) -> BTreeSet<&PathId> {
        self.actions().filter(|action| action.pod).map(|action| &action.id).collect()
    }

    /// The apps and pods that something is done to.
    #[must_use]
    pub fn affected(&self) -> BTreeSet<&PathId> {
        self.actions().map(|action| &action.id).collect()
    }
}
