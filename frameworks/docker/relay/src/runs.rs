//! Holds back a container's exit code until its output has been passed on.
//!
//! `docker run`, `docker start --attach` and `docker compose run` attach, ask for the exit code, and then start the
//! container. Once they have the code, they ignore any error of the stream, and a terminal's stream cannot carry one
//! anyway. So they get the code last. If this process dies before that, their request for the code fails.

use axum::{
    body::{Body, to_bytes},
    http::StatusCode,
};
use bytes::Bytes;
use futures::stream;
use std::{
    collections::HashMap,
    convert::Infallible,
    sync::{Mutex, MutexGuard, PoisonError},
};
use tokio::sync::{oneshot, watch};

/// With more streams than this, those that have ended are forgotten.
const REMEMBERED_MAX: usize = 1000;

/// The answer to `wait` only has an exit code and a message.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// The answer to `wait` that replaces the exit code. Docker's commands print its message and fail.
const INCOMPLETE: &str = concat!(
    r#"{"StatusCode":125,"Error":{"Message":"#,
    r#""the connection to the container was lost, so its output may be incomplete"}}"#,
    "\n"
);

/// Whether a client with this `User-Agent` is the `docker` command or Compose.
#[must_use]
pub fn is_docker_command(user_agent: &[u8]) -> bool {
    user_agent.starts_with(b"Docker-Client/") || user_agent.starts_with(b"compose/")
}

/// A request that belongs to a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    Attach,
    Wait,
    Start,
}

impl Step {
    /// The step that `POST /containers/{id}/{action}?{query}` is.
    ///
    /// Libraries have none, because they may wait before they read. Neither has `docker wait`, which names no condition.
    #[must_use]
    pub fn of(user_agent: &[u8], action: &str, query: &str) -> Option<Self> {
        let has_any = |wanted: [&str; 2]| query.split('&').any(|parameter| wanted.contains(&parameter));
        match action {
            _ if !is_docker_command(user_agent) => None,
            "attach" if has_any(["stdout=1", "stderr=1"]) => Some(Self::Attach),
            "wait" if has_any(["condition=next-exit", "condition=removed"]) => Some(Self::Wait),
            "start" => Some(Self::Start),
            _ => None,
        }
    }
}

/// The latest stream of each container, from its `attach` until the container's next `start`.
#[derive(Debug, Default)]
pub struct Runs(Mutex<HashMap<String, Run>>);

/// One client's stream from a container.
#[derive(Debug, Clone)]
pub struct Run(watch::Sender<Output>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Output {
    Streaming,
    Complete,
    Lost,
}

impl Runs {
    /// Records a new stream. `complete` gets a message once all output has been passed on, and is dropped otherwise.
    pub fn attach(&self, container: &str, complete: oneshot::Receiver<()>) {
        let run = Run(watch::Sender::new(Output::Streaming));
        let mut runs = self.lock();
        if runs.len() >= REMEMBERED_MAX {
            runs.retain(|_, run| *run.0.borrow() == Output::Streaming);
        }
        runs.insert(container.to_owned(), run.clone());
        tokio::spawn(async move {
            let end = if complete.await.is_ok() { Output::Complete } else { Output::Lost };
            run.change(Output::Streaming, end);
        });
    }

    /// The run to which a `wait` belongs. A detached container has none.
    pub fn find(&self, container: &str) -> Option<Run> {
        self.lock().get(container).cloned()
    }

    /// The run to which a `start` belongs. Call this before the request is passed on.
    pub fn start(&self, container: &str) -> Option<Run> {
        let run = self.lock().remove(container)?;
        // A stream that has already ended gets none of the output. Without TLS, a cut looks like a proper end.
        run.change(Output::Complete, Output::Lost);
        Some(run)
    }

    fn lock(&self) -> MutexGuard<'_, HashMap<String, Run>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Run {
    /// Records the status of the answer to `start`. 304 is no error, because it means that the container runs already.
    pub fn on_start(&self, status: StatusCode) {
        if status.is_client_error() || status.is_server_error() {
            self.start_failed();
        }
    }

    /// Holds back the body of the answer to `wait` until the output has ended.
    pub fn hold(self, body: Body) -> Body {
        Body::from_stream(stream::once(async move {
            let received = to_bytes(body, ANSWER_BYTES_MAX).await.ok();
            Ok::<_, Infallible>(self.answer(received).await)
        }))
    }

    /// No output will come. The stream may stay open while `docker run --rm` waits for the container's removal.
    pub fn start_failed(&self) {
        self.0.send_replace(Output::Complete);
    }

    /// Waits for the end of the output, and returns the body that answers `wait`. `received` is the server's body, or
    /// `None` if that was cut.
    async fn answer(self, received: Option<Bytes>) -> Bytes {
        match received {
            Some(body) if self.is_complete().await => body,
            _ => Bytes::from_static(INCOMPLETE.as_bytes()),
        }
    }

    async fn is_complete(&self) -> bool {
        let mut changes = self.0.subscribe();
        let end = changes.wait_for(|output| *output != Output::Streaming).await;
        end.is_ok_and(|output| *output == Output::Complete)
    }

    fn change(&self, from: Output, to: Output) {
        self.0.send_modify(|output| {
            if *output == from {
                *output = to;
            }
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    const SUCCESS: Bytes = Bytes::from_static(br#"{"StatusCode":0}"#);

    /// Takes the first two steps of a run. The sender ends its stream.
    fn attach_and_wait(runs: &Runs) -> (oneshot::Sender<()>, Run) {
        let (stream, complete) = oneshot::channel();
        runs.attach("web", complete);
        (stream, runs.find("web").unwrap())
    }

    #[tokio::test]
    async fn the_exit_code_follows_the_whole_output() {
        let runs = Runs::default();
        let (stream, run) = attach_and_wait(&runs);
        runs.start("web");
        assert_eq!(run.clone().answer(Some(SUCCESS)).now_or_never(), None);
        stream.send(()).unwrap();
        assert_eq!(run.answer(Some(SUCCESS)).await, SUCCESS);
    }

    #[tokio::test]
    async fn a_cut_of_either_connection_replaces_the_exit_code() {
        let runs = Runs::default();
        let (stream, run) = attach_and_wait(&runs);
        runs.start("web");
        assert_eq!(run.clone().answer(None).await, INCOMPLETE);
        drop(stream);
        assert_eq!(run.answer(Some(SUCCESS)).await, INCOMPLETE);
    }

    #[tokio::test]
    async fn a_stream_that_ends_before_the_start_is_incomplete() {
        let runs = Runs::default();
        let (stream, run) = attach_and_wait(&runs);
        stream.send(()).unwrap();
        assert!(run.is_complete().await);
        runs.start("web");
        assert_eq!(run.answer(Some(SUCCESS)).await, INCOMPLETE);
    }

    #[tokio::test]
    async fn a_failed_start_does_not_wait_for_output() {
        let runs = Runs::default();
        let (_stream, run) = attach_and_wait(&runs);
        runs.start("web").unwrap().start_failed();
        assert_eq!(run.answer(Some(SUCCESS)).await, SUCCESS);
    }

    #[tokio::test]
    async fn requests_after_the_start_do_not_belong_to_the_run() {
        let runs = Runs::default();
        let _attached = attach_and_wait(&runs);
        runs.start("web");
        assert!(runs.find("web").is_none());
        assert!(runs.start("web").is_none());
    }

    #[test]
    fn only_commands_that_read_while_they_wait_are_held() {
        for (user_agent, action, query, step) in [
            ("Docker-Client/28.2.2 (linux)", "attach", "stderr=1&stdout=1&stream=1", Some(Step::Attach)),
            ("Docker-Client/28.2.2 (linux)", "attach", "stdin=1&stream=1", None),
            ("Docker-Client/28.2.2 (linux)", "wait", "condition=next-exit", Some(Step::Wait)),
            ("Docker-Client/28.2.2 (linux)", "wait", "", None),
            ("compose/v5.5.1", "wait", "condition=removed", Some(Step::Wait)),
            ("compose/v5.5.1", "start", "", Some(Step::Start)),
            ("docker-sdk-python/7.1.0", "wait", "condition=removed", None),
        ] {
            assert_eq!(Step::of(user_agent.as_bytes(), action, query), step, "{user_agent} {action} {query}");
        }
    }
}
