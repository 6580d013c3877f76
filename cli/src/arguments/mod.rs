//! The commands of the command line.

mod help;

pub(crate) use help::position;

use crate::{
    generate::{self, completions},
    settings_check,
};
use clap::{CommandFactory, Parser, Subcommand};
use cli_commands::{Lazy, lazy, security::login_node};
use std::ffi::OsString;

/// A cluster manager for services, batch jobs and your own schedulers.
#[derive(Debug, Parser)]
#[command(name = "proffer", version, max_term_width = 120, propagate_version = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Client(cli_commands::Command),
    #[cfg(feature = "servers")]
    #[command(flatten)]
    Server(crate::servers::Command),
    #[cfg(not(feature = "servers"))]
    #[command(flatten)]
    WithoutServer(crate::without_servers::Command),
    /// Let the Unix users of this machine act as themselves, without `proffer login`.
    LoginNode(Lazy<login_node::Options>),
    /// The same as `--version`.
    #[command(hide = true)]
    Version,
    /// Print shell completions.
    Completions(Lazy<completions::Options>),
    /// Generate configuration files, protos, man pages or the command reference.
    #[command(subcommand)]
    Generate(Lazy<generate::Action>),
}

/// The roles, and the prefixes of their variables.
pub(crate) const ROLES: &[(&str, &str)] = &[
    #[cfg(feature = "servers")]
    ("control", "PROFFER_CONTROL"),
    #[cfg(feature = "servers")]
    ("master", "PROFFER_MASTER"),
    #[cfg(feature = "servers")]
    ("agent", "PROFFER_AGENT"),
    #[cfg(feature = "servers")]
    ("marathon", "PROFFER_MARATHON"),
    #[cfg(feature = "servers")]
    ("batch", "PROFFER_BATCH"),
    #[cfg(feature = "servers")]
    ("docker", "PROFFER_DOCKER"),
    #[cfg(feature = "servers")]
    ("haproxy-gen", "PROFFER_HAPROXY"),
    #[cfg(feature = "servers")]
    ("dns", "PROFFER_DNS"),
    ("login-node", "PROFFER_LOGIN_NODE"),
];

/// The whole command line. Every option of a role can be set by a variable too.
pub(crate) fn command() -> clap::Command {
    let mut command = help::add_to(with_ls(Cli::command()));
    for &(role, prefix) in ROLES {
        command = command.mut_subcommand(role, settings_check::add_flag);
        command = proffer_process::configuration::with_variables(command, role, prefix);
    }
    command
}

/// Lets `ls` stand for every `list`, as it does in Docker's commands.
fn with_ls(command: clap::Command) -> clap::Command {
    if command.get_name() == "list" { command.alias("ls") } else { command.mut_subcommands(with_ls) }
}

/// As much of [`command`] as it takes to read these arguments, and to explain what is wrong with them.
pub(crate) fn command_for(arguments: &[OsString]) -> clap::Command {
    lazy::only_named(arguments, command)
}

#[cfg(all(test, feature = "servers"))]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        command().debug_assert();
    }

    /// Every way to call a command or one of its subcommands.
    fn calls(command: &clap::Command, words: &[&str]) -> Vec<Vec<OsString>> {
        let mut all = vec![words.iter().map(OsString::from).collect()];
        for child in command.get_subcommands() {
            for name in child.get_all_aliases().chain([child.get_name()]) {
                all.extend(calls(child, &[words, &[name]].concat()));
            }
        }
        all
    }

    #[test]
    fn rm_and_ls_work_on_every_noun() {
        let calls = calls(&command(), &[]);
        let nouns = |verb: &str| -> Vec<_> {
            calls
                .iter()
                .filter_map(|call| call.split_last())
                .filter(|(last, _)| *last == verb)
                .map(|(_, noun)| noun)
                .collect()
        };
        assert_eq!(nouns("rm"), nouns("remove"));
        assert!(nouns("rm").len() > 10, "{:?}", nouns("rm"));
        assert!(nouns("list").iter().all(|noun| nouns("ls").contains(noun)), "{:?}", nouns("ls"));
    }

    #[test]
    fn help_and_errors_are_those_of_the_whole_command_line() {
        let whole = command();
        for call in calls(&whole, &["proffer"]) {
            for flag in ["--help", "--maste"] {
                let line = [&call[..], &[OsString::from(flag)]].concat();
                let said =
                    |command: clap::Command| command.try_get_matches_from(&line).err().map(|why| why.to_string());
                assert_eq!(said(command_for(&line)), said(whole.clone()), "{line:?}");
            }
        }
    }

    #[test]
    fn commands_that_are_not_named_are_not_defined() {
        let command = command_for(&["proffer", "status"].map(OsString::from));
        let has_content = |child: &&clap::Command| child.has_subcommands() || child.get_arguments().next().is_some();
        let defined: Vec<_> = command.get_subcommands().filter(has_content).map(clap::Command::get_name).collect();
        // The fields of a variant are always defined.
        assert_eq!(defined, ["status", "job-output", "step-placeholder"]);
    }

    #[test]
    fn no_two_options_of_a_role_share_a_variable() {
        for (role, _) in ROLES {
            let command = command();
            let arguments = command.find_subcommand(role).unwrap().get_arguments();
            let mut names: Vec<_> = arguments.filter_map(|argument| argument.get_env()).collect();
            let count = names.len();
            names.sort_unstable();
            names.dedup();
            assert_eq!(names.len(), count, "{role}: {names:?}");
        }
    }

    #[test]
    fn only_commands_that_act_have_a_purpose() {
        for (line, wanted) in [
            ("kill t", Some("kill task")),
            ("job logs 1", Some("read files of task")),
            ("app rollback /web", Some("rollback app")),
            ("agent drain n1", Some("drain agent")),
            ("agent drain --dry-run n1", None),
            ("app show /web", None),
            ("tasks", None),
        ] {
            let matches = command().get_matches_from(["proffer"].into_iter().chain(line.split(' ')));
            assert_eq!(cli_commands::security::purpose(&matches).as_deref(), wanted, "{line}");
        }
    }
}
