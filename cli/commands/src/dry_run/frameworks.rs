//! Asks frameworks where they would replace their tasks.

use anyhow::{Context, Result, bail, ensure};
use durable_api::dry_run::{Decision, DryRunRequest, DryRunResponse, OLD_PATH};
use proffer_client::{api_address::ApiAddress, framework_api::Servers};
use proffer_framework::operator::v1;
use proffer_proto::convert::resources_to_wire;
use proto_types::{Resources, wording::count};
use reqwest::{Method, StatusCode};
use std::collections::{BTreeMap, BTreeSet};

/// What the frameworks would do.
#[derive(Default)]
pub(super) struct Answers {
    pub(super) proposals: Vec<v1::Proposal>,
    /// The tasks that run until their replacements serve, by framework and task id.
    pub(super) starts_first: BTreeSet<(String, String)>,
    /// Why frameworks made no proposals.
    pub(super) notes: Vec<String>,
}

/// Asks the frameworks of the affected tasks.
pub(super) async fn ask(
    frameworks: &[v1::FrameworkRecord],
    without: &[String],
    let_jobs_finish: bool,
    moves: &[v1::Move],
) -> Answers {
    let mut affected: BTreeMap<&str, Vec<&String>> = BTreeMap::new();
    for task in moves.iter().filter_map(|one| one.task.as_ref()) {
        affected.entry(&task.framework_id).or_default().push(&task.id);
    }
    let mut taken: BTreeMap<String, Resources> = BTreeMap::new();
    let mut answers = Answers::default();
    for framework in frameworks {
        let Some((info, tasks)) = framework.info.as_ref().and_then(|info| Some((info, affected.get(&*info.id)?)))
        else {
            continue;
        };
        let keys = tasks.iter().map(|task| (info.id.clone(), String::clone(task)));
        match framework.drain_policy() {
            v1::DrainPolicy::FinishJobs if let_jobs_finish => {
                let stays = |(framework_id, task_id)| v1::Proposal { framework_id, task_id, ..v1::Proposal::default() };
                answers.proposals.extend(keys.map(stays));
                let waits = count(tasks.len() as u64, "task");
                answers.notes.push(format!("the drain waits for {waits} of {} to finish", info.name));
                continue;
            }
            v1::DrainPolicy::MoveTasks => answers.starts_first.extend(keys),
            v1::DrainPolicy::Unspecified if let_jobs_finish => {
                answers
                    .notes
                    .push(format!("the tasks of {} stop, because it does not support --let-jobs-finish", info.name));
            }
            v1::DrainPolicy::FinishJobs | v1::DrainPolicy::Unspecified => {}
        }
        let question = DryRunRequest {
            without: without.to_vec(),
            taken: taken.iter().map(|(agent, resources)| (agent.clone(), resources.to_string())).collect(),
            let_jobs_finish,
        };
        match decisions(framework, &info.webui_url, &question).await {
            Ok(decisions) => {
                for (Decision { task, agent, reason, stops_first, .. }, resources) in decisions {
                    if stops_first {
                        answers.starts_first.remove(&(info.id.clone(), task.clone()));
                    }
                    if !agent.is_empty() {
                        taken.entry(agent.clone()).or_default().add(&resources);
                    }
                    let framework_id = info.id.clone();
                    let resources = resources_to_wire(&resources);
                    answers.proposals.push(v1::Proposal {
                        framework_id,
                        task_id: task,
                        agent_id: agent,
                        resources,
                        reason,
                    });
                }
            }
            Err(why) => answers.notes.push(format!(
                "the tasks of {} are estimated from resources alone, without constraints: {why:#}",
                info.name
            )),
        }
        if framework.drain_policy() == v1::DrainPolicy::MoveTasks && !framework.connected {
            answers.notes.push(format!("the tasks of {} stay until it is back, or until the deadline", info.name));
        }
    }
    answers
}

/// A framework's decisions, each with its resources.
async fn decisions(
    framework: &v1::FrameworkRecord,
    url: &str,
    question: &DryRunRequest,
) -> Result<Vec<(Decision, Resources)>> {
    const NO_DRY_RUNS: &str = "the framework does not support dry runs, or runs an earlier release";
    ensure!(framework.connected, "the framework is not connected");
    let address: ApiAddress = url.parse().ok().context("the framework does not support dry runs")?;
    ensure!(
        access::may_redirect(&framework.principal),
        "it runs as {}, and dry runs only ask frameworks that run as a service",
        framework.principal
    );
    let route = |server: &ApiAddress| {
        let mut url = server.url().clone();
        url.set_path(OLD_PATH);
        url.set_query(None);
        url
    };
    let answer = Servers::at(vec![address])?.ask(&Method::POST, route, Some(&serde_json::to_value(question)?)).await?;
    match answer.status {
        StatusCode::OK => {}
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => bail!(NO_DRY_RUNS),
        status => bail!("the framework answers {status}: {}", answer.json()["message"].as_str().unwrap_or("no reason")),
    }
    let DryRunResponse { tasks } = serde_json::from_slice(&answer.body).ok().context(NO_DRY_RUNS)?;
    let with_resources = |decision: Decision| {
        let resources = decision.resources.parse().context("the framework's answer is invalid")?;
        Ok((decision, resources))
    };
    tasks.into_iter().map(with_resources).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{io::ErrorKind, net::TcpListener};

    #[tokio::test]
    async fn the_address_of_a_users_framework_gets_no_request() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let framework =
            v1::FrameworkRecord { connected: true, principal: "user:ann".to_owned(), ..v1::FrameworkRecord::default() };
        let error = decisions(&framework, &url, &DryRunRequest::default()).await.unwrap_err();
        assert_eq!(error.to_string(), "it runs as user:ann, and dry runs only ask frameworks that run as a service");
        assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
        assert_eq!(["service:batch", "anonymous", "task:f:t"].map(access::may_redirect), [true, true, false]);
    }
}
