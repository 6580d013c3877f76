//! Asks the frameworks that serve HTTP about an app or a job.

use super::Explained;
use crate::{
    job::{self, Target},
    output::polling::RetryableError,
    services::{app::describe as describe_app, client::Marathon, refusal::Refusal},
};
use anyhow::Result;
use marathon_lite_api::WithJson;
use proffer_client::{api_address::ApiAddress, discovery::Discovery};
use proffer_framework::operator::{Operator, v1};

/// What the frameworks say about a name.
pub(super) enum Served {
    Explained(Explained),
    /// Every framework that could have the name has answered.
    Unknown,
    /// A framework that could have the name does not answer. The text says so.
    Unanswered(String),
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
    Unknown,
    Unanswered,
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

    fn describe_outage(self, subject: &str) -> String {
        let (title, object) = match self {
            Self::Marathon => ("marathon-lite", "an app or pod"),
            Self::Batch => ("the batch framework", "a job"),
        };
        format!("{title} does not answer, and {subject} may be {object}. Check the network and `proffer status`")
    }
}

/// Asks all frameworks, or `only` the one with this id.
pub(super) async fn explain_served(operator: &mut Operator, subject: &str, only: Option<&str>) -> Result<Served> {
    let mut frameworks = operator.frameworks().await?;
    frameworks.retain(|framework| only.is_none_or(|id| framework.id == id));
    Ok(ask_all(&frameworks, operator.discovery(), subject).await)
}

async fn ask_all(frameworks: &[v1::FrameworkRecord], discovery: &Discovery, subject: &str) -> Served {
    let mut unanswered = None;
    for framework in frameworks.iter().filter(|framework| is_trusted(framework)) {
        let Some(info) = &framework.info else { continue };
        let reply = if framework.connected { ask(&info.webui_url, subject).await } else { Reply::Unanswered };
        match reply {
            Reply::Explained(explained) => return Served::Explained(explained),
            Reply::Unknown => {}
            Reply::Unanswered => {
                let kind = Kind::of(info, discovery).filter(|kind| kind.may_have(subject));
                unanswered = unanswered.or(kind);
            }
        }
    }
    unanswered.map_or(Served::Unknown, |kind| Served::Unanswered(kind.describe_outage(subject)))
}

/// Whether a framework still exists, and may receive the caller's credential.
fn is_trusted(framework: &v1::FrameworkRecord) -> bool {
    !framework.removed && access::may_redirect(&framework.principal)
}

/// Asks for an app, and then for a job. A framework that has neither answers with an error.
async fn ask(url: &str, subject: &str) -> Reply {
    let Ok(address) = url.parse::<ApiAddress>() else { return Reply::Unknown };
    let app_refusal = match explain_app(address.clone(), subject).await {
        Ok(explained) => return Reply::Explained(explained),
        Err(refusal) => refusal,
    };
    let job_refusal = match job::describe(address, subject).await {
        Ok((text, json)) => return Reply::Explained(Explained { text, json }),
        Err(error) => error.downcast::<job::Refusal>(),
    };
    let is_unanswered = app_refusal.is_passing() || job_refusal.is_ok_and(|refusal| refusal.is_passing());
    if is_unanswered { Reply::Unanswered } else { Reply::Unknown }
}

async fn explain_app(address: ApiAddress, subject: &str) -> Result<Explained, Refusal> {
    let WithJson { value, json } = Marathon::of(vec![address])?.get(format!("explain/{subject}")).await?;
    Ok(Explained { text: describe_app(&value), json })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_client::discovery::Store;

    /// A framework that is not connected.
    fn framework(name: &str, principal: &str) -> v1::FrameworkRecord {
        v1::FrameworkRecord {
            principal: principal.to_owned(),
            info: Some(v1::FrameworkInfo { name: name.to_owned(), ..v1::FrameworkInfo::default() }),
            ..v1::FrameworkRecord::default()
        }
    }

    async fn outage(framework: &v1::FrameworkRecord, subject: &str) -> Option<String> {
        let discovery = Discovery::new(Vec::new(), Store::default());
        match ask_all(std::slice::from_ref(framework), &discovery, subject).await {
            Served::Unanswered(outage) => Some(outage),
            Served::Explained(_) | Served::Unknown => None,
        }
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
    async fn other_frameworks_and_removed_ones_cause_no_outage() {
        let removed = v1::FrameworkRecord { removed: true, ..framework("batch", "service:batch") };
        for other in [removed, framework("cache", "anonymous"), framework("batch", "user:ann")] {
            assert_eq!(outage(&other, "12").await, None);
        }
    }

    #[tokio::test]
    async fn a_connected_framework_may_not_answer_either() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut batch = v1::FrameworkRecord { connected: true, ..framework("batch", "service:batch") };
        batch.info.as_mut().unwrap().webui_url = format!("http://{}", listener.local_addr().unwrap());
        let server = tokio::spawn(async move {
            while let Ok(connection) = listener.accept().await {
                drop(connection);
            }
        });
        assert!(outage(&batch, "12").await.is_some());
        server.abort();
    }
}
