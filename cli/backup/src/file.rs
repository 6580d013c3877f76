//! The backup file: a line with the format, records with their lengths, and the SHA-256 of all that.

use anyhow::{Context, Result, bail, ensure};
use proffer_proto::storage::v1::{BackupRecord, backup_record::Content};
use prost::Message;
use sha2::{Digest, Sha256};
use std::io::{self, BufRead, ErrorKind, Read, Write};

/// The first line is this, the format and a line break.
const MAGIC: &str = "proffer backup ";

/// The highest format. It adds the accounting to format 1.
const FORMAT: u32 = 2;

/// The longest first line, in bytes.
const LINE_MAX: u64 = 32;

/// Writes a backup.
pub(super) struct Writer<W> {
    output: W,
    checksum: Sha256,
}

impl<W: Write> Writer<W> {
    /// Uses the lowest possible format, so that 0.3 can restore a backup of its own servers after a rollback.
    pub(super) fn new(output: W, has_accounting: bool) -> io::Result<Self> {
        let format = if has_accounting { FORMAT } else { 1 };
        let mut writer = Self { output, checksum: Sha256::new() };
        writer.write(format!("{MAGIC}{format}\n").as_bytes())?;
        Ok(writer)
    }

    pub(super) fn add(&mut self, content: Content) -> io::Result<()> {
        let bytes = BackupRecord { content: Some(content) }.encode_to_vec();
        self.write(&(bytes.len() as u64).to_le_bytes())?;
        self.write(&bytes)
    }

    /// Writes the length 0, which ends the records, and the checksum.
    pub(super) fn finish(mut self) -> io::Result<W> {
        self.write(&0_u64.to_le_bytes())?;
        self.output.write_all(&self.checksum.finalize())?;
        Ok(self.output)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.checksum.update(bytes);
        self.output.write_all(bytes)
    }
}

/// Reads a backup. Its records can only be trusted after the last one was read.
pub(super) struct Reader<R> {
    input: R,
    checksum: Sha256,
}

impl<R: BufRead> Reader<R> {
    pub(super) fn new(mut input: R) -> Result<Self> {
        let mut line = Vec::new();
        input.by_ref().take(LINE_MAX).read_until(b'\n', &mut line)?;
        let format = str::from_utf8(&line).ok().and_then(|line| line.strip_prefix(MAGIC)?.strip_suffix('\n'));
        let format: u32 = format
            .and_then(|format| format.parse().ok())
            .context("it is not a file of `proffer backup create`, or its beginning is damaged")?;
        ensure!(
            format <= FORMAT,
            "it has format {format}, but this version reads only up to {FORMAT}; use the newer Proffer that wrote it"
        );
        Ok(Self { input, checksum: Sha256::new_with_prefix(line) })
    }

    /// The next record. None: the file has ended, and its checksum is right.
    pub(super) fn next(&mut self) -> Result<Option<Content>> {
        let mut length = [0; 8];
        self.read_exact(&mut length)?;
        self.checksum.update(length);
        let length = u64::from_le_bytes(length);
        if length == 0 {
            let mut stored = [0; 32];
            self.read_exact(&mut stored)?;
            let is_intact = stored[..] == self.checksum.clone().finalize()[..] && self.input.fill_buf()?.is_empty();
            ensure!(is_intact, "it is damaged: its checksum is wrong");
            return Ok(None);
        }
        // A damaged length must not reserve memory.
        let mut bytes = Vec::new();
        if self.input.by_ref().take(length).read_to_end(&mut bytes)? as u64 != length {
            bail!(CUT_OFF);
        }
        self.checksum.update(&bytes);
        let content = BackupRecord::decode(&*bytes).ok().and_then(|record| record.content);
        content.map(Some).context("it is damaged: a record cannot be read")
    }

    fn read_exact(&mut self, bytes: &mut [u8]) -> Result<()> {
        match self.input.read_exact(bytes) {
            Err(error) if error.kind() == ErrorKind::UnexpectedEof => bail!(CUT_OFF),
            read => Ok(read?),
        }
    }
}

const CUT_OFF: &str = "it is cut off or damaged";

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::{storage::v1::FrameworkBackup, v1::BackupChunk};

    fn records() -> Vec<Content> {
        let framework = FrameworkBackup { role: "batch".to_owned(), objects: vec![7; 40], ..Default::default() };
        vec![Content::Framework(framework), Content::Master(BackupChunk::default())]
    }

    fn written() -> Vec<u8> {
        let mut writer = Writer::new(Vec::new(), false).unwrap();
        records().into_iter().for_each(|record| writer.add(record).unwrap());
        writer.finish().unwrap()
    }

    fn read(bytes: &[u8]) -> Result<Vec<Content>> {
        let mut reader = Reader::new(bytes)?;
        std::iter::from_fn(|| reader.next().transpose()).collect()
    }

    #[test]
    fn records_come_back() {
        assert_eq!(read(&written()).unwrap(), records());
    }

    #[test]
    fn every_cut_and_every_changed_byte_is_refused() {
        let whole = written();
        for position in 0..whole.len() {
            assert!(read(&whole[..position]).is_err(), "cut at {position}");
            for value in (0..=u8::MAX).filter(|value| *value != whole[position]) {
                let mut changed = whole.clone();
                changed[position] = value;
                assert!(read(&changed).is_err(), "{value} at {position}");
            }
        }
        assert!(read(&[&whole[..], b"\n"].concat()).is_err());
    }

    #[test]
    fn a_backup_without_accounting_has_the_format_of_0_3() {
        assert!(written().starts_with(b"proffer backup 1\n"));
    }

    #[test]
    fn a_newer_format_is_named() {
        let error = read(b"proffer backup 3\nanything").unwrap_err().to_string();
        assert!(error.contains("format 3") && error.contains("newer Proffer"), "{error}");
    }
}
