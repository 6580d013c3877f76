//! How a command ends: 0 when all is well, 1 when what was asked for failed, 2 when it was asked for wrongly, 3
//! when it must not be started again as it is.

use crate::passwords;
use std::process::ExitCode;

pub const FAILED: u8 = 1;

/// It was asked for wrongly: a flag, a file, an address or a directory that will not do.
pub const USAGE: u8 = 2;

/// It has ended for good by an operator's word: started again as it is, it would only end again.
pub const FINAL: u8 = 3;

/// How the errors of bollard, hyper and tonic begin that say nothing themselves.
const LAYERS: [&str; 4] =
    ["Error in the hyper legacy client", "client error (", "tcp connect error", "transport error"];

/// An error after which a command exits with [`USAGE`].
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct Usage(pub String);

/// Says in one line what was wrong with the request; the code to exit with.
pub fn usage(error: &dyn std::error::Error) -> ExitCode {
    eprintln!("proffer: {}", passwords::hide(&chain(error)));
    ExitCode::from(USAGE)
}

/// Says in one line what failed; the code to exit with.
pub fn failed(error: &dyn std::error::Error) -> ExitCode {
    eprintln!("proffer: {}", passwords::hide(&chain(error)));
    ExitCode::from(FAILED)
}

/// Says in one line why a role must not be started again; the code to exit with.
pub fn ended(error: &dyn std::error::Error) -> ExitCode {
    eprintln!("proffer: {}", passwords::hide(&chain(error)));
    ExitCode::from(FINAL)
}

/// An error and what caused it, in one line. It leaves out repetitions, and the layers of libraries that only pass on a
/// cause.
#[must_use]
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut parts: Vec<String> = Vec::new();
    for cause in std::iter::successors(Some(error), |cause| cause.source()) {
        let text = cause.to_string();
        let is_layer = cause.source().is_some() && LAYERS.iter().any(|layer| text.starts_with(layer));
        if !is_layer && !parts.last().is_some_and(|last| last.ends_with(&format!(": {text}")) || *last == text) {
            parts.push(text);
        }
    }
    parts.join(": ")
}

/// The gist of what clap says over several lines, without its advice.
#[must_use]
pub fn one_line(text: &str) -> String {
    let gist = text.split("\n\n").next().unwrap_or_default().trim_start_matches("error: ");
    gist.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("{0}")]
    struct Layer(&'static str, #[source] Option<Box<Self>>);

    fn chain_of(texts: &[&'static str]) -> String {
        chain(&texts.iter().rev().fold(None, |cause, text| Some(Box::new(Layer(text, cause)))).unwrap())
    }

    #[test]
    fn a_message_has_the_cause_without_the_layers_of_libraries() {
        let hyper = ["Error in the hyper legacy client: client error (Connect)", "client error (Connect)"];
        assert_eq!(chain_of(&["no engine answers", hyper[0], hyper[1], "denied"]), "no engine answers: denied");
        assert_eq!(chain_of(&["cannot read: no file", "no file", "no file"]), "cannot read: no file");
        assert_eq!(chain_of(&["cannot ask", "transport error"]), "cannot ask: transport error");
    }

    #[test]
    fn only_the_first_paragraph_of_an_error_stays() {
        assert_eq!(one_line("error: a\n  b\n\nUsage: x"), "a b");
    }
}
