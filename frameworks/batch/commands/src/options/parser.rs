//! Builds the parser of each command from the table.

use super::{Given, JobOptions, OptionName, Origin, table};
use crate::Failure;
use clap::{
    Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches,
    error::{ContextKind, ErrorKind},
};

/// The id of the words after the options.
const WORDS: &str = "COMMAND";

/// A command that takes job options.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tool {
    Sbatch,
    Srun,
    Salloc,
    /// `proffer job submit`, and the lines in scripts.
    Submit,
}

fn argument(option: OptionName, help: Option<&'static str>, tool: Tool) -> Arg {
    let syntax = option.syntax();
    let (letter, long) = syntax.split_once(' ').unwrap_or(("", syntax));
    let name = option.long();
    let (names, value) = long.split_once('=').unwrap_or((long, ""));
    let argument = Arg::new(name).long(name).short(letter.chars().next()).action(ArgAction::Append);
    let argument = argument.aliases(names.trim_end_matches('?').split('|').skip(1)).help(help).hide(help.is_none());
    if value.is_empty() {
        return argument.num_args(0).default_missing_value("");
    }
    if !names.ends_with('?') {
        return argument.value_name(value).allow_hyphen_values(true);
    }
    // `job submit --nice 5` has always been valid.
    let needs_equals = tool != Tool::Submit || option != OptionName::Nice;
    argument
        .value_name(value)
        .num_args(0..=1)
        .require_equals(needs_equals)
        .allow_negative_numbers(true)
        .default_missing_value("")
}

impl Tool {
    fn options(self) -> impl Iterator<Item = (OptionName, Option<&'static str>)> {
        let tables: &[&[OptionName]] = match self {
            Self::Sbatch | Self::Submit => &[table::SHARED, table::STREAMS, table::BATCH],
            Self::Srun => &[table::SHARED, table::STREAMS, table::INTERACTIVE, table::STEP],
            Self::Salloc => &[table::SHARED, table::INTERACTIVE, table::ALLOCATION],
        };
        let hidden = [table::QUIET, table::IGNORED, table::REJECTED].into_iter().flatten().map(|name| (*name, None));
        tables.iter().copied().flatten().map(|name| (*name, Some(name.description()))).chain(hidden)
    }

    pub(crate) fn names(self) -> impl Iterator<Item = OptionName> {
        self.options().map(|(name, _)| name)
    }

    /// Adds this tool's options to a command.
    pub(super) fn augment(self, command: Command) -> Command {
        command.infer_long_args(true).args(self.options().map(|(name, help)| argument(name, help, self)))
    }

    /// The options in their order on the line.
    pub(super) fn collect(self, matches: &ArgMatches, origin: Origin) -> JobOptions {
        let present: Vec<&str> = matches.ids().map(clap::Id::as_str).collect();
        let mut all = Vec::new();
        for name in self.names().filter(|name| present.contains(&name.long())) {
            let values = matches.get_many::<String>(name.long()).into_iter().flatten().cloned();
            all.extend(matches.indices_of(name.long()).into_iter().flatten().zip(values.map(|value| Given {
                name,
                value,
                origin,
            })));
        }
        all.sort_by_key(|(index, _)| *index);
        JobOptions(all.into_iter().map(|(_, given)| given).collect())
    }

    fn command(self) -> Command {
        let (name, about) = match self {
            Self::Sbatch | Self::Submit => ("sbatch", "Submit a script as a job. Default: read it from standard input"),
            Self::Srun => ("srun", "Run tasks in the current job, or in a new one"),
            Self::Salloc => ("salloc", "Allocate resources while a command runs on this machine. Default: your shell"),
        };
        self.augment(Command::new(name).about(about).no_binary_name(true).max_term_width(120))
            .arg(Arg::new(WORDS).num_args(1..).trailing_var_arg(true))
    }

    /// Reads a command line: the options, and the words after them. Prints the help if it is asked for.
    pub(crate) fn parse(self, arguments: &[String]) -> Result<(JobOptions, Vec<String>), Failure> {
        // clap wants `-K=1` for an optional value, where getopt takes `-K1`.
        let respelled = arguments.iter().map(|word| match word.split_at_checked(2) {
            Some((option @ ("-K" | "-I"), number)) if number.parse::<u32>().is_ok() => format!("{option}={number}"),
            _ => word.clone(),
        });
        let matches = self.command().try_get_matches_from(respelled).map_err(|error| match error.kind() {
            ErrorKind::DisplayHelp => error.print().map_or_else(Failure::from, |()| Failure::Exit(0)),
            _ => Failure::Usage(error_message(&error)),
        })?;
        let words = matches.get_many::<String>(WORDS).map_or(0, |words| words.len());
        Ok((self.collect(&matches, Origin::Slurm), arguments[arguments.len() - words..].to_vec()))
    }
}

/// One line that says what is wrong with the options.
pub(super) fn error_message(error: &clap::Error) -> String {
    match error.get(ContextKind::InvalidArg).filter(|_| error.kind() == ErrorKind::UnknownArgument) {
        Some(word) => format!("unrecognized option '{word}'"),
        None => error.to_string().lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned(),
    }
}

impl Args for JobOptions {
    fn augment_args(command: Command) -> Command {
        Tool::Submit.augment(command)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for JobOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Tool::Submit.collect(matches, Origin::ProfferCommand))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|more| self.0.extend(more.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_read_as_getopt_reads_them() {
        [Tool::Sbatch, Tool::Srun, Tool::Salloc].into_iter().for_each(|tool| tool.command().debug_assert());
        let line = shlex::split("-n1 -lN2 --out=a --output b -K1 --exclusive prog -n 3 -- -K1").unwrap();
        let (options, words) = Tool::Srun.parse(&line).unwrap();
        let values = [
            OptionName::Ntasks,
            OptionName::Label,
            OptionName::Nodes,
            OptionName::Output,
            OptionName::KillOnBadExit,
            OptionName::Exclusive,
        ]
        .map(|name| options.text(name).unwrap());
        assert_eq!(values, ["1", "", "2", "b", "1", ""]);
        assert_eq!(words, ["prog", "-n", "3", "--", "-K1"]);
    }
}
