//! Looks up the Unix users that this agent or another one has failed to find.

use agent_executor::host::users;
use tokio::{sync::Semaphore, task::spawn_blocking};

/// A lookup in a directory service that hangs keeps its thread.
static THREADS: Semaphore = Semaphore::const_new(32);

/// None: too many lookups hang.
pub(crate) async fn is_known(name: String) -> Option<bool> {
    let permit = THREADS.try_acquire().ok()?;
    spawn_blocking(move || (users::find(&name).is_ok(), permit)).await.ok().map(|(is_known, _)| is_known)
}
