//! Making, changing and removing apps.

use super::{Described, Named, Scale, Several};
use crate::services::{
    client::{Marathon, Request},
    fields::changes,
    refusal::Refusal,
};
use anyhow::Result;
use reqwest::Method;
use serde_json::{Map, Value, json};
use std::process::ExitCode;

/// Has the server look at an app as a whole: in single requests it passes over fields that it does not know, as Marathon does.
async fn check(marathon: &Marathon, app: Value) -> Result<(), Refusal> {
    let request = Request::new(Method::PUT, "apply").with("dryRun", true).json(json!({"apps": [app]}));
    match marathon.ask(request).await {
        Err(Refusal::Invalid(mut problems)) => {
            problems.iter_mut().for_each(|problem| problem.path = problem.path.replacen("/apps(0)", "", 1));
            Err(Refusal::Invalid(problems))
        }
        answer => answer.map(drop),
    }
}

pub(super) async fn add(Described { change, id, fields }: Described) -> Result<ExitCode> {
    let mut app = changes(&Value::Null, &fields)?;
    app.insert("id".to_owned(), id.to_string().into());
    check(&change.wait.marathon.client()?, app.clone().into()).await?;
    let request = Request::new(Method::POST, "apps").json(app.into());
    change.submit(request, &[id.to_string()], &format!("app {id} runs")).await
}

pub(super) async fn update(Described { change, id, fields }: Described) -> Result<ExitCode> {
    let marathon = change.wait.marathon.client()?;
    let mut app = marathon.get(format!("apps/{id}")).await?["app"].take();
    let changed = changes(&app, &fields)?;
    changed.iter().for_each(|(key, value)| app[key] = value.clone());
    replace_cmd_or_args(&changed, &mut app);
    check(&marathon, app.clone()).await?;
    // In a change of single fields null means that one stays as it is; it gets its default if the whole app is sent without.
    let request = if changed.values().any(Value::is_null) {
        Request::new(Method::PUT, "apply").json(json!({"apps": [app]}))
    } else {
        Request::new(Method::PATCH, format!("apps/{id}")).json(changed.into())
    };
    change.submit(request, &[id.to_string()], &format!("app {id} is updated")).await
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
    change.submit(request, &[id.to_string()], &format!("app {id} has {count}")).await
}

pub(super) async fn restart(Named { change, id }: Named) -> Result<ExitCode> {
    let request = Request::new(Method::POST, format!("apps/{id}/restart"));
    change.submit(request, &[id.to_string()], &format!("app {id} is restarted")).await
}

pub(super) async fn remove(Several { wait, ids }: Several) -> Result<ExitCode> {
    let marathon = wait.marathon.client()?;
    for id in &ids {
        // One that is not there keeps the others.
        marathon.get(format!("apps/{id}")).await?;
    }
    for id in ids {
        let request = Request::new(Method::DELETE, format!("apps/{id}"));
        let ended = wait.submit(request, &[], &format!("app {id} is removed")).await?;
        if ended != ExitCode::SUCCESS {
            return Ok(ended);
        }
    }
    Ok(ExitCode::SUCCESS)
}
