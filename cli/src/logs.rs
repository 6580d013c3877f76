//! `proffer logs`.

use crate::{
    master_option::MasterOption,
    reading::{KEEP_MORE, Reader, Screen, Trouble},
    subject::past::{self, Place},
};
use anyhow::Result;
use clap::Args;
use kit::{moment, printable};
use membership::wire::STDOUT_LINES;
use proffer_framework::operator::{FileWanted, Operator, OperatorError};
use std::{
    process::ExitCode,
    time::{Duration, Instant},
};
use tokio::time::sleep;

/// How long a followed output is waited for while its agent or the master is away, and how often it is tried.
const PATIENCE: Duration = Duration::from_secs(30);
const RETRY: Duration = Duration::from_millis(200);

/// What `logs` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    #[command(flatten)]
    output: Output,
    /// The task, by id or name, or as framework/task.
    task: String,
}

/// What is shown of a task's output.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct Output {
    /// Keep printing new output until the task has ended.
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
    let Place { framework, task, agent } = past::locate_task(&mut operator, &options.task).await?;
    print(&mut operator, (framework, task, agent), options.output).await?;
    Ok(ExitCode::SUCCESS)
}

/// Prints what a task wrote, named by its framework, its id and its agent. If its files cannot be read, it prints
/// the last lines from the history.
///
/// # Errors
/// It cannot be read or shown, or some of it was removed while it was followed.
pub(crate) async fn print(
    operator: &mut Operator,
    (framework, task, agent): (String, String, String),
    Output { stderr, follow, tail }: Output,
) -> Result<()> {
    let path = if stderr { "stderr" } else { "stdout" };
    let offset = tail.map_or(0, |bytes| -i64::from(bytes));
    let place = Place { framework: framework.clone(), task: task.clone(), agent: agent.clone() };
    let mut screen = Screen::new();
    let mut reader = Reader::new(FileWanted { framework, task, agent, path: path.to_owned(), offset });
    let (mut begun, mut removed, mut lost) = (false, 0, None);
    loop {
        let show = |bytes: &[u8], missing: u64| {
            lost = None;
            if missing > 0 && begun {
                eprintln!("proffer: {missing} bytes are missing here: they were removed before they could be read");
            } else if missing > 0 {
                removed = missing;
                eprintln!("proffer: the first {missing} bytes of the task's {path} are no longer there; {KEEP_MORE}");
            }
            begun = true;
            screen.show(bytes)
        };
        match reader.read(operator, follow, show).await {
            Ok(()) => break,
            Err(Trouble::Show(error)) => return Err(error.into()),
            // An agent or a master that is started again comes back.
            Err(Trouble::Read(error)) if follow && reader.has_begun() && error.is_passing() => {
                if lost.get_or_insert_with(Instant::now).elapsed() > PATIENCE {
                    return Err(error.into());
                }
            }
            Err(Trouble::Read(error)) if !reader.has_begun() => {
                return print_stored(operator, &place, stderr, error).await;
            }
            Err(Trouble::Read(error)) => return Err(error.into()),
        }
        sleep(RETRY).await;
    }
    match reader.missing() - removed {
        0 => Ok(()),
        missing => anyhow::bail!("{missing} bytes of the task's {path} are missing; {KEEP_MORE}"),
    }
}

/// Prints the last lines that the history has of an output, because reading the output failed with `error`.
async fn print_stored(operator: &mut Operator, place: &Place, stderr: bool, error: OperatorError) -> Result<()> {
    let Some(end) = past::task_end(operator, place).await.filter(|end| !end.output.is_empty()) else {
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
    let (why, ended) = (error.to_string(), moment::show(end.time_ms));
    eprintln!(
        "proffer: the task ended at {ended}, and its files cannot be read: {}. {stored}",
        printable::line(&why, 500)
    );
    Ok(Screen::new().show(if stderr { of_stderr } else { of_stdout }.concat().as_bytes())?)
}
