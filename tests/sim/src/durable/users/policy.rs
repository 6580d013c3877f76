//! A policy for the batch framework, and jobs that run into its limits and preempt each other.

use crate::{agents::executors::PLAN_VARIABLE, kernel::rng::SeededRng};
use batch_api::{
    Spec,
    policy::{ALL_AGENTS, Account, Limits, Partition, Policy, Preemption, Qos, Time},
};

/// The users, each with one of their accounts.
const MEMBERS: [(&str, &str); 4] = [("ann", "plants"), ("ann", "physics"), ("bob", "animals"), ("eve", "physics")];

/// The CPUs of a wide job. It fits on every agent and within every limit, but only if small jobs make room.
pub(crate) const WIDE_CPUS: f64 = 4.0;

/// The policy of a world. Its limits depend on the seed.
pub(crate) fn policy(seed: u64) -> Policy {
    let more = (seed % 3) as u32;
    let jobs = |most: u32| Limits { running_jobs: Some(most + more), ..Limits::default() };
    let cpus = |most: u32| Limits { cpus: Some(most + more), ..Limits::default() };
    let account = |name: &str, parent: Option<&str>, limits, per_user| {
        let users = MEMBERS.iter().filter(|(_, account)| *account == name).map(|(user, _)| (*user).to_owned());
        let parent = parent.map(str::to_owned);
        (name.to_owned(), Account { parent, users: users.collect(), limits, per_user, ..Account::default() })
    };
    let all = Partition { agents: Some(ALL_AGENTS.to_owned()), ..Partition::default() };
    let preemption = Some(Preemption { grace_time: Some(Time(2)), ..Preemption::default() });
    let partitions = [
        ("main", Partition { default: true, priority: 1, ..all.clone() }),
        ("narrow", Partition { priority: 1, limits: cpus(5), per_user: jobs(1), ..all.clone() }),
        ("spare", Partition { preemption: preemption.clone(), ..all }),
    ];
    let qos = [
        ("normal", Qos::default()),
        ("standby", Qos { preemption, per_user: cpus(4), ..Qos::default() }),
        ("urgent", Qos { priority: 1, preempts: vec!["standby".to_owned()], limits: jobs(1), ..Qos::default() }),
    ];
    let accounts = [
        account("biology", None, cpus(7), Limits::default()),
        account("plants", Some("biology"), jobs(3), Limits::default()),
        account("animals", Some("biology"), Limits::default(), Limits::default()),
        account("physics", None, Limits::default(), jobs(3)),
    ];
    Policy {
        partitions: partitions.map(|(name, partition)| (name.to_owned(), partition)).into(),
        accounts: accounts.into(),
        qos: qos.map(|(name, qos)| (name.to_owned(), qos)).into(),
        licenses: [("solver".to_owned(), 2 + more)].into(),
        per_user: Limits { waiting_jobs: Some(20), ..cpus(6) },
        ..Policy::default()
    }
}

/// Whether the policy lets other jobs preempt this one.
pub(crate) fn is_preemptible(spec: &Spec) -> bool {
    spec.qos() == Some("standby") || spec.partition() == Some("spare")
}

/// A job and its owner.
pub(super) fn random_job(request: u64, may_be_wide: bool, rng: &mut SeededRng) -> (String, Spec) {
    let (kind, elements, tasks, cpus, longest_ms) = match rng.below(10) {
        0 => ("short", 5 + rng.below(20), 1, 1.0, 50),
        1 => ("array", 2 + rng.below(4), 1, 1.0, 15_000),
        2 => ("gang", 1, 2, 1.0, 15_000),
        3 if may_be_wide => ("wide", 1, 1, WIDE_CPUS, 15_000),
        _ => ("single", 1, 1, 1.0 + rng.below(2) as f64, 15_000),
    };
    let (user, account) = MEMBERS[rng.index(MEMBERS.len())];
    let partition = ["main", "main", "main", "main", "narrow", "spare"][rng.index(6)];
    let qos = ["normal", "normal", "normal", "normal", "standby", "urgent"][rng.index(6)];
    let plan = format!("run {} {}", 1 + rng.below(longest_ms), u8::from(rng.once_in(8)));
    let spec = Spec {
        name: format!("{kind}-{request}"),
        command: vec!["work".to_owned()],
        environment: [(PLAN_VARIABLE.to_owned(), plan)].into(),
        cpus,
        mem: 64.0,
        tasks: Some(tasks),
        array: (elements > 1).then(|| format!("0-{}", elements - 1)).and_then(|text| text.parse().ok()),
        time_limit_seconds: Some(120),
        retries: rng.below(2) as u32,
        retry_delay_seconds: 2,
        partition: Some(partition.to_owned()),
        account: Some(account.to_owned()),
        qos: Some(qos.to_owned()),
        licenses: rng.once_in(5).then(|| ("solver".to_owned(), 1 + rng.below(2) as u32)).into_iter().collect(),
        ..Spec::default()
    };
    (user.to_owned(), spec)
}
