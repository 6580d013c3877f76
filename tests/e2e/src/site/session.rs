//! Checks that a long-running command still works.

use super::Shell;
use crate::wait::WAIT_TIMEOUT;
use anyhow::{Context, Result, ensure};
use std::{fs::File, process::Stdio};
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader, Lines},
    process::{Child, ChildStdin, ChildStdout, Command},
    time::timeout,
};

/// A command that answers each number of its input with its square.
#[derive(Debug)]
pub struct Session {
    pub name: String,
    /// The number of right answers so far.
    pub answers: u64,
    process: Child,
    input: ChildStdin,
    output: Lines<BufReader<ChildStdout>>,
}

impl Session {
    /// Starts the line, and waits for its first answer. Its errors go to a log of this name.
    pub async fn open(name: &str, shell: &Shell, line: &str) -> Result<Self> {
        let log = File::create(shell.site.directory().join(format!("{name}.log")))?;
        let mut process =
            Command::from(shell.command(line)).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log).spawn()?;
        let (input, output) = process.stdin.take().zip(process.stdout.take()).context("no pipes")?;
        let mut session =
            Self { name: name.to_owned(), answers: 0, process, input, output: BufReader::new(output).lines() };
        session.check().await.map(|()| session)
    }

    /// Sends the next number, and checks the answer.
    pub async fn check(&mut self) -> Result<()> {
        let name = &self.name;
        let number = self.answers + 2;
        self.input.write_all(format!("{number}\n").as_bytes()).await.with_context(|| format!("{name} has ended"))?;
        let answer =
            timeout(2 * WAIT_TIMEOUT, self.output.next_line()).await.with_context(|| format!("{name} hangs"))??;
        ensure!(answer == Some((number * number).to_string()), "{name} answered {answer:?} to {number}");
        self.answers += 1;
        Ok(())
    }

    /// Closes its input, and expects it to succeed.
    pub async fn close(mut self) -> Result<()> {
        drop(self.input);
        let status = timeout(WAIT_TIMEOUT, self.process.wait())
            .await
            .with_context(|| format!("{} does not end", self.name))??;
        ensure!(status.success(), "{} ended with {status}", self.name);
        Ok(())
    }
}
