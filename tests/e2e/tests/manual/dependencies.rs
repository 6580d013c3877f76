//! The workspace's crates depend on each other only as `docs/internals/architecture.md` allows.

use crate::manual::markdown::root;
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    process::Command,
};

/// Dependencies lead from later layers to earlier ones, or stay in their layer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Layer {
    Protocol,
    Library,
    /// The SDK, and the types that a server shares with its clients.
    Api,
    /// The client's side of a framework.
    Client,
    /// The code that the frameworks with stored state have in common.
    Durable,
    /// The crates of one server, by its directory.
    Server(&'static str),
    CommandLine,
    Test,
}

/// A crate belongs to the longest of these directories that contains it.
const LAYERS: [(&str, Layer); 25] = [
    ("proto", Layer::Protocol),
    ("lib", Layer::Library),
    ("frameworks/sdk", Layer::Api),
    ("frameworks/batch/api", Layer::Api),
    ("frameworks/docker/api", Layer::Api),
    ("frameworks/docker/relay", Layer::Api),
    ("frameworks/durable/api", Layer::Api),
    ("marathon-lite/api", Layer::Api),
    ("cli/commands", Layer::Client),
    ("frameworks/batch/commands", Layer::Client),
    ("frameworks/batch/pilot", Layer::Client),
    ("frameworks/batch/steps", Layer::Client),
    ("frameworks/docker/connect", Layer::Client),
    ("frameworks/map", Layer::Client),
    ("frameworks/samples", Layer::Client),
    ("frameworks/durable", Layer::Durable),
    ("agent", Layer::Server("agent")),
    ("control", Layer::Server("control")),
    ("frameworks/batch", Layer::Server("batch")),
    ("frameworks/docker", Layer::Server("docker")),
    ("haproxy-gen", Layer::Server("haproxy-gen")),
    ("marathon-lite", Layer::Server("marathon-lite")),
    ("master", Layer::Server("master")),
    ("cli", Layer::CommandLine),
    ("tests", Layer::Test),
];

/// The SDK's test world runs the real cores, and an agent's network embeds haproxy-gen and its DNS server.
const EXCEPTIONS: [(&str, &str); 5] = [
    ("frameworks/sdk", "agent/core"),
    ("frameworks/sdk", "agent/executor/core"),
    ("frameworks/sdk", "master/core"),
    ("agent/network", "haproxy-gen"),
    ("agent/network", "haproxy-gen/dns"),
];

/// The libraries that only servers need.
const LIBRARIES_OF_SERVERS: [&str; 4] = ["lib/history", "lib/membership", "lib/server", "lib/web-console"];

fn layer_of(directory: &str) -> Result<Layer> {
    let containing = LAYERS.iter().filter(|(parent, _)| Path::new(directory).starts_with(parent));
    let (_, layer) =
        containing.max_by_key(|(parent, _)| parent.len()).with_context(|| format!("{directory} has no layer"))?;
    Ok(*layer)
}

fn is_allowed(from: &str, to: &str) -> Result<bool> {
    if EXCEPTIONS.contains(&(from, to)) {
        return Ok(true);
    }
    Ok(match (layer_of(from)?, layer_of(to)?) {
        (Layer::Server(own), Layer::Server(other)) => own == other,
        (Layer::Api | Layer::Client, _) if LIBRARIES_OF_SERVERS.contains(&to) => false,
        (higher, lower) => higher >= lower,
    })
}

fn cargo(arguments: &str) -> Result<String> {
    let output = Command::new(env!("CARGO")).args(arguments.split(' ')).current_dir(root()).output()?;
    ensure!(output.status.success(), "cargo {arguments}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}

/// The directory of each crate, with those of the crates that it needs outside its tests.
fn workspace() -> Result<BTreeMap<String, Vec<String>>> {
    let metadata: Value = serde_json::from_str(&cargo("metadata --offline --no-deps --format-version 1")?)?;
    let top = metadata["workspace_root"].as_str().context("cargo named no workspace")?;
    let relative = |path: &Value| {
        let inside = path.as_str()?.strip_prefix(top)?;
        Some(inside.trim_start_matches('/').trim_end_matches("/Cargo.toml").to_owned())
    };
    let mut crates = BTreeMap::new();
    for package in metadata["packages"].as_array().context("cargo listed no crates")? {
        let dependencies = package["dependencies"].as_array().into_iter().flatten();
        let needed = dependencies.filter(|dependency| dependency["kind"] != "dev");
        let directory = relative(&package["manifest_path"]).context("a crate is outside the workspace")?;
        crates.insert(directory, needed.filter_map(|dependency| relative(&dependency["path"])).collect());
    }
    Ok(crates)
}

#[test]
fn no_dependency_leads_up_or_to_another_server() -> Result<()> {
    let crates = workspace()?;
    let mut forbidden = Vec::new();
    for (from, dependencies) in &crates {
        for to in dependencies {
            if !is_allowed(from, to)? {
                forbidden.push(format!("{from} must not depend on {to}"));
            }
        }
    }
    ensure!(forbidden.is_empty(), "\n{}", forbidden.join("\n"));
    for (from, to) in EXCEPTIONS {
        ensure!(crates[from].iter().any(|needed| needed == to), "{from} no longer needs its exception for {to}");
    }
    Ok(())
}

#[test]
fn forbidden_dependencies_are_recognised() -> Result<()> {
    for (from, to) in [
        ("master/core", "control/core"),
        ("control/core", "master/core"),
        ("marathon-lite/core", "haproxy-gen/core"),
        ("cli/commands", "frameworks/batch/core"),
        ("cli/commands", "lib/server"),
        ("frameworks/docker/api", "frameworks/durable/core"),
        ("lib/client", "frameworks/sdk"),
        ("cli", "tests/harness"),
    ] {
        assert!(!is_allowed(from, to)?, "{from} -> {to}");
    }
    Ok(())
}

/// Cargo's features decide this, so the layers alone do not show it.
#[test]
fn the_client_links_no_server() -> Result<()> {
    let tree = cargo("tree --offline --package proffer --no-default-features --edges normal --prefix none")?;
    let mut linked = BTreeSet::new();
    for directory in workspace()?.into_keys() {
        if tree.contains(&format!("/{directory})")) && directory != "cli" {
            linked.insert(directory);
        }
    }
    ensure!(linked.contains("cli/commands"), "{tree}");
    for directory in &linked {
        ensure!(is_allowed("cli/commands", directory)?, "the client links {directory}");
    }
    Ok(())
}
