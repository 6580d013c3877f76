//! The description of each visible command, in a form that does not depend on the output format or the terminal.

use crate::arguments;
use clap::{Arg, ArgAction, Command, builder::StyledStr};

/// One command.
#[derive(Debug)]
pub(super) struct Page {
    /// The words that call it, such as `proffer app list`.
    pub(super) name: String,
    /// One line about its purpose.
    pub(super) summary: String,
    /// The summary and any further paragraphs.
    pub(super) description: String,
    /// The ways to call it.
    pub(super) usage: Vec<String>,
    /// Positional arguments first, then flags.
    pub(super) parameters: Vec<Parameter>,
    /// The full name and the summary of each subcommand.
    pub(super) subcommands: Vec<(String, String)>,
    /// Preformatted text that follows the help, such as examples.
    pub(super) notes: Option<String>,
}

/// A flag or a positional argument.
#[derive(Debug)]
pub(super) struct Parameter {
    /// The flag's name without dashes. Positional arguments have none.
    pub(super) long: Option<String>,
    /// How it is written, such as `-n, --limit <COUNT>`.
    pub(super) syntax: String,
    /// The placeholder of its value, such as `COUNT`. Switches have none.
    pub(super) placeholder: Option<String>,
    /// Its help and its possible values, as whole sentences on one line.
    pub(super) help: String,
    pub(super) default: Option<String>,
    pub(super) variable: Option<String>,
}

impl Page {
    /// All visible commands, each one before its subcommands.
    pub(super) fn all() -> Vec<Self> {
        let mut root = arguments::command();
        root.build();
        let mut pages = Vec::new();
        Self::collect(&root, root.get_name(), &mut pages);
        pages
    }

    fn collect(command: &Command, name: &str, pages: &mut Vec<Self>) {
        let visible = command.get_subcommands().filter(|child| !child.is_hide_set() && child.get_name() != "help");
        let mut children: Vec<_> = visible.map(|child| (format!("{name} {}", child.get_name()), child)).collect();
        if pages.is_empty() {
            // The root lists its commands in the order of its help.
            children.sort_by_key(|(_, child)| arguments::position(child.get_name()));
        }
        let usage = command.clone().render_usage().to_string();
        let mut flags: Vec<_> = command.get_arguments().filter(|argument| !argument.is_positional()).collect();
        flags.sort_by_key(|flag| flag.get_display_order());
        let parameters = command.get_positionals().chain(flags).filter(|argument| is_documented(argument));
        pages.push(Self {
            name: name.to_owned(),
            summary: line(command.get_about()),
            description: sentence(line(command.get_long_about().or(command.get_about()))),
            usage: usage.trim_start_matches("Usage:").lines().map(|way| way.trim().to_owned()).collect(),
            parameters: parameters.map(Parameter::of).collect(),
            subcommands: children.iter().map(|(name, child)| (name.clone(), line(child.get_about()))).collect(),
            notes: command.get_after_long_help().or(command.get_after_help()).map(ToString::to_string),
        });
        for (name, child) in children {
            Self::collect(child, &name, pages);
        }
    }
}

impl Parameter {
    fn of(argument: &Arg) -> Self {
        let takes_value = argument.get_action().takes_values();
        let short = argument.get_short().filter(|_| argument.get_long().is_some());
        let names = argument.get_value_names().unwrap_or_default();
        let defaults: Vec<_> = argument.get_default_values().iter().map(|value| value.to_string_lossy()).collect();
        let mut help = sentence(line(argument.get_long_help().or(argument.get_help())));
        let values = argument.get_possible_values();
        let values: Vec<_> = values.iter().filter(|value| !value.is_hide_set()).map(|value| value.get_name()).collect();
        if !values.is_empty() {
            help = format!("{help} Values: {}.", values.join(", "));
        }
        Self {
            long: argument.get_long().map(str::to_owned),
            syntax: short.map_or_else(|| argument.to_string(), |short| format!("-{short}, {argument}")),
            placeholder: takes_value.then(|| names.first().map(ToString::to_string).unwrap_or_default()),
            help,
            default: Some(defaults.join(",")).filter(|default| takes_value && !default.is_empty()),
            variable: argument.get_env().map(|name| name.to_string_lossy().into_owned()),
        }
    }
}

/// Every command has `--help` and `--version`, so the pages leave them out.
fn is_documented(argument: &Arg) -> bool {
    !argument.is_hide_set() && !matches!(argument.get_action(), ArgAction::Help | ArgAction::Version)
}

fn line(text: Option<&StyledStr>) -> String {
    text.map(ToString::to_string).unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Adds the final period, which clap removes.
fn sentence(text: String) -> String {
    if text.is_empty() || text.ends_with('.') { text } else { text + "." }
}
