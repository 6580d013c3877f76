//! Asks the master to create and release reservations.

use crate::leader::driver::Message;
use framework_durable::Inbox;
use marathon_lite_core::{reservations::Word, scheduler::Input};
use proffer_framework::{AgentId, Handle, Refusal, Unanswered};
use proto_types::{ReservationId, ReservationInfo};
use tracing::{debug, warn};

/// Has the master make or change one.
pub(crate) fn claim(framework: Handle, inbox: &Inbox<Message>, agent: AgentId, reservation: ReservationInfo) {
    let (inbox, home) = (inbox.clone(), reservation.id.clone());
    tokio::spawn(async move {
        let answer = framework.reserve(agent.clone(), reservation).await;
        tell(&inbox, agent, home, answer.map(|()| Word::Made)).await;
    });
}

/// Gives one back, with its data.
pub(crate) fn give_back(framework: Handle, inbox: &Inbox<Message>, agent: AgentId, home: ReservationId) {
    let inbox = inbox.clone();
    tokio::spawn(async move {
        let answer = framework.unreserve(agent.clone(), home.clone()).await;
        tell(&inbox, agent, home, answer.map(|()| Word::Gone)).await;
    });
}

async fn tell(inbox: &Inbox<Message>, agent: AgentId, home: ReservationId, answer: Result<Word, Unanswered>) {
    let word = match answer {
        Ok(word) => word,
        Err(Unanswered::Refused(Refusal::NotFound(why))) => {
            warn!(%home, why, "an app's data was lost with its agent");
            Word::Gone
        }
        Err(Unanswered::Refused(refusal)) => {
            debug!(%home, %refusal, "cannot reserve or release an app's persistent volume now");
            Word::Refused(refusal.to_string())
        }
        // The term ends; the next one asks again.
        Err(Unanswered::Lost(_) | Unanswered::Stopped) => return,
    };
    inbox.put(Input::Home { agent, home, word }).await;
}
