//! A term of leadership, as those see it who answer requests.

use crate::{
    api::Failure,
    backup::{ORDERS_KEY, Orders},
    callbacks::{Callbacks, Refusal},
    driver::{CALLBACKS_KEY, Message, Notice},
    events::Events,
};
use access::Identity;
use arc_swap::ArcSwap;
use framework_durable::Inbox;
use kit::shutdown::CancellationToken;
use marathon_lite_core::scheduler::{Answer, Command, Refused, View};
use serde_json::Value;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::oneshot, time::timeout};

/// A term.
pub(crate) struct Term {
    view: ArcSwap<View>,
    inbox: Inbox<Message>,
    events: Arc<Events>,
    callbacks: Callbacks,
    /// One change of the callbacks at a time.
    changing_callbacks: tokio::sync::Mutex<()>,
    over: CancellationToken,
    abdicated: CancellationToken,
    /// How long an answer may take, with its being stored.
    patience: Duration,
    begun: Instant,
}

impl Term {
    /// A term that begins with this view.
    pub(crate) fn new(
        view: View,
        inbox: Inbox<Message>,
        events: Arc<Events>,
        callbacks: Callbacks,
        patience: Duration,
    ) -> Self {
        Self {
            view: ArcSwap::from_pointee(view),
            inbox,
            events,
            callbacks,
            changing_callbacks: tokio::sync::Mutex::new(()),
            over: CancellationToken::new(),
            abdicated: CancellationToken::new(),
            patience,
            begun: Instant::now(),
        }
    }

    /// When it began.
    pub(crate) const fn begun(&self) -> Instant {
        self.begun
    }

    /// What is and what is wanted, as stored.
    pub(crate) fn view(&self) -> Arc<View> {
        self.view.load_full()
    }

    /// Shows this from now on.
    pub(crate) fn publish(&self, view: Arc<View>) {
        self.view.store(view);
    }

    /// The events of this term.
    pub(crate) const fn events(&self) -> &Arc<Events> {
        &self.events
    }

    /// The addresses that events are posted to.
    pub(crate) const fn callbacks(&self) -> &Callbacks {
        &self.callbacks
    }

    /// Messages that wait for the driver.
    pub(crate) fn waiting(&self) -> usize {
        self.inbox.waiting()
    }

    /// Puts a command to the core and waits until what came of it is stored. `notice` is told if it is done.
    ///
    /// # Errors
    /// Nobody knows yet what came of it.
    pub(crate) async fn ask(
        &self,
        caller: Arc<Identity>,
        command: Command,
        notice: Option<Notice>,
    ) -> Result<Result<Answer, Refused>, Failure> {
        let (answer, answered) = oneshot::channel();
        let ended =
            || Failure::unavailable("this instance stopped leading; whether it was done, the next leader knows");
        let asked = async {
            if !self.inbox.put(Message::Command { caller, command: Box::new(command), notice, answer }).await {
                return Err(ended());
            }
            answered.await.map_err(|_| ended())
        };
        timeout(self.patience, asked).await.unwrap_or_else(|_| {
            let patience = humantime::format_duration(self.patience);
            Err(Failure::unavailable(format!("it was not stored within {patience}; it may still be done")))
        })
    }

    /// Posts events to this address from now on, also after the next election.
    ///
    /// # Errors
    /// Why not.
    pub(crate) async fn subscribe(&self, url: &str) -> Result<(), Refusal> {
        let _turn = self.changing_callbacks.lock().await;
        let urls = self.callbacks.with(url)?;
        self.keep(CALLBACKS_KEY, urls.into()).await.then_some(()).ok_or(Refusal::NotStored)?;
        self.callbacks.add(url);
        Ok(())
    }

    /// Posts no more events to this address.
    ///
    /// # Errors
    /// Why not.
    pub(crate) async fn unsubscribe(&self, url: &str) -> Result<(), Refusal> {
        let _turn = self.changing_callbacks.lock().await;
        let mut urls = self.callbacks.urls();
        urls.retain(|known| known != url);
        self.keep(CALLBACKS_KEY, urls.into()).await.then_some(()).ok_or(Refusal::NotStored)?;
        self.callbacks.remove(url);
        Ok(())
    }

    /// Has the next leader write or restore a backup.
    ///
    /// # Errors
    /// This could not be stored.
    pub(crate) async fn leave_orders(&self, orders: &Orders) -> Result<(), Failure> {
        let kept = self.keep(ORDERS_KEY, serde_json::json!(orders)).await;
        kept.then_some(()).ok_or_else(|| Failure::unavailable("the order could not be stored for the next leader"))
    }

    /// Stores something for the next leader; says whether that is done.
    async fn keep(&self, key: &'static str, value: Value) -> bool {
        let (done, kept) = oneshot::channel();
        let keeping = async { self.inbox.put(Message::Keep { key, value, done }).await && kept.await.is_ok() };
        timeout(self.patience, keeping).await.unwrap_or(false)
    }

    /// Leads no more, because somebody wants so.
    pub(crate) fn abdicate(&self) {
        self.abdicated.cancel();
    }

    /// Is cancelled when somebody wants this instance to lead no more.
    pub(crate) fn abdicated(&self) -> CancellationToken {
        self.abdicated.clone()
    }

    /// Is cancelled when the term is over.
    pub(crate) fn over(&self) -> CancellationToken {
        self.over.clone()
    }

    /// The term is over.
    pub(crate) fn end(&self) {
        self.over.cancel();
        self.callbacks.stop();
    }
}
