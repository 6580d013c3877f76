//! `proffer map`.

use super::{
    directory,
    logs::reader::{Screen, Sink},
    run::{
        environment::Variable,
        tasks::{mebibytes, wrong},
    },
};
use crate::{inspect::why, interrupts::Interrupts, master_option::MasterOption, usage};
use anyhow::Result;
use clap::Args;
use framework_map::{Input, Job, Observer, Outcome, Progress};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use proffer_framework::Explanation;
use proffer_process::shutdown::CancellationToken;
use std::{
    io::{self, IsTerminal},
    num::NonZeroUsize,
    path::PathBuf,
    process::ExitCode,
};

/// The exit code of what was ended by Ctrl-C.
const INTERRUPTED: u8 = 130;
/// What parts the command from its inputs.
const SEPARATOR: &str = ":::";

/// What `map` takes.
#[derive(Debug, Args)]
#[command(after_help = "Without ':::' the inputs are the lines of standard input. If an input is the name of a file, \
                        the command gets the file's absolute path. The agents need the file at the same path.")]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Run each task in a Docker container of this image.
    #[arg(long, value_name = "IMAGE")]
    docker: Option<String>,
    /// CPUs per task.
    #[arg(long, default_value_t = 0.5, allow_negative_numbers = true)]
    cpus: f64,
    /// Memory per task, in MiB or with a unit, as in 2G.
    #[arg(long, default_value_t = 64.0, allow_negative_numbers = true, value_parser = mebibytes)]
    mem: f64,
    /// Run at most so many inputs at once. 0: as many as fit.
    #[arg(short, long, value_name = "COUNT", default_value_t = 0)]
    jobs: usize,
    /// Run in the current directory, which the agents must have on a shared disk. Inputs then stay as they are.
    #[arg(long)]
    here: bool,
    /// Pass inputs as they are, even if they are the names of files.
    #[arg(long)]
    literal: bool,
    /// Number of retries per input after a failure.
    #[arg(long, default_value_t = 1)]
    retries: u32,
    /// Environment variable, as NAME=VALUE.
    #[arg(short, long = "env", value_name = "NAME=VALUE")]
    environment: Vec<Variable>,
    /// Role to run in. Default: the first role in your permissions, otherwise the role *.
    #[arg(long)]
    role: Option<String>,
    /// Command, then ':::' and the inputs. Each input replaces {} in the command. Without {}, the input is appended.
    #[arg(required = true, trailing_var_arg = true, value_name = "COMMAND")]
    words: Vec<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let (command, inputs) = split(options.words)?;
    let is_literal = options.literal || options.here;
    let mut job = Job {
        name: format!("map {}", command.join(" ").chars().take(60).collect::<String>()),
        role: None,
        command,
        inputs: if is_literal { inputs.into_iter().map(Input::text).collect() } else { with_paths(inputs) },
        docker: options.docker,
        cpus: options.cpus,
        mem: options.mem,
        retries: options.retries,
        environment: options.environment.into_iter().map(|variable| (variable.name, variable.value)).collect(),
        directory: options.here.then(directory::current).transpose()?,
        parallel: NonZeroUsize::new(options.jobs),
    };
    job.check().map_err(|error| wrong(&error))?;
    if !job.inputs.is_empty() {
        options.master.await_leader().await?;
    }
    if let Some(image) = &job.docker {
        crate::docker::api::warn_of_own_image(&options.master.operator(), image).await;
    }
    job.role = crate::security::role_or_own(options.role, &options.master).await;
    let mut shown = ProgressDisplay::new(job.inputs.len());
    let masters = options.master.masters;
    let interrupts = Interrupts::listen()?;
    let unwritable = shown.unwritable.clone();
    let stop = async move { unwritable.run_until_cancelled(interrupted(interrupts)).await.unwrap_or_default() };
    match framework_map::run(&masters, job, &mut shown, stop).await {
        Ok(progress) => shown.end(progress),
        Err(framework_map::Error::Stopped) if shown.write_error.is_some() => shown.end(Progress::default()),
        Err(framework_map::Error::Task(error)) => Err(wrong(&error)),
        Err(framework_map::Error::Stopped) => Ok(ExitCode::from(INTERRUPTED)),
        Err(error) => Err(error.into()),
    }
}

/// Waits for the first Ctrl-C, after which the tasks are killed; after the second nobody waits for that.
async fn interrupted(mut interrupts: Interrupts) {
    interrupts.next().await;
    eprintln!("proffer: killing the running tasks (press Ctrl-C again to exit immediately)");
    tokio::spawn(async move {
        interrupts.next().await;
        // The framework's tasks end with its failover timeout.
        std::process::exit(i32::from(INTERRUPTED));
    });
}

/// Parts the command from its inputs.
fn split(words: Vec<String>) -> Result<(Vec<String>, Vec<String>)> {
    let (command, inputs) = match words.iter().position(|word| word == SEPARATOR) {
        Some(position) => (words[..position].to_vec(), words[position + 1..].to_vec()),
        None => (words.clone(), read_inputs()?),
    };
    if words.iter().filter(|word| *word == SEPARATOR).count() > 1 {
        return Err(usage(format!("{SEPARATOR} may appear only once, because inputs are not combined")));
    }
    if command.is_empty() {
        return Err(usage(format!("COMMAND: missing before {SEPARATOR}")));
    }
    Ok((command, inputs))
}

fn read_inputs() -> Result<Vec<String>> {
    let mut inputs = Vec::new();
    for line in io::stdin().lines() {
        let number = inputs.len() + 1;
        inputs.push(line.map_err(|error| usage(format!("cannot read line {number} of the standard input: {error}")))?);
    }
    Ok(inputs)
}

/// Replaces the names of files with absolute paths, because tasks run in their sandboxes. It reports the first one.
fn with_paths(texts: Vec<String>) -> Vec<Input> {
    let mut inputs = Vec::with_capacity(texts.len());
    let mut is_reported = false;
    for text in texts {
        let path = PathBuf::from(&text);
        let Some(absolute) = std::path::absolute(&path).ok().filter(|_| path.exists()) else {
            inputs.push(Input::text(text));
            continue;
        };
        if path.is_relative() && !is_reported {
            is_reported = true;
            eprintln!(
                "proffer: inputs that name files become absolute paths, such as {:?} for {text:?}; --literal \
                 turns that off",
                absolute.to_string_lossy()
            );
        }
        inputs.push(Input::file(absolute));
    }
    inputs
}

/// What people see of it: a bar on a terminal, outputs, and failures at the end.
struct ProgressDisplay {
    bar: ProgressBar,
    failures: Vec<String>,
    /// The tasks that have left files in their sandboxes.
    tasks_with_files: Vec<String>,
    write_error: Option<io::Error>,
    /// Stops the remaining inputs, for example behind `head`.
    unwritable: CancellationToken,
}

impl ProgressDisplay {
    fn new(total: usize) -> Self {
        let target =
            if io::stderr().is_terminal() { ProgressDrawTarget::stderr() } else { ProgressDrawTarget::hidden() };
        let bar = ProgressBar::with_draw_target(Some(total as u64), target);
        if let Ok(style) = ProgressStyle::with_template("{bar:30} {pos}/{len} {per_sec} {msg}") {
            bar.set_style(style);
        }
        Self {
            bar,
            failures: Vec::new(),
            tasks_with_files: Vec::new(),
            write_error: None,
            unwritable: CancellationToken::new(),
        }
    }

    fn show(&self, outcome: &Outcome) -> io::Result<()> {
        // Suspending the bar draws it again, so empty outputs are skipped.
        for (sink, bytes) in [(Sink::Stdout, &outcome.stdout), (Sink::Stderr, &outcome.stderr)] {
            if !bytes.is_empty() {
                self.bar.suspend(|| Screen::with_colours(sink).show(bytes))?;
            }
        }
        Ok(())
    }

    fn end(self, progress: Progress) -> Result<ExitCode> {
        self.bar.finish_and_clear();
        if let Some(error) = self.write_error {
            return Err(error.into());
        }
        if let [first, others @ ..] = self.tasks_with_files.as_slice() {
            directory::note_left_files(first);
            if !others.is_empty() {
                let framework = first.split('/').next().unwrap_or_default();
                let count = proto_types::wording::count(others.len() as u64, "more task");
                eprintln!("proffer: {count} left files too; `proffer tasks --framework {framework}` lists the tasks");
            }
        }
        for failure in &self.failures {
            eprintln!("proffer: {failure}");
        }
        if progress.failed == 0 {
            return Ok(ExitCode::SUCCESS);
        }
        eprintln!("proffer: {} of {} inputs failed", progress.failed, progress.total);
        Ok(ExitCode::FAILURE)
    }
}

impl Observer for ProgressDisplay {
    fn progress(&mut self, progress: Progress) {
        self.bar.set_position((progress.succeeded + progress.failed) as u64);
        let mut message = format!("{} running", progress.running);
        if progress.failed > 0 {
            message.push_str(&format!(", {} failed", progress.failed));
        }
        self.bar.set_message(message);
    }

    fn outcome(&mut self, outcome: Outcome) {
        if let Err(error) = self.show(&outcome) {
            self.write_error.get_or_insert(error);
            self.unwritable.cancel();
        }
        self.tasks_with_files.extend(outcome.task_with_files);
        if !outcome.ok {
            let attempts = if outcome.attempts == 1 { "attempt" } else { "attempts" };
            let line = format!("{}: {} ({} {attempts})", outcome.input, outcome.message, outcome.attempts);
            self.failures.push(line);
        }
    }

    fn stalled(&mut self, explanation: &Explanation) {
        self.bar.suspend(|| eprintln!("proffer: waiting: {}", why::describe(explanation)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_ends_at_the_separator() {
        let words = ["gzip", "-c", ":::", "a", "b"].map(str::to_owned).to_vec();
        let (command, inputs) = split(words).unwrap();
        assert_eq!((command.len(), inputs.len()), (2, 2));
        assert!(split(vec![":::".to_owned()]).is_err());
    }
}
