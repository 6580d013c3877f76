//! Asks the master to create and release reservations.

use crate::leader::driver::Message;
use framework_durable::Inbox;
use marathon_lite_core::{reservations::ReservationOutcome, scheduler::Input};
use proffer_framework::{AgentId, Handle, Unanswered};
use proto_types::{ReservationId, ReservationInfo};
use tracing::{debug, warn};

/// Has the master make or change one.
pub(crate) fn claim(framework: Handle, inbox: &Inbox<Message>, agent: AgentId, info: ReservationInfo) {
    let inbox = inbox.clone();
    let reservation = info.id.clone();
    tokio::spawn(async move {
        let answer = framework.reserve(agent.clone(), info).await;
        report(&inbox, agent, reservation, answer.map(|()| ReservationOutcome::Made)).await;
    });
}

/// Gives one back, with its data.
pub(crate) fn unreserve(framework: Handle, inbox: &Inbox<Message>, agent: AgentId, reservation: ReservationId) {
    let inbox = inbox.clone();
    tokio::spawn(async move {
        let answer = framework.unreserve(agent.clone(), reservation.clone()).await;
        report(&inbox, agent, reservation, answer.map(|()| ReservationOutcome::Gone)).await;
    });
}

async fn report(
    inbox: &Inbox<Message>,
    agent: AgentId,
    reservation: ReservationId,
    answer: Result<ReservationOutcome, Unanswered>,
) {
    let outcome = match answer {
        Ok(outcome) => outcome,
        Err(Unanswered::Refused(refusal)) => {
            let outcome = ReservationOutcome::from(&refusal);
            if outcome == ReservationOutcome::Gone {
                warn!(%reservation, why = %refusal, "the agent of a persistent volume is gone");
            } else {
                debug!(%reservation, %refusal, "cannot reserve or release an app's persistent volume now");
            }
            outcome
        }
        // The term ends; the next one asks again.
        Err(Unanswered::Lost(_) | Unanswered::Stopped) => return,
    };
    inbox.put(Input::Reservation { agent, reservation, outcome }).await;
}
