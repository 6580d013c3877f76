//! `sbcast`.

use crate::{Failure, report::arguments};
use batch_steps::{
    Allocation,
    process::inherited,
    protocol::messages::{Mpi, StepRequest},
    step::Step,
};
use clap::Parser;
use std::os::unix::fs::MetadataExt;

/// Writes standard input to the file `$1`, with the mode `$2`. `$3` is `force` or empty, and `$4` the time of modification
/// or empty. Agents may share the directory, so each renames its own copy. For the same reason, an equal file is no obstacle.
/// A link, pipe or device is written through instead. `$5` is the size, because a broken connection also ends the input.
const RECEIVE: &str = r#"if [ -L "$1" ] || { [ -e "$1" ] && [ ! -f "$1" ]; }; then
    if [ -n "$3" ]; then exec cat >"$1"; fi
    if [ -f "$1" ] && cmp -s -- - "$1"; then exit; fi
    echo "sbcast: error: $1: File exists" >&2; exit 1
fi
part=$(mktemp -- "$1.XXXXXX") || exit
trap 'rm -f -- "$part"' EXIT
cat >"$part" && chmod "$2" -- "$part" && touch -d "${4:-now}" -- "$part" || exit
if [ "$(wc -c <"$part")" -lt "$5" ]; then echo "sbcast: error: $1: the copy was interrupted" >&2; exit 1; fi
if [ -z "$3" ] && [ -e "$1" ] && ! cmp -s -- "$part" "$1"; then echo "sbcast: error: $1: File exists" >&2; exit 1; fi
mv -fT -- "$part" "$1""#;

/// Copy a file to all agents of the current job
#[derive(Debug, Parser)]
struct Options {
    /// The file on this machine
    source: String,
    /// Destination path on the agents
    destination: String,
    /// Replace existing files
    #[arg(short, long)]
    force: bool,
    /// Keep the modification time
    #[arg(short, long)]
    preserve: bool,
    #[arg(short = 'v', long = "verbose", hide = true, short_alias = 'C')]
    _without_effect: bool,
    #[arg(long = "compress", hide = true, num_args = 0..=1, require_equals = true)]
    _compression: Option<String>,
}

/// Copies a file in a step with one task per agent, and returns the exit code.
pub(crate) async fn sbcast(arguments: &[String]) -> Result<i32, Failure> {
    let Options { source, mut destination, force, preserve, .. } = arguments::parse("sbcast", arguments)?;
    let variables = inherited::variables();
    let job = Allocation::of(&variables).ok().filter(|job| job.is_supervised);
    let job =
        job.ok_or_else(|| Failure::Other("this command only runs in a job started by sbatch or salloc".to_owned()))?;
    let unreadable = |why: String| Failure::Other(format!("Can't open `{source}`: {why}"));
    let file = std::fs::metadata(&source).map_err(|error| unreadable(error.to_string()))?;
    if !file.is_file() {
        return Err(unreadable("not a regular file".to_owned()));
    }
    if destination.ends_with('/') {
        destination.push_str(source.rsplit('/').next().unwrap_or_default());
    }
    let mode = format!("{:o}", file.mode() & 0o777);
    let time = format!("@{}", file.mtime());
    let force = if force { "force" } else { "" };
    let time = if preserve { &time } else { "" };
    let nodes = job.hosts.len() as u32;
    let size = file.len().to_string();
    let step = Step {
        request: StepRequest {
            name: "sbcast".to_owned(),
            tasks: nodes,
            nodes: (nodes, nodes),
            overlap: true,
            ..StepRequest::default()
        },
        command: ["/bin/sh", "-c", RECEIVE, "sbcast", &destination, &mode, force, time, &size]
            .map(str::to_owned)
            .into(),
        variables,
        directory: std::env::current_dir()?.display().to_string(),
        // An absolute path is never taken for a rank, and `%%` is no placeholder.
        input: Some(std::path::absolute(&source)?.display().to_string().replace('%', "%%")),
        mpi: Some(Mpi::None),
        ..Step::default()
    };
    Ok(step.run(job).await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, process::Command};

    #[test]
    fn an_interrupted_copy_leaves_the_old_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "old").unwrap();
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", RECEIVE, "sbcast"]).arg(file.path()).args(["644", "force", "", "3"]);
        assert!(!shell.output().unwrap().status.success());
        assert_eq!(fs::read_to_string(&file).unwrap(), "old");
    }

    #[test]
    fn a_link_is_written_through_and_only_with_force() {
        let home = tempfile::tempdir().unwrap();
        let at = |name: &str| home.path().join(name);
        fs::write(at("source"), "new").unwrap();
        fs::write(at("file"), "old").unwrap();
        std::os::unix::fs::symlink("file", at("link")).unwrap();
        for (force, is_done, content) in [("", false, "old"), ("force", true, "new"), ("", true, "new")] {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", RECEIVE, "sbcast"]).arg(at("link")).args(["644", force, ""]);
            assert_eq!(shell.stdin(fs::File::open(at("source")).unwrap()).status().unwrap().success(), is_done);
            assert_eq!(fs::read_to_string(at("file")).unwrap(), content);
            assert!(at("link").is_symlink());
        }
    }
}
