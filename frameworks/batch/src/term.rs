//! A term of leadership, as those see it who answer requests.

use crate::{agents::Agents, api::Failure, driver::Message};
use batch_core::{Answer, Command, DeriveKey, View};
use framework_durable::Inbox;
use proffer_framework::Handle;
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{oneshot, watch},
    time::timeout,
};

/// How long an answer may take, with its being stored.
const PATIENCE: Duration = Duration::from_secs(10);

/// A term.
pub(crate) struct Term {
    /// The cluster's agents.
    pub(crate) agents: Agents,
    /// Makes the keys that clients get for steps.
    pub(crate) derive_key: DeriveKey,
    view: watch::Sender<Arc<View>>,
    inbox: Inbox<Message>,
    framework: Handle,
}

impl Term {
    /// A term that begins with this view.
    pub(crate) fn new(
        view: View,
        inbox: Inbox<Message>,
        framework: Handle,
        agents: Agents,
        derive_key: DeriveKey,
    ) -> Self {
        Self { agents, derive_key, view: watch::Sender::new(Arc::new(view)), inbox, framework }
    }

    /// What is, as stored.
    pub(crate) fn view(&self) -> Arc<View> {
        Arc::clone(&self.view.borrow())
    }

    /// Announces each new view.
    pub(crate) fn views(&self) -> watch::Receiver<Arc<View>> {
        self.view.subscribe()
    }

    /// Shows this from now on.
    pub(crate) fn publish(&self, view: Arc<View>) {
        self.view.send_replace(view);
    }

    /// The way to the master.
    pub(crate) const fn framework(&self) -> &Handle {
        &self.framework
    }

    /// Messages that wait for the driver.
    pub(crate) fn waiting(&self) -> usize {
        self.inbox.waiting()
    }

    /// Puts a command to the core and waits until what came of it is stored.
    ///
    /// # Errors
    /// Why it was not done; or that nobody knows yet.
    pub(crate) async fn ask(&self, command: Command) -> Result<Answer, Failure> {
        let (answer, answered) = oneshot::channel();
        let ended =
            || Failure::unavailable("this instance stopped leading; whether it was done, the next leader knows");
        let asked = async {
            if !self.inbox.put(Message { command, answer }).await {
                return Err(ended());
            }
            Ok(answered.await.map_err(|_| ended())??)
        };
        let late = || Failure::unavailable("it was not stored in time; it may still be done");
        timeout(PATIENCE, asked).await.unwrap_or_else(|_| Err(late()))
    }
}
