//! Every `proffer` command in the manual names existing commands and flags.

use crate::manual::{
    markdown::{Page, Part},
    program::{isolated, output},
    shell::Line,
};
use anyhow::{Result, ensure};
use std::collections::BTreeMap;

/// The languages of code blocks that contain commands.
const SHELLS: [&str; 4] = ["", "sh", "bash", "console"];

/// Asks the binary about its command line, and remembers the help of each command.
#[derive(Default)]
struct Checker(BTreeMap<Vec<String>, String>);

impl Checker {
    fn help(&mut self, path: &[&str]) -> Result<String> {
        let key: Vec<String> = path.iter().map(|&word| word.to_owned()).collect();
        if !self.0.contains_key(&key) {
            self.0.insert(key.clone(), output(isolated(&["help"])?.args(path))?);
        }
        Ok(self.0[&key].clone())
    }

    /// Checks the words after `proffer`.
    fn check(&mut self, words: &[&str]) -> Result<()> {
        let mut depth = 0;
        let mut help = self.help(&[])?;
        while (depth == 0 || help.contains("\nCommands:\n"))
            && words.get(depth).is_some_and(|word| !word.starts_with('-'))
        {
            // Nothing can be checked after a placeholder, such as ROLE.
            if words[depth] == "help" || !words[depth].starts_with(|letter: char| letter.is_ascii_lowercase()) {
                return Ok(());
            }
            depth += 1;
            help = self.help(&words[..depth])?;
        }
        let (path, arguments) = words.split_at(depth);
        let runs_a_command = help.contains("[COMMAND]...") || help.contains("<COMMAND>...");
        let mut follows_flag = false;
        for word in arguments.iter().take_while(|word| **word != "--") {
            let flag = flag(word);
            match flag {
                Some(flag) => ensure!(lists(&help, flag) || is_alias(path, flag)?, "there is no flag {flag}"),
                None if runs_a_command && !follows_flag => break,
                None => {}
            }
            follows_flag = flag == Some(*word);
        }
        Ok(())
    }
}

/// The flag at the start of a word, without its value.
fn flag(word: &str) -> Option<&str> {
    match word.as_bytes() {
        [b'-', b'-', ..] => word.split('=').next(),
        [b'-', letter, ..] if letter.is_ascii_alphabetic() => Some(&word[..2]),
        _ => None,
    }
}

fn lists(help: &str, flag: &str) -> bool {
    let heads = help.lines().filter(|line| line.starts_with("  -") || line.starts_with("      --"));
    heads.flat_map(|line| line.split_whitespace().take(2)).any(|word| word.trim_end_matches(',') == flag)
}

/// The help leaves out aliases, so the parser is asked. If the flag takes `--help` as its value, a second one follows.
fn is_alias(path: &[&str], flag: &str) -> Result<bool> {
    let ended = isolated(path)?.args([flag, "--help", "--help"]).output()?;
    Ok(!String::from_utf8_lossy(&ended.stderr).contains("unexpected argument"))
}

/// The shell lines in a page's code blocks and between backticks.
fn lines(page: &Page) -> Vec<Line> {
    let of_part = |part: &Part| match part {
        Part::Block { language, text } if SHELLS.contains(&language.as_str()) => {
            let typed = text.lines().filter(|line| language != "console" || line.starts_with("$ "));
            Line::all(&typed.collect::<Vec<_>>().join("\n"))
        }
        Part::Block { .. } => Vec::new(),
        Part::Line(line) => {
            line.split('`').skip(1).step_by(2).map(|code| Line::parse(&code.replace("\\|", "|"))).collect()
        }
    };
    page.parts.iter().flat_map(of_part).collect()
}

/// The words after `proffer`, if the command calls it, perhaps through `sudo`.
fn arguments(command: &[String]) -> Option<Vec<&str>> {
    let words: Vec<&str> = command.iter().map(String::as_str).collect();
    let called = match words.as_slice() {
        ["sudo", "-u", _, called @ ..] | ["sudo", called @ ..] | called => called,
    };
    let (program, arguments) = called.split_first()?;
    (program.rsplit('/').next() == Some("proffer")).then(|| arguments.to_vec())
}

#[test]
fn commands_and_flags_exist() -> Result<()> {
    let mut checker = Checker::default();
    let mut checked = 0;
    let mut mistakes = Vec::new();
    for page in Page::all()? {
        for line in lines(&page) {
            for words in line.commands.iter().filter_map(|command| arguments(command)) {
                checked += 1;
                if let Err(error) = checker.check(&words) {
                    mistakes.push(format!("{}: {}: {error}", page.path.display(), line.code));
                }
            }
        }
    }
    ensure!(mistakes.is_empty(), "\n{}", mistakes.join("\n"));
    ensure!(checked > 100, "only {checked} commands were found");
    Ok(())
}

#[test]
fn wrong_commands_and_flags_are_found() {
    let mut checker = Checker::default();
    let mut is_right = |line: &str| checker.check(&line.split(' ').collect::<Vec<_>>()).is_ok();
    for line in ["ap list", "app lists", "app list --jsn", "run --cpus 1 --memory=5 -- true", "job submit -Y true"] {
        assert!(!is_right(line), "{line}");
    }
    for line in ["app list --json -w", "run --cpus=1 ls --all", "token revoke ID", "job submit --cpus 2 -- ls --all"] {
        assert!(is_right(line), "{line}");
    }
}
