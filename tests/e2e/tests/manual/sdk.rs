//! The manual's example of a framework needs few crates. `tests/packaging/crates.sh` compiles it on its own.

use crate::manual::markdown::{Page, Part, read, root};
use anyhow::{Context, Result, ensure};
use std::{collections::BTreeSet, fs, path::Path, process::Command};

const CRATES_MAX: usize = 110;

/// The lines that the manual adds to `Cargo.toml`, with the SDK of this checkout.
fn dependencies() -> Result<String> {
    let block = Page::read(Path::new("docs/frameworks/rust.md"))?.parts.into_iter().find_map(|part| match part {
        Part::Block { language, text } if language == "toml" => Some(text),
        _ => None,
    });
    let path = format!("path = '{}'", root().join("frameworks/sdk").display());
    Ok(block.context("the page lists no dependencies")?.replace(r#"git = "URL OF THIS REPOSITORY""#, &path))
}

#[test]
fn the_example_of_a_framework_is_the_program_that_tests_run() -> Result<()> {
    let program = read("tests/e2e/src/bin/hello-scheduler.rs")?;
    let (_, code) = program.split_once("\n\n").context("the program has no heading")?;
    assert!(read("docs/frameworks/rust.md")?.contains(&format!("```rust,no_run\n{code}```")), "the page differs");
    Ok(())
}

#[test]
fn the_example_of_a_framework_needs_few_crates() -> Result<()> {
    let project = harness::directory("files")?;
    let manifest = format!("[package]\nname = 'hello'\nedition = '2024'\n[dependencies]\n{}", dependencies()?);
    fs::write(project.path().join("Cargo.toml"), manifest)?;
    fs::copy(root().join("Cargo.lock"), project.path().join("Cargo.lock"))?;
    fs::create_dir(project.path().join("src"))?;
    fs::write(project.path().join("src/main.rs"), "")?;

    let arguments = ["tree", "--offline", "--edges", "normal,build", "--prefix", "none"];
    let output = Command::new(env!("CARGO")).args(arguments).current_dir(project.path()).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let tree = String::from_utf8(output.stdout)?;
    let crates: BTreeSet<_> = tree.lines().map(|line| line.trim_end_matches(" (*)")).collect();

    let has = |name: &str| crates.iter().any(|line| line.starts_with(name));
    assert!(has("proffer-framework ") && has("rustls "), "{crates:#?}");
    assert!(!has("axum") && !has("clap"), "{crates:#?}");
    assert!(crates.len() <= CRATES_MAX, "{} crates: {crates:#?}", crates.len());
    Ok(())
}
