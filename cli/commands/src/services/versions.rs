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
use reqwest::Method;
use serde_json::{Value, json};
use std::{collections::BTreeSet, process::ExitCode};

/// `sha256:` and twelve digits, as Docker shortens ids.
const SHORT_DIGEST_CHARS: usize = 19;

/// What has versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    App,
    Pod,
    Group,
}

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

impl Kind {
    const fn path(self) -> &'static str {
        match self {
            Self::App => "apps",
            Self::Pod => "pods",
            Self::Group => "groups",
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Pod => "pod",
            Self::Group => "group",
        }
    }

    async fn history(self, marathon: &Marathon, id: &Id) -> Result<History, Refusal> {
        let body = marathon.get(format!("{}/{id}/versions", self.path())).await?;
        let versions = if self == Self::App { &body["versions"] } else { &body };
        let names: Vec<String> =
            versions.as_array().into_iter().flatten().filter_map(|one| one.as_str().map(str::to_owned)).collect();
        let current = match self {
            // An app that was taken back has its old version again.
            Self::App => marathon.get(format!("apps/{id}")).await?["app"]["version"].as_str().map(str::to_owned),
            Self::Pod | Self::Group => names.first().cloned(),
        };
        let ended = marathon.ask(Request::get("deployments").with("ended", true)).await?.body;
        let failed = ended.as_array().into_iter().flatten().filter(|one| one["state"] == "failed");
        let failed = failed.filter_map(|one| one["version"].as_str().map(str::to_owned)).collect();
        Ok(History { names, current: current.unwrap_or_default(), failed })
    }

    async fn definition(self, marathon: &Marathon, id: &Id, version: &str) -> Result<Value, Refusal> {
        let mut definition = marathon.get(format!("{}/{id}/versions/{version}", self.path())).await?;
        define_pods(&mut definition);
        Ok(definition)
    }
}

/// Groups show how their pods do; the definition of each is in there.
fn define_pods(group: &mut Value) {
    for pod in group["pods"].as_array_mut().into_iter().flatten() {
        *pod = pod["spec"].take();
    }
    group["groups"].as_array_mut().into_iter().flatten().for_each(define_pods);
}

pub(super) async fn list(options: Options, kind: Kind) -> Result<ExitCode> {
    let marathon = options.marathon.client()?;
    let id = options.id;
    let history = kind.history(&marathon, &id).await?;
    let mut definitions = Vec::with_capacity(history.names.len());
    for name in &history.names {
        definitions.push(kind.definition(&marathon, &id, name).await?);
    }
    let explained = match kind {
        Kind::Group => Value::Null,
        Kind::App | Kind::Pod => marathon.ask(Request::get(format!("explain/{id}")).with("images", true)).await?.body,
    };
    let version = |(index, name): (usize, &String)| {
        let images = serde_json::from_value(explained["images"][name].clone()).unwrap_or_default();
        let before = definitions.get(index + 1);
        let changes = before.map(|before| differences(before, &definitions[index]));
        Version { name: name.clone(), state: history.state(name), images, changes }
    };
    let mut versions: Vec<Version> = history.names.iter().enumerate().map(version).collect();
    // A group has a version for each change of anything, also elsewhere.
    let mut earlier_images = versions.iter().skip(1).map(|one| one.images.clone()).collect::<Vec<_>>().into_iter();
    versions.retain(|one| {
        let has_other_images = earlier_images.next().is_some_and(|earlier| earlier != one.images);
        has_other_images
            || one.state == State::Current
            || one.changes.as_ref().is_none_or(|changes| !changes.is_empty())
    });
    Output::new(options.json).list(&versions)?;
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn roll_back(Rollback { change, dry_run, id, to }: Rollback, kind: Kind) -> Result<ExitCode> {
    let marathon = change.wait.marathon.client()?;
    // The route below takes any kind.
    marathon.get(format!("{}/{id}", kind.path())).await?;
    let (request, planned) = match plan_rollback(&marathon, kind, &id, to.as_deref()).await {
        Err(Refusal::UnknownRoute) if kind != Kind::Pod => plan_for_old_server(&marathon, kind, &id, to).await?,
        other => other?,
    };
    let changes = plan::changes_with_volumes(&marathon, &planned["changes"]).await?;
    changes.iter().for_each(|change| eprintln!("{change}"));
    notes::print(&planned);
    if dry_run {
        return Ok(ExitCode::SUCCESS);
    }
    let running = match kind {
        Kind::Group => changes.iter().filter_map(Change::runs).map(str::to_owned).collect(),
        Kind::App | Kind::Pod => vec![id.to_string()],
    };
    let result = if changes.is_empty() { "already matches" } else { "is rolled back to" };
    let version = planned["version"].as_str().unwrap_or_default();
    change.submit(request, &running, &format!("{} {id} {result} version {version}", kind.name())).await
}

/// The request for a rollback, and its `version` and `changes`.
async fn plan_rollback(
    marathon: &Marathon,
    kind: Kind,
    id: &Id,
    to: Option<&str>,
) -> Result<(Request, Value), Refusal> {
    let request = Request::new(Method::POST, format!("rollback/{id}"));
    // The server only knows the working releases of apps and pods.
    let searches = kind == Kind::Group && to.is_none();
    let candidates: Vec<Request> = match to {
        Some(version) => vec![request.clone().with("version", version)],
        None if searches => {
            kind.history(marathon, id).await?.before().map(|one| request.clone().with("version", one)).collect()
        }
        None => vec![request.clone()],
    };
    for candidate in candidates {
        let planned = marathon.ask(candidate.with("dryRun", true)).await?.body;
        // A version also contains the failed releases of earlier deployments.
        let has_worked = planned["unproven"].as_array().is_none_or(Vec::is_empty);
        if !searches || (has_worked && !plan::changes(&planned["changes"]).is_empty()) {
            return Ok((request.with("version", planned["version"].as_str().unwrap_or_default()), planned));
        }
        if has_worked {
            // The notes name the apps that it would skip.
            notes::print(&planned);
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
) -> Result<(Request, Value), Refusal> {
    let history = kind.history(marathon, id).await?;
    let before = kind.definition(marathon, id, &history.current).await?;
    for version in to.as_deref().into_iter().chain(history.before()) {
        let after = kind.definition(marathon, id, version).await?;
        if to.is_some() || without_counts(&after) != without_counts(&before) {
            eprintln!("proffer: warning: this older marathon-lite also rolls back instances and secrets");
            let request = Request::new(Method::PUT, format!("{}/{id}", kind.path())).json(json!({"version": version}));
            let change = json!({(kind.name()): id.to_string(), "before": before, "after": after});
            return Ok((request, json!({"version": version, "changes": [change]})));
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
