//! Records that an operator has marked this agent as gone. The agent then stops connecting, ends its tasks and exits.

use agent_core::{Agent, Closed};
use proto_types::link::RefusedReason;
use tokio::sync::watch;

#[derive(Debug, Clone)]
pub(crate) struct Gone {
    reason: watch::Sender<Option<String>>,
    /// Whether it joins as a new agent instead.
    join_anew: bool,
}

impl Gone {
    pub(crate) fn new(join_anew: bool) -> Self {
        Self { reason: watch::Sender::new(None), join_anew }
    }

    /// Looks whether an earlier process of the agent was told.
    pub(crate) fn check_recovered(&self, agent: &Agent) {
        if agent.is_gone() && !self.is_set() {
            self.set("an operator marked this agent as gone");
        }
    }

    /// Looks whether a link was ended because of it.
    pub(crate) fn check_closed(&self, why: &Closed) {
        if let Closed::Refused { reason: RefusedReason::Gone, message } = why {
            self.set(message);
        }
    }

    /// Whether the agent must not register. The core handles a refusal before [`Self::check_closed`] runs. On a link
    /// that opens in between, it would register under a new id.
    pub(crate) fn forbids_links(&self, agent: &Agent) -> bool {
        self.is_set() || (agent.is_gone() && !self.join_anew)
    }

    fn set(&self, message: &str) {
        if !self.join_anew {
            self.reason.send_replace(Some(message.to_owned()));
        }
    }

    pub(crate) fn is_set(&self) -> bool {
        self.reason.borrow().is_some()
    }

    pub(crate) async fn wait(&self) -> String {
        let mut reason = self.reason.subscribe();
        let message = reason.wait_for(Option::is_some).await.ok().and_then(|reason| reason.clone());
        match message {
            Some(message) => message,
            // It does not happen: this keeps a sender.
            None => std::future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(reason: RefusedReason) -> Closed {
        Closed::Refused { reason, message: "so it is".to_owned() }
    }

    #[tokio::test]
    async fn only_a_refusal_as_gone_counts_and_not_with_join_anew() {
        let gone = Gone::new(false);
        for why in [Closed::Silent, refused(RefusedReason::WrongCluster), refused(RefusedReason::NotLeader)] {
            gone.check_closed(&why);
            assert!(!gone.is_set(), "{why:?}");
        }
        gone.check_closed(&refused(RefusedReason::Gone));
        assert_eq!(gone.clone().wait().await, "so it is");
        let joins_anew = Gone::new(true);
        joins_anew.check_closed(&refused(RefusedReason::Gone));
        assert!(!joins_anew.is_set());
    }
}
