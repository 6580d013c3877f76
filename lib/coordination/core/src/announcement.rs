//! Publishes the leader's address in ZooKeeper, so that others can find it.

use crate::{Answer, Mode, Request, candidacy::RequestKind, pending::PendingRequests, request::Paths};

/// The node that names the leader. It exists as long as the session does.
#[derive(Debug)]
pub(crate) struct Announcement {
    data: Vec<u8>,
    is_published: bool,
    /// Why ZooKeeper refused the last attempt to publish.
    last_refusal: Option<String>,
}

/// The result of handling an answer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Nothing,
    /// The result is unknown, so the request must be repeated later.
    Stalled,
    /// ZooKeeper refuses the node for a new reason. The next check tries again.
    Refused(String),
}

impl Announcement {
    pub(crate) fn new(data: Vec<u8>) -> Self {
        Self { data, is_published: false, last_refusal: None }
    }

    pub(crate) fn resume(&self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        if !self.is_published {
            let path = paths.leader();
            let data = self.data.clone();
            pending.ask(RequestKind::Announce, Request::Create { path, data, mode: Mode::Ephemeral });
        }
    }

    /// Checks that the node still exists.
    pub(crate) fn check(&mut self, paths: &Paths, pending: &mut PendingRequests<RequestKind>) {
        self.is_published = false;
        pending.ask(RequestKind::Announce, Request::Get { path: paths.leader(), watch: false });
    }

    pub(crate) fn on_answer(
        &mut self,
        answer: Answer,
        paths: &Paths,
        pending: &mut PendingRequests<RequestKind>,
    ) -> Step {
        match answer {
            Answer::Created(_) => self.mark_published(),
            // The node is either this leader's own, if the answer to its creation was lost, or that of an earlier
            // leader whose session has not expired yet.
            Answer::Taken => pending.ask(RequestKind::Announce, Request::Get { path: paths.leader(), watch: false }),
            Answer::Data(data) if data == self.data => self.mark_published(),
            Answer::Data(_) => pending.ask(RequestKind::Announce, Request::Delete { path: paths.leader() }),
            Answer::Deleted | Answer::Missing => self.resume(paths, pending),
            Answer::Refused(why) if self.last_refusal.as_ref() == Some(&why) => {}
            Answer::Refused(why) => {
                self.last_refusal = Some(why.clone());
                return Step::Refused(why);
            }
            Answer::Found | Answer::Names(_) | Answer::Lost | Answer::Delayed(_) => return Step::Stalled,
        }
        Step::Nothing
    }

    fn mark_published(&mut self) {
        self.is_published = true;
        self.last_refusal = None;
    }
}
