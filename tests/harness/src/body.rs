//! Runs the body of a test until it ends or one of its servers exits, whatever the test waits for at that moment.

use crate::{process::servers, supervise::fail};
use anyhow::Result;
use std::{pin::Pin, thread, time::Duration};
use tokio::runtime::Builder;

/// The time between two checks of the servers.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// What a test function returns.
pub trait Outcome {
    fn into_result(self) -> Result<()>;
}

impl Outcome for () {
    fn into_result(self) -> Result<()> {
        Ok(())
    }
}

impl Outcome for Result<()> {
    fn into_result(self) -> Result<()> {
        self
    }
}

/// A blocking test cannot be cancelled, so a server's exit ends the whole process.
pub fn blocking<T: Outcome>(test: fn() -> T) -> Result<()> {
    thread::spawn(|| {
        loop {
            thread::park_timeout(CHECK_INTERVAL);
            servers::check().unwrap_or_else(|error| fail(&error));
        }
    });
    test().into_result()
}

pub fn current_thread<T: Outcome>(test: impl Future<Output = T>) -> Result<()> {
    run(Builder::new_current_thread(), Box::pin(test))
}

pub fn multi_thread<T: Outcome>(test: impl Future<Output = T>) -> Result<()> {
    run(Builder::new_multi_thread(), Box::pin(test))
}

/// Takes a boxed test, so that the runtime's code is not compiled again for each.
fn run<T: Outcome>(mut runtime: Builder, test: Pin<Box<dyn Future<Output = T> + '_>>) -> Result<()> {
    runtime.enable_all().build()?.block_on(async {
        tokio::select! {
            outcome = test => outcome.into_result(),
            exit = watch_servers() => exit,
        }
    })
}

async fn watch_servers() -> Result<()> {
    let mut checks = tokio::time::interval(CHECK_INTERVAL);
    loop {
        checks.tick().await;
        servers::check()?;
    }
}
