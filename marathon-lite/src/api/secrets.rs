//! Secrets and configuration files, which Marathon does not have: `/v2/secrets`, `/v2/configs`, and their values.

use super::{
    Api, Term,
    request::{
        call::{Answered, Call, deployment_result, ok},
        errors::Failure,
    },
    unexpected,
};
use crate::{
    cipher,
    master::secrets::{ClusterSecrets, entry_of},
};
use access::{Forbidden, Identity, Permission};
use axum::{http::StatusCode, response::IntoResponse};
use base64::{Engine, prelude::BASE64_STANDARD};
use marathon_lite_api::{
    WithJson,
    secrets::{self as shown, StoredValue},
};
use marathon_lite_core::{
    app::PathId,
    scheduler::{Answer, Command, Edit, Force, SecretChange, View, deploys},
    secrets::{self, Content, Entry, Kind, Name},
};
use proffer_proto::v1::change_secret_request::Change;
use serde_json::Value;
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
        ("GET", []) => return ok(&visible(term, call, kind).await?),
        ("GET", path) => return show(term, call, &name_of(kind, path)?).await,
        ("PUT", path) => (path, None),
        ("POST", [path @ .., "rollback"]) => (path, Some(SecretChange::RollBack(wanted_version(call)?))),
        ("DELETE", path) => (path, Some(SecretChange::Remove)),
        _ => return Err(Failure::method("GET, PUT, DELETE")),
    };
    let name = name_of(kind, path)?;
    call.changeable(name.path.clone())?;
    let (change, at_master) = match change {
        Some(SecretChange::RollBack(to)) => (SecretChange::RollBack(to), Change::RollBack(to.unwrap_or(0))),
        Some(removal) => (removal, Change::RemoveByForce(call.is_forced())),
        None => value_in(call, &name).map(|value| (SecretChange::Set(seal(api, &name, &value)), Change::Set(value)))?,
    };
    if let Some(masters) = masters_for(term, &name) {
        Box::pin(masters.take_again(term, Some(&name))).await?;
    }
    let answer = match masters_for(term, &name) {
        Some(masters) if masters.change(&call.caller, &name, at_master).await? => match change {
            SecretChange::Remove => Answer::Done,
            _ => {
                call.ask(term, Command::Secret { name, change: SecretChange::Unused, force: Force::Never }, None)
                    .await?
            }
        },
        _ => Box::pin(change_here(term, call, &name, change)).await?,
    };
    match answer {
        Answer::Deployed { deployment, version, .. } => deployment_result(StatusCode::OK, &deployment, version),
        Answer::Done => Ok(StatusCode::NO_CONTENT.into_response()),
        _ => Err(unexpected()),
    }
}

/// The masters, unless this framework has the name.
fn masters_for<'a>(term: &'a Term, name: &Name) -> Option<&'a ClusterSecrets> {
    term.cluster_secrets.as_ref().filter(|_| term.view().secrets.entry(name).is_err())
}

async fn change_here(term: &Term, call: &Call, name: &Name, change: SecretChange) -> Result<Answer, Failure> {
    if change == SecretChange::Remove && !call.is_forced() {
        let mut views = term.views();
        let released = views.wait_for(|view| view.secrets.holds_on(name).next().is_none());
        let _ = tokio::time::timeout(HOLD_TIMEOUT, released).await.map(drop);
    }
    let answer = call.ask(term, Command::Secret { name: name.clone(), change, force: call.force() }, None).await?;
    if let Some(masters) = &term.cluster_secrets {
        let late = |why: Failure| {
            Failure::unavailable(format!("the change is made, but jobs don't see it yet: {}", why.message()))
        };
        masters.publish(term, name).await.map_err(late)?;
    }
    Ok(answer)
}

/// Takes the names from the masters that an edit mentions, as far as the caller may use them.
pub(super) async fn take_those_in(term: &Term, call: &Call, edit: &Edit) -> Result<(), Failure> {
    let is_rollback =
        matches!(edit, Edit::RollBack { .. }) || edit.body().is_some_and(|body| body["version"].is_string());
    if let Some(masters) = term.cluster_secrets.as_ref().filter(|_| is_rollback) {
        // Most rollbacks need no secret. The core refuses one that lacks its own.
        drop(masters.take_again(term, None).await);
    }
    let mut open = Vec::from_iter(edit.body());
    let mut names = BTreeSet::new();
    while let Some(value) = open.pop() {
        names.extend(value["source"].as_str().and_then(Name::in_source));
        let inner =
            value.as_array().into_iter().flatten().chain(value.as_object().into_iter().flat_map(|all| all.values()));
        open.extend(inner.filter(|value| value.is_array() || value.is_object()));
    }
    for name in names.iter().filter(|name| deploys(&call.caller, &name.path).is_ok()) {
        if let Some(masters) = masters_for(term, name) {
            masters.take(term, call.caller.identity(), name).await?;
            // The edit is refused for this one, and each further name would cost a call.
            if masters_for(term, name).is_some() {
                break;
            }
        }
    }
    Ok(())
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
pub(super) async fn value(api: &Api, term: &Term, call: &Call, kind: Kind) -> Answered {
    if call.method != "GET" {
        return Err(Failure::method("GET"));
    }
    let name = name_of(kind, &call.parts()[2..])?;
    call.caller.set_audit_object(&name.path);
    may_read_value(&call.caller, &name).map_err(|forbidden| call.refuse(forbidden))?;
    let view = term.view();
    let version = wanted_version(call)?;
    // The caller's permissions are checked above.
    let of_masters = match masters_for(term, &name) {
        Some(masters) => masters.read(&Identity::unchecked(), &name, version).await?,
        None => None,
    };
    let (version, value) = match of_masters {
        Some(read) => (read.version, read.value),
        None => {
            let (version, content) = view.secrets.content(&name, version).map_err(Failure::not_found)?;
            (version, crate::secrets::open(&api.cipher, &name, content)?)
        }
    };
    ok(&StoredValue { path: name.path.to_string(), version, base64: BASE64_STANDARD.encode(value) })
}

/// A service that can run tasks as root can read the secrets of all tasks anyway, and checks its own users. Any other
/// needs `deploy` for the path.
fn may_read_value(caller: &Identity, name: &Name) -> Result<(), Forbidden> {
    let runs_frameworks = caller.kind == access::Kind::Service && caller.permissions.include_a_framework();
    match name.kind {
        _ if caller.is_unchecked() || runs_frameworks && caller.may(&Permission::RunAs("root".to_owned())) => Ok(()),
        Kind::Secret if runs_frameworks => caller.require(&Permission::to_deploy(name.path.as_str())),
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

/// The value in the body. No refusal quotes it.
fn value_in(call: &Call, name: &Name) -> Result<Vec<u8>, Failure> {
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
    Ok(value)
}

fn seal(api: &Api, name: &Name, value: &[u8]) -> Content {
    Content(match name.kind {
        Kind::Config => value.into(),
        Kind::Secret => api.cipher.seal(&name.to_string(), value).into(),
    })
}

fn is_visible(caller: &Identity, path: &PathId) -> bool {
    caller.may(&Permission::View) || deploys(caller, path).is_ok()
}

/// The secrets or configuration files that the caller sees, without their values.
pub(crate) async fn visible(term: &Term, call: &Call, kind: Kind) -> Result<Vec<shown::Entry>, Failure> {
    let mut all = BTreeMap::new();
    if let Some(masters) = &term.cluster_secrets {
        let of_masters = masters.list(None).await?.into_iter().filter(|(name, _)| name.kind == kind);
        all.extend(of_masters.map(|(name, record)| (name, entry_of(&record))));
    }
    let view = term.view();
    let users = users(term, call);
    all.extend(view.secrets.list(kind).map(|(name, entry)| (name.clone(), entry.clone())));
    let shown = all.iter().filter(|(name, _)| is_visible(&call.caller, &name.path));
    Ok(shown.map(|(name, entry)| render(&view, name, entry, &users)).collect())
}

async fn show(term: &Term, call: &Call, name: &Name) -> Answered {
    // The batch framework checks and pins for its users.
    if !is_visible(&call.caller, &name.path) && may_read_value(&call.caller, name).is_err() {
        call.changeable(name.path.clone())?;
    }
    let of_masters = match masters_for(term, name) {
        Some(masters) => masters.list(Some(name)).await?.get(name).map(entry_of),
        None => None,
    };
    let view = term.view();
    let entry = of_masters.as_ref().map_or_else(|| view.secrets.entry(name), Ok).map_err(Failure::not_found)?;
    ok(&render(&view, name, entry, &users(term, call)))
}

/// Only those that the caller sees.
fn users(term: &Term, call: &Call) -> Users {
    let view = call.view(term);
    let mut users = Users::new();
    for one in secrets::uses(&view.root) {
        users.entry((one.name, one.version)).or_default().insert(one.user);
    }
    users
}

fn render(view: &View, name: &Name, entry: &Entry, users: &Users) -> shown::Entry {
    let versions = entry.versions.iter().rev().map(|(&number, version)| {
        let used_by = users.get(&(name.clone(), number)).into_iter().flatten().map(PathId::to_string);
        // The masters encrypt all that they keep.
        let here = view.secrets.content(name, Some(number)).ok();
        let is_encrypted =
            name.kind == Kind::Secret && here.is_none_or(|(_, content)| cipher::is_encrypted(&content.0));
        WithJson::new(shown::Version {
            version: number,
            created_at: version.created.to_string(),
            created_by: version.principal.clone(),
            encrypted: Some(is_encrypted),
            used_by: used_by.collect(),
        })
    });
    shown::Entry { path: name.path.to_string(), version: entry.current, versions: versions.collect() }
}
