//! Groups problems by their cause. Nothing is dropped: a consequence keeps its reason and its remedy.

use proffer_proto::v1::{Problem, Subject};
use proto_types::{
    problem::{ProblemKind as Kind, Severity},
    subject::SubjectKind,
};
use std::{cmp::Reverse, collections::BTreeMap};

/// These stay when a missing agent or machine returns.
const INDEPENDENT: [Kind; 8] = [
    Kind::AgentSetup,
    Kind::AgentCondition,
    Kind::CertificateExpiring,
    Kind::ClockDifference,
    Kind::CrashLoop,
    Kind::LeaderChanges,
    Kind::RunFailed,
    Kind::Security,
];

/// A problem's place between a cause and what users see. A cause never has a later stage than its consequence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    Machine,
    Process,
    Capacity,
    Work,
    Deployment,
    Balancer,
    Requests,
}

/// Critical problems first, then the newest first.
pub(super) fn sort(problems: &mut [Problem]) {
    problems.sort_by_key(|problem| (!is_critical(problem), Reverse(problem.since_ms)));
}

/// One entry per cause, with the worst severity of its group.
pub(super) fn group(problems: &[Problem]) -> Vec<Problem> {
    let mut ordered: Vec<&Problem> = problems.iter().collect();
    ordered.sort_by_cached_key(|problem| (stage(problem), !is_critical(problem), problem.since_ms));
    let mut groups: Vec<Problem> = Vec::new();
    // The possible causes by the ids of their subjects, each with its group.
    let mut earlier: BTreeMap<&str, Vec<(&Problem, usize)>> = BTreeMap::new();
    let mut marathon_down = None;
    for problem in ordered {
        let mut related = problem.subjects.iter().filter_map(|subject| earlier.get(subject.id.as_str())).flatten();
        let found = related.find(|(cause, _)| explains(cause, problem)).map(|(_, index)| *index);
        let misses_marathon = problem.is_symptom && app_of(problem).is_none();
        let index = found.or(marathon_down.filter(|_| misses_marathon)).unwrap_or(groups.len());
        match groups.get_mut(index) {
            Some(cause) => add_consequence(cause, problem),
            None => groups.push(problem.clone()),
        }
        let app = app_of(problem);
        for subject in problem.subjects.iter().filter(|subject| app.is_none_or(|app| app == *subject)) {
            earlier.entry(&subject.id).or_default().push((problem, index));
        }
        marathon_down = marathon_down.or(stops_marathon(problem).then_some(index));
    }
    sort(&mut groups);
    groups
}

fn add_consequence(cause: &mut Problem, problem: &Problem) {
    let mut place = cause.consequences.len();
    if is_critical(problem) {
        cause.severity.clone_from(&problem.severity);
        place = cause.consequences.partition_point(is_critical);
    }
    cause.consequences.insert(place, problem.clone());
}

fn stage(problem: &Problem) -> Stage {
    match Kind::ALL.into_iter().find(|kind| is(problem, *kind)) {
        Some(Kind::MachineDown) => Stage::Machine,
        Some(Kind::AgentUnreachable | Kind::ServerDown | Kind::Storage) => Stage::Process,
        Some(Kind::AutoscaleLimit) => Stage::Capacity,
        Some(Kind::DeploymentStuck) => Stage::Deployment,
        Some(Kind::Traffic | Kind::CertificateExpiring) => Stage::Balancer,
        Some(Kind::RequestsFailing) => Stage::Requests,
        _ => Stage::Work,
    }
}

fn explains(cause: &Problem, problem: &Problem) -> bool {
    if is(cause, Kind::MachineDown) {
        let mut parts = named(problem, SubjectKind::Agent).chain(named(problem, SubjectKind::Server));
        return stage(problem) == Stage::Process && parts.all(|part| cause.subjects.contains(part));
    }
    if INDEPENDENT.iter().any(|kind| is(problem, *kind)) {
        return false;
    }
    if is(cause, Kind::AgentUnreachable) {
        return named(problem, SubjectKind::Agent).any(|agent| cause.subjects.iter().any(|one| one.id == agent.id));
    }
    app_of(cause).zip(app_of(problem)).is_some_and(|(one, other)| is_same_app(one, other))
        && explains_within_app(cause, problem)
}

fn explains_within_app(cause: &Problem, problem: &Problem) -> bool {
    // Each load balancer reports what it sees.
    if cause.title == problem.title {
        return true;
    }
    // Some missing instances do not explain why the others fail.
    let is_as_bad = is_critical(cause) || !is_critical(problem);
    let lacks_instances =
        is_critical(cause) || is(cause, Kind::AppWaiting) || named(cause, SubjectKind::Agent).next().is_some();
    match stage(cause) {
        Stage::Capacity => problem.is_symptom || is(problem, Kind::AppWaiting),
        Stage::Work => is_as_bad && lacks_instances && (problem.is_symptom || is(problem, Kind::DeploymentStuck)),
        Stage::Deployment => problem.is_symptom,
        Stage::Balancer => is_as_bad && cause.is_symptom && problem.is_symptom,
        Stage::Machine | Stage::Process | Stage::Requests => false,
    }
}

/// Load balancers don't know the framework of an app.
fn is_same_app(one: &Subject, other: &Subject) -> bool {
    let own = &one.framework_id;
    let others = &other.framework_id;
    one.id == other.id && (own == others || own.is_empty() || others.is_empty())
}

fn stops_marathon(problem: &Problem) -> bool {
    let is_marathon = |server: &Subject| server.name.split(' ').next() == Some("marathon");
    is(problem, Kind::ServerDown) && is_critical(problem) && named(problem, SubjectKind::Server).any(is_marathon)
}

fn app_of(problem: &Problem) -> Option<&Subject> {
    named(problem, SubjectKind::App).next()
}

fn named(problem: &Problem, kind: SubjectKind) -> impl Iterator<Item = &Subject> {
    problem.subjects.iter().filter(move |subject| subject.kind == kind.name())
}

fn is(problem: &Problem, kind: Kind) -> bool {
    problem.kind == kind.name()
}

fn is_critical(problem: &Problem) -> bool {
    problem.severity == Severity::Critical.name()
}

#[cfg(test)]
mod tests;
