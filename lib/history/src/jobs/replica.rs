//! The store's side of an [`exchange`]. Only a file sends records: all instances share PostgreSQL.

use super::{JobRecord, JobStore};
use crate::sql::database::{Access, Transaction};
use crate::{
    Batch, Error, Peer,
    exchange::{self, Replica},
    sql::search::Parameters,
    sqlite::Cursor,
};

impl JobStore {
    /// Like [`Log::push`](crate::Log::push).
    pub async fn push(&self, peer: &impl Peer<JobRecord>) -> Result<(), Error> {
        let own = self.id().await?;
        exchange::push(self, |records| peer.receive(&own, records)).await.map(drop)
    }

    /// Like [`Log::pull`](crate::Log::pull).
    pub async fn pull(&self, peer: &impl Peer<JobRecord>) -> Result<(), Error> {
        let own = self.id().await?;
        let receive = |sender: String, records| async move { self.receive(&sender, records).await };
        exchange::pull((self, &own), &self.last_pulled, peer, receive).await
    }

    async fn id(&self) -> Result<String, Error> {
        let mut transaction = self.begin(Access::Read).await?;
        let statement = "SELECT id FROM job_store".to_owned();
        let ids = transaction.rows(statement, Parameters::default(), |row| row.text("id")).await?;
        transaction.commit().await.map(|()| ids.concat())
    }

    /// The position that is stored under a name, or 0.
    pub(super) async fn position(&self, transaction: &mut Transaction<'_>, name: &str) -> Result<u64, Error> {
        let mut values = self.parameters();
        let name = values.text(name);
        let statement = format!("SELECT position AS number FROM job_cursors WHERE framework = $1 AND peer = {name}");
        Ok(transaction.number(statement, values).await?.unwrap_or(0))
    }

    pub(super) async fn set_position(
        &self,
        transaction: &mut Transaction<'_>,
        name: &str,
        position: u64,
    ) -> Result<(), Error> {
        let mut values = self.parameters();
        let name = values.text(name);
        let position = values.number(position);
        let statement = format!(
            "INSERT INTO job_cursors AS known VALUES ($1, {name}, {position}) ON CONFLICT (framework, peer)
             DO UPDATE SET position = excluded.position WHERE known.position <> excluded.position"
        );
        transaction.execute(statement, values).await
    }

    pub(super) async fn last_position(&self, transaction: &mut Transaction<'_>) -> Result<u64, Error> {
        // PostgreSQL has no index of positions.
        if !self.is_local() {
            return Ok(0);
        }
        let statement = "SELECT position AS number FROM job_records ORDER BY position DESC LIMIT 1".to_owned();
        Ok(transaction.number(statement, Parameters::default()).await?.unwrap_or(0))
    }
}

impl Peer<JobRecord> for JobStore {
    type Error = Error;

    async fn receive(&self, from_store: &str, records: Vec<JobRecord>) -> Result<String, Error> {
        if !records.is_empty() {
            let mut transaction = self.begin(Access::Write).await?;
            let pushed = name(Cursor::Pushed(from_store));
            let has_all =
                self.position(&mut transaction, &pushed).await? == self.last_position(&mut transaction).await?;
            self.insert_in(&mut transaction, &records).await?;
            if has_all {
                // The next push would otherwise send these records back.
                let head = self.last_position(&mut transaction).await?;
                self.set_position(&mut transaction, &pushed, head).await?;
            }
            transaction.commit().await?;
        }
        self.id().await
    }

    async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch<JobRecord>, Error> {
        let after = if positions_of == self.id().await? { after } else { 0 };
        self.batch(for_store, after).await
    }
}

impl Replica<JobRecord> for JobStore {
    fn bytes(record: &JobRecord) -> usize {
        record.body.len()
    }

    async fn head(&self) -> Result<u64, Error> {
        let mut transaction = self.begin(Access::Read).await?;
        let head = self.last_position(&mut transaction).await?;
        transaction.commit().await.map(|()| head)
    }

    async fn batch(&self, _: &str, after: u64) -> Result<Batch<JobRecord>, Error> {
        let store = self.id().await?;
        let mut transaction = self.begin(Access::Read).await?;
        let head = self.last_position(&mut transaction).await?;
        // A position from the future means that this file was replaced by an older copy.
        let after = if after > head { 0 } else { after };
        let selection = format!("position > {after} AND +framework = $1 ORDER BY position");
        let rows = if after < head { self.first_rows(&mut transaction, &selection).await? } else { Vec::new() };
        let position = rows.last().map_or(head, |(position, _)| *position);
        let entries = rows.into_iter().map(|(_, record)| record).collect();
        transaction.commit().await.map(|()| Batch { store, entries, position })
    }

    async fn cursor(&self, cursor: Cursor<'_>) -> Result<u64, Error> {
        let mut transaction = self.begin(Access::Read).await?;
        let position = self.position(&mut transaction, &name(cursor)).await?;
        transaction.commit().await.map(|()| position)
    }

    async fn set_cursor(&self, cursor: Cursor<'_>, position: u64) -> Result<(), Error> {
        let mut transaction = self.begin(Access::Write).await?;
        self.set_position(&mut transaction, &name(cursor), position).await?;
        transaction.commit().await
    }
}

/// The cursors of pulls keep the names that 0.3 gave them.
fn name(cursor: Cursor<'_>) -> String {
    let (kind, store) = cursor.key();
    if matches!(cursor, Cursor::Pulled(_)) { store.to_owned() } else { format!("{kind} {store}") }
}
