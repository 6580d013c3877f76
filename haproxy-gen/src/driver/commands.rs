//! Sends the commands of a plan to HAProxy.

use super::{Driver, UpdateError};
use haproxy_gen_core::apply::{Batch, ServerKey};

impl Driver {
    /// Returns whether some commands have to wait for a later round.
    pub(super) async fn execute(&self, mut batches: Vec<Batch>) -> Result<bool, UpdateError> {
        let unwanted = Batch::take_deletions(&mut batches);
        Ok(self.send(&batches).await? | self.delete_unused(unwanted).await?)
    }

    /// HAProxy deletes a server even if a session waits to retry it, and may then crash. The servers are in maintenance
    /// by now, so no session gets one after this check.
    async fn delete_unused(&self, servers: Vec<ServerKey>) -> Result<bool, UpdateError> {
        if servers.is_empty() {
            return Ok(false);
        }
        let in_use = self.parts.haproxy.servers_in_use().await?;
        let (used, unused): (Vec<_>, Vec<_>) = servers.into_iter().partition(|server| in_use.contains(server));
        Ok(self.send(&Batch::deletions(unused)).await? || !used.is_empty())
    }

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
