//! `proffer group`: apps that belong together.

use super::{
    client::{MarathonOption, Request},
    deployment::wait::ChangeOptions,
    ids::{GroupId, Id},
    lists::{self, ListOptions},
    versions::{self, Kind},
};
use crate::{
    output::{Listed, Output},
    services::{app, apply::documents},
    usage,
};
use anyhow::Result;
use clap::{Args, Subcommand};
use marathon_lite_api::{WithJson, groups::Group};
use reqwest::Method;
use serde_json::{Value, json};
use std::{path::PathBuf, process::ExitCode};

/// What `group` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the groups.
    List(ListOptions),
    /// Show the apps in a group and its subgroups.
    Show(Show),
    /// Create a group, empty or from a file.
    Add(Described),
    /// Make a group match a file, or choose the Unix user of its apps. Apps that are not in the file are removed.
    Update(Update),
    /// Scale all apps of a group by a factor.
    Scale(Scale),
    /// Remove a group with everything in it.
    #[command(visible_alias = "remove")]
    Rm(Named),
    /// List a group's versions and their changes.
    Versions(versions::Options),
    /// Roll back to an earlier version.
    Rollback(versions::Rollback),
}

/// A group that is looked at.
#[derive(Debug, Args)]
struct Show {
    #[command(flatten)]
    marathon: MarathonOption,
    /// Print the whole group as JSON.
    #[arg(long)]
    json: bool,
    /// The group. / is the root group, which contains everything.
    #[arg(value_name = "GROUP")]
    id: GroupId,
}

/// A group and what is to be of it.
#[derive(Debug, Args)]
struct Described {
    #[command(flatten)]
    change: ChangeOptions,
    /// File with the group as JSON or YAML. - reads standard input.
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// The group, such as /shop.
    #[arg(value_name = "GROUP")]
    id: Id,
}

#[derive(Debug, Args)]
struct Update {
    #[command(flatten)]
    described: Described,
    /// Run the group's apps as this account of the agents, and restart them. user= returns to the group's own id.
    #[arg(value_name = "user=NAME", conflicts_with = "file")]
    user: Option<String>,
}

/// What `group scale` takes.
#[derive(Debug, Args)]
struct Scale {
    #[command(flatten)]
    change: ChangeOptions,
    /// The group.
    #[arg(value_name = "GROUP")]
    id: Id,
    /// Scaling factor. 2 doubles the instances of each app.
    factor: f64,
}

/// A group that is changed.
#[derive(Debug, Args)]
struct Named {
    #[command(flatten)]
    change: ChangeOptions,
    /// The group.
    #[arg(value_name = "GROUP")]
    id: Id,
}

impl Listed for WithJson<Group> {
    const COLUMNS: &'static [&'static str] = &["group", "#apps", "#pods", "#instances", "changed", "waits for"];

    fn cells(&self) -> Vec<String> {
        let group = &self.value;
        let running: u64 = group.apps.iter().map(|app| app.tasks_running).sum();
        let wanted: u64 = group.apps.iter().map(|app| app.instances).sum();
        vec![
            group.id.clone(),
            group.apps.len().to_string(),
            group.pods.len().to_string(),
            format!("{running}/{wanted}"),
            app::since(&group.version),
            if group.dependencies.is_empty() { "-".to_owned() } else { group.dependencies.join(",") },
        ]
    }

    fn json(&self) -> Value {
        self.json.clone()
    }
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::List(options) => list(options).await,
        Action::Show(options) => show(options).await,
        Action::Add(Described { change, file, id }) => {
            let mut group = described(file)?;
            group["id"] = id.to_string().into();
            change
                .submit(
                    Request::new(Method::POST, "groups").with("allowedValues", true).json(group),
                    &[],
                    &format!("group {id} is created"),
                )
                .await
        }
        Action::Update(Update { described: Described { change, id, .. }, user: Some(field) }) => {
            let user =
                field.strip_prefix("user=").ok_or_else(|| usage("write user=NAME, or give a file with --file"))?;
            Box::pin(super::users::set_group_user(&change.wait, &id, user)).await
        }
        Action::Update(Update { described: Described { change, file, id }, user: None }) => {
            let file = file.ok_or_else(|| usage("--file: give the file that defines the group"))?;
            let group = with_id(described(Some(file))?, &id.to_string())?;
            let running = members(&group, &id.to_string());
            let request = Request::new(Method::PUT, format!("groups/{id}")).with("allowedValues", true).json(group);
            change.submit(request, &running, &format!("group {id} is updated")).await
        }
        Action::Scale(Scale { change, id, factor }) => {
            // Marathon's API would create a group that does not exist.
            change.wait.marathon.client()?.ask(Request::get(format!("groups/{id}")).with("embed", "none")).await?;
            let request = Request::new(Method::PUT, format!("groups/{id}")).json(json!({"scaleBy": factor}));
            change.submit(request, &[], &format!("group {id} is scaled")).await
        }
        Action::Rm(Named { change, id }) => {
            let request = Request::new(Method::DELETE, format!("groups/{id}"));
            let done =
                crate::volume::apps::removal_message(&change.wait.marathon.client()?, "group", &id.to_string()).await?;
            change.submit(request, &[], &done).await
        }
        Action::Versions(options) => versions::list(options, Kind::Group).await,
        Action::Rollback(options) => versions::roll_back(options, Kind::Group).await,
    }
}

/// The group that a file describes; without a file an empty one.
fn described(file: Option<PathBuf>) -> Result<Value> {
    match file {
        Some(file) => documents::single(&file),
        None => Ok(json!({})),
    }
}

/// A file's group with the id of the command. Marathon's API would change the group that the file names.
fn with_id(mut group: Value, id: &str) -> Result<Value> {
    let named = group["id"].as_str().unwrap_or(id).trim_end_matches('/');
    if named != id && named != "." && !id.ends_with(&format!("/{named}")) {
        return Err(usage(format!("the file defines the group {named}, not {id}; correct its id, or remove it")));
    }
    if let Some(fields) = group.as_object_mut() {
        fields.insert("id".to_owned(), id.into());
    }
    Ok(group)
}

/// The full ids of the apps and pods that a group with this id defines.
fn members(group: &Value, id: &str) -> Vec<String> {
    let full = |one: &Value| {
        let own = one["id"].as_str().filter(|own| !own.contains(".."))?.trim_start_matches("./").trim_end_matches('/');
        Some(if own.starts_with('/') { own.to_owned() } else { format!("{id}/{own}") })
    };
    let listed = |key: &str| group[key].as_array().into_iter().flatten();
    let inner = listed("groups").filter_map(|inner| Some(members(inner, &full(inner)?))).flatten();
    listed("apps").chain(listed("pods")).filter_map(full).chain(inner).collect()
}

async fn list(options: ListOptions) -> Result<ExitCode> {
    let fetch = async |marathon: &super::client::Marathon| {
        let request = ["group.groups", "group.apps.counts", "group.pods"]
            .into_iter()
            .fold(Request::get("groups"), |request, embed| request.with("embed", embed));
        let root = marathon.fetch(request).await?;
        let mut groups = Vec::new();
        flatten(root, &mut groups);
        Ok(groups)
    };
    lists::show(&options, fetch).await
}

/// A group, then those in it, each with its own apps alone.
fn flatten(mut group: WithJson<Group>, groups: &mut Vec<WithJson<Group>>) {
    let subgroups = std::mem::take(&mut group.value.groups);
    group.json["groups"] = Value::Null;
    groups.push(group);
    for subgroup in subgroups {
        flatten(subgroup, groups);
    }
}

async fn show(Show { marathon, json, id }: Show) -> Result<ExitCode> {
    let marathon = marathon.client()?;
    if json {
        Output::new(true).value(&marathon.get::<Value>(format!("groups/{id}")).await?)?;
        return Ok(ExitCode::SUCCESS);
    }
    // Asked first, for the list of a group that is not there is empty.
    marathon.ask(Request::get(format!("groups/{id}")).with("embed", "none")).await?;
    let apps = app::fetch_list(&marathon, &format!("apps/{id}/*")).await?;
    Output::new(false).list(&apps)?;
    Ok(ExitCode::SUCCESS)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_only_updates_the_group_that_the_command_names() {
        for named in [json!(null), json!("/stage/shop/"), json!("shop"), json!("stage/shop")] {
            assert_eq!(with_id(json!({"id": named}), "/stage/shop").unwrap()["id"], "/stage/shop");
        }
        for named in ["/shop", "/production/shop", "op"] {
            assert!(with_id(json!({"id": named}), "/stage/shop").is_err(), "{named}");
        }
        let group = json!({"apps": [{"id": "web"}], "groups": [{"id": "db", "pods": [{"id": "/a/db/main"}, {"id": "./copy"}]}]});
        assert_eq!(members(&group, "/a"), ["/a/web", "/a/db/main", "/a/db/copy"]);
    }

    #[test]
    fn groups_are_listed_with_their_own_apps() {
        let app = |running: u32| json!({"instances": 2, "tasksRunning": running});
        let root = json!({"id": "/", "apps": [], "groups": [
            {"id": "/a", "apps": [app(1), app(2)], "groups": [{"id": "/a/b", "dependencies": ["/c"]}]},
        ]});
        let mut groups = Vec::new();
        flatten(serde_json::from_value(root).unwrap(), &mut groups);
        let cells: Vec<Vec<String>> = groups.iter().map(Listed::cells).collect();
        assert_eq!(cells[1][..4], ["/a", "2", "0", "3/4"]);
        assert_eq!((cells.len(), cells[2][5].as_str()), (3, "/c"));
    }
}
