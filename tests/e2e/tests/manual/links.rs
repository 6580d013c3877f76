//! Every relative link in the manual leads to an existing file and heading.

use crate::manual::markdown::{Page, root};
use anyhow::{Context, Result, ensure};
use regex::Regex;
use std::{collections::BTreeSet, path::Path};

/// The anchors that GitHub gives to a page's headings, and those written in HTML.
fn anchors(page: &Page) -> BTreeSet<String> {
    let mut anchors = BTreeSet::new();
    for line in page.prose() {
        let written = line.split("<a id=\"").skip(1).filter_map(|rest| rest.split('"').next());
        anchors.extend(written.map(str::to_owned));
        let Some(heading) = line.strip_prefix('#').map(|rest| rest.trim_start_matches('#').trim()) else { continue };
        let mut slug = heading.to_lowercase().replace(' ', "-");
        slug.retain(|character| character.is_alphanumeric() || "-_".contains(character));
        let mut anchor = slug.clone();
        let mut repeats = 0;
        while !anchors.insert(anchor) {
            repeats += 1;
            anchor = format!("{slug}-{repeats}");
        }
    }
    anchors
}

fn follow(page: &Page, link: &str) -> Result<()> {
    let (file, anchor) = link.split_once('#').map_or((link, None), |(file, anchor)| (file, Some(anchor)));
    let path = page.path.parent().context("a page is in a directory")?.join(file);
    ensure!(root().join(&path).exists(), "there is no such file");
    if let Some(anchor) = anchor {
        let known = if file.is_empty() { anchors(page) } else { anchors(&Page::read(&path)?) };
        ensure!(known.contains(anchor), "there is no such heading");
    }
    Ok(())
}

#[test]
fn links_resolve() -> Result<()> {
    let code = Regex::new("`[^`]*`")?;
    let link = Regex::new(r"\]\(([^)\s]+)\)")?;
    let mut followed = 0;
    let mut mistakes = Vec::new();
    for page in Page::all()? {
        for line in page.prose().map(|line| code.replace_all(line, "")) {
            for found in link.captures_iter(&line).filter(|found| !found[1].contains("://")) {
                followed += 1;
                if let Err(error) = follow(&page, &found[1]) {
                    mistakes.push(format!("{}: {}: {error}", page.path.display(), &found[1]));
                }
            }
        }
    }
    ensure!(mistakes.is_empty(), "\n{}", mistakes.join("\n"));
    ensure!(followed > 100, "only {followed} links were found");
    Ok(())
}

#[test]
fn broken_links_are_found() -> Result<()> {
    let page = Page::read(Path::new("docs/reference/overview.md"))?;
    follow(&page, "commands.md#proffer-app-list")?;
    for link in ["missing.md", "#missing", "commands.md#missing"] {
        assert!(follow(&page, link).is_err(), "{link}");
    }
    Ok(())
}
