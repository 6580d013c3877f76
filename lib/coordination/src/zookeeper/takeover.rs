//! An elected candidate's takeover: it replays the log and prepares the first entry of the next epoch. It does no IO, so
//! the simulator uses it too.

use super::announcement;
use crate::{
    Candidate, Corruption, Record,
    entry::{Author, Stamp},
    epoch::{UnusableLog, first, next_author},
    replay::{Read, Replay},
};
use coordination_core::EncodedEntry;
use proto_types::{ClusterId, registry::RegistryChange};

#[derive(Debug)]
pub struct Takeover<R: Record = RegistryChange> {
    candidate: Candidate,
    replay: Replay<R>,
    author: Option<Author>,
}

impl<R: Record> Takeover<R> {
    #[must_use]
    pub fn new(candidate: Candidate) -> Self {
        Self { candidate, replay: Replay::default(), author: None }
    }

    /// An entry of the log, in order; also one that a leader before wrote while this one began.
    pub fn read(&mut self, index: u64, bytes: &[u8]) -> Result<(), UnusableLog> {
        self.replay.entry(index, bytes).map_err(UnusableLog::Damaged)
    }

    /// All is read: the first entry of the next epoch, and what its leader shows of itself. A log without entries
    /// becomes that of the cluster `fresh`.
    pub fn begin(&mut self, fresh: ClusterId, stamp: Stamp) -> Result<(EncodedEntry, Vec<u8>), UnusableLog> {
        let last = self.replay.author().map_err(UnusableLog::Damaged)?;
        let author = next_author(last, &self.candidate, fresh)?;
        let entry = author.seal(first::<R>(&self.candidate), stamp);
        let shown = announcement(&author.cluster, author.epoch, &self.candidate.address);
        self.author = Some(author);
        Ok((entry, shown))
    }

    /// The first entry is stored: who writes from now on, and what was written before.
    ///
    /// # Errors
    /// What was read since it began is not a log, or it never began.
    pub fn finish(self) -> Result<(Author, Read<R>), UnusableLog> {
        let begun = self.author.ok_or_else(|| {
            let why = "the first entry of the current term is missing";
            UnusableLog::Damaged(Corruption::Order { entry: 0, why })
        });
        Ok((begun?, self.replay.finish().map_err(UnusableLog::Damaged)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::{Epoch, registry::Fact};

    const STAMP: Stamp = Stamp { nonce: 1, written_ms: 0 };

    fn cluster(name: &str) -> ClusterId {
        ClusterId::new(name).unwrap()
    }

    fn takeover(wanted: Option<&str>) -> Takeover<RegistryChange> {
        Takeover::new(Candidate { address: "m1:5050".to_owned(), cluster: wanted.map(cluster), ..Candidate::default() })
    }

    #[test]
    fn the_next_epoch_goes_on_in_the_same_cluster() {
        let (first, _) = takeover(None).begin(cluster("new"), STAMP).unwrap();
        assert_eq!(first.author.epoch, Epoch(1));
        let mut second = takeover(Some("new"));
        second.read(0, &first.bytes).unwrap();
        let (entry, _) = second.begin(cluster("unused"), STAMP).unwrap();
        assert_eq!(entry.author.epoch, Epoch(2));
        let (author, read) = second.finish().unwrap();
        assert_eq!((author.cluster, read.next), (cluster("new"), 1));
    }

    #[test]
    fn another_clusters_log_and_a_wiped_one_are_refused() {
        let (first, _) = takeover(None).begin(cluster("other"), STAMP).unwrap();
        let mut wrong = takeover(Some("own"));
        wrong.read(0, &first.bytes).unwrap();
        let unusable = UnusableLog::WrongCluster { found: cluster("other"), wanted: cluster("own") };
        assert_eq!(wrong.begin(cluster("new"), STAMP), Err(unusable));
        let emptied = UnusableLog::Emptied { wanted: cluster("own") };
        assert_eq!(takeover(Some("own")).begin(cluster("new"), STAMP), Err(emptied));
    }

    #[test]
    fn an_epoch_that_others_have_seen_is_not_begun_again() {
        let (first, _) = takeover(None).begin(cluster("own"), STAMP).unwrap();
        for (above, expected) in [(0, 2), (1, 2), (9, 10)] {
            let mut restored =
                Takeover::<RegistryChange>::new(Candidate { above: Some(Epoch(above)), ..Candidate::default() });
            restored.read(0, &first.bytes).unwrap();
            assert_eq!(restored.begin(cluster("unused"), STAMP).unwrap().0.author.epoch, Epoch(expected), "{above}");
        }
    }

    #[test]
    fn a_lost_log_is_begun_again_where_there_is_none_with_epochs_above() {
        let adopts =
            || Candidate { adopts_above: Some(Epoch(7)), cluster: Some(cluster("own")), ..Candidate::default() };
        let (first, _) = Takeover::<RegistryChange>::new(adopts()).begin(cluster("unused"), STAMP).unwrap();
        assert_eq!(first.author.epoch, Epoch(8));
        let mut next = takeover(Some("own"));
        next.read(0, &first.bytes).unwrap();
        let (entry, _) = next.begin(cluster("unused"), STAMP).unwrap();
        assert_eq!(entry.author.epoch, Epoch(9));
        let (author, read) = next.finish().unwrap();
        assert_eq!(author.cluster, cluster("own"));
        assert!(matches!(read.changes[..], [RegistryChange { fact: Fact::ClusterAdopted { above: Epoch(7) }, .. }]));
        let mut late = Takeover::<RegistryChange>::new(adopts());
        late.read(0, &first.bytes).unwrap();
        assert_eq!(late.begin(cluster("unused"), STAMP), Err(UnusableLog::NotEmpty { found: cluster("own") }));
    }

    #[test]
    fn what_never_began_does_not_stand() {
        assert!(matches!(takeover(None).finish(), Err(UnusableLog::Damaged(Corruption::Order { .. }))));
    }
}
