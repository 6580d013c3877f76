//! Reads the header of a journal without opening or changing the journal.

use super::{
    frame::{self, Frame},
    newest,
};
use proffer_proto::storage::v1::{JournalHeader, JournalRecord, journal_record::Record};
use prost::Message;
use std::{fs::File, io::Read, path::Path};

/// A header is far shorter than this.
const HEADER_BYTES_MAX: u64 = 64 << 10;

/// The version that wrote the journal in this directory. None if there is no journal or its header is unreadable:
/// opening the journal reports that.
pub(crate) fn writer(directory: &Path) -> Option<String> {
    read(directory).map(|header| header.version)
}

pub(super) fn read(directory: &Path) -> Option<JournalHeader> {
    let (_, path) = newest(directory).ok()??;
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(HEADER_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let Frame::Whole(body, _) = frame::read(&bytes) else { return None };
    let Record::Header(header) = JournalRecord::decode(body).ok()?.record? else { return None };
    Some(header)
}
