//! Follows each page of the manual from top to bottom, on its own `proffer up` with two agents, and again on its own
//! cluster of separate machines.
//!
//! HTML comments on lines of their own tell the test what to do:
//!
//! - `<!-- run -->` runs the next code block, line by line. Other blocks are never run.
//! - `<!-- file: NAME -->` writes the next code block to an executable file.
//! - `<!-- needs: PAGE.md -->` writes the files of another page.
//! - `<!-- run: COMMAND -->` runs a command that readers don't see.
//! - `<!-- wait: COMMAND -->` repeats a command until it succeeds.
//! - `<!-- on: ADDRESS… -->` marks a block that the `operations` suite runs on these machines.
//!
//! Each line must exit with 0, unless its comment says "exits with N". A line whose comment mentions Ctrl-C is
//! interrupted after its first output. A line that ends with `&` runs in the background, and its exit code is ignored.
//! `kill -9 PID` kills the server whose `pid=` the previous line printed. If the page's `proffer up` has
//! `--masters 3 --zk`, so has the test's.

mod addresses;
mod session;
mod site;
mod up;

use crate::manual::{
    markdown::{Page, Part},
    shell::Line,
};
use anyhow::{Context, Result, bail, ensure};
use futures::{StreamExt, stream};
use session::{Session, Target};
use site::Workstation;
use std::path::{Path, PathBuf};
use up::Up;

/// Pages that are followed at the same time.
const AT_A_TIME: usize = 4;

/// These pages must have commands that are run.
const MAIN_PAGES: [&str; 8] = ["README", "tutorial", "apps", "jobs", "tasks", "monitoring", "sharing", "draining"];

/// The flags of `proffer up` for a page that shows a failover.
const STANDBYS: &str = "--masters 3 --zk";

enum Step {
    Write { name: String, text: String },
    Run(Line),
    Wait(Line),
}

fn steps(page: &Page) -> Result<Vec<Step>> {
    let mut steps = Vec::new();
    let mut parts = page.parts.iter();
    while let Some(part) = parts.next() {
        let Part::Line(line) = part else { continue };
        let Some(order) = line.trim().strip_prefix("<!-- ").and_then(|rest| rest.strip_suffix(" -->")) else {
            continue;
        };
        let mut block = || match parts.next() {
            Some(Part::Block { text, .. }) => Ok(text.clone()),
            _ => bail!("{}: no code block follows {line}", page.path.display()),
        };
        match order.split_once(": ").unwrap_or((order, "")) {
            ("run", "") => steps.extend(Line::all(&block()?).into_iter().map(Step::Run)),
            ("run", command) => steps.push(Step::Run(Line::parse(command))),
            ("wait", command) => steps.push(Step::Wait(Line::parse(command))),
            ("file", name) => steps.push(Step::Write { name: name.to_owned(), text: block()? }),
            ("needs", other) => steps.extend(files_of(&page.path.with_file_name(other))?),
            ("on", _) => {}
            _ => bail!("{}: unknown instruction {line}", page.path.display()),
        }
    }
    Ok(steps)
}

fn files_of(path: &Path) -> Result<Vec<Step>> {
    Ok(steps(&Page::read(path)?)?.into_iter().filter(|step| matches!(step, Step::Write { .. })).collect())
}

async fn follow(steps: &[Step], target: &dyn Target) -> Result<()> {
    let mut session = Session::new(target);
    for step in steps {
        match step {
            Step::Write { name, text } => session.write(name, text)?,
            Step::Run(line) => session.run(line).await.with_context(|| line.code.clone())?,
            Step::Wait(line) => session.repeat(line).await.with_context(|| line.code.clone())?,
        }
    }
    Ok(())
}

async fn follow_on_one_machine(steps: &[Step]) -> Result<()> {
    let has_standbys = steps.iter().any(|step| matches!(step, Step::Run(line) if line.code.contains(STANDBYS)));
    let up = Up::start(if has_standbys { STANDBYS } else { "" }).await?;
    follow(steps, &up).await.and(up.stop().await)
}

fn pages_with_commands() -> Result<Vec<(PathBuf, Vec<Step>)>> {
    let mut walks = Vec::new();
    for page in Page::all()? {
        let steps = steps(&page)?;
        if steps.iter().any(|step| matches!(step, Step::Run(_))) {
            walks.push((page.path, steps));
        }
    }
    for name in MAIN_PAGES {
        ensure!(walks.iter().any(|(path, _)| path.ends_with(format!("{name}.md"))), "{name}.md runs no commands");
    }
    Ok(walks)
}

#[harness::test]
async fn every_page_can_be_followed_on_separate_machines() -> Result<()> {
    let mut failures = Vec::new();
    for (path, steps) in pages_with_commands()? {
        // Slurm's commands need the shared home.
        let is_about_jobs = path.starts_with("docs/jobs") || path.starts_with("docs/reference/jobs");
        let machine = Workstation::start(if is_about_jobs { "login" } else { "laptop" }).await?;
        println!("{}", path.display());
        failures.extend(follow(&steps, &machine).await.err().map(|error| format!("{}: {error:#}", path.display())));
    }
    ensure!(failures.is_empty(), "\n{}", failures.join("\n\n"));
    Ok(())
}

#[harness::test]
async fn every_page_can_be_followed() -> Result<()> {
    let walks = stream::iter(pages_with_commands()?).map(|(path, steps)| async move {
        Box::pin(follow_on_one_machine(&steps)).await.err().map(|error| format!("{}: {error:#}", path.display()))
    });
    let failures: Vec<Option<String>> = walks.buffer_unordered(AT_A_TIME).collect().await;
    let failures: Vec<String> = failures.into_iter().flatten().collect();
    ensure!(failures.is_empty(), "\n{}", failures.join("\n\n"));
    Ok(())
}

#[harness::test]
async fn wrong_exit_codes_are_found() -> Result<()> {
    let up = Up::start("").await?;
    let mut session = Session::new(&up);
    session.run(&Line::parse("proffer run -- sh -c 'exit 3'  # exits with 3")).await?;
    for line in ["proffer run -- false", "proffer agents  # exits with 1", "curl localhost:8080/v2/apps/missing"] {
        let error = session.run(&Line::parse(line)).await.err().context(line)?;
        assert!(error.to_string().contains("instead of"), "{line}: {error}");
    }
    up.stop().await
}
