//! Computes the problems of apps, pods and deployments from the view.
//!
//! An app has at most one problem with its instances, the weightiest: a crash loop, a failed run, dropped launches,
//! instances without a place, unhealthy instances. If a deployment waits for the app, the last two are told as the
//! deployment's problem.

mod change;
mod crash_loop;
mod failed;
mod load;
mod restore;
mod stuck;
mod unrouted;
mod volumes;
mod waiting;
mod warnings;

pub use restore::Restore;

use crate::{
    app::{PathId, Timestamp},
    instances::Instance,
    run_spec::RunSpec,
    scheduler::View,
};
use proto_types::{
    problem::Problem,
    subject::{Subject, SubjectKind},
    time::Wall,
};
use std::cmp::Reverse;

/// The most characters of a task's message in a problem.
const MESSAGE_MAX: usize = 300;

impl View {
    /// All problems: critical ones first, then the newest first. This reads every instance once.
    #[must_use]
    pub fn problems(&self, now: Timestamp) -> Vec<Problem> {
        let of_specs =
            self.specs().flat_map(|spec| self.problem_of(&spec, now).into_iter().chain(self.load_problems(&spec, now)));
        let stuck = self.deployments.values().filter_map(|deployment| self.stuck(deployment, now));
        let mut all: Vec<Problem> = of_specs.chain(stuck).chain(self.restore_problem(wall(now))).collect();
        all.extend(self.unused_volumes());
        all.extend(self.specs().filter_map(|spec| self.misplaced_volume(&spec)));
        all.sort_by_key(|problem| (problem.severity, Reverse(problem.since)));
        all
    }

    /// The problem of one app or pod, apart from that of its deployment.
    #[must_use]
    pub fn problem_of(&self, spec: &RunSpec, now: Timestamp) -> Option<Problem> {
        if let Some(problem) = self.awaited_volume(spec) {
            return Some(problem);
        }
        let is_open =
            self.deployment_of(spec.id()).is_some_and(|deployment| deployment.progress.open(spec.id()).is_some());
        let is_deploying = is_open && self.given_up(spec.id()).is_none();
        let failing = self.crash_loop(spec, now).or_else(|| self.failed_run(spec)).or_else(|| self.dropped(spec, now));
        failing.or_else(|| match is_deploying {
            true => None,
            false => {
                let lacking = self.unplaced(spec, now).or_else(|| self.unhealthy(spec, now));
                let held = lacking.or_else(|| self.release_problem(spec)).or_else(|| self.awaited_migration(spec));
                held.or_else(|| self.never_healthy(spec, now))
            }
        })
    }

    /// All apps, then all pods.
    pub fn specs(&self) -> impl Iterator<Item = RunSpec> {
        self.root.apps().cloned().map(RunSpec::App).chain(self.root.pods().cloned().map(RunSpec::Pod))
    }

    pub fn instances_of(&self, id: &PathId) -> impl Iterator<Item = &Instance> + use<'_> {
        self.instances.get(id).into_iter().flat_map(|all| all.values()).map(|one| &**one)
    }

    /// Names an object of this framework.
    #[must_use]
    pub fn subject(&self, kind: SubjectKind, id: &impl ToString) -> Subject {
        Subject { framework: self.framework.clone(), ..Subject::new(kind, id.to_string()) }
    }
}

const fn wall(moment: Timestamp) -> Wall {
    Wall(moment.millis())
}

/// The command that explains an app or pod.
fn why(spec: &RunSpec) -> String {
    format!("proffer {} {}", if spec.is_pod() { "pod show" } else { "app why" }, spec.id())
}

/// The beginning of a message, in one line and without a full stop.
fn excerpt(message: &str) -> String {
    let start: String = message.chars().take(MESSAGE_MAX).collect();
    let line = start.split_whitespace().collect::<Vec<_>>().join(" ");
    let mark = if start.len() < message.len() { "…" } else { "" };
    format!("{}{mark}", line.trim_end_matches('.'))
}

/// A clause as a sentence.
pub(crate) fn sentence(clause: &str) -> String {
    let mut sentence = excerpt(clause);
    if let Some(first) = sentence.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    sentence + "."
}
