//! `proffer job policy`.

use crate::{output, usage};
use anyhow::Result;
use batch_api::policy::{Policy, PolicyChange, PolicyEffect};
use batch_commands::BatchOption;
use clap::{Args, Subcommand};
use proto_types::wording;
use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    process::ExitCode,
};
use toml::Value;

/// The largest file, in bytes.
const FILE_BYTES_MAX: u64 = 4 << 20;

/// The keys whose values are durations or times. TOML would read `30` and a date as other types than text.
const TIMES: [&str; 5] = ["default_time", "max_time", "grace_time", "start", "end"];

/// What `job policy` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Replace the whole policy with that of a file, and show what changes.
    Apply {
        #[command(flatten)]
        batch: BatchOption,
        /// The policy in TOML, or - for standard input.
        file: PathBuf,
        /// Show what would change, and which waiting jobs that affects, without changing anything.
        #[arg(long)]
        dry_run: bool,
    },
    /// Print the policy as a file for `apply`.
    Show {
        #[command(flatten)]
        batch: BatchOption,
    },
}

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    match options.action {
        Action::Apply { batch, file, dry_run } => {
            let policy = read(&file).map_err(|why| usage(format!("{}: {why}", file.display())))?;
            let effect = batch.client()?.put_policy(&PolicyChange { version: None, policy, dry_run }).await?;
            output::text(&describe(&effect, dry_run))?;
        }
        Action::Show { batch } => {
            let state = batch.client()?.policy().await?;
            let text = format!("# Version {}\n{}", state.version, toml::to_string(&state.policy)?);
            output::text(text.trim_end())?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn read(path: &Path) -> Result<Policy, String> {
    let source: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path).map_err(|error| error.to_string())?)
    };
    let mut bytes = Vec::new();
    source.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err("the file is larger than the limit of 4 MiB".to_owned());
    }
    parse(str::from_utf8(&bytes).map_err(|_| "the file is not valid UTF-8; save it as UTF-8")?)
}

fn parse(text: &str) -> Result<Policy, String> {
    let text = text.trim_start_matches('\u{feff}');
    // The input of a failed command must not delete the policy.
    if text.trim().is_empty() {
        return Err("the file is empty; to remove the policy, apply a file with only a comment".to_owned());
    }
    let mut table: toml::Table = text.parse().map_err(|error: toml::de::Error| error.to_string())?;
    table.iter_mut().filter(|(key, _)| *key != "licenses").for_each(|(_, value)| quote_times(value));
    let policy: Policy = table.try_into().map_err(|error| error.to_string().trim().replace('\n', " "))?;
    policy.check().map_err(|invalid| invalid.to_string())?;
    Ok(policy)
}

fn quote_times(value: &mut Value) {
    for (key, value) in value.as_table_mut().into_iter().flatten() {
        match value {
            Value::Integer(number) if TIMES.contains(&key.as_str()) || key == "signal" => {
                *value = Value::String(number.to_string());
            }
            Value::Datetime(time) => *value = Value::String(time.to_string()),
            _ => quote_times(value),
        }
    }
}

fn describe(effect: &PolicyEffect, is_dry_run: bool) -> String {
    let PolicyEffect { version, changes, affected, jobs } = effect;
    if changes.is_empty() {
        return format!("nothing changes; version {version} of the policy stays in force");
    }
    let mut lines = changes.clone();
    lines.push(format!("this affects {}", wording::count(*affected, "waiting job")));
    lines.extend(jobs.iter().map(|job| format!("  job {} of {}: {}", job.id, job.user.escape_debug(), job.effect)));
    let unlisted = affected.saturating_sub(jobs.len() as u64);
    lines.extend((unlisted > 0).then(|| format!("  and {unlisted} more")));
    lines.push(if is_dry_run {
        "this was a dry run, so nothing has changed".to_owned()
    } else {
        format!("version {version} of the policy is in force")
    });
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::policy::Time;

    #[test]
    fn the_manuals_example_is_valid_and_is_shown_as_it_is_read() {
        let manual = include_str!("../../../../docs/reference/jobs/policy.md");
        let mut examples = manual.split("```toml\n").skip(1).filter_map(|rest| rest.split("```").next());
        assert_eq!(parse(examples.next().unwrap()).unwrap().partitions.len(), 1);
        let text: String = examples.collect();
        let policy = parse(&text).unwrap();
        assert!(!policy.partitions.is_empty() && !policy.reservations.is_empty());
        assert_eq!(parse(&toml::to_string(&policy).unwrap()).as_ref(), Ok(&policy));
        assert_eq!(parse(&format!("\u{feff}{}", text.replace('\n', "\r\n"))), Ok(policy));
    }

    #[test]
    fn times_need_no_quotes() {
        let policy = parse("per_user.max_time = 30\npartitions.a.max_time = 01:30:00\nlicenses.end = 2").unwrap();
        assert_eq!((policy.per_user.max_time, policy.partitions["a"].max_time), (Some(Time(1800)), Some(Time(5400))));
    }

    #[test]
    fn mistakes_name_their_place() {
        for (text, place) in [
            ("[partitions.a]\nmaxtime = 1", "partitions.a"),
            ("[partitions.a]\nmax_time = \"soon\"", "partitions.a.max_time"),
            ("\n[partitions", "line 2"),
            (" \n", "empty"),
        ] {
            let error = parse(text).unwrap_err();
            assert!(error.contains(place), "{error}");
        }
        assert_eq!(parse("# nothing"), Ok(Policy::default()));
    }
}
