//! Splits `slurm.conf` and the files that it includes into lines of settings.

use crate::policy::setting::Setting;
use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

/// The most bytes of one file.
const BYTES_MAX: u64 = 4 << 20;

/// The most files, which also ends a cycle of includes.
const FILES_MAX: usize = 100;

/// A line with at least one setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    /// `FILE:NUMBER`.
    pub(super) place: String,
    pub(super) first: Setting,
    pub(super) rest: Vec<Setting>,
}

pub(super) fn read(path: &Path) -> Result<Vec<Line>, String> {
    let mut lines = Vec::new();
    read_into(&mut lines, path, path.parent().unwrap_or(path), &mut 0)?;
    Ok(lines)
}

fn read_into(lines: &mut Vec<Line>, path: &Path, directory: &Path, files: &mut usize) -> Result<(), String> {
    *files += 1;
    if *files > FILES_MAX {
        return Err(format!(
            "more than {FILES_MAX} files are included; check whether {} includes itself",
            path.display()
        ));
    }
    for (number, text) in logical_lines(&contents(path)?) {
        let place = format!("{}:{number}", path.display());
        if let Some((word, name)) = text.split_once(char::is_whitespace)
            && word.eq_ignore_ascii_case("include")
        {
            let included = find(directory, name.trim().trim_matches('"'));
            included.iter().try_for_each(|file| read_into(lines, file, directory, files))?;
            continue;
        }
        let mut settings = settings(&text).map_err(|why| format!("{place}: {why}"))?.into_iter();
        lines.extend(settings.next().map(|first| Line { place, first, rest: settings.collect() }));
    }
    Ok(())
}

/// The files that an `Include` names. The last part of the name may have one `*`.
fn find(directory: &Path, name: &str) -> Vec<PathBuf> {
    let path = directory.join(name);
    let pattern = path.file_name().and_then(|name| name.to_str()?.split_once('*'));
    let parent = path.parent().map(|parent| Path::new(".").join(parent));
    let (Some((start, end)), Some(Ok(entries))) = (pattern, parent.map(|parent| parent.read_dir())) else {
        return vec![path];
    };
    let matches = |name: &String| name.strip_prefix(start).is_some_and(|rest| rest.ends_with(end));
    let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok()).filter(matches);
    let mut found: Vec<PathBuf> = names.map(|name| path.with_file_name(name)).collect();
    found.sort();
    found
}

fn contents(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| format!("cannot read {}: {error}", path.display()))? as u64 > BYTES_MAX {
        return Err(format!("{} has more than {BYTES_MAX} bytes", path.display()));
    }
    // Old comments may be in another encoding.
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The lines without comments, each with the number at which it starts. A final backslash continues a line.
fn logical_lines(text: &str) -> Vec<(usize, String)> {
    let mut lines = Vec::<(usize, String)>::new();
    let mut is_continued = false;
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n");
    for (number, line) in (1..).zip(text.split_terminator(['\n', '\r'])) {
        let comment = line.match_indices('#').map(|(at, _)| at).find(|at| !line[..*at].ends_with('\\'));
        let line = line[..comment.unwrap_or(line.len())].trim_end().replace("\\#", "#");
        let start = line.strip_suffix('\\').unwrap_or(&line);
        match lines.last_mut().filter(|_| is_continued) {
            Some((_, before)) => before.push_str(start),
            None => lines.push((number, start.trim_start().to_owned())),
        }
        is_continued = start.len() < line.len();
    }
    lines
}

/// Reads `NAME=VALUE NAME = "A VALUE"`.
fn settings(line: &str) -> Result<Vec<Setting>, String> {
    let mut all = Vec::new();
    let mut rest = line.trim();
    while !rest.is_empty() {
        let named = rest.split_once('=').map(|(name, after)| (name.trim_end(), after));
        let (name, after) = named.filter(|(name, _)| !name.contains(char::is_whitespace)).ok_or_else(|| {
            format!("{:.100} has no value; write NAME=VALUE", rest.split_whitespace().next().unwrap_or(rest))
        })?;
        let value = after.trim_start();
        let (word, later) = value.split_once(char::is_whitespace).unwrap_or((value, ""));
        let (value, later) = match value.strip_prefix('"') {
            Some(quoted) => quoted.split_once('"').ok_or_else(|| format!("{name:.100} has no closing quote"))?,
            // In `Nodes= State=UP`, the first value is empty.
            None if value.len() < after.len() && word.contains('=') => ("", value),
            None => (word, later),
        };
        all.push(format!("{name}={value}").parse::<Setting>().map_err(|why| why.to_string())?);
        rest = later.trim_start();
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{
        collection::vec,
        test_runner::{Config, RngSeed},
    };

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::default() })]

        #[test]
        fn settings_survive_spaces_quotes_comments_and_continued_lines(
            given in vec(("[A-Za-z]{1,8}", " ?= ?", "[a-zé,:# \\[\\]]{0,8}", " |\t| \\\\\r\n? "), 1..5),
        ) {
            let write = |(name, equals, value, gap): &(String, String, String, String)| {
                format!("{name}{equals}\"{}\"{gap}", value.replace('#', "\\#"))
            };
            let text = format!("\u{feff}{}# a=b\r\n", given.iter().map(write).collect::<String>());
            let read = settings(&logical_lines(&text)[0].1).unwrap();
            assert!(read.iter().map(|one| (&one.name, &one.value)).eq(given.iter().map(|one| (&one.0, &one.2))));
        }

        #[test]
        fn no_text_panics(text in "[aé=\"'#\\\\ \n\r+-]{0,30}") {
            logical_lines(&text).iter().for_each(|(_, line)| drop(settings(line)));
        }
    }
}
