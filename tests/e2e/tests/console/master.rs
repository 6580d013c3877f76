//! The master's pages, over HTTP.

use anyhow::{Context, Result};
use e2e::{cluster::manual::ManualCluster, wait::until};
use proffer_client::{credentials::Credential, requests::Sender};
use reqwest::{Method, StatusCode, header};
use serde_json::Value;

/// A browser without scripts, logged in with a token.
struct Visitor {
    master: String,
    credential: Credential,
    sender: Sender,
}

impl Visitor {
    async fn new(site: &ManualCluster, name: &str, permissions: &str) -> Result<Self> {
        let token = site.run(&format!("user add {name} --may {permissions} --quiet")).await?;
        let sender = Sender::new(|| reqwest::Client::builder().no_proxy().redirect(reqwest::redirect::Policy::none()));
        Ok(Self { master: site.masters.clone(), credential: Credential::of_token(token.parse()?, "in a test"), sender })
    }

    async fn send(&self, method: Method, path: &str, form: &str) -> Result<(StatusCode, String)> {
        let url = format!("https://{}{path}", self.master).parse()?;
        let request = self.sender.request(Some(&self.credential), &method, &url)?.header(header::ACCEPT, "text/html");
        let response = request.body(form.to_owned()).send().await?;
        Ok((response.status(), response.text().await?.replace("&#x2f;", "/")))
    }

    async fn get(&self, path: &str) -> Result<(StatusCode, String)> {
        self.send(Method::GET, path, "").await
    }

    /// Waits until a page contains a text.
    async fn sees(&self, path: &str, text: &str) -> Result<String> {
        let shown = until(text, async || self.get(path).await.ok().filter(|(_, html)| html.contains(text))).await;
        Ok(shown.context(format!("{:?}", self.get(path).await))?.1)
    }
}

#[harness::test]
async fn pages_show_each_viewer_what_they_may_see_and_do() -> Result<()> {
    let site = ManualCluster::new()?;
    let master = site.found("").await?;
    let token = site.run("token create agent --quiet").await?;
    let _agent = site.agent("agent", &format!("--join {token} --hostname n1"))?;
    site.connected(1).await?;
    let operator = Visitor::new(&site, "olga", "operator").await?;
    let viewer = Visitor::new(&site, "victor", "view").await?;
    let other = Visitor::new(&site, "otto", "jobs").await?;

    // The output differs from the command, which viewers may see.
    site.run_as("", "run --name <b>failing -- echo $((6*7))-private; exit 3").await?;
    let tasks: Value = serde_json::from_str(&site.run("tasks --json").await?)?;
    let [framework, task, agent] =
        ["framework_id", "id", "agent_id"].map(|name| tasks[0][name].as_str().unwrap_or_default());
    let page = format!("/ui/tasks/{framework}/{}", task.replace('<', "%3C").replace('>', "%3E"));
    let list = viewer.sees("/ui/tasks?q=FAILED+n1", "exit code 3").await?;
    assert!(list.contains(&page) && !list.contains("<b>failing"), "{list}");
    viewer.sees("/ui/tasks?q=-failed", "Nothing matches the filter.").await?;
    viewer.sees("/ui/find?q=n1", &format!("/ui/agents/{agent}")).await?;
    operator.sees(&page, "42-private").await?;
    assert!(!viewer.sees(&page, "lacks the permission operate").await?.contains("42-private"));
    assert_eq!(other.get(&page).await?.0, StatusCode::NOT_FOUND);
    assert!(!other.sees("/", "You have no tasks.").await?.contains("n1"));

    let agent_page = format!("/ui/agents/{agent}");
    let form = format!("agent={agent}");
    assert!(!viewer.sees(&agent_page, "active").await?.contains("/ui/actions/"));
    let (status, refusal) = viewer.send(Method::POST, "/ui/actions/drain", &form).await?;
    assert!(status == StatusCode::FORBIDDEN && refusal.contains("<h1>Not allowed"), "{refusal}");
    let (status, wrong) = operator.send(Method::POST, "/ui/actions/drain", &format!("{form}&deadline=soon")).await?;
    assert!(status == StatusCode::BAD_REQUEST && wrong.contains("such as 90s"), "{wrong}");
    assert_eq!(operator.send(Method::POST, "/ui/actions/drain", &form).await?.0, StatusCode::SEE_OTHER);
    operator.sees(&agent_page, "Reactivate n1").await?;
    viewer.sees("/ui/history?only=actions", "user:olga").await?;

    // A new process has only the history.
    drop(master);
    let _master = site.found("").await?;
    operator.sees(&page, "42-private").await?;
    Ok(())
}
