//! Holds, signals and measures a running job as a whole.

use crate::{
    Allocation, Error,
    protocol::{
        connection::{self, Link},
        messages::{Operation, SignalScope, Usage},
        wire::{self, Kind},
    },
};
use batch_api::slurm::Variables;
use std::time::Duration;
use tokio::time::timeout;

/// The supervisor closes the connection of a released job within this time, unless its machine is lost.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(5);

/// Keeps an allocation alive. The job fails if this is dropped without [`Hold::release`].
#[derive(Debug)]
pub struct Hold(Link);

impl Hold {
    /// Waits until the job ends for another reason, such as its time limit.
    pub async fn revoked(&mut self) {
        connection::closed(&mut self.0).await;
    }

    /// Ends the job with this exit code. Returns false if something else has ended it before.
    pub async fn release(mut self, code: i32) -> bool {
        // A job that has ended already needs no exit code.
        let _ = wire::write_json(&mut self.0, Kind::End, &code).await;
        let answer = timeout(RELEASE_TIMEOUT, wire::read(&mut self.0)).await;
        !matches!(answer, Ok(Ok((Kind::Answer, bytes))) if bytes == wire::REVOKED)
    }
}

impl Allocation {
    /// Takes possession of a job without a script.
    pub async fn hold(&self) -> Result<Hold, Error> {
        self.request(0, Operation::Hold, Variables::new()).await.map(Hold)
    }

    /// Lets a job without a script outlive its [`Hold`].
    pub async fn keep(&self) -> Result<(), Error> {
        connection::closed(&mut self.request(0, Operation::Keep, Variables::new()).await?).await;
        Ok(())
    }

    pub async fn signal(&self, signal: i32, scope: SignalScope) -> Result<(), Error> {
        let nodes = if matches!(scope, SignalScope::Script | SignalScope::All) { 1 } else { self.hosts.len() };
        for node in 0..nodes {
            connection::closed(&mut self.request(node, Operation::Signal(signal, scope), Variables::new()).await?)
                .await;
        }
        Ok(())
    }

    /// The usage of all running tasks, with their hosts.
    pub async fn usage(&self) -> Result<Vec<(String, Usage)>, Error> {
        let mut all = Vec::new();
        for (node, host) in self.hosts.iter().enumerate() {
            let mut link = self.request(node, Operation::Measure, Variables::new()).await?;
            let tasks: Vec<Usage> = wire::read_json(&mut link).await.map_err(self.broken(node))?;
            all.extend(tasks.into_iter().map(|usage| (host.name.clone(), usage)));
        }
        Ok(all)
    }
}
