//! Networks at the engines. A local network is at the engine of its agent. An overlay network is at a Swarm manager's,
//! and other engines know it only while one of their containers uses it.

use crate::api::{
    Call, Failure,
    records::{self, success, text},
};
use axum::http::Method;
use docker_front_core::{Command, Conditions, Network, access};
use futures::future::join_all;
use proto_types::AgentId;
use serde_json::{Map, Value};

const COMPOSE_LABEL: &str = "com.docker.compose.network";

/// Refuses a network that needs `privileged`, if the caller has lost that.
pub(super) fn check_permission(call: &Call, network: &Network) -> Result<(), Failure> {
    if access::needs_privileged(access::network, &network.body) {
        call.check_privileged_object("network", &network.name)?;
    }
    Ok(())
}

/// Makes the caller's network usable for containers on this agent.
pub(crate) async fn ensure(call: &Call, network: &Network, agent: &AgentId) -> Result<(), Failure> {
    check_permission(call, network)?;
    if !network.is_overlay {
        return create(call, network, agent).await;
    }
    // The engine would prefer a local network with this name, or whose id begins with it.
    match records::inspect(call, agent, &path(network)).await? {
        Some(details) if records::is_own(call, &details) && details["Name"] == network.name.as_str() => Ok(()),
        Some(_) => Err(records::name_is_taken(call, "network", &network.name, agent)),
        None => create(call, network, &swarm_manager(call)?).await,
    }
}

/// The agent whose engine has a local network that no container has used yet, if it is needed before that.
pub(super) fn first_agent(call: &Call) -> Option<AgentId> {
    Some(call.term.view().build_agent(&Conditions::default()).ok()?.id.clone())
}

pub(super) fn swarm_manager(call: &Call) -> Result<AgentId, Failure> {
    call.term.view().swarm_manager().map(|node| node.id.clone()).ok_or_else(|| {
        Failure::unsatisfiable(
            "an overlay network needs an agent whose engine is a Swarm manager, and none is available; the operator \
             joins the engines with `docker swarm init` and `docker swarm join`",
        )
    })
}

/// Creates the network unless it is there. Older engines would make two of one name if they were asked twice at once.
pub(super) async fn create(call: &Call, network: &Network, agent: &AgentId) -> Result<(), Failure> {
    let work = create_now(call.clone(), network.clone(), agent.clone());
    call.term.in_flight.run(format!("network {} {agent}", network.id), work).await.map_err(records::never_not_found)
}

async fn create_now(call: Call, network: Network, agent: AgentId) -> Result<(), Failure> {
    let details = match named(&call, &network, &agent).await? {
        Some(details) if records::is_own(&call, &details) => details,
        Some(_) => return Err(records::name_is_taken(&call, "network", &network.name, &agent)),
        None => {
            let mut body = records::labelled(&call, &network.name, &network.body);
            body["CheckDuplicate"] = true.into();
            if network.is_overlay {
                body["Attachable"] = true.into();
            }
            let post = async |body: &Value| {
                success(call.term.engines.call(&agent, Method::POST, "/networks/create", Some(body)).await?)
            };
            // The subnet that the client has seen stays, unless this engine uses it already.
            let mut same = body.clone();
            let moved = match take_from_first_agent(&call, &network, &agent).await {
                Some(before) => {
                    same["IPAM"] = before["IPAM"].clone();
                    post(&same).await.ok()
                }
                None => None,
            };
            match moved {
                Some(created) => created,
                None => post(&body).await?,
            }
        }
    };
    if let Some(id) = text(&details, "Id").filter(|id| network.engine_id.as_deref() != Some(id)) {
        call.term.ask(Command::NetworkCreated { id: network.id.clone(), engine_id: id.to_owned(), agent }).await?;
    }
    Ok(())
}

/// Removes a local network from the engine that had it before its first container, and returns its description.
async fn take_from_first_agent(call: &Call, network: &Network, target: &AgentId) -> Option<Value> {
    let first = network.created_on.clone().filter(|first| first != target && !network.is_overlay)?;
    remove_at(call, network, &first).await.ok()?
}

/// What the engines say about the network, with the containers of all of them. None if no engine that answers has it.
pub(super) async fn inspect(call: &Call, network: &Network) -> Option<Value> {
    let view = call.term.view();
    let mut agents: Vec<AgentId> = network.agent.iter().cloned().collect();
    // Only an engine can choose the subnet. Compose inspects each new network, but never reads that.
    if !network.is_overlay && agents.is_empty() && network.body["Labels"][COMPOSE_LABEL].is_null() {
        let earlier = network.created_on.clone().filter(|agent| view.nodes.contains_key(agent));
        let first = earlier.or_else(|| first_agent(call))?;
        create(call, network, &first).await.ok()?;
        agents.push(first);
    }
    if network.is_overlay {
        let members = view.network_users(&network.id);
        agents.extend(members.map(|container| container.agent.clone()).chain(swarm_manager(call).ok()));
        agents.sort();
        agents.dedup();
    }
    let answers = join_all(agents.iter().map(|agent| named(call, network, agent))).await;
    let answers: Vec<Value> =
        answers.into_iter().flatten().flatten().filter(|one| records::is_own(call, one)).collect();
    let containers = answers.iter().flat_map(|details| own_containers(call, details)).collect();
    let mut details = answers.into_iter().next()?;
    details["Containers"] = Value::Object(containers);
    Some(details)
}

/// This also drops the load balancers of an overlay network, which would keep Compose from removing the network.
pub(super) fn own_containers(call: &Call, details: &Value) -> Map<String, Value> {
    let view = call.term.view();
    let is_own = |id: &str| view.container_by_id(id).is_some_and(|found| found.owner == call.owner().as_str());
    let all = details["Containers"].as_object().into_iter().flatten();
    all.filter(|(id, _)| is_own(id)).map(|(id, endpoint)| (id.clone(), endpoint.clone())).collect()
}

pub(super) async fn remove(call: &Call, network: &Network) -> Result<(), Failure> {
    let view = call.term.view();
    let unused = || network.created_on.clone();
    let agent = if network.is_overlay { Some(swarm_manager(call)?) } else { network.agent.clone().or_else(unused) };
    // An agent that has left the pool took the network with it.
    let Some(agent) = agent.filter(|agent| view.nodes.contains_key(agent)) else { return Ok(()) };
    view.ready(&agent)?;
    remove_at(call, network, &agent).await.map(drop)
}

/// Returns the description of the network, if the engine had it.
async fn remove_at(call: &Call, network: &Network, agent: &AgentId) -> Result<Option<Value>, Failure> {
    let details = named(call, network, agent).await?.filter(|found| records::is_own(call, found));
    if let Some(id) = details.as_ref().and_then(|details| text(details, "Id")) {
        success(call.term.engines.call(agent, Method::DELETE, &call.path(&["networks", id]), None).await?)?;
    }
    Ok(details)
}

/// An engine also takes a name such as `db` for the beginning of an id.
async fn named(call: &Call, network: &Network, agent: &AgentId) -> Result<Option<Value>, Failure> {
    Ok(records::inspect(call, agent, &path(network)).await?.filter(|details| details["Name"] == network.name.as_str()))
}

/// The core accepts no other character that needs an encoding.
fn path(network: &Network) -> String {
    format!("/networks/{}", network.name.replace(' ', "%20"))
}
