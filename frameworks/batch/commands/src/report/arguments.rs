//! Reads the command lines and filters of the commands that list and control jobs.

use crate::Failure;
use batch_api::{
    listing::{State, Target},
    slurm::hostlist,
};
use clap::{
    Arg, ArgAction, Parser,
    error::{ContextKind, ErrorKind},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

/// Slurm's states that no job has here. Filters accept them.
const UNUSED_STATES: &str = "BOOT_FAIL BF CONFIGURING CF DEADLINE DL REQUEUED RQ REQUEUE_FED RF REQUEUE_HOLD RH \
    RESIZING RS RESV_DEL_HOLD RD REVOKED RV SIGNALING SI SPECIAL_EXIT SE STAGE_OUT SO STOPPED ST";

/// Reads options as getopt does: they can be abbreviated and repeated. Prints the help if it is asked for.
pub(crate) fn parse<T: Parser>(name: &'static str, arguments: &[String]) -> Result<T, Failure> {
    let command = T::command().name(name).no_binary_name(true).infer_long_args(true).args_override_self(true);
    let letter = command.get_arguments().all(|one| one.get_short() != Some('h')).then_some('h');
    let help = Arg::new("help").long("help").short(letter).alias("usage").action(ArgAction::Help).help("Print help");
    let command = command.disable_help_flag(true).arg(help).max_term_width(120);
    command.try_get_matches_from(arguments).and_then(|matches| T::from_arg_matches(&matches)).map_err(|error| {
        let error_message = match (error.kind(), error.get(ContextKind::InvalidArg)) {
            (ErrorKind::DisplayHelp, _) => return error.print().map_or_else(Failure::from, |()| Failure::Exit(0)),
            (ErrorKind::UnknownArgument, Some(word)) => format!("unrecognized option '{word}'"),
            _ => error.to_string().split("\n\n").next().unwrap_or_default().to_owned(),
        };
        plain_failure(format!("{name}: {error_message}\nTry \"{name} --help\" for more information"))
    })
}

/// Prints an error without the usual prefix, for exit code 1.
pub(crate) fn plain_failure(message: impl Display) -> Failure {
    eprintln!("{message}");
    Failure::Exit(1)
}

/// The value of a variable, unless it is empty.
pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// The items of lists with commas. An empty item stays, so that `scancel --name "$UNSET"` matches nothing.
pub(crate) fn items(lists: &[String]) -> BTreeSet<String> {
    lists.iter().flat_map(|list| list.split(',')).map(str::to_owned).collect()
}

/// Filters by label.
pub(crate) fn labels(filters: &[(&str, &Vec<String>)]) -> BTreeMap<String, BTreeSet<String>> {
    let given = filters.iter().filter(|(_, lists)| !lists.is_empty());
    given.map(|(name, lists)| ((*name).to_owned(), items(lists))).collect()
}

/// The hosts of a filter.
pub(crate) fn hosts(list: Option<&str>) -> Result<BTreeSet<String>, Failure> {
    let hosts = hostlist::expand(list.unwrap_or_default()).map_err(|why| Failure::Other(why.to_string()))?;
    if list.is_some() && hosts.is_empty() {
        return Err(Failure::Other("host list is empty".to_owned()));
    }
    Ok(hosts.into_iter().collect())
}

/// The states of a filter. None if there is no filter.
pub(crate) fn states(lists: &[String]) -> Result<Option<Vec<State>>, Failure> {
    let mut states = Vec::new();
    for word in items(lists) {
        let upper = word.to_ascii_uppercase();
        let before = states.len();
        states.extend(State::all().filter(|state| ["ALL", state.name(), state.code()].contains(&upper.as_str())));
        if states.len() == before && !UNUSED_STATES.split(' ').any(|name| name == upper) {
            let valid = State::all().map(State::name).collect::<Vec<_>>().join(",");
            return Err(Failure::Other(format!("Invalid job state specified: {word}; valid states include {valid}")));
        }
    }
    Ok((!lists.is_empty()).then_some(states))
}

/// A step of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Step {
    /// The script.
    Batch,
    /// Slurm's step for adopted processes, which no job has here.
    Extern,
    Numbered(u32),
}

impl Step {
    /// The step of a measured task.
    pub(crate) fn of(usage: &batch_steps::protocol::messages::Usage) -> Self {
        usage.step.map_or(Self::Batch, Self::Numbered)
    }
}

impl Display for Step {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Batch => f.write_str("batch"),
            Self::Extern => f.write_str("extern"),
            Self::Numbered(number) => number.fmt(f),
        }
    }
}

/// A job id on a command line, such as `12_3.0`.
#[derive(Debug, Clone)]
pub(crate) struct Id {
    pub(crate) text: String,
    pub(crate) target: Target,
    pub(crate) step: Option<Step>,
}

/// Reads lists of ids. Commas and spaces outside of brackets separate them.
pub(crate) fn ids(lists: &[String]) -> Result<Vec<Id>, Failure> {
    let all = lists.join(",");
    let mut is_inside = false;
    let words = all.split(|c: char| {
        is_inside = c == '[' || (is_inside && c != ']');
        !is_inside && (c == ',' || c.is_whitespace())
    });
    let id = |text: &str| {
        let (job, step) = match text.split_once('.') {
            None => (text, None),
            Some((job, "batch")) => (job, Some(Step::Batch)),
            Some((job, "extern")) => (job, Some(Step::Extern)),
            Some((job, step)) => (job, Some(Step::Numbered(step.parse().ok()?))),
        };
        Some(Id { text: text.to_owned(), target: job.parse().ok()?, step })
    };
    let invalid = |word| Failure::Other(format!("Invalid job id {word:.100}"));
    words.filter(|word| !word.is_empty()).map(|word| id(word).ok_or_else(|| invalid(word))).collect()
}

/// The jobs of ids, without their steps.
pub(crate) fn targets(ids: &[Id]) -> Vec<Target> {
    ids.iter().map(|id| id.target.clone()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commas_in_brackets_do_not_separate_ids() {
        let ids = ids(&["1_[2,4],5.batch".to_owned(), "6_1.0,".to_owned()]).unwrap();
        let read: Vec<_> = ids.iter().map(|id| (id.target.number.0, id.step)).collect();
        assert_eq!(read, [(1, None), (5, Some(Step::Batch)), (6, Some(Step::Numbered(0)))]);
    }

    #[test]
    fn a_filter_that_matches_nothing_is_still_a_filter() {
        assert_eq!(states(&["stopped".to_owned()]).unwrap(), Some(Vec::new()));
        assert_eq!(items(&[String::new()]).len(), 1);
        assert!(hosts(Some("")).is_err() && states(&[String::new()]).is_err());
    }
}
