//! Fetches the outputs that did not come with their task's last update.

use proffer_client::outage::Outage;
use proffer_framework::{
    Handle, MasterAddress, TaskOutput,
    operator::{FileWanted, Operator, OperatorError},
};
use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use tokio::{
    sync::{Semaphore, mpsc},
    time::sleep,
};

/// Maximum number of fetches at a time. They all go through the master, so more would only share the same bandwidth.
const FETCHES_MAX: usize = 16;
/// Maximum size of a task's standard output or standard error, in bytes.
const OUTPUT_BYTES_MAX: usize = 256 << 20;

/// How long to retry in each outage of the agent or the master.
const FETCH_TIMEOUT: Duration = Duration::from_secs(60);
/// Maximum number of retries for a file whose transfer breaks in the middle.
const BREAKS_MAX: u32 = 20;
const RETRY: Duration = Duration::from_millis(200);

/// Why an output cannot be fetched. Each variant starts with the output's name.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    #[error("{0}: the output exceeds the limit of {OUTPUT_BYTES_MAX} bytes")]
    TooLarge(String),
    #[error("{0}: {1} bytes are missing, because its agent keeps less output")]
    Incomplete(String, u64),
    #[error("{0}")]
    Read(String, #[source] OperatorError),
}

/// A message to the scheduler from background work.
#[derive(Debug)]
pub(crate) enum Message<T> {
    /// A task's output, or why it could not be fetched.
    Output(T, Result<TaskOutput, FetchError>),
    Stalled(proffer_framework::Explanation),
}

/// Fetches outputs in the background, and wakes the scheduler when they arrive.
#[derive(Debug)]
pub(crate) struct Outputs<T> {
    operator: Operator,
    room: Arc<Semaphore>,
    messages: mpsc::Sender<Message<T>>,
    handle: Arc<OnceLock<Handle>>,
}

/// Holds the handle that wakes the scheduler. The handle is set later, once the framework is built.
#[derive(Debug, Clone)]
pub(crate) struct Waker(Arc<OnceLock<Handle>>);

impl Waker {
    pub(crate) fn wake(&mut self, handle: Handle) {
        let _ = self.0.set(handle);
    }
}

impl<T: Send + 'static> Outputs<T> {
    pub(crate) fn new(masters: Vec<MasterAddress>) -> (Self, Waker, mpsc::Receiver<Message<T>>) {
        let (messages, received) = mpsc::channel(FETCHES_MAX);
        let handle = Arc::new(OnceLock::new());
        let room = Arc::new(Semaphore::new(FETCHES_MAX));
        let operator = Operator::of(masters);
        (Self { operator, room, messages, handle: Arc::clone(&handle) }, Waker(handle), received)
    }

    /// Fetches a task's output in the background.
    pub(crate) fn fetch(&self, what: T, framework: String, task: String, agent: String) {
        let mut operator = self.operator.clone();
        let room = Arc::clone(&self.room);
        let messages = self.messages.clone();
        let handle = Arc::clone(&self.handle);
        tokio::spawn(async move {
            let Ok(_place) = room.acquire().await else { return };
            let output = read_both(&mut operator, framework, task, agent).await;
            notify(&messages, &handle, Message::Output(what, output)).await;
        });
    }

    /// Waits for an explanation in the background, and passes it to the scheduler.
    pub(crate) fn stalled(&self, asked: impl Future<Output = Option<proffer_framework::Explanation>> + Send + 'static) {
        let messages = self.messages.clone();
        let handle = Arc::clone(&self.handle);
        tokio::spawn(async move {
            if let Some(explanation) = asked.await {
                notify(&messages, &handle, Message::Stalled(explanation)).await;
            }
        });
    }
}

async fn notify<T>(messages: &mpsc::Sender<Message<T>>, handle: &OnceLock<Handle>, what: Message<T>) {
    if messages.send(what).await.is_ok()
        && let Some(handle) = handle.get()
    {
        handle.wake();
    }
}

async fn read_both(
    operator: &mut Operator,
    framework: String,
    task: String,
    agent: String,
) -> Result<TaskOutput, FetchError> {
    let wanted = |path: &str| FileWanted {
        framework: framework.clone(),
        task: task.clone(),
        agent: agent.clone(),
        path: path.to_owned(),
        offset: 0,
    };
    let stdout = read(operator, &wanted("stdout")).await?;
    let stderr = read(operator, &wanted("stderr")).await?;
    // The files only cause a note, so a failed listing does not repeat the input.
    let has_files = operator.has_files(&wanted("")).await.unwrap_or(false);
    Ok(TaskOutput::new(stdout, stderr).with_files(has_files))
}

/// The failures of one file's fetch.
#[derive(Debug)]
struct Outages {
    current: Outage,
    breaks: u32,
}

impl Outages {
    const fn new() -> Self {
        Self { current: Outage::up_to(FETCH_TIMEOUT), breaks: 0 }
    }

    /// Notes a failed read. One that has received data begins a new outage.
    fn allow_retry(&mut self, has_received: bool, now: Instant) -> bool {
        if has_received {
            self.current.end();
            self.breaks += 1;
        }
        self.current.allows_retry(now) && self.breaks <= BREAKS_MAX
    }
}

/// Reads a file, and retries while the agent or the master is unreachable.
async fn read(operator: &mut Operator, wanted: &FileWanted) -> Result<Vec<u8>, FetchError> {
    let mut outages = Outages::new();
    let path = || wanted.path.clone();
    loop {
        let mut content = Vec::new();
        match read_once(operator, wanted, &mut content).await {
            Err(error) if error.is_passing() && outages.allow_retry(!content.is_empty(), Instant::now()) => {
                sleep(RETRY).await;
            }
            Ok(_) if content.len() > OUTPUT_BYTES_MAX => return Err(FetchError::TooLarge(path())),
            Ok(0) => return Ok(content),
            Ok(missing) => return Err(FetchError::Incomplete(path(), missing)),
            Err(error) => return Err(FetchError::Read(path(), error)),
        }
    }
}

/// Reads a file into `content` until it ends or exceeds `OUTPUT_BYTES_MAX`. Returns the number of missing bytes.
async fn read_once(operator: &mut Operator, wanted: &FileWanted, content: &mut Vec<u8>) -> Result<u64, OperatorError> {
    let mut file = operator.read_output(wanted).await?;
    let mut end = 0;
    while let Some(chunk) = file.next().await? {
        content.extend_from_slice(&chunk.bytes);
        end = chunk.offset;
        if content.len() > OUTPUT_BYTES_MAX {
            break;
        }
    }
    Ok(end.saturating_sub(content.len() as u64))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_outage_of_a_fetch_has_the_whole_timeout() {
        let mut outages = Outages::new();
        let start = Instant::now();
        let failures = [(100, false), (159, false), (500, true), (559, false), (560, false)];
        let allowed = failures
            .map(|(second, has_received)| outages.allow_retry(has_received, start + Duration::from_secs(second)));
        assert_eq!(allowed, [true, true, true, true, false]);
    }

    #[test]
    fn a_transfer_that_always_breaks_is_given_up() {
        let mut outages = Outages::new();
        let now = Instant::now();
        assert!((0..BREAKS_MAX).all(|_| outages.allow_retry(true, now)));
        assert!(!outages.allow_retry(true, now));
    }
}
