//! Jobs that can never start, and jobs that are stuck.

use crate::world::World;
use batch_core::{Batch, Cluster, Config, Input, ProblemChecker};
use durable_core::Machine;
use proto_types::{AgentInfo, ResourceName, Role, Scalar, TaskState, problem::Problem, time::Wall};
use std::sync::Arc;

fn world() -> World {
    World::new(&[("a", "cpus:4;mem:4096"), ("b", "cpus:2;mem:4096")])
}

fn cluster(world: &World) -> Cluster {
    Cluster { agents: world.agents().map(|(info, _)| AgentInfo::clone(info)).collect(), limits: Vec::new() }
}

fn problems(world: &World, cluster: Cluster) -> Vec<Problem> {
    ProblemChecker::default().check_pending(&world.view(), &Arc::new(cluster), world.now.wall).problems
}

#[test]
fn each_cause_is_given_with_numbers_and_a_remedy() {
    let mut world = world();
    world.occupy("a", "cpus:4");
    world.occupy("b", "cpus:2");
    for rest in [
        r#""cpus": 64"#,
        r#""constraints": ["rack=z"]"#,
        r#""cpus": 3, "tasks": 2"#,
        r#""mem": 3000, "tasks": 2"#,
        r#""schedule": "0 0 1 1 *""#,
        r#""dependency": "afterok:5""#,
        r#""dependency": "afterok:1""#,
        r#""dependency": "afterany:7""#,
        r#""cpus": 64, "held": true"#,
        r#""cpus": 4"#,
        r#""nodes": 3"#,
    ] {
        world.submit("ann", &format!(r#"{{"command": ["x"], {rest}}}"#));
    }
    let limit = [(ResourceName::Cpus, Scalar::from_milli(9000)), (ResourceName::Mem, Scalar::from_milli(5_000_000))];
    let limits = vec![(Role::new("hpc").unwrap(), limit.into_iter().collect())];
    let found = problems(&world, Cluster { limits, ..cluster(&world) });
    let lines: Vec<String> = found.iter().map(|one| format!("{} | {}", one.reason, one.remedy)).collect();
    let wanted = [
        "It needs 64 cpus on one agent, but the largest agent has 4 cpus. 2 other jobs are blocked by this. | proffer job \
         cancel 1",
        "It needs an agent with rack=z. The cluster has 2 agents, and none matches. | proffer job cancel 2",
        "It needs 2 sets of 3 cpus and 512 MiB of memory. Even in an empty cluster, only 1 of 2 agents can run one of its tasks, \
         and only 1 of its tasks would fit. | proffer job cancel 3",
        "It needs 6000 MiB of memory at once, but the role hpc is limited to 5000 MiB of memory. | proffer role set hpc \
         --limit 'cpus:9;mem:6000'",
        "It waits for job 5 to succeed. That job has a schedule, so it never succeeds itself. Only its runs do. | scontrol update JobId=6 \
         Dependency=",
        "It needs 3 agents. The cluster has 2 agents, and 2 can run one of its tasks. | proffer job cancel 11",
    ];
    assert_eq!(lines, wanted);
    assert_eq!((found[0].title.as_str(), found[0].since), ("Job 1 (x) can never start", world.now.wall));
}

#[test]
fn a_job_that_fits_knows_whose_reservation_is_in_its_way() {
    let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
    let [_, large, small] =
        [1, 4, 1].map(|cpus| world.submit("ann", &format!(r#"{{"command": ["x"], "cpus": {cpus}}}"#)));
    world.pass(10);
    let reservation_holder = |world: &World, job| world.view().reservation_holder(&world.job(job), world.now);
    assert_eq!((reservation_holder(&world, small), reservation_holder(&world, large)), (Some(large), None));
    world.ask(batch_core::Command::Hold(large)).unwrap();
    assert_eq!(reservation_holder(&world, small), None);
}

#[test]
fn a_thousand_jobs_make_few_problems() {
    let mut world = world();
    for number in 0..1000 {
        world.submit("ann", &format!(r#"{{"command": ["x"], "cpus": {}}}"#, 100 + number % 40));
    }
    let found = problems(&world, cluster(&world));
    assert_eq!((found.len(), found[0].subjects.len()), (21, 20));
    assert_eq!(found[0].title, "Job 1 (x) and 24 similar jobs can never start");
    assert_eq!(found[20].title, "500 more jobs can never start");
}

#[test]
fn only_a_description_that_is_newer_than_the_job_proves_anything() {
    let mut world = world();
    world.submit("ann", r#"{"command": ["x"], "cpus": 8}"#);
    let mut checker = ProblemChecker::default();
    let view = world.view();
    let now = world.now.wall.0;
    let small = cluster(&world);
    let mut check_pending = |cluster: &Cluster, at| checker.check_pending(&view, &Arc::new(cluster.clone()), Wall(at));
    let unknown = check_pending(&Cluster::default(), 0);
    assert!(unknown.needs_cluster && unknown.problems.is_empty());
    let outdated = check_pending(&small, now - 1);
    assert!(outdated.needs_refresh && outdated.problems.is_empty());
    assert_eq!(check_pending(&small, now).problems.len(), 1);
    world.join("c", "cpus:8;mem:4096");
    assert_eq!(check_pending(&cluster(&world), now + 5).problems, []);
    assert_eq!(
        check_pending(&small, now + 9).problems[0].since,
        Wall(now + 9),
        "it began when the large agent was removed"
    );
}

fn stuck(checker: &mut ProblemChecker, world: &World) -> Vec<String> {
    checker.check_pending(&world.view(), &Arc::new(cluster(world)), world.now.wall);
    checker.stuck(&world.view(), world.now).into_iter().map(|problem| problem.title).collect()
}

#[test]
fn a_queue_that_does_not_move_is_a_problem_unless_its_jobs_are_held_or_impossible() {
    let mut world = World::new(&[("a", "cpus:4;mem:4096")]);
    let mut checker = ProblemChecker::default();
    world.occupy("a", "cpus:4");
    let mut after_a_minute = |world: &mut World| {
        stuck(&mut checker, world);
        world.pass(60);
        stuck(&mut checker, world)
    };
    world.submit("ann", r#"{"command": ["x"], "held": true}"#);
    world.submit("ann", r#"{"command": ["x"], "cpus": 64}"#);
    assert_eq!(after_a_minute(&mut world), [""; 0]);
    world.submit("ann", r#"{"command": ["x"], "cpus": 4, "array": "1-2"}"#);
    assert_eq!(after_a_minute(&mut world), ["The job queue does not move"]);
    world.vacate("a", "cpus:4");
    assert_eq!(after_a_minute(&mut world), [""; 0], "the second element waits for the first");
}

#[test]
fn a_job_whose_task_is_unreachable_is_a_problem_until_the_agent_returns() {
    let mut world = world();
    let mut checker = ProblemChecker::default();
    world.submit("ann", r#"{"command": ["x"]}"#);
    let task = world.tasks.keys().next().unwrap().clone();
    let why_unreachable = |world: &World, away: &[&str]| {
        let view = world.view();
        view.why_unreachable(view.unended().next().unwrap(), &away.iter().map(|id| (*id).to_owned()).collect())
    };
    let agent = world.view().unended().next().unwrap().elements[&0].ranks[0].agent.clone();
    assert!(why_unreachable(&world, &["other"]).is_none() && why_unreachable(&world, &[&agent]).is_some());
    world.update(&task, TaskState::Unreachable, None);
    world.pass(32);
    assert!(why_unreachable(&world, &[]).unwrap().ends_with("is unreachable, so the job may no longer be running"));
    assert_eq!(stuck(&mut checker, &world), ["Job 1 (x) may no longer be running"]);
    world.update(&task, TaskState::Running, None);
    world.pass(2);
    assert_eq!(stuck(&mut checker, &world), [""; 0]);
}

#[test]
fn a_job_is_a_problem_while_a_new_leader_gets_no_update_of_it() {
    let mut world = world();
    let mut checker = ProblemChecker::default();
    world.submit("ann", r#"{"command": ["x"]}"#);
    let mut unanswered = Batch::recover(Config::default(), &world.store, world.now).unwrap();
    world.crash();
    world.pass(31);
    assert_eq!(stuck(&mut checker, &world), [""; 0], "the master has answered");
    unanswered.handle(world.now, Input::Tick, &mut Vec::new());
    let [problem] = checker.stuck(&unanswered.view(), world.now).try_into().unwrap();
    assert!(problem.reason.starts_with("The state of 1 task has been unknown"), "{problem:?}");
}
