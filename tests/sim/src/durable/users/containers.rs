//! A user of the Docker front who runs, stops, starts and removes containers, with the requests of the real handlers.

use crate::{
    agents::executors::containers::Container,
    checker::containers::{OWNER, Wish},
    kernel::{
        Event,
        hosts::{AgentIndex, SchedulerIndex},
    },
    world::World,
};
use docker_front_core::{
    Amounts, Answer, Command, ContainerState, Input, Key, Placed, Placement, Refusal, ReportedContainer, RequestId,
};
use proto_types::AgentId;

/// The user runs no further container while there are so many.
const CONTAINERS_MAX: usize = 8;

/// A request that goes to an engine once the core has answered.
#[derive(Debug)]
pub(crate) enum EngineRequest {
    Start(Key, AgentId),
    Stop(Key, AgentId),
}

impl World {
    pub(crate) fn on_container_user_acts(&mut self) {
        self.plan_request(Event::ContainerUserActs);
        let Some((index, view)) = self.docker_front().filter(|_| !self.faults_over) else { return };
        if view.engines().next().is_none() {
            self.ask_docker(index, Command::ConnectEngines, None);
            return self.settle_term(index);
        }
        let containers: Vec<_> = view.containers.values().filter(|found| !found.id.is_empty()).cloned().collect();
        let rng = &mut self.kernel.rngs.users;
        match (rng.pick(&containers), rng.below(8)) {
            (None, _) => self.run_container(index),
            (_, 0..=3) if containers.len() < CONTAINERS_MAX => self.run_container(index),
            (Some(container), choice) => {
                let Some(machine) = self.reachable_engine(index, &container.agent) else { return };
                match choice {
                    0..=4 => self.ask_to_start(index, container),
                    5 | 6 => self.stop_as_owner(index, machine, container),
                    _ => {
                        self.checker.container_wanted(&container.key.0, None);
                        self.remove_container(machine, &container.key.0);
                        self.ask_docker(index, Command::Removed(container.key.clone()), None);
                    }
                }
            }
        }
        self.settle_term(index);
    }

    fn ask_docker(&mut self, index: SchedulerIndex, command: Command, next: Option<EngineRequest>) {
        let request = RequestId(self.next_request());
        self.kernel.note(format_args!("request {}: {command:?}", request.0));
        if let Some((term, next)) = self.term_mut(index).zip(next) {
            term.engine_requests.insert(request, next);
        }
        self.give_docker(index, Input::Command { request, command });
    }

    fn run_container(&mut self, index: SchedulerIndex) {
        let Some((_, view)) = self.docker_front() else { return };
        // The first name that looks free is the most likely one to belong to a container that a backup lacks.
        let mut names = (0..=view.containers.len()).map(|number| format!("c{number}"));
        let name = names.find(|name| view.containers.values().all(|found| found.name != *name));
        let placement = Placement {
            owner: OWNER.to_owned(),
            // A container that waits for room would already have that name.
            name: name.filter(|_| view.waiting == 0),
            image: "busybox".to_owned(),
            amounts: Amounts { millicpus: 200, mem: 64, gpus: 0 },
            has_restart_policy: !self.kernel.rngs.users.once_in(3),
            ..Placement::default()
        };
        self.ask_docker(index, Command::Place(Box::new(placement)), None);
    }

    fn ask_to_start(&mut self, index: SchedulerIndex, container: &docker_front_core::Container) {
        let start = EngineRequest::Start(container.key.clone(), container.agent.clone());
        self.ask_docker(index, Command::Start(container.key.clone()), Some(start));
    }

    fn stop_as_owner(&mut self, index: SchedulerIndex, machine: AgentIndex, container: &docker_front_core::Container) {
        let key = &container.key;
        if !container.has_restart_policy {
            return self.stop_at_engine(machine, key);
        }
        // The owner may never learn whether the front has stored the stop.
        self.checker.container_wanted(&key.0, None);
        let stop = EngineRequest::Stop(key.clone(), container.agent.clone());
        self.ask_docker(index, Command::StayStopped(key.clone()), Some(stop));
    }

    fn stop_at_engine(&mut self, machine: AgentIndex, key: &Key) {
        let engine = &self.agent(machine).machine.engine;
        let runs = engine.containers.get(&key.0).is_some_and(|found| found.reported.state.runs());
        let wish = if runs && !engine.is_interrupted(&key.0) { Wish::Stopped } else { Wish::StoppedUntilRestore };
        self.checker.container_wanted(&key.0, Some(wish));
        self.stop_container(machine, &key.0);
    }

    pub(crate) fn on_docker_answer(
        &mut self,
        index: SchedulerIndex,
        request: RequestId,
        answer: Result<Answer, Refusal>,
    ) {
        let next = self.term_mut(index).and_then(|term| term.engine_requests.remove(&request));
        match (answer, next) {
            (Ok(Answer::Placed(placed)), _) => self.create_placed(index, &placed),
            (Ok(_), Some(EngineRequest::Start(key, agent))) => match self.reachable_engine(index, &agent) {
                Some(machine) => {
                    self.checker.container_wanted(&key.0, Some(Wish::Running));
                    self.set_container_state(machine, &key.0, ContainerState::Running);
                }
                None => self.ask_docker(index, Command::StartFailed(key), None),
            },
            (Ok(_), Some(EngineRequest::Stop(key, agent))) => match self.reachable_engine(index, &agent) {
                Some(machine) => self.stop_at_engine(machine, &key),
                None => self.ask_docker(index, Command::StopFailed(key), None),
            },
            (Ok(_), None) => {}
            (Err(refusal), _) => self.kernel.note(format_args!("request {} is refused: {refusal}", request.0)),
        }
    }

    fn create_placed(&mut self, index: SchedulerIndex, Placed { container, labels, .. }: &Placed) {
        let key = container.key.clone();
        let Some(machine) = self.reachable_engine(index, &container.agent) else {
            return self.ask_docker(index, Command::Abandon(key), None);
        };
        let id = format!("{:f<64}", key.0);
        let reported = ReportedContainer {
            id: id.clone(),
            name: container.name.clone(),
            image: container.image.clone(),
            state: ContainerState::Created,
            labels: labels.clone(),
            is_interrupted: None,
        };
        self.create_container(machine, Container { reported, has_restart_policy: container.has_restart_policy });
        self.checker.containers.created += 1;
        self.ask_docker(index, Command::Created { key, id }, None);
        self.ask_to_start(index, container);
    }
}
