//! A secret changes and is rolled back while a service is in use.

use anyhow::{Result, ensure};
use e2e::{
    clients::load::Load,
    cluster::services::Services,
    roles::balancer::{Balancer, web},
    wait::WAIT_TIMEOUT,
};
use serde_json::json;
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Stdio,
};
use tokio::{io::AsyncWriteExt, process::Command};

/// Both values of the secret contain this.
const MARK: &str = "-pa55w0rd";

const CONFIG_BYTES_MAX: usize = 128 << 10;

/// Runs a command with this input, and returns what it printed. The error has that too.
async fn proffer(services: &Services, line: &str, input: &str) -> Result<String> {
    let cluster = &services.cluster;
    let mut command = Command::new(cluster.binary());
    command.args(line.split(' ')).envs(cluster.auth.environment()).kill_on_drop(true);
    command.env("PROFFER_MASTER", &cluster.address).env("PROFFER_MARATHON", &services.marathon.api.address);
    command.envs([e2e::cluster::auth::logins_below(cluster.directory.path())]);
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
    if let Some(mut stdin) = child.stdin.take() {
        stdin.write_all(input.as_bytes()).await?;
    }
    let ended = tokio::time::timeout(WAIT_TIMEOUT, child.wait_with_output()).await??;
    let printed = String::from_utf8([ended.stdout, ended.stderr].concat())?;
    ensure!(ended.status.success(), "{line}: {printed}");
    Ok(printed)
}

/// Every instance has this value in its variable and in its file, and the whole configuration file.
async fn assert_served(balancer: &Balancer, load: &Load, value: &str) -> Result<()> {
    balancer.served_by("/web", 2).await?;
    load.goes_on().await?;
    let client = reqwest::Client::builder().no_proxy().build()?;
    for _ in 0..20 {
        let request = client.get(format!("http://127.0.0.1:{}/", balancer.http)).header("host", "web.org");
        assert_eq!(request.send().await?.text().await?, format!("{value} {value} {CONFIG_BYTES_MAX}\n"));
    }
    Ok(())
}

/// The files that contain a value: logs, stores, journals and the history, but not what tasks read and write.
fn leaks(path: &Path) -> Vec<PathBuf> {
    if path.ends_with("sandboxes") || path.ends_with("secrets") {
        return Vec::new();
    }
    if path.is_file() {
        let has_value = String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).contains(MARK);
        return has_value.then(|| path.to_owned()).into_iter().collect();
    }
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| !path.is_symlink()).flat_map(|path| leaks(&path)).collect()
}

#[harness::test(multi_thread)]
async fn no_request_fails_while_a_secret_changes_and_is_rolled_back() -> Result<()> {
    e2e::require!(Root, Mounts);
    let mut services = Services::start(1, |_| {}).await?;
    let home = services.cluster.directory.path().to_owned();
    fs::set_permissions(&home, fs::Permissions::from_mode(0o711))?;
    let balancer = Balancer::start(&home, services.cluster.binary(), &services.marathon.api.address).await?;
    let old = format!("old{MARK}");
    let new = format!("new{MARK}");
    let config = "x".repeat(CONFIG_BYTES_MAX);
    let mut app = web("web", "1", 2);
    app["cmd"] = "echo $PW $(cat pw) $(wc -c < web.conf) > index.html; exec /bin/busybox httpd -f -p $PORT0".into();
    app["secrets"] = json!({"pw": {"source": "secret:/shop/pw"}, "conf": {"source": "config:/shop/web.conf"}});
    app["env"] = json!({"PW": {"secret": "pw"}});
    let volumes = json!([{"containerPath": "pw", "secret": "pw"}, {"containerPath": "web.conf", "secret": "conf"}]);
    app["container"] = json!({"type": "MESOS", "volumes": volumes});
    let app = app.to_string();

    for (line, input, why) in [
        ("apply -f -", &app, "the secret /shop/pw does not exist"),
        ("secret set /shop/pw", &"x".repeat(65_537), "the secret /shop/pw is larger than the limit of 64 KiB"),
        ("secret set /shop/pw", &"\n".to_owned(), "is empty"),
        ("secret set /shop/PW", &old, "small letters"),
    ] {
        let said = proffer(&services, line, input).await.unwrap_err().to_string();
        assert!(said.contains(why) && !said.contains(MARK), "{said}");
    }
    assert_eq!(proffer(&services, "secret set /shop/pw", &format!("{old}\n")).await?, "secret /shop/pw is set\n");
    proffer(&services, "config set /shop/web.conf -", &config).await?;
    assert!(proffer(&services, "config show /shop/web.conf", "").await? == config);
    let mut shown = proffer(&services, "apply --dry-run -f -", &app).await?;
    shown += &proffer(&services, "apply -f -", &app).await?;
    balancer.served_by("/web", 2).await?;
    let load = Load::start(balancer.http, "web.org")?;
    assert_served(&balancer, &load, &old).await?;

    shown += &proffer(&services, "secret set /shop/pw", &new).await?;
    assert_served(&balancer, &load, &new).await?;
    services.marathon.restart().await?;
    shown += &proffer(&services, "secret rollback /shop/pw", "").await?;
    assert_served(&balancer, &load, &old).await?;
    load.end().await?;

    for line in
        ["secret list", "secret versions /shop/pw", "app versions /web", "tasks --json", "history /web", "audit"]
    {
        shown += &proffer(&services, line, "").await?;
    }
    for page in ["/v2/apps?embed=apps.tasks", "/v2/secrets", "/ui/apps/web", "/ui/deployments"] {
        shown += &services.marathon.api.text(page).await?;
    }
    assert!(shown.contains("secret:/shop/pw@1") && !shown.contains(MARK), "{shown}");
    assert_eq!(leaks(&home), Vec::<PathBuf>::new());
    let refusal = proffer(&services, "secret rm /shop/pw", "").await.unwrap_err().to_string();
    assert!(refusal.contains("is used by /web"), "{refusal}");
    Ok(())
}
