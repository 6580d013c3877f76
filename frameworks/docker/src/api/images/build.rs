//! Builds. They prefer one agent, which has the cache.

use super::{
    BUILT_BY,
    archive::{self, Unseen},
    build_claim::BuildClaim,
    copy::copy,
    dockerfile::{self, Platform},
    find,
    names::Name,
    namespace, pass, tags, upload,
};
use crate::api::{Call, Failure};
use axum::{extract::Request, response::Response};
use docker_front_core::{Conditions, access};
use proto_types::AgentId;
use serde::de::DeserializeOwned;
use serde_json::json;
use std::{cell::Cell, collections::BTreeMap, io, path::PathBuf};
use tokio::{runtime::Handle, sync::oneshot};

pub(super) fn needs_classic_builder() -> Failure {
    Failure::forbidden("BuildKit needs the permission privileged; set DOCKER_BUILDKIT=0 to use the classic builder")
}

/// Serves `/grpc` and `/session`. The front cannot check these streams, which can set any tag and use the host's network.
pub(crate) async fn buildkit(mut call: Call, request: Request) -> Result<Response, Failure> {
    if !call.is_privileged() {
        return Err(needs_classic_builder());
    }
    let claim = BuildClaim::for_buildkit(&mut call).await?;
    let agent = claim.agent().clone();
    if call.action != "session" {
        tags::update_engine(&call, &agent).await?;
    }
    if call.action == "build" {
        return Ok(claim.until_end_of(pass(&call, &agent, request, &["build"]).await?));
    }
    let (sender, ended) = oneshot::channel();
    let response = call.term.engines.pass_watched(&agent, call.retarget(request, &[call.action]), sender).await?;
    tokio::spawn(call.term.over().run_until_cancelled_owned(async move {
        let _ = ended.await;
        drop(claim);
        // If this fails, the next lookup of a tag finds its change.
        let _ = tags::update_engine(&call, &agent).await;
    }));
    Ok(response)
}

pub(crate) async fn build(mut call: Call, request: Request) -> Result<Response, Failure> {
    if call.param("version") == Some("2") {
        return buildkit(Call { action: "build", ..call }, request).await;
    }
    access::build(&call.caller, &call.query)?;
    let mut arguments: BTreeMap<String, Option<String>> = json_parameter(&call, "buildargs")?;
    let constraints: Vec<String> = (arguments.extract_if(.., |name, _| name.starts_with("constraint:")))
        .map(|(name, value)| format!("{name}={}", value.unwrap_or_default()))
        .collect();
    let conditions = Conditions::parse(constraints.iter().map(String::as_str))?;
    call.set_param("buildargs", Some(json!(arguments).to_string()));
    keep_apart(&mut call)?;
    let claim = BuildClaim::place(&mut call, conditions).await?;
    let agent = claim.agent().clone();
    if call.param("remote").is_some() {
        tags::update_engine(&call, &agent).await?;
        return Ok(claim.until_end_of(pass(&call, &agent, request, &["build"]).await?));
    }
    let file = PathBuf::from(call.param("dockerfile").unwrap_or("Dockerfile"));
    let (platform, unseen) = if call.is_privileged() {
        (Platform::Unchecked, Unseen::Passes)
    } else {
        // As a parameter, the platform would also apply to the images that a base's ONBUILD names.
        let platform = call.param("platform").map(str::to_owned);
        call.set_param("platform", None);
        (Platform::Checked(platform), Unseen::IsRefused)
    };
    let arguments = arguments.into_iter().filter_map(|(name, value)| Some((name, value?))).collect();
    let lookup = call.clone();
    let target = agent.clone();
    let runtime = Handle::current();
    let change = move |text: &str| {
        let failed = Cell::new(None);
        let text = dockerfile::with_private_names(text, &arguments, &platform, |name| {
            runtime.block_on(provide_base(&lookup, name, &target)).map_err(|failure| failed.set(Some(failure))).ok()?
        });
        let text = text.map_err(|unclear| Failure::forbidden(unclear.to_string()));
        failed.take().map_or(text, Err).map_err(io::Error::other)
    };
    let copy = move |input: &mut dyn io::Read, output: &mut dyn io::Write| {
        archive::change_file(input, output, &file, unseen, change)
    };
    Ok(claim.until_end_of(upload(&call, &agent, request, &["build"], copy).await?))
}

/// Gives the agent the current image of this name. Returns what the Dockerfile must call it instead.
async fn provide_base(call: &Call, name: &str, agent: &AgentId) -> Result<Option<String>, Failure> {
    match find::find(call, name).await {
        Ok(image) => {
            let unchanged = if image.tag.is_some() { name } else { image.id.as_str() };
            let there = copy(call, &image, agent).await?;
            Ok(Some(protected_id(call, &there, agent).unwrap_or(there)).filter(|there| there != unchanged))
        }
        Err(failure) if failure.status.is_server_error() => Err(failure),
        // The engine pulls or reports a missing image, unless it has an outdated one.
        Err(_) if super::is_visible(call, name) && tags::record(call, name).is_some() => {
            tags::update(call, agent, name).await.map(|()| None)
        }
        Err(_) => Ok(None),
    }
}

/// The agent's id of a shared image that the caller may not replace. By its name, the builder would pull over it when
/// the build asks for another platform.
fn protected_id(call: &Call, name: &str, agent: &AgentId) -> Option<String> {
    let tag = tags::record(call, name).filter(|_| !call.is_privileged() && !super::names::is_private(name))?;
    let image = tag.image.as_ref().filter(|image| !image.is_in_registry)?;
    Some(tag.id_at(agent).unwrap_or(&image.id).to_owned())
}

/// Gives the build of a caller without `privileged` private tags, and a private cache.
fn keep_apart(call: &mut Call) -> Result<(), Failure> {
    let Some(namespace) = namespace(call) else { return Ok(()) };
    // If any source is named, the builder only reuses the steps of the sources. Otherwise it would reuse a step of
    // another user, who may have given it a different result.
    let mut sources = vec![format!("{}none", namespace.prefix())];
    for source in json_parameter::<Vec<String>>(call, "cachefrom")? {
        sources.extend(super::engine_names(call, &source));
    }
    for (_, tag) in call.query.iter_mut().filter(|(name, tag)| name == "t" && !tag.is_empty()) {
        *tag = namespace.stored(&Name::from_parameters(tag, "")?).tagged();
        sources.push(tag.clone());
    }
    let mut labels: BTreeMap<String, String> = json_parameter(call, "labels")?;
    labels.insert(BUILT_BY.to_owned(), call.owner().to_string());
    call.set_param("labels", Some(json!(labels).to_string()));
    call.set_param("cachefrom", Some(json!(sources).to_string()));
    Ok(())
}

fn json_parameter<T: DeserializeOwned + Default>(call: &Call, name: &str) -> Result<T, Failure> {
    let value = serde_json::from_str::<Option<T>>(call.param(name).unwrap_or("null"));
    Ok(value.map_err(|error| Failure::invalid(format!("{name}: {error}")))?.unwrap_or_default())
}
