//! Versions of apps and groups, and going back to them.

use super::{
    client::{Marathon, MarathonOption, Request},
    deployment::wait::ChangeOptions,
    diff::{differences, without_counts},
    ids::Id,
    refusal::Refusal,
};
use crate::output::{Listed, Output};
use anyhow::{Result, bail};
use clap::Args;
use reqwest::Method;
use serde_json::{Value, json};
use std::{collections::BTreeSet, process::ExitCode};

/// What has versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    App,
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
    id: Id,
}

/// What `rollback` takes.
#[derive(Debug, Args)]
pub(super) struct Rollback {
    #[command(flatten)]
    change: ChangeOptions,
    /// The app or group.
    id: Id,
    /// Version from the output of `versions`. Default: the last deployed version that differs in more than the number
    /// of instances.
    #[arg(value_name = "VERSION")]
    to: Option<String>,
}

/// A version, and how it differs from the one before it.
struct Version {
    name: String,
    state: State,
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
    const COLUMNS: &'static [&'static str] = &["version", "state", "changed"];

    fn cells(&self) -> Vec<String> {
        let changes = self.changes.as_ref().map_or_else(|| "-".to_owned(), |changes| changes.join("; "));
        vec![self.name.clone(), self.state.name().to_owned(), changes]
    }

    fn json(&self) -> Value {
        json!({"version": self.name, "state": self.state.name(), "changes": self.changes})
    }
}

impl Kind {
    const fn path(self) -> &'static str {
        match self {
            Self::App => "apps",
            Self::Group => "groups",
        }
    }

    const fn name(self) -> &'static str {
        match self {
            Self::App => "app",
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
            Self::Group => names.first().cloned(),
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
    let (marathon, id) = (options.marathon.client()?, options.id);
    let history = kind.history(&marathon, &id).await?;
    let mut definitions = Vec::with_capacity(history.names.len());
    for name in &history.names {
        definitions.push(kind.definition(&marathon, &id, name).await?);
    }
    let version = |(index, name): (usize, &String)| {
        let before = definitions.get(index + 1);
        let changes = before.map(|before| differences(before, &definitions[index]));
        Version { name: name.clone(), state: history.state(name), changes }
    };
    let mut versions: Vec<Version> = history.names.iter().enumerate().map(version).collect();
    // A group has a version for each change of anything, also elsewhere.
    versions
        .retain(|one| one.state == State::Current || one.changes.as_ref().is_none_or(|changes| !changes.is_empty()));
    Output::new(options.json).list(&versions)?;
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn roll_back(Rollback { change, id, to }: Rollback, kind: Kind) -> Result<ExitCode> {
    let version = match to {
        Some(version) => version,
        None => before(&change.wait.marathon.client()?, kind, &id).await?,
    };
    let request = Request::new(Method::PUT, format!("{}/{id}", kind.path())).json(json!({"version": version}));
    let running = if kind == Kind::App { vec![id.to_string()] } else { Vec::new() };
    change.submit(request, &running, &format!("{} {id} is rolled back to version {version}", kind.name())).await
}

/// The last version before the present one that is another configuration and did not fail.
async fn before(marathon: &Marathon, kind: Kind, id: &Id) -> Result<String> {
    let history = kind.history(marathon, id).await?;
    let now = without_counts(&kind.definition(marathon, id, &history.current).await?);
    for name in history.before() {
        if without_counts(&kind.definition(marathon, id, name).await?) != now {
            return Ok(name.to_owned());
        }
    }
    let what = "that was deployed and differs by more than the number of instances";
    bail!("{} {id} has no earlier version {what}; `proffer {0} versions {id}` lists all versions", kind.name())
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
