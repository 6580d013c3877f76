//! Authorises `exec` and `cp` sessions, and passes them on to the task's agent.

use crate::{
    read_model::Snapshot,
    security::{
        Visibility,
        authorise::{caller, forbidden},
    },
    shared::Shared,
    transfers,
};
use access::{Forbidden, Identity, Permission, Permissions, directory::Directory, tasks};
use futures::{FutureExt, StreamExt, stream, stream::BoxStream};
use proffer_proto::{
    convert::Invalid,
    v1::{
        self,
        exec_input::Input,
        exec_service_server::{ExecService, ExecServiceServer},
        exec_start::Action,
    },
};
use proffer_server::gate::Caller;
use proto_types::{Principal, TaskKey, TaskState, unix_id::UnixId};
use std::{task::Poll, time::Duration};
use tokio::sync::oneshot;
use tonic::{Code, Request, Response, Status, Streaming, service::Routes};

/// How long a caller may take to say what it wants.
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// The largest message of a caller. Only a command with its arguments comes near it.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Characters of a program's name or a path in the audit log.
const AUDITED_CHARACTERS_MAX: usize = 256;

/// The user of a task for which nobody has named one, at worst.
const ROOT: &str = "root";

type Outputs = BoxStream<'static, Result<v1::ExecOutput, Status>>;

type Inputs = BoxStream<'static, v1::ExecInput>;

/// Validates the action of a session, and names it for the audit log.
type Check = fn(Option<&Action>) -> Result<String, Invalid>;

#[derive(Debug)]
struct ExecHandler {
    shared: Shared,
}

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    routes.add_service(ExecServiceServer::new(ExecHandler::of(shared)).max_decoding_message_size(MESSAGE_BYTES_MAX))
}

/// Runs a command for the console, with the same checks as the call.
pub(crate) async fn run(
    shared: &Shared,
    caller: &Caller,
    start: v1::ExecStart,
    rest: Inputs,
) -> Result<Outputs, Status> {
    ExecHandler::of(shared).start(caller, caller.principal.clone(), start, rest, program).await
}

/// Checks the permissions for a session. The task need not run.
pub(crate) fn check_permissions(
    shared: &Shared,
    caller: &Caller,
    snapshot: &Snapshot,
    key: &TaskKey,
) -> Result<(), Forbidden> {
    let access = shared.security.current_access().ok_or_else(|| Forbidden("this master no longer leads".to_owned()))?;
    match authorise(&access.directory(), caller, snapshot, key) {
        Err(status) if status.code() == Code::PermissionDenied => Err(Forbidden(status.message().to_owned())),
        _ => Ok(()),
    }
}

#[tonic::async_trait]
impl ExecService for ExecHandler {
    type ExecStream = Outputs;
    type CopyStream = Outputs;
    type ExportVolumeStream = Outputs;
    type ImportVolumeStream = Outputs;

    async fn exec(&self, request: Request<Streaming<v1::ExecInput>>) -> Result<Response<Outputs>, Status> {
        self.open(request, program).await.map(Response::new)
    }

    async fn copy(&self, request: Request<Streaming<v1::ExecInput>>) -> Result<Response<Outputs>, Status> {
        self.open(request, path).await.map(Response::new)
    }

    async fn export_volume(&self, request: Request<Streaming<v1::ExecInput>>) -> Result<Response<Outputs>, Status> {
        self.open_volume(request, false).await.map(Response::new)
    }

    async fn import_volume(&self, request: Request<Streaming<v1::ExecInput>>) -> Result<Response<Outputs>, Status> {
        self.open_volume(request, true).await.map(Response::new)
    }
}

impl ExecHandler {
    fn of(shared: &Shared) -> Self {
        Self { shared: shared.clone() }
    }

    async fn open(&self, request: Request<Streaming<v1::ExecInput>>, check: Check) -> Result<Outputs, Status> {
        let (caller, principal) = caller(&request)?;
        let (Some(Input::Start(start)), rest, failure) = split_first(request.into_inner()).await? else {
            return Err(invalid("start", "must be the first message").into());
        };
        Ok(failure.ending(self.start(&caller, principal, start, rest, check).await?))
    }

    async fn open_volume(&self, request: Request<Streaming<v1::ExecInput>>, imports: bool) -> Result<Outputs, Status> {
        let caller = caller(&request)?;
        let (Some(Input::Volume(mut transfer)), rest, failure) = split_first(request.into_inner()).await? else {
            return Err(invalid("volume", "must be the first message").into());
        };
        // The audit log names the method, so the method decides the direction.
        transfer.import_options = imports.then_some(transfer.import_options.unwrap_or_default());
        Ok(failure.ending(self.shared.transfers.volume(&self.shared, caller, transfer, rest).await?))
    }

    async fn start(
        &self,
        caller: &Caller,
        principal: Principal,
        start: v1::ExecStart,
        rest: Inputs,
        check: Check,
    ) -> Result<Outputs, Status> {
        let what = check(start.action.as_ref())?;
        let place = transfers::locate(
            &self.shared.handle,
            principal,
            [start.framework_id.as_str(), start.task_id.as_str(), ""],
        )
        .await?;
        caller.set_audit_object(format!(
            "{}: {}",
            place.key,
            proffer_client::printable::line(&what, AUDITED_CHARACTERS_MAX)
        ));
        let directory = self.shared.security.access().await?.directory();
        let only_user = authorise(&directory, caller, &self.shared.handle.model()?.snapshot(), &place.key)?;
        let input = Some(v1::ExecInput { input: Some(Input::Start(start)) });
        let first = v1::MasterData { input, only_user, volume_bytes: None };
        let rest = rest.map(|input| v1::MasterData { input: Some(input), ..Default::default() });
        // The session ends with the caller's interest in its output, not with its input.
        let inputs = stream::iter([first]).chain(rest).chain(stream::pending());
        self.shared.transfers.session(&self.shared.handle, caller, &place, inputs.boxed()).await
    }
}

async fn split_first(mut inputs: Streaming<v1::ExecInput>) -> Result<(Option<Input>, Inputs, InputFailure), Status> {
    let late = |_| Status::deadline_exceeded("start: no message arrived");
    let first = tokio::time::timeout(START_TIMEOUT, inputs.message()).await.map_err(late)??;
    let (report, failure) = oneshot::channel();
    let rest = stream::unfold((inputs, report), async |(mut inputs, report)| match inputs.message().await {
        Ok(input) => Some((input?, (inputs, report))),
        Err(status) => {
            let _ = report.send(status);
            None
        }
    });
    Ok((first.and_then(|first| first.input), rest.boxed(), InputFailure(failure)))
}

/// The error at which a caller's inputs have stopped, if any.
struct InputFailure(oneshot::Receiver<Status>);

impl InputFailure {
    /// Ends the session with that error. Otherwise, the command would wait for its input for ever.
    fn ending(self, mut outputs: Outputs) -> Outputs {
        let mut failure = self.0.fuse();
        stream::poll_fn(move |context| match failure.poll_unpin(context) {
            Poll::Ready(Ok(status)) => Poll::Ready(Some(Err(status))),
            Poll::Ready(Err(_)) | Poll::Pending => outputs.poll_next_unpin(context),
        })
        .boxed()
    }
}

fn invalid(field: &str, message: &str) -> Invalid {
    Invalid { field: field.to_owned(), message: message.to_owned() }
}

/// Arguments stay out of the audit log, because they may be secrets.
fn program(action: Option<&Action>) -> Result<String, Invalid> {
    let Some(Action::Command(command)) = action else { return Err(invalid("start.command", "is required")) };
    if command.arguments.iter().chain([&command.terminal_type]).any(|text| text.contains('\0')) {
        return Err(invalid("start.command", "must not contain a zero byte"));
    }
    // People who know ssh put a whole command line into the first argument.
    let program = command.arguments.first().and_then(|program| program.split_whitespace().next());
    program.map(str::to_owned).ok_or_else(|| invalid("start.command.arguments", "must name a program"))
}

fn path(action: Option<&Action>) -> Result<String, Invalid> {
    let (field, direction, path) = match action {
        Some(Action::CopyIn(path)) => ("start.copy_in", "to", path),
        Some(Action::CopyOut(path)) => ("start.copy_out", "from", path),
        Some(Action::Command(_)) | None => return Err(invalid("start", "must have copy_in or copy_out")),
    };
    if path.is_empty() || path.contains('\0') {
        return Err(invalid(field, "must be a path"));
    }
    Ok(format!("{direction} {path}"))
}

/// Checks that the task runs, and that the caller has `operate`, or owns the task and could launch it.
///
/// Returns the Unix user that the task must have, if only its agent knows that. A framework's user may have changed since
/// the launch.
fn authorise(
    directory: &Directory,
    caller: &Caller,
    snapshot: &Snapshot,
    key: &TaskKey,
) -> Result<Option<String>, Status> {
    let is_operator = caller.may(&Permission::Operate);
    if !is_operator && !Visibility::of(caller.identity()).owns_task(snapshot, key) {
        let Forbidden(why) = caller.lacks(&missing_for_session(caller, snapshot, key));
        return Err(forbidden(Forbidden(format!("the task is not yours, and {why}"))));
    }
    let task =
        snapshot.tasks.get(key).filter(|task| matches!(task.latest.state, TaskState::Running | TaskState::Killing));
    let Some(info) = task.and_then(|task| task.info.as_ref()) else {
        return Err(Status::failed_precondition(format!("task {key} is not running")));
    };
    if is_operator {
        return Ok(None);
    }
    let beyond = |Forbidden(why)| forbidden(Forbidden(format!("the task has rights that you do not have: {why}")));
    let framework = snapshot.frameworks.get(&key.framework).filter(|_| info.container.is_none());
    let of_framework = framework.and_then(|framework| framework.info.user.clone());
    let caller = with_own_user(directory, caller, info.command.user.as_ref().or(of_framework.as_ref()));
    tasks::authorise(&caller, info).map_err(beyond)?;
    if info.command.user.is_some() || caller.may(&Permission::RunAs(ROOT.to_owned())) {
        return Ok(None);
    }
    let user = of_framework.unwrap_or_else(|| ROOT.to_owned());
    caller.require(&Permission::RunAs(user.clone())).map_err(beyond)?;
    Ok(Some(user))
}

/// The caller, with `run-as` for a task's user if that is the Unix id of their own work.
fn with_own_user(directory: &Directory, caller: &Identity, user: Option<&String>) -> Identity {
    let is_own = |user: &&String| {
        directory.is_own_unix_user(caller, user)
            || UnixId::parse(user).is_some() && caller.require_ids_of_others().is_ok()
    };
    let own = user.filter(is_own).cloned().map(Permission::RunAs);
    Identity { permissions: caller.permissions.with(&own.into_iter().collect()), ..caller.clone() }
}

/// All that the caller lacks for a session in somebody else's task, short of `operate` where less is enough.
fn missing_for_session(caller: &Caller, snapshot: &Snapshot, key: &TaskKey) -> Permissions {
    let mut needed = vec![crate::security::authorise::to_control(snapshot, key)];
    let info = snapshot.tasks.get(key).and_then(|task| task.info.as_ref());
    if let Some(info) = info.filter(|_| needed != [Permission::Operate]) {
        let framework = snapshot.frameworks.get(&key.framework).filter(|_| info.container.is_none());
        let user = info.command.user.clone().or_else(|| framework?.info.user.clone());
        // The id of an app comes with `deploy`.
        let user = Some(user.unwrap_or_else(|| ROOT.to_owned())).filter(|user| UnixId::parse(user).is_none());
        needed.extend(user.map(Permission::RunAs));
        needed.extend(tasks::is_privileged(info).then_some(Permission::Privileged));
    }
    needed.into_iter().filter(|permission| !caller.may(permission)).collect()
}
