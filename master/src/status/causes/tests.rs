//! Which problems share an entry.

use super::*;
use Severity::{Critical, Warning};
use proto_types::{problem, subject, time::Wall};

/// `subjects` has words such as `agent=a`. The first one and the kind make up the title.
fn problem(kind: Kind, severity: Severity, subjects: &str) -> Problem {
    let read = |word: &str| {
        let (kind, id) = word.split_once('=').unwrap();
        subject::Subject::new(SubjectKind::named(kind).unwrap(), id).named(id)
    };
    let subjects: Vec<_> = subjects.split(' ').map(read).collect();
    let title = format!("{kind:?} {}", subjects[0].id);
    let reason = format!("reason of {title}");
    let remedy = format!("remedy for {title}");
    problem::Problem { kind, severity, since: Wall(1), subjects, title, reason, remedy }.into()
}

#[test]
fn a_dead_machine_is_one_problem_that_keeps_every_remedy() {
    let all = [
        problem(Kind::RequestsFailing, Critical, "app=/db"),
        problem(Kind::TrafficSymptom, Critical, "app=/db server=lb2"),
        problem(Kind::TrafficSymptom, Warning, "app=/web server=lb2 agent=a"),
        problem(Kind::TrafficSymptom, Warning, "server=lb2"),
        problem(Kind::AppWaiting, Critical, "app=/db agent=a"),
        problem(Kind::JobStuck, Warning, "job=7 agent=a"),
        problem(Kind::AgentUnreachable, Critical, "agent=a"),
        problem(Kind::ServerDown, Critical, "server=marathon framework=f"),
        problem(Kind::Storage, Warning, "server=zk"),
        problem(Kind::MachineDown, Warning, "agent=a server=marathon server=zk"),
    ];
    let [machine] = group(&all).try_into().unwrap();
    assert_eq!((&*machine.kind, &*machine.severity), ("machine_down", "critical"));
    assert!(all[..9].iter().all(|one| machine.consequences.contains(one)));
}

#[test]
fn a_crash_loop_behind_two_load_balancers_is_one_problem_and_a_wrong_label_is_another() {
    let groups = group(&[
        problem(Kind::Traffic, Warning, "app=/web server=lb1"),
        problem(Kind::Traffic, Warning, "app=/web server=lb2"),
        problem(Kind::TrafficSymptom, Critical, "app=/web server=lb1"),
        problem(Kind::TrafficSymptom, Critical, "app=/web server=lb2"),
        problem(Kind::DeploymentStuck, Warning, "deployment=d app=/web"),
        problem(Kind::CrashLoop, Critical, "app=/web"),
    ]);
    let sizes: Vec<_> = groups.iter().map(|one| (&*one.title, one.consequences.len())).collect();
    assert_eq!(sizes, [("CrashLoop /web", 3), ("Traffic /web", 1)]);
}

#[test]
fn other_causes_stay_apart() {
    let in_framework = |mut problem: Problem, id: &str| {
        id.clone_into(&mut problem.subjects[0].framework_id);
        problem
    };
    let all = [
        problem(Kind::MachineDown, Warning, "agent=a server=m"),
        problem(Kind::AgentUnreachable, Critical, "agent=a agent=b agent=c agent=d"),
        problem(Kind::LeaderChanges, Warning, "server=m"),
        problem(Kind::ServerDown, Critical, "server=batch"),
        problem(Kind::TrafficSymptom, Warning, "server=lb"),
        problem(Kind::AppWaiting, Warning, "app=/api agent=e"),
        problem(Kind::RequestsFailing, Critical, "app=/api"),
        in_framework(problem(Kind::CrashLoop, Critical, "app=/web agent=a"), "one"),
        in_framework(problem(Kind::RequestsFailing, Critical, "app=/web"), "other"),
    ];
    assert_eq!(group(&all).len(), all.len());
}
