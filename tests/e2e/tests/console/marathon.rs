//! The pages, problems, history and metrics of marathon-lite, over HTTP.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Cluster, Plan, services::Services},
    external::zookeeper::Ensemble,
    roles::marathon::Marathon,
    wait::until,
};
use nix::sys::signal::Signal;
use proffer_client::{credentials::Credential, requests::Sender, tls::Expected};
use proffer_proto::v1::{
    self, access_service_client::AccessServiceClient, history_service_client::HistoryServiceClient,
    status_service_client::StatusServiceClient,
};
use reqwest::{Method, RequestBuilder, Response, redirect::Policy};
use serde_json::{Value, json};
use tonic::transport::Channel;

/// Fails with a line of output if the variable `DB_HOST` is set.
const COMMAND: &str =
    r#"if [ -n "$DB_HOST" ]; then echo "<b>no $((6*7))</b>"; exit 3; fi; echo "up $((6*7))"; exec sleep 600"#;

/// Somebody with a browser at one server.
struct Viewer {
    sender: Sender,
    credential: Credential,
    address: String,
}

impl Viewer {
    fn new(credential: Credential, marathon: &Marathon) -> Self {
        let sender = Sender::new(|| reqwest::Client::builder().redirect(Policy::none())).expecting(Expected::Anybody);
        Self { sender, credential, address: marathon.api.address.clone() }
    }

    /// A new user with these permissions.
    async fn user(services: &Services, name: &str, granted: &str) -> Result<Self> {
        let account = Some(v1::AccountChange { granted: granted.to_owned(), ..Default::default() });
        let request = v1::UserRequest { name: name.to_owned(), account, ..Default::default() };
        let created = AccessServiceClient::new(master(&services.cluster).await?).add_user(request).await?;
        Ok(Self::new(Credential::of_token(created.into_inner().token.parse()?, "with a token"), &services.marathon))
    }

    fn request(&self, method: &Method, path: &str) -> Result<RequestBuilder> {
        let url = format!("http://{}{path}", self.address).parse()?;
        Ok(self.sender.request(Some(&self.credential), method, &url)?)
    }

    async fn get(&self, path: &str) -> Result<Response> {
        Ok(self.request(&Method::GET, path)?.header("accept", "text/html").send().await?)
    }

    /// The page, once it contains all these texts.
    async fn sees(&self, path: &str, texts: &[&str]) -> Result<String> {
        let page = async || Ok::<_, anyhow::Error>(self.get(path).await?.text().await?.replace("&#x2f;", "/"));
        let complete = || async { page().await.ok().filter(|page| texts.iter().all(|text| page.contains(text))) };
        match until(&format!("{path} shows {texts:?}"), complete).await {
            Ok(page) => Ok(page),
            Err(error) => Err(error.context(page().await?)),
        }
    }

    /// Posts a form. Returns the status and where the answer leads.
    async fn press(&self, action: &str, form: &str) -> Result<(u16, String)> {
        let request = self.request(&Method::POST, &format!("/ui/actions/{action}"))?;
        let request = request.header("content-type", "application/x-www-form-urlencoded").body(form.to_owned());
        Ok(outcome(&request.send().await?))
    }

    /// Posts the editor's form. Returns the status and the page.
    async fn edit(&self, fields: &[(&str, &str)]) -> Result<(u16, String)> {
        let form = reqwest::Url::parse_with_params("http://form", fields)?.query().unwrap_or_default().to_owned();
        let request = self.request(&Method::POST, "/ui/actions/apply")?;
        let response = request.header("content-type", "application/x-www-form-urlencoded").body(form).send().await?;
        Ok((response.status().as_u16(), unescaped(&response.text().await?)))
    }
}

fn outcome(response: &Response) -> (u16, String) {
    let location = response.headers().get("location").and_then(|location| location.to_str().ok());
    (response.status().as_u16(), location.unwrap_or_default().to_owned())
}

async fn master(cluster: &Cluster) -> Result<Channel> {
    cluster.auth.channel(&cluster.address).await
}

fn app(id: &str) -> Value {
    json!({"id": id, "cmd": COMMAND, "cpus": 0.1, "mem": 32, "portDefinitions": []})
}

/// The problems of apps and deployments that the master knows.
async fn problems(cluster: &Cluster) -> Option<Vec<v1::Problem>> {
    let status =
        StatusServiceClient::new(master(cluster).await.ok()?).get_status(v1::GetStatusRequest {}).await.ok()?;
    let is_of_app = |problem: &v1::Problem| problem.subjects.iter().any(|subject| subject.kind == "app");
    Some(status.into_inner().problems.into_iter().filter(is_of_app).collect())
}

/// The events about the deployments of an app, the oldest first, once there are this many.
async fn deployment_events(cluster: &Cluster, app: &str, count: usize) -> Result<Vec<v1::HistoryEvent>> {
    until("the history has the deployments", || async {
        let subject = Some(v1::Subject { kind: "app".into(), id: app.into(), ..Default::default() });
        let mut client = HistoryServiceClient::new(master(cluster).await.ok()?);
        let page = client.list_events(v1::ListEventsRequest { subject, ..Default::default() }).await.ok()?;
        let events = page.into_inner().events.into_iter().rev().filter(|event| event.kind.starts_with("deployment_"));
        Some(events.collect::<Vec<_>>()).filter(|events| events.len() >= count)
    })
    .await
}

#[harness::test]
async fn a_crash_loop_is_shown_everywhere_until_it_is_rolled_back() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let cluster = &services.cluster;
    let admin = Viewer::new(cluster.auth.credential(), &services.marathon);
    let good = api.post("/v2/apps", &app("/shop/web")).await?["version"].as_str().context("a version")?.to_owned();
    admin.sees("/ui/apps/shop/web", &["1 of 1 running", "up 42"]).await?;
    api.settles().await?;
    api.put("/v2/apps/shop/web", &json!({"env": {"DB_HOST": "hunter2"}})).await?;

    let problem = until("the master knows the crash loop", || async { problems(cluster).await?.pop() }).await?;
    assert_eq!((problem.kind.as_str(), problem.title.as_str()), ("crash_loop", "/shop/web keeps failing"));
    assert!(problem.reason.contains("3”") && problem.reason.contains("a change to env.DB_HOST"), "{problem:?}");
    admin.sees("/", &["keeps failing", "href=\"./ui/apps/shop/web\"", "env.DB_HOST"]).await?;
    let page = admin.sees("/ui/apps/shop/web", &["keeps failing", "Roll back to ", "&lt;b&gt;no 42", &good]).await?;
    assert!(!page.contains("hunter2") && !page.contains("<b>no "), "{page}");
    let metrics = api.text("/metrics").await?;
    for line in
        ["app_problem{app=\"/shop/web\"} 1\n", "app_instances_wanted{app=\"/shop/web\"} 1\n", "app_restarts_total{"]
    {
        assert!(metrics.contains(&format!("\nproffer_marathon_{line}")), "{line} in {metrics}");
    }

    let pressed = admin.press("rollback", &format!("app=/shop/web&version={good}&force=true")).await?;
    assert_eq!(pressed, (303, "../../ui/apps/shop/web".to_owned()));
    until("the problem is gone", || async { problems(cluster).await.filter(Vec::is_empty) }).await?;
    let events = deployment_events(cluster, "/shop/web", 6).await?;
    let change = events.iter().find(|event| event.summary.ends_with("started: change env.DB_HOST of /shop/web"));
    let change = change.with_context(|| format!("{events:#?}"))?;
    assert_eq!(change.principal, "user:admin");
    admin.sees(&format!("/ui/deployments/{}", change.subjects[0].id), &["change env.DB_HOST of", "user:admin"]).await?;

    services.cluster.master.signal(Signal::SIGKILL)?;
    admin.sees("/ui/apps/shop/web", &["1 of 1 running", "The master ", "Scale"]).await?;
    Ok(())
}

#[harness::test]
async fn viewers_see_and_change_only_what_they_may() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    api.put("/v2/apps", &json!([app("/shop/web"), app("/bank/vault")])).await?;
    api.settles().await?;
    let alice = Viewer::user(&services, "alice", "deploy:/shop").await?;
    let vera = Viewer::user(&services, "vera", "view").await?;

    for (path, texts) in
        [("/ui/", &["/shop/web"][..]), ("/ui/deployments", &[]), ("/ui/apps/shop/web", &["up 42", "Scale"])]
    {
        let page = alice.sees(path, texts).await?;
        assert!(!page.contains("vault"), "{page}");
    }
    assert_eq!(alice.get("/ui/apps/bank/vault").await?.status(), 403);
    assert_eq!(outcome(&alice.get("/ui/apps/shop").await?), (303, "../../ui/?q=%2Fshop%2F".to_owned()));
    assert_eq!(alice.get("/ui/apps/shop/none").await?.status(), 404);
    let page = vera.sees("/ui/apps/bank/vault", &["1 of 1 running", "needs the permission"]).await?;
    assert!(!page.contains("up 42") && !page.contains("/ui/actions/"), "{page}");
    let framework = api.get("/v2/info").await?["frameworkId"].take();
    let task = api.tasks("/bank/vault").await?[0]["id"].take();
    let output = format!("/ui/output?framework={framework}&task={task}").replace('"', "");
    for viewer in [&alice, &vera] {
        assert_eq!(viewer.get(&output).await?.status(), 403);
        assert_eq!(viewer.press("scale", "app=/bank/vault&instances=0").await?.0, 403);
    }

    for form in ["app=/shop/web", "app=/shop/web&instances=-1", "app=/shop/web&instances=many", "instances=2"] {
        assert_eq!(alice.press("scale", form).await?.0, 400, "{form}");
    }
    assert_eq!(alice.press("scale", "app=/shop/web&instances=2").await?.0, 303);
    alice.sees("/ui/apps/shop/web", &["2 of 2 running"]).await?;
    until("the audit log has the change and the refusal", || async {
        let request =
            v1::ListAuditRequest { by: "user:alice".into(), action: "change app".into(), ..Default::default() };
        let listed = AccessServiceClient::new(master(&services.cluster).await.ok()?).list_audit(request).await.ok()?;
        let has =
            |object, result| listed.get_ref().entries.iter().any(|one| one.object == object && one.result == result);
        (has("/shop/web", "done") && has("/bank/vault", "refused")).then_some(())
    })
    .await?;

    for path in ["/", "/ui"] {
        let program = vera.request(&Method::GET, path)?.send().await?;
        assert_eq!(outcome(&program), (302, "/v2/info".to_owned()));
    }
    Ok(())
}

#[harness::test]
async fn a_standby_serves_pages_and_a_new_leader_repeats_no_event() -> Result<()> {
    let (cluster, ensemble) = tokio::try_join!(Plan::agents(1, "cpus:1;mem:256").start(), Ensemble::start(1))?;
    let home = cluster.directory.path();
    let zk = ensemble.address("/marathon");
    let start = async |name| Marathon::start(name, home, cluster.binary(), &cluster.address, &["--zk", &zk]).await;
    let first = start("first").await?;
    let second = start("second").await?;
    let viewer = Viewer::new(cluster.auth.credential(), &second);
    let mut changes = viewer.get("/ui/changes").await?;
    ensure!(changes.chunk().await?.is_some_and(|chunk| chunk.starts_with(b"data: ")), "a standby passes the stream on");

    let container =
        json!({"name": "main", "exec": {"command": {"shell": COMMAND}}, "resources": {"cpus": 0.1, "mem": 32}});
    first.api.post("/v2/pods", &json!({"id": "/pod", "containers": [container]})).await?;
    viewer.sees("/ui/apps/pod", &["1 of 1 running", ".main", "up 42"]).await?;
    first.api.settles().await?;
    assert_eq!(viewer.press("scale", "app=/pod&instances=50").await?.0, 303);
    assert_eq!(viewer.press("scale", "app=/pod&instances=2").await?.0, 409, "a deployment is in the way");
    let id = first.api.get("/v2/deployments").await?[0]["id"].as_str().context("a deployment")?.to_owned();
    viewer
        .sees(
            &format!("/ui/deployments/{id}"),
            &["scale /pod from 1 to 50 instances", " of 50 in service", "Roll back"],
        )
        .await?;
    deployment_events(&cluster, "/pod", 3).await?;

    first.process.signal(Signal::SIGTERM)?;
    second
        .api
        .shows("the standby leads", "/v2/leader", |told| (told["leader"] == *second.api.address).then_some(()))
        .await?;
    assert_eq!(viewer.press("rollback-deployment", &format!("deployment={id}")).await?.0, 303);
    viewer.sees("/ui/deployments?q=rolled", &["rolled back", "scale /pod from 1 to 50"]).await?;
    let events = deployment_events(&cluster, "/pod", 6).await?;
    let mut kinds: Vec<&str> = events.iter().map(|event| event.kind.trim_start_matches("deployment_")).collect();
    kinds.sort_unstable();
    assert_eq!(kinds, ["finished", "finished", "rolled_back", "started", "started", "started"]);
    Ok(())
}

fn unescaped(page: &str) -> String {
    page.replace("&#x2f;", "/").replace("&quot;", "\"").replace("&#x27;", "'")
}

/// The text between two others.
fn between<'a>(page: &'a str, start: &str, end: &str) -> Result<&'a str> {
    Ok(page.split_once(start).and_then(|(_, rest)| rest.split_once(end)).with_context(|| page.to_owned())?.0)
}

fn fingerprint(page: &str) -> Result<&str> {
    between(page, r#"name="checked" value=""#, "\"")
}

#[harness::test]
async fn the_editor_applies_only_what_a_dry_run_has_shown_and_keeps_hidden_values() -> Result<()> {
    let services = Services::start(1, |_| ()).await?;
    let api = &services.marathon.api;
    let admin = Viewer::new(services.cluster.auth.credential(), &services.marathon);
    admin.sees("/ui/", &["New app"]).await?;
    let mut new = app("/shop/web");
    new["env"] = json!({"KEY": "hunter2"});
    new["resourceLimits"] = json!({"mem": "unlimited"});
    new["cmd"] =
        "echo score $(if test $(cat /proc/self/oom_score_adj) -ge 250; then echo raised; fi); exec sleep 600".into();
    let new = new.to_string();
    let (status, page) = admin.edit(&[("definition", &new)]).await?;
    assert!(status == 200 && page.contains("create /shop/web") && page.contains("New instances: 1 on "), "{page}");
    assert_eq!(api.get("/v2/apps").await?["apps"], json!([]));
    assert_eq!(admin.edit(&[("definition", &new), ("checked", fingerprint(&page)?)]).await?.0, 303);
    admin.sees("/ui/apps/shop/web", &["1 of 1 running", "score raised", "mem:unlimited", "editor?app="]).await?;
    api.settles().await?;
    assert_eq!(admin.edit(&[("definition", &new)]).await?.0, 409);

    let page = unescaped(&admin.sees("/ui/editor?app=/shop/web", &["hunter2"]).await?);
    let mut shown: Value =
        serde_json::from_str(between(&page, "<textarea", "</textarea>")?.split_once('>').unwrap().1)?;
    // This is how the definition looks in a copy from somebody who may only view it.
    shown["env"]["KEY"] = "***".into();
    let edit = async |definition: &Value, checked: &str| {
        let text = format!("{definition:#}").replace('\n', "\r\n");
        admin.edit(&[("app", "/shop/web"), ("instances", "1"), ("definition", &text), ("checked", checked)]).await
    };
    assert!(edit(&shown, "").await?.1.contains("Nothing would change"));
    shown["mem"] = "<b>much".into();
    let (status, page) = edit(&shown, "").await?;
    assert!(status == 422 && page.contains("/mem: ") && page.contains("&lt;b&gt;much"), "{page}");
    shown["mem"] = 48.into();
    let (_, first) = edit(&shown, "").await?;
    assert!(first.contains("change mem of /shop/web") && !first.contains("hunter2"), "{first}");

    api.put("/v2/apps/shop/web", &json!({"instances": 0, "labels": {"team": "a"}})).await?;
    api.settles().await?;
    let (status, second) = edit(&shown, fingerprint(&first)?).await?;
    assert!(status == 200 && second.contains("labels.team"), "{second}");
    assert_eq!(edit(&shown, fingerprint(&second)?).await?.0, 303);
    let stored = &api.get("/v2/apps/shop/web").await?["app"];
    assert_eq!(json!([stored["mem"], stored["instances"], stored["env"]]), json!([48, 0, {"KEY": "hunter2"}]));
    assert_eq!(stored["resourceLimits"], json!({"mem": "unlimited"}));

    let (status, page) = admin.edit(&[("definition", "# A comment\r\nid: /other\r\ncmd: yes\r\n")]).await?;
    assert!(status == 200 && page.contains("create /other") && page.contains("proffer apply -f FILE"), "{page}");
    assert_eq!(admin.edit(&[("definition", "id: /a\ncmd: a\n---\nid: /b\ncmd: b")]).await?.0, 422);
    api.put("/v2/secrets/shop/key", &json!({"value": "hunter2"})).await?;
    assert!(!admin.sees("/ui/secrets", &["/shop/key"]).await?.contains("hunter2"));
    admin.sees("/ui/certificates", &["No app asks for a certificate"]).await?;
    admin.sees("/ui/apps/shop/web", &["proffer app rm /shop/web"]).await?;
    assert_eq!(admin.press("delete", "app=/shop/web&force=true").await?.0, 303);
    assert_eq!(api.get("/v2/apps").await?["apps"], json!([]));
    Ok(())
}
