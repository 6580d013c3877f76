//! Shares of users within a role, and of different resources.

use super::{AGENT, Cluster, FOREVER, Workload, framework, role, scaled};
use crate::tests::harness::principal;
use proto_types::{FrameworkInfo, demand::Demand, scheduling::Wants};

at_three_scales![
    starting_more_schedulers_gains_nothing,
    schedulers_with_less_than_a_task_each_do_not_all_round_up,
    without_users_each_framework_has_one_share,
    two_pools_of_one_user_share_equally,
    a_service_gets_the_shares_of_all_users_that_it_works_for,
    jobs_count_for_their_owner,
    a_scheduler_beside_ones_jobs_takes_nothing_from_the_jobs_of_others,
    long_jobs_use_up_their_owners_share,
    a_large_task_starts_among_the_small_ones_of_its_user,
    a_user_cannot_name_other_owners,
    a_framework_that_is_taken_over_counts_for_its_new_user,
    a_gpu_job_leaves_its_role_user_and_framework_their_cpus,
    shares_of_different_resources_grow_beyond_a_half,
    a_pool_gives_up_a_worker_for_a_share_that_needs_a_part_of_it,
];

const MANY: usize = 10_000;
const BATCH: &str = "service:batch";

impl Cluster {
    /// A framework in the role `*` with many short tasks of one cpu.
    fn start(&mut self, name: &'static str, by: &str) -> &mut Workload {
        self.add(name, MANY, "cpus:1", 4);
        self.take_over(name, by)
    }

    fn take_over(&mut self, name: &str, by: &str) -> &mut Workload {
        self.world.subscriber = principal(by);
        let info = FrameworkInfo { id: Some(self.get(name).scheduler.id.clone()), ..framework(name, &["*"]) };
        self.get(name).scheduler = self.world.subscribe(info, 1, Wants::default(), None);
        self.get(name)
    }

    /// The mean number of tasks of each framework, once the shares have settled.
    fn means<const N: usize>(&mut self, names: [&str; N]) -> [f64; N] {
        self.run_scaled(20);
        let mut sums = [0; N];
        for _ in 0..80 {
            self.scaled_tick();
            for (sum, name) in sums.iter_mut().zip(names) {
                *sum += self.running(name);
            }
        }
        sums.map(|sum| sum as f64 / 80.0)
    }
}

impl Workload {
    fn work_for(&mut self, owners: &[&str]) {
        let of = |owner: &&str| {
            let mut demand = self.demand.clone();
            demand.id = (*owner).to_owned();
            demand.owner = Some((*owner).to_owned());
            demand
        };
        let mut demands: Vec<Demand> = owners.iter().map(of).collect();
        self.demand = demands.remove(0);
        self.further = demands;
    }
}

#[track_caller]
fn assert_near<const N: usize>(means: [f64; N], expected: [u8; N]) {
    assert!(means.iter().zip(expected).all(|(mean, tasks)| (mean - f64::from(tasks)).abs() <= 1.0), "{means:?}");
}

fn starting_more_schedulers_gains_nothing() {
    for is_old in [false, true] {
        let mut cluster = Cluster::new(3);
        for name in ["a", "b", "c"] {
            cluster.start(name, "user:ann").is_old = is_old;
        }
        cluster.run_scaled(2);
        cluster.start("ben", "user:ben").is_old = is_old;
        assert_near(cluster.means(["a", "b", "c", "ben"]), [2, 2, 2, 6]);
    }
}

fn schedulers_with_less_than_a_task_each_do_not_all_round_up() {
    let mut cluster = Cluster::new(2);
    for name in "abcdefghij".split_inclusive(|_| true) {
        cluster.start(name, "user:ann");
    }
    cluster.start("ben", "user:ben");
    assert_near(cluster.means(["ben"]), [4]);
}

fn without_users_each_framework_has_one_share() {
    let mut cluster = Cluster::new(3);
    for name in ["a", "b"] {
        cluster.start(name, "anonymous");
    }
    cluster.start("batch", BATCH).work_for(&["ann", "ben", "eve"]);
    assert_near(cluster.means(["a", "b", "batch"]), [4, 4, 4]);
}

fn two_pools_of_one_user_share_equally() {
    let mut cluster = Cluster::new(4);
    for (name, user) in [("a", "user:ann"), ("ben", "user:ben"), ("b", "user:ann")] {
        let pool = cluster.start(name, user);
        pool.length = scaled(FOREVER);
        pool.releases = true;
        cluster.run_scaled(4);
    }
    assert_eq!(["a", "b", "ben"].map(|name| cluster.running(name)), [4, 4, 8]);
}

fn a_service_gets_the_shares_of_all_users_that_it_works_for() {
    for is_old in [false, true] {
        let mut cluster = Cluster::new(4);
        for name in ["a", "b"] {
            cluster.start(name, "user:ann").is_old = is_old;
        }
        cluster.run_scaled(2);
        cluster.start("batch", BATCH).work_for(&["ben", "eve", "joe"]);
        assert_near(cluster.means(["a", "b", "batch"]), [2, 2, 12]);
    }
}

fn jobs_count_for_their_owner() {
    let mut cluster = Cluster::new(4);
    cluster.start("batch", BATCH).work_for(&["ann"]);
    cluster.run_scaled(2);
    cluster.start("ann", "user:ann");
    cluster.start("ben", "user:ben");
    assert_near(cluster.means(["batch", "ann", "ben"]), [4, 4, 8]);
}

fn a_scheduler_beside_ones_jobs_takes_nothing_from_the_jobs_of_others() {
    let mut cluster = Cluster::new(4);
    cluster.start("ann", "user:ann");
    cluster.run_scaled(2);
    cluster.start("batch", BATCH).work_for(&["ann", "ben"]);
    let [ann, jobs] = cluster.means(["ann", "batch"]);
    // An equal split of her share would leave him 6. Her scheduler may exceed that share by one task.
    assert!(jobs / 2.0 > 6.5 && ann > 0.0, "{jobs} {ann}");
}

fn long_jobs_use_up_their_owners_share() {
    let mut cluster = Cluster::new(4);
    cluster.add("batch", 9, "cpus:1", FOREVER).work_for(&["ann"]);
    cluster.take_over("batch", BATCH);
    cluster.run_scaled(2);
    cluster.start("ann", "user:ann");
    cluster.start("ben", "user:ben");
    assert_near(cluster.means(["ann", "ben"]), [0, 7]);
}

fn a_large_task_starts_among_the_small_ones_of_its_user() {
    let mut cluster = Cluster::new(4);
    cluster.start("small", "user:ann");
    cluster.start("ben", "user:ben");
    cluster.run_scaled(10);
    cluster.add("large", 1, "cpus:4", 4);
    cluster.take_over("large", "user:ann");
    assert!(cluster.until_running("large", 1) <= scaled(12));
}

fn a_user_cannot_name_other_owners() {
    let mut cluster = Cluster::new(3);
    cluster.start("ann", "user:ann").work_for(&["ben", "eve", "joe"]);
    cluster.start("ben", "user:ben");
    assert_near(cluster.means(["ann", "ben"]), [6, 6]);
}

fn a_framework_that_is_taken_over_counts_for_its_new_user() {
    let mut cluster = Cluster::new(1);
    cluster.start("map", "user:ann");
    cluster.run_scaled(1);
    cluster.take_over("map", "user:ben");
    let owners =
        cluster.world.master.roles.owners(&role("*")).map(|(name, has)| format!("{name} {has}")).collect::<Vec<_>>();
    assert_eq!(owners, ["ben cpus:4"]);
}

fn a_gpu_job_leaves_its_role_user_and_framework_their_cpus() {
    let starters = [None, Some(["user:ann", "user:ben"]), Some(["anonymous"; 2])];
    for (is_old, starters) in [false, true].into_iter().flat_map(|is_old| starters.map(|by| (is_old, by))) {
        let mut cluster = Cluster::of(&[AGENT, "cpus:4;mem:8192;gpus:1"]);
        cluster.add("jobs", 1, "cpus:1;gpus:1", FOREVER).is_old = is_old;
        cluster.add("map", 0, "cpus:1", 4).is_old = is_old;
        for (by, name) in starters.into_iter().flatten().zip(["jobs", "map"]) {
            cluster.take_over(name, by);
        }
        cluster.until_running("jobs", 1);
        for one in cluster.workloads.values_mut() {
            one.demand = Demand::new("work", &"cpus:1".parse().unwrap(), MANY);
            one.length = scaled(4);
        }
        assert_near(cluster.means(["jobs", "map"]), [4, 4]);
    }
}

/// The example of the paper on DRF at four times its size, where rounding a half up is not enough.
fn shares_of_different_resources_grow_beyond_a_half() {
    let mut cluster = Cluster::of(&["cpus:36;mem:73728"]);
    cluster.add("a", MANY, "cpus:1;mem:4096", 4);
    cluster.run_scaled(1);
    cluster.add("b", MANY, "cpus:3;mem:1024", 4);
    assert_near(cluster.means(["a", "b"]), [12, 8]);
}

fn a_pool_gives_up_a_worker_for_a_share_that_needs_a_part_of_it() {
    let mut cluster = Cluster::new(1);
    cluster.add("cache", 1, "cpus:0.6;mem:3000", FOREVER);
    cluster.run_scaled(1);
    cluster.add("pool", MANY, "cpus:1", FOREVER).releases = true;
    cluster.run_scaled(2);
    cluster.get("cache").demand = Demand::new("more", &"cpus:0.6;mem:1000".parse().unwrap(), 1);
    cluster.run_scaled(5);
    assert_eq!(["cache", "pool"].map(|name| cluster.running(name)), [2, 2]);
}

#[test]
fn use_in_a_role_that_the_framework_has_left_counts_for_its_user_after_a_failover() {
    let mut cluster = Cluster::new(1);
    let id = cluster.start("map", "user:ann").scheduler.id.clone();
    cluster.fail_over(Vec::new());
    let master = &mut cluster.world.master;
    let agent = &cluster.agents[0].id;
    let left = role("map");
    master.charge(agent, &id, &left, &"cpus:1".parse().unwrap());
    let owners: Vec<_> = master.roles.owners(&left).map(|(name, has)| format!("{name} {has}")).collect();
    assert_eq!(owners, ["ann cpus:1"]);
    master.discharge(agent, &id, &left, &"cpus:1".parse().unwrap());
    assert!(master.roles.owners(&left).all(|(_, has)| has.is_empty()));
}
