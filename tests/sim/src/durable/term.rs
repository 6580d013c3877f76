//! A core with its pending writes. Actions and views wait until the commits before them are stored.

use super::{docker::Tunnel, probes::Probes, users::EngineRequest};
use crate::kernel::{hosts::AgentIndex, time::Time};
use batch_core::Batch;
use durable_core::{CommitNumber, Effect, Machine, ObjectWrite};
use framework_core::{Question, Ticket};
use marathon_lite_core::scheduler::{self as marathon, Marathon};
use std::collections::{BTreeMap, VecDeque};

#[derive(Debug)]
pub(super) enum Core {
    Marathon(Box<Marathon>),
    Batch(Box<Batch>),
    Docker(Box<docker_front_core::Pool>),
}

#[derive(Debug)]
pub(super) enum Action {
    Marathon(marathon::Body),
    Batch(batch_core::Body),
    Docker(docker_front_core::Action),
}

/// What a core shows to its clients.
#[derive(Debug)]
pub enum View {
    /// Apps and their instances.
    Marathon(Box<marathon::View>),
    Batch(Box<batch_core::View>),
    Docker(Box<docker_front_core::View>),
}

/// The state of one leader of a framework.
#[derive(Debug)]
pub struct Term {
    /// The newest view of which everything is stored.
    pub shown: View,
    pub(super) core: Core,
    pub(super) probes: Probes,
    /// The questions to the master that have no answer yet.
    pub(super) questions: BTreeMap<Ticket, Question>,
    /// Since when the batch framework has waited for evidence about a restore.
    pub(super) checks_since: Option<Time>,
    /// When the batch framework may get the list of agents again.
    pub(super) agents_due: Time,
    pub(super) tunnels: BTreeMap<AgentIndex, Tunnel>,
    /// The Docker front's requests that go on to an engine when they are answered.
    pub(super) engine_requests: BTreeMap<docker_front_core::RequestId, EngineRequest>,
    views: VecDeque<(CommitNumber, View)>,
    held: VecDeque<(Option<CommitNumber>, Action)>,
    unsent: Vec<ObjectWrite>,
    issued: CommitNumber,
    sent: CommitNumber,
    stored: CommitNumber,
}

impl Core {
    fn view(&self) -> View {
        match self {
            Self::Marathon(core) => View::Marathon(Box::new(core.view())),
            Self::Batch(core) => View::Batch(Box::new(core.view())),
            Self::Docker(core) => View::Docker(Box::new(core.view())),
        }
    }
}

impl Term {
    pub(super) fn new(core: Core) -> Self {
        Self {
            shown: core.view(),
            core,
            probes: Probes::default(),
            questions: BTreeMap::new(),
            checks_since: None,
            agents_due: Time::default(),
            tunnels: BTreeMap::new(),
            engine_requests: BTreeMap::new(),
            views: VecDeque::new(),
            held: VecDeque::new(),
            unsent: Vec::new(),
            issued: CommitNumber(0),
            sent: CommitNumber(0),
            stored: CommitNumber(0),
        }
    }

    /// Takes the effects of one input.
    pub(super) fn hold<D>(&mut self, effects: Vec<Effect<D>>, wrap: fn(D) -> Action) {
        for effect in effects {
            match effect {
                Effect::Commit(number, writes) => {
                    self.unsent.extend(writes);
                    self.issued = number;
                }
                Effect::Do { after, action } => self.held.push_back((after, wrap(action))),
            }
        }
        self.views.pop_back_if(|(number, _)| *number == self.issued);
        self.views.push_back((self.issued, self.core.view()));
        self.show();
    }

    /// The commits to write next, as one batch. Only one batch is under way at a time.
    pub(super) fn next_write(&mut self) -> Option<(CommitNumber, Vec<ObjectWrite>)> {
        (self.sent == self.stored && self.issued > self.sent).then(|| {
            self.sent = self.issued;
            (self.sent, std::mem::take(&mut self.unsent))
        })
    }

    pub(super) fn on_stored(&mut self, number: CommitNumber) {
        self.stored = number;
        self.show();
    }

    pub(super) fn next_action(&mut self) -> Option<Action> {
        let next = self.held.pop_front_if(|(after, _)| after.is_none_or(|number| number <= self.stored));
        next.map(|(_, action)| action)
    }

    fn show(&mut self) {
        while let Some((_, view)) = self.views.pop_front_if(|(number, _)| *number <= self.stored) {
            self.shown = view;
        }
    }
}
