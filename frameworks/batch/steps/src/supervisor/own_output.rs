//! Decides whether a script writes to its output files itself, or through pipes.
//!
//! A pipe keeps `> /dev/stdout` from emptying the file, and shows us failed writes. But its text arrives a moment later,
//! so a script that searches or copies its own output would miss the end.

use crate::shell_words;
use batch_api::slurm::Script;
use proffer_os::relay::Relay;
use std::{fs::File, io};

/// A script that opens one of these would empty a file.
const OWN_STREAMS: [&str; 4] = ["/dev/stdout", "/dev/stderr", "/dev/fd/", "/proc/self/fd/"];

/// Stands for the value of a variable.
const VARIABLE: &str = "\0";

/// Replaces the files by pipes, unless the script with this text names them.
pub(super) fn relay(script: &Script, text: &str, files: [&mut File; 2]) -> io::Result<Relay> {
    if script.output.iter().chain(&script.error).any(|path| is_named(path, text)) {
        return Ok(Relay::default());
    }
    Relay::insert(files)
}

fn is_named(path: &str, text: &str) -> bool {
    let name_of = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
    let name = name_of(path);
    let fits = |word: &String| {
        let pattern = name_of(word);
        // `$name.out` would fit any file of that kind, and usually means another one.
        let stem = pattern.rsplit_once('.').map_or(&*pattern, |(stem, _)| stem);
        let is_exact =
            stem.contains(char::is_alphabetic) || stem.contains('*') && pattern.contains(char::is_alphabetic);
        // `scontrol show job` prints the path as StdOut.
        word.contains("StdOut") || is_exact && matches(&pattern.replace(VARIABLE, "*"), &name)
    };
    let value = |name: &str| if name == "SLURM_JOB_NAME" { "*" } else { VARIABLE }.to_owned();
    shell_words::of(text, value).iter().any(fits) && !OWN_STREAMS.iter().any(|own| text.contains(own))
}

/// Whether a name fits a pattern in which `*` stands for any text.
fn matches(pattern: &str, name: &str) -> bool {
    let Some((start, rest)) = pattern.split_once('*') else { return pattern == name };
    let (middle, end) = rest.rsplit_once('*').unwrap_or(("", rest));
    let between = name.strip_prefix(start).and_then(|name| name.strip_suffix(end));
    between.and_then(|name| middle.split('*').try_fold(name, |left, part| Some(left.split_once(part)?.1))).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_names_its_output_with_variables_or_patterns() {
        let naming =
            ["cp run.7_1.out x", "LOG=\"$D/run.${A}_$B.out\"", "grep x *.out", "scontrol show job | grep StdOut"];
        let others =
            ["#SBATCH -o run.7_1.out", "./a.out $X.$Y * >$X.out", "cat *.err", "cp *.out x; echo >/dev/stderr"];
        assert_eq!(naming.map(|text| is_named("/logs/run.7_1.out", text)), [true; 4]);
        assert_eq!(others.map(|text| is_named("/logs/run.7_1.out", text)), [false; 4]);
    }
}
