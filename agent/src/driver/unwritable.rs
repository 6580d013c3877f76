//! Keeps the agent working while its journal cannot be written, so that it can say why, and stop the task that fills the disk.
//!
//! The core then refuses launches, and its facts are only in memory. Executors get no acknowledgements, so they would
//! repeat their updates after a restart of the agent. Once the disk works, a snapshot stores everything.

use super::Driver;
use crate::{journal::Journal, resources::disk};
use agent_core::{ConnectionId, Effect, Input};
use proto_types::{TaskId, executor_messages::ToExecutor, retry::Backoff};
use std::{collections::BTreeMap, path::Path, time::Duration};
use tokio::{task::spawn_blocking, time::Instant};
use tracing::{debug, info};

/// The pauses before the journal is tried again.
pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(10));

/// The most acknowledgements in one message.
const ACKNOWLEDGEMENTS_MAX: usize = 500;

pub(crate) struct Unwritable {
    backoff: Backoff,
    retry_at: Instant,
    /// What executors are told once it is true.
    acknowledgements: BTreeMap<ConnectionId, BTreeMap<TaskId, u64>>,
}

impl Unwritable {
    pub(super) fn begin(directory: &Path) -> Self {
        // On a read-only disk, no agent starts until the disk is repaired.
        let _ = Journal::mark_incomplete(directory);
        let mut backoff = BACKOFF;
        Self { retry_at: Instant::now() + backoff.next_pause(), backoff, acknowledgements: BTreeMap::new() }
    }

    pub(super) fn withhold(&mut self, connection: ConnectionId, numbers: Vec<(TaskId, u64)>) {
        self.acknowledgements.entry(connection).or_default().extend(numbers);
    }
}

impl Driver {
    /// Begins a new file if that is due and possible. All effects of the core must have been carried out.
    pub(super) async fn retry_journal(&mut self, effects: &mut Vec<Effect>) {
        let Err(unwritable) = &mut self.journal else { return };
        if Instant::now() < unwritable.retry_at {
            return;
        }
        unwritable.retry_at = Instant::now() + unwritable.backoff.next_pause();
        unwritable.acknowledgements.retain(|connection, _| self.executors.contains_key(connection));
        let directory = self.layout.journal();
        let boot_id = self.boot_id.clone();
        let snapshot = self.agent.snapshot();
        let reopen = move || {
            // The snapshot might just fit, and the next record would not.
            disk::spare_bytes(&directory).filter(|spare| *spare > 0)?;
            let reopened = Journal::open(&directory, &boot_id)
                .and_then(|(mut journal, _)| journal.rotate(&snapshot).map(|()| journal));
            if let Err(error) = &reopened {
                debug!("{}", proffer_client::exit::chain(error));
                let _ = Journal::mark_incomplete(&directory);
            }
            reopened.ok()
        };
        let Ok(Some(journal)) = spawn_blocking(reopen).await else { return };
        let Err(Unwritable { acknowledgements, .. }) = std::mem::replace(&mut self.journal, Ok(journal)) else {
            return;
        };
        info!("the journal can be written again");
        for (connection, numbers) in acknowledgements {
            let numbers: Vec<_> = numbers.into_iter().collect();
            let messages = numbers.chunks(ACKNOWLEDGEMENTS_MAX).map(|part| ToExecutor::Acknowledged(part.to_vec()));
            self.send_to_executor(connection, messages.collect());
        }
        self.agent.handle(self.clock.now(), Input::Journal { error: None }, effects);
    }
}
