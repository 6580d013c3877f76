//! Describes a deployment in a few words, for the history and the console.

use crate::{
    app::PathId,
    deployment::{Action, ActionKind, Deployment, Note, changed_fields, listed},
    run_spec::RunSpec,
};
use proto_types::wording::count;

/// The most actions that an outline describes. It is stored with every ended deployment.
const DESCRIBED_MAX: usize = 60;

/// What a deployment does, without the definitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outline {
    /// Who began it. None: marathon-lite itself, or a caller without a credential.
    pub principal: Option<String>,
    /// Whether it reverts another deployment.
    pub is_rollback: bool,
    /// The number of its steps.
    pub steps: usize,
    /// The step that it reached, from 0. Equal to `steps` if it finished.
    pub reached: usize,
    /// Its first actions.
    pub actions: Vec<Described>,
    /// The number of further actions.
    pub left_out: usize,
    pub notes: Vec<Note>,
}

/// An action in words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Described {
    /// Its step, from 0.
    pub step: usize,
    pub id: PathId,
    /// What it does, such as `scale /web from 1 to 3 instances`.
    pub text: String,
}

impl Deployment {
    #[must_use]
    pub fn outline(&self) -> Outline {
        let numbered =
            self.steps.iter().enumerate().flat_map(|(step, all)| all.actions.iter().map(move |one| (step, one)));
        let described =
            |(step, action): (usize, &Action)| Described { step, id: action.id.clone(), text: self.describe(action) };
        let actions: Vec<Described> = numbered.take(DESCRIBED_MAX).map(described).collect();
        Outline {
            principal: self.principal.clone(),
            is_rollback: self.is_rollback,
            steps: self.steps.len(),
            reached: self.current_step,
            left_out: self.steps.iter().map(|step| step.actions.len()).sum::<usize>() - actions.len(),
            actions,
            notes: self.notes.to_vec(),
        }
    }

    /// What one of its actions does, such as `change cmd, env.MODE of /web`.
    #[must_use]
    pub fn describe(&self, action: &Action) -> String {
        let id = &action.id;
        let before = RunSpec::find(&self.original, id);
        let after = RunSpec::find(&self.target, id);
        match (action.kind, before, after) {
            (ActionKind::StartApplication, ..) => format!("create {id}"),
            (ActionKind::StopApplication, ..) | (_, _, None) => format!("remove {id}"),
            (_, None, Some(after)) => format!("start {} of {id}", count(after.instances().into(), "instance")),
            (_, Some(before), Some(after)) => change(&before, &after),
        }
    }
}

fn change(before: &RunSpec, after: &RunSpec) -> String {
    let id = after.id();
    let scale = (before.instances() != after.instances())
        .then(|| format!("from {} to {}", before.instances(), count(after.instances().into(), "instance")));
    let is_reconfigured = before.config_version() != after.config_version();
    let fields = if is_reconfigured { changed_fields(before, after) } else { Vec::new() };
    match (fields.is_empty(), scale) {
        (true, None) => format!("restart {id}"),
        (true, Some(scale)) => format!("scale {id} {scale}"),
        (false, None) => format!("change {} of {id}", listed(&fields)),
        (false, Some(scale)) => format!("change {} of {id} and scale it {scale}", listed(&fields)),
    }
}

impl Outline {
    /// Its first actions in one line: `create /web; start 3 instances of /web`.
    #[must_use]
    pub fn summary(&self) -> String {
        const SHOWN_MAX: usize = 3;
        let shown: Vec<&str> = self.actions.iter().take(SHOWN_MAX).map(|action| action.text.as_str()).collect();
        match self.actions.len() + self.left_out - shown.len() {
            0 => shown.join("; "),
            more => format!("{}; {}", shown.join("; "), count(more as u64, "more action")),
        }
    }
}
