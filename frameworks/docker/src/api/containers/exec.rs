//! Runs commands in containers. Later requests name only the command's id.

use super::{MERGE_TIMEOUT, find, is_id, respond, text};
use crate::api::{self, Call, Failure};
use axum::{extract::Request, http::Method, response::Response};
use docker_front_core::access;
use futures::{StreamExt, stream::FuturesUnordered};
use std::{
    collections::{HashMap, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError},
};
use tokio::time::timeout;

const REMEMBERED_MAX: usize = 10_000;

/// The containers of the latest commands. For older ones, and after a restart, the engines are asked.
#[derive(Debug, Default)]
pub(crate) struct Execs(Mutex<Remembered>);

#[derive(Debug, Default)]
struct Remembered {
    containers: HashMap<String, String>,
    order: VecDeque<String>,
}

impl Execs {
    fn remember(&self, exec: &str, container: &str) {
        let mut remembered = self.lock();
        if remembered.containers.insert(exec.to_owned(), container.to_owned()).is_none() {
            remembered.order.push_back(exec.to_owned());
        }
        if remembered.order.len() > REMEMBERED_MAX
            && let Some(oldest) = remembered.order.pop_front()
        {
            remembered.containers.remove(&oldest);
        }
    }

    fn container(&self, exec: &str) -> Option<String> {
        self.lock().containers.get(exec).cloned()
    }

    fn lock(&self) -> MutexGuard<'_, Remembered> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) async fn exec(call: Call, request: Request) -> Result<Response, Failure> {
    let container = find(&call, &call.name)?;
    let body = access::exec(&call.caller, &api::body(request).await?)?;
    let path = call.path(&["containers", &container.id, "exec"]);
    let reply = call.term.engines.call(&container.agent, Method::POST, &path, Some(&body)).await?;
    if let Some(id) = reply.body["Id"].as_str() {
        call.term.execs.remember(id, &container.id);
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
    let request = call.retarget(request, &["exec", &call.name, call.action]);
    Ok(call.term.engines.pass(&container.agent, request).await?)
}

/// Takes the first engine that knows the command, so that one that hangs delays nothing.
async fn search(call: &Call) -> Option<String> {
    let (view, path) = (call.term.view(), call.path(&["exec", &call.name, "json"]));
    let mut replies: FuturesUnordered<_> =
        view.engines().map(|node| timeout(MERGE_TIMEOUT, call.term.engines.get(&node.id, &path))).collect();
    while let Some(reply) = replies.next().await {
        if let Some(reply) = reply.ok().and_then(Result::ok).filter(|reply| reply.status.is_success()) {
            let container = text(&reply.body["ContainerID"]);
            call.term.execs.remember(&call.name, container);
            return Some(container.to_owned());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_command_is_forgotten() {
        let execs = Execs::default();
        (0..=REMEMBERED_MAX).for_each(|number| execs.remember(&number.to_string(), "web"));
        assert_eq!((execs.container("0"), execs.container("1")), (None, Some("web".to_owned())));
    }
}
