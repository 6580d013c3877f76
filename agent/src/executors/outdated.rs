//! Built-in executors that an earlier version started. They take new tasks for as long as they have any.

use agent_executor::layout::Layout;
use proto_types::{ExecutorId, FrameworkId};
use tracing::warn;

/// Warns if the cluster is secured and this executor does not keep users apart; says whether it has warned.
pub(super) fn warn_if_outdated(layout: &Layout, framework: &FrameworkId, executor: &ExecutorId, token: &str) -> bool {
    // Earlier versions ended each token with a hyphen and a counter. Now a token only has hexadecimal digits.
    let is_unprotected = executor.is_built_in() && token.contains('-') && layout.is_secured();
    if is_unprotected {
        warn!(
            %framework,
            "an executor of an earlier version still accepts new tasks, and does not isolate users from each other. \
             To replace it, run `proffer agent drain HOST --wait` once, and then `proffer agent reactivate HOST`"
        );
    }
    is_unprotected
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_earlier_built_in_executors_on_secured_agents_are_warned_of() {
        let directory = tempfile::tempdir().unwrap();
        let (layout, framework) = (Layout::new(directory.path()), FrameworkId::new("f").unwrap());
        let warns = |executor: ExecutorId, token: &str| warn_if_outdated(&layout, &framework, &executor, token);
        assert!(!warns(ExecutorId::built_in(), "5eed-1"));
        std::fs::write(layout.secured(), "").unwrap();
        assert!(warns(ExecutorId::built_in(), "5eed-1"));
        assert!(!warns(ExecutorId::built_in(), &"a".repeat(32)));
        assert!(!warns(ExecutorId::new("mine").unwrap(), "5eed-1"));
    }
}
