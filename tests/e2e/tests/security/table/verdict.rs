//! What an answer says about the caller's rights.

use super::objects::OWNER;
use anyhow::{Result, bail};
use reqwest::{Response, StatusCode};
use tonic::{Code, Status};

/// What stands above the table.
pub(super) const LEGEND: &str = "\
Who may call what on a secured cluster. Unless a row says otherwise, the request is about something of another user.

yes   It is carried out.
own   It is answered, but without the other user's things, which the operator's answer has.
yes*  The caller is let through. The request then fails, because it names nothing that it could change.
no    It is refused, or the object is hidden from the caller.

The other user is a developer with a Unix user of their own, as whom the operator may not run anything. A yes for
offers and for /v2/events does not tell whether they are filtered: the test looks for nothing of the other user in them.
This cluster has no Docker engine, so the rows of Docker's API only show who is let through. The tests in
tests/e2e/tests/docker check what each user sees and changes there.
";

/// What came back.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Answer {
    Refused,
    Missing,
    Failed,
    Served { names_owner: bool },
}

impl Answer {
    pub(super) async fn of_response(response: Response, is_stream: bool) -> Result<Self> {
        Ok(match response.status() {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => Self::Refused,
            StatusCode::NOT_FOUND => Self::Missing,
            status if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
                bail!("{status}: {}", response.text().await?)
            }
            status if status.is_client_error() => Self::failed(&response.text().await?),
            _ if is_stream => Self::served(&[]),
            _ => Self::served(&response.bytes().await?),
        })
    }

    /// Only whether the gate has refused. Its refusals have the field `error`, and those of Docker's API do not.
    pub(super) async fn of_gate(response: Response) -> Result<Self> {
        let is_refusal = matches!(response.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN);
        Ok(if is_refusal && response.text().await?.contains(r#""error":"#) { Self::Refused } else { Self::Failed })
    }

    pub(super) fn of_call(answer: Result<Vec<u8>, Status>) -> Result<Self> {
        let status = match answer {
            Ok(message) => return Ok(Self::served(&message)),
            Err(status) => status,
        };
        Ok(match status.code() {
            Code::Unauthenticated | Code::PermissionDenied => Self::Refused,
            Code::NotFound => Self::Missing,
            Code::InvalidArgument | Code::FailedPrecondition | Code::AlreadyExists => Self::failed(status.message()),
            _ => bail!(status),
        })
    }

    fn served(body: &[u8]) -> Self {
        Self::Served { names_owner: String::from_utf8_lossy(body).contains(OWNER) }
    }

    /// Prints the reason, which helps to write the request for a new route.
    fn failed(why: &str) -> Self {
        eprintln!("a request was let through and failed: {why}");
        Self::Failed
    }

    pub(super) fn is_served(self) -> bool {
        matches!(self, Self::Served { .. })
    }
}

/// The cells of a row. The last answer is the operator's.
pub(super) fn cells(answers: &[Answer]) -> Vec<&'static str> {
    let cell = |answer: &Answer| match (answer, answers[answers.len() - 1]) {
        (Answer::Refused, _) | (Answer::Missing, Answer::Served { .. }) => "no",
        (Answer::Missing | Answer::Failed, _) => "yes*",
        (Answer::Served { names_owner: false }, Answer::Served { names_owner: true }) => "own",
        (Answer::Served { .. }, _) => "yes",
    };
    answers.iter().map(cell).collect()
}
