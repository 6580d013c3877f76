//! The blocking part of a transfer.

use super::pipes::{Reader, Writer};
use crate::resources::disk;
use agent_executor::{
    exec::CHUNK_BYTES,
    layout::Layout,
    sandbox::replacement::{Replacement, current_files},
    volume_archive,
};
use proffer_proto::v1::{VolumeImportOptions, exec_output::Output};
use proto_types::{VolumeId, wording::bytes};
use std::{
    fs,
    io::{self, BufWriter},
    path::Path,
};

/// A locked volume.
pub(super) struct Volume {
    pub(super) layout: Layout,
    pub(super) id: VolumeId,
    /// In bytes. None: it has no reservation.
    pub(super) size: Option<u64>,
}

impl Volume {
    pub(super) fn export(&self, to: &Writer) -> io::Result<()> {
        let files = current_files(&self.layout, &self.id)?;
        match &files {
            Some(files) => to.send(Output::ExpectedBytes(volume_archive::archive_bytes(files)?))?,
            None if self.size.is_some() => to.warn("the archive is empty, because the volume has no files".to_owned()),
            None => return Err(io::Error::other("the agent has no such volume")),
        }
        let mut archive = BufWriter::with_capacity(CHUNK_BYTES, to);
        volume_archive::pack(files.as_deref(), &mut archive, &mut |warning| to.warn(warning))
    }

    pub(super) fn import(&self, options: VolumeImportOptions, from: Reader<'_>, to: &Writer) -> io::Result<()> {
        self.check_room(options.content_bytes, options.content_bytes)?;
        let has_files = current_files(&self.layout, &self.id)?.as_deref().map_or(Ok(false), has_entries)?;
        if has_files && !options.replace {
            return Err(io::Error::other("the volume is not empty; add --replace to delete all its present files"));
        }
        let replacement = Replacement::begin(&self.layout, &self.id)?;
        let mut total = 0_u64;
        let mut admit = |size| {
            total = total.saturating_add(size);
            self.check_room(total, size)
        };
        volume_archive::unpack(from, replacement.files(), &mut admit, &mut |warning| to.warn(warning))?;
        // A tar that fails to find its input still writes a valid archive.
        if has_files && !has_entries(replacement.files())? {
            return Err(io::Error::other("the archive has no files, so the volume keeps its present ones"));
        }
        replacement.commit(|| to.check_connected())?;
        tracing::info!(volume = %self.id, bytes = total, "imported the files of a volume");
        Ok(())
    }

    /// Checks that `total` bytes fit into the volume, and that the disk has room for those that are not written yet.
    fn check_room(&self, total: u64, unwritten: u64) -> io::Result<()> {
        let why = match (self.size, disk::spare_bytes(self.layout.root())) {
            (None, _) => "the volume has no reservation; import into a new one from `proffer volume create`".to_owned(),
            (Some(size), _) if total > size => format!(
                "the archive does not fit: its files need at least {} MiB, and the volume has {}; use a larger volume",
                total.div_ceil(1 << 20),
                bytes(size)
            ),
            (_, Some(spare)) if unwritten >= spare => format!(
                "the archive does not fit: it needs another {}, and the agent's disk has {} to spare; free some space",
                bytes(unwritten),
                bytes(spare)
            ),
            _ => return Ok(()),
        };
        Err(io::Error::other(why))
    }
}

fn has_entries(directory: &Path) -> io::Result<bool> {
    Ok(fs::read_dir(directory)?.next().is_some())
}
