//! A terminal in a task. It is an `exec` session that lasts as long as the answer to the request that opens it.
//! Further requests bring the viewer's input.

mod screen;
mod session;

use super::{context::PageContext, task};
use crate::rpc::exec;
use axum::{
    Extension,
    http::StatusCode,
    response::{
        IntoResponse, Response,
        sse::{Event, KeepAlive, Sse},
    },
};
use futures::{StreamExt, stream};
use proffer_proto::v1::{self, exec_start::Action};
use proffer_server::gate::Caller;
use proto_types::Principal;
use screen::{Screen, Size};
use serde_json::json;
use session::{Input, Session, TEXT_BYTES_MAX};
use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};
use tokio::sync::mpsc::{self, error::TrySendError};
use tokio_stream::wrappers::ReceiverStream;
use web_console::{Area, Failure, Fields};

pub(super) const PAGE: &str = "/ui/terminal";
pub(super) const OPEN: &str = "/ui/actions/terminal";
pub(super) const INPUT: &str = "/ui/actions/terminal-input";

/// Each screen takes up to about 10 MiB.
const TERMINALS_MAX: usize = 100;

const QUEUED_INPUTS_MAX: usize = 16;

/// Who opened each terminal, and where its input goes, by its id.
type Open = BTreeMap<String, (Principal, mpsc::Sender<Input>)>;

/// The open terminals of a master. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub(super) struct Terminals(Arc<Mutex<Open>>);

impl Terminals {
    fn lock(&self) -> MutexGuard<'_, Open> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// A new terminal's id and input. It is open until the receiver is dropped.
    fn add(&self, owner: &Principal) -> Result<(String, mpsc::Receiver<Input>), Failure> {
        let mut open = self.lock();
        open.retain(|_, (_, inputs)| !inputs.is_closed());
        if open.len() >= TERMINALS_MAX {
            let why =
                format!("the master is at its limit of {TERMINALS_MAX} terminals; close one, or use proffer exec");
            return Err(Failure::new(StatusCode::TOO_MANY_REQUESTS, why));
        }
        let id = uuid::Uuid::new_v4().to_string();
        let (sender, receiver) = mpsc::channel(QUEUED_INPUTS_MAX);
        open.insert(id.clone(), (owner.clone(), sender));
        Ok((id, receiver))
    }

    fn send(&self, caller: &Principal, id: &str, input: Input) -> Result<(), Failure> {
        match self.lock().get(id).filter(|(owner, _)| owner == caller).map(|(_, inputs)| inputs.try_send(input)) {
            Some(Ok(())) => Ok(()),
            Some(Err(TrySendError::Full(_))) => Err(Failure::new(
                StatusCode::TOO_MANY_REQUESTS,
                "the command has not read its earlier input; try again",
            )),
            Some(Err(TrySendError::Closed(_))) | None => Err(Failure::not_found("you have no such open terminal")),
        }
    }
}

pub(super) async fn page(context: PageContext) -> Result<Response, Failure> {
    let task = task::entered(&context)?;
    let page = task::subpage(&task.id, &task, task::TERMINAL).terminal(&task.framework, &task.id);
    Ok(context.render(&page, Area::Tasks))
}

/// Starts the command. Each event is a JSON object: first the `session`'s id, then updates of the `screen`, and last a
/// sentence about its `end`.
pub(super) async fn open(
    context: PageContext,
    Extension(terminals): Extension<Terminals>,
    fields: Fields,
) -> Result<Response, Failure> {
    let caller = &context.request.caller;
    let size = size_in(&fields)?;
    let arguments = fields.get("command").and_then(shlex::split).filter(|words| !words.is_empty());
    let arguments = arguments.ok_or_else(|| invalid("the field command must name a program, and close its quotes"))?;
    let command =
        v1::ExecCommand { arguments, terminal: Some(size.into()), terminal_type: "xterm-256color".to_owned() };
    let start = v1::ExecStart {
        framework_id: fields.required("framework", "a framework's id")?,
        task_id: fields.required("task", "a task's id")?,
        action: Some(Action::Command(command)),
    };
    let (id, inputs) = terminals.add(&caller.principal)?;
    let (to_task, for_task) = mpsc::channel(QUEUED_INPUTS_MAX);
    let outputs = Box::pin(exec::run(&context.shared, caller, start, ReceiverStream::new(for_task).boxed())).await?;
    let session = Session { screen: Screen::new(size), inputs, to_task, outputs, unconfirmed_bytes: 0 };
    let updates = stream::unfold(Some(session), |session| async { Some(Box::pin(session?.next()).await) });
    let events = stream::iter([json!({"session": id})]).chain(updates);
    let events = events.map(|event| Ok::<_, Infallible>(Event::default().data(event.to_string())));
    Ok(Sse::new(events).keep_alive(KeepAlive::default()).into_response())
}

/// Takes `text`, a new size, or lines to `scroll`. The gate ends the terminal if its owner loses a permission.
pub(super) async fn input(
    Extension(caller): Extension<Caller>,
    Extension(terminals): Extension<Terminals>,
    fields: Fields,
) -> Result<StatusCode, Failure> {
    let input = match (fields.get("text"), fields.get("scroll")) {
        (Some(text), _) if text.len() > TEXT_BYTES_MAX => return Err(invalid("the field text must be at most 64 KiB")),
        (Some(text), _) => Input::Text(text.to_owned()),
        (None, Some(_)) => Input::Scroll(fields.required("scroll", "a whole number")?),
        (None, None) => Input::Resize(size_in(&fields)?),
    };
    terminals.send(&caller.principal, fields.get("session").unwrap_or_default(), input)?;
    Ok(StatusCode::NO_CONTENT)
}

fn size_in(fields: &Fields) -> Result<Size, Failure> {
    let side = |name| fields.required::<u16>(name, "a whole number below 65536");
    Ok(Size::new(side("rows")?, side("columns")?))
}

fn invalid(message: &str) -> Failure {
    Failure::new(StatusCode::BAD_REQUEST, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_its_owner_types_into_a_terminal_and_only_so_much() {
        let terminals = Terminals::default();
        let [ann, bob] = ["user:ann", "user:bob"].map(|name| Principal::new(name).unwrap());
        let (id, inputs) = terminals.add(&ann).unwrap();
        let sent = |caller| terminals.send(caller, &id, Input::Scroll(1)).map_err(|failure| failure.status.as_u16());
        assert_eq!(sent(&bob), Err(404));
        assert!((0..QUEUED_INPUTS_MAX).all(|_| sent(&ann).is_ok()));
        assert_eq!(sent(&ann), Err(429));
        drop(inputs);
        assert_eq!(sent(&ann), Err(404));
    }

    #[test]
    fn a_closed_terminal_makes_room_for_another() {
        let terminals = Terminals::default();
        let owner = Principal::anonymous();
        let mut open: Vec<_> = std::iter::from_fn(|| terminals.add(&owner).ok()).collect();
        assert_eq!(open.len(), TERMINALS_MAX);
        open.pop();
        assert!(terminals.add(&owner).is_ok());
    }
}
