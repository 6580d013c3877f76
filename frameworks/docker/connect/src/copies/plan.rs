//! Decides what to send to a copy and what to delete there. What a container has changed stays as it is.

use super::{
    files::{Listing, LocalState, Versions},
    subfolders::FolderIds,
};
use docker_front_api::copies::FileState;
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

/// This machine's files at the last update of a copy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) files: Listing,
    /// Those that the copy had already, such as files that `docker cp` has fetched from it.
    #[serde(default)]
    pub(super) not_sent: BTreeSet<String>,
    /// Where the files are. None: version 0.4 wrote the record.
    #[serde(default)]
    pub(super) root: Option<PathBuf>,
    /// The files of an upload that may have been interrupted.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) unfinished: BTreeSet<String>,
    /// The files that were deleted here, and stay in the copy for good.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) kept: BTreeSet<String>,
    #[serde(default)]
    pub(super) versions: Versions,
    #[serde(default)]
    pub(super) folders: FolderIds,
    /// The containers that ran when a single file was last sent. They have the old file until they start again.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) with_old_file: BTreeSet<String>,
}

/// What the copy has at the paths that were asked about.
pub(super) type States = BTreeMap<String, FileState>;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// A directory comes before its files.
    pub(super) send: Vec<String>,
    /// They are deleted first, in reverse order.
    pub(super) delete: BTreeSet<String>,
    /// They differ here, and a container has changed them.
    pub(super) conflicts: Vec<String>,
    /// The deleted files that stay, because a container has changed one of them. The others may be the rest of its data.
    pub(super) kept: BTreeSet<String>,
    pub(super) not_sent: BTreeSet<String>,
}

impl Record {
    /// Without a record, what version 0.4 has sent looks like files that a container has unpacked.
    pub(super) fn assume_sent(&mut self, now: &Listing, states: &States) {
        for (name, copied) in states.iter().filter(|(_, copied)| !copied.is_directory && copied.nanoseconds == 0) {
            let modified_ns = i128::from(copied.seconds) * 1_000_000_000;
            let sent = now.get(name).map(|own| LocalState { size: copied.size, modified_ns, mode: own.mode });
            self.files.extend(sent.filter(|sent| !sent.is_directory()).map(|sent| (name.clone(), sent)));
        }
    }

    /// The files that were replaced here by others of the same size and time.
    pub(super) fn replaced(&self, now: &Listing, versions: &Versions) -> Vec<String> {
        let same = now.iter().filter(|(name, own)| !own.is_directory() && self.files.get(*name) == Some(own));
        same.map(|(name, _)| name).filter(|name| self.has_other_version(name, versions)).cloned().collect()
    }

    /// The directories whose mode or owner the user has changed. That counts even if a container has made the directory,
    /// because it is the usual remedy for "Permission denied".
    pub(super) fn with_new_access(
        &self,
        now: &Listing,
        versions: &Versions,
        is_opened_up: impl Fn(&str) -> bool,
    ) -> Vec<String> {
        let is_changed = |(name, own): &(&String, &LocalState)| match self.files.get(*name) {
            Some(earlier) => earlier.mode != own.mode || self.has_other_version(name, versions),
            None => self.root.is_some() && is_opened_up(name),
        };
        now.iter().filter(|(_, own)| own.is_directory()).filter(is_changed).map(|(name, _)| name.clone()).collect()
    }

    fn has_other_version(&self, name: &str, versions: &Versions) -> bool {
        self.versions.get(name).zip(versions.get(name)).is_some_and(|(known, own)| known != own)
    }

    fn sent(&self, name: &str) -> Option<&LocalState> {
        self.files.get(name).filter(|_| !self.not_sent.contains(name))
    }

    /// Version 0.4 sent whole seconds, and some file systems keep no more.
    fn is_untouched(&self, name: &str, copied: &FileState) -> bool {
        match self.sent(name) {
            Some(sent) if copied.is_directory => sent.is_directory(),
            Some(sent) if copied.nanoseconds == 0 => sent.is_like(copied),
            _ => copied.is_as_sent(name),
        }
    }
}

impl Plan {
    pub(super) fn new(before: &Record, now: &Listing, deleted: &[String], states: &States) -> Self {
        let is_unchanged = |name: &&String| now.get(*name).is_some_and(|own| before.files.get(*name) == Some(own));
        let not_sent = before.not_sent.iter().filter(is_unchanged).cloned().collect();
        let present = || deleted.iter().filter_map(|name| Some((name, states.get(name)?)));
        let keeps_deleted = present().any(|(name, copied)| !copied.is_directory && !before.is_untouched(name, copied));
        let delete = present().filter(|(name, copied)| !keeps_deleted && before.is_untouched(name, copied));
        let delete = delete.map(|(name, _)| name.clone()).collect();
        let kept = deleted.iter().filter(|_| keeps_deleted).chain(&before.kept);
        let kept = kept.filter(|name| states.contains_key(*name) && !now.contains_key(*name)).cloned().collect();
        let mut plan = Self { delete, not_sent, kept, ..Self::default() };
        for (name, own) in now {
            // Below a file that becomes a directory, the state is that of the file.
            let is_replaced = name.match_indices('/').any(|(end, _)| plan.delete.contains(&name[..end]));
            plan.add(before, name, own, states.get(name).filter(|_| !is_replaced));
        }
        plan
    }

    /// Adds the replaced files, unless a container has changed some, which it returns. They may be no edits, but the
    /// same files in a project that was moved, so they are no conflict.
    pub(super) fn add_replaced(&mut self, before: &Record, replaced: &[String], states: &States) -> Vec<String> {
        let present = replaced.iter().filter_map(|name| Some((name, states.get(name)?)));
        let (untouched, changed): (Vec<_>, Vec<_>) =
            present.partition(|(name, copied)| before.is_untouched(name, copied));
        if changed.is_empty() {
            self.add_sent(untouched.into_iter().map(|(name, _)| name.clone()));
        }
        changed.into_iter().map(|(name, _)| name.clone()).collect()
    }

    pub(super) fn add_sent(&mut self, names: impl IntoIterator<Item = String>) {
        self.send.extend(names);
        self.send.sort();
        self.send.dedup();
    }

    fn add(&mut self, before: &Record, name: &str, own: &LocalState, copied: Option<&FileState>) {
        let earlier = before.files.get(name);
        match copied {
            Some(copied) if before.unfinished.contains(name) && !copied.is_directory && copied.size < own.size => {
                self.send.push(name.to_owned());
            }
            // Another machine of the user has sent its version since.
            Some(copied)
                if earlier == Some(own) && copied.is_as_sent(name) && !own.is_like(copied) && !own.is_directory() =>
            {
                self.send.push(name.to_owned());
            }
            _ if earlier == Some(own) => {}
            None => self.send.push(name.to_owned()),
            Some(copied) if before.is_untouched(name, copied) => {
                if copied.is_directory != own.is_directory() {
                    self.delete.insert(name.to_owned());
                }
                self.send.push(name.to_owned());
            }
            // The user has replaced the container's version, so later edits are sent again.
            Some(copied) if own.was_copied_to(copied) => {}
            Some(copied) if own.is_copied_with(copied) || own.is_directory() && copied.is_directory => {
                self.not_sent.insert(name.to_owned());
            }
            Some(_) => self.conflicts.push(name.to_owned()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use docker_front_api::copies::sent_nanoseconds;

    const DIRECTORY: LocalState = LocalState { size: 0, modified_ns: 0, mode: 0o40755 };
    const COPIED_DIRECTORY: FileState = FileState { is_directory: true, size: 4096, seconds: 9, nanoseconds: 5 };

    /// Version N of a file has N bytes, and was written in second N.
    fn own(version: u8) -> LocalState {
        LocalState { size: version.into(), modified_ns: i128::from(version) * 1_000_000_000 + 77, mode: 0o100_644 }
    }

    fn written(version: u8, nanoseconds: i64) -> FileState {
        FileState { is_directory: false, size: version.into(), seconds: version.into(), nanoseconds }
    }

    fn sent(version: u8) -> FileState {
        written(version, sent_nanoseconds("f", version.into(), version.into()))
    }

    /// Updates a copy of one path, and returns what happens.
    fn update(record: &mut Record, now: Option<LocalState>, copied: Option<FileState>) -> String {
        let name = || "f".to_owned();
        let listing = now.map(|now| (name(), now));
        let states = copied.map(|copied| (name(), copied));
        let listing: Listing = listing.into_iter().collect();
        let deleted: Vec<String> = now.is_none().then(name).into_iter().collect();
        let plan = Plan::new(record, &listing, &deleted, &states.into_iter().collect());
        let steps = [("delete", plan.delete.len()), ("send", plan.send.len()), ("conflict", plan.conflicts.len())];
        *record = Record { files: listing, not_sent: plan.not_sent, ..Record::default() };
        steps.iter().filter(|step| step.1 > 0).map(|step| step.0).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_what_no_container_has_changed_is_replaced_or_deleted() {
        let [first, second] = [1, 2].map(|version| Some(own(version)));
        for (before, now, copied, expected) in [
            (None, first, None, "send"),
            (first, first, Some(sent(1)), ""),
            (first, second, Some(sent(1)), "send"),
            (first, None, Some(sent(1)), "delete"),
            // A container has written or deleted the file.
            (first, first, Some(written(3, 5)), ""),
            (first, first, None, ""),
            (first, second, Some(written(3, 5)), "conflict"),
            (first, second, Some(written(1, 5)), "conflict"),
            (first, second, Some(written(2, 5)), "conflict"),
            (first, None, Some(written(3, 5)), ""),
            (None, first, Some(written(3, 5)), "conflict"),
            (None, first, Some(written(3, 0)), "conflict"),
            (None, first, Some(COPIED_DIRECTORY), "conflict"),
            (None, Some(DIRECTORY), Some(written(3, 5)), "conflict"),
            (first, first, Some(written(2, sent_nanoseconds("moved here", 2, 2))), ""),
            // Another machine has sent it.
            (None, second, Some(sent(1)), "send"),
            (None, first, Some(sent(1)), "send"),
            (first, first, Some(sent(2)), "send"),
            (None, Some(DIRECTORY), Some(COPIED_DIRECTORY), ""),
            // Version 0.4 has sent it.
            (first, second, Some(written(1, 0)), "send"),
            (first, second, Some(written(3, 0)), "conflict"),
            (first, Some(DIRECTORY), Some(sent(1)), "delete send"),
            (Some(DIRECTORY), first, Some(COPIED_DIRECTORY), "delete send"),
        ] {
            let files = before.map(|before| ("f".to_owned(), before)).into_iter().collect();
            let mut record = Record { files, ..Record::default() };
            assert_eq!(update(&mut record, now, copied), expected, "{before:?} {now:?} {copied:?}");
        }
    }

    #[test]
    fn the_unchanged_files_of_a_database_stay_with_the_changed_ones() {
        let names = ["f", "written"].map(str::to_owned);
        let before = Record { files: names.clone().map(|name| (name, own(1))).into(), ..Record::default() };
        let states = names.clone().into_iter().zip([sent(1), written(3, 5)]).collect();
        assert_eq!(Plan::new(&before, &Listing::new(), &names[..1], &states).delete.len(), 1);
        let keeps_all = Plan { kept: names.clone().into(), ..Plan::default() };
        assert_eq!(Plan::new(&before, &Listing::new(), &names, &states), keeps_all);
        let later = Record { kept: names.into(), ..Record::default() };
        assert_eq!(Plan::new(&later, &Listing::new(), &[], &states), keeps_all, "each later start names them");
    }

    #[test]
    fn the_part_of_an_interrupted_upload_is_replaced() {
        for (copied, expected) in [(written(3, 5), "send"), (written(10, 5), "conflict")] {
            let mut record = Record { unfinished: ["f".to_owned()].into(), ..Record::default() };
            assert_eq!(update(&mut record, Some(own(9)), Some(copied)), expected);
        }
    }

    #[test]
    fn what_version_04_has_sent_from_another_machine_can_be_assumed() {
        let mut record = Record::default();
        record.assume_sent(&[("f".to_owned(), own(2))].into(), &[("f".to_owned(), written(1, 0))].into());
        assert_eq!(update(&mut record, Some(own(2)), Some(written(1, 0))), "send");
    }

    #[test]
    fn edits_are_sent_again_after_docker_cp_has_replaced_the_containers_version() {
        let mut record = Record::default();
        assert_eq!(update(&mut record, Some(own(1)), Some(written(1, 0))), "");
        assert_eq!(update(&mut record, Some(own(2)), Some(written(1, 0))), "send");
    }

    #[test]
    fn deleting_what_was_fetched_from_a_container_leaves_the_original() {
        let file = LocalState { modified_ns: 3_000_000_000, ..own(3) };
        for (fetched, copied) in [(file, written(3, 5)), (file, written(3, 0)), (DIRECTORY, COPIED_DIRECTORY)] {
            let mut record = Record::default();
            for now in [Some(fetched), Some(fetched), None] {
                assert_eq!(update(&mut record, now, Some(copied)), "", "{now:?} {copied:?}");
            }
        }
    }

    #[test]
    fn a_file_that_is_replaced_by_one_of_the_same_size_and_time_is_sent_or_named() {
        let name = || "f".to_owned();
        let record = Record { files: [(name(), own(1))].into(), versions: [(name(), 1)].into(), ..Record::default() };
        assert!(record.replaced(&record.files, &record.versions).is_empty());
        let replaced = record.replaced(&record.files, &[(name(), 2)].into());
        for (copied, counts) in [(sent(1), (1, 0)), (written(2, 5), (0, 1))] {
            let mut plan = Plan::default();
            let named = plan.add_replaced(&record, &replaced, &[(name(), copied)].into());
            assert_eq!((plan.send.len(), named.len()), counts);
        }
    }

    #[test]
    fn a_directory_is_sent_again_when_the_user_changes_who_may_write_there() {
        let listing = |mode| Listing::from([("f".to_owned(), LocalState { mode, ..DIRECTORY })]);
        let owner = |id| Versions::from([("f".to_owned(), id)]);
        let known = Record { files: listing(0o40755), versions: owner(1), ..Record::default() };
        let sent = |mode, id| known.with_new_access(&listing(mode), &owner(id), |_| true).len();
        assert_eq!([sent(0o40755, 1), sent(0o40775, 1), sent(0o40755, 472)], [0, 1, 1]);
        assert!(known.replaced(&known.files, &owner(472)).is_empty());
        let without = Record { root: Some("/shop".into()), ..Record::default() };
        let new = |record: &Record, is_open| record.with_new_access(&known.files, &owner(1), |_| is_open).len();
        assert_eq!([new(&without, true), new(&without, false), new(&Record::default(), true)], [1, 0, 0]);
    }
}
