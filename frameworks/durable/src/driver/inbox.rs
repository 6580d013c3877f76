//! The bounded queue of messages for the driver. A message wakes the driver.

use proffer_framework::Handle;
use tokio::sync::mpsc;

/// Messages that may wait for the driver. Fuller, and whoever asks waits.
const MESSAGES_MAX: usize = 4096;

#[derive(Debug)]
pub struct Inbox<M> {
    messages: mpsc::Sender<M>,
    waker: Handle,
}

impl<M> Clone for Inbox<M> {
    fn clone(&self) -> Self {
        Self { messages: self.messages.clone(), waker: self.waker.clone() }
    }
}

impl<M> Inbox<M> {
    #[must_use]
    pub fn new(waker: Handle) -> (Self, mpsc::Receiver<M>) {
        let (messages, receiver) = mpsc::channel(MESSAGES_MAX);
        (Self { messages, waker }, receiver)
    }

    /// Puts a message in, waiting for room; whether the driver is still there.
    pub async fn put(&self, message: impl Into<M>) -> bool {
        let put = self.messages.send(message.into()).await.is_ok();
        self.waker.wake();
        put
    }

    pub fn wake(&self) {
        self.waker.wake();
    }

    #[must_use]
    pub fn waiting(&self) -> usize {
        MESSAGES_MAX - self.messages.capacity()
    }
}
