//! The reference and the source name the same variables.

use crate::manual::markdown::{files, read};
use anyhow::Result;
use regex::Regex;
use std::{collections::BTreeSet, path::Path};

const PRODUCT: [&str; 8] = ["agent", "cli", "frameworks", "haproxy-gen", "lib", "marathon-lite", "master", "proto"];

/// These files list a job's variables without a prefix, and then add both `PROFFER_` and `SLURM_`.
const OF_JOBS: [&str; 2] =
    ["frameworks/batch/core/src/tasks/environment.rs", "frameworks/batch/core/src/slurm/variables.rs"];

/// The names in a text. A prefix, such as `PROFFER_DNS_`, counts without its last underscore.
fn names(text: &str) -> Result<BTreeSet<String>> {
    let name = Regex::new(r"PROFFER(_[A-Z0-9]+)+")?;
    Ok(name.find_iter(text).map(|found| found.as_str().to_owned()).collect())
}

/// The code of a file, without comments and tests.
fn code(path: &Path) -> Result<String> {
    let text = read(path)?;
    let lines = text.lines().take_while(|line| *line != "mod tests {");
    Ok(lines.filter(|line| !line.trim_start().starts_with("//")).flat_map(|line| [line, "\n"]).collect())
}

fn in_source() -> Result<BTreeSet<String>> {
    let mut source = String::new();
    for directory in PRODUCT {
        for path in files(Path::new(directory), "rs")? {
            if !path.iter().any(|part| part == "tests" || part == "tests.rs") {
                source += &code(&path)?;
            }
        }
    }
    let mut found = names(&source)?;
    let listed = Regex::new(r#"\("([A-Z_]+)","#)?;
    for path in OF_JOBS {
        let code = code(Path::new(path))?;
        let bare = listed.captures_iter(&code).map(|one| one[1].to_owned());
        let bare = bare.filter(|name| !name.starts_with("SLURM_") && !name.starts_with("PROFFER_"));
        found.extend(bare.map(|name| format!("PROFFER_{name}")));
    }
    Ok(found)
}

#[test]
fn the_reference_and_the_source_name_the_same_variables() -> Result<()> {
    let source = in_source()?;
    let listed = names(&read("docs/reference/variables.md")?)?;
    let of_flags = names(&(read("docs/reference/commands.md")? + &read("docs/reference/overview.md")?))?;
    let missing: Vec<_> = source.difference(&listed).filter(|name| !of_flags.contains(*name)).collect();
    assert!(missing.is_empty(), "add these to docs/reference/variables.md: {missing:?}");
    let unused: Vec<_> = listed.difference(&source).collect();
    assert!(unused.is_empty(), "remove these from docs/reference/variables.md: {unused:?}");
    Ok(())
}
