//! `sbatch`.

use crate::{BatchClient, Failure, OptionName, Submission, failure::print, options::Tool, with_reasons};
use batch_api::{Progress, spec::SCRIPT_BYTES_MAX};
use batch_steps::process::inherited;
use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

/// Submits a script, and returns the exit code.
pub(crate) async fn sbatch(arguments: &[String]) -> Result<i32, Failure> {
    let (options, mut words) = Tool::Sbatch.parse(arguments)?;
    let mut script = None;
    if options.text(OptionName::Wrap).is_none() {
        script = Some(text_of(read(words.first())?).map_err(|why| Failure::Other(why.to_owned()))?);
        words.extend(words.is_empty().then(|| "sbatch".to_owned()));
    }
    let job = Submission::new(Tool::Sbatch, options, words, script, &inherited::variables())?;
    if job.options.has(OptionName::TestOnly) {
        return job.test_as("sbatch").await;
    }
    let client = BatchClient::from_environment()?;
    let failed = |refusal| Failure::of_refusal("Batch job submission failed", &refusal);
    let id = job.submit(&client, None, "sbatch").await.map_err(failed)?;
    let printed = match (job.options.has(OptionName::Parsable), job.options.has(OptionName::Quiet)) {
        (true, _) => print(&format!("{id}\n")),
        (false, false) => print(&format!("Submitted batch job {id}\n")),
        (false, true) => Ok(()),
    };
    // A reader that has gone must not turn the wait into a success.
    if !matches!(printed, Err(Failure::Exit(0))) {
        printed?;
    }
    let speaker = (!job.options.has(OptionName::Quiet)).then_some("sbatch");
    if job.options.has(OptionName::Wait)
        && let Progress::Over { exit_code, .. } = with_reasons(&client, id, speaker, client.wait(id, "over")).await?
    {
        return Ok(exit_code);
    }
    Ok(0)
}

/// Reads the named file, or else standard input, up to one byte beyond the limit.
fn read(name: Option<&String>) -> Result<Vec<u8>, Failure> {
    if name.is_some_and(|name| name == ":") {
        let why = "heterogeneous jobs with ':' are not supported; submit the parts as separate jobs";
        return Err(Failure::Usage(why.to_owned()));
    }
    let unreadable =
        |error| Failure::Other(format!("Unable to open file {}: {error}", name.map_or("/dev/stdin", String::as_str)));
    let source: Box<dyn Read> = match name.filter(|name| *name != "/dev/stdin") {
        Some(name) => Box::new(File::open(find(name)).map_err(unreadable)?),
        None => Box::new(io::stdin()),
    };
    let mut bytes = Vec::new();
    source.take(SCRIPT_BYTES_MAX as u64 + 1).read_to_end(&mut bytes).map_err(unreadable)?;
    Ok(bytes)
}

/// As in Slurm, a script that is not in the current directory may be in `PATH`.
fn find(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").filter(|_| !name.contains('/') && !Path::new(name).exists());
    let found = path.iter().flat_map(std::env::split_paths).map(|place| place.join(name)).find(|file| file.is_file());
    found.unwrap_or_else(|| name.into())
}

fn text_of(mut bytes: Vec<u8>) -> Result<String, &'static str> {
    let is_too_long = bytes.len() > SCRIPT_BYTES_MAX;
    bytes.drain(..if bytes.starts_with(b"\xef\xbb\xbf") { 3 } else { 0 });
    let first_line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let faults = [
        (bytes.trim_ascii().is_empty(), "Batch script is empty!"),
        (
            bytes.starts_with(b"\xff\xfe") || bytes.starts_with(b"\xfe\xff"),
            "Batch script is saved as UTF-16. Save it as UTF-8.",
        ),
        (
            !bytes.starts_with(b"#!"),
            "This does not look like a batch script. The first line must be #! and an interpreter, such as #!/bin/sh",
        ),
        (
            bytes.windows(2).any(|pair| pair == b"\r\n"),
            "Batch script contains DOS line breaks (\\r\\n). Convert it with dos2unix.",
        ),
        (first_line.contains(&b'\r'), "Batch script contains old Mac line breaks (\\r). Convert it with mac2unix."),
        (is_too_long, "Batch script is longer than the limit of 4 MiB. Call it from a short script."),
    ];
    if let Some((_, why)) = faults.into_iter().find(|(is_so, _)| *is_so) {
        return Err(why);
    }
    // Old scripts often have a Latin-1 name in a comment, which does no harm.
    let is_text = |line: &[u8]| {
        str::from_utf8(line).is_ok() || (line.trim_ascii().starts_with(b"#") && !line.starts_with(b"#SBATCH"))
    };
    let is_valid = bytes.split(|byte| *byte == b'\n').all(is_text);
    is_valid
        .then(|| String::from_utf8_lossy(&bytes).into_owned())
        .ok_or("Batch script is not valid UTF-8. Convert it with iconv.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_colon_is_not_taken_for_a_script() {
        let failure = read(Some(&":".to_owned())).unwrap_err();
        assert!(failure.to_string().starts_with("heterogeneous jobs"), "{failure}");
    }
}
