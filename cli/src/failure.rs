//! How commands fail: one line on standard error, and the exit code.

use clap::error::{ContextKind, ContextValue};
use proffer_client::exit::{chain, one_line};
use std::process::ExitCode;

/// Longer messages are cut. They may quote users' text.
const MESSAGE_CHARACTERS_MAX: usize = 16_000;

/// The commands and subcommands that change nothing.
const PRINTING: &str = "agents audit files frameworks generate history list logs ls offers roles show status tasks top version versions whoami why";

/// The exit code of a program that SIGPIPE has ended.
const BROKEN_PIPE: u8 = 141;

/// The command line could not be read. Help is no failure; the rest is said in one line that names the field.
pub(crate) fn of_arguments(error: &clap::Error) -> ExitCode {
    if !error.use_stderr() {
        // Whoever reads the help may close it early.
        let _ = error.print();
        return ExitCode::SUCCESS;
    }
    let rendered = error.render().to_string();
    if error.kind() == clap::error::ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        eprint!("{rendered}");
        return ExitCode::from(proffer_client::exit::USAGE);
    }
    let is_unknown = error.kind() == clap::error::ErrorKind::InvalidSubcommand;
    let advice = match suggestion(error) {
        Some(word) => format!("; did you mean '{word}'?"),
        None if is_unknown => "; --help lists the commands".to_owned(),
        None => String::new(),
    };
    eprintln!("proffer: {}{advice}", proffer_client::passwords::hide(&one_line(&rendered)));
    ExitCode::from(proffer_client::exit::USAGE)
}

/// The command, flag or value that is most like the wrong one.
fn suggestion(error: &clap::Error) -> Option<&String> {
    let kinds = [ContextKind::SuggestedSubcommand, ContextKind::SuggestedArg, ContextKind::SuggestedValue];
    match kinds.into_iter().find_map(|kind| error.get(kind))? {
        ContextValue::String(word) => Some(word),
        // clap puts the best one last.
        ContextValue::Strings(words) => words.last(),
        _ => None,
    }
}

/// Whether printing is the command's whole work, so that its reader may stop early.
pub(crate) fn only_prints(matches: &clap::ArgMatches) -> bool {
    matches.subcommand().is_some_and(|(name, inner)| PRINTING.split(' ').any(|one| one == name) || only_prints(inner))
}

/// What a command ended with.
pub(crate) fn report(error: &anyhow::Error, only_prints: bool) -> ExitCode {
    if is_broken_pipe(error) {
        return ExitCode::from(if only_prints { 0 } else { BROKEN_PIPE });
    }
    // A refusal that concerns no single field begins with an empty one.
    let message = proffer_client::passwords::hide(&one_line(chain(error.as_ref()).trim_start_matches(": ")));
    eprintln!("proffer: {}", proffer_client::printable::line(&message, MESSAGE_CHARACTERS_MAX));
    ExitCode::from(code(error))
}

fn code(error: &anyhow::Error) -> u8 {
    #[cfg(feature = "servers")]
    if error.chain().any(crate::servers::is_usage) {
        return proffer_client::exit::USAGE;
    }
    if error.chain().any(cli_commands::is_usage) { proffer_client::exit::USAGE } else { proffer_client::exit::FAILED }
}

/// Whoever read the output has seen enough.
fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error.chain().any(|cause| {
        cause.downcast_ref::<std::io::Error>().is_some_and(|error| error.kind() == std::io::ErrorKind::BrokenPipe)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_addresses_are_misuse() {
        let wrong = "nowhere".parse::<proffer_framework::MasterAddress>().unwrap_err();
        assert_eq!(code(&anyhow::Error::from(wrong).context("--master")), 2);
        assert_eq!(code(&anyhow::anyhow!("broken")), 1);
    }
}
