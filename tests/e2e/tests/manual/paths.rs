//! Every path of this repository that a Markdown file names exists.

use crate::manual::markdown::{Page, files, read, root};
use anyhow::{Result, ensure};
use regex::Regex;
use std::path::Path;

/// A path that begins with a top-level directory, at the start of a word.
const PATH: &str = concat!(
    r"(?m)(?:^|[\s`])",
    r"((?:\.ci|agent|cli|docs|frameworks|haproxy-gen|lib|marathon-lite|master|packaging|proto|tests)/[\w./-]*)"
);

fn named<'a>(pattern: &Regex, text: &'a str) -> Vec<&'a str> {
    pattern.captures_iter(text).filter_map(|found| Some(found.get(1)?.as_str().trim_end_matches('.'))).collect()
}

#[test]
fn named_paths_exist() -> Result<()> {
    let pattern = Regex::new(PATH)?;
    let mut checked = 0;
    let mut mistakes = Vec::new();
    let pages = Page::all()?.into_iter().map(|page| page.path);
    for page in pages.chain(files(Path::new("tests/fixtures"), "md")?) {
        let text = read(&page)?;
        for path in named(&pattern, &text) {
            checked += 1;
            if !root().join(path).exists() {
                mistakes.push(format!("{}: {path} does not exist", page.display()));
            }
        }
    }
    ensure!(mistakes.is_empty(), "\n{}", mistakes.join("\n"));
    ensure!(checked > 50, "only {checked} paths were found");
    Ok(())
}

#[test]
fn only_paths_of_the_repository_are_found() -> Result<()> {
    let text = "tests/run.sh checks `lib/gone.rs`, not /var/lib/proffer/agent/journal. See docs/a.md.";
    assert_eq!(named(&Regex::new(PATH)?, text), ["tests/run.sh", "lib/gone.rs", "docs/a.md"]);
    Ok(())
}
