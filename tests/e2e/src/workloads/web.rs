//! A web service whose instances record when they start and stop serving.

use anyhow::{Context, Result};
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

/// What an instance runs.
const SCRIPT: &str = include_str!("serve.sh");

/// Where the instances of web services write their evidence.
#[derive(Debug, Clone)]
pub struct Web {
    directory: PathBuf,
}

/// Something that an instance wrote down. The order of the lines is that in which it happened.
#[derive(Debug, Clone, PartialEq)]
pub struct Record {
    pub what: RecordKind,
    pub task: String,
    /// What it serves.
    pub version: String,
    /// When, in seconds since the machine started.
    pub at: f64,
}

/// What an instance writes down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordKind {
    /// It began to run.
    Start,
    /// It answered; from now on it is healthy.
    Up,
    /// It was told to end, and serves no more from now on.
    Down,
}

/// How many instances of an app there were at once.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Extremes {
    /// The fewest that served.
    pub fewest_up: usize,
    /// The most that ran, served or not.
    pub most_running: usize,
}

impl Web {
    /// Web services that write into this directory.
    pub fn new(directory: &Path) -> Result<Self> {
        harness::require!(Program("busybox"));
        fs::create_dir_all(directory).context("make the directory of web services")?;
        // On a secured cluster they run as nobody.
        fs::set_permissions(directory, Permissions::from_mode(0o777)).context("let everybody write there")?;
        fs::write(directory.join("serve.sh"), SCRIPT).context("write what they run")?;
        Ok(Self { directory: directory.to_owned() })
    }

    /// An app that serves this version.
    #[must_use]
    pub fn app(&self, id: &str, version: &str, instances: u32) -> Value {
        json!({
            "id": id,
            "cmd": self.command(),
            "cpus": 0.1,
            "mem": 16,
            "instances": instances,
            "env": self.environment(version),
            "healthChecks": [{
                "protocol": "HTTP", "path": "/healthy", "intervalSeconds": 1, "timeoutSeconds": 10,
                "gracePeriodSeconds": 120, "maxConsecutiveFailures": 2,
            }],
        })
    }

    /// What an instance runs.
    #[must_use]
    pub fn command(&self) -> String {
        format!("sh {}", self.directory.join("serve.sh").display())
    }

    /// What an instance has to know to serve this version.
    #[must_use]
    pub fn environment(&self, version: &str) -> Value {
        json!({"VERSION": version, "SITE": self.directory.display().to_string()})
    }

    /// Where an instance has what it serves.
    #[must_use]
    pub fn pages(&self, task: &str) -> PathBuf {
        self.directory.join(task)
    }

    /// From now on an instance says that it is not healthy.
    pub fn make_unhealthy(&self, task: &str) -> Result<()> {
        fs::remove_file(self.pages(task).join("healthy")).with_context(|| format!("make {task} sick"))
    }

    /// What the instances of an app wrote down so far.
    #[must_use]
    pub fn wrote(&self, app: &str) -> Vec<Record> {
        let text = fs::read_to_string(self.directory.join("evidence")).unwrap_or_default();
        let prefix = format!("{}.", app.trim_start_matches('/').replace('/', "_"));
        text.lines().filter_map(read).filter(|wrote| wrote.task.starts_with(&prefix)).collect()
    }

    /// The length of all that was written down: it changes when an instance comes or goes.
    #[must_use]
    pub fn written(&self) -> u64 {
        fs::metadata(self.directory.join("evidence")).map_or(0, |file| file.len())
    }

    /// How many instances of an app there were at once since so many lines were written, that moment included.
    #[must_use]
    pub fn extremes(&self, app: &str, since: usize) -> Extremes {
        let wrote = self.wrote(app);
        let mut running = BTreeSet::new();
        let mut up = BTreeSet::new();
        let mut extremes = Extremes { fewest_up: usize::MAX, most_running: 0 };
        for (index, one) in wrote.iter().enumerate() {
            match one.what {
                RecordKind::Start => running.insert(&one.task),
                RecordKind::Up => up.insert(&one.task),
                RecordKind::Down => running.remove(&one.task) | up.remove(&one.task),
            };
            if index + 1 >= since {
                extremes.fewest_up = extremes.fewest_up.min(up.len());
                extremes.most_running = extremes.most_running.max(running.len());
            }
        }
        extremes
    }
}

fn read(line: &str) -> Option<Record> {
    let [what, task, version, at] = line.split(' ').collect::<Vec<_>>()[..] else { return None };
    let what = match what {
        "start" => RecordKind::Start,
        "up" => RecordKind::Up,
        "down" => RecordKind::Down,
        _ => return None,
    };
    Some(Record { what, task: task.to_owned(), version: version.to_owned(), at: at.parse().ok()? })
}
