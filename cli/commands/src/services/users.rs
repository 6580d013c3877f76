//! Moves apps and pods to another Unix user, with ordinary deployments.

use super::{
    client::{Marathon, Request},
    deployment::wait::WaitOptions,
    ids::Id,
};
use crate::output;
use access::{NOBODY, OWNER};
use anyhow::{Result, bail};
use proffer_framework::operator::v1::{SetGroupUserRequest, owner_service_client::OwnerServiceClient};
use reqwest::Method;
use serde_json::{Value, json};
use std::process::ExitCode;

/// The exit code after Ctrl-C.
const INTERRUPTED: u8 = 130;

#[derive(Debug, Default)]
pub(crate) struct Plan {
    /// Each app or pod that moves.
    moves: Vec<(String, Move)>,
    /// The others that users would expect to move, each with the reason.
    stays: Vec<(String, String)>,
}

#[derive(Debug)]
enum Move {
    App(Request),
    /// To this user. A pod can only be replaced as a whole, so it is read just before.
    Pod(&'static str),
}

impl Move {
    async fn request(self, marathon: &Marathon, id: &str) -> Result<Request> {
        let user = match self {
            Self::App(request) => return Ok(request),
            Self::Pod(user) => user,
        };
        let mut pod = marathon.get(&format!("pods/{id}")).await?;
        pod["user"] = user.into();
        pod.as_object_mut().map(|pod| pod.remove("version"));
        Ok(Request::new(Method::PUT, format!("pods/{id}")).json(pod))
    }
}

/// An app or pod as marathon-lite shows it.
struct Definition {
    is_pod: bool,
    json: Value,
}

impl Definition {
    async fn all(marathon: &Marathon) -> Result<Vec<Self>> {
        let apps = marathon.get("apps").await?["apps"].take();
        let pods = marathon.get("pods").await?;
        let each =
            |list: Value, is_pod| list.as_array().cloned().into_iter().flatten().map(move |json| Self { is_pod, json });
        Ok(each(apps, false).chain(each(pods, true)).collect())
    }

    fn id(&self) -> &str {
        self.json["id"].as_str().unwrap_or_default()
    }

    fn user(&self) -> &str {
        self.json["user"].as_str().unwrap_or(NOBODY)
    }

    fn volumes(&self) -> impl Iterator<Item = &Value> + Clone {
        let volumes = if self.is_pod { &self.json["volumes"] } else { &self.json["container"]["volumes"] };
        volumes.as_array().into_iter().flatten()
    }

    /// Whether it mounts files whose owner the agent does not change. A relative path may name its persistent volume.
    fn mounts_host(&self) -> bool {
        let is_persistent =
            |path: &Value| self.volumes().any(|one| one["containerPath"] == *path && one["persistent"].is_object());
        let mut paths = self.volumes().map(|volume| &volume[if self.is_pod { "host" } else { "hostPath" }]);
        let mut parameters = self.json["container"]["docker"]["parameters"].as_array().into_iter().flatten();
        paths.any(|path| path.is_string() && !is_persistent(path))
            || self.volumes().any(|volume| volume["external"].is_object())
            || parameters.any(|one| ["volume", "v", "mount"].iter().any(|key| one["key"] == *key))
    }

    fn runs_once(&self) -> bool {
        self.json["runOnce"] == true || self.json["labels"]["PROFFER_RUN_ONCE"].is_string()
    }

    fn with_user(&self, user: &'static str) -> Move {
        let patch = || Request::new(Method::PATCH, format!("apps/{}", self.id())).json(json!({ "user": user }));
        if self.is_pod { Move::Pod(user) } else { Move::App(patch()) }
    }

    /// Why it does not move from `nobody` to its group's id by itself.
    fn obstacle(&self, keep: &[Id]) -> Option<String> {
        let user = self.user();
        let why = match () {
            () if keep.iter().any(|id| id.to_string() == self.id()) => "as --keep says",
            () if user != NOBODY => "which it names",
            () if self.mounts_host() => "because it mounts files of the agents",
            () if self.runs_once() => "because it would run again",
            () => return None,
        };
        let has_data =
            self.volumes().next().is_some() || self.json["secrets"].as_object().is_some_and(|all| !all.is_empty());
        let warning = if user == NOBODY && has_data { ", and every user can read its secrets and volumes" } else { "" };
        Some(format!("keeps the user {user}, {why}{warning}; the user {OWNER} moves it"))
    }
}

impl Plan {
    /// What changes if owners get their own ids, or lose them.
    pub(crate) async fn of_switch(marathon: &Marathon, is_separate: bool, keep: &[Id]) -> Result<Self> {
        let all = Definition::all(marathon).await?;
        if let Some(unknown) = keep.iter().find(|id| all.iter().all(|one| one.id() != id.to_string())) {
            return Err(crate::usage(format!("--keep: there is no app or pod {unknown}")));
        }
        let mut plan = Self::default();
        for one in all.iter().filter(|one| (one.user() == OWNER) != is_separate) {
            let id = one.id().to_owned();
            match one.obstacle(keep) {
                None => plan.moves.push((id, one.with_user(OWNER))),
                Some(why) if is_separate => plan.stays.push((id, why)),
                // The master gives it `nobody` at its next start.
                Some(_) if one.runs_once() || keep.iter().any(|kept| kept.to_string() == id) => {}
                Some(_) => plan.moves.push((id, one.with_user(NOBODY))),
            }
        }
        Ok(plan)
    }

    pub(crate) fn print(&self) -> Result<()> {
        self.moves.iter().try_for_each(|(id, _)| output::text(&format!("{id} restarts with its new user")))?;
        Ok(self.stays.iter().try_for_each(|(id, why)| output::text(&format!("{id} {why}")))?)
    }

    /// Deploys one after another. A failure does not keep the others from moving.
    pub(crate) async fn carry_out(self, wait: &WaitOptions) -> Result<ExitCode> {
        let mut failed = Vec::new();
        for (id, change) in self.moves {
            let submit = async {
                let request = change.request(&wait.marathon.client()?, &id).await?;
                wait.submit(request, std::slice::from_ref(&id), &format!("{id} runs with its new user")).await
            };
            match Box::pin(submit).await {
                Ok(code) if code == ExitCode::SUCCESS => continue,
                Ok(code) if code == ExitCode::from(INTERRUPTED) => return Ok(code),
                Ok(_) => {}
                Err(error) => eprintln!("proffer: {id}: {}", proffer_client::exit::chain(&*error)),
            }
            failed.push(id);
        }
        if !failed.is_empty() {
            bail!("{} did not move; `proffer app rollback APP` returns an app to its earlier user", failed.join(", "));
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// Runs the apps and pods of a group that name no user of their own as this account.
pub(super) async fn set_group_user(wait: &WaitOptions, group: &Id, user: &str) -> Result<ExitCode> {
    let all = Definition::all(&wait.marathon.client()?).await?;
    let request = &SetGroupUserRequest { path: group.to_string(), unix_user: user.to_owned() };
    let mut operator = wait.marathon.operator()?;
    operator
        .call(|channel| async move { OwnerServiceClient::new(channel).set_group_user(request.clone()).await })
        .await?;
    let mut plan = Plan::default();
    let prefix = format!("{group}/");
    for one in all.iter().filter(|one| format!("{}/", one.id()).starts_with(&prefix)) {
        let id = one.id().to_owned();
        match one.user() {
            OWNER if one.is_pod || one.runs_once() => {
                plan.stays.push((id, "gets the new user at its next start".into()))
            }
            OWNER => plan.moves.push((id.clone(), Move::App(Request::new(Method::POST, format!("apps/{id}/restart"))))),
            other => plan.stays.push((id, format!("keeps the user {other}; the user {OWNER} moves it"))),
        }
    }
    plan.print()?;
    Box::pin(plan.carry_out(wait)).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_apps_whose_files_the_agent_hands_over_move() {
        let obstacle = |json: Value| Definition { is_pod: false, json }.obstacle(&[]);
        let mounting =
            |volumes: Value| obstacle(json!({"id": "/a", "user": "nobody", "container": {"volumes": volumes}}));
        let persistent = json!({"containerPath": "data", "persistent": {"size": 1}});
        assert_eq!(mounting(json!([persistent, {"containerPath": "/db", "hostPath": "data"}])), None);
        let why = mounting(json!([{"containerPath": "/db", "hostPath": "/srv"}])).unwrap();
        assert!(why.contains("mounts files") && why.contains("every user can read"), "{why}");
        assert!(obstacle(json!({"id": "/a", "user": "root"})).unwrap().contains("keeps the user root"));
        assert!(obstacle(json!({"id": "/a", "labels": {"PROFFER_RUN_ONCE": "3"}})).unwrap().contains("run again"));
    }
}
