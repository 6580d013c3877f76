//! Asks marathon-lite and the batch framework for their apps, pods and jobs. The master only knows those that have tasks.

use super::context::PageContext;
use access::Permission;
use axum::http::{HeaderMap, Method, header};
use futures::future::join_all;
use proffer_client::requests::Sender;
use proffer_proto::v1;
use proto_types::subject::{Subject, SubjectKind};
use serde::{Deserialize, de::DeserializeOwned};
use std::{sync::LazyLock, time::Duration};
use web_console::{
    is_loopback,
    places::{BATCH, DOCKER, MARATHON},
};

const TIMEOUT: Duration = Duration::from_secs(3);

static SENDER: LazyLock<Sender> = LazyLock::new(|| {
    Sender::new(|| {
        // marathon-lite takes any other reader of its apps for a load balancer.
        let builder = reqwest::Client::builder().user_agent(proffer_client::framework_api::USER_AGENT);
        builder.no_proxy().redirect(reqwest::redirect::Policy::none()).timeout(TIMEOUT)
    })
});

/// What the viewer may see at the frameworks.
#[derive(Default)]
pub(super) struct AppsAndJobs {
    /// Each object, and its state if it is a job.
    pub(super) objects: Vec<(Subject, String)>,
    /// A sentence for each framework that does not tell.
    pub(super) gaps: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum SearchError {
    #[error("it is down")]
    Down,
    #[error("it only listens on {0}")]
    OnlyLocal(String),
    #[error("that needs a token")]
    NeedsToken,
    #[error(transparent)]
    Request(Box<dyn std::error::Error + Send + Sync>),
    #[error(transparent)]
    Http(reqwest::Error),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
}

#[derive(Deserialize)]
struct Apps {
    apps: Vec<App>,
}

#[derive(Deserialize)]
struct App {
    id: String,
}

#[derive(Deserialize)]
struct Job {
    id: u64,
    name: String,
    state: String,
}

/// All apps and pods, and the jobs that have not ended.
pub(super) async fn read(context: &PageContext) -> AppsAndJobs {
    let leaders = leaders(context).filter(|(_, said)| said.role != DOCKER);
    let answers = leaders.map(|(server, said)| async move { (said, Box::pin(objects(context, server, said)).await) });
    let mut listed = AppsAndJobs::default();
    for (said, answer) in join_all(answers.collect::<Vec<_>>()).await {
        match answer {
            Ok(objects) => listed.objects.extend(objects),
            Err(error) => {
                let why = proffer_client::exit::chain(&error);
                listed.gaps.push(format!("The {} server at {} was not searched: {why}", said.role, said.address))
            }
        }
    }
    listed
}

/// Only a service that may run a framework can announce its id, so only those get the viewer's token.
pub(super) fn leaders(context: &PageContext) -> impl Iterator<Item = (&v1::ServerRecord, &v1::Announcement)> {
    let servers = context.status.servers.iter().filter_map(|server| Some((server, server.announcement.as_ref()?)));
    servers.filter(|(_, said)| !said.is_standby && !said.framework_id.is_empty())
}

pub(super) fn check_reachable(server: &v1::ServerRecord, said: &v1::Announcement) -> Result<(), SearchError> {
    if !server.down.is_empty() {
        return Err(SearchError::Down);
    }
    if is_loopback(&said.address) && !is_loopback(&server.machine) {
        return Err(SearchError::OnlyLocal(server.machine.clone()));
    }
    Ok(())
}

async fn objects(
    context: &PageContext,
    server: &v1::ServerRecord,
    said: &v1::Announcement,
) -> Result<Vec<(Subject, String)>, SearchError> {
    check_reachable(server, said)?;
    let subject =
        |kind: SubjectKind, id: String| Subject { framework: said.framework_id.parse().ok(), ..Subject::new(kind, id) };
    match said.role.as_str() {
        MARATHON => {
            let address = &said.address;
            let (Apps { apps }, pods) = tokio::try_join!(
                get::<Apps>(context, address, "/v2/apps"),
                get::<Vec<App>>(context, address, "/v2/pods")
            )?;
            Ok(apps.into_iter().chain(pods).map(|app| (subject(SubjectKind::App, app.id), String::new())).collect())
        }
        // A refusal would fill the audit log while the page is open.
        BATCH if context.visibility.is_complete() || context.request.caller.may(&Permission::Jobs) => {
            let jobs: Vec<Job> = get(context, &said.address, "/v1/jobs").await?;
            let named = |Job { id, name, state }: Job| {
                (subject(SubjectKind::Job, id.to_string()).named(&format!("{id} {name}")), state.to_lowercase())
            };
            Ok(jobs.into_iter().map(named).collect())
        }
        _ => Ok(Vec::new()),
    }
}

/// Asks with the viewer's token, so that the framework decides what they see.
pub(super) async fn get<T: DeserializeOwned>(
    context: &PageContext,
    address: &str,
    path: &str,
) -> Result<T, SearchError> {
    let mut headers = HeaderMap::new();
    let has_credential = context.request.caller.pass_on(&mut headers);
    // The framework would take the request for this master's own.
    if has_credential && !headers.contains_key(header::AUTHORIZATION) {
        return Err(SearchError::NeedsToken);
    }
    let credential = has_credential.then(|| context.shared.security.member.credential());
    let url =
        reqwest::Url::parse(&format!("http://{address}{path}")).map_err(|error| SearchError::Request(error.into()))?;
    let request =
        SENDER.request(credential.as_ref(), &Method::GET, &url).map_err(|error| SearchError::Request(error.into()))?;
    let failed = |error: reqwest::Error| SearchError::Http(error.without_url());
    let response = request.headers(headers).send().await.map_err(failed)?;
    let body = response.error_for_status().map_err(failed)?.bytes().await.map_err(failed)?;
    Ok(serde_json::from_slice(&body)?)
}
