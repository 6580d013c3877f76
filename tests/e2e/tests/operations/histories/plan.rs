//! Draws what happens in a round. Each round uses only some kinds of steps, so that those meet each other often.

use super::{
    CONTROLS, NODES,
    faults::{Fault, FaultKind},
    operations::{App, ContainerVerb, JobVerb, Operation, Quality},
    routine::Routine,
};
use rand::{RngExt, rngs::StdRng, seq::IndexedRandom};
use std::time::Duration;

/// The steps of a round begin within so many seconds.
const SECONDS: u64 = 50;

const OPERATIONS: usize = 20;

/// How long faults last, in seconds: around the times after which sessions end and agents count as unreachable.
const FAULT_LENGTHS: [u64; 4] = [3, 15, 40, 55];

#[derive(Debug)]
pub(super) enum Action {
    Operation(Operation),
    Fault(Fault),
    Routine(Routine),
}

#[derive(Debug)]
pub(super) struct Step {
    pub(super) at: Duration,
    pub(super) action: Action,
}

#[derive(Debug, Default)]
pub(super) struct Round {
    pub(super) steps: Vec<Step>,
}

/// Draws an operation. The name is that of the one agent which the round may take out of service.
type Draw = fn(&mut StdRng, &'static str) -> Operation;

const DRAWS: [Draw; 17] = [
    |random, _| apply(random, Quality::Good),
    |random, _| {
        let quality = pick(random, &[Quality::Crashing, Quality::Unhealthy, Quality::TooLarge]);
        apply(random, quality)
    },
    |random, _| Operation::Update(pick(random, &App::ALL)),
    |random, _| {
        let app = pick(random, &App::ALL);
        Operation::Scale(app, random.random_range(app.instances_min()..=app.instances_max()))
    },
    |random, _| Operation::Restart(pick(random, &App::ALL)),
    |random, _| Operation::RollBack(pick(random, &[App::Container, App::Database])),
    |random, _| Operation::Remove(pick(random, &[App::Container, App::Database])),
    |random, _| Operation::KillTask(pick(random, &[App::Container, App::Database])),
    |_, _| Operation::SetSecret,
    |_, node| Operation::Drain(node),
    |_, node| Operation::Maintain(node),
    |_, node| Operation::Reactivate(node),
    submit,
    |_, _| Operation::SubmitSameName,
    |random, _| Operation::ChangeJob(pick(random, &[JobVerb::Hold, JobVerb::Release, JobVerb::Cancel])),
    |random, _| Operation::Container(pick(random, &ContainerVerb::ALL), random.random_range(1..=3)),
    |random, _| Operation::LimitJobs(random.random_bool(0.5)),
];

fn pick<T: Copy>(random: &mut StdRng, choices: &[T]) -> T {
    choices[random.random_range(0..choices.len())]
}

fn apply(random: &mut StdRng, quality: Quality) -> Operation {
    let app = pick(random, &App::ALL);
    Operation::Apply { app, quality, instances: random.random_range(app.instances_min()..=app.instances_max()) }
}

fn submit(random: &mut StdRng, _: &'static str) -> Operation {
    Operation::Submit { elements: pick(random, &[1, 1, 4]), seconds: pick(random, &[0, 2, 8, 20]) }
}

impl Round {
    pub(super) fn draw(random: &mut StdRng) -> Self {
        let mut actions = Vec::new();
        let mut draws: Vec<Draw> = DRAWS.sample(random, 6).copied().collect();
        draws.push(submit);
        let node = pick(random, &NODES);
        for _ in 0..OPERATIONS {
            actions.push(Action::Operation(pick(random, &draws)(random, node)));
        }
        let kinds: Vec<FaultKind> = FaultKind::ALL.sample(random, 3).copied().collect();
        let machines = pick(random, &[&CONTROLS[..], &NODES, &[CONTROLS, NODES].concat()]).to_vec();
        for _ in 0..pick(random, &[0, 0, 2, 3, 4, 5]) {
            let kind = pick(random, &kinds);
            let machine = pick(random, if kind.needs_agent() { &NODES[..] } else { &machines[..] });
            let length = Duration::from_secs(pick(random, &FAULT_LENGTHS));
            actions.push(Action::Fault(Fault { kind, machine, length }));
        }
        for _ in 0..pick(random, &[0, 1, 1, 2]) {
            actions.push(Action::Routine(pick(random, &Routine::ALL)));
        }
        let step = |action| Step { at: Duration::from_millis(random.random_range(0..SECONDS * 1000)), action };
        Self { steps: actions.into_iter().map(step).collect() }
    }

    fn actions(&self) -> impl Iterator<Item = &Action> {
        self.steps.iter().map(|step| &step.action)
    }

    /// Whether a machine with tasks has failed.
    pub(super) fn has_agent_fault(&self) -> bool {
        self.actions().any(|action| match action {
            Action::Fault(fault) => NODES.contains(&fault.machine),
            Action::Routine(routine) => routine.stops_tasks(),
            Action::Operation(_) => false,
        })
    }

    pub(super) fn has_restore(&self) -> bool {
        self.actions().any(|action| matches!(action, Action::Routine(Routine::Restore)))
    }

    /// Whether an element of a job may have to run again.
    pub(super) fn may_repeat_work(&self) -> bool {
        let drains =
            |action: &Action| matches!(action, Action::Operation(Operation::Drain(_) | Operation::Maintain(_)));
        self.has_agent_fault() || self.has_restore() || self.actions().any(drains)
    }
}
