//! Asks frameworks where they would replace their tasks.

use crate::subject::trust::is_trusted;
use anyhow::{Context, Result, bail, ensure};
use framework_durable::rehearsal::{Answer, Decision, PATH, Question};
use kit::{api_address::ApiAddress, servers::Servers};
use proffer_framework::operator::v1;
use proffer_proto::convert::resources_to_wire;
use proto_types::Resources;
use reqwest::{Method, StatusCode};
use std::collections::{BTreeMap, BTreeSet};

/// Asks the frameworks of the affected tasks. Returns their proposals, and a note for each framework that made none.
pub(super) async fn ask(
    frameworks: &[v1::FrameworkRecord],
    without: &[String],
    moves: &[v1::Move],
) -> (Vec<v1::Proposal>, Vec<String>) {
    let affected: BTreeSet<&str> = moves.iter().filter_map(|one| Some(&*one.task.as_ref()?.framework_id)).collect();
    let mut taken: BTreeMap<String, Resources> = BTreeMap::new();
    let (mut proposals, mut notes) = (Vec::new(), Vec::new());
    for framework in frameworks {
        let Some(info) = framework.info.as_ref().filter(|info| affected.contains(&*info.id)) else {
            continue;
        };
        let question = Question {
            without: without.to_vec(),
            taken: taken.iter().map(|(agent, resources)| (agent.clone(), resources.to_string())).collect(),
        };
        match decisions(framework, &info.webui_url, &question).await {
            Ok(decisions) => {
                for (Decision { task, agent, reason, .. }, resources) in decisions {
                    if !agent.is_empty() {
                        taken.entry(agent.clone()).or_default().add(&resources);
                    }
                    let (framework_id, resources) = (info.id.clone(), resources_to_wire(&resources));
                    proposals.push(v1::Proposal { framework_id, task_id: task, agent_id: agent, resources, reason });
                }
            }
            Err(why) => notes.push(format!(
                "the tasks of {} are estimated from resources alone, without constraints: {why:#}",
                info.name
            )),
        }
    }
    (proposals, notes)
}

/// A framework's decisions, each with its resources.
async fn decisions(
    framework: &v1::FrameworkRecord,
    url: &str,
    question: &Question,
) -> Result<Vec<(Decision, Resources)>> {
    const NO_DRY_RUNS: &str = "the framework does not support dry runs, or runs an earlier release";
    ensure!(framework.connected, "the framework is not connected");
    let address: ApiAddress = url.parse().ok().context("the framework does not support dry runs")?;
    ensure!(
        is_trusted(&framework.principal),
        "it runs as {}, and dry runs only ask frameworks that run as a service",
        framework.principal
    );
    let route = |server: &ApiAddress| {
        let mut url = server.url().clone();
        url.set_path(PATH);
        url.set_query(None);
        url
    };
    let answer = Servers::at(vec![address])?.ask(&Method::POST, route, Some(&serde_json::to_value(question)?)).await?;
    match answer.status {
        StatusCode::OK => {}
        StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED => bail!(NO_DRY_RUNS),
        status => bail!("the framework answers {status}: {}", answer.json()["message"].as_str().unwrap_or("no reason")),
    }
    let Answer { tasks } = serde_json::from_slice(&answer.body).ok().context(NO_DRY_RUNS)?;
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
        let error = decisions(&framework, &url, &Question::default()).await.unwrap_err();
        assert_eq!(error.to_string(), "it runs as user:ann, and dry runs only ask frameworks that run as a service");
        assert_eq!(listener.accept().unwrap_err().kind(), ErrorKind::WouldBlock);
        assert_eq!(["service:batch", "anonymous", "task:f:t"].map(is_trusted), [true, true, false]);
    }
}
