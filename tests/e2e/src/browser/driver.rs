//! A headless Chromium behind its WebDriver server.

use crate::{
    ports::own_port,
    process::{Process, descendants::KillOnDrop},
    wait::{WAIT_TIMEOUT, until},
};
use anyhow::{Context, Result, ensure};
use reqwest::{Client, Method};
use serde_json::{Value, json};
use std::path::Path;
use tempfile::TempDir;

/// Chromium starts without a window, and reaches nothing but loopback addresses. It ends when the pipe to its driver
/// closes, so a killed test leaves no browser behind.
const FLAGS: [&str; 13] = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--no-first-run",
    "--no-proxy-server",
    "--hide-scrollbars",
    "--remote-debugging-pipe",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-dev-shm-usage",
    "--disable-features=BackForwardCache",
    "--password-store=basic",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.*",
];

/// One WebDriver session. Its processes and its profile go when this is dropped.
#[derive(Debug)]
pub(super) struct Driver {
    http: Client,
    /// The URL below which commands are sent.
    base: String,
    _browser: KillOnDrop,
    process: Process,
    _directory: TempDir,
}

impl Driver {
    pub(super) async fn start() -> Result<Self> {
        harness::require!(Program("chromedriver"));
        let directory = harness::directory("browser").context("make a directory")?;
        let home = directory.path().to_owned();
        let port = own_port()?;
        let places =
            ["HOME", "TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"].map(|name| (name, home.display().to_string()));
        let buses = ["DBUS_SESSION_BUS_ADDRESS", "DBUS_SYSTEM_BUS_ADDRESS"].map(|name| (name, "disabled:".to_owned()));
        let environment: Vec<_> =
            places.into_iter().chain(buses).map(|(name, value)| (name.to_owned(), value)).collect();
        let arguments = [format!("--port={port}")];
        let process =
            Process::start_with("chromedriver", &home, Path::new("chromedriver"), &arguments, &environment)?.watched();
        let http = Client::builder().no_proxy().tls_certs_only([]).timeout(2 * WAIT_TIMEOUT).build()?;
        let base = format!("http://127.0.0.1:{port}");
        let mut driver = Self { http, base, _browser: KillOnDrop(home), process, _directory: directory };
        let listens = until("chromedriver listens", async || driver.get("/status").await.ok()).await;
        listens.with_context(|| driver.process.printed())?;
        let session = driver.post("/session", capabilities()).await.with_context(|| driver.process.printed())?;
        driver.base += &format!("/session/{}", session["sessionId"].as_str().context("the session has no id")?);
        Ok(driver)
    }

    pub(super) async fn get(&self, path: &str) -> Result<Value> {
        self.send(Method::GET, path, String::new()).await
    }

    pub(super) async fn post(&self, path: &str, body: Value) -> Result<Value> {
        self.send(Method::POST, path, body.to_string()).await
    }

    /// Sends a command of the DevTools protocol, for what WebDriver lacks.
    pub(super) async fn devtools(&self, command: &str, parameters: Value) -> Result<Value> {
        self.post("/goog/cdp/execute", json!({"cmd": command, "params": parameters})).await
    }

    async fn send(&self, method: Method, path: &str, body: String) -> Result<Value> {
        let request = self.http.request(method, format!("{}{path}", self.base)).body(body);
        let answer = request.header("content-type", "application/json").send().await.context("ask chromedriver")?;
        let status = answer.status();
        let mut answer: Value = serde_json::from_slice(&answer.bytes().await?).context("read chromedriver's answer")?;
        ensure!(status.is_success(), "{path}: {}", answer["value"]["message"]);
        Ok(answer["value"].take())
    }
}

/// Each cluster has an authority of its own, so the browser accepts any certificate.
fn capabilities() -> Value {
    let timeout_ms = WAIT_TIMEOUT.as_secs() * 1000;
    json!({"capabilities": {"alwaysMatch": {
        "acceptInsecureCerts": true,
        "timeouts": {"pageLoad": timeout_ms, "script": timeout_ms},
        "goog:loggingPrefs": {"browser": "SEVERE"},
        "goog:chromeOptions": {"args": FLAGS},
    }}})
}
