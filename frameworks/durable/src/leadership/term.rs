//! A term of leadership, as request handlers see it: the stored view, and the way to the driver.

use crate::{Inbox, driver::storage::Exporter, proxy::RequestError};
use proffer_framework::{FrameworkId, Handle};
use proffer_server::shutdown::CancellationToken;
use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};

/// A term that shows views of type `V`, and whose driver takes messages of type `M`.
#[derive(Debug)]
pub struct Term<V, M> {
    view: watch::Sender<Arc<V>>,
    inbox: Inbox<M>,
    framework: Handle,
    framework_id: OnceLock<FrameworkId>,
    exporter: OnceLock<Exporter>,
    over: CancellationToken,
    abdicated: CancellationToken,
    request_timeout: Duration,
    begun: Instant,
}

impl<V, M> Term<V, M> {
    /// A term that begins with this view, and where its driver reads the messages. `request_timeout` is how long an
    /// answer may take, including the time to store it.
    #[must_use]
    pub fn new(view: V, framework: Handle, request_timeout: Duration) -> (Self, mpsc::Receiver<M>) {
        let (inbox, messages) = Inbox::new(framework.clone());
        let term = Self {
            view: watch::Sender::new(Arc::new(view)),
            inbox,
            framework,
            framework_id: OnceLock::new(),
            exporter: OnceLock::new(),
            over: CancellationToken::new(),
            abdicated: CancellationToken::new(),
            request_timeout,
            begun: Instant::now(),
        };
        (term, messages)
    }

    pub const fn begun(&self) -> Instant {
        self.begun
    }

    pub fn view(&self) -> Arc<V> {
        Arc::clone(&self.view.borrow())
    }

    /// Announces each new view. The channel closes when the term is dropped.
    pub fn views(&self) -> watch::Receiver<Arc<V>> {
        self.view.subscribe()
    }

    /// Shows this view from now on. Those who follow the views are only woken for news.
    pub(crate) fn publish(&self, view: Arc<V>, is_news: bool) {
        self.view.send_if_modified(|shown| {
            *shown = view;
            is_news
        });
    }

    pub const fn framework(&self) -> &Handle {
        &self.framework
    }

    pub fn framework_id(&self) -> Option<&FrameworkId> {
        self.framework_id.get()
    }

    /// The framework has subscribed. Its id never changes within a term.
    pub(crate) fn subscribed(&self, framework: &FrameworkId) {
        self.framework_id.get_or_init(|| framework.clone());
    }

    pub(crate) fn set_exporter(&self, exporter: Exporter) {
        self.exporter.get_or_init(|| exporter);
    }

    /// Reads the store for a backup. None: the term has no driver.
    pub(crate) fn exporter(&self) -> Option<Exporter> {
        self.exporter.get().cloned()
    }

    /// What the store holds, by the framework's [`crate::StoreBudget`].
    pub fn store_usage(&self) -> crate::StoreUsage {
        self.exporter.get().map_or_else(|| crate::StoreUsage::new(u64::MAX), Exporter::usage)
    }

    pub const fn inbox(&self) -> &Inbox<M> {
        &self.inbox
    }

    pub fn waiting(&self) -> usize {
        self.inbox.waiting()
    }

    /// Sends the driver a message that contains the channel for its answer, and waits for that answer.
    ///
    /// # Errors
    /// The term ended or the store is too slow, so nobody knows yet whether it was done.
    pub async fn request<A>(&self, message: impl FnOnce(oneshot::Sender<A>) -> M) -> Result<A, RequestError> {
        let (answer, answered) = oneshot::channel();
        let ended = || {
            RequestError::unavailable(
                "this instance stopped leading; ask the next leader whether the request took effect",
            )
        };
        let asked = async {
            if !self.inbox.put(message(answer)).await {
                return Err(ended());
            }
            answered.await.map_err(|_| ended())
        };
        timeout(self.request_timeout, asked).await.unwrap_or_else(|_| {
            let limit = humantime::format_duration(self.request_timeout);
            Err(RequestError::unavailable(format!(
                "the change was not stored within {limit}; it may still take effect"
            )))
        })
    }

    /// Stops leading, because somebody asks for that.
    pub fn abdicate(&self) {
        self.abdicated.cancel();
    }

    /// Is cancelled when somebody asks this instance to stop leading.
    pub fn abdicated(&self) -> CancellationToken {
        self.abdicated.clone()
    }

    /// Is cancelled when the term is over.
    pub fn over(&self) -> CancellationToken {
        self.over.clone()
    }

    pub fn end(&self) {
        self.over.cancel();
    }
}
