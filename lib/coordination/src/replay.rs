//! Reading a log from its beginning, whatever keeps it.

use crate::{
    Corruption, Record,
    compaction::LogGrowth,
    entry::{Author, open, seal},
};
use proffer_proto::storage::v1::{LogEntry, SnapshotPiece, log_entry::Content};
use proto_types::{ClusterId, Epoch, registry::RegistryChange, release::Newer};

/// What the entries read so far amount to.
#[derive(Debug)]
pub struct Replay<R: Record = RegistryChange> {
    last: Option<Last>,
    changes: Vec<R>,
    growth: LogGrowth,
    /// A snapshot of which not all pieces were read yet.
    partial: Option<Partial>,
    /// A batch of which the last entry was not read yet.
    batch: Vec<R::Stored>,
    /// What is read since here counts for nothing until a snapshot replaces it.
    gap: Option<Gap>,
    leftovers: Leftovers,
}

/// What leaders have left behind who died during a compaction.
#[derive(Debug, Default)]
pub(crate) struct Leftovers {
    /// The first entry of the last whole snapshot. It replaces all before it.
    pub(crate) replaced_before: u64,
    /// The pieces of later, unfinished snapshots, each encoded without its contents. Removing them would leave a gap.
    pub(crate) emptied_pieces: Vec<(u64, Vec<u8>)>,
}

/// The entry read last.
#[derive(Debug)]
struct Last {
    index: u64,
    epoch: Epoch,
    author: Author,
}

/// Where the log does not go on from one entry to the next.
#[derive(Debug)]
struct Gap {
    entry: u64,
    why: &'static str,
}

#[derive(Debug)]
struct Partial {
    next: u32,
    count: u32,
    bytes: Vec<u8>,
}

#[derive(Debug)]
pub struct Read<R = RegistryChange> {
    /// Who wrote last; none: the log is empty.
    pub author: Option<Author>,
    pub next: u64,
    /// The changes that rebuild what was written, in order.
    pub changes: Vec<R>,
    pub(crate) growth: LogGrowth,
    pub(crate) leftovers: Leftovers,
}

impl<R: Record> Default for Replay<R> {
    fn default() -> Self {
        Self {
            last: None,
            changes: Vec::new(),
            growth: LogGrowth::default(),
            partial: None,
            batch: Vec::new(),
            gap: None,
            leftovers: Leftovers::default(),
        }
    }
}

impl<R: Record> Replay<R> {
    /// Reads the next entry. Numbers go up; where they leap, what is missing must be in a snapshot that follows.
    pub fn entry(&mut self, index: u64, bytes: &[u8]) -> Result<(), Corruption> {
        let mut entry = open(index, bytes)?;
        if let Some(Content::Snapshot(piece)) = &mut entry.content
            && !piece.bytes.is_empty()
        {
            let contents = std::mem::take(&mut piece.bytes);
            let whole = Content::Snapshot(SnapshotPiece { bytes: contents, ..*piece });
            self.leftovers.emptied_pieces.push((index, seal(&entry)));
            entry.content = Some(whole);
        }
        let writer = std::mem::take(&mut entry.version);
        // What a newer release added may look corrupt.
        self.take(index, entry, bytes.len()).map_err(|damage| Newer::of(&writer).map_or(damage, Corruption::Newer))
    }

    fn take(&mut self, index: u64, entry: LogEntry, length: usize) -> Result<(), Corruption> {
        let cluster = entry.header.map(|header| header.cluster_id).unwrap_or_default();
        self.follow(index, &cluster, Epoch(entry.epoch))?;
        match entry.content {
            Some(Content::Snapshot(piece)) => {
                self.batch.clear();
                return self.piece(index, piece);
            }
            // A leader that died in the middle of a batch left the rest unwritten; nobody was told of any of it.
            Some(Content::EpochBegun(_)) => self.batch.clear(),
            Some(content) => {
                let Some((changes, more)) = R::contained(content) else {
                    return Err(Corruption::Order { entry: index, why: "it belongs to another kind of log" });
                };
                self.growth.append(length);
                self.batch.extend(changes);
                if !more {
                    let batch = std::mem::take(&mut self.batch);
                    if self.gap.is_none() {
                        self.changes.extend(restore(index, batch)?);
                    }
                }
            }
            None => return Err(Corruption::Order { entry: index, why: "it has no content" }),
        }
        // A leader that died while it wrote a snapshot left some pieces; nothing was compacted for their sake.
        self.partial = None;
        Ok(())
    }

    /// Who wrote last, if what was read so far is a whole log; none: it is empty.
    ///
    /// # Errors
    /// Entries are missing.
    pub fn author(&self) -> Result<Option<&Author>, Corruption> {
        if let Some(Gap { entry, why }) = self.gap {
            return Err(Corruption::Order { entry, why });
        }
        Ok(self.last.as_ref().map(|last| &last.author))
    }

    /// What was read.
    pub fn finish(self) -> Result<Read<R>, Corruption> {
        let author = self.author()?.cloned();
        let next = self.next();
        Ok(Read { author, next, changes: self.changes, growth: self.growth, leftovers: self.leftovers })
    }

    fn next(&self) -> u64 {
        self.last.as_ref().map_or(0, |last| last.index + 1)
    }

    fn follow(&mut self, index: u64, cluster: &str, epoch: Epoch) -> Result<(), Corruption> {
        const MISSING: &str = "entries before it are missing and no snapshot replaces them";
        let Some(last) = &mut self.last else {
            self.gap = (index > 0).then_some(Gap { entry: index, why: MISSING });
            let cluster =
                ClusterId::new(cluster).map_err(|_| Corruption::Order { entry: index, why: "it has no cluster id" })?;
            self.last = Some(Last { index, epoch, author: Author { cluster, epoch } });
            return Ok(());
        };
        if cluster != last.author.cluster.as_str() {
            let expected = last.author.cluster.clone();
            return Err(Corruption::Mixed { entry: index, found: cluster.to_owned(), expected });
        }
        if index != last.index + 1 {
            self.gap.get_or_insert(Gap { entry: index, why: MISSING });
        } else if epoch < last.epoch {
            // A candidate that read the log before a compaction may have put its first entry where one was removed. It
            // never led, and the snapshot for whose sake that was removed comes after it.
            self.gap.get_or_insert(Gap { entry: index, why: "its epoch is lower than that of the entry before" });
        }
        last.index = index;
        last.epoch = epoch;
        last.author.epoch = last.author.epoch.max(epoch);
        Ok(())
    }

    fn piece(&mut self, index: u64, piece: SnapshotPiece) -> Result<(), Corruption> {
        let mut partial = match self.partial.take() {
            _ if piece.index == 0 => Partial { next: 0, count: piece.count, bytes: Vec::new() },
            Some(partial) if piece.index == partial.next && piece.count == partial.count => partial,
            // A leader that died while it removed an older snapshot left some pieces; the newer one comes after them.
            partial => {
                let why = match partial {
                    Some(_) => "a piece of the snapshot before it is missing",
                    None => "it is part of a snapshot whose beginning is missing",
                };
                self.gap.get_or_insert(Gap { entry: index, why });
                return Ok(());
            }
        };
        partial.bytes.extend_from_slice(&piece.bytes);
        partial.next += 1;
        if partial.next < partial.count {
            self.partial = Some(partial);
            return Ok(());
        }
        let stored = R::read_snapshot(&partial.bytes).map_err(|error| Corruption::Decode(index, error))?;
        self.changes = restore(index, stored)?;
        self.growth.compact(partial.bytes.len());
        let replaced_before = (index + 1).saturating_sub(partial.count.into());
        self.leftovers = Leftovers { replaced_before, emptied_pieces: Vec::new() };
        self.gap = None;
        Ok(())
    }
}

fn restore<R: Record>(index: u64, stored: Vec<R::Stored>) -> Result<Vec<R>, Corruption> {
    R::restore(stored).map_err(|invalid| Corruption::Invalid(index, invalid))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        FORMAT,
        entry::{CONTENT_BYTES_MAX, Stamp, batches, beginning, pieces, seal},
    };
    use proffer_proto::storage::v1::{self, Header};
    use proto_types::{AgentId, Principal, registry::Fact, time::Wall};

    fn author(epoch: u64) -> Author {
        Author { cluster: ClusterId::new("c").unwrap(), epoch: Epoch(epoch) }
    }

    fn gone(number: u64) -> RegistryChange {
        let agent = AgentId::new(format!("agent-{number}")).unwrap();
        RegistryChange {
            principal: Principal::anonymous(),
            fact: Fact::AgentMarkedGone { agent, since: Wall(number), timed_out: false },
        }
    }

    fn begun() -> Content {
        beginning("127.0.0.1:5050".to_owned())
    }

    fn changes(changes: &[RegistryChange]) -> Content {
        batches(changes, CONTENT_BYTES_MAX).pop().unwrap()
    }

    #[test]
    fn a_log_reads_the_same_after_its_unfinished_snapshots_are_emptied() {
        let all: Vec<_> = (0..20).map(gone).collect();
        let snapshot = || pieces(&all, 100).into_iter();
        let first = [begun(), changes(&all)].into_iter().chain(snapshot()).chain(snapshot().take(2));
        let mut log: Vec<_> = first.map(|content| by(&author(1), content)).chain([by(&author(2), begun())]).collect();
        let read = |log: &[Vec<u8>]| {
            let mut replay = Replay::<RegistryChange>::default();
            (0..).zip(log).for_each(|(index, bytes)| replay.entry(index, bytes).unwrap());
            replay.finish().unwrap()
        };
        let Leftovers { replaced_before, emptied_pieces } = read(&log).leftovers;
        assert_eq!((replaced_before, emptied_pieces.len()), (2, 2));
        for (index, bytes) in emptied_pieces {
            assert!(bytes.len() + 90 < log[index as usize].len());
            log[index as usize] = bytes;
        }
        assert_eq!((read(&log).changes, read(&log).leftovers.emptied_pieces.len()), (all, 0));
    }

    /// The bytes of an entry by an author.
    fn by(author: &Author, content: Content) -> Vec<u8> {
        author.seal(content, Stamp { nonce: 7, written_ms: 0 }).bytes
    }

    /// Reads entries with their numbers.
    fn read(entries: impl IntoIterator<Item = (u64, Vec<u8>)>) -> Result<Vec<RegistryChange>, Corruption> {
        let mut replay = Replay::<RegistryChange>::default();
        for (index, bytes) in entries {
            replay.entry(index, &bytes)?;
        }
        replay.finish().map(|read| read.changes)
    }

    /// Entries of one epoch from number 0 on.
    fn entries(contents: impl IntoIterator<Item = Content>) -> Vec<(u64, Vec<u8>)> {
        (0..).zip(contents.into_iter().map(|content| by(&author(1), content))).collect()
    }

    fn order(result: Result<Vec<RegistryChange>, Corruption>, number: u64, words: &str) {
        match result {
            Err(Corruption::Order { entry, why }) => assert!(entry == number && why.contains(words), "{entry}: {why}"),
            other => panic!("{other:?} instead of trouble at entry {number}: {words}"),
        }
    }

    #[test]
    fn an_empty_log_is_of_nobody() {
        let read = Replay::<RegistryChange>::default().finish().unwrap();
        assert!(read.author.is_none() && read.next == 0 && read.changes.is_empty());
    }

    #[test]
    fn changes_come_back_in_order() {
        let log = entries([begun(), changes(&[gone(1), gone(2)]), changes(&[gone(3)])]);
        assert_eq!(read(log).unwrap(), [gone(1), gone(2), gone(3)]);
    }

    #[test]
    fn a_snapshot_in_pieces_replaces_what_was_before() {
        let mut log = vec![begun(), changes(&[gone(1)])];
        log.extend(pieces(&[gone(2), gone(3)], 7));
        log.push(changes(&[gone(4)]));
        assert_eq!(read(entries(log)).unwrap(), [gone(2), gone(3), gone(4)]);
    }

    #[test]
    fn entries_before_a_snapshot_may_be_missing_and_no_others() {
        let mut log = entries([begun(), changes(&[gone(1)]), changes(&[gone(2)])]);
        log.extend(pieces(&[gone(2)], 7).into_iter().map(|piece| by(&author(1), piece)).zip(3..).map(|(a, b)| (b, a)));
        let whole = log.clone();
        log.remove(1);
        assert_eq!(read(log.clone()).unwrap(), [gone(2)]);
        log.remove(0);
        assert_eq!(read(log.clone()).unwrap(), [gone(2)], "even the first entry may be");
        log.pop();
        order(read(log), 2, "no snapshot replaces them");
        let without_a_piece = whole.iter().enumerate().filter(|(index, _)| *index != 4).map(|(_, entry)| entry.clone());
        order(read(without_a_piece), 5, "are missing");
    }

    #[test]
    fn an_unfinished_snapshot_counts_for_nothing() {
        let mut log = vec![begun(), changes(&[gone(1)])];
        log.extend(pieces(&[gone(9)], 7).into_iter().take(2));
        assert_eq!(read(entries(log.clone())).unwrap(), [gone(1)]);
        log.extend([begun(), changes(&[gone(2)])]);
        assert_eq!(read(entries(log.clone())).unwrap(), [gone(1), gone(2)]);
        log.extend(pieces(&[gone(3)], 7).into_iter().skip(1));
        order(read(entries(log)), 6, "beginning is missing");
    }

    #[test]
    fn pieces_that_are_left_of_an_older_snapshot_count_for_nothing() {
        let older = pieces(&[gone(1), gone(2)], 7);
        let newer = pieces(&[gone(3)], CONTENT_BYTES_MAX);
        assert!(older.len() > 3);
        let log: Vec<_> = entries([begun()].into_iter().chain(older).chain(newer).chain([changes(&[gone(4)])]));
        for removed in [vec![1], vec![1, 2], vec![2], vec![1, 3]] {
            let left = log.iter().filter(|(index, _)| !removed.contains(index)).cloned();
            assert_eq!(read(left).unwrap(), [gone(3), gone(4)], "without {removed:?}");
        }
    }

    #[test]
    fn a_flipped_bit_is_found() {
        let log = entries([begun(), changes(&[gone(1)])]);
        for position in 0..log[1].1.len() {
            let mut damaged = log.clone();
            damaged[1].1[position] ^= 1;
            assert_eq!(read(damaged), Err(Corruption::Checksum(1)), "byte {position}");
        }
        assert_eq!(read([(0, vec![1, 2, 3])]), Err(Corruption::Checksum(0)));
    }

    #[test]
    fn a_newer_format_is_refused_and_says_what_reads_it() {
        let entry = |format, minimum_reader| {
            let header = Header { cluster_id: "c".to_owned(), format, minimum_reader };
            seal(&LogEntry { header: Some(header), epoch: 1, content: Some(begun()), ..LogEntry::default() })
        };
        assert_eq!(read([(0, entry(FORMAT + 5, FORMAT))]), Ok(Vec::new()), "newer, but readable");
        let refused = Corruption::TooNew { entry: 0, format: FORMAT + 5, needed: FORMAT + 1, here: FORMAT };
        assert_eq!(read([(0, entry(FORMAT + 5, FORMAT + 1))]), Err(refused));
    }

    #[test]
    fn entries_of_every_release_open_unless_they_are_newer_and_unreadable() {
        let of = |version: &str, minimum_reader, content| {
            let header = Some(Header { cluster_id: "c".to_owned(), format: minimum_reader, minimum_reader });
            seal(&LogEntry { header, epoch: 1, version: version.to_owned(), content, ..LogEntry::default() })
        };
        let own = by(&author(1), begun());
        assert_eq!(open(0, &own).unwrap().version, proto_types::release::VERSION);
        for version in ["", "0.0.1", "0.1.0", "0.2.0", "99.7.0"] {
            assert_eq!(read([(0, own.clone()), (1, of(version, FORMAT, Some(begun())))]), Ok(Vec::new()), "{version}");
        }
        let refused = Err(Corruption::Newer(Newer::of("99.7.0").unwrap()));
        for last in [of("99.7.0", FORMAT + 1, Some(begun())), of("99.7.0", FORMAT, None)] {
            assert_eq!(read([(0, own.clone()), (1, last)]), refused);
        }
        order(read([(0, own), (1, of("0.1.0", FORMAT, None))]), 1, "no content");
    }

    #[test]
    fn entries_of_two_clusters_are_refused() {
        let other = Author { cluster: ClusterId::new("d").unwrap(), epoch: Epoch(1) };
        let expected = ClusterId::new("c").unwrap();
        let mixed = Corruption::Mixed { entry: 1, found: "d".to_owned(), expected };
        assert_eq!(read([(0, by(&author(1), begun())), (1, by(&other, begun()))]), Err(mixed));
    }

    #[test]
    fn epochs_only_rise() {
        let log = [(0, by(&author(2), begun())), (1, by(&author(1), changes(&[gone(1)])))];
        order(read(log), 1, "lower");
    }

    #[test]
    fn a_first_entry_where_one_was_compacted_away_counts_for_nothing_but_its_epoch() {
        let led = author(1);
        let never_led = author(2);
        let snapshot = by(&led, pieces(&[gone(1), gone(2)], CONTENT_BYTES_MAX).remove(0));
        for stray in [2, 4] {
            let mut log = vec![(0, by(&led, begun())), (stray, by(&never_led, begun())), (5, snapshot.clone())];
            log.push((6, by(&led, changes(&[gone(3)]))));
            let mut replay = Replay::<RegistryChange>::default();
            log.iter().for_each(|(index, bytes)| replay.entry(*index, bytes).unwrap());
            let read = replay.finish().unwrap();
            assert_eq!(read.changes, [gone(1), gone(2), gone(3)], "at {stray}");
            assert_eq!((read.author, read.next), (Some(never_led.clone()), 7), "the next epoch is above all that were");
        }
    }

    #[test]
    fn a_batch_counts_only_with_its_last_entry() {
        let part = |number, more| {
            let changes = vec![v1::RegistryChange::from(&gone(number))];
            Content::Changes(v1::RegistryChanges { changes, more })
        };
        let log = entries([begun(), part(1, true), begun(), part(2, true), part(3, false), part(4, true)]);
        assert_eq!(read(log), Ok(vec![gone(2), gone(3)]));
    }

    #[test]
    fn an_entry_without_content_is_damage() {
        let header = Header { cluster_id: "c".to_owned(), format: FORMAT, minimum_reader: FORMAT };
        let empty = seal(&LogEntry { header: Some(header), ..LogEntry::default() });
        order(read([(0, empty)]), 0, "no content");
        order(read([(0, seal(&LogEntry::default()))]), 0, "no cluster id");
    }

    #[test]
    fn what_is_written_stays_below_a_mebibyte_and_is_whole() {
        let all: Vec<_> = (0..60_000).map(gone).collect();
        let batches = batches(&all, CONTENT_BYTES_MAX);
        let pieces = pieces(&all, CONTENT_BYTES_MAX);
        assert!(batches.len() > 1 && pieces.len() > 1);
        for contents in [batches, pieces] {
            let log = entries(std::iter::once(begun()).chain(contents));
            assert!(log.iter().all(|(_, bytes)| bytes.len() < CONTENT_BYTES_MAX + 64 * 1024));
            assert_eq!(read(log).unwrap(), all);
        }
    }
}
