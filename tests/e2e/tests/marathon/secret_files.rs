//! Secrets that apps and pods get as files.

use anyhow::Result;
use e2e::{cluster::Plan, external::image, roles::marathon::Marathon, wait::until};
use serde_json::json;
use std::{
    fs,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// No text, and with a line break that a variable would lose.
const KEY: &[u8] = b"\xff\0key\r\n";

fn entries(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

#[harness::test]
async fn processes_containers_and_pods_get_secrets_as_files_while_they_run() -> Result<()> {
    e2e::require!(Root, Mounts, Docker);
    image::busybox(&image::engine().await?).await?;
    let cluster = Plan::agents(1, "cpus:2;mem:512;ports:[31000-31099]").start().await?;
    let home = cluster.directory.path();
    fs::set_permissions(home, fs::Permissions::from_mode(0o711))?;
    fs::create_dir(home.join("secrets"))?;
    fs::write(home.join("secrets/key"), KEY)?;
    let covered = home.join("covered").display().to_string();
    fs::write(&covered, "")?;
    let flags = ["--secrets-dir", &home.join("secrets").display().to_string()];
    let marathon = Marathon::start("marathon", home, cluster.binary(), &cluster.address, &flags).await?;

    let secrets = json!({"k": {"source": "file:key"}});
    let line = |absolute: &str| format!("cat $PROFFER_SANDBOX/tls/key {absolute}; exec sleep 1000");
    let volumes = |absolute: &str| ["tls/key", absolute].map(|path| json!({"containerPath": path, "secret": "k"}));
    let process = json!({
        "id": "/process", "cmd": line(&covered), "user": "nobody", "cpus": 0.1, "mem": 32, "secrets": secrets,
        "container": {"type": "MESOS", "volumes": volumes(&covered)},
    });
    let docker = json!({"image": image::BUSYBOX, "parameters": [{"key": "user", "value": "1234"}]});
    let contained = json!({
        "id": "/container", "cmd": line("/run/key"), "cpus": 0.1, "mem": 32, "secrets": secrets,
        "container": {"type": "DOCKER", "docker": docker, "volumes": volumes("/run/key")},
    });
    let pod = json!({
        "id": "/pod", "secrets": secrets, "volumes": [{"name": "v", "secret": "k"}],
        "containers": [{
            "name": "c", "resources": {"cpus": 0.1, "mem": 32}, "exec": {"command": {"shell": line("other")}},
            "volumeMounts": [{"name": "v", "mountPath": "tls/key"}, {"name": "v", "mountPath": "other"}],
        }],
    });
    for (path, body) in [("/v2/apps", process), ("/v2/apps", contained), ("/v2/pods", pod)] {
        marathon.api.post(path, &body).await?;
    }
    marathon.api.settles().await?;

    let of_tasks = |name: &str| -> Vec<PathBuf> {
        entries(&cluster.agent_directory(0).join(name)).iter().flat_map(|framework| entries(framework)).collect()
    };
    let has_read = |sandbox: &&PathBuf| fs::read(sandbox.join("stdout")).is_ok_and(|read| read == KEY.repeat(2));
    let readers = || of_tasks("sandboxes").iter().filter(has_read).count();
    until("all have read both files", || async { (readers() == 3).then_some(()) }).await?;
    assert_eq!(of_tasks("secrets").len(), 3);
    for directory in of_tasks("secrets") {
        assert_eq!(fs::metadata(directory.join("0"))?.permissions().mode() & 0o777, 0o400, "{directory:?}");
    }

    marathon.api.delete("/v2/groups?force=true").await?;
    until("the files are removed", || async { of_tasks("secrets").is_empty().then_some(()) }).await?;
    for sandbox in of_tasks("sandboxes") {
        assert!(fs::read(sandbox.join("tls/key")).unwrap_or_default().is_empty(), "{sandbox:?}");
    }
    Ok(())
}
