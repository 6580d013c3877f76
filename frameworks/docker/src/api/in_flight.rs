//! Work that several requests need at the same time, and that must run only once: copying an image, creating a network.

use super::Failure;
use futures::{
    FutureExt,
    future::{BoxFuture, Shared},
};
use std::{
    collections::HashMap,
    sync::{Arc, Mutex, PoisonError},
};

type Work = Shared<BoxFuture<'static, Result<(), Failure>>>;

#[derive(Clone, Debug, Default)]
pub(crate) struct InFlight(Arc<Mutex<HashMap<String, Work>>>);

impl InFlight {
    /// Starts the work, or joins the running work of this key. It goes on if nobody waits for it.
    pub(super) fn run(&self, key: String, work: impl Future<Output = Result<(), Failure>> + Send + 'static) -> Work {
        let mut running = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let start = |key: &String| {
            let table = self.0.clone();
            let key = key.clone();
            let task = tokio::spawn(async move {
                let result = work.await;
                table.lock().unwrap_or_else(PoisonError::into_inner).remove(&key);
                result
            });
            task.map(|ended| ended.map_err(|error| Failure::internal(error.to_string()))?).boxed().shared()
        };
        running.entry(key).or_insert_with_key(start).clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::sync::oneshot;

    #[tokio::test]
    async fn work_runs_once_at_a_time_and_outlives_its_request() {
        let in_flight = InFlight::default();
        let (finish, finished) = oneshot::channel();
        drop(in_flight.run("a".to_owned(), async { Err(Failure::internal(finished.await.unwrap_or("dropped"))) }));
        let joined = in_flight.run("a".to_owned(), async { Ok(()) });
        in_flight.run("b".to_owned(), async { Ok(()) }).await.unwrap();
        finish.send("first").unwrap();
        assert_eq!(joined.await.unwrap_err().message, "first");
        in_flight.run("a".to_owned(), async { Ok(()) }).await.unwrap();
    }
}
