//! Man pages in roff.

use super::page::{Page, Parameter};
use anyhow::{Context, Result};
use std::{fmt::Write, fs, path::Path};

/// Writes one file per command, such as `proffer-app-list.1`.
pub(super) fn write(pages: &[Page], directory: &Path) -> Result<()> {
    fs::create_dir_all(directory).with_context(|| format!("cannot create {}", directory.display()))?;
    pages.iter().try_for_each(|page| {
        let path = directory.join(format!("{}.1", title(&page.name)));
        fs::write(&path, render(page)).with_context(|| format!("cannot write {}", path.display()))
    })
}

fn title(command: &str) -> String {
    command.replace(' ', "-")
}

fn render(page: &Page) -> String {
    let name = title(&page.name);
    let version = env!("CARGO_PKG_VERSION");
    let mut roff = format!(".TH {} 1 \"\" \"Proffer {version}\" \"Proffer Manual\"\n", escape(&name.to_uppercase()));
    // Hyphenation would change flags and addresses.
    roff.push_str(".nh\n.ad l\n");
    let _ = writeln!(roff, ".SH NAME\n{} \\- {}", escape(&name), escape(&page.summary));
    let usage: Vec<_> = page.usage.iter().map(|way| escape(way)).collect();
    let _ = writeln!(roff, ".SH SYNOPSIS\n{}", usage.join("\n.br\n"));
    let _ = writeln!(roff, ".SH DESCRIPTION\n{}", escape(&page.description));
    if !page.parameters.is_empty() {
        roff.push_str(".SH OPTIONS\n");
        roff.extend(page.parameters.iter().map(parameter));
    }
    if !page.subcommands.is_empty() {
        roff.push_str(".SH COMMANDS\n");
        for (name, summary) in &page.subcommands {
            let _ = writeln!(roff, ".TP\n{}\n{}", link(name), escape(summary));
        }
    }
    if let Some(notes) = &page.notes {
        roff.push_str(".SH NOTES\n");
        roff.extend(notes.lines().map(|line| escape(line) + "\n.br\n"));
    }
    if let Some((parent, _)) = page.name.rsplit_once(' ') {
        let _ = writeln!(roff, ".SH SEE ALSO\n{}", link(parent));
    }
    roff
}

fn parameter(parameter: &Parameter) -> String {
    let mut roff = format!(".TP\n\\fB{}\\fR\n{}\n", escape(&parameter.syntax), escape(&parameter.help));
    for (label, value) in [("Default", &parameter.default), ("Variable", &parameter.variable)] {
        roff.extend(value.as_ref().map(|value| format!(".br\n{label}: {}\n", escape(value))));
    }
    roff
}

fn link(command: &str) -> String {
    format!("\\fB{}\\fR(1)", escape(&title(command)))
}

/// Makes roff print a line as it is, so that readers can copy commands from the page.
fn escape(line: &str) -> String {
    let mut roff = String::from(if line.starts_with('.') { "\\&" } else { "" });
    for character in line.chars() {
        match character {
            '\\' => roff.push_str("\\e"),
            '-' => roff.push_str("\\-"),
            '\'' => roff.push_str("\\(aq"),
            '`' => roff.push_str("\\(ga"),
            _ if character.is_ascii() => roff.push(character),
            _ => roff.push_str(&format!("\\[u{:04X}]", u32::from(character))),
        }
    }
    roff
}
