//! The endpoints below `/containers` and `/exec`. An engine only gets the full id of a container that the caller owns.

mod anonymous;
mod away;
mod copied_files;
mod copies;
mod create;
mod directories;
mod exec;
mod lifecycle;
mod list;
mod mounts;
mod ports;
mod privileged;
mod references;
pub(super) mod runs;
mod stop;
pub(super) mod temporary;

pub(crate) use copied_files::describe_copied;
pub(crate) use copies::{delete_copied, fill_copy, list_copies};
pub(crate) use create::create;
pub(crate) use exec::{Execs, exec, pass_exec};
pub(crate) use lifecycle::{prune, remove, rename, start, update};
pub(crate) use list::{inspect, list, listed};
pub(crate) use stop::stop;

use super::{
    Call, Failure,
    records::{is_id, success},
};
use crate::{
    engines::{MERGE_TIMEOUT, Reply},
    options::MemLimit,
};
use axum::{
    Json,
    body::Body,
    extract::Request,
    http::{Method, StatusCode, header},
    response::{IntoResponse, Response},
};
use docker_front_api::labels;
use docker_front_core::{Command, Container};
use futures::future::join_all;
use proto_types::AgentId;
use serde_json::Value;
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::{sync::oneshot, time::timeout};

/// The caller's container with this name or id, if its agent serves requests.
pub(crate) fn find(call: &Call, reference: &str) -> Result<Arc<Container>, Failure> {
    let view = call.term.view();
    let container = view.container(call.owner().as_str(), reference)?;
    view.ready(&container.agent)?;
    Ok(Arc::clone(container))
}

/// Passes a request on to the container's engine, and streams the answer.
pub(crate) async fn pass(call: Call, request: Request) -> Result<Response, Failure> {
    pass_watched(&call, request, oneshot::channel().0).await
}

/// Like [`pass`]. `complete` gets a message once the whole output of an upgraded connection has been passed on.
async fn pass_watched(call: &Call, mut request: Request, complete: oneshot::Sender<()>) -> Result<Response, Failure> {
    let container = find(call, &call.name)?;
    if ["attach", "archive", "unpause"].contains(&call.action) {
        privileged::check_use(call, &container).await?;
    }
    // Only an upload has a body.
    if request.method() != Method::PUT {
        *request.body_mut() = Body::empty();
        request.headers_mut().remove(header::CONTENT_LENGTH);
        request.headers_mut().remove(header::TRANSFER_ENCODING);
    }
    // Over TCP, clients accept gzip, and engines compress an archive much more slowly than a network carries it.
    request.headers_mut().remove(header::ACCEPT_ENCODING);
    let request = call.retarget(request, &["containers", &container.id, call.action]);
    Ok(call.term.engines.pass_watched(&container.agent, request, complete).await?)
}

fn user_agent(request: &Request) -> &[u8] {
    request.headers().get(header::USER_AGENT).map_or(&[], |name| name.as_bytes())
}

/// Whether the caller's containers may only use the memory that they claim.
fn is_limited_to_claim(call: &Call) -> bool {
    call.term.mem_limit == MemLimit::Claim && !call.is_privileged()
}

fn respond(reply: Reply) -> Response {
    match reply.body {
        Value::Null => reply.status.into_response(),
        Value::String(message) => Failure::new(reply.status, message).into_response(),
        body => (reply.status, Json(body)).into_response(),
    }
}

/// The engine's description of a container. The pool forgets a container that its engine does not know.
async fn describe(call: &Call, container: &Container) -> Result<Value, Failure> {
    let reply = call.term.engines.get(&container.agent, &call.url(&["containers", &container.id, "json"])).await?;
    if reply.status == StatusCode::NOT_FOUND {
        call.term.ask(Command::Removed(container.key.clone())).await?;
    }
    success(reply)
}

/// Sends a request with filters to each agent that has containers of the caller. The filters are narrowed to those
/// containers. An agent that does not answer has no reply.
async fn ask_agents(call: &Call, method: Method, action: &str) -> Result<Vec<(AgentId, Option<Reply>)>, Failure> {
    let view = call.term.view();
    let filters = call.filters()?;
    let owner = call.owner().as_str();
    let mut agents: BTreeSet<&AgentId> = view.containers_of(owner).map(|container| &container.agent).collect();
    if agents.is_empty() {
        // An engine must still check the filters.
        agents.extend(view.engines().next().map(|node| &node.id));
    }
    let ask = |agent: &AgentId| {
        let mut call = call.clone();
        let mut filters = filters.clone();
        let agent = agent.clone();
        let method = method.clone();
        let own = [(labels::POOL, view.pool()), (labels::AGENT_ID, agent.as_str()), (labels::OWNER, owner)];
        filters.entry("label".to_owned()).or_default().extend(own.map(|(key, value)| format!("{key}={value}")));
        call.set_filters(&filters);
        let url = call.url(&["containers", action]);
        let is_ready = view.ready(&agent).is_ok();
        async move {
            let limit = if method == Method::GET { MERGE_TIMEOUT } else { Duration::MAX };
            let ask = || timeout(limit, call.term.engines.call(&agent, method, &url, None));
            let reply = if is_ready { ask().await.ok().and_then(Result::ok) } else { None };
            (agent, reply)
        }
    };
    let asked: Vec<_> = agents.into_iter().map(ask).collect();
    Ok(join_all(asked).await)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Empty if the value is missing or no string.
fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
