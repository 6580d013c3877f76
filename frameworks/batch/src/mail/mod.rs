//! Passes mail about jobs to the operator's program or mail server, and tells the core what came of it.

mod smtp;

use crate::driver::Message;
use batch_core::{Input, MailLoss, MailMessage, MailResult};
use clap::Args;
use framework_durable::Inbox;
use std::{
    io,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    sync::Arc,
    time::Duration,
};
use tokio::{io::AsyncWriteExt, process::Command, time::timeout};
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
            // A program has no exit code if a signal has ended it, as systemd does when it stops the framework's unit.
            Self::Failed(status) => status.code().is_none_or(|code| code == EX_TEMPFAIL),
            Self::Run(_) | Self::Late | Self::Invalid(_) => false,
        }
    }
}

pub(crate) struct Mailer {
    transport: Arc<Transport>,
    inbox: Inbox<Message>,
    /// Why the last mail was given up, if none was sent since.
    last_loss: Option<MailLoss>,
}

/// What an attempt needs besides the mail.
struct Transport {
    options: MailOptions,
    /// The id of the framework's store. It keeps the Message-IDs of different clusters apart.
    store: String,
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
    pub(crate) fn new(options: &MailOptions, store: &str, inbox: Inbox<Message>) -> Self {
        options.mail_program.as_deref().into_iter().for_each(warn_about);
        let transport = Transport { options: options.clone(), store: store.to_owned() };
        Self { transport: Arc::new(transport), inbox, last_loss: None }
    }

    /// Makes one attempt in the background.
    pub(crate) fn send(&mut self, message: Arc<MailMessage>, is_retry: bool) {
        self.last_loss = None;
        let transport = Arc::clone(&self.transport);
        let inbox = self.inbox.clone();
        tokio::spawn(async move {
            let result = transport.attempt(&message, is_retry).await;
            inbox.put(Message::Input(Input::Mailed(result))).await;
        });
    }

    /// Logs a mail that the core has given up. A large array must not fill the log with mail that was never stored.
    pub(crate) fn report_loss(&mut self, subject: &str, why: MailLoss) {
        let is_repeated = self.last_loss.replace(why) == Some(why);
        match why {
            MailLoss::TooOld => warn!(subject, "a mail is lost: {why}"),
            MailLoss::NotConfigured | MailLoss::NoRoom if is_repeated => {}
            MailLoss::NotConfigured | MailLoss::NoRoom => warn!(first = subject, "mail about jobs is dropped: {why}"),
        }
    }
}

impl Transport {
    async fn attempt(&self, message: &MailMessage, is_retry: bool) -> MailResult {
        let Err(error) = self.deliver(message).await else { return MailResult::Delivered };
        let subject = &message.subject;
        if !error.is_temporary() {
            warn!(%error, subject, "a mail is lost");
            return MailResult::Failed;
        }
        if !is_retry {
            warn!(%error, subject, "a mail will be sent again later");
        }
        MailResult::Deferred
    }

    async fn deliver(&self, message: &MailMessage) -> Result<(), Error> {
        match (&self.options.mail_program, &self.options.mail_server) {
            (Some(program), _) => timeout(TIMEOUT, run_program(program, message)).await.unwrap_or(Err(Error::Late)),
            (None, Some(server)) => server.send(self.options.mail_from.clone(), &self.store, message).await,
            (None, None) => Ok(()),
        }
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

#[cfg(test)]
mod tests {
    use super::*;
    use std::{
        io::{BufRead, BufReader, Write},
        net::TcpListener,
    };

    /// Receives a mail, answers its text with this code, and returns its id.
    fn receive(server: &TcpListener, code: u16) -> String {
        let client = &server.accept().unwrap().0;
        let say = |code: u16| write!(&mut &*client, "{code} text\r\n").unwrap();
        let mut lines = BufReader::new(client).lines().map(Result::unwrap);
        say(220);
        while lines.next().unwrap() != "DATA" {
            say(250);
        }
        say(354);
        let text: Vec<String> = lines.take_while(|line| line != ".").collect();
        say(code);
        text.iter().find_map(|line| line.strip_prefix("Message-ID: ")).unwrap().to_owned()
    }

    #[tokio::test]
    async fn the_servers_code_decides_the_result_and_all_attempts_have_the_same_id() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let mail_server = server.local_addr().unwrap().to_string().parse().ok();
        let options = MailOptions { mail_program: None, mail_server, mail_from: "jobs@site.test".parse().ok() };
        let transport = Transport { options, store: "store".to_owned() };
        let recipients = vec!["ann".to_owned()];
        let message = MailMessage { number: 7, written_ms: 1000, recipients, ..MailMessage::default() };
        let received = std::thread::spawn(move || [550, 451, 250].map(|code| receive(&server, code)));
        for wanted in [MailResult::Failed, MailResult::Deferred, MailResult::Delivered] {
            assert_eq!(transport.attempt(&message, false).await, wanted);
        }
        assert_eq!(received.join().unwrap(), ["<1000.7.store@site.test>"; 3]);
    }
}
