//! A day's work at the master's address, with one login. If `PROFFER_TEST_SCREENSHOTS` names a directory, a screenshot of
//! each step is saved there.

use super::{administrator, log_in};
use anyhow::{Context, Result};
use e2e::{
    browser::{Browser, ENTER, Screen},
    cluster::services::Services,
    roles::batch::Batch,
    wait::until,
};
use proffer_proto::v1::{self, access_service_client::AccessServiceClient};
use serde_json::{Value, json};
use std::{fs, path::PathBuf};

const APP: &str = "/shop/web";

/// It writes a page that must stay text, and a file that only its owner may read.
const COMMAND: &str = "umask 022; mkdir site; echo '<img id=planted src=x>' > site/a.html; umask 077; \
                       echo hidden-$((6*7)) > site/key; echo up $((6*7)); exec sleep 600";

const CONNECT: &str = "//button[.='Connect'][not(@disabled)]";

struct Visit<'a> {
    services: &'a Services,
    browser: Browser,
}

#[harness::test]
async fn one_login_is_enough_for_apps_files_terminals_and_jobs() -> Result<()> {
    super::isolate()?;
    let services = Services::start(1, |_| {}).await?;
    let _batch = Batch::start_without_links(&services.cluster).await?;
    let visit = Visit { services: &services, browser: Browser::start().await? };
    log_in(&visit.browser, &[&services.cluster.address], &administrator(&services.cluster)?).await?;
    visit.creates_an_app().await.context("the editor")?;
    visit.browses_files().await.context("files")?;
    visit.uses_a_terminal().await.context("the terminal")?;
    visit.submits_a_job().await.context("a job")?;
    visit.is_in_the_audit_log().await.context("the audit log")?;
    assert_eq!(visit.browser.take_errors().await?, [""; 0]);
    assert_eq!(visit.fetch("'../../v1/jobs'").await?[0], 404, "the master relays no API");
    Ok(())
}

impl Visit<'_> {
    /// Checks the address and the look of the current page.
    async fn check(&self, name: &str) -> Result<()> {
        let url = self.browser.url().await?;
        assert!(url.starts_with(&format!("https://{}/", self.services.cluster.address)), "{url}");
        assert_eq!(self.browser.faults_on(Screen::DESKTOP).await?, [""; 0], "{name}");
        let Some(directory) = std::env::var_os("PROFFER_TEST_SCREENSHOTS").map(PathBuf::from) else { return Ok(()) };
        fs::create_dir_all(&directory)?;
        self.browser.save_screenshot(&directory.join(format!("one-login-{name}.png"))).await
    }

    /// The status, disposition and text at an address, which is an expression in JavaScript.
    async fn fetch(&self, address: &str) -> Result<Value> {
        let parts = "[answer.status, answer.headers.get('content-disposition'), await answer.text()]";
        self.browser.run(&format!("return fetch({address}).then(async answer => {parts})"), json!([])).await
    }

    async fn follow(&self, label: &str) -> Result<()> {
        self.browser.click(&format!("//a[.='{label}']")).await
    }

    async fn creates_an_app(&self) -> Result<()> {
        let browser = &self.browser;
        self.follow("Services").await?;
        self.follow("New app").await?;
        let app = json!({"id": APP, "cmd": COMMAND, "cpus": 0.5, "mem": 64});
        browser.fill("//textarea[@name='definition']", &format!("{app:#}")).await?;
        browser.click("//button[.='Dry run']").await?;
        browser.has("//h2[.='Dry run']").await?;
        self.check("dry-run").await?;
        assert_eq!(self.services.marathon.api.get("/v2/apps").await?["apps"], json!([]));
        browser.click("//button[.='Apply']").await?;
        // Both arrive on the open page, through the master.
        browser.shows("1 of 1").await?;
        browser.has("//pre[contains(., 'up 42')]").await?;
        self.check("app").await
    }

    async fn browses_files(&self) -> Result<()> {
        let browser = &self.browser;
        browser.click("//tbody//a[contains(@href, '/ui/tasks/')]").await?;
        self.follow("Files").await?;
        browser.has("//a[.='stdout']").await?;
        self.check("files").await?;
        self.follow("site/").await?;
        self.follow("key").await?;
        assert!(!browser.shows("may be a secret").await?.contains("hidden-42"));
        self.follow("site").await?;
        self.follow("a.html").await?;
        browser.shows("<img id=planted src=x>").await?;
        assert_eq!(browser.count("//*[@id='planted']").await?, 0);
        self.check("file").await?;
        let download = self.fetch("document.querySelector('.actions a').href").await?;
        assert_eq!(download, json!([200, "attachment; filename*=UTF-8''a.html", "<img id=planted src=x>\n"]));
        Ok(())
    }

    async fn connect(&self) -> Result<()> {
        self.browser.click(CONNECT).await?;
        self.browser.shows("Connected.").await.map(drop)
    }

    async fn uses_a_terminal(&self) -> Result<()> {
        let browser = &self.browser;
        self.follow("Terminal").await?;
        self.connect().await?;
        browser.press(&format!("cat site/a.html; printf '\\33[1;32m%s\\33[m\\n' $((7*8)){ENTER}")).await?;
        browser.has("//div[@class='screen']//span[@class='bold'][.='56']").await?;
        browser.shows("<img id=planted src=x>").await?;
        self.check("terminal").await?;
        browser.press(&format!("exit 3{ENTER}")).await?;
        browser.shows("exited with code 3").await?;

        self.connect().await?;
        let seconds = format!("8{:09}", std::process::id());
        browser.press(&format!("sleep {seconds}{ENTER}")).await?;
        let line = format!("sleep\0{seconds}\0");
        let is_it =
            |process: fs::DirEntry| fs::read(process.path().join("cmdline")).is_ok_and(|is| is == line.as_bytes());
        let runs = || fs::read_dir("/proc").is_ok_and(|processes| processes.flatten().any(is_it));
        until("the command runs", async || runs().then_some(())).await?;
        self.follow("Jobs").await?;
        until("leaving the page ends the command", async || (!runs()).then_some(())).await
    }

    async fn submits_a_job(&self) -> Result<()> {
        let browser = &self.browser;
        self.follow("Submit a job").await?;
        browser.fill("//textarea[@name='script']", "echo first\necho result $((9*9))").await?;
        self.check("submit").await?;
        browser.click("//button[.='Submit']").await?;
        browser.has("//pre[contains(., 'result 81')]").await?;
        self.check("job").await
    }

    /// Each change is there once, in the name of the user.
    async fn is_in_the_audit_log(&self) -> Result<()> {
        let cluster = &self.services.cluster;
        let client = AccessServiceClient::new(cluster.auth.channel(&cluster.address).await?);
        until("the app, the terminal and the job are recorded", async || {
            let entries = client.clone().list_audit(v1::ListAuditRequest::default()).await.ok()?.into_inner().entries;
            let done = || entries.iter().filter(|entry| entry.principal.starts_with("user:") && entry.result == "done");
            let relayed =
                |role| done().filter(|one| one.server.starts_with(role) && one.address.contains(" via ")).count();
            let has_terminal =
                done().any(|entry| entry.action == "run command in task" && entry.object.ends_with(": sh"));
            (relayed("marathon") == 1 && relayed("batch") == 1 && has_terminal).then_some(())
        })
        .await
    }
}
