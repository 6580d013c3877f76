//! Tests which views of agents and frameworks the core publishes, and how often.

use super::harness::{World, launch, principal, task};
use crate::{
    Body, Change, Effect, Input, Master,
    effect::{AgentState, AgentView, FrameworkView},
};
use proto_types::{AgentId, FrameworkId, TaskState, link::FromAgent};
use std::{collections::BTreeMap, sync::Arc};

/// The latest views of one term.
#[derive(Default)]
pub(super) struct Shown {
    agents: BTreeMap<AgentId, Arc<AgentView>>,
    frameworks: BTreeMap<FrameworkId, Arc<FrameworkView>>,
}

impl Shown {
    /// Applies the changes among the effects, and checks that none is missing.
    pub(super) fn check(&mut self, master: &Master, effects: &[Effect]) {
        for effect in effects {
            match &effect.body {
                Body::Changed(Change::Agent(id, view)) => drop(self.agents.insert(id.clone(), Arc::clone(view))),
                Body::Changed(Change::Framework(id, view)) => {
                    self.frameworks.insert(id.clone(), Arc::clone(view));
                }
                _ => {}
            }
        }
        for (id, agent) in master.agents.iter() {
            assert_eq!(*self.agents[id], agent.view(), "agent {id}");
        }
        for (id, framework) in master.frameworks.iter() {
            assert_eq!(*self.frameworks[id], framework.view(master.config.store_budget), "framework {id}");
        }
    }
}

fn changes(effects: &[Effect]) -> Vec<String> {
    let describe = |effect: &Effect| match &effect.body {
        Body::Changed(Change::Task(key, view)) => Some(format!("{} {}", key.task, view.latest.sequence)),
        Body::Changed(Change::Framework(_, view)) => Some(format!("framework {}", view.used)),
        Body::Changed(Change::Agent(_, view)) => Some(format!("agent {}", view.used)),
        Body::Changed(Change::Role(_, view)) => Some(format!("role {}", view.allocated)),
        _ => None,
    };
    effects.iter().filter_map(describe).collect()
}

#[test]
fn an_update_that_frees_nothing_and_its_acknowledgement_show_only_the_task() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent("cpus:4");
    let key = world.run(&scheduler, "t", "cpus:1");
    world.effects.clear();
    world.update(&agent, &key, TaskState::Running, 1);
    world.acknowledge(&scheduler, "t", 1);
    assert_eq!(changes(&world.effects), ["t 1", "t 1"]);
}

#[test]
fn a_batch_shows_every_update_but_the_amounts_only_once() {
    let mut world = World::new();
    let scheduler = world.scheduler("f", &["a"]);
    let agent = world.agent("cpus:3");
    world.allocate();
    let tasks = ["t", "u", "v"].map(|id| task(id, "cpus:1"));
    world.accept(&scheduler, &world.offers(&scheduler), vec![launch(&tasks)]);
    let mut effects = Vec::new();
    for (id, state, sequence) in
        [("u", TaskState::Running, 1), ("u", TaskState::Finished, 2), ("v", TaskState::Finished, 1)]
    {
        let message = FromAgent::Updates(vec![(scheduler.id.clone(), world.status(id, state, sequence))]);
        let input = Input::Agent { link: agent.link, principal: principal("agent"), message };
        world.master.handle_in_batch(world.now, input, &mut effects);
    }
    world.master.end_batch(&mut effects);
    assert_eq!(changes(&effects), ["u 1", "u 2", "v 1", "framework cpus:1", "agent cpus:1", "role cpus:1"]);
}

#[test]
fn a_batch_shows_a_lost_link_at_once() {
    let mut world = World::new();
    let agent = world.agent("cpus:4");
    let mut effects = Vec::new();
    world.master.handle_in_batch(world.now, Input::AgentLinkClosed { link: agent.link }, &mut effects);
    let shown = effects.iter().find_map(|effect| match &effect.body {
        Body::Changed(Change::Agent(_, view)) => Some(view.state),
        _ => None,
    });
    assert_eq!(shown, Some(AgentState::Disconnected));
}
