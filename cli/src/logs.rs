//! `proffer logs`.

use crate::{
    master_option::MasterOption,
    reading::{KEEP_MORE, Reader, Trouble},
    subject::find_task,
};
use anyhow::Result;
use clap::Args;
use proffer_framework::operator::{FileWanted, Operator};
use std::{
    io::{self, Write},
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
    /// Print new output until the task has ended.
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
    let task = find_task(&mut operator, &options.task).await?;
    print(&mut operator, (task.framework_id, task.id, task.agent_id), options.output).await?;
    Ok(ExitCode::SUCCESS)
}

/// Prints what a task wrote, named by its framework, its id and its agent.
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
    let mut reader = Reader::new(FileWanted { framework, task, agent, path: path.to_owned(), offset });
    let (mut begun, mut removed, mut lost) = (false, 0, None);
    loop {
        let show = |bytes: &[u8], missing: u64| {
            lost = None;
            if missing > 0 && begun {
                eprintln!("proffer: {missing} bytes are missing here: they were removed before they could be read");
            } else if missing > 0 {
                removed = missing;
                eprintln!("proffer: the first {missing} bytes of its {path} are no longer there; {KEEP_MORE}");
            }
            begun = true;
            let mut out = io::stdout().lock();
            out.write_all(bytes)?;
            out.flush()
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
            Err(Trouble::Read(error)) => return Err(error.into()),
        }
        sleep(RETRY).await;
    }
    match reader.missing() - removed {
        0 => Ok(()),
        missing => anyhow::bail!("{missing} bytes of its {path} are missing; {KEEP_MORE}"),
    }
}
