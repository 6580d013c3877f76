//! Passes mail about jobs to the operator's program or mail server, one at a time.

mod queue;
mod retry;
mod smtp;

use batch_core::MailMessage;
use clap::Args;
use queue::{Mail, Queue};
use retry::Deferred;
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

/// The exit code with which mail programs ask for another attempt.
const EX_TEMPFAIL: i32 = 75;

#[derive(Debug, Clone, Args)]
pub struct MailOptions {
    /// Absolute path of the program that sends the mail of jobs with --mail-type. It is called like mail(1), as
    /// `PROGRAM -s SUBJECT ADDRESS...`. Default: no mail is sent.
    #[arg(long, env = "PROFFER_BATCH_MAIL_PROGRAM", value_name = "PATH", value_parser = program)]
    pub mail_program: Option<PathBuf>,
    /// Mail server that takes that mail without a login, such as localhost:25. Unlike most mail programs, this works
    /// under the restrictions of the packaged units. Default: none.
    #[arg(long, env = "PROFFER_BATCH_MAIL_SERVER", value_name = "HOST[:PORT]", conflicts_with = "mail_program")]
    pub mail_server: Option<smtp::Server>,
    /// Sender of the mail that goes to --mail-server. Recipients without a domain get this one's. Default: proffer@HOSTNAME.
    #[arg(long, env = "PROFFER_BATCH_MAIL_FROM", value_name = "ADDRESS", requires = "mail_server")]
    pub mail_from: Option<lettre::Address>,
}

impl MailOptions {
    pub(crate) const fn is_enabled(&self) -> bool {
        self.mail_program.is_some() || self.mail_server.is_some()
    }
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot run the mail program: {0}")]
    Run(#[from] io::Error),
    #[error("the mail program did not end within {TIMEOUT:?}")]
    Late,
    #[error("the mail program ended with {0}")]
    Failed(ExitStatus),
    #[error("{0}")]
    Invalid(String),
    #[error("the mail server did not take it: {0}")]
    Smtp(lettre::transport::smtp::Error),
}

impl Error {
    fn is_temporary(&self) -> bool {
        match self {
            Self::Smtp(error) => !error.is_permanent() && !error.is_client(),
            Self::Failed(status) => status.code() == Some(EX_TEMPFAIL),
            Self::Run(_) | Self::Late | Self::Invalid(_) => false,
        }
    }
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

/// Jobs must also run without mail, so a program that cannot work is no error.
fn warn_about(program: &Path) {
    if let Err(error) = nix::unistd::access(program, nix::unistd::AccessFlags::X_OK) {
        warn!(%error, program = %program.display(), "--mail-program cannot be run; give its path without arguments");
    } else if nix::sys::prctl::get_no_new_privs() == Ok(true) {
        warn!("this process cannot gain privileges, which mail(1) needs with Postfix or Exim; use --mail-server");
    }
}

impl Mailer {
    pub(crate) fn start(options: &MailOptions) -> Self {
        options.mail_program.as_deref().into_iter().for_each(warn_about);
        let queue = options.is_enabled().then(|| {
            let queue = Arc::<Mutex<Queue>>::default();
            let (wake, woken) = mpsc::channel(1);
            tokio::spawn(deliver_all(options.clone(), Arc::clone(&queue), woken));
            (queue, wake)
        });
        Self { queue, has_warned: false }
    }

    pub(crate) fn send(&mut self, message: MailMessage) {
        let is_kept = self.queue.as_ref().map(|(queue, wake)| {
            let is_kept = lock(queue).push(message.into());
            // A full channel wakes the task too.
            let _ = wake.try_send(());
            is_kept
        });
        let why = match is_kept {
            Some(true) => None,
            Some(false) => Some("too much mail waits for the program"),
            None => Some("neither --mail-server nor --mail-program is set"),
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

async fn deliver_all(options: MailOptions, queue: Arc<Mutex<Queue>>, mut woken: mpsc::Receiver<()>) {
    let mut deferred = Deferred::default();
    loop {
        let next = lock(&queue).pop().or_else(|| deferred.pop_due());
        if let Some(mail) = next {
            if let Err(error) = deliver(&options, &mail).await {
                deferred.on_failure(mail, &error);
            }
            continue;
        }
        tokio::select! {
            Some(()) = woken.recv() => {}
            Some(()) = deferred.next_round() => {}
            else => return,
        }
    }
}

async fn deliver(options: &MailOptions, mail: &Mail) -> Result<(), Error> {
    match (&options.mail_program, &options.mail_server) {
        (Some(program), _) => timeout(TIMEOUT, run_program(program, &mail.message)).await.unwrap_or(Err(Error::Late)),
        (None, Some(server)) => server.send(options.mail_from.clone(), mail).await,
        (None, None) => Ok(()),
    }
}

async fn run_program(program: &Path, message: &MailMessage) -> Result<(), Error> {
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
