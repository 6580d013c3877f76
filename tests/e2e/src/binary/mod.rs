//! The binary under test.

pub mod past_release;

use anyhow::{Context, Result, bail};
use nix::unistd::Uid;
use std::{
    fs,
    path::PathBuf,
    process::{Command, Stdio},
    sync::OnceLock,
};

/// How the binary is built.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Profile {
    /// As the tests themselves.
    Dev,
    /// As users run it; for benchmarks.
    Release,
}

/// Names a binary that is built already, so that tests that are processes of their own need not each ask cargo.
const BUILT: &str = "PROFFER_TEST_BINARY";

/// The same for the build without servers.
const BUILT_CLIENT: &str = "PROFFER_TEST_CLIENT";

/// The path of the binary, built once per process of the caller; or the one that the environment names.
pub fn proffer(profile: Profile) -> Result<PathBuf> {
    static DEV: OnceLock<PathBuf> = OnceLock::new();
    static RELEASE: OnceLock<PathBuf> = OnceLock::new();
    let built = match profile {
        Profile::Dev => &DEV,
        Profile::Release => &RELEASE,
    };
    if let Some(path) = built.get() {
        return Ok(path.clone());
    }
    if let Some(path) = std::env::var_os(BUILT) {
        return Ok(PathBuf::from(path));
    }
    let path = build("proffer", profile)?;
    Ok(built.get_or_init(|| path).clone())
}

/// The binary for a test that fails by panics.
#[must_use]
pub fn program() -> PathBuf {
    proffer(Profile::Dev).unwrap()
}

/// The path of a sample framework's binary: beside the one that the environment names, or built as the tests themselves.
pub fn sample(package: &str) -> Result<PathBuf> {
    let beside = std::env::var_os(BUILT).map(|built| PathBuf::from(built).with_file_name(package));
    match beside.filter(|path| path.exists()) {
        Some(path) => Ok(path),
        None => build(package, Profile::Dev),
    }
}

/// The path of the build without servers.
pub fn client() -> Result<PathBuf> {
    if let Some(path) = std::env::var_os(BUILT_CLIENT) {
        return Ok(PathBuf::from(path));
    }
    // In the same directory, it would replace the full binary.
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../target/client");
    cargo_build("proffer", &["--package", "proffer", "--no-default-features", "--target-dir", directory])
}

fn build(package: &str, profile: Profile) -> Result<PathBuf> {
    let program = match profile {
        // With a test among the targets, the libraries get the same features as in `cargo test --workspace`.
        Profile::Dev => cargo_build(package, &["--workspace", "--test", "arguments", "--bin", package])?,
        Profile::Release => cargo_build(package, &["--release", "--package", package])?,
    };
    share(program, package)
}

fn cargo_build(package: &str, selection: &[&str]) -> Result<PathBuf> {
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["build", "--locked", "--quiet", "--message-format", "json-render-diagnostics"]);
    command.current_dir(env!("CARGO_MANIFEST_DIR")).stderr(Stdio::inherit());
    // Cargo sets these for the running program. Some build scripts watch them, and would build everything again.
    let is_of_package = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_of_package)) {
        command.env_remove(name);
    }
    command.args(selection);
    let output = command.output().context("start cargo")?;
    if !output.status.success() {
        bail!("cargo build of {package} failed: {}", output.status);
    }
    let messages = String::from_utf8_lossy(&output.stdout);
    let executable = messages
        .lines()
        .filter_map(|line| serde_json::from_str::<serde_json::Value>(line).ok())
        .filter(|message| message["target"]["name"] == package)
        .filter_map(|message| message["executable"].as_str().map(PathBuf::from))
        .next_back();
    executable.context("cargo named no executable")
}

/// Puts a program where the tasks of other Unix users can run it. The checkout may be closed to them.
fn share(program: PathBuf, name: &str) -> Result<PathBuf> {
    if harness::test_directory().is_none() || !Uid::effective().is_root() {
        return Ok(program);
    }
    let shared = harness::directory("bin")?.path().join(name);
    fs::hard_link(&program, &shared).or_else(|_| fs::copy(&program, &shared).map(drop)).context("copy the program")?;
    Ok(shared)
}
