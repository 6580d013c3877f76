//! The endpoints that describe the pool as one engine.

mod events;
mod visible;

pub(super) use events::events;

use super::{Call, Failure, containers, images, records::object, volumes};
use axum::{
    Json,
    extract::Request,
    response::{IntoResponse, Response},
};
use docker_front_api::copies;
use docker_front_core::{Conditions, ContainerState, Node, View};
use proto_types::release::VERSION;
use serde_json::{Value, json};
use std::collections::BTreeMap;

pub(super) async fn ping(call: Call, _: Request) -> Result<Response, Failure> {
    let view = call.term.view();
    let version = [("api-version", shown_version(view.api_version().ok_or_else(|| view.no_engine())?))];
    let headers = [
        ("ostype", "linux"),
        ("docker-experimental", "false"),
        // The front cannot check what BuildKit is asked to do.
        ("builder-version", if call.is_privileged() { "2" } else { "1" }),
        (copies::PRIVILEGED_HEADER, if call.is_privileged() { "true" } else { "false" }),
        ("swarm", "inactive"),
        ("cache-control", "no-cache, no-store, must-revalidate"),
    ];
    Ok((version, headers, "OK").into_response())
}

pub(super) async fn version(call: Call, _: Request) -> Result<Response, Failure> {
    let view = call.term.view();
    let mut version = object(&oldest_engine(&view)?.engine.version);
    if let Some(own) = view.api_version() {
        version["ApiVersion"] = shown_version(own).into();
    }
    if let Some(components) = version["Components"].as_array_mut() {
        components.push(json!({"Name": "Proffer", "Version": VERSION}));
    }
    Ok(Json(version).into_response())
}

fn shown_version((major, minor): (u32, u32)) -> String {
    format!("{major}.{minor}")
}

pub(super) async fn info(call: Call, _: Request) -> Result<Response, Failure> {
    let view = call.term.view();
    let mut info = object(&oldest_engine(&view)?.engine.info);
    let states: Vec<ContainerState> = view.containers_of(call.owner().as_str()).map(|one| one.state).collect();
    let count = |wanted: &[ContainerState]| states.iter().filter(|state| wanted.contains(state)).count();
    let running = count(&[ContainerState::Running, ContainerState::Restarting]);
    let paused = count(&[ContainerState::Paused]);
    // Agents may share an engine. Its id alone is not enough, because cloned machines have the same.
    let identity = |info: &Value| ["ID", "Name", "DockerRootDir"].map(|key| info[key].to_string());
    let engines: BTreeMap<_, _> = view.engines().map(|node| (identity(&node.engine.info), &node.engine.info)).collect();
    let sum = |key: &str| engines.values().filter_map(|info| info[key].as_u64()).sum::<u64>();
    let mut agents: Vec<[String; 2]> =
        view.nodes.values().map(|node| [node.hostname.clone(), describe(node)]).collect();
    agents.sort();
    let expected = view.nodes.values().filter(|node| !view.gone.contains(&node.id));
    let of_pool = [
        ("ID", json!(view.pool())),
        ("Name", json!(call.term.name)),
        ("Containers", json!(states.len())),
        ("ContainersRunning", json!(running)),
        ("ContainersPaused", json!(paused)),
        ("ContainersStopped", json!(states.len() - running - paused)),
        ("Images", json!(images::count(&call).await?)),
        ("NCPU", json!(sum("NCPU"))),
        ("MemTotal", json!(sum("MemTotal"))),
        ("DriverStatus", json!(agents)),
        ("SystemTime", json!(proffer_client::datetime::show(proffer_client::datetime::now()))),
        ("Swarm", json!({"NodeID": "", "NodeAddr": "", "LocalNodeState": "inactive", "ControlAvailable": false})),
        ("Warnings", expected.filter_map(|node| node.why_unavailable()).map(|why| format!("WARNING: {why}")).collect()),
    ];
    for (key, value) in of_pool {
        info[key] = value;
    }
    Ok(Json(info).into_response())
}

pub(super) async fn disk_usage(call: Call, _: Request) -> Result<Response, Failure> {
    let query = ["all", "size"].map(|name| (name.to_owned(), "1".to_owned())).to_vec();
    let with_sizes = Call { query, ..call.clone() };
    let (containers, images) = tokio::try_join!(containers::listed(&with_sizes), images::usage(&call))?;
    Ok(Json(usage(&images, &containers, &volumes::usage(&call).await)).into_response())
}

/// From version 1.52 of the API, clients only read the fields that end in `Usage`.
fn usage(images: &[Value], containers: &[Value], volumes: &[Value]) -> Value {
    let bytes =
        |items: &[Value], field: &str| items.iter().filter_map(|item| item.pointer(field)?.as_u64()).sum::<u64>();
    let summary = |items: &[Value], size: &str, is_active: &dyn Fn(&Value) -> bool| {
        let unused: Vec<Value> = items.iter().filter(|item| !is_active(item)).cloned().collect();
        json!({
            "TotalCount": items.len(), "ActiveCount": items.len() - unused.len(),
            "TotalSize": bytes(items, size), "Reclaimable": bytes(&unused, size), "Items": items,
        })
    };
    let runs = |one: &Value| ["running", "paused", "restarting"].iter().any(|state| one["State"] == *state);
    json!({
        "LayersSize": bytes(images, "/Size"), "Images": images, "Containers": containers, "Volumes": volumes,
        "BuildCache": [],
        "ImageUsage": summary(images, "/Size", &|image| containers.iter().any(|container| container["ImageID"] == image["Id"])),
        "ContainerUsage": summary(containers, "/SizeRw", &runs),
        "VolumeUsage": summary(volumes, "/UsageData/Size", &|volume| volume["UsageData"]["RefCount"] != 0),
    })
}

/// Checks a login at a registry. The client stores it, and sends it with each pull.
pub(super) async fn auth(call: Call, request: Request) -> Result<Response, Failure> {
    let agent = call.term.view().build_agent(&Conditions::default())?.id.clone();
    Ok(call.term.engines.pass(&agent, call.retarget(request, &["auth"])).await?)
}

/// The agent whose engine decides the pool's version of the API.
fn oldest_engine(view: &View) -> Result<&Node, Failure> {
    match view.engines().min_by_key(|node| node.engine.api_version()) {
        Some(node) => Ok(node),
        None => Err(view.no_engine().into()),
    }
}

fn describe(node: &Node) -> String {
    let version = node.engine.version["Version"].as_str().unwrap_or_default();
    node.why_unavailable().unwrap_or_else(|| {
        format!("ready, Docker {version}, {}", proto_types::wording::count(node.claims as u64, "claim"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disk_usage_has_the_fields_of_old_and_new_clients() {
        let images = [json!({"Id": "a", "Size": 1}), json!({"Id": "b", "Size": 2})];
        let usage = usage(&images, &[json!({"ImageID": "a", "State": "exited", "SizeRw": 4})], &[]);
        let expected = json!({"TotalCount": 2, "ActiveCount": 1, "TotalSize": 3, "Reclaimable": 2, "Items": images});
        assert_eq!((&usage["LayersSize"], &usage["ImageUsage"]), (&json!(3), &expected));
        assert_eq!(usage["ContainerUsage"]["Reclaimable"], 4);
    }
}
