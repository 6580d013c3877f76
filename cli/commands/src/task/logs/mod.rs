//! `proffer logs`.

mod instances;
pub(crate) mod reader;
mod retries;

use crate::{
    lookup::{
        Owner, TASKS_HELP,
        history::{self, Located, Place},
    },
    master_option::MasterOption,
};
use anyhow::Result;
use clap::Args;
use proffer_client::{datetime, printable};
use proffer_framework::operator::{FileWanted, Operator, OperatorError};
use proto_types::reported_output::STDOUT_LINES;
use reader::{KEEP_MORE, Lines, ReadError, Reader, Screen};
use retries::Retries;
use std::{
    process::ExitCode,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// How often a followed output is tried while its agent or the master is away.
const RETRY: Duration = Duration::from_millis(200);

/// What `logs` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    #[command(flatten)]
    output: Output,
    #[arg(help = format!("{TASKS_HELP}. With several tasks, each line starts with its task's id"))]
    task: String,
}

/// What is shown of a task's output.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Output {
    /// Keep printing new output until the task has ended. For an app, also follow new instances.
    #[arg(short, long)]
    pub(crate) follow: bool,
    /// Print standard error instead of standard output.
    #[arg(long)]
    pub(crate) stderr: bool,
    /// Start this many bytes before the end.
    #[arg(long, value_name = "BYTES")]
    pub(crate) tail: Option<u32>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let output = options.output;
    let mut lines = Lines::new(Screen::new(), String::new());
    let tasks = match history::locate(&mut operator, &options.task).await? {
        Located::Listed(tasks) => tasks,
        Located::Past(place) => {
            return copy(&mut operator, &place, output, &mut lines).await.map(|_| ExitCode::SUCCESS);
        }
    };
    Box::pin(instances::print_last_failure(&operator, &tasks, output)).await?;
    let is_complete = match tasks.current().as_slice() {
        [task] if !(output.follow && tasks.is_open()) => {
            let bytes = copy(&mut operator, &Place::from(*task), output, &mut lines).await?;
            if let (0, Owner::Job(number)) = (bytes, &tasks.owner) {
                eprintln!(
                    "proffer: the task has printed nothing; if the job writes to a file, use `proffer job logs {number}`"
                );
            }
            true
        }
        _ if output.follow => Box::pin(instances::follow(&options.master, &tasks, output)).await?,
        _ => Box::pin(instances::print(&mut operator, &tasks, output)).await?,
    };
    Ok(if is_complete { ExitCode::SUCCESS } else { ExitCode::from(proffer_client::exit::FAILED) })
}

/// Prints what a task wrote, named by its framework, its id and its agent. If its files cannot be read, it prints
/// the last lines from the history, and fails.
///
/// # Errors
/// It cannot be read or shown, or some of it was removed while it was followed.
pub(crate) async fn print(
    operator: &mut Operator,
    (framework, task, agent): (String, String, String),
    output: Output,
) -> Result<()> {
    let mut lines = Lines::new(Screen::new(), String::new());
    copy(operator, &Place { framework, task, agent }, output, &mut lines).await.map(drop)
}

/// The same into `lines`. Returns the number of bytes.
async fn copy(operator: &mut Operator, place: &Place, output: Output, lines: &mut Lines) -> Result<usize> {
    let copied = Box::pin(read(operator, place, output, &mut output.reader(place), lines)).await;
    lines.end()?;
    copied
}

impl Output {
    const fn path(self) -> &'static str {
        if self.stderr { "stderr" } else { "stdout" }
    }

    fn reader(self, place: &Place) -> Reader {
        let Place { framework, task, agent } = place.clone();
        let offset = self.tail.map_or(0, |bytes| -i64::from(bytes));
        Reader::new(FileWanted { framework, task, agent, path: self.path().to_owned(), offset })
    }
}

/// Continues where the reader is.
async fn read(
    operator: &mut Operator,
    place: &Place,
    output: Output,
    reader: &mut Reader,
    lines: &mut Lines,
) -> Result<usize> {
    let Output { stderr, follow, .. } = output;
    let path = output.path();
    let mut begun = reader.has_begun();
    let mut retries = Retries::new();
    let mut count = 0;
    loop {
        let show = |bytes: &[u8], missing: u64| {
            retries.end();
            if missing > 0 && begun {
                eprintln!("proffer: {missing} bytes are missing here: they were removed before they could be read");
            } else if missing > 0 {
                eprintln!("proffer: the first {missing} bytes of the task's {path} are no longer there; {KEEP_MORE}");
            }
            begun = true;
            count += bytes.len();
            lines.write(bytes)
        };
        match reader.read(operator, follow, show).await {
            Ok(()) => break,
            Err(ReadError::Show(error)) => return Err(error.into()),
            Err(ReadError::Read(error)) if follow && retries.may_pass(&error, reader.open_for(), Instant::now()) => {}
            Err(ReadError::Read(error)) if !reader.has_begun() => {
                let text = stored(operator, place, stderr, error).await?;
                lines.write(text.as_bytes())?;
                anyhow::bail!("the rest of the task's {path} is missing");
            }
            Err(ReadError::Read(error)) => return Err(error.into()),
        }
        sleep(RETRY).await;
    }
    match reader.missing_after_start() {
        0 => Ok(count),
        missing => anyhow::bail!("{missing} bytes of the task's {path} are missing; {KEEP_MORE}"),
    }
}

/// The last lines that the history has of an output, because reading the output failed with `error`.
async fn stored(operator: &mut Operator, place: &Place, stderr: bool, error: OperatorError) -> Result<String> {
    let Some(end) = history::task_end(operator, place).await.filter(|end| !end.output.is_empty()) else {
        return Err(error.into());
    };
    let lines: Vec<&str> = end.output.split_inclusive('\n').collect();
    let stdout_lines = end.details.get(STDOUT_LINES).and_then(|count| count.parse().ok());
    let (of_stdout, of_stderr) = lines.split_at(stdout_lines.unwrap_or(usize::MAX).min(lines.len()));
    let stored = match (if stderr { of_stderr } else { of_stdout }, stderr) {
        ([], true) => "The history has only lines of its standard output; leave out --stderr",
        ([], false) => "The history has only lines of its standard error; add --stderr",
        _ => "These are its last lines from the history",
    };
    let why = error.to_string();
    let ended = datetime::show(end.time_ms);
    eprintln!(
        "proffer: the task ended at {ended}, and its files cannot be read: {}. {stored}",
        printable::line(&why, 500)
    );
    Ok(if stderr { of_stderr } else { of_stdout }.concat())
}
