//! The reference of all commands in Markdown.

use super::page::{Page, Parameter};
use std::fmt::Write;

/// A flag is described only once if at least this many commands have it.
const COMMON_MIN: usize = 3;

const INTRODUCTION: &str = "# Commands

`proffer generate reference` prints this page. Every command also takes `--help` and `--version`.
";

const TABLE_HEAD: &str = "\n| Argument | Meaning | Default | Variable |\n|---|---|---|---|\n";

/// A flag that several commands have, with the same meaning and default.
struct Common<'a> {
    flag: &'a Parameter,
    long: &'a str,
    anchor: String,
    /// Each role has its own variable for the flag.
    variables: Vec<&'a str>,
}

/// The list of commands, the common flags, and a section for each command.
pub(super) fn render(pages: &[Page]) -> String {
    let Some((root, commands)) = pages.split_first() else { return String::new() };
    let common = common_flags(commands);
    let mut markdown = format!("{INTRODUCTION}{}", subcommands(root));
    let _ = write!(markdown, "\n## Common flags\n\nEach command lists the common flags that it takes.\n{TABLE_HEAD}");
    for Common { flag, anchor, variables, .. } in &common {
        markdown += &row(&format!("<a id=\"{anchor}\"></a>"), flag, variables);
    }
    markdown.extend(commands.iter().map(|page| section(page, &common)));
    markdown
}

fn common_flags(pages: &[Page]) -> Vec<Common<'_>> {
    let all: Vec<&Parameter> = pages.iter().flat_map(|page| &page.parameters).collect();
    let mut common: Vec<Common<'_>> = Vec::new();
    for &flag in &all {
        let Some(long) = flag.long.as_deref() else { continue };
        let uses: Vec<_> = all.iter().copied().filter(|other| is_same(flag, other)).collect();
        if uses.len() < COMMON_MIN || common.iter().any(|known| is_same(flag, known.flag)) {
            continue;
        }
        let mut variables: Vec<_> = uses.into_iter().filter_map(|one| one.variable.as_deref()).collect();
        variables.sort_unstable();
        variables.dedup();
        let anchor = match common.iter().filter(|known| known.long == long).count() {
            0 => format!("flag-{long}"),
            earlier => format!("flag-{long}-{}", earlier + 1),
        };
        common.push(Common { flag, long, anchor, variables });
    }
    common.sort_by_key(|known| known.long);
    common
}

fn is_same(one: &Parameter, other: &Parameter) -> bool {
    one.syntax == other.syntax && one.help == other.help && one.default == other.default
}

fn section(page: &Page, common: &[Common<'_>]) -> String {
    let level = "#".repeat(page.name.split(' ').count());
    let mut markdown = format!("\n{level} {}\n\n{}\n", page.name, prose(&page.description));
    if page.subcommands.is_empty() || !page.parameters.is_empty() {
        let _ = write!(markdown, "\n```text\n{}\n```\n", page.usage.join("\n"));
    }
    let mut rows = String::new();
    let mut links = Vec::new();
    for parameter in &page.parameters {
        match common.iter().find(|known| is_same(parameter, known.flag)) {
            Some(known) => links.push(format!("[`--{}`](#{})", known.long, known.anchor)),
            None => rows += &row("", parameter, parameter.variable.as_deref().as_slice()),
        }
    }
    if !rows.is_empty() {
        markdown.extend([TABLE_HEAD, &rows]);
    }
    if !links.is_empty() {
        let _ = write!(markdown, "\nCommon flags: {}.\n", links.join(", "));
    }
    if let Some(notes) = &page.notes {
        let _ = write!(markdown, "\n```text\n{}\n```\n", notes.trim_end());
    }
    markdown + &subcommands(page)
}

fn subcommands(page: &Page) -> String {
    let mut markdown =
        String::from(if page.subcommands.is_empty() { "" } else { "\n| Command | Purpose |\n|---|---|\n" });
    for (name, summary) in &page.subcommands {
        let word = name.rsplit(' ').next().unwrap_or(name);
        let anchor = name.replace(' ', "-");
        markdown += &cells(&[format!("[`{word}`](#{anchor})"), prose(summary)]);
    }
    markdown
}

fn row(anchor: &str, parameter: &Parameter, variables: &[&str]) -> String {
    let code = |text: &str| format!("`{text}`");
    cells(&[
        format!("{anchor}{}", code(&parameter.syntax)),
        prose(&parameter.help),
        parameter.default.as_deref().map(code).unwrap_or_default(),
        variables.iter().map(|variable| code(variable)).collect::<Vec<_>>().join(", "),
    ])
}

fn cells(cells: &[String]) -> String {
    let escaped: Vec<_> = cells.iter().map(|cell| cell.replace('|', "\\|")).collect();
    format!("| {} |\n", escaped.join(" | "))
}

/// Escapes the characters that Markdown would interpret, except between backticks.
fn prose(text: &str) -> String {
    let mut markdown = String::new();
    let mut is_code = false;
    for character in text.chars() {
        is_code ^= character == '`';
        if !is_code && matches!(character, '*' | '<' | '\\' | '$') {
            markdown.push('\\');
        }
        markdown.push(character);
    }
    markdown
}
