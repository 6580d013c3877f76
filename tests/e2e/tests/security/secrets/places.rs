//! Reads the places where a secret must not be.

use super::search::{LANDMARK, Piece, read};
use crate::security::{
    client::Client,
    cluster::{Cluster, Role},
    support::files_below,
};
use anyhow::{Result, ensure};
use e2e::{external::postgres::Postgres, wait::until};
use serde_json::Value;
use std::{
    fs,
    path::{Path, PathBuf},
};

/// marathon-lite's pages about single apps and groups.
const APP_PAGES: [&str; 7] = [
    "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure&embed=apps.deployments",
    "/v2/apps/landmark/web",
    "/v2/apps/landmark/broken",
    "/v2/explain/landmark/broken",
    "/v2/groups",
    "/v2/groups/landmark/apps",
    "/v2/queue?embed=lastUnusedOffers",
];

/// Each place by its name.
pub(super) async fn all(
    cluster: &Cluster,
    postgres: &Postgres,
    viewer: &str,
) -> Result<Vec<(&'static str, Vec<Piece>)>> {
    let home = cluster.site.home();
    let client = Client::of_token(viewer)?;
    // marathon-lite and the batch framework hand their entries over a little later.
    let is_complete = |log: &str| log.contains("change apps") && log.contains("submit job");
    let audit = cluster.site.eventually("audit --since yesterday --json", is_complete).await?;
    let has_entries = |dump: &String| dump.contains(LANDMARK);
    let dump = until("PostgreSQL has the entries", async || postgres.dump().await.ok().filter(has_entries)).await?;
    let of_others = Role::ALL.into_iter().filter(|role| *role != Role::Agent);
    // The administrator's token is there for its owner to fetch.
    let stored = of_others.flat_map(|role| files_below(&home.join(role.name())));
    let stored = stored.filter(|file| !file.ends_with("master/security/administrator.token"));
    Ok(vec![
        ("arguments", read(processes_in(home).map(|process| process.join("cmdline")))),
        ("the master's pages", pages(cluster, &client, Role::Master, &[]).await?),
        ("the agent's pages", pages(cluster, &client, Role::Agent, &[]).await?),
        ("marathon-lite's pages", pages(cluster, &client, Role::Marathon, &APP_PAGES).await?),
        ("the batch framework's pages", pages(cluster, &client, Role::Batch, &["/v1/jobs/1"]).await?),
        ("the pages about traffic", {
            let balancer = pages(cluster, &client, Role::HaproxyGen, &[]).await?;
            [balancer, pages(cluster, &client, Role::Dns, &[]).await?].concat()
        }),
        ("lists", lists(cluster, viewer).await?),
        ("the audit log", vec![("proffer audit".to_owned(), audit.into_bytes())]),
        ("PostgreSQL", vec![("pg_dump".to_owned(), dump.into_bytes())]),
        ("the agent's journal and files", read(files_below(&home.join("agent")))),
        ("the SQLite files and all others", read(stored)),
        ("logs", read(Role::ALL.map(|role| home.join(format!("{}.log", role.name()))))),
    ])
}

/// The processes that work below a directory: the roles, and all that they started.
fn processes_in(home: &Path) -> impl Iterator<Item = PathBuf> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
    processes.filter(move |process| fs::read_link(process.join("cwd")).is_ok_and(|place| place.starts_with(home)))
}

async fn pages(cluster: &Cluster, viewer: &Client, role: Role, further: &[&'static str]) -> Result<Vec<Piece>> {
    let mut pages = Vec::new();
    for path in role.pages().chain(further.iter().copied()) {
        let response = viewer.send("GET", &cluster.at(role, path), &Value::Null).await?;
        ensure!(response.status().is_success() || !further.contains(&path), "{path}: {response:?}");
        pages.push((path.to_owned(), response.bytes().await?.to_vec()));
    }
    Ok(pages)
}

async fn lists(cluster: &Cluster, viewer: &str) -> Result<Vec<Piece>> {
    let of_master = ["agents", "frameworks", "tasks", "offers", "roles", "status", "token list", "user list"];
    let of_services = [
        format!("app list --marathon {}", cluster.address(Role::Marathon)),
        format!("job list --batch {}", cluster.address(Role::Batch)),
    ];
    let mut lists = Vec::new();
    for line in of_master.map(str::to_owned).into_iter().chain(of_services) {
        let ran = cluster.site.run_as(viewer, &format!("{line} --json")).await?;
        // On a slow machine, the broken app has become a problem by now.
        anyhow::ensure!(ran.code == Some(0) || line == "status" && !ran.output.is_empty(), "{line}: {ran:?}");
        lists.push((line, ran.output.into_bytes()));
    }
    Ok(lists)
}
