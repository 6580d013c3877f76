//! What people do with the console, step by step on one cluster.

use super::{administrator, log_in};
use anyhow::{Context, Result};
use e2e::{
    browser::{Browser, ENTER, Screen},
    cluster::{
        all_roles::{FAILING_APP, LAST_WORDS, add_viewer, crash_loop},
        running::Running,
        services::Services,
    },
    wait::until,
};
use harness::hosts;
use serde_json::json;

/// The app that is scaled.
const WEB: &str = "/shop/web";

/// The buttons at the top of a page, and all forms that change something.
const ACTIONS: &str = "//div[contains(@class, 'actions')]/* | //form[@method='post']";

const SCALE: &str = "//summary[.='Scale']";
const INSTANCES: &str = "//details[@open]//input[@type='number']";
const CONFIRM: &str = "//details[@open]//button";

/// A line that would change the page if it were taken for markup, or a terminal if it were printed as it is.
const MARKUP: &str = r#"</pre><img id="planted" src="x" onerror="document.title=1"><script>throw 1</script>"#;

/// A person at a browser.
struct Desk<'a> {
    services: &'a Services,
    browser: Browser,
}

#[harness::test]
async fn people_find_problems_and_act_as_far_as_they_may() -> Result<()> {
    super::isolate()?;
    let services = Services::start(2, |_| {}).await?;
    let web = json!({"id": WEB, "cmd": "sleep 600", "cpus": 0.1, "mem": 16});
    services.marathon.api.post("/v2/apps", &web).await?;

    let visitor = Desk { services: &services, browser: Browser::start().await? };
    visitor.is_refused_without_a_token().await.context("a stranger")?;
    visitor.log_in(&add_viewer(&services.cluster, "joe").await?).await?;
    visitor.looks_but_cannot_act().await.context("a viewer")?;
    drop(visitor);

    let operator = Desk { services: &services, browser: Browser::start().await? };
    operator.log_in(&administrator(&services.cluster)?).await?;
    operator.finds_a_crash_loop().await.context("a crash loop")?;
    operator.scales_with_the_mouse(3).await.context("scaling")?;
    operator.scales_with_the_keyboard().await.context("the keyboard")?;
    operator.scales_without_scripts().await.context("without scripts")?;
    operator.follows_a_log().await.context("a log")?;
    operator.drains_an_agent().await.context("a drain")?;
    assert_eq!(operator.browser.take_errors().await?, [""; 0]);
    Ok(())
}

impl Desk<'_> {
    async fn log_in(&self, token: &str) -> Result<()> {
        log_in(&self.browser, &[&self.services.cluster.address, &self.services.marathon.api.address], token).await
    }

    async fn open_on_master(&self, path: &str) -> Result<()> {
        self.browser.open(&format!("https://{}{path}", self.services.cluster.address)).await
    }

    async fn open_web(&self) -> Result<()> {
        self.browser.open(&format!("https://{}/ui/apps{WEB}", self.services.marathon.api.address)).await
    }

    /// Waits until the app runs so many instances and its deployment is over.
    async fn web_runs(&self, instances: u64) -> Result<()> {
        let api = &self.services.marathon.api;
        let is_so = |answer: &serde_json::Value| {
            let app = &answer["app"];
            (app["instances"] == instances && app["tasksRunning"] == instances && app["deployments"] == json!([]))
                .then_some(())
        };
        api.shows(&format!("{instances} instances run"), &format!("/v2/apps{WEB}"), is_so).await
    }

    /// Changes nothing but lets a test see later that the page has not been loaded anew.
    async fn mark_page(&self) -> Result<()> {
        self.browser.run("window.isMarked = true", json!([])).await.map(drop)
    }

    async fn is_page_marked(&self) -> Result<bool> {
        Ok(self.browser.run("return window.isMarked", json!([])).await? == true)
    }

    async fn is_refused_without_a_token(&self) -> Result<()> {
        let browser = &self.browser;
        assert!(browser.log_in(&self.services.cluster.address, "wrong").await.is_err());
        self.open_on_master("/ui/agents").await?;
        assert_eq!(browser.status().await?, 401);
        let text = browser.shows("paste your token as the password").await?;
        assert!(!text.contains(&hosts::name(2)), "{text}");
        browser.has("//a[.='Log in'][contains(@href, '/login')]").await
    }

    async fn looks_but_cannot_act(&self) -> Result<()> {
        let browser = &self.browser;
        self.web_runs(1).await?;
        self.open_on_master("/ui/agents").await?;
        browser.click(&hosts::adapt("//main//a[.='machine-2']")).await?;
        browser.has(&hosts::adapt("//h1[.='machine-2']")).await?;
        browser.has("//footer[contains(., 'joe')]").await?;
        assert_eq!(browser.count(ACTIONS).await?, 0);
        self.open_web().await?;
        browser.has(&format!("//h1[contains(., '{WEB}')]")).await?;
        assert_eq!(browser.count(ACTIONS).await?, 0);

        // As from a page that was opened while the user still had the permission.
        let post = "document.body.insertAdjacentHTML('beforeend', arguments[0]); document.body.lastChild.submit()";
        let fields = format!(r#"<input name="app" value="{WEB}"><input name="instances" value="0">"#);
        browser
            .run(post, json!([format!(r#"<form method="post" action="/ui/actions/scale">{fields}</form>"#)]))
            .await?;
        browser.has("//h1[.='Not allowed']").await?;
        assert_eq!(browser.status().await?, 403);
        browser.shows("deploy").await?;
        self.web_runs(1).await
    }

    async fn finds_a_crash_loop(&self) -> Result<()> {
        let browser = &self.browser;
        self.open_on_master("/").await?;
        self.mark_page().await?;
        self.services.marathon.api.post("/v2/apps", &crash_loop()).await?;
        browser.shows(&format!("{FAILING_APP} keeps failing")).await?;
        assert!(self.is_page_marked().await?, "the problem appears on the open page");

        browser.click(&format!("//article//a[.='{FAILING_APP}']")).await?;
        browser.has(&format!("//h1[contains(., '{FAILING_APP}')]")).await?;
        // The command on the page contains the words too, so they must be in the output.
        browser.has(&format!("//pre[contains(., '{LAST_WORDS}')]")).await?;
        browser.has("//article[contains(., 'exited with code 3')]").await?;
        self.services.marathon.api.delete(&format!("/v2/apps{FAILING_APP}?force=true")).await.map(drop)
    }

    async fn scales_with_the_mouse(&self, instances: u64) -> Result<()> {
        let browser = &self.browser;
        self.open_web().await?;
        browser.click(SCALE).await?;
        browser.shows(&format!("proffer app scale {WEB}")).await?;
        browser.fill(INSTANCES, &instances.to_string()).await?;
        browser.click(CONFIRM).await?;
        self.web_runs(instances).await
    }

    async fn scales_with_the_keyboard(&self) -> Result<()> {
        let browser = &self.browser;
        self.open_web().await?;
        browser.tab_to(SCALE).await?;
        browser.press(ENTER).await?;
        // Tab selects the old number, so typing replaces it.
        browser.tab_to(INSTANCES).await?;
        browser.press(&format!("1{ENTER}")).await?;
        self.web_runs(1).await?;
        browser.shows("1 of 1").await.map(drop)
    }

    async fn scales_without_scripts(&self) -> Result<()> {
        let browser = &self.browser;
        browser.allow_scripts(false).await?;
        self.scales_with_the_mouse(2).await?;
        assert_eq!(browser.run("return typeof refresh", json!([])).await?, "undefined");
        self.open_web().await?;
        browser.shows("2 of 2").await?;
        browser.allow_scripts(true).await
    }

    async fn follows_a_log(&self) -> Result<()> {
        let browser = &self.browser;
        let home = self.services.cluster.home();
        let wait = |name: &str| format!("until [ -e {} ]; do sleep 0.1; done", home.join(name).display());
        let steps = [
            "echo started".to_owned(),
            wait("markup"),
            r#"printf '%s\033[2J\007\n' "$MARKUP""#.to_owned(),
            wait("long"),
            r"head -c 10000000 /dev/zero | tr '\0' x; echo; echo the end; sleep 600".to_owned(),
        ];
        let app = json!({"id": "/talker", "cmd": steps.join("; "), "env": {"MARKUP": MARKUP}, "cpus": 0.5, "mem": 64});
        self.services.marathon.api.post("/v2/apps", &app).await?;
        self.open_on_master("/ui/tasks").await?;
        browser.fill("//form[@class='filter']/input[@name='q']", "talker").await?;
        browser.shows("1 of ").await?;
        browser.click("//tbody//a[contains(@href, '/ui/tasks/')][contains(@href, 'talker')]").await?;
        browser.has("//pre[contains(., 'started')]").await?;
        self.mark_page().await?;

        std::fs::write(home.join("markup"), "")?;
        browser.has(&format!("//pre[contains(., '{MARKUP}␛[2J␇')]")).await?;
        assert_eq!(browser.count("//*[@id='planted'] | //main//script").await?, 0);

        std::fs::write(home.join("long"), "")?;
        browser.has("//pre[contains(., 'xxxx\nthe end')]").await?;
        let shown = browser.text().await?.len();
        assert!(shown < 1_000_000, "the page keeps {shown} bytes of the line");
        assert!(self.is_page_marked().await?, "the output appears on the open page");
        assert_eq!(browser.faults_on(Screen::DESKTOP).await?, [""; 0]);
        self.services.marathon.api.delete("/v2/apps/talker?force=true").await.map(drop)
    }

    async fn drains_an_agent(&self) -> Result<()> {
        let browser = &self.browser;
        let api = &self.services.marathon.api;
        let tasks = api.tasks(WEB).await?;
        let host = tasks[0]["host"].as_str().context("a task has a host")?;
        self.open_on_master("/ui/agents").await?;
        browser.click(&format!("//main//a[.='{host}']")).await?;
        browser.click("//div[contains(@class, 'actions')]/a[starts-with(., 'Drain')]").await?;
        browser.shows("other agents have room").await?;
        browser.click("//form[@method='post'][contains(@action, 'drain')]//button").await?;
        browser.has("//span[contains(@class, 'chip')][contains(., 'drained')]").await?;
        until("the app runs on the other agent", async || {
            let tasks = api.tasks(WEB).await.ok()?;
            (tasks.len() == 2 && tasks.iter().all(|task| task["host"] != host)).then_some(())
        })
        .await
    }
}
