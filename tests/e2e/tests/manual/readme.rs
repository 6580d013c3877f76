//! The README's two commands share one build.

use crate::manual::markdown::root;
use anyhow::{Result, ensure};
use std::{collections::BTreeSet, process::Command};

/// Each library that these arguments of Cargo build, with its features.
fn libraries(arguments: &[&str]) -> Result<BTreeSet<String>> {
    let format = ["tree", "--offline", "--prefix", "none", "--format", "{p} {f}"];
    let output = Command::new(env!("CARGO")).args(format).args(arguments).current_dir(root()).output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?.lines().map(|line| line.trim_end_matches(" (*)").to_owned()).collect())
}

#[test]
fn the_tests_build_the_libraries_of_the_demo_with_the_same_features() -> Result<()> {
    let of_demo = libraries(&["--edges", "normal,no-proc-macro"])?;
    let of_tests = libraries(&["--workspace"])?;
    assert!(of_demo.len() > 100, "{of_demo:#?}");
    let built_twice: Vec<_> = of_demo.difference(&of_tests).collect();
    assert!(built_twice.is_empty(), "the tests add features to these, so add them for `cli` too: {built_twice:#?}");
    Ok(())
}
