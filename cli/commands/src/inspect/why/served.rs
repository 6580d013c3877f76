//! Asks the frameworks that serve HTTP about an app or a job.

use super::Explained;
use crate::{
    job::{self, Target},
    output::polling::RetryableError,
    services::{app::describe as describe_app, client::Marathon, refusal::Refusal},
    usage,
};
use anyhow::{Result, anyhow};
use marathon_lite_api::WithJson;
use proffer_client::{api_address::ApiAddress, discovery::Discovery};
use proffer_framework::operator::{Operator, v1};

/// What the frameworks say about a name.
pub(super) enum Served {
    Explained(Explained),
    /// No framework has explained the name. These could have it, but cannot tell now.
    Unexplained(Vec<Outage>),
}

/// A framework that cannot tell now whether it has a name.
pub(super) struct Outage {
    /// The framework's id.
    pub(super) framework: String,
    pub(super) error: anyhow::Error,
}

/// The frameworks that explain their work.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Marathon,
    Batch,
}

/// The reply of one framework.
enum Reply {
    Explained(Explained),
    /// The framework serves no HTTP.
    NoAddress,
    Unanswered,
    /// The framework has refused to explain the name as an app and as a job.
    Refused {
        app: Refusal,
        job: anyhow::Error,
    },
}

impl Kind {
    const ALL: [Self; 2] = [Self::Marathon, Self::Batch];

    /// The role under which the masters list its instances. It is also the framework's default name.
    const fn role(self) -> &'static str {
        match self {
            Self::Marathon => "marathon",
            Self::Batch => "batch",
        }
    }

    fn of(info: &v1::FrameworkInfo, discovery: &Discovery) -> Option<Self> {
        let is_listed = |kind: &Self| discovery.framework_names(kind.role()).contains(&info.name);
        let has_default_name = |kind: &Self| kind.role() == info.name;
        Self::ALL.into_iter().find(is_listed).or_else(|| Self::ALL.into_iter().find(has_default_name))
    }

    /// A path means an app, and a number means a job. Other names may mean either.
    fn may_have(self, subject: &str) -> bool {
        match self {
            Self::Marathon => subject.parse::<Target>().is_err(),
            Self::Batch => !subject.starts_with('/'),
        }
    }

    /// The error for a framework that cannot tell now. None: the reply is final.
    fn outage(self, reply: &Reply, subject: &str) -> Option<anyhow::Error> {
        let (title, object) = match self {
            Self::Marathon => ("marathon-lite", "an app or pod"),
            Self::Batch => ("the batch framework", "a job"),
        };
        match reply {
            Reply::Explained(_) | Reply::NoAddress => None,
            Reply::Unanswered => Some(usage(format!(
                "{title} does not answer, and {subject} may be {object}. Check the network and `proffer status`"
            ))),
            Reply::Refused { app, job } => {
                let refusal = self.temporary_refusal(app, job)?;
                Some(anyhow!("{title} cannot tell whether {subject} is {object}: {refusal}"))
            }
        }
    }

    /// The text of the refusal from this framework's own API, if a retry may help.
    fn temporary_refusal(self, app: &Refusal, job: &anyhow::Error) -> Option<String> {
        match self {
            Self::Marathon => app.is_passing().then(|| app.to_string()),
            Self::Batch => job.downcast_ref::<job::Refusal>()?.is_passing().then(|| job.to_string()),
        }
    }
}

/// Asks all frameworks, or `only` the one with this id.
pub(super) async fn explain_served(operator: &mut Operator, subject: &str, only: Option<&str>) -> Result<Served> {
    let mut frameworks = operator.frameworks().await?;
    frameworks.retain(|framework| only.is_none_or(|id| framework.id == id));
    Ok(ask_all(&frameworks, operator.discovery(), subject).await)
}

async fn ask_all(frameworks: &[v1::FrameworkRecord], discovery: &Discovery, subject: &str) -> Served {
    let mut outages = Vec::new();
    for framework in frameworks.iter().filter(|framework| is_trusted(framework)) {
        let Some(info) = &framework.info else { continue };
        let reply = if framework.connected { ask(&info.webui_url, subject).await } else { Reply::Unanswered };
        if let Reply::Explained(explained) = reply {
            return Served::Explained(explained);
        }
        let kind = Kind::of(info, discovery).filter(|kind| kind.may_have(subject));
        if let Some(error) = kind.and_then(|kind| kind.outage(&reply, subject)) {
            outages.push(Outage { framework: framework.id.clone(), error });
        }
    }
    Served::Unexplained(outages)
}

/// Whether a framework still exists, and may receive the caller's credential.
fn is_trusted(framework: &v1::FrameworkRecord) -> bool {
    !framework.removed && access::may_redirect(&framework.principal)
}

/// Asks for an app, and then for a job. A framework that has neither answers with an error.
async fn ask(url: &str, subject: &str) -> Reply {
    let Ok(address) = url.parse::<ApiAddress>() else { return Reply::NoAddress };
    let app = match explain_app(address.clone(), subject).await {
        Ok(explained) => return Reply::Explained(explained),
        // A second request would wait for the same timeout.
        Err(Refusal::Unreachable { .. } | Refusal::Broken(_)) => return Reply::Unanswered,
        Err(refusal) => refusal,
    };
    match job::describe(address, subject).await {
        Ok((text, json)) => Reply::Explained(Explained { text, json }),
        Err(error) => match error.downcast_ref() {
            Some(job::Refusal::Unreachable { .. } | job::Refusal::Broken(_)) => Reply::Unanswered,
            _ => Reply::Refused { app, job: error },
        },
    }
}

async fn explain_app(address: ApiAddress, subject: &str) -> Result<Explained, Refusal> {
    let WithJson { value, json } = Marathon::of(vec![address])?.get(format!("explain/{subject}")).await?;
    Ok(Explained { text: describe_app(&value), json })
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Json, Router, http::StatusCode};
    use proffer_client::discovery::Store;
    use serde_json::json;
    use tokio::net::TcpListener;

    /// A framework that is not connected.
    fn framework(name: &str, principal: &str) -> v1::FrameworkRecord {
        v1::FrameworkRecord {
            principal: principal.to_owned(),
            info: Some(v1::FrameworkInfo { name: name.to_owned(), ..v1::FrameworkInfo::default() }),
            ..v1::FrameworkRecord::default()
        }
    }

    async fn outages(frameworks: &[v1::FrameworkRecord], subject: &str) -> Vec<Outage> {
        let discovery = Discovery::new(Vec::new(), Store::default());
        match ask_all(frameworks, &discovery, subject).await {
            Served::Unexplained(outages) => outages,
            Served::Explained(_) => Vec::new(),
        }
    }

    async fn outage(framework: &v1::FrameworkRecord, subject: &str) -> Option<String> {
        let outage = outages(std::slice::from_ref(framework), subject).await.pop()?;
        Some(outage.error.to_string())
    }

    #[test]
    fn frameworks_of_users_and_tasks_are_not_asked() {
        let principals = ["user:ann", "service:batch", "task:f:t", "anonymous"];
        assert_eq!(principals.map(|principal| is_trusted(&framework("batch", principal))), [false, true, false, true]);
    }

    #[tokio::test]
    async fn a_framework_that_is_down_is_named_if_it_could_have_the_name() {
        let batch = framework("batch", "service:batch");
        let marathon = framework("marathon", "service:marathon");
        for subject in ["12", "12_3", "train"] {
            assert!(outage(&batch, subject).await.unwrap().starts_with("the batch framework does not answer"));
        }
        for subject in ["/shop/web", "web"] {
            assert!(outage(&marathon, subject).await.unwrap().starts_with("marathon-lite does not answer"));
        }
        assert_eq!(outage(&batch, "/shop/web").await, None);
        assert_eq!(outage(&marathon, "12").await, None);
    }

    #[tokio::test]
    async fn each_outage_names_its_framework() {
        let batch = v1::FrameworkRecord { id: "F1".to_owned(), ..framework("batch", "service:batch") };
        let marathon = v1::FrameworkRecord { id: "F2".to_owned(), ..framework("marathon", "service:marathon") };
        let found = outages(&[batch, marathon], "pair/clock").await;
        assert_eq!(Vec::from_iter(found.into_iter().map(|outage| outage.framework)), ["F1", "F2"]);
    }

    #[tokio::test]
    async fn other_frameworks_and_removed_ones_cause_no_outage() {
        let removed = v1::FrameworkRecord { removed: true, ..framework("batch", "service:batch") };
        for other in [removed, framework("cache", "anonymous"), framework("batch", "user:ann")] {
            assert_eq!(outage(&other, "12").await, None);
        }
    }

    /// A connected batch framework at the listener's address.
    fn batch_at(listener: &TcpListener) -> v1::FrameworkRecord {
        let mut batch = v1::FrameworkRecord { connected: true, ..framework("batch", "service:batch") };
        batch.info.as_mut().unwrap().webui_url = format!("http://{}", listener.local_addr().unwrap());
        batch
    }

    #[tokio::test]
    async fn a_connected_framework_that_does_not_answer_is_asked_once() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let batch = batch_at(&listener);
        let (sender, mut connections) = tokio::sync::mpsc::channel(16);
        let server = tokio::spawn(async move {
            while let Ok(connection) = listener.accept().await {
                sender.send(()).await.unwrap();
                drop(connection);
            }
        });
        explain_app(batch.info.as_ref().unwrap().webui_url.parse().unwrap(), "12").await.err().unwrap();
        let per_request = connections.recv_many(&mut Vec::new(), 16).await;
        assert!(outage(&batch, "12").await.unwrap().starts_with("the batch framework does not answer"));
        assert_eq!(connections.len(), per_request);
        server.abort();
    }

    #[tokio::test]
    async fn a_temporary_refusal_keeps_its_own_remedy() {
        let refusals = [
            (StatusCode::TOO_MANY_REQUESTS, json!({"message": "what to do"})),
            (StatusCode::INTERNAL_SERVER_ERROR, json!({"message": "what to do", "unavailable": "database"})),
        ];
        for (status, body) in refusals {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let batch = batch_at(&listener);
            let router = Router::new().fallback(async move || (status, Json(body)));
            let server = tokio::spawn(async move { axum::serve(listener, router).await });
            let text = outage(&batch, "12").await.unwrap();
            assert_eq!(text, "the batch framework cannot tell whether 12 is a job: what to do");
            server.abort();
        }
    }
}
