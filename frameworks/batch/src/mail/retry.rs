//! Keeps mail after a temporary failure, apart from new mail, so that one recipient does not delay the others.

use super::{
    Error,
    queue::{Mail, Queue},
};
use proto_types::retry::Backoff;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};
use tracing::warn;

const PAUSES: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_mins(5));

const GIVE_UP_AFTER: Duration = Duration::from_hours(24);

#[derive(Default)]
pub(super) struct Deferred {
    /// The mail of the current round of attempts, and that of the next.
    due: Queue,
    waiting: Queue,
    next_round: Option<Instant>,
    /// The rounds since no mail was left.
    rounds: u32,
}

impl Deferred {
    pub(super) fn on_failure(&mut self, mut mail: Mail, error: &Error) {
        let subject = mail.message.subject.clone();
        let is_first = mail.first_failure.is_none();
        let is_recent = mail.first_failure.get_or_insert_with(Instant::now).elapsed() < GIVE_UP_AFTER;
        if !error.is_temporary() || !is_recent {
            warn!(%error, subject, "a mail is lost");
            return;
        }
        self.next_round.get_or_insert(Instant::now() + PAUSES.pause_after(self.rounds));
        if !self.waiting.push(mail) {
            warn!(%error, "a mail is lost, because too many wait for another attempt");
        } else if is_first {
            warn!(%error, subject, "a mail will be sent again later");
        }
    }

    pub(super) fn pop_due(&mut self) -> Option<Mail> {
        self.due.pop()
    }

    /// Waits until the waiting mail is due. None if there is none. The current round must be over.
    pub(super) async fn next_round(&mut self) -> Option<()> {
        if self.next_round.is_none() {
            self.rounds = 0;
        }
        sleep_until(self.next_round?).await;
        std::mem::swap(&mut self.due, &mut self.waiting);
        self.next_round = None;
        self.rounds = self.rounds.saturating_add(1);
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mail::{EX_TEMPFAIL, MailOptions, Mailer};
    use batch_core::MailMessage;
    use std::{
        io::{BufRead, BufReader, Write},
        net::TcpListener,
        os::unix::process::ExitStatusExt,
        process::ExitStatus,
    };

    fn message(subject: &str) -> MailMessage {
        let owner = "ann".to_owned();
        let subject = subject.to_owned();
        MailMessage { recipients: vec![owner.clone()], owner, subject, body: String::new(), variables: Vec::new() }
    }

    /// Receives a mail, answers its text with this code, and returns its subject and its id.
    fn receive(server: &TcpListener, code: u16) -> [String; 2] {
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
        ["Subject: ", "Message-ID: "]
            .map(|name| text.iter().find_map(|line| line.strip_prefix(name)).unwrap().to_owned())
    }

    #[tokio::test]
    async fn only_deferred_mail_is_sent_again_after_the_others_with_the_same_id() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let mail_server = server.local_addr().unwrap().to_string().parse().ok();
        let mut mailer =
            Mailer::start(&MailOptions { mail_program: None, mail_server, mail_from: "jobs@site.test".parse().ok() });
        for subject in ["refused", "deferred", "taken"] {
            mailer.send(message(subject));
        }
        let (sender, received) = tokio::sync::oneshot::channel();
        std::thread::spawn(move || sender.send([550, 451, 250, 250].map(|code| receive(&server, code))).is_ok());
        let [_, deferred, taken, again] = received.await.unwrap();
        assert_eq!((&*taken[0], &again), ("taken", &deferred));
        assert!(again[1].ends_with("@site.test>") && again[1] != taken[1], "{again:?}");
    }

    #[test]
    fn the_attempts_end_after_a_day() {
        let mut deferred = Deferred::default();
        let error = Error::Failed(ExitStatus::from_raw(EX_TEMPFAIL << 8));
        for (hours, is_kept) in [(23, true), (25, false)] {
            let first_failure = Instant::now().checked_sub(Duration::from_hours(hours));
            deferred.on_failure(Mail { first_failure, ..message("any").into() }, &error);
            assert_eq!(deferred.waiting.pop().is_some(), is_kept);
        }
    }
}
