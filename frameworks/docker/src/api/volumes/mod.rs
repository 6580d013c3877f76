//! Named volumes. A volume is only a record until its first container, and stays on that container's agent.

mod anonymous;
pub(super) mod caches;
pub(crate) mod remove;

use super::{
    Call, Failure,
    records::{self, Listed, object, success, text},
};
use axum::{
    Json,
    extract::Request,
    http::{Method, StatusCode},
    response::{IntoResponse, Response},
};
use docker_front_api::{copies, labels};
use docker_front_core::{Answer, Command, Conditions, Volume, access};
use proto_types::AgentId;
use serde_json::{Value, json};
use std::sync::Arc;

/// The file systems of the driver `local` that show the same data on all machines.
const SHARED_TYPES: [&str; 5] = ["nfs", "nfs4", "cifs", "ceph", "glusterfs"];

const PRUNE_FILTERS: [&str; 3] = ["label", "label!", "all"];

/// Creates the caller's volume at an agent's engine, unless it is there. Returns whether it needs `privileged`.
pub(crate) async fn ensure(call: &Call, volume: &Volume, agent: &AgentId) -> Result<bool, Failure> {
    let needs_privileged = access::needs_privileged(access::volume, &volume.body);
    if needs_privileged {
        call.check_privileged_object("volume", &volume.name)?;
    }
    // An engine answers with the existing volume, if it has one of that name.
    let mut body = records::labelled(call, &volume.name, &volume.body);
    if copies::kind_of(&volume.name).is_some() {
        body["Labels"][labels::COPY_ID] = hex::encode(proffer_client::secrets::random::<16>()).into();
    }
    let reply = call.term.engines.call(agent, Method::POST, "/volumes/create", Some(&body)).await?;
    let details = success(reply).map_err(records::never_not_found)?;
    if may_use(call, &details) {
        return Ok(needs_privileged || !records::is_own(call, &details));
    }
    Err(records::name_is_taken(call, "volume", &volume.name, agent))
}

fn may_use(call: &Call, details: &Value) -> bool {
    call.is_privileged() || records::is_own(call, details)
}

/// Whether the volume that this body creates has the same data on all machines.
pub(crate) fn is_shared(body: &Value) -> bool {
    text(&body["DriverOpts"], "type").is_some_and(|kind| SHARED_TYPES.contains(&kind))
}

/// Records a volume with the checked body of its creation, unless the caller has one of that name.
pub(crate) async fn find_or_create(call: &Call, name: &str, body: Value) -> Result<Arc<Volume>, Failure> {
    let owner = call.owner().to_string();
    let name = name.to_owned();
    match call.term.ask(Command::CreateVolume { owner, name, is_shared: is_shared(&body), body }).await? {
        Answer::Volume(volume) => Ok(volume),
        _ => Err(Failure::internal("the volume was not recorded")),
    }
}

pub(crate) async fn create(call: Call, request: Request) -> Result<Response, Failure> {
    let body = access::volume(&call.caller, &super::body(request).await?)?;
    let name = text(&body, "Name").unwrap_or_default().to_owned();
    let is_new = call.term.view().volume(call.owner().as_str(), &name).is_err();
    if is_new && !records::has_known_driver(&call, "Volume", &body) {
        check_driver(&call, &body).await?;
    }
    let volume = find_or_create(&call, &name, body).await?;
    if let Some(agent) = volume.agent.as_ref().filter(|_| is_new)
        && let Err(failure) = ensure(&call, &volume, agent).await
    {
        if call.term.view().volume_user(&volume.name).is_none() {
            call.term.ask(Command::RemoveVolume(volume.name.clone())).await?;
        }
        return Err(failure);
    }
    Ok((StatusCode::CREATED, Json(describe(&call, &volume))).into_response())
}

/// Engines only list some plugins after their first use, so one is asked for a volume, which is removed at once.
async fn check_driver(call: &Call, body: &Value) -> Result<(), Failure> {
    let engines = &call.term.engines;
    let agent = call.term.view().build_agent(&Conditions::default())?.id.clone();
    let trial = records::labelled(call, "", body);
    let created = success(engines.call(&agent, Method::POST, "/volumes/create", Some(&trial)).await?)?;
    let path = call.path(&["volumes", text(&created, "Name").unwrap_or_default()]);
    success(engines.call(&agent, Method::DELETE, &path, None).await?).map(drop)
}

pub(crate) async fn list(call: Call, _: Request) -> Result<Response, Failure> {
    let (anonymous, warnings) = anonymous::all(&call).await;
    let all = listed(&call).into_iter().chain(anonymous).collect();
    let volumes = records::filter(&call, &["name", "label", "driver", "dangling"], all)?;
    let warnings = Some(warnings).filter(|warnings| !warnings.is_empty());
    Ok(Json(json!({"Volumes": volumes, "Warnings": warnings})).into_response())
}

/// The caller's volumes for `docker system df`. Only the sizes of copies are known.
pub(crate) async fn usage(call: &Call) -> Vec<Value> {
    let view = call.term.view();
    let mut all = Vec::new();
    for volume in view.volumes_of(call.owner().as_str()) {
        let size = caches::size(&call.term, volume).await.map_or_else(|| json!(-1), Value::from);
        let mut details = describe(call, volume);
        details["UsageData"] = json!({"Size": size, "RefCount": u8::from(view.volume_user(&volume.name).is_some())});
        all.push(details);
    }
    all
}

pub(crate) async fn inspect(call: Call, _: Request) -> Result<Response, Failure> {
    // `docker inspect` tries each kind of object, and stops at any error but 404.
    if let Ok(Some((_, details))) = anonymous::find(&call).await {
        return Ok(Json(details).into_response());
    }
    let volume = call.term.view().volume(call.owner().as_str(), &call.name)?.clone();
    let mut shown = describe(&call, &volume);
    if let Some(agent) = &volume.agent
        && let Ok(Some(details)) = records::inspect(&call, agent, &call.path(&["volumes", &volume.name])).await
        && may_use(&call, &details)
    {
        shown["Mountpoint"] = details["Mountpoint"].clone();
    }
    Ok(Json(shown).into_response())
}

fn listed(call: &Call) -> Vec<Listed> {
    let view = call.term.view();
    (view.volumes_of(call.owner().as_str()))
        .map(|volume| Listed {
            details: describe(call, volume),
            // Scripts remove what is listed as dangling.
            is_used: view.volume_user(&volume.name).is_some() || volume.is_writable_copy(),
            is_builtin: false,
        })
        .collect()
}

fn describe(call: &Call, volume: &Volume) -> Value {
    json!({
        "Name": volume.name,
        "Driver": text(&volume.body, "Driver").unwrap_or("local"),
        "Mountpoint": "",
        "CreatedAt": records::time(volume.created_ms),
        "Labels": records::shown_labels(call, &volume.body, volume.agent.as_ref()),
        "Options": object(&volume.body["DriverOpts"]),
        "Scope": "local",
    })
}
