//! Buttons that change something. Each first says what it will do, and shows the command that does the same.

use super::text::Text;
use serde::Serialize;

/// A button. Show it only to viewers who may use it; its handler must check that again.
#[derive(Debug, Clone, Default, Serialize)]
#[must_use]
pub struct Action {
    label: Text,
    path: String,
    is_link: bool,
    is_main: bool,
    explanation: Text,
    confirmation: Text,
    command: Text,
    hidden: Vec<(&'static str, String)>,
    inputs: Vec<Input>,
    /// The name, label and text of each field with several lines.
    areas: Vec<(&'static str, Text, String)>,
    /// The label, name and value of each further button.
    buttons: Vec<(Text, &'static str, String)>,
}

#[derive(Debug, Clone, Serialize)]
struct Input {
    name: &'static str,
    label: Text,
    kind: &'static str,
    value: Text,
}

impl Action {
    /// A button that opens a small form, which is posted to `path`. `explanation` says what will happen.
    pub fn post(label: impl AsRef<str>, path: impl Into<String>, explanation: impl AsRef<str>) -> Self {
        let label = Text::name(label);
        let explanation = Text::sentence(explanation);
        Self { confirmation: label.clone(), label, path: path.into(), explanation, ..Self::default() }
    }

    /// A button that leads to a page of this server, such as a preview.
    pub fn link(label: impl AsRef<str>, path: impl Into<String>) -> Self {
        Self { label: Text::name(label), path: path.into(), is_link: true, ..Self::default() }
    }

    /// Labels the form's own button, such as `Restart 4 instances`. Default: the first button's label.
    pub fn confirm(self, label: impl AsRef<str>) -> Self {
        Self { confirmation: Text::name(label), ..self }
    }

    pub fn command(self, command: impl AsRef<str>) -> Self {
        Self { command: Text::sentence(command), ..self }
    }

    pub fn main(self) -> Self {
        Self { is_main: true, ..self }
    }

    pub fn hidden(mut self, name: &'static str, value: impl ToString) -> Self {
        self.hidden.push((name, value.to_string()));
        self
    }

    /// Asks for a whole number that is not negative.
    pub fn number(self, name: &'static str, label: &str, value: u64) -> Self {
        self.input(name, label, "number", &value.to_string())
    }

    /// Asks for a line of text, which may stay empty.
    pub fn text(self, name: &'static str, label: &str, value: &str) -> Self {
        self.input(name, label, "text", value)
    }

    /// Asks for several lines of text. The value is never shortened. Browsers end each line with CRLF.
    pub fn lines(mut self, name: &'static str, label: &str, value: &str) -> Self {
        self.areas.push((name, Text::name(label), value.to_owned()));
        self
    }

    /// Adds a button that also sends `name=value`. It comes before the form's own button, so Enter presses it.
    pub fn button(mut self, label: &str, name: &'static str, value: &str) -> Self {
        self.buttons.push((Text::name(label), name, value.to_owned()));
        self
    }

    fn input(mut self, name: &'static str, label: &str, kind: &'static str, value: &str) -> Self {
        self.inputs.push(Input { name, label: Text::name(label), kind, value: Text::name(value) });
        self
    }
}
