//! A job's result follows from how and when its tasks ended, and not from the arrival of their reports.

use crate::world::World;
use batch_api::{End, JobId, Outcome};
use batch_core::{Command, Input};
use proptest::prelude::*;
use proto_types::{
    TaskId, TaskState, TaskStatus,
    status::{Reason, Source},
    time::Wall,
};
use serde_json::json;
use std::time::Duration;

const AGENT: &str = "cpus:1;mem:4000;ports:[1-9]";
const LIMIT_MS: u64 = 60_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum How {
    Exits(i32),
    /// The script exits with this code, and the other agents confirm that they have outlived it.
    Releases(i32),
    /// The script exits with 0, and another agent says that its task is being stopped.
    IsRefused,
    ExitsAfterOomKill,
    TimesOut,
    IsKilled,
    IsDrained,
    IsReclaimed,
    Reboots,
    Vanishes,
}

/// How a task ends, and how many milliseconds after the job's start.
type Fate = (How, u64);

struct Outage {
    world: World,
    job: JobId,
    begun_ms: u64,
}

impl Outage {
    /// A job has run on so many agents, and the framework has heard nothing for longer than its time limit.
    fn new(tasks: usize, has_script: bool) -> Self {
        let mut world = World::new(&[("a", AGENT), ("b", AGENT), ("c", AGENT)]);
        world.ignores_kills = true;
        let mut spec = json!({"tasks": tasks, "time_limit_seconds": LIMIT_MS / 1000, "requeue": false});
        if has_script {
            spec["script"] = json!("#!/bin/sh");
        } else {
            spec["command"] = json!(["x"]);
        }
        let job = world.submit("ann", &spec.to_string());
        let begun_ms = world.now.wall.0;
        let mut outage = Self { world, job, begun_ms };
        outage.wait(100);
        outage
    }

    fn wait(&mut self, seconds: u64) {
        self.world.now.monotonic = self.world.now.monotonic + Duration::from_secs(seconds);
        self.world.now.wall.0 += 1000 * seconds;
        self.world.input(Input::Tick);
        self.world.settle();
    }

    fn status(&self, rank: usize, (how, after_ms): Fate) -> TaskStatus {
        let (state, reason) = match how {
            How::Exits(0) | How::Releases(0) | How::IsRefused => (TaskState::Finished, None),
            How::Exits(_) | How::Releases(_) => (TaskState::Failed, Some(Reason::CommandExecutorFailed)),
            How::ExitsAfterOomKill => (TaskState::Finished, Some(Reason::ContainerLimitationMemory)),
            How::TimesOut => (TaskState::Failed, Some(Reason::MaxCompletionTimeReached)),
            How::IsKilled => (TaskState::Killed, None),
            How::IsDrained => (TaskState::Killed, Some(Reason::AgentDraining)),
            How::IsReclaimed => (TaskState::Killed, Some(Reason::ContainerPreempted)),
            How::Reboots => (TaskState::Failed, Some(Reason::AgentRestarted)),
            How::Vanishes => (TaskState::Gone, Some(Reason::AgentRemoved)),
        };
        let task = TaskId::new(format!("1.1.{rank}")).unwrap();
        let mut status = TaskStatus::new(task, state, Source::Executor, Wall(self.begun_ms + after_ms));
        status.sequence = 1000;
        status.reason = reason;
        status.message = format!("rank {rank}");
        if let How::Exits(code) | How::Releases(code) = how {
            status.exit_code = Some(code);
        }
        status.data = match how {
            How::Releases(_) => br#"{"release": "confirmed"}"#.to_vec(),
            How::IsRefused => br#"{"release": "refused"}"#.to_vec(),
            _ => Vec::new(),
        };
        status
    }

    fn report(&mut self, rank: usize, fate: Fate) {
        self.world.deliver(self.status(rank, fate));
    }

    fn end(&self) -> End {
        let mut end = self.world.job(self.job).elements[&0].end.clone().expect("all tasks have ended");
        end.at_ms -= self.begun_ms;
        end
    }
}

/// The state and the billed time of a job whose reports arrive in the opposite order of their ranks.
fn result(has_script: bool, fates: &[Fate]) -> (Outcome, u64) {
    let mut outage = Outage::new(fates.len(), has_script);
    for (rank, fate) in fates.iter().enumerate().rev() {
        outage.report(rank, *fate);
    }
    (outage.end().outcome, outage.end().at_ms)
}

const AT_LIMIT: Fate = (How::TimesOut, LIMIT_MS);

#[test]
fn a_time_limit_after_the_end_of_the_script_changes_nothing() {
    assert_eq!(result(true, &[(How::Exits(0), 9000), AT_LIMIT]), (Outcome::Completed, 9000));
    assert_eq!(result(true, &[(How::Exits(3), 9000), AT_LIMIT]), (Outcome::Failed, 9000));
    assert_eq!(result(true, &[(How::Releases(0), 59_900), AT_LIMIT]), (Outcome::Completed, 59_900));
    assert_eq!(result(false, &[(How::Exits(3), 9000), AT_LIMIT]), (Outcome::Failed, LIMIT_MS));
}

#[test]
fn a_script_that_exits_because_another_agent_has_reached_the_limit_has_timed_out() {
    let after_grace = (How::TimesOut, LIMIT_MS + 30_000);
    assert_eq!(result(true, &[(How::Exits(0), LIMIT_MS + 10), after_grace]).0, Outcome::Timeout);
}

#[test]
fn a_lost_machine_outranks_the_script_unless_it_has_outlived_it() {
    for loss in [How::Reboots, How::Vanishes] {
        assert_eq!(result(true, &[(How::Exits(0), 9000), (loss, 80_000)]), (Outcome::NodeFail, 9000));
        assert_eq!(result(true, &[(How::Releases(0), 9000), (loss, 80_000)]), (Outcome::Completed, 9000));
    }
}

#[test]
fn only_a_kill_before_the_end_of_the_script_counts() {
    assert_eq!(result(true, &[(How::Exits(0), 9000), (How::IsKilled, 5000)]).0, Outcome::NodeFail);
    // This agent's clock is a little behind.
    assert_eq!(result(true, &[(How::Exits(0), 9000), (How::IsKilled, 8900)]).0, Outcome::Completed);
    assert_eq!(result(true, &[(How::Exits(0), 9000), (How::IsDrained, 8900)]).0, Outcome::Completed);
    assert_eq!(result(false, &[(How::Exits(3), 9000), (How::IsDrained, 8990)]).0, Outcome::NodeFail);
    // This task has used a long grace period.
    assert_eq!(result(true, &[(How::IsRefused, 9000), (How::IsKilled, 38_000)]).0, Outcome::NodeFail);
}

#[test]
fn tasks_that_all_run_the_program_are_billed_until_the_last_has_ended() {
    assert_eq!(result(false, &[(How::Exits(3), 10), (How::IsKilled, 30_000)]), (Outcome::Failed, 30_000));
    assert_eq!(result(false, &[(How::Exits(0), 10), (How::Reboots, 50_000)]), (Outcome::NodeFail, 50_000));
}

#[test]
fn a_kill_for_memory_stops_the_other_tasks_that_run_the_program() {
    let mut outage = Outage::new(2, false);
    outage.world.ignores_kills = false;
    outage.report(1, (How::ExitsAfterOomKill, 9000));
    assert_eq!(outage.end().outcome, Outcome::OutOfMemory);
}

#[test]
fn a_kill_for_memory_on_a_released_agent_counts() {
    let fates = [(How::Releases(0), 9000), (How::ExitsAfterOomKill, 9001)];
    assert_eq!(result(true, &fates), (Outcome::OutOfMemory, 9000));
}

#[test]
fn a_lost_job_is_not_billed_beyond_its_time_limit() {
    assert_eq!(result(false, &[(How::Reboots, 90_000)]), (Outcome::NodeFail, LIMIT_MS));
}

#[test]
fn only_a_cancellation_before_the_end_of_the_script_counts() {
    for (ends_after_ms, outcome) in [(9000, Outcome::Completed), (99_990, Outcome::Cancelled)] {
        let mut outage = Outage::new(2, true);
        outage.world.ask(Command::Cancel { job: outage.job, elements: None }).unwrap();
        outage.world.crash();
        outage.report(0, (How::Releases(0), ends_after_ms));
        outage.report(1, (How::Exits(0), ends_after_ms));
        assert_eq!(outage.world.outcome(outage.job), outcome.name());
    }
}

#[test]
fn a_reboot_during_the_epilog_changes_nothing() {
    for (code, outcome) in [(0, Outcome::Completed), (3, Outcome::Failed)] {
        let mut outage = Outage::new(1, true);
        let exit = outage.status(0, (How::Exits(code), 9000));
        outage.world.deliver(TaskStatus { state: TaskState::Running, ..exit });
        outage.world.crash();
        outage.wait(1);
        assert_eq!(outage.world.outcome(outage.job), "", "the epilog still has the resources");
        outage.report(0, (How::Reboots, 50_000));
        let end = outage.end();
        assert_eq!((end.outcome, end.exit_code, end.at_ms), (outcome, Some(code), 9000));
    }
}

#[test]
fn the_report_of_an_agent_replaces_the_guess_that_it_is_lost() {
    let mut outage = Outage::new(2, true);
    outage.world.update(&TaskId::new("1.1.0").unwrap(), TaskState::Unreachable, None);
    outage.wait(0);
    outage.wait(301);
    outage.report(0, (How::Releases(0), 9000));
    outage.report(1, (How::Exits(0), 9000));
    assert_eq!(outage.end().outcome, Outcome::Completed);
}

/// What happens to a report on its way.
#[derive(Debug, Clone, Copy)]
struct Delivery {
    rank: usize,
    delay_seconds: u64,
    /// Whether it is the answer to a reconciliation.
    is_answer: bool,
    leader_dies: bool,
}

fn fate() -> impl Strategy<Value = Fate> {
    let own = [How::Exits(0), How::IsRefused, How::Exits(3), How::Exits(4), How::Releases(0), How::ExitsAfterOomKill];
    let imposed = [How::TimesOut, How::IsKilled, How::IsDrained, How::IsReclaimed, How::Reboots, How::Vanishes];
    // Few different times, so that some are equal and some are close.
    let times = vec![9000, 9010, 12_000, 59_990, LIMIT_MS, 65_000];
    (prop::sample::select([own, imposed].concat()), prop::sample::select(times))
}

/// At least one report of each of three tasks, in any order.
fn deliveries() -> impl Strategy<Value = Vec<Delivery>> {
    let delivery = |rank: usize| {
        (0..20_u64, any::<bool>(), prop::bool::weighted(0.2)).prop_map(
            move |(delay_seconds, is_answer, leader_dies)| Delivery { rank, delay_seconds, is_answer, leader_dies },
        )
    };
    let repeated: Vec<_> = (0..3).map(|rank| prop::collection::vec(delivery(rank), 1..3)).collect();
    repeated.prop_map(|of_ranks| of_ranks.concat()).prop_shuffle()
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..ProptestConfig::with_cases(500) })]

    #[test]
    fn reports_give_the_same_result_however_they_are_shuffled_delayed_and_repeated(
        fates in prop::array::uniform3(fate()),
        has_script: bool,
        deliveries in deliveries(),
    ) {
        let mut orderly = Outage::new(3, has_script);
        for (rank, fate) in fates.into_iter().enumerate() {
            orderly.report(rank, fate);
        }
        let mut disturbed = Outage::new(3, has_script);
        for delivery in deliveries {
            disturbed.wait(delivery.delay_seconds);
            let mut status = disturbed.status(delivery.rank, fates[delivery.rank]);
            if delivery.is_answer {
                status.sequence = 0;
            }
            disturbed.world.deliver(status);
            if delivery.leader_dies {
                disturbed.world.crash();
            }
        }
        prop_assert_eq!(disturbed.end(), orderly.end());
    }
}
