//! Watches relayed requests, whose bodies and upgraded connections outlive the check at their start.

use super::{rate_limiter::Usage, streams::AccessLost};
use std::sync::Arc;
use tokio::sync::SetOnce;
use tokio_util::task::AbortOnDropHandle;

/// Among the extensions of a [relayed](super::Route::relayed) request. The request counts as an open stream while a clone
/// exists. A handler that upgrades the connection keeps one, and closes the connection when [`Hold::lost`] returns.
#[derive(Debug, Clone, Default)]
pub struct Hold {
    lost: Arc<SetOnce<AccessLost>>,
    _held: Option<Arc<(Usage, AbortOnDropHandle<()>)>>,
}

impl Hold {
    pub(super) fn new(usage: Usage, outdated: impl Future<Output = AccessLost> + Send + 'static) -> Self {
        let lost = Arc::new(SetOnce::new());
        let announced = Arc::clone(&lost);
        let watcher = tokio::spawn(async move { _ = announced.set(outdated.await) });
        Self { lost, _held: Some(Arc::new((usage, AbortOnDropHandle::new(watcher)))) }
    }

    /// Waits until the caller loses a permission or their credential. The default never does.
    pub async fn lost(self) {
        self.cause().await;
    }

    pub(super) async fn cause(self) -> AccessLost {
        self.lost.wait().await.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn a_clone_learns_of_the_loss_after_the_request_is_over() {
        let (lose, outdated) = tokio::sync::oneshot::channel::<()>();
        let of_connection = Hold::clone(&Hold::new(Usage::default(), outdated.map(|_| AccessLost::Permission)));
        assert!(of_connection.clone().lost().now_or_never().is_none());
        lose.send(()).unwrap();
        of_connection.lost().await;
    }
}
