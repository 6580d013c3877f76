//! Making, changing and removing apps.

use super::{Described, Named, Scale, Several};
use crate::services::{
    apply::volumes::VolumePlan,
    client::{Marathon, Request},
    fields::{self, Field, changes},
    refusal::{Problem, Refusal},
};
use anyhow::Result;
use marathon_lite_api::{
    WithJson,
    apps::SingleApp,
    explanations::BriefExplanation,
    plans::{ApplyPlan, ApplyRequest},
};
use reqwest::Method;
use serde_json::{Map, Value, json};
use std::process::ExitCode;

/// Checks an app with a dry run of `apply`. Marathon's own routes would ignore unknown fields.
async fn check(marathon: &Marathon, app: Value) -> Result<ApplyPlan, Refusal> {
    let request = Request::new(Method::PUT, "apply").with("dryRun", true).json(ApplyRequest::of_app(app));
    let within_app = |problem: Problem| Problem { path: problem.path.replacen("/apps(0)", "", 1), ..problem };
    marathon.fetch(request).await.map_err(|refusal| refusal.map_problems(within_app))
}

pub(super) async fn add(Described { change, id, fields }: Described) -> Result<ExitCode> {
    let mut app = changes(&Value::Null, &fields)?;
    app.insert("id".to_owned(), id.to_string().into());
    let marathon = change.wait.marathon.client()?;
    let planned = check(&marathon, app.clone().into()).await?;
    // The id may have belonged to somebody else's app.
    let volumes = VolumePlan::new(&planned.changes)?;
    if !volumes.is_empty()
        && let Some(note) = volumes.describe(&id.to_string(), crate::volume::apps::read(&marathon).await?.as_ref())
    {
        eprintln!("app {id}: {note}");
    }
    let request = Request::new(Method::POST, "apps").json(app);
    change.submit(request.about(&id), &[id.to_string()], &format!("app {id} has started")).await
}

pub(super) async fn update(Described { change, id, fields }: Described) -> Result<ExitCode> {
    let marathon = change.wait.marathon.client()?;
    let SingleApp { app: WithJson { value: present, json: mut app } } = marathon.get(format!("apps/{id}")).await?;
    refuse_unknown_resets(&marathon, &app, &fields).await?;
    let (changed, is_enough) = fields::update(&mut app, &fields)?;
    replace_cmd_or_args(&changed, &mut app);
    let planned = check(&marathon, app.clone()).await?;
    if let Some(user) = present.user.filter(|_| app["user"].is_null() && planned.changes.is_empty()) {
        return Err(crate::usage(format!("user: {id} would keep running as {user}; name the user instead of null")));
    }
    let request = if is_enough {
        Request::new(Method::PATCH, format!("apps/{id}")).json(changed)
    } else {
        Request::new(Method::PUT, "apply").json(ApplyRequest::of_app(app))
    };
    change.submit(request.about(&id), &[id.to_string()], &format!("app {id} is updated")).await
}

/// A reset is not sent, so the server cannot notice a mistake in its name.
async fn refuse_unknown_resets(marathon: &Marathon, app: &Value, fields: &[Field]) -> Result<()> {
    for probe in fields.iter().filter_map(|field| field.probe(app)) {
        let name = probe.name();
        let mut app = app.clone();
        fields::update(&mut app, &[probe])?;
        if let Err(Refusal::UnknownField(_)) = check(marathon, app).await {
            return Err(crate::usage(format!("{name}: there is no such field")));
        }
    }
    Ok(())
}

/// An app runs `cmd` or `args`: whichever is given alone takes the place of the other, as it does on the server.
fn replace_cmd_or_args(changed: &Map<String, Value>, app: &mut Value) {
    let is_given = |key: &str| changed.get(key).is_some_and(|value| !value.is_null());
    for (given, other) in [("cmd", "args"), ("args", "cmd")] {
        if is_given(given)
            && !is_given(other)
            && let Some(app) = app.as_object_mut()
        {
            app.remove(other);
        }
    }
}

pub(super) async fn scale(Scale { change, id, instances }: Scale) -> Result<ExitCode> {
    let request = Request::new(Method::PATCH, format!("apps/{id}")).json(json!({"instances": instances}));
    let count = if instances == 1 { "1 instance".to_owned() } else { format!("{instances} instances") };
    let has_failed = match change.wait.marathon.client()?.get::<BriefExplanation>(format!("explain/{id}")).await {
        Err(away @ Refusal::Unreachable { .. }) => return Err(away.into()),
        answer => answer.is_ok_and(|explanation| explanation.failed_release.is_some()),
    };
    if has_failed {
        eprintln!(
            "proffer: warning: the release of {id} has failed; `proffer app why {id}` names the version that runs"
        );
    }
    let running = if has_failed || instances == 0 { Vec::new() } else { vec![id.to_string()] };
    change.submit(request.about(&id), &running, &format!("app {id} has {count}")).await
}

pub(super) async fn restart(Named { change, id }: Named) -> Result<ExitCode> {
    let request = Request::new(Method::POST, format!("apps/{id}/restart"));
    change.submit(request.about(&id), &[id.to_string()], &format!("app {id} is restarted")).await
}

pub(super) async fn remove(Several { wait, ids }: Several) -> Result<ExitCode> {
    let marathon = wait.marathon.client()?;
    for id in &ids {
        // If one app does not exist, none is removed.
        marathon.require(format!("apps/{id}")).await?;
    }
    for id in ids {
        let request = Request::new(Method::DELETE, format!("apps/{id}"));
        let done = crate::volume::apps::removal_message(&marathon, "app", &id.to_string()).await?;
        let ended = wait.submit(request.about(&id), &[], &done).await?;
        if ended != ExitCode::SUCCESS {
            return Ok(ended);
        }
    }
    Ok(ExitCode::SUCCESS)
}
