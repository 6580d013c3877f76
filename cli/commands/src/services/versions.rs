//! Versions of apps and groups, and going back to them.

use super::{
    apply::plan::{self, Change},
    client::{Marathon, MarathonOption, Request},
    deployment::{notes, wait::ChangeOptions},
    diff::{differences, without_counts},
    ids::Id,
    refusal::Refusal,
};
use crate::output::{Listed, Output};
use anyhow::Result;
use clap::Args;
use marathon_lite_api::{
    apps::{AppVersions, SingleApp},
    deployments::DeploymentStatus,
    explanations::Explanation,
    plans::{PlannedChange, RollbackPlan},
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{collections::BTreeSet, process::ExitCode};

pub(super) use marathon_lite_api::plans::Kind;

/// `sha256:` and twelve digits, as Docker shortens ids.
const SHORT_DIGEST_CHARS: usize = 19;

/// What lists of versions take.
#[derive(Debug, Args)]
pub(super) struct Options {
    #[command(flatten)]
    marathon: MarathonOption,
    /// Print JSON.
    #[arg(long)]
    json: bool,
    /// The app or group.
    #[arg(value_name = "APP")]
    id: Id,
}

/// What `rollback` takes.
#[derive(Debug, Args)]
pub(super) struct Rollback {
    #[command(flatten)]
    change: ChangeOptions,
    /// Print the changes, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// The app, pod or group.
    #[arg(value_name = "APP")]
    id: Id,
    /// Version from the output of `versions`. Default: the last version that worked, and differs in more than the number
    /// of instances and the values of secrets. Those two never change.
    #[arg(value_name = "VERSION")]
    to: Option<String>,
}

/// A version, and how it differs from the one before it.
struct Version {
    name: String,
    state: State,
    /// The digests of its images, as far as they are known.
    images: Vec<String>,
    changes: Option<Vec<String>>,
}

/// What became of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Current,
    /// Its deployment did not come to its end.
    Failed,
    Past,
}

/// What there is to go back to.
struct History {
    /// The versions, the newest first.
    names: Vec<String>,
    current: String,
    failed: BTreeSet<String>,
}

impl State {
    const fn name(self) -> &'static str {
        match self {
            Self::Current => "CURRENT",
            Self::Failed => "FAILED",
            Self::Past => "PAST",
        }
    }
}

impl Listed for Version {
    const COLUMNS: &'static [&'static str] = &["version", "state", "image", "changed"];

    fn cells(&self) -> Vec<String> {
        let changes = self.changes.as_ref().map_or_else(|| "-".to_owned(), |changes| changes.join("; "));
        let short = |digest: &String| digest.chars().take(SHORT_DIGEST_CHARS).collect::<String>();
        let images = if self.images.is_empty() {
            "-".to_owned()
        } else {
            self.images.iter().map(short).collect::<Vec<_>>().join(",")
        };
        vec![self.name.clone(), self.state.name().to_owned(), images, changes]
    }

    fn json(&self) -> Value {
        json!({"version": self.name, "state": self.state.name(), "images": self.images, "changes": self.changes})
    }
}

/// The route of an app, pod or group.
fn route(kind: Kind, id: &Id) -> String {
    format!("{}s/{id}", kind.name())
}

async fn history(marathon: &Marathon, kind: Kind, id: &Id) -> Result<History, Refusal> {
    let route = route(kind, id);
    let versions_route = format!("{route}/versions");
    let names: Vec<String> = match kind {
        Kind::App => marathon.get::<AppVersions>(versions_route).await?.versions,
        Kind::Pod | Kind::Group => marathon.get(versions_route).await?,
    };
    let current = match kind {
        // An app that was rolled back has its old version again.
        Kind::App => marathon.get::<SingleApp>(route).await?.app.value.version,
        Kind::Pod | Kind::Group => names.first().cloned().unwrap_or_default(),
    };
    Ok(History { names, current, failed: failed_versions(marathon).await? })
}

/// The versions whose deployments have failed.
async fn failed_versions(marathon: &Marathon) -> Result<BTreeSet<String>, Refusal> {
    let ended: Vec<Value> = marathon.fetch(Request::get("deployments").with("ended", true)).await?;
    let mut versions = BTreeSet::new();
    for status in ended {
        // A real Marathon ignores the flag, and lists its running deployments, which have no state.
        if let Ok(DeploymentStatus::Failed(failed)) = serde_json::from_value(status) {
            versions.insert(failed.version);
        }
    }
    Ok(versions)
}

async fn definition(marathon: &Marathon, kind: Kind, id: &Id, version: &str) -> Result<Value, Refusal> {
    let mut definition = marathon.get(format!("{}/versions/{version}", route(kind, id))).await?;
    define_pods(&mut definition);
    Ok(definition)
}

/// Groups show how their pods do; the definition of each is in there.
fn define_pods(group: &mut Value) {
    for pod in group["pods"].as_array_mut().into_iter().flatten() {
        *pod = pod["spec"].take();
    }
    for subgroup in group["groups"].as_array_mut().into_iter().flatten() {
        define_pods(subgroup);
    }
}

pub(super) async fn list(options: Options, kind: Kind) -> Result<ExitCode> {
    let marathon = options.marathon.client()?;
    let id = options.id;
    let history = history(&marathon, kind, &id).await?;
    let mut definitions = Vec::with_capacity(history.names.len());
    for name in &history.names {
        definitions.push(definition(&marathon, kind, &id, name).await?);
    }
    let images_by_version = match kind {
        Kind::Group => None,
        Kind::App | Kind::Pod => {
            marathon.fetch::<Explanation>(Request::get(format!("explain/{id}")).with("images", true)).await?.images
        }
    };
    let version = |(index, name): (usize, &String)| {
        let images = images_by_version.as_ref().and_then(|images| images.get(name)).cloned().unwrap_or_default();
        let before = definitions.get(index + 1);
        let changes = before.map(|before| differences(before, &definitions[index]));
        Version { name: name.clone(), state: history.state(name), images, changes }
    };
    let mut versions: Vec<Version> = history.names.iter().enumerate().map(version).collect();
    // A group has a version for each change of anything, also elsewhere.
    let mut earlier_images =
        versions.iter().skip(1).map(|version| version.images.clone()).collect::<Vec<_>>().into_iter();
    versions.retain(|version| {
        let has_other_images = earlier_images.next().is_some_and(|earlier| earlier != version.images);
        has_other_images
            || version.state == State::Current
            || version.changes.as_ref().is_none_or(|changes| !changes.is_empty())
    });
    Output::new(options.json).list(&versions)?;
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn roll_back(Rollback { change, dry_run, id, to }: Rollback, kind: Kind) -> Result<ExitCode> {
    let marathon = change.wait.marathon.client()?;
    // The route below takes any kind.
    marathon.require(route(kind, &id)).await?;
    let (request, planned) = match plan_rollback(&marathon, kind, &id, to.as_deref()).await {
        Err(Refusal::UnknownRoute) if kind != Kind::Pod => plan_for_old_server(&marathon, kind, &id, to).await?,
        other => other?,
    };
    let changes = plan::changes_with_volumes(&marathon, &planned.changes).await?;
    for change in &changes {
        eprintln!("{change}");
    }
    notes::print(&planned.notes);
    if dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    let (request, running) = match kind {
        Kind::Group => (request, changes.iter().filter_map(Change::runs).map(str::to_owned).collect()),
        Kind::App | Kind::Pod => (request.about(&id), vec![id.to_string()]),
    };
    let result = if changes.is_empty() { "already matches" } else { "is rolled back to" };
    let version = planned.version.as_deref().unwrap_or_default();
    change.submit(request, &running, &format!("{} {id} {result} version {version}", kind.name())).await
}

/// The request for a rollback, and its plan.
async fn plan_rollback(
    marathon: &Marathon,
    kind: Kind,
    id: &Id,
    to: Option<&str>,
) -> Result<(Request, RollbackPlan), Refusal> {
    let request = Request::new(Method::POST, format!("rollback/{id}"));
    // The server only knows the working releases of apps and pods.
    let searches = kind == Kind::Group && to.is_none();
    let candidates: Vec<Request> = match to {
        Some(version) => vec![request.clone().with("version", version)],
        None if searches => history(marathon, kind, id)
            .await?
            .before()
            .map(|version| request.clone().with("version", version))
            .collect(),
        None => vec![request.clone()],
    };
    for candidate in candidates {
        let planned: RollbackPlan = marathon.fetch(candidate.with("dryRun", true)).await?;
        // A version also contains the failed releases of earlier deployments.
        let has_worked = planned.unproven.is_empty();
        if !searches || (has_worked && !plan::changes(&planned.changes).is_empty()) {
            return Ok((request.with("version", planned.version.as_deref().unwrap_or_default()), planned));
        }
        if has_worked {
            // The notes name the apps that it would skip.
            notes::print(&planned.notes);
        }
    }
    Err(no_earlier_version(kind, id))
}

/// Before 0.4, marathon-lite only has Marathon's call.
async fn plan_for_old_server(
    marathon: &Marathon,
    kind: Kind,
    id: &Id,
    to: Option<String>,
) -> Result<(Request, RollbackPlan), Refusal> {
    let history = history(marathon, kind, id).await?;
    let before = definition(marathon, kind, id, &history.current).await?;
    for version in to.as_deref().into_iter().chain(history.before()) {
        let after = definition(marathon, kind, id, version).await?;
        if to.is_some() || without_counts(&after) != without_counts(&before) {
            eprintln!("proffer: warning: this older marathon-lite also rolls back instances and secrets");
            let request = Request::new(Method::PUT, route(kind, id)).json(json!({"version": version}));
            let changes = vec![PlannedChange::new(kind, id.to_string(), Some(before), Some(after))];
            return Ok((
                request,
                RollbackPlan { version: Some(version.to_owned()), changes, ..RollbackPlan::default() },
            ));
        }
    }
    Err(no_earlier_version(kind, id))
}

fn no_earlier_version(kind: Kind, id: &Id) -> Refusal {
    let kind = kind.name();
    let what = "that was deployed and differs by more than the number of instances";
    Refusal::NotFound(format!(
        "{kind} {id} has no earlier version {what}; `proffer {kind} versions {id}` lists all versions"
    ))
}

impl History {
    fn state(&self, name: &str) -> State {
        match name {
            _ if name == self.current => State::Current,
            _ if self.failed.contains(name) => State::Failed,
            _ => State::Past,
        }
    }

    /// Those before the present one that did not fail, the newest first. As texts, versions are in the order of time.
    fn before(&self) -> impl Iterator<Item = &str> {
        let names = self.names.iter().map(String::as_str);
        names.filter(|name| *name < self.current.as_str() && self.state(name) == State::Past)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_failed_or_came_later_is_not_gone_back_to() {
        let names = ["5", "4", "3", "2", "1"].map(str::to_owned).into();
        let history = History { names, current: "4".to_owned(), failed: BTreeSet::from(["3".to_owned()]) };
        assert_eq!(history.before().collect::<Vec<_>>(), ["2", "1"]);
    }
}
