//! Asks marathon-lite and the batch framework for their apps, pods and jobs. The master only knows those that have tasks.

use super::context::PageContext;
use crate::framework_servers::{AskError, Asker, check_reachable, leaders};
use access::Permission;
use futures::future::join_all;
use proffer_proto::v1;
use proto_types::subject::{Subject, SubjectKind};
use serde::Deserialize;
use web_console::places::{BATCH, DOCKER, MARATHON};

/// What the viewer may see at the frameworks.
#[derive(Default)]
pub(super) struct AppsAndJobs {
    /// Each object, and its state if it is a job.
    pub(super) objects: Vec<(Subject, String)>,
    /// A sentence for each framework that does not tell.
    pub(super) gaps: Vec<String>,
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
    let leaders = leaders(&context.status).filter(|(_, said)| said.role != DOCKER);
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

async fn objects(
    context: &PageContext,
    server: &v1::ServerRecord,
    said: &v1::Announcement,
) -> Result<Vec<(Subject, String)>, AskError> {
    check_reachable(server, said)?;
    let subject =
        |kind: SubjectKind, id: String| Subject { framework: said.framework_id.parse().ok(), ..Subject::new(kind, id) };
    let asker = Asker { caller: &context.request.caller, security: &context.shared.security };
    match said.role.as_str() {
        MARATHON => {
            let address = &said.address;
            let (Apps { apps }, pods) =
                tokio::try_join!(asker.get::<Apps>(address, "/v2/apps"), asker.get::<Vec<App>>(address, "/v2/pods"))?;
            Ok(apps.into_iter().chain(pods).map(|app| (subject(SubjectKind::App, app.id), String::new())).collect())
        }
        // A refusal would fill the audit log while the page is open.
        BATCH if context.visibility.is_complete() || context.request.caller.may(&Permission::Jobs) => {
            let jobs: Vec<Job> = asker.get(&said.address, "/v1/jobs").await?;
            let named = |Job { id, name, state }: Job| {
                (subject(SubjectKind::Job, id.to_string()).named(&format!("{id} {name}")), state.to_lowercase())
            };
            Ok(jobs.into_iter().map(named).collect())
        }
        _ => Ok(Vec::new()),
    }
}
