//! Follows `docs/services/web-application.md` with PostgreSQL, HAProxy and Pebble: here on `proffer up`, and in
//! `operations` on a whole cluster.

use crate::manual::{
    markdown::{Page, Part, read},
    shell::Line,
};
use anyhow::{Context, Result, ensure};
use e2e::{
    external::pebble::{Pebble, Setup},
    process::machine::Network,
    require,
    wait::eventually,
};
use serde_json::Value;
use std::{fs, path::Path, time::Duration};
use tokio::process::Command;

pub(crate) const HOST: &str = "shop.example.com";

/// Writes the page's files, and returns its commands.
fn read_page(work: &Path) -> Result<Vec<Line>> {
    let mut lines = Vec::new();
    let mut file = None;
    for part in Page::read(Path::new("docs/services/web-application.md"))?.parts {
        match (part, file.take()) {
            (Part::Line(line), _) => {
                file = line.strip_prefix("<!-- file: ").and_then(|rest| rest.strip_suffix(" -->")).map(str::to_owned);
            }
            (Part::Block { text, .. }, Some(name)) => {
                ensure!(read(format!("examples/web-application/{name}"))? == text, "the page's {name} differs");
                fs::write(work.join(name), text)?;
            }
            (Part::Block { language, text, .. }, None) if language == "sh" => lines.extend(Line::all(&text)),
            (Part::Block { .. }, None) => {}
        }
    }
    Ok(lines)
}

/// Follows the page. `run` is a shell in the directory `home`, and `balancer` the load balancer's IP address.
pub(crate) async fn follow(
    home: &Path,
    pebble: &Pebble,
    balancer: &str,
    run: impl AsyncFn(&str) -> Result<String>,
) -> Result<()> {
    fs::copy(pebble.root(), home.join("roots.pem"))?;
    let routes = format!("connect-to shop.localhost:8000:{balancer}:80\nconnect-to {HOST}:443:{balancer}:443\n");
    fs::write(home.join(".curlrc"), format!("fail\nnoproxy *\ncacert roots.pem\n{routes}"))?;
    let tasks = async |app: &str, field: &str| {
        let shown: Value = serde_json::from_str(&run(&format!("proffer app show /shop/{app} --json")).await?)?;
        anyhow::Ok(
            shown["tasks"].as_array().into_iter().flatten().map(|task| task[field].to_string()).collect::<Vec<_>>(),
        )
    };
    let mut visits = Vec::new();
    for line in read_page(home)? {
        if line.code.starts_with("curl ") {
            let answer = eventually(async || run(&line.code).await).await?;
            visits.push((answer, tasks("db", "ports").await?, tasks("web", "id").await?));
        } else if line.code.contains("31500") {
            let refused =
                run(&line.code.replace("31500", "40000")).await.err().context("no agent offers port 40000")?;
            ensure!(format!("{refused:#}").contains("where its volume is: it needs port 40000"), "{refused:#}");
            // An instance may have got the page's port by chance.
            let used = run("proffer tasks --json").await?;
            let port = (31_500..32_000).find(|port| !used.contains(&port.to_string())).context("a free port")?;
            run(&line.code.replace("31500", &port.to_string())).await?;
        } else {
            run(&line.code).await?;
        }
    }
    let [before, after, secure] = visits.as_slice() else {
        anyhow::bail!("the page must have three requests: {visits:?}")
    };
    assert_eq!([&before.0, &after.0, &secure.0], ["visit 1", "visit 2", "visit 3"]);
    assert_ne!(before.1, after.1, "the database has another port");
    assert_eq!(before.2, after.2, "the web tier has kept running");
    Ok(())
}

#[harness::test]
async fn the_web_application_runs_on_one_machine() -> Result<()> {
    require!(Root, Mounts, NetworkNamespaces, Program("haproxy"), Program("pebble"), Program("psql"));
    let _network = Network::enter()?;
    let home = harness::directory("files")?;
    let home = home.path();
    let pebble = Pebble::start(home, Setup::local(80)).await?;
    let mut up = Command::new(e2e::binary::program());
    up.args(["up", "--http-port", "80"]).args(pebble.flags());
    up.env("TMPDIR", home)
        .env("HOME", home)
        .env("PROFFER_DOCKER_SOCKET", "/no/such/engine")
        .env("PROFFER_DNS_FORWARD", "none");
    fs::set_permissions(home, std::os::unix::fs::PermissionsExt::from_mode(0o755))?;
    let up = e2e::process::Process::spawn("up", home, up.as_std_mut())?.watched();
    eventually(async || up.printed().contains("Ctrl-C stops").then_some(()).context("the cluster is not up")).await?;
    std::os::unix::fs::symlink(e2e::binary::program(), home.join("proffer"))?;
    let run = async |line: &str| {
        let mut command = Command::new("sh");
        command.args(["-c", line]).current_dir(home).kill_on_drop(true).env("HOME", home);
        command.env("PATH", format!("{}:{}", home.display(), std::env::var("PATH")?));
        let ended =
            tokio::time::timeout(Duration::from_secs(180), command.output()).await.context(line.to_owned())??;
        let output = String::from_utf8_lossy(&ended.stdout);
        let errors = String::from_utf8_lossy(&ended.stderr);
        ensure!(ended.status.success(), "{line}: {output}{errors}");
        Ok(output.trim().to_owned())
    };
    Box::pin(follow(home, &pebble, "127.0.0.1", &run)).await?;
    expect_required_port_to_stay_free(run).await
}

/// HAProxy must not take the port before the app's program listens there.
async fn expect_required_port_to_stay_free(run: impl AsyncFn(&str) -> Result<String>) -> Result<()> {
    // No agent offers this port, so no other instance can have it.
    let fields = r#"instances=0 requirePorts=true 'portDefinitions=[{"port": 20500}]'"#;
    run(&format!("proffer app add /fixed cmd=true {fields}")).await?;
    eventually(async || run("proffer status --json | grep 'need port 20500 themselves'").await).await?;
    std::net::TcpListener::bind(("0.0.0.0", 20_500)).map(drop).context("listen on the required port")
}
