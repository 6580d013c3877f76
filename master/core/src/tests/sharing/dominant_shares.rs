//! Roles with endless queues of different tasks get the shares of dominant resource fairness (DRF).

use super::*;
use proptest::{option, prelude::*, sample::select};
use std::collections::BTreeSet;

at_three_scales![tasks_that_fill_an_agents_memory_get_half_of_the_agents,];

const ROLES: [&str; 3] = ["a", "b", "c"];

#[derive(Debug, Clone, Copy)]
struct Size {
    cpus: u32,
    mem: u32,
}

impl Size {
    fn resources(self) -> String {
        format!("cpus:{};mem:{}", self.cpus, self.mem)
    }

    fn minus(self, other: Self) -> Option<Self> {
        Some(Self { cpus: self.cpus.checked_sub(other.cpus)?, mem: self.mem.checked_sub(other.mem)? })
    }
}

/// Equal agents, and the size of each role's tasks.
#[derive(Debug, Clone)]
struct Shape {
    agents: usize,
    agent: Size,
    tasks: Vec<Size>,
}

impl Shape {
    /// How many tasks each role runs on average. The roles arrive in turn, so the first one fills the cluster.
    fn mean_tasks(&self) -> Vec<f64> {
        const SAMPLES: u32 = 160;
        let agent = self.agent.resources();
        let mut cluster = Cluster::of(&vec![agent.as_str(); self.agents]);
        for (name, size) in ROLES.into_iter().zip(&self.tasks) {
            cluster.add(name, 100_000, &size.resources(), 4);
            cluster.run_scaled(2);
        }
        cluster.run_scaled(12);
        let mut means = vec![0.0; self.tasks.len()];
        for _ in 0..SAMPLES {
            cluster.scaled_tick();
            for (mean, name) in means.iter_mut().zip(ROLES) {
                *mean += cluster.running(name) as f64 / f64::from(SAMPLES);
            }
        }
        means
    }

    /// How many tasks each role gets if all dominant shares grow together, until the next task cannot be packed.
    fn fair_tasks(&self) -> Vec<u32> {
        let mut counts = vec![0; self.tasks.len()];
        loop {
            let share_with_next = |role: &usize| {
                let task = self.tasks[*role];
                (counts[*role] + 1) * (task.cpus * self.agent.mem).max(task.mem * self.agent.cpus)
            };
            let lowest = (0..counts.len()).min_by_key(share_with_next).unwrap();
            let mut more = counts.clone();
            more[lowest] += 1;
            if !self.can_pack(&more) {
                return counts;
            }
            counts = more;
        }
    }

    /// The dominant share of a role that runs so many tasks.
    fn share(&self, role: usize, count: f64) -> f64 {
        let task = self.tasks[role];
        let cpus = f64::from(task.cpus) / f64::from(self.agent.cpus);
        let mem = f64::from(task.mem) / f64::from(self.agent.mem);
        count * cpus.max(mem) / self.agents as f64
    }

    /// The lowest dominant share of any role, if the roles run so many tasks.
    fn lowest_share(&self, counts: &[u32]) -> f64 {
        let mut lowest = f64::MAX;
        for (role, count) in counts.iter().enumerate() {
            lowest = lowest.min(self.share(role, f64::from(*count)));
        }
        lowest
    }

    /// Tries every way to put so many tasks of each role on the agents.
    fn can_pack(&self, counts: &[u32]) -> bool {
        let mut unplaced = BTreeSet::from([counts.to_vec()]);
        for _ in 0..self.agents {
            for counts in std::mem::take(&mut unplaced) {
                self.fill_agent(self.agent, 0, counts, &mut unplaced);
            }
        }
        unplaced.contains(&vec![0; counts.len()])
    }

    /// Adds what remains of `counts` after each way to fill the room with tasks of this role and the later ones.
    fn fill_agent(&self, room: Size, role: usize, mut counts: Vec<u32>, unplaced: &mut BTreeSet<Vec<u32>>) {
        let Some(task) = self.tasks.get(role) else {
            unplaced.insert(counts);
            return;
        };
        self.fill_agent(room, role + 1, counts.clone(), unplaced);
        if counts[role] > 0
            && let Some(rest) = room.minus(*task)
        {
            counts[role] -= 1;
            self.fill_agent(rest, role, counts, unplaced);
        }
    }
}

fn assert_mean_tasks<const N: usize>(shape: &Shape, expected: [f64; N]) {
    let means = shape.mean_tasks();
    for (mean, expected) in means.iter().zip(expected) {
        assert!((mean / expected - 1.0).abs() <= 0.1, "{means:?} in {shape:?}");
    }
}

/// The cluster's totals would allow two thirds for each role, but no small task fits beside a large one.
fn tasks_that_fill_an_agents_memory_get_half_of_the_agents() {
    let agent = Size { cpus: 4, mem: 8192 };
    let small = Size { cpus: 1, mem: 1024 };
    let large = Size { cpus: 1, mem: 8000 };
    assert_mean_tasks(&Shape { agents: 4, agent, tasks: vec![small, large] }, [8.0, 2.0]);
    assert_mean_tasks(&Shape { agents: 4, agent, tasks: vec![large, small] }, [2.0, 8.0]);
}

/// A large task only starts if two small ones end for it, so the ranking alone would not give it more than half.
#[test]
fn tasks_that_fit_together_get_more_than_half_each() {
    SCALE.set(150);
    let agent = Size { cpus: 10, mem: 10_000 };
    let tasks = vec![Size { cpus: 1, mem: 250 }, Size { cpus: 2, mem: 8000 }];
    assert_mean_tasks(&Shape { agents: 4, agent, tasks }, [32.0, 4.0]);
}

#[test]
fn two_roles_below_their_shares_take_room_from_the_third() {
    SCALE.set(150);
    let agent = Size { cpus: 4, mem: 8192 };
    let tasks = vec![Size { cpus: 1, mem: 1024 }, Size { cpus: 1, mem: 8000 }, Size { cpus: 4, mem: 512 }];
    assert_mean_tasks(&Shape { agents: 6, agent, tasks }, [8.0, 2.0, 2.0]);
}

/// The role with the largest tasks is barely above a third, and the others are barely below it.
#[test]
fn a_small_task_does_not_displace_one_of_two_large_tasks() {
    SCALE.set(150);
    let agent = Size { cpus: 8, mem: 8192 };
    let tasks = vec![Size { cpus: 1, mem: 2048 }, Size { cpus: 1, mem: 7000 }, Size { cpus: 4, mem: 4000 }];
    assert_mean_tasks(&Shape { agents: 5, agent, tasks }, [6.0, 2.0, 3.0]);
}

/// Three large tasks are less than half. But a fourth would leave the other role less than these three are.
#[test]
fn a_large_task_does_not_take_room_that_would_be_taken_back() {
    SCALE.set(150);
    let agent = Size { cpus: 8, mem: 8192 };
    let tasks = vec![Size { cpus: 1, mem: 1024 }, Size { cpus: 1, mem: 7000 }];
    assert_mean_tasks(&Shape { agents: 6, agent, tasks }, [27.0, 3.0]);
}

/// The only agent that can take the wide task leaves the other role with one CPU of eight.
#[test]
fn a_demand_below_its_share_starts_even_if_another_role_falls_behind() {
    SCALE.set(150);
    let mut cluster = Cluster::new(2);
    let first = cluster.agents[0].id.clone();
    cluster.add("jobs", 3, "cpus:1", FOREVER).demand.agents = [first].into();
    cluster.run(1);
    cluster.add("small", 100_000, "cpus:1", 4);
    cluster.run_scaled(20);
    cluster.get("jobs").demand = Demand::new("wide", &"cpus:4".parse().unwrap(), 1);
    assert!(cluster.until_running("jobs", 4) <= scaled(12));
}

/// Only GPUs are scarce on the first agent. The role `cpus` is far below its share, but has no GPUs to lose there.
#[test]
fn a_role_without_gpus_does_not_turn_an_earmark_for_gpus_away() {
    let mut cluster = Cluster::of(&["cpus:8;gpus:2", "cpus:8;gpus:2", "cpus:1;gpus:1"]);
    let ids: Vec<_> = cluster.agents.iter().map(|agent| agent.id.clone()).collect();
    let running = [
        ("half", "cpus:1;gpus:1", 0),
        ("cpus", "cpus:1", 0),
        ("whole", "cpus:1;gpus:2", 1),
        ("waiting", "cpus:1;gpus:1", 2),
    ];
    for (name, size, agent) in running {
        cluster.add(name, 1, size, FOREVER).demand.agents = [ids[agent].clone()].into();
        cluster.until_running(name, 1);
    }
    let queue = &mut cluster.get("cpus").demand;
    queue.count = 100;
    queue.agents = [ids[2].clone()].into();
    cluster.get("waiting").demand = Demand::new("wide", &"cpus:1;gpus:2".parse().unwrap(), 1);
    cluster.run(2);
    assert_eq!(cluster.kept(), "cpus:1;gpus:1");
}

fn sizes(cpus: &'static [u32], mem: &'static [u32]) -> impl Strategy<Value = Size> {
    (select(cpus), select(mem)).prop_map(|(cpus, mem)| Size { cpus, mem })
}

/// One role has small tasks, and the tasks of another need much memory. The tasks of a third role may need many CPUs.
/// The roles arrive in any order.
fn shapes() -> impl Strategy<Value = Shape> {
    let small = sizes(&[1, 2], &[512, 1024, 2048]);
    let large = sizes(&[1, 2, 3], &[6000, 7000, 8000]);
    let wide = option::of(sizes(&[2, 3, 4], &[512, 2048, 4000]));
    let tasks = (small, large, wide).prop_map(|(small, large, wide)| {
        let mut tasks = vec![small, large];
        tasks.extend(wide);
        tasks
    });
    let tasks = tasks.prop_shuffle();
    let agent = select(vec![4, 8]).prop_map(|cpus| Size { cpus, mem: 8192 });
    (3..=6_usize, agent, tasks).prop_map(|(agents, agent, tasks)| Shape { agents, agent, tasks })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, max_shrink_iters: 8, ..ProptestConfig::default() })]

    /// DRF maximises the lowest share. Kept room is idle for a while, so the roles do not quite reach that. The best
    /// packing of three roles can need several tasks to change agents together. A role with three or more tasks may
    /// then lack one.
    #[test]
    fn the_lowest_share_is_near_the_best_that_can_be_packed(shape in shapes()) {
        SCALE.set(150);
        let means = shape.mean_tasks();
        let fair = shape.fair_tasks();
        for (role, &mean) in means.iter().enumerate() {
            let is_near = shape.share(role, mean) >= 0.8 * shape.lowest_share(&fair);
            let lacks_only_one = fair.len() == 3 && fair[role] >= 3 && mean >= 0.95 * f64::from(fair[role] - 1);
            prop_assert!(is_near || lacks_only_one, "{means:?} instead of {fair:?}");
        }
    }
}
