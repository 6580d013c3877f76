//! `proffer map`.

use super::{
    logs::reader::{Screen, Sink},
    run::{environment::Variable, tasks::wrong},
};
use crate::{inspect::why, interrupts::Interrupts, master_option::MasterOption, usage};
use anyhow::Result;
use clap::Args;
use framework_map::{Input, Job, Observer, Outcome, Progress};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use proffer_framework::Explanation;
use proffer_server::shutdown::CancellationToken;
use std::{
    io::{self, IsTerminal},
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
    /// Memory per task, in MiB.
    #[arg(long, default_value_t = 64.0, allow_negative_numbers = true)]
    mem: f64,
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
    let mut job = Job {
        name: format!("map {}", command.join(" ").chars().take(60).collect::<String>()),
        role: None,
        command,
        inputs: inputs.into_iter().map(input).collect(),
        docker: options.docker,
        cpus: options.cpus,
        mem: options.mem,
        retries: options.retries,
        environment: options.environment.into_iter().map(|variable| (variable.name, variable.value)).collect(),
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
        None => (words.clone(), io::stdin().lines().collect::<io::Result<_>>()?),
    };
    if words.iter().filter(|word| *word == SEPARATOR).count() > 1 {
        return Err(usage(format!("{SEPARATOR} may appear only once, because inputs are not combined")));
    }
    if command.is_empty() {
        return Err(usage(format!("COMMAND: missing before {SEPARATOR}")));
    }
    Ok((command, inputs))
}

/// An input; a file by the path under which agents see it.
fn input(text: String) -> Input {
    let path = PathBuf::from(&text);
    match std::path::absolute(&path) {
        Ok(absolute) if !text.is_empty() && path.exists() => Input::file(absolute),
        _ => Input::text(text),
    }
}

/// What people see of it: a bar on a terminal, outputs, and failures at the end.
struct ProgressDisplay {
    bar: ProgressBar,
    failures: Vec<String>,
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
        Self { bar, failures: Vec::new(), write_error: None, unwritable: CancellationToken::new() }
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
