//! What the program of an instance does. That follows from the definition from which it was launched.

use crate::world::World;
use marathon_lite_core::{
    app::{AppDefinition, CheckedPort, EnvironmentValue},
    health::ProbeResult,
    instances::Instance,
    scheduler::Input,
};
use proto_types::TaskState;
use serde_json::Value;
use std::sync::Arc;

pub(super) struct Program {
    app: Arc<AppDefinition>,
    pub(super) instance: Arc<Instance>,
}

impl Program {
    /// The programs that run.
    pub(super) fn all(world: &World) -> Vec<Self> {
        let view = world.view();
        let started = world.instances().into_iter().filter(|one| one.started_at.is_some());
        started
            .map(|instance| Self { app: view.spec_of(&instance).unwrap().app().unwrap().clone(), instance })
            .collect()
    }

    /// A variable of its environment: `LISTEN` is the index of its port, `SPEAKS` its protocol, and `PAGE` its only path.
    pub(super) fn setting<'a>(&'a self, name: &str, default: &'a str) -> &'a str {
        match self.app.env.get(name) {
            Some(EnvironmentValue::Plain(text)) => text,
            _ => default,
        }
    }

    fn mentions(&self, word: &str) -> bool {
        Value::Object(self.app.render()).to_string().contains(word)
    }

    /// The port at which it answers.
    pub(super) fn port(&self) -> Option<u16> {
        let index: usize = self.setting("LISTEN", "0").parse().unwrap();
        self.instance.host_ports.get(index).copied().filter(|_| !self.mentions("silent"))
    }

    pub(super) fn answers(&self, port: u16, path: Option<&str>) -> bool {
        self.port() == Some(port) && path.is_none_or(|path| path == self.setting("PAGE", "/health"))
    }

    fn passes(&self, check: usize) -> bool {
        let check = &self.app.health_checks[check];
        let port = match check.port {
            Some(CheckedPort::Number(port)) => port,
            Some(CheckedPort::Index(index)) => self.instance.host_ports[index as usize],
            None => self.instance.host_ports[0],
        };
        self.answers(port, check.path.as_deref())
    }
}

pub(super) fn answer_checks(world: &mut World) {
    let programs = Program::all(world);
    for (task, check) in world.probes.keys().cloned().collect::<Vec<_>>() {
        let program = programs.iter().find(|one| one.instance.id == task).unwrap();
        world.input(match check {
            Some(check) if program.passes(check) => {
                Input::Health { instance: task, check, result: ProbeResult::Passed }
            }
            Some(check) => Input::Health { instance: task, check, result: ProbeResult::Failed("no".into()) },
            None => {
                let is_ready =
                    program.answers(program.instance.host_ports[0], Some(&program.app.readiness_checks[0].path));
                Input::Readiness {
                    instance: task,
                    response: Ok((if is_ready { 200 } else { 404 }, String::new(), String::new())),
                }
            }
        });
    }
    world.settle();
}

/// A program whose definition contains `crash` works for four seconds.
pub(super) fn crash(world: &mut World) {
    for program in Program::all(world).into_iter().filter(|one| one.mentions("crash")) {
        if world.now.wall.0 >= program.instance.started_at.unwrap().millis() + 4_000 {
            world.cluster.update(&program.instance.id, TaskState::Failed, world.now.wall);
        }
    }
    world.settle();
}
