//! Secrets and configuration files, which Marathon does not have: `/v2/secrets`, `/v2/configs`, and their values.

use super::{
    Api, Term,
    request::{
        call::{Answered, Call, deployment_result, ok},
        errors::Failure,
    },
    unexpected,
};
use crate::cipher;
use access::{Forbidden, Identity, Permission};
use axum::{http::StatusCode, response::IntoResponse};
use base64::{Engine, prelude::BASE64_STANDARD};
use marathon_lite_core::{
    app::PathId,
    scheduler::{Answer, Command, SecretChange, View, deploys},
    secrets::{self, Content, Entry, Kind, Name},
};
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// A removal waits this long for the report about a job that has just ended.
const HOLD_TIMEOUT: Duration = Duration::from_secs(2);

/// The longest name of a framework that holds secrets.
const FRAMEWORK_BYTES_MAX: usize = 255;

/// The apps and pods that use each version of a name.
type Users = BTreeMap<(Name, u32), BTreeSet<PathId>>;

/// Answers `/v2/secrets` and `/v2/configs`. No answer has a value.
pub(super) async fn answer(api: &Api, term: &Term, call: &Call, kind: Kind) -> Answered {
    let parts = call.parts();
    let (path, change) = match (call.method.as_str(), &parts[2..]) {
        ("GET", []) => return list(term, call, kind),
        ("GET", path) => return show(term, call, &name_of(kind, path)?),
        ("PUT", path) => (path, None),
        ("POST", [path @ .., "rollback"]) => (path, Some(SecretChange::RollBack(wanted_version(call)?))),
        ("DELETE", path) => (path, Some(SecretChange::Remove)),
        _ => return Err(Failure::method("GET, PUT, DELETE")),
    };
    let name = name_of(kind, path)?;
    call.changeable(name.path.clone())?;
    let change = match change {
        Some(change) => change,
        None => SecretChange::Set(content(api, call, &name)?),
    };
    if change == SecretChange::Remove && !call.force() {
        let mut views = term.views();
        let released = views.wait_for(|view| view.secrets.holds_on(&name).next().is_none());
        let _ = tokio::time::timeout(HOLD_TIMEOUT, released).await;
    }
    match call.ask(term, Command::Secret { name, change, force: call.force() }, None).await? {
        Answer::Deployed { deployment, version, .. } => deployment_result(StatusCode::OK, &deployment, version),
        Answer::Done => Ok(StatusCode::NO_CONTENT.into_response()),
        _ => Err(unexpected()),
    }
}

/// Answers `PUT /v2/secret-holds`.
pub(super) async fn hold(term: &Term, call: &Call) -> Answered {
    if call.method != "PUT" {
        return Err(Failure::method("PUT"));
    }
    let body = call.json()?;
    let framework = body["framework"].as_str().filter(|name| (1..=FRAMEWORK_BYTES_MAX).contains(&name.len()));
    let framework = framework.ok_or_else(|| Failure::invalid("/framework", "must be a framework's name"))?.to_owned();
    let holds = serde_json::from_value(body["holds"].clone());
    let holds = holds.map_err(|_| Failure::invalid("/holds", "must have a job's number for each source"))?;
    call.ask(term, Command::HoldSecrets { framework, holds }, None).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// Answers `/v2/secret-values` and `/v2/config-values`.
pub(super) fn value(api: &Api, term: &Term, call: &Call, kind: Kind) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET"));
    }
    let name = name_of(kind, &call.parts()[2..])?;
    call.caller.set_audit_object(&name.path);
    may_read_value(&call.caller, &name).map_err(|forbidden| call.refuse(forbidden))?;
    let view = term.view();
    let (version, content) = view.secrets.content(&name, wanted_version(call)?).map_err(Failure::not_found)?;
    let value = match kind {
        Kind::Config => content.0.to_vec(),
        Kind::Secret => api
            .cipher
            .open(&name.to_string(), &content.0)
            .map_err(|why| Failure::unavailable(format!("cannot read {}: {why}", name.in_words())))?,
    };
    ok(&json!({"path": name.path.as_str(), "version": version, "base64": BASE64_STANDARD.encode(value)}))
}

/// Services that run frameworks have the key anyway, and check their own users.
fn may_read_value(caller: &Identity, name: &Name) -> Result<(), Forbidden> {
    let runs_frameworks = caller.kind == access::Kind::Service && caller.permissions.include_a_framework();
    match name.kind {
        _ if runs_frameworks || caller.is_unchecked() => Ok(()),
        Kind::Config if caller.may(&Permission::Operate) => Ok(()),
        Kind::Config => deploys(caller, &name.path),
        Kind::Secret => Err(Forbidden("only tasks and the cluster's own frameworks get the value of a secret".into())),
    }
}

fn name_of(kind: Kind, path: &[&str]) -> Result<Name, Failure> {
    Name::new(kind, &path.join("/")).map_err(|why| Failure::argument(why.to_string()))
}

fn wanted_version(call: &Call) -> Result<Option<u32>, Failure> {
    let wrong = |text| Failure::argument(format!("the version must be a number, but is '{text}'"));
    call.query.first("version").map(|text| text.parse().map_err(|_| wrong(text))).transpose()
}

/// The value in the body, as it is stored. No refusal quotes it.
fn content(api: &Api, call: &Call, name: &Name) -> Result<Content, Failure> {
    let body = call.json()?;
    let value = match (&body["value"], &body["base64"]) {
        (Value::String(text), Value::Null) => text.as_bytes().to_vec(),
        (Value::Null, Value::String(text)) => {
            BASE64_STANDARD.decode(text).map_err(|_| Failure::invalid("/base64", "must be Base64 with padding"))?
        }
        _ => return Err(Failure::invalid("/value", "give either 'value' or 'base64', as a string")),
    };
    if value.len() > name.kind.bytes_max() {
        let limit = name.kind.bytes_max() / 1024;
        return Err(Failure::argument(format!("{} is larger than the limit of {limit} KiB", name.in_words())));
    }
    Ok(Content(match name.kind {
        Kind::Config => value.into(),
        Kind::Secret => api.cipher.seal(&name.to_string(), &value).into(),
    }))
}

fn is_visible(caller: &Identity, path: &PathId) -> bool {
    caller.may(&Permission::View) || deploys(caller, path).is_ok()
}

fn list(term: &Term, call: &Call, kind: Kind) -> Answered {
    let (view, users) = (term.view(), users(term, call));
    let visible = view.secrets.list(kind).filter(|(name, _)| is_visible(&call.caller, &name.path));
    ok(&visible.map(|(name, entry)| render(&view, name, entry, &users)).collect::<Vec<_>>())
}

fn show(term: &Term, call: &Call, name: &Name) -> Answered {
    // The batch framework checks and pins for its users.
    if !is_visible(&call.caller, &name.path) && may_read_value(&call.caller, name).is_err() {
        call.changeable(name.path.clone())?;
    }
    let view = term.view();
    ok(&render(&view, name, view.secrets.entry(name).map_err(Failure::not_found)?, &users(term, call)))
}

/// Only those that the caller sees.
fn users(term: &Term, call: &Call) -> Users {
    let (view, mut users) = (call.view(term), Users::new());
    for one in secrets::uses(&view.root) {
        users.entry((one.name, one.version)).or_default().insert(one.user);
    }
    users
}

fn render(view: &View, name: &Name, entry: &Entry, users: &Users) -> Value {
    let versions = entry.versions.iter().rev().map(|(&number, version)| {
        let used_by = users.get(&(name.clone(), number)).into_iter().flatten().map(PathId::as_str);
        let is_encrypted = name.kind == Kind::Secret
            && view.secrets.content(name, Some(number)).is_ok_and(|(_, content)| cipher::is_encrypted(&content.0));
        json!({
            "version": number,
            "createdAt": version.created.to_string(),
            "createdBy": version.principal,
            "encrypted": is_encrypted,
            "usedBy": used_by.collect::<Vec<_>>(),
        })
    });
    json!({"path": name.path.as_str(), "version": entry.current, "versions": versions.collect::<Vec<_>>()})
}
