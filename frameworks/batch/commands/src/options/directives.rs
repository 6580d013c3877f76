//! Lines of a script that contain options: `#SBATCH -n 4` or `#PROFFER --time 2h`.

use super::{JobOptions, Origin, Tool, parser::error_message};
use crate::Failure;
use clap::Command;
use std::collections::BTreeSet;

/// The marks of other queueing systems.
const FOREIGN: [&str; 4] = ["#PBS", "#$", "#HQ", "#BSUB"];

/// The head of a script.
#[derive(Debug, Default)]
pub(crate) struct Directives {
    pub(crate) options: JobOptions,
    /// Whether it has an `#SBATCH` line.
    pub(crate) is_for_slurm: bool,
    /// The marks of other queueing systems in it.
    pub(crate) foreign: BTreeSet<&'static str>,
}

/// Reads the lines before the first command.
pub(crate) fn read(script: &str) -> Result<Directives, Failure> {
    let mut found = Directives::default();
    let mut parser = None;
    let head = script.lines().take_while(|line| line.trim_start().chars().next().is_none_or(|first| first == '#'));
    for (number, line) in (1..).zip(head) {
        let behind = |mark| line.strip_prefix(mark).filter(|rest: &&str| rest.starts_with([' ', '\t', '-']));
        found.foreign.extend(FOREIGN.into_iter().filter(|mark| behind(*mark).is_some()));
        let (origin, rest) = match (behind("#SBATCH"), behind("#PROFFER")) {
            (Some(rest), _) => (Origin::Slurm, rest),
            (_, Some(rest)) => (Origin::ProfferLine, rest),
            (None, None) => continue,
        };
        let wrong = |why: &str| Failure::Usage(format!("line {number} of the script's directives: {why}"));
        let words = shlex::split(without_comment(rest, origin)).ok_or_else(|| wrong("a quote is not closed"))?;
        let parser = parser.get_or_insert_with(|| {
            Tool::Submit.augment(Command::new("script").no_binary_name(true).disable_help_flag(true))
        });
        let matches = parser.try_get_matches_from_mut(words).map_err(|error| wrong(&error_message(&error)))?;
        found.options.0.extend(Tool::Submit.collect(&matches, origin).0);
        found.is_for_slurm |= origin == Origin::Slurm;
    }
    Ok(found)
}

/// Unlike a shell, Slurm also starts a comment in the middle of a word: `--time=10#minutes`.
fn without_comment(text: &str, origin: Origin) -> &str {
    let before = text.split_once('#').map(|(before, _)| before);
    before.filter(|before| origin == Origin::Slurm && !before.contains(['\'', '"', '\\'])).unwrap_or(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::OptionName;

    #[test]
    fn directives_end_at_the_first_command() {
        let script = "#!/bin/sh\n  \n  # x\n#SBATCH -J 'a #b' # it's\n##SBATCH -J no\n#$ -t 1\n#SBATCH\t-n2#two\necho\n#SBATCH --nonsense";
        let found = read(script).unwrap();
        assert_eq!(
            (found.options.text(OptionName::JobName), found.options.text(OptionName::Ntasks)),
            (Some("a #b"), Some("2"))
        );
        assert_eq!(found.foreign, ["#$"].into());
    }

    #[test]
    fn mistakes_are_named_with_their_line() {
        let wrong = |script| read(script).unwrap_err().to_string();
        assert_eq!(
            wrong("#!/bin/sh\n#SBATCH --nonsense"),
            "line 2 of the script's directives: unrecognized option '--nonsense'"
        );
        assert!(wrong("#!/bin/sh\n#PROFFER -J 'a").ends_with("a quote is not closed"));
    }
}
