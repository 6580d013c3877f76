//! One budget for each user, and the usage outside of jobs.

use super::harness::{Scheduler, World, launch, principal, task};
use crate::{OperatorCall, OperatorReply};
use access::budget::{AccountBudget, Budget, Budgets, PartitionAccess};
use proto_types::{
    JobDetails, RejectionKind, TaskInfo, TaskOptions, TaskState,
    scheduling::{Call, Subject},
    time::Wall,
};
use std::{sync::Arc, time::Duration};

fn limit_to(world: &mut World, cpus: u64) {
    let budgets = Budgets { others: Budget([Some(cpus * 1000), None, None]), ..Budgets::default() };
    world.operate(OperatorCall::SetBudgets(vec![("batch".into(), budgets)])).unwrap();
}

fn scheduler(world: &mut World, name: &str, by: &str) -> Scheduler {
    world.subscriber = principal(by);
    world.scheduler(name, &["*"])
}

fn task_with(id: &str, resources: &str, options: TaskOptions) -> Arc<TaskInfo> {
    Arc::new(TaskInfo { options, ..TaskInfo::clone(&task(id, resources)) })
}

fn job(id: &str, owner: &str, resources: &str) -> Arc<TaskInfo> {
    task_with(id, resources, TaskOptions { owner: Some(owner.into()), job_id: Some(1), ..TaskOptions::default() })
}

fn job_in(account: &str, id: &str, owner: &str, resources: &str) -> Arc<TaskInfo> {
    let mut job = TaskInfo::clone(&job(id, owner, resources));
    job.options.job_details = JobDetails { account: Some(account.into()), ..JobDetails::default() }.unless_empty();
    Arc::new(job)
}

/// Launches tasks on the first offer, and returns their verdicts. The leftover resources are offered again.
fn try_tasks(world: &mut World, scheduler: &Scheduler, tasks: &[Arc<TaskInfo>]) -> Vec<Option<RejectionKind>> {
    world.allocate();
    let offer = world.offers(scheduler).remove(0);
    let verdicts = world.accept(scheduler, &[offer], vec![launch(tasks)]);
    verdicts.into_iter().map(|verdict| verdict.result.err().map(|rejection| rejection.kind)).collect()
}

#[test]
fn a_user_is_offered_only_their_budget_and_cannot_take_more() {
    let mut world = World::new();
    let agent = world.agent("cpus:8");
    limit_to(&mut world, 2);
    let pool = scheduler(&mut world, "pool", "user:ann");
    world.allocate();
    assert_eq!(world.offered(&pool), ["cpus:2"]);
    assert_eq!(try_tasks(&mut world, &pool, &[task("large", "cpus:3")]), [Some(RejectionKind::Conflict)]);
    let running = world.run(&pool, "fits", "cpus:2");
    let second = scheduler(&mut world, "run", "user:ann");
    world.allocate();
    assert_eq!([world.offered(&pool), world.offered(&second)].concat(), [""; 0]);
    assert!(world.explain(&second, Subject::Framework).contains("ann may hold cpus:2 in all frameworks together"));

    world.update(&agent, &running, TaskState::Finished, 1);
    world.allocate();
    assert_eq!(world.offered(&second), ["cpus:2"]);
}

#[test]
fn a_higher_budget_brings_offers_at_once() {
    let mut world = World::new();
    world.agent("cpus:8");
    limit_to(&mut world, 1);
    let pool = scheduler(&mut world, "pool", "user:ann");
    world.run(&pool, "first", "cpus:1");
    world.allocate();
    limit_to(&mut world, 3);
    world.allocate();
    assert_eq!(world.offered(&pool), ["cpus:2"]);
}

#[test]
fn the_tasks_of_services_count_for_their_owners() {
    let mut world = World::new();
    world.agent("cpus:16");
    limit_to(&mut world, 3);
    let pool = scheduler(&mut world, "pool", "user:ann");
    world.run(&pool, "worker", "cpus:2");
    world.call(&pool, proto_types::scheduling::Call::Suppress(Vec::new())).unwrap();
    let batch = scheduler(&mut world, "batch", "service:batch");
    let jobs = [job("a", "ann", "cpus:1"), job("b", "ann", "cpus:1"), job("c", "bob", "cpus:3")];
    assert_eq!(try_tasks(&mut world, &batch, &jobs), [None, Some(RejectionKind::Conflict), None]);
}

/// Builds a policy with the account `lab` and its subaccount `optics`. By default, Bob uses `lab` and Ann `optics`.
fn with_accounts(lab: AccountBudget) -> Budgets {
    let optics = AccountBudget { parent: Some("lab".into()), ..AccountBudget::default() };
    let accounts = [("lab".into(), lab), ("optics".into(), optics)].into();
    let default_accounts = [("ann".into(), "optics".into()), ("bob".into(), "lab".into())].into();
    Budgets { accounts, default_accounts, ..Budgets::default() }
}

#[test]
fn the_jobs_and_the_other_work_of_an_account_share_its_limits() {
    let mut world = World::new();
    let agent = world.agent("cpus:16");
    let batch = scheduler(&mut world, "batch", "service:batch");
    assert_eq!(try_tasks(&mut world, &batch, &[job_in("optics", "a", "ann", "cpus:1")]), [None]);
    world.call(&batch, Call::Suppress(Vec::new())).unwrap();
    let [limits, per_user] = [4000, 3000].map(|cpus| Budget([Some(cpus), None, None]));
    let budgets = with_accounts(AccountBudget { parent: None, limits, per_user });
    world.operate(OperatorCall::SetBudgets(vec![("batch".into(), budgets)])).unwrap();

    let pool = scheduler(&mut world, "pool", "user:ann");
    assert_eq!(try_tasks(&mut world, &pool, &[task("large", "cpus:3")]), [Some(RejectionKind::Conflict)]);
    let worker = world.run(&pool, "worker", "cpus:2");
    world.call(&pool, Call::Suppress(Vec::new())).unwrap();
    let run = scheduler(&mut world, "run", "user:bob");
    world.run(&run, "last", "cpus:1");
    world.allocate();
    assert_eq!(world.offered(&run), [""; 0]);
    let why = world.explain(&run, Subject::Framework);
    assert!(why.contains("the account lab of bob may hold cpus:4, and has cpus:0 of that left"), "{why}");
    let why = world.explain(&run, Subject::Shape { resources: "cpus:1".parse().unwrap(), role: None });
    assert!(why.contains("cpus:1 are free on 1 agent, but exceed a limit"), "{why}");

    world.update(&agent, &worker, TaskState::Finished, 1);
    world.allocate();
    assert_eq!(world.offered(&run), ["cpus:2"]);
}

#[test]
fn jobs_cannot_exceed_an_account_beside_work_that_their_framework_has_not_seen() {
    let mut world = World::new();
    world.agent("cpus:16");
    let limits = Budget([Some(4000), None, None]);
    let budgets = with_accounts(AccountBudget { limits, ..AccountBudget::default() });
    world.operate(OperatorCall::SetBudgets(vec![("batch".into(), budgets)])).unwrap();
    let pool = scheduler(&mut world, "pool", "user:ann");
    world.run(&pool, "worker", "cpus:2");
    world.call(&pool, Call::Suppress(Vec::new())).unwrap();

    let batch = scheduler(&mut world, "batch", "service:batch");
    let jobs = [
        job_in("optics", "fits", "ann", "cpus:1"),
        job_in("lab", "exceeds", "bob", "cpus:2"),
        job_in("lab", "fills", "bob", "cpus:1"),
        job("without-account", "ann", "cpus:1"),
    ];
    assert_eq!(try_tasks(&mut world, &batch, &jobs), [None, Some(RejectionKind::Conflict), None, None]);
}

#[test]
fn a_job_only_counts_for_the_accounts_of_its_own_framework() {
    let mut world = World::new();
    world.agent("cpus:16");
    let policy = |cpus| with_accounts(AccountBudget { limits: Budget([Some(cpus), None, None]), ..Default::default() });
    let policies = vec![("large".into(), policy(8000)), ("small".into(), policy(1000))];
    world.operate(OperatorCall::SetBudgets(policies)).unwrap();
    let large = scheduler(&mut world, "large", "service:large");
    assert_eq!(try_tasks(&mut world, &large, &[job_in("lab", "a", "bob", "cpus:4")]), [None]);
    world.call(&large, Call::Suppress(Vec::new())).unwrap();

    let small = scheduler(&mut world, "small", "service:small");
    let jobs = [job_in("lab", "b", "bob", "cpus:1"), job_in("lab", "c", "bob", "cpus:1")];
    assert_eq!(try_tasks(&mut world, &small, &jobs), [None, Some(RejectionKind::Conflict)]);
}

#[test]
fn a_user_without_the_required_account_gets_nothing() {
    let mut world = World::new();
    world.agent("cpus:4");
    let budgets = Budgets { requires_account: true, ..with_accounts(AccountBudget::default()) };
    world.operate(OperatorCall::SetBudgets(vec![("batch".into(), budgets)])).unwrap();
    let [eve, ann] = ["eve", "ann"].map(|user| scheduler(&mut world, user, &format!("user:{user}")));
    world.allocate();
    assert_eq!([world.offered(&eve).len(), world.offered(&ann).len()], [0, 1]);
    assert!(world.explain(&eve, Subject::Framework).contains("requires an account, and eve is in none"));
}

#[test]
fn a_closed_partition_only_takes_the_jobs_of_a_user() {
    let mut world = World::new();
    world.agent("cpus:4");
    let close = |world: &mut World, allowed: &[&str]| {
        let partition = |account: &&str| {
            let allowed_accounts = vec![(*account).to_owned()];
            (
                (*account).to_owned(),
                PartitionAccess { hosts: Some("ALL".into()), allowed_accounts, ..Default::default() },
            )
        };
        let budgets =
            Budgets { partitions: allowed.iter().map(partition).collect(), ..with_accounts(Default::default()) };
        world.operate(OperatorCall::SetBudgets(vec![("batch".into(), budgets)])).unwrap();
    };
    close(&mut world, &["optics"]);
    let run = scheduler(&mut world, "run", "user:bob");
    world.allocate();
    assert_eq!(world.offered(&run), [""; 0]);
    let why = world.explain(&run, Subject::Framework);
    assert!(why.contains("1 agent in the partition optics, which the job policy closes"), "{why}");

    let front = scheduler(&mut world, "front", "service:front");
    let of = |user: &str| task_with(user, "cpus:1", TaskOptions { owner: Some(user.into()), ..TaskOptions::default() });
    let verdicts = try_tasks(&mut world, &front, &[of("bob"), of("ann"), job("job", "bob", "cpus:1")]);
    assert_eq!(verdicts, [Some(RejectionKind::Conflict), None, None]);
    world.call(&front, Call::Suppress(Vec::new())).unwrap();
    close(&mut world, &["optics", "lab"]);
    world.allocate();
    assert_eq!(world.offered(&run), ["cpus:2"]);
}

#[test]
fn all_work_but_jobs_is_measured_by_owner_and_group() {
    let mut world = World::new();
    let agent = world.agent("cpus:16");
    let pool = scheduler(&mut world, "pool", "user:ann");
    world.run(&pool, "worker", "cpus:2");
    world.call(&pool, proto_types::scheduling::Call::Suppress(Vec::new())).unwrap();
    let service = scheduler(&mut world, "services", "service:one");
    let app = task_with("web", "cpus:0.5", TaskOptions { app_id: Some("/shop/web".into()), ..TaskOptions::default() });
    assert_eq!(try_tasks(&mut world, &service, &[app, job("a", "bob", "cpus:1")]), [None, None]);
    world.advance_alive(Duration::from_secs(10), &[&agent]);
    let Ok(OperatorReply::OtherWork(work)) = world.operate(OperatorCall::ReadOtherWork(Wall(0))) else { panic!() };
    assert_eq!(Vec::from_iter(work.held), [("ann".into(), [2000, 0, 0]), ("group:shop".into(), [500, 0, 0])]);
    let periods = work.periods.iter().map(Arc::as_ref).chain(&work.current);
    assert_eq!(periods.map(|period| period.used["ann"][0]).sum::<u64>(), 20_000);
}

#[test]
fn a_user_reserves_no_more_than_their_budget() {
    let mut world = World::new();
    let agents = [world.agent("cpus:8"), world.agent("cpus:8")];
    limit_to(&mut world, 2);
    world.subscriber = principal("user:ann");
    let own = world.scheduler("own", &["lab"]);
    let mut reserve = |agent: usize, resources: &str| {
        let id = "kept".parse().unwrap();
        let role = proto_types::Role::new("lab").unwrap();
        let resources = resources.parse().unwrap();
        let info = proto_types::ReservationInfo { id, role, resources, volumes: Default::default() };
        world.call(&own, Call::Reserve { agent: agents[agent].id.clone(), reservation: Box::new(info) })
    };
    reserve(0, "cpus:1").unwrap();
    reserve(0, "cpus:2").unwrap();
    assert!(reserve(1, "cpus:1").unwrap_err().to_string().contains("your budget is cpus:2"));
}
