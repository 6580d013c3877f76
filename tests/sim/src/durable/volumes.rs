//! marathon-lite's reservations and volumes, which it makes through its session and lists at the leading master.

use crate::{kernel::hosts::SchedulerIndex, world::World};
use framework_core::{Question, Ticket, Unanswered, UserCall};
use marathon_lite_core::{
    app::PathId,
    reservations::{ListedVolume, Presence, ReservationOutcome, VolumeList, VolumeNote},
    scheduler::Input,
};
use master_core::effect::{AgentState, VolumeState};
use proto_types::scheduling::Reply;

impl World {
    /// Sends a question about a reservation, and remembers it until the answer comes.
    pub(super) fn ask_about_reservation(&mut self, index: SchedulerIndex, question: Question) {
        let ticket = Ticket(self.next_request());
        let Some(term) = self.term_mut(index) else { return };
        term.questions.insert(ticket, question.clone());
        self.ask(index, UserCall::Ask { ticket, question });
    }

    pub(crate) fn answer_term(&mut self, index: SchedulerIndex, ticket: Ticket, result: &Result<Reply, Unanswered>) {
        let (agent, reservation, done) = match self.term_mut(index).and_then(|term| term.questions.remove(&ticket)) {
            Some(Question::Reserve { agent, reservation }) => (agent, reservation.id, ReservationOutcome::Made),
            Some(Question::Unreserve { agent, reservation }) => (agent, reservation, ReservationOutcome::Gone),
            _ => return,
        };
        let outcome = match result {
            Ok(_) => done,
            Err(Unanswered::Refused(refusal)) => ReservationOutcome::from(refusal),
            Err(_) => return,
        };
        self.give_marathon(index, Input::Reservation { agent, reservation, outcome });
    }

    /// The volumes of a scheduler's role according to the leading master, if there is one.
    pub(super) fn volume_list(&self, index: SchedulerIndex) -> Option<VolumeList> {
        self.leading()?;
        let role = &self.framework(self.scheduler(index).framework).role;
        let mut volumes = Vec::new();
        for (id, agent) in &self.model.agents {
            for volume in agent.volumes().filter(|one| one.info.role.as_ref().is_none_or(|own| own == role)) {
                let presence = match (volume.state, agent.state) {
                    (VolumeState::Removing, _) => continue,
                    (VolumeState::Lost, _) => Presence::Gone,
                    (VolumeState::Unreserved, AgentState::Connected) => Presence::Unreserved,
                    (_, AgentState::Connected) => Presence::Reserved,
                    _ => Presence::Unreachable,
                };
                let app = volume.info.app.as_deref().and_then(|app| PathId::parse(app).ok());
                let host = agent.info.hostname.clone();
                let agent = id.clone();
                volumes.push(ListedVolume {
                    name: volume.info.id,
                    agent,
                    host,
                    size: volume.info.size.unwrap_or_default(),
                    app,
                    path: volume.info.path.unwrap_or_default(),
                    note: volume.info.note.as_deref().and_then(VolumeNote::read),
                    in_use: volume.in_use,
                    presence,
                });
            }
        }
        Some(VolumeList { volumes, awaits_agents: false })
    }
}
