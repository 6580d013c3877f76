//! `proffer job submit`.

use super::{Target, wait};
use crate::{output, usage};
use anyhow::{Context, Result};
use batch_commands::{BatchOption, Failure, JobOptions, OptionName, Submission};
use clap::Args;
use std::{fs, path::Path, process::ExitCode};

/// The mark that editors on Windows put before a text.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// What `job submit` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    batch: BatchOption,
    /// User whose fair share the job counts against. Default: you.
    #[arg(long)]
    user: Option<String>,
    /// Print the job's number as JSON.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    job: JobOptions,
    /// Script or program, followed by its arguments. A local script that begins with #! is sent with the job. Any other
    /// program must exist on the agents.
    #[arg(trailing_var_arg = true, required_unless_present_any = ["docker", "wrap"], value_name = "COMMAND")]
    command: Vec<String>,
}

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    let script = script(options.command.first())?;
    let wrong = |failure: Failure| usage(failure.to_string());
    let describe = |job| Submission::of_proffer(job, options.command.clone(), script.clone()).map_err(wrong);
    let job = describe(options.job.clone())?;
    let client = options.batch.client()?;
    if let Some((image, masters)) = job.options.text(OptionName::Docker).zip(options.batch.masters().ok()) {
        crate::docker::api::warn_of_own_image(&proffer_framework::operator::Operator::of(masters), image).await;
    }
    if job.options.has(OptionName::TestOnly) {
        let can_start = job.test(&client, options.user, "proffer").await?;
        return Ok(if can_start { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
    let id = match job.submit(&client, options.user.clone(), "proffer").await {
        Err(refusal) if refusal.is_unknown_field("slurm") => {
            eprintln!(
                "proffer: the batch framework is too old for Slurm's conventions, so the job runs with --sandbox"
            );
            describe(options.job.in_sandbox())?.submit(&client, options.user, "proffer").await?
        }
        submitted => submitted?,
    };
    if options.json {
        output::raw(&serde_json::json!({ "id": id }).to_string())?;
    } else {
        output::text(&id.to_string())?;
    }
    if !job.options.has(OptionName::Wait) {
        return Ok(ExitCode::SUCCESS);
    }
    wait::until_over(&client, &Target { job: id, elements: None }).await
}

/// The text of a script, if a command is one of this machine's.
fn script(command: Option<&String>) -> Result<Option<String>> {
    /// How a program begins that is no script.
    const ELF: &[u8] = b"\x7fELF";
    let Some(path) = command.map(Path::new).filter(|path| path.is_file()) else { return Ok(None) };
    let bytes = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    let bytes = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(&bytes);
    if !bytes.starts_with(b"#!") {
        if !bytes.starts_with(ELF) {
            let path = path.display();
            eprintln!(
                "proffer: {path} is not sent with the job, because it does not begin with #!; it must exist on the \
                 agents"
            );
        }
        return Ok(None);
    }
    let text = str::from_utf8(bytes).map_err(|_| usage(format!("{}: a script must be text", path.display())))?;
    Ok(Some(with_unix_lines(text)))
}

/// A script without the line endings of Windows: Linux would look for an interpreter whose name ends with one.
fn with_unix_lines(script: &str) -> String {
    let is_of_windows = script.lines().next().is_some_and(|first| script[first.len()..].starts_with("\r\n"));
    if is_of_windows { script.replace("\r\n", "\n") } else { script.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scripts_saved_on_windows_are_as_those_saved_here() {
        let directory = tempfile::tempdir().unwrap();
        let read = |text: &str| {
            let path = directory.path().join("work.sh");
            fs::write(&path, text).unwrap();
            script(Some(&path.display().to_string())).unwrap()
        };
        let here = "#!/bin/sh\n#SBATCH --mem=20\n\necho hello\n";
        for text in [here.to_owned(), here.replace('\n', "\r\n"), format!("\u{feff}{}", here.replace('\n', "\r\n"))] {
            assert_eq!(read(&text).as_deref(), Some(here), "{text:?}");
        }
        let inner = "#!/bin/sh\nprintf 'a\r\n'\n";
        assert_eq!(read(inner).as_deref(), Some(inner), "its own line endings stay");
        assert_eq!((read(""), read("echo hello\n")), (None, None));
    }
}
