//! Defines only the options of the commands that a command line names. Defining all takes longer than most commands run.
//!
//! clap's own `defer` would replace a command's description with that of its struct, and hide the options from
//! configuration files and completions.

use clap::{ArgMatches, Args, Command, Error, FromArgMatches, Subcommand};
use std::{cell::RefCell, ffi::OsString};

thread_local! {
    /// The command line while [`only_named`] runs. Derived code has no parameter for it.
    static WORDS: RefCell<Option<Vec<OsString>>> = const { RefCell::new(None) };
}

/// The options or subcommands of a command, which [`only_named`] leaves out if the command is not named. The command's
/// description belongs on its variant. It cannot have an alias.
#[derive(Debug)]
pub struct Lazy<T>(pub T);

/// Defines a command line in which a [`Lazy`] command stays empty unless its name is one of these words.
pub fn only_named(words: &[OsString], define: impl FnOnce() -> Command) -> Command {
    WORDS.set(Some(words.to_vec()));
    let command = define();
    WORDS.set(None);
    command
}

fn if_named(command: Command, augment: fn(Command) -> Command) -> Command {
    let is_named = |words: &Vec<OsString>| words.iter().any(|word| word == command.get_name());
    if WORDS.with_borrow(|words| words.as_ref().is_none_or(is_named)) { augment(command) } else { command }
}

impl<T: Args> Args for Lazy<T> {
    fn augment_args(command: Command) -> Command {
        if_named(command, T::augment_args)
    }

    fn augment_args_for_update(command: Command) -> Command {
        T::augment_args_for_update(command)
    }
}

impl<T: Subcommand> Subcommand for Lazy<T> {
    fn augment_subcommands(command: Command) -> Command {
        if_named(command, T::augment_subcommands)
    }

    fn augment_subcommands_for_update(command: Command) -> Command {
        T::augment_subcommands_for_update(command)
    }

    fn has_subcommand(name: &str) -> bool {
        T::has_subcommand(name)
    }
}

impl<T: FromArgMatches> FromArgMatches for Lazy<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, Error> {
        T::from_arg_matches(matches).map(Self)
    }

    fn from_arg_matches_mut(matches: &mut ArgMatches) -> Result<Self, Error> {
        T::from_arg_matches_mut(matches).map(Self)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), Error> {
        self.0.update_from_arg_matches(matches)
    }
}
