//! Sends the commands of a plan to HAProxy.

use super::{Driver, UpdateError};
use haproxy_gen_core::apply::{Batch, ServerKey};
use std::collections::BTreeSet;
use tokio::time::Instant;

/// The pause after listing the sessions is this many times as long as the listing, which grows with the traffic.
const LISTING_PAUSE_FACTOR: u32 = 20;

impl Driver {
    /// Returns whether some commands have to wait for a later round.
    pub(super) async fn execute(&mut self, mut batches: Vec<Batch>) -> Result<bool, UpdateError> {
        let unwanted = Batch::take_deletions(&mut batches);
        let is_early = self.send(&batches).await?;
        let some_remain = !unwanted.is_empty() && self.delete_unused(unwanted).await?;
        Ok(is_early || some_remain)
    }

    /// Returns whether some of these servers remain. They must be in maintenance, so that new sessions avoid them.
    /// HAProxy would delete a server even if a session waits to retry it, and may then crash.
    async fn delete_unused(&mut self, servers: Vec<ServerKey>) -> Result<bool, UpdateError> {
        let Some(in_use) = self.servers_in_use().await else { return Ok(true) };
        let (used, unused): (Vec<_>, Vec<_>) = servers.into_iter().partition(|server| in_use.contains(server));
        let is_early = self.send(&Batch::deletions(unused)).await?;
        Ok(is_early || !used.is_empty())
    }

    /// None if the listing is not due yet, or fails. A deletion can wait, but the rest of the round must not.
    async fn servers_in_use(&mut self) -> Option<BTreeSet<ServerKey>> {
        let begun = Instant::now();
        if begun < self.next_listing {
            return None;
        }
        let in_use = self.parts.haproxy.servers_in_use().await;
        self.next_listing = Instant::now() + begun.elapsed() * LISTING_PAUSE_FACTOR;
        if let Err(error) = &in_use {
            let why = proffer_client::exit::chain(error);
            tracing::warn!(why, "cannot list HAProxy's sessions; old servers stay in maintenance for now");
        }
        in_use.ok()
    }

    /// Returns whether HAProxy refused some commands as too early.
    async fn send(&self, batches: &[Batch]) -> Result<bool, UpdateError> {
        let mut is_early = false;
        for batch in batches {
            let failed = self.parts.haproxy.execute(batch).await?;
            self.parts.metrics.on_commands(batch.commands.len(), failed.iter().filter(|failed| !failed.early).count());
            for failed in &failed {
                is_early |= failed.early;
                if failed.early {
                    tracing::debug!(%failed, "retrying");
                } else {
                    tracing::warn!("{failed}");
                }
            }
        }
        Ok(is_early)
    }
}
