//! Creates a container: the core chooses the agent, and that agent's engine gets the client's body.

use super::{
    anonymous, ask_agents, copies, directories, is_id, is_limited_to_claim, items, mounts, ports, privileged,
    references, success, text,
};
use crate::api::{self, Call, Failure, images, networks, volumes};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_api::labels;
use docker_front_core::{Amounts, Answer, Command, Conditions, Placed, Placement, access, gpus};
use futures::future::try_join_all;
use proto_types::attributes::RESOLVER;
use serde_json::{Value, json};

/// Engines refuse a smaller `MemoryReservation`.
const RESERVATION_MIB_MIN: u64 = 6;

const UNKNOWN_GPUS: &str = "the container may share its GPUs with another task, because its agent did not say which \
    are free. Upgrade and drain that agent, then create the container again";

pub(crate) async fn create(mut call: Call, request: Request) -> Result<Response, Failure> {
    let mut body = access::create(&call.caller, &api::body(request).await?)?;
    if text(&body["Image"]).is_empty() {
        return Err(Failure::invalid("Image is missing: name the container's image"));
    }
    let conditions = Conditions::take(&mut body)?;
    let image = images::find(&call, text(&body["Image"])).await?;
    let amounts = if is_limited_to_claim(&call) {
        Amounts::limiting(&mut body["HostConfig"], call.term.defaults)?
    } else {
        Amounts::of(&body["HostConfig"], call.term.defaults)?
    };
    let _copies = copies::lock(&call, &body).await?;
    let placed = place(&call, &body, &image, conditions, amounts).await.map_err(without_404)?;

    let key = placed.container.key.clone();
    call.set_param("name", Some(placed.container.name.clone()));
    let created = async {
        let placed = assign_gpus(&call, &mut body, placed).await?;
        create_at_engine(&call, body, &image, &placed).await
    };
    match Box::pin(created).await {
        Ok(created) => {
            call.term.ask(Command::Created { key, id: text(&created["Id"]).to_owned() }).await.map_err(without_404)?;
            Ok((StatusCode::CREATED, Json(created)).into_response())
        }
        Err(failure) => {
            call.term.ask(Command::Abandon(key)).await?;
            Err(without_404(failure))
        }
    }
}

async fn assign_gpus(call: &Call, body: &mut Value, mut placed: Placed) -> Result<Placed, Failure> {
    if placed.container.lacks_gpus()
        && let Answer::Assigned { container, labels } =
            call.term.ask(Command::AwaitGpus(placed.container.key.clone())).await?
    {
        placed.container = container;
        placed.labels = labels;
    }
    let view = call.term.view();
    let container = &placed.container;
    if let Some(node) = view.nodes.get(&container.agent)
        && (container.amounts.gpus > 0 || node.info.resources.gpus() != Ok(0))
    {
        let given = container.gpus_or_first();
        gpus::assign(&mut body["HostConfig"], &given, &node.engine);
        gpus::hide_others(body, &given, call.is_privileged());
    }
    Ok(placed)
}

/// Clients take a 404 for a missing image, and pull it.
fn without_404(failure: Failure) -> Failure {
    let is_other = failure.status == StatusCode::NOT_FOUND && !failure.message.contains("No such image");
    if is_other { Failure::invalid(failure.message) } else { failure }
}

async fn place(
    call: &Call,
    body: &Value,
    image: &images::Image,
    conditions: Conditions,
    amounts: Amounts,
) -> Result<Placed, Failure> {
    let host_config = &body["HostConfig"];
    let defaults = &image.details["Config"];
    let labels = body["Labels"].as_object().into_iter().flatten();
    let mut placement = Placement {
        owner: call.owner().to_string(),
        name: call.param("name").map(|name| name.strip_prefix('/').unwrap_or(name).to_owned()),
        image: text(&body["Image"]).to_owned(),
        image_on: image.agents.iter().cloned().collect(),
        command: command_line(body, defaults),
        labels: labels.map(|(key, value)| (key.clone(), text(value).to_owned())).collect(),
        amounts,
        gpus: gpus::named(host_config)?,
        conditions,
        networks: references::networks(body),
        volumes: copies::record(call, body).await?,
        beside: references::containers(host_config),
        ports: ports::requested(body, defaults)?,
        near: call.inside.clone(),
        auto_remove: host_config["AutoRemove"] == true,
        has_restart_policy: has_restart_policy(host_config),
        is_build: false,
    };
    for (name, options) in mounts::volumes(host_config) {
        copies::refuse_volume_of_file(&name)?;
        if let Some(user) = user_of_anonymous_volume(call, &name).await? {
            placement.beside.push(user);
            continue;
        }
        // Mounted by its name, a copy may be written to.
        if let Some(options) = options.or_else(|| docker_front_api::copies::kind_of(&name).map(|_| json!({}))) {
            volumes::find_or_create(call, &name, options).await?;
        }
        placement.volumes.push(name);
    }
    match call.term.ask(Command::Place(Box::new(placement))).await? {
        Answer::Placed(placed) => Ok(*placed),
        other => Err(Failure::internal(format!("the placement had an unexpected result: {other:?}"))),
    }
}

/// When Compose replaces a container, it names the anonymous volumes of the old one. They have no record.
async fn user_of_anonymous_volume(call: &Call, name: &str) -> Result<Option<String>, Failure> {
    let view = call.term.view();
    if !is_id(name) || view.volumes.contains_key(name) {
        return Ok(None);
    }
    let mut call = Call { query: vec![("all".to_owned(), "1".to_owned())], ..call.clone() };
    call.set_filters(&[("volume".to_owned(), vec![name.to_owned()])].into());
    let replies = ask_agents(&call, Method::GET, "json").await?;
    let listed = replies.iter().filter_map(|(_, reply)| reply.as_ref()).flat_map(|reply| items(&reply.body));
    // The filter also matches the targets of mounts, which the caller chooses.
    let users = listed.filter(|user| items(&user["Mounts"]).any(|mount| mount["Name"] == name));
    let mut owned = users.filter_map(|user| view.container(call.owner().as_str(), text(&user["Id"])).ok());
    Ok(owned.next().map(|user| user.id.clone()))
}

/// Gives the container its agent's resolver, unless it has name servers of its own or of another container.
fn use_resolver(host_config: &mut Value, address: &str) {
    let mode = text(&host_config["NetworkMode"]);
    if items(&host_config["Dns"]).next().is_none() && mode != "none" && !mode.starts_with("container:") {
        host_config["Dns"] = json!([address]);
    }
}

async fn create_at_engine(
    call: &Call,
    mut body: Value,
    image: &images::Image,
    placed: &Placed,
) -> Result<Value, Failure> {
    let container = &placed.container;
    let engines = &call.term.engines;
    let agent = &container.agent;
    let wants_socket = mounts::wants_engine_socket(&body["HostConfig"]);
    let socket = async {
        let path = if wants_socket { engines.socket_for(agent, &container.key.0).await? } else { String::new() };
        Ok::<_, Failure>(path)
    };
    let networks: Vec<_> = placed.networks.iter().map(|(_, network)| networks::ensure(call, network, agent)).collect();
    let volumes: Vec<_> = placed.volumes.iter().map(|volume| volumes::ensure(call, volume, agent)).collect();
    let (socket, reference, _, privileged_volumes, inherits_privileged) = tokio::try_join!(
        socket,
        images::ensure(call, image, agent),
        try_join_all(networks),
        try_join_all(volumes),
        privileged::is_inherited(call, placed)
    )?;
    let needs_privileged = call.is_privileged()
        && (inherits_privileged
            || privileged_volumes.contains(&true)
            || access::needs_privileged(access::create, &body));

    body["Image"] = reference.into();
    // A container inherits its image's labels, and an agent could take it for one of its own tasks.
    let inherited = image.details["Config"]["Labels"].as_object().into_iter().flatten();
    for (key, _) in inherited.filter(|(key, _)| key.starts_with(access::RESERVED_LABELS)) {
        body["Labels"][key] = "".into();
    }
    for (key, value) in &placed.labels {
        body["Labels"][key] = value.clone().into();
    }
    if needs_privileged {
        body["Labels"][labels::PRIVILEGED] = "true".into();
    }
    references::resolve(&mut body, placed)?;
    anonymous::label(call, agent, &mut body, &image.details["Config"]).await?;
    let host_config = &mut body["HostConfig"];
    let binds = host_config["Binds"].clone();
    mounts::resolve(host_config, &socket);
    copies::resolve(call, agent, host_config).await?;
    ports::bind(host_config, &container.ports);
    if let Some(resolver) =
        call.term.view().ready(agent).ok().and_then(|node| node.info.attributes.named(RESOLVER).next())
    {
        use_resolver(host_config, &resolver.to_string());
    }
    let has_floor = reserve_memory(host_config, container.amounts);

    let url = call.url(&["containers", "create"]);
    let mut notes = Vec::new();
    notes.extend(container.lacks_gpus().then(|| Value::from(UNKNOWN_GPUS)));
    notes.extend(ports::loopback_warning(&container.ports, call.caller.address()).map(Value::from));
    let created = loop {
        match success(engines.call(agent, Method::POST, &url, Some(&body)).await?) {
            Ok(created) => break created,
            Err(failure) => notes.push(directories::allow_new(call, container, &mut body, &binds, failure).await?),
        }
    };
    let is_about_floor = |warning: &Value| has_floor && text(warning).contains("memory soft limit");
    let warnings: Vec<&Value> =
        items(&created["Warnings"]).filter(|warning| !is_about_floor(warning)).chain(&notes).collect();
    Ok(json!({"Id": created["Id"], "Warnings": warnings}))
}

/// Makes a default claim the container's floor. It only becomes a limit with `--mem-limit claim`.
fn reserve_memory(host_config: &mut Value, claimed: Amounts) -> bool {
    let is_set = |field: &str| host_config[field].as_i64().is_some_and(|bytes| bytes > 0);
    let is_default = !is_set("Memory") && !is_set("MemoryReservation") && claimed.mem >= RESERVATION_MIB_MIN;
    if is_default {
        host_config["MemoryReservation"] = claimed.mem.saturating_mul(1 << 20).into();
    }
    is_default
}

pub(super) fn has_restart_policy(host_config: &Value) -> bool {
    !["", "no"].contains(&text(&host_config["RestartPolicy"]["Name"]))
}

/// The entrypoint and its arguments. An entrypoint of the client's replaces the image's command too.
fn command_line(body: &Value, image: &Value) -> String {
    let words = |value: &Value| -> Vec<String> {
        value.as_str().into_iter().chain(items(value).map(text)).map(str::to_owned).collect()
    };
    let parts = match (words(&body["Entrypoint"]), words(&body["Cmd"])) {
        (entrypoint, command) if !entrypoint.is_empty() => [entrypoint, command],
        (_, command) if !command.is_empty() => [words(&image["Entrypoint"]), command],
        _ => [words(&image["Entrypoint"]), words(&image["Cmd"])],
    };
    parts.concat().join(" ").trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_default_claim_becomes_a_floor() {
        let reserved = |mut host_config: Value| {
            reserve_memory(&mut host_config, Amounts { mem: 256, ..Amounts::default() });
            host_config
        };
        assert_eq!(reserved(Value::Null), json!({"MemoryReservation": 256 << 20}));
        assert_eq!(reserved(json!({"Memory": 1 << 30})), json!({"Memory": 1 << 30}));
    }

    #[test]
    fn the_command_is_merged_with_that_of_the_image() {
        let line = |body: Value| command_line(&body, &json!({"Entrypoint": ["init"], "Cmd": ["serve", "80"]}));
        let bodies = [json!({}), json!({"Cmd": "sh"}), json!({"Entrypoint": ["env"]})];
        assert_eq!(bodies.map(line), ["init serve 80", "init sh", "env"]);
    }
}
