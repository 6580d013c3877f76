//! HyperQueue as a peer, with its defaults: two output files per task, and no journal.

use crate::harness::stopwatch::{Stopwatch, Timing};
use anyhow::{Context, Result, bail};
use std::{
    ffi::OsStr,
    fs::{self, File},
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// HyperQueue always listens on all addresses, so it gets a network of its own.
const NAMESPACES: [&str; 6] = ["--map-root-user", "--net", "--uts", "--pid", "--fork", "--kill-child"];

const PREPARE: &str = r#"PATH=$PATH:/usr/sbin ip link set lo up && hostname localhost && exec "$@""#;

/// An installation of HyperQueue.
#[derive(Debug)]
pub(crate) enum HyperQueue {
    Program(PathBuf),
    /// The package `hyperqueue` of `python3`, which contains the same server and worker. It is slower,
    /// because its worker forks the interpreter for each task.
    Python,
}

impl HyperQueue {
    /// The named program, or else `hq`, or else the Python package. Says which one it found, or that there is none.
    pub(crate) fn find(named: Option<&Path>) -> Result<Option<Self>> {
        let program = match named {
            Some(path) => path.canonicalize().with_context(|| format!("--hq {}", path.display()))?,
            None => PathBuf::from("hq"),
        };
        if let Some(version) = output_of(&program, &["--version"]) {
            eprintln!("bench: the peer is {version}");
            return Ok(Some(Self::Program(program)));
        }
        if named.is_some() {
            bail!("--hq {}: this program does not run", program.display());
        }
        if let Some(version) = output_of("python3", &["-c", "import hyperqueue; print(hyperqueue.get_version())"]) {
            eprintln!("bench: the peer is the Python package of HyperQueue {version}, which is slower than hq");
            return Ok(Some(Self::Python));
        }
        eprintln!(
            "bench: HyperQueue is NOT measured, because it is not installed. Put hq on the PATH, name it with --hq, or \
             run `pip install hyperqueue`"
        );
        Ok(None)
    }

    /// The name of its figures.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Program(_) => "hyperqueue",
            Self::Python => "hyperqueue_python",
        }
    }

    /// Runs `true` so many times on one new worker with so many slots.
    pub(crate) fn run(&self, elements: usize, slots: usize) -> Result<Timing> {
        let directory = tempfile::Builder::new().prefix("hq-").tempdir().context("make a directory")?.keep();
        let log = directory.join("log");
        let sizes = [elements.to_string(), slots.to_string()];
        let mut command = Command::new("unshare");
        command.args(NAMESPACES).args(["sh", "-c", PREPARE, "sh"]);
        match self {
            Self::Program(path) => command.args(["sh", "-c", include_str!("array.sh"), "sh"]).args(sizes).arg(path),
            Self::Python => command.args(["python3", "-c", include_str!("array.py")]).args(sizes),
        };
        command.current_dir(&directory).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(File::create(&log)?);
        let mut child = command.spawn().context("start unshare")?;
        let mut stopwatch = None;
        let mut timing = None;
        for line in BufReader::new(child.stdout.take().context("read from HyperQueue")?).lines() {
            match line?.as_str() {
                "started" => stopwatch = Some(Stopwatch::start()?),
                "finished" => timing = stopwatch.take().map(|stopwatch| stopwatch.stop(elements)).transpose()?,
                _ => {}
            }
        }
        let status = child.wait().context("wait for HyperQueue")?;
        timing.with_context(|| format!("HyperQueue failed ({status}): {}", fs::read_to_string(log).unwrap_or_default()))
    }
}

/// The output of a program, if it exists and succeeds.
fn output_of(program: impl AsRef<OsStr>, arguments: &[&str]) -> Option<String> {
    let output = Command::new(program).args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
