//! Lists the commands under headings, and gives each command's help its examples.

use clap::{Command, builder::StyledStr};
use std::fmt::Write;

/// clap has only one heading for all subcommands.
const HEADINGS: [(&str, &str); 7] = [
    ("Start", "demo up setup status why login logout whoami completions"),
    ("Tasks", "run map task logs files exec cp kill"),
    ("Services", "apply app group pod deployment secret config certificate volume rebalance"),
    ("Batch jobs", "job slurm pilot"),
    ("Operate the cluster", "top history agent role framework teardown offer maintenance backup server machine"),
    ("Security", "user task-users token ca audit"),
    ("Servers", "control master marathon batch docker haproxy-gen dns login-node generate"),
];

const FOOTER: &str = "`proffer help COMMAND` shows a command's flags and examples.
`agents`, `frameworks`, `offers`, `roles` and `tasks` are short for `agent list` and so on. `ls` is short for `list`.";

/// One command line on each line. An example belongs to the command that it calls, and to the commands above that one.
const EXAMPLES: &str = include_str!("examples.txt");
const EXAMPLES_MAX: usize = 3;

/// The place of a command in the help. Commands without a heading come last.
pub(crate) fn position(command: &str) -> usize {
    HEADINGS.iter().flat_map(|(_, names)| names.split(' ')).position(|name| name == command).unwrap_or(usize::MAX)
}

pub(super) fn add_to(root: Command) -> Command {
    let template = template(&root);
    // Every start of the program does this, so the text is split only once.
    let examples: Vec<&str> = EXAMPLES.lines().collect();
    root.help_template(template).mut_subcommands(|command| with_examples(command, "proffer", &examples))
}

fn template(root: &Command) -> StyledStr {
    let heading = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let mut text = StyledStr::from("{about}\n\n{usage-heading} {usage}\n");
    for (title, names) in HEADINGS {
        let _ = writeln!(text, "\n{heading}{title}:{heading:#}");
        for command in names.split(' ').filter_map(|name| root.find_subcommand(name)) {
            let about = command.get_about().map(ToString::to_string).unwrap_or_default();
            let _ = writeln!(text, "  {literal}{:12}{literal:#} {about}", command.get_name());
        }
    }
    let _ = write!(text, "\n{heading}Options:{heading:#}\n{{options}}\n\n{FOOTER}");
    #[cfg(not(feature = "servers"))]
    let _ = write!(text, "\n{}", crate::without_servers::FOOTER);
    text
}

fn with_examples(command: Command, parent: &str, all: &[&str]) -> Command {
    let name = format!("{parent} {}", command.get_name());
    let calls_it = |line: &&str| line.strip_prefix(&name).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '));
    let lines: Vec<&str> = all.iter().copied().filter(calls_it).take(EXAMPLES_MAX).collect();
    if lines.is_empty() {
        return command;
    }
    let examples = format!("{}:\n  {}", if lines.len() == 1 { "Example" } else { "Examples" }, lines.join("\n  "));
    let after = |notes: &StyledStr| format!("{}\n\n{examples}", notes.to_string().trim_end());
    let long = command.get_after_long_help().map(after);
    let short = command.get_after_help().map_or_else(|| examples.clone(), after);
    let command = match long {
        Some(long) => command.after_long_help(long),
        None => command,
    };
    command.after_help(short).mut_subcommands(|child| with_examples(child, &name, all))
}

#[cfg(all(test, feature = "servers"))]
mod tests {
    use super::*;
    use crate::arguments::command;

    fn visible(command: &Command) -> impl Iterator<Item = &Command> {
        command.get_subcommands().filter(|child| !child.is_hide_set())
    }

    #[test]
    fn each_command_is_under_one_heading_or_in_the_footer() {
        let mut listed: Vec<&str> = HEADINGS.iter().flat_map(|(_, names)| names.split(' ')).collect();
        let root = command();
        let mut all: Vec<&str> = visible(&root).map(Command::get_name).collect();
        all.retain(|name| !FOOTER.contains(&format!("`{name}`")));
        listed.sort_unstable();
        all.sort_unstable();
        assert_eq!(listed, all);
    }

    #[test]
    fn each_command_has_an_example() {
        let root = command();
        let mut open: Vec<&Command> = visible(&root).collect();
        while let Some(command) = open.pop() {
            let notes = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(notes.contains(":\n  proffer "), "{}", command.get_name());
            open.extend(visible(command));
        }
    }

    #[test]
    fn each_example_is_accepted() {
        let refusal = |line: &str| {
            // Only a real token would be accepted.
            let line = line.replace("\"$TOKEN\"", &format!("proffer.agent.{}.{}", "a".repeat(32), "b".repeat(48)));
            let words = shlex::split(&line).unwrap().into_iter().take_while(|word| word != "<" && word != ">");
            command().try_get_matches_from(words).err().map(|error| format!("{line}: {error}"))
        };
        let refused: Vec<String> = EXAMPLES.lines().filter(|line| !line.is_empty()).filter_map(refusal).collect();
        assert!(refused.is_empty(), "{}", refused.join("\n"));
    }
}
