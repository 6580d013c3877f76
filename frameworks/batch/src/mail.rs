//! Passes mail about jobs to the operator's program, one at a time.

mod queue;

use batch_core::MailMessage;
use clap::Args;
use queue::Queue;
use std::{
    io,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{io::AsyncWriteExt, process::Command, sync::mpsc, time::timeout};
use tracing::warn;

/// The program is killed after this time.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Args)]
pub struct MailOptions {
    /// Absolute path of the program that sends the mail of jobs with --mail-type. It is called like mail(1), as
    /// `PROGRAM -s SUBJECT ADDRESS...`. Default: no mail is sent.
    #[arg(long, env = "PROFFER_BATCH_MAIL_PROGRAM", value_name = "PATH", value_parser = program)]
    pub mail_program: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot run it: {0}")]
    Run(#[from] io::Error),
    #[error("it did not end within {TIMEOUT:?}")]
    Late,
    #[error("it ended with {0}")]
    Failed(ExitStatus),
}

/// The queue of mail. What waits when it is dropped is still sent.
pub(crate) struct Mailer {
    /// With the channel that wakes the task which delivers it.
    queue: Option<(Arc<Mutex<Queue>>, mpsc::Sender<()>)>,
    /// Whether the log already says that mail is being dropped.
    has_warned: bool,
}

fn program(text: &str) -> Result<PathBuf, String> {
    let path = PathBuf::from(text);
    if !path.is_absolute() {
        return Err("must be the absolute path of a program".to_owned());
    }
    Ok(path)
}

impl Mailer {
    pub(crate) fn start(options: &MailOptions) -> Self {
        let queue = options.mail_program.clone().map(|program| {
            // Jobs must also run without it.
            if let Err(error) = nix::unistd::access(&program, nix::unistd::AccessFlags::X_OK) {
                warn!(%error, program = %program.display(), "--mail-program cannot be run; give its path without arguments");
            }
            let (queue, (wake, woken)) = (Arc::<Mutex<Queue>>::default(), mpsc::channel(1));
            tokio::spawn(deliver_all(program, Arc::clone(&queue), woken));
            (queue, wake)
        });
        Self { queue, has_warned: false }
    }

    pub(crate) fn send(&mut self, message: MailMessage) {
        let is_kept = self.queue.as_ref().map(|(queue, wake)| {
            let is_kept = lock(queue).push(message);
            // A full channel wakes the task too.
            let _ = wake.try_send(());
            is_kept
        });
        let why = match is_kept {
            Some(true) => None,
            Some(false) => Some("too much mail waits for the program"),
            None => Some("--mail-program is not set"),
        };
        if let Some(why) = why.filter(|_| !self.has_warned) {
            warn!("mail about jobs is dropped: {why}");
        }
        self.has_warned = why.is_some();
    }
}

fn lock(queue: &Mutex<Queue>) -> MutexGuard<'_, Queue> {
    queue.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn deliver_all(program: PathBuf, queue: Arc<Mutex<Queue>>, mut woken: mpsc::Receiver<()>) {
    let next = || lock(&queue).pop();
    while woken.recv().await.is_some() {
        while let Some(message) = next() {
            if let Err(error) = timeout(TIMEOUT, deliver(&program, &message)).await.unwrap_or(Err(Error::Late)) {
                warn!(%error, program = %program.display(), subject = %message.subject, "the mail program failed");
            }
        }
    }
}

async fn deliver(program: &Path, message: &MailMessage) -> Result<(), Error> {
    // The framework's other variables may hold passwords.
    let usual = ["PATH", "HOME", "LANG", "TZ"].into_iter().filter_map(|name| Some((name, std::env::var_os(name)?)));
    let mut child = Command::new(program)
        .arg("-s")
        .arg(&message.subject)
        .args(&message.recipients)
        .env_clear()
        .envs(usual)
        .envs(message.variables.iter().cloned())
        .current_dir("/")
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .kill_on_drop(true)
        .spawn()?;
    if let Some(mut input) = child.stdin.take() {
        // A program that only uses the subject need not read the text.
        let _ = input.write_all(message.body.as_bytes()).await;
    }
    let status = child.wait().await?;
    if status.success() { Ok(()) } else { Err(Error::Failed(status)) }
}
