//! Unmodified clients of other makers log in, and check the server with what `proffer ca show` prints.

use crate::security::{
    cluster::{Cluster, Role},
    support::{output, task_user, words},
};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, address},
    external::python::interpreter,
    process::Process,
    wait::until,
};
use serde_json::{Value, json};
use std::{fs, path::Path};
use tokio::process::Command;

/// The file with the authority's certificate, in the site's directory.
const AUTHORITY: &str = "authority.pem";

/// Chromium starts without a window, and reaches nothing but the address that it is given.
const CHROMIUM_FLAGS: &str = "--headless --no-sandbox --disable-gpu --no-first-run --no-proxy-server --dump-dom \
    --disable-background-networking --disable-component-update --disable-dev-shm-usage --password-store=basic";

async fn start(roles: &[Role]) -> Result<Cluster> {
    let cluster = Cluster::start(ManualCluster::new()?, roles, |_| String::new()).await?;
    fs::write(cluster.site.home().join(AUTHORITY), cluster.site.run("ca show").await?)?;
    Ok(cluster)
}

#[harness::test]
async fn marathons_clients_log_in() -> Result<()> {
    let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests");
    let python = interpreter(&tests.join("marathon/python/requirements.txt"))?;
    let cluster = start(&[Role::Marathon]).await?;
    let token = cluster.add_user("joe", &format!("--may deploy:/shop --unix-user {}", task_user()?)).await?;
    let mut command = Command::new(python);
    command.args(["-B", "-W", "ignore"]).arg(tests.join("security/clients/logins.py")).env_clear();
    command.env("MARATHON", format!("https://{}", cluster.address(Role::Marathon))).env("TOKEN", token);
    command.env("AUTHORITY", cluster.site.home().join(AUTHORITY)).env("DCOS_DIR", cluster.site.home().join("dcos"));
    output(&mut command).await.map(drop)
}

#[harness::test]
async fn prometheus_scrapes_with_a_token() -> Result<()> {
    harness::require!(Program("prometheus"));
    let roles = [Role::Master, Role::Agent, Role::Marathon, Role::Batch];
    let cluster = start(&roles[1..]).await?;
    let listen = address()?;
    let home = cluster.site.home();
    fs::write(home.join("token"), cluster.add_user("prometheus", "--may view").await?)?;
    let job = |name: &str| {
        let targets = json!([{"targets": roles.map(|role| cluster.address(role))}]);
        json!({"job_name": name, "scheme": "https", "tls_config": {"ca_file": AUTHORITY}, "static_configs": targets})
    };
    let mut viewer = job("viewer");
    viewer["authorization"] = json!({"credentials_file": "token"});
    let settings = json!({"global": {"scrape_interval": "2s"}, "scrape_configs": [viewer, job("stranger")]});
    fs::write(home.join("prometheus.yml"), settings.to_string())?;
    let flags = format!("--config.file prometheus.yml --storage.tsdb.path samples --web.listen-address {listen}");
    let prometheus = Process::start("prometheus", home, Path::new("prometheus"), &words(&flags))?.watched();

    let web = reqwest::Client::builder().no_proxy().tls_certs_only([]).build()?;
    let is_as_expected = |target: &&Value| match target["scrapePool"].as_str() {
        Some("viewer") => target["health"] == "up",
        _ => target["lastError"].as_str().is_some_and(|error| error.contains("401")),
    };
    let targets = async || {
        let answer = web.get(format!("http://{listen}/api/v1/targets")).send().await.ok()?.bytes().await.ok()?;
        serde_json::from_slice::<Value>(&answer).ok()?["data"]["activeTargets"].as_array().cloned()
    };
    let are_settled = |targets: &Vec<Value>| targets.iter().filter(is_as_expected).count() == 2 * roles.len();
    let settled = until("only the viewer scrapes", async || targets().await.filter(are_settled)).await;
    let last = targets().await;
    settled.map(drop).with_context(|| format!("{last:?}\n{}", prometheus.printed()))
}

#[harness::test]
async fn a_browser_needs_a_token_and_no_certificate() -> Result<()> {
    harness::require!(Program("chromium"));
    let cluster = start(&[Role::Marathon]).await?;
    let app = json!({"id": "/shop/web", "cmd": "true", "instances": 0});
    cluster.administrator.ask("POST", &cluster.at(Role::Marathon, "/v2/apps"), &app).await?;
    let token = cluster.add_user("joe", "--may view").await?;
    let key = authoritys_key(&cluster.site).await?;
    for (role, path, content) in
        [(Role::Master, "/api/v1/cluster", "cluster_id"), (Role::Marathon, "/v2/apps", "/shop/web")]
    {
        let address = cluster.at(role, path);
        let refused = browse(&cluster.site, &key, &format!("https://{address}")).await?;
        assert!(!refused.contains(content), "{refused}");
        let shown = browse(&cluster.site, &key, &format!("https://joe:{token}@{address}")).await?;
        assert!(shown.contains(content), "{shown}");
    }
    Ok(())
}

/// The hash by which Chromium is told to trust the authority.
async fn authoritys_key(site: &ManualCluster) -> Result<String> {
    let script = format!(
        "openssl x509 -in {AUTHORITY} -pubkey -noout | openssl pkey -pubin -outform der \
         | openssl dgst -sha256 -binary | base64"
    );
    output(Command::new("sh").args(["-c", &script]).current_dir(site.home())).await
}

/// The page that a browser with a new profile shows.
async fn browse(site: &ManualCluster, key: &str, url: &str) -> Result<String> {
    let profile = tempfile::tempdir_in(site.home())?;
    let mut command = Command::new("chromium");
    command.args(words(CHROMIUM_FLAGS)).arg("--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1");
    command.arg(format!("--user-data-dir={}", profile.path().display()));
    command.arg(format!("--ignore-certificate-errors-spki-list={key}")).arg(url).current_dir(profile.path());
    command.envs(["HOME", "TMPDIR", "XDG_CONFIG_HOME", "XDG_CACHE_HOME"].map(|name| (name, profile.path())));
    output(command.envs(["DBUS_SESSION_BUS_ADDRESS", "DBUS_SYSTEM_BUS_ADDRESS"].map(|name| (name, "disabled:")))).await
}
