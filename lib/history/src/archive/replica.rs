//! The archive's side of an [`exchange`].

use super::{ArchivedJob, JobArchive, table::COLUMNS};
use crate::{
    Batch, Error, Peer,
    exchange::{self, BATCH_BYTES_MAX, BATCH_ENTRIES_MAX, Replica},
    sql::{database::Access, record::unsigned, search::Parameters},
    sqlite::Cursor,
};

impl JobArchive {
    /// Gives the peer what it lacks, and fetches what this file lacks.
    pub async fn exchange(&self, peer: &impl Peer<ArchivedJob>) -> Result<(), Error> {
        let own = self.id().await?;
        Box::pin(exchange::push(self, |jobs| peer.receive(&own, jobs))).await?;
        let receive = |sender: String, jobs| async move { self.receive(&sender, jobs).await };
        Box::pin(exchange::pull((self, &own), &self.last_pulled, peer, receive)).await
    }

    /// The random id of this file.
    pub async fn id(&self) -> Result<String, Error> {
        let ids = self.select("SELECT id FROM archive".to_owned(), Parameters::default(), |row| row.text("id")).await?;
        Ok(ids.concat())
    }
}

impl Peer<ArchivedJob> for JobArchive {
    type Error = Error;

    async fn receive(&self, from_store: &str, jobs: Vec<ArchivedJob>) -> Result<String, Error> {
        self.insert_from(from_store, &jobs).await?;
        self.id().await
    }

    async fn read(&self, for_store: &str, positions_of: &str, after: u64) -> Result<Batch<ArchivedJob>, Error> {
        let after = if positions_of == self.id().await? { after } else { 0 };
        self.batch(for_store, after).await
    }
}

impl Replica<ArchivedJob> for JobArchive {
    fn bytes(job: &ArchivedJob) -> usize {
        job.body.len() + job.input.len()
    }

    async fn head(&self) -> Result<u64, Error> {
        self.number("SELECT seq AS number FROM sqlite_sequence", Parameters::default()).await
    }

    async fn batch(&self, for_store: &str, after: u64) -> Result<Batch<ArchivedJob>, Error> {
        let store = self.id().await?;
        let head = self.head().await?;
        // A position from the future means that this file was replaced by an older copy.
        let after = if after > head { 0 } else { after };
        let select = |columns: &str, last: u64| {
            let mut values = Parameters::default();
            let [after, last] = [after, last].map(|position| values.number(position));
            let selection =
                format!("position > {after} AND position <= {last} AND source <> {}", values.text(for_store));
            (
                format!("SELECT {columns} FROM jobs WHERE {selection} ORDER BY position LIMIT {BATCH_ENTRIES_MAX}"),
                values,
            )
        };
        // An array has megabytes, so the sizes are read first.
        let (statement, values) = select("position, octet_length(body) + octet_length(input) AS size", head);
        let sizes =
            self.select(statement, values, |row| Ok((unsigned(row, "position")?, unsigned(row, "size")?))).await?;
        let mut bytes = 0;
        let filling = (1..).zip(sizes).find(|(count, (_, size))| {
            bytes += size;
            bytes >= BATCH_BYTES_MAX as u64 || *count == BATCH_ENTRIES_MAX
        });
        let position = filling.map_or(head, |(_, (position, _))| position);
        let (statement, values) = select(&format!("{COLUMNS}, input"), position);
        Ok(Batch { store, entries: self.select(statement, values, ArchivedJob::from_row).await?, position })
    }

    async fn cursor(&self, cursor: Cursor<'_>) -> Result<u64, Error> {
        self.number("SELECT position AS number FROM cursors WHERE name = $1", name_of(cursor)).await
    }

    async fn set_cursor(&self, cursor: Cursor<'_>, position: u64) -> Result<(), Error> {
        let mut values = name_of(cursor);
        values.number(position);
        let statement = "INSERT INTO cursors VALUES ($1, $2) ON CONFLICT (name)
                         DO UPDATE SET position = excluded.position WHERE position <> excluded.position";
        let mut transaction = self.database.begin(Access::Write).await?;
        transaction.execute(statement.to_owned(), values).await?;
        transaction.commit().await
    }
}

fn name_of(cursor: Cursor<'_>) -> Parameters {
    let mut values = Parameters::default();
    let (kind, store) = cursor.key();
    values.text(&format!("{kind} {store}"));
    values
}
