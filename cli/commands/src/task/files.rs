//! `proffer files`.

use super::logs::reader::Screen;
use crate::{
    lookup::{
        TASKS_HELP,
        history::{Located, Place, locate},
    },
    master_option::MasterOption,
    output::{Listed, Output},
};
use anyhow::Result;
use clap::Args;
use jiff::Timestamp;
use proffer_framework::operator::{FileWanted, v1};
use serde_json::{Value, json};
use std::process::ExitCode;

/// What `files` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Print the list as JSON.
    #[arg(long)]
    json: bool,
    /// Print the file's content instead of listing it.
    #[arg(long)]
    cat: bool,
    #[arg(help = format!("{TASKS_HELP}. Of several tasks, the first one is used"))]
    task: String,
    /// Path in the task's sandbox. Default: the sandbox itself.
    #[arg(default_value = "")]
    path: String,
}

impl Listed for v1::FileEntry {
    const COLUMNS: &'static [&'static str] = &["mode", "#size", "changed", "path"];

    fn cells(&self) -> Vec<String> {
        let changed = Timestamp::from_second((self.modified_ms / 1000).cast_signed()).unwrap_or(Timestamp::MAX);
        let path = if self.directory { format!("{}/", self.path) } else { self.path.clone() };
        let mode = format!("{:04o}", self.mode & 0o7777);
        vec![mode, self.size.to_string(), format!("{changed:.0}"), path]
    }

    fn json(&self) -> Value {
        json!({
            "path": self.path, "size": self.size, "directory": self.directory, "modified_ms": self.modified_ms,
            "mode": self.mode,
        })
    }
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let Place { framework, task, agent } = match locate(&mut operator, &options.task).await? {
        Located::Listed(tasks) => Place::from(tasks.first(&options.task)),
        Located::Past(place) => place,
    };
    let wanted = FileWanted { framework, task, agent, path: options.path, offset: 0 };
    if !options.cat {
        let entries = operator.list_files(&wanted).await?;
        Output::new(options.json).list(&entries)?;
        return Ok(ExitCode::SUCCESS);
    }
    let mut file = operator.read_file(&wanted).await?;
    let mut out = Screen::new();
    while let Some(chunk) = file.next().await? {
        out.show(&chunk.bytes)?;
    }
    Ok(ExitCode::SUCCESS)
}
