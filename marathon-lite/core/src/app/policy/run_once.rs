//! `runOnce`, for apps that run to completion. An extension: Marathon has only services.

/// `"runOnce": true`, with its `runOncePolicy`: an instance that ends with success is not started again; one that fails
/// is, until it was started `max_attempts` times.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RunOnce {
    /// `runOncePolicy.maxAttempts`: how often each instance is started at most, the first time included.
    pub max_attempts: u32,
}

impl Default for RunOnce {
    fn default() -> Self {
        Self { max_attempts: 1 }
    }
}
