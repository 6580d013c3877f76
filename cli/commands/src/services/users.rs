//! Moves apps and pods to another Unix user, with ordinary deployments.

use super::{
    client::{Marathon, Request},
    deployment::wait::WaitOptions,
    ids::Id,
};
use crate::output;
use access::{NOBODY, OWNER};
use anyhow::{Result, bail};
use marathon_lite_api::{Definition, apps::AppList, pods::Pod};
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
    fn with_user(definition: &Definition, user: &'static str) -> Self {
        match definition {
            Definition::App(app) => {
                Self::App(Request::new(Method::PATCH, format!("apps/{}", app.id)).json(json!({"user": user})))
            }
            Definition::Pod(_) => Self::Pod(user),
        }
    }

    async fn request(self, marathon: &Marathon, id: &str) -> Result<Request> {
        let user = match self {
            Self::App(request) => return Ok(request),
            Self::Pod(user) => user,
        };
        let mut pod: Value = marathon.get(&format!("pods/{id}")).await?;
        pod["user"] = user.into();
        pod.as_object_mut().map(|pod| pod.remove("version"));
        Ok(Request::new(Method::PUT, format!("pods/{id}")).json(pod))
    }
}

/// The definitions of all apps and pods.
async fn definitions(marathon: &Marathon) -> Result<Vec<Definition>> {
    let AppList { apps } = marathon.get("apps").await?;
    let pods: Vec<Pod> = marathon.get("pods").await?;
    let apps = apps.into_iter().map(|app| Definition::from(app.value));
    Ok(apps.chain(pods.into_iter().map(Definition::from)).collect())
}

fn user_of(definition: &Definition) -> &str {
    definition.user().unwrap_or(NOBODY)
}

/// Whether it mounts files whose owner the agent does not change. A relative path may name its persistent volume.
fn mounts_host(definition: &Definition) -> bool {
    let volumes = definition.volumes();
    let is_persistent = |path: &String| {
        volumes.iter().any(|volume| volume.container_path.as_ref() == Some(path) && volume.persistent.is_some())
    };
    let docker = match definition {
        Definition::App(app) => app.docker(),
        Definition::Pod(_) => None,
    };
    let mut parameters = docker.into_iter().flat_map(|docker| &docker.parameters);
    volumes.iter().filter_map(|volume| volume.host_path.as_ref()).any(|path| !is_persistent(path))
        || volumes.iter().any(|volume| volume.external.is_some())
        || parameters.any(|parameter| matches!(parameter.key.as_str(), "volume" | "v" | "mount"))
}

/// Why it does not move from `nobody` to its group's id by itself.
fn obstacle(definition: &Definition, keep: &[Id]) -> Option<String> {
    let user = user_of(definition);
    let why = match () {
        () if keep.iter().any(|id| id.to_string() == definition.id()) => "as --keep says",
        () if user != NOBODY => "which it names",
        () if mounts_host(definition) => "because it mounts files of the agents",
        () if definition.runs_once() => "because it would run again",
        () => return None,
    };
    let has_data = !definition.volumes().is_empty() || definition.has_secrets();
    let warning = if user == NOBODY && has_data { ", and every user can read its secrets and volumes" } else { "" };
    Some(format!("keeps the user {user}, {why}{warning}; the user {OWNER} moves it"))
}

impl Plan {
    /// What changes if owners get their own ids, or lose them.
    pub(crate) async fn of_switch(marathon: &Marathon, is_separate: bool, keep: &[Id]) -> Result<Self> {
        let definitions = definitions(marathon).await?;
        if let Some(unknown) =
            keep.iter().find(|id| definitions.iter().all(|definition| definition.id() != id.to_string()))
        {
            return Err(crate::usage(format!("--keep: there is no app or pod {unknown}")));
        }
        let mut plan = Self::default();
        for definition in definitions.iter().filter(|definition| (user_of(definition) == OWNER) != is_separate) {
            let id = definition.id().to_owned();
            match obstacle(definition, keep) {
                None => plan.moves.push((id, Move::with_user(definition, OWNER))),
                Some(why) if is_separate => plan.stays.push((id, why)),
                // The master gives it `nobody` at its next start.
                Some(_) if definition.runs_once() || keep.iter().any(|kept| kept.to_string() == id) => {}
                Some(_) => plan.moves.push((id, Move::with_user(definition, NOBODY))),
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
    let definitions = definitions(&wait.marathon.client()?).await?;
    let request = &SetGroupUserRequest { path: group.to_string(), unix_user: user.to_owned() };
    let mut operator = wait.marathon.operator()?;
    operator
        .call(|channel| async move { OwnerServiceClient::new(channel).set_group_user(request.clone()).await })
        .await?;
    let mut plan = Plan::default();
    let prefix = format!("{group}/");
    for definition in definitions.iter().filter(|definition| format!("{}/", definition.id()).starts_with(&prefix)) {
        let id = definition.id().to_owned();
        match user_of(definition) {
            OWNER if definition.is_pod() || definition.runs_once() => {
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
        let obstacle = |json: Value| obstacle(&Definition::App(serde_json::from_value(json).unwrap()), &[]);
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
