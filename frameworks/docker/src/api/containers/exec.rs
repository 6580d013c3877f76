//! Runs commands in containers. Later requests name only the command's id.
//!
//! When a command's stream ends for any reason, clients ask for its exit code, and take a missing one for 0. So the front
//! reports success only if it has passed on the whole output.

use super::{MERGE_TIMEOUT, find, is_id, privileged, respond, success, text, user_agent};
use crate::api::{self, Call, Failure};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_core::access;
use docker_relay::runs::is_docker_command;
use futures::{StreamExt, stream::FuturesUnordered};
use proto_types::AgentId;
use serde_json::Value;
use std::{
    collections::{HashMap, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError},
};
use tokio::{
    sync::oneshot::{self, error::TryRecvError},
    time::timeout,
};

const REMEMBERED_MAX: usize = 10_000;

/// The containers of the latest commands. For older ones, and after a restart, the engines are asked.
#[derive(Debug, Default)]
pub(crate) struct Execs(Mutex<Remembered>);

#[derive(Debug, Default)]
struct Remembered {
    commands: HashMap<String, Exec>,
    order: VecDeque<String>,
}

#[derive(Debug)]
struct Exec {
    container: String,
    output: Output,
    /// Tells how the output ends, while it is [`Output::Streaming`].
    complete: Option<oneshot::Receiver<()>>,
}

/// What has become of a command's output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Output {
    /// No upgraded connection has carried it. The client notices by itself if an ordinary answer is cut.
    Unattached,
    Streaming,
    Complete,
    /// Its stream broke, or belonged to an earlier leader.
    Lost,
}

impl Execs {
    fn remember(&self, exec: &str, container: &str, output: Output) {
        let mut remembered = self.lock();
        if !remembered.commands.contains_key(exec) {
            remembered
                .commands
                .insert(exec.to_owned(), Exec { container: container.to_owned(), output, complete: None });
            remembered.order.push_back(exec.to_owned());
        }
        if remembered.order.len() > REMEMBERED_MAX
            && let Some(oldest) = remembered.order.pop_front()
        {
            match remembered.commands.get_mut(&oldest).map(Exec::output) {
                Some(Output::Streaming) => remembered.order.push_back(oldest),
                _ => drop(remembered.commands.remove(&oldest)),
            }
        }
    }

    fn container(&self, exec: &str) -> Option<String> {
        Some(self.lock().commands.get(exec)?.container.clone())
    }

    fn started(&self, exec: &str, complete: Option<oneshot::Receiver<()>>) {
        if let Some(exec) = self.lock().commands.get_mut(exec) {
            exec.output = if complete.is_some() { Output::Streaming } else { Output::Unattached };
            exec.complete = complete;
        }
    }

    fn output(&self, exec: &str) -> Output {
        self.lock().commands.get_mut(exec).map_or(Output::Lost, Exec::output)
    }

    fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Exec {
    fn output(&mut self) -> Output {
        match self.complete.as_mut().map(oneshot::Receiver::try_recv) {
            Some(Ok(())) => {
                self.output = Output::Complete;
                self.complete = None;
            }
            Some(Err(TryRecvError::Closed)) => {
                self.output = Output::Lost;
                self.complete = None;
            }
            Some(Err(TryRecvError::Empty)) | None => {}
        }
        self.output
    }
}

pub(crate) async fn exec(call: Call, request: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    privileged::check_use(&call, &container).await?;
    let body = access::exec(&call.caller, &api::body(request).await?)?;
    let path = call.path(&["containers", &container.id, "exec"]);
    let reply = call.term.engines.call(&container.agent, Method::POST, &path, Some(&body)).await?;
    if let Some(id) = reply.body["Id"].as_str() {
        call.term.execs.remember(id, &container.id, Output::Unattached);
    }
    Ok(respond(reply))
}

pub(crate) async fn pass_exec(call: Call, request: Request) -> Result<Response, Failure> {
    let id = match call.term.execs.container(&call.name) {
        None if is_id(&call.name) => search(&call).await,
        known => known,
    };
    let view = call.term.view();
    let container = id.and_then(|id| view.container_by_id(&id)).filter(|found| found.owner == call.owner().as_str());
    let container = container.ok_or_else(|| Failure::not_found(format!("No such exec instance: {}", call.name)))?;
    view.ready(&container.agent)?;
    if call.action == "json" {
        let is_cli = is_docker_command(user_agent(&request));
        return inspect(&call, &container.agent, is_cli).await;
    }
    if call.action == "start" {
        privileged::check_use(&call, container).await?;
    }
    let request = call.retarget(request, &["exec", &call.name, call.action]);
    let (sender, complete) = oneshot::channel();
    let response = call.term.engines.pass_watched(&container.agent, request, sender).await?;
    let is_upgraded = response.status() == StatusCode::SWITCHING_PROTOCOLS;
    if call.action == "start" && (is_upgraded || response.status().is_success()) {
        call.term.execs.started(&call.name, is_upgraded.then_some(complete));
    }
    Ok(response)
}

async fn inspect(call: &Call, agent: &AgentId, is_cli: bool) -> Result<Response, Failure> {
    let output = call.term.execs.output(&call.name);
    let details = success(call.term.engines.get(agent, &call.url(&["exec", &call.name, "json"])).await?)?;
    if is_false_success(&details, output, is_cli) {
        let why = "the connection to the command was lost, so its output is incomplete; it may still be running";
        return Err(Failure::output_lost(why));
    }
    Ok(Json(details).into_response())
}

/// Libraries also ask while their stream is open. Docker's own commands only ask after it has ended for them.
fn is_false_success(details: &Value, output: Output, is_cli: bool) -> bool {
    let is_attached = ["OpenStdin", "OpenStdout", "OpenStderr"].iter().any(|field| details[*field] == true);
    let is_cut = match output {
        Output::Unattached => false,
        Output::Streaming => is_cli,
        Output::Complete => is_cli && details["Running"] == true,
        Output::Lost => is_attached,
    };
    is_cut && details["ExitCode"].as_i64().unwrap_or(0) == 0
}

/// Takes the first engine that knows the command, so that one that hangs delays nothing.
async fn search(call: &Call) -> Option<String> {
    let view = call.term.view();
    let path = call.path(&["exec", &call.name, "json"]);
    let mut replies: FuturesUnordered<_> =
        view.engines().map(|node| timeout(MERGE_TIMEOUT, call.term.engines.get(&node.id, &path))).collect();
    while let Some(reply) = replies.next().await {
        if let Some(reply) = reply.ok().and_then(Result::ok).filter(|reply| reply.status.is_success()) {
            let container = text(&reply.body["ContainerID"]);
            call.term.execs.remember(&call.name, container, Output::Lost);
            return Some(container.to_owned());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_command_without_a_stream_is_forgotten() {
        let execs = Execs::default();
        let (sender, complete) = oneshot::channel();
        execs.remember("long", "web", Output::Unattached);
        execs.started("long", Some(complete));
        (0..=REMEMBERED_MAX).for_each(|number| execs.remember(&number.to_string(), "web", Output::Unattached));
        assert_eq!((execs.container("0"), execs.container("1")), (None, Some("web".to_owned())));
        sender.send(()).unwrap();
        assert_eq!([execs.output("long"), execs.output("long")], [Output::Complete; 2]);
    }

    #[test]
    fn success_needs_the_whole_output() {
        for (code, output, is_cli, is_refused) in [
            (None, Output::Lost, false, true),
            (Some(0), Output::Lost, false, true),
            (Some(7), Output::Lost, true, false),
            (None, Output::Streaming, true, true),
            (None, Output::Streaming, false, false),
            (None, Output::Complete, true, true),
            (Some(0), Output::Complete, true, false),
        ] {
            let details = serde_json::json!({"OpenStdout": true, "Running": code.is_none(), "ExitCode": code});
            assert_eq!(is_false_success(&details, output, is_cli), is_refused, "{details} {output:?}");
        }
    }
}
