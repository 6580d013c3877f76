//! Lists the persistent volumes in a work directory, and stores a description beside each.

use super::{
    make_traversable,
    volumes::{FILES, leads_to},
};
use crate::layout::Layout;
use proffer_proto::v1;
use prost::Message;
use proto_types::{VolumeId, VolumeInfo};
use std::{
    fs::{self, DirBuilder},
    io::{self, ErrorKind, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};
use tempfile::NamedTempFile;
use tracing::warn;

/// The file with a volume's encoded [`v1::VolumeInfo`].
const INFO: &str = "info";

/// The volumes that have data, by id.
pub fn list(layout: &Layout) -> io::Result<Vec<VolumeInfo>> {
    let places = entries(&layout.volumes())?.into_iter().filter(|(_, place)| place.join(FILES).is_symlink());
    let info = |(name, place): (String, PathBuf)| {
        let id = VolumeId::new(name).ok()?;
        Some(read(&place).filter(|info| info.id == id).unwrap_or_else(|| VolumeInfo::new(id)))
    };
    Ok(places.filter_map(info).collect())
}

/// Stores the description of an existing volume. A failure is only logged, because a database must start on a full disk.
pub fn describe(layout: &Layout, info: VolumeInfo) {
    let place = layout.volumes().join(info.id.as_str());
    if place.is_dir()
        && read(&place).as_ref() != Some(&info)
        && let Err(error) = write(&place, info)
    {
        warn!(path = %place.display(), %error, "cannot store the description of a volume");
    }
}

/// Refuses a volume that a task has used, and whose data is not there. A database must not start empty on it.
pub(super) fn check_data(layout: &Layout, id: &VolumeId) -> io::Result<()> {
    let place = layout.volumes().join(id.as_str());
    match leads_to(&place, &layout.volume_files()) {
        Ok(files) if place.join(INFO).exists() && !files.try_exists()? => Err(io::Error::other(format!(
            "the data of volume {id} is missing from {}. Mount its disk, or create that directory to start empty",
            files.display()
        ))),
        _ => Ok(()),
    }
}

fn read(place: &Path) -> Option<VolumeInfo> {
    v1::VolumeInfo::decode(fs::read(place.join(INFO)).ok()?.as_slice()).ok()?.try_into().ok()
}

fn write(place: &Path, info: VolumeInfo) -> io::Result<()> {
    let mut draft = NamedTempFile::new_in(place)?;
    draft.write_all(&v1::VolumeInfo::from(info).encode_to_vec())?;
    draft.as_file().sync_all()?;
    draft.persist(place.join(INFO))?;
    Ok(())
}

/// Brings back the volumes that an agent before 0.4 moved aside when it got a new id. They get new names, because the
/// old ones may have been reserved again.
pub fn recover_former(layout: &Layout) -> io::Result<()> {
    for (former, aside) in entries(&layout.former_volumes())? {
        for (name, place) in entries(&aside.join("volumes"))? {
            let Ok(files) = leads_to(&place, &aside.join("files")) else { continue };
            make_traversable(&layout.volume_files())?;
            DirBuilder::new().recursive(true).mode(0o700).create(layout.volumes())?;
            // The link moves last, so the next call finishes an interrupted move.
            if files.try_exists()? {
                fs::rename(files, leads_to(&place, &layout.volume_files())?)?;
            }
            fs::rename(place, layout.volumes().join(format!("{name}.former-{former:.8}")))?;
        }
    }
    Ok(())
}

/// The names and paths in a directory, in order. A missing directory is empty.
fn entries(directory: &Path) -> io::Result<Vec<(String, PathBuf)>> {
    let listed = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed?.collect::<io::Result<Vec<_>>>()?,
    };
    let mut all: Vec<_> =
        listed.iter().filter_map(|entry| Some((entry.file_name().into_string().ok()?, entry.path()))).collect();
    all.sort();
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    /// Makes a volume as earlier releases did. Its file `rows` has this text.
    fn make(place: &Path, all: &Path, rows: &str) {
        fs::create_dir_all(place).unwrap();
        fs::create_dir_all(all.join(rows)).unwrap();
        fs::write(all.join(rows).join("rows"), rows).unwrap();
        symlink(Path::new("/elsewhere").join(rows), place.join(FILES)).unwrap();
    }

    #[test]
    fn a_volume_is_listed_also_if_its_description_is_missing_or_damaged() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let bare = VolumeInfo::new("v".parse().unwrap());
        let described = VolumeInfo { app: Some("/db".to_owned()), ..bare.clone() };
        describe(&layout, described.clone());
        assert!(list(&layout).unwrap().is_empty());
        make(&layout.volumes().join("v"), &layout.volume_files(), "old");
        assert_eq!(list(&layout).unwrap(), std::slice::from_ref(&bare));
        describe(&layout, described.clone());
        assert_eq!(list(&layout).unwrap(), [described]);
        fs::write(layout.volumes().join("v").join(INFO), [0xff]).unwrap();
        assert_eq!(list(&layout).unwrap(), [bare]);
    }

    #[test]
    fn a_used_volume_without_its_data_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let id = VolumeId::new("v").unwrap();
        check_data(&layout, &id).unwrap();
        make(&layout.volumes().join("v"), &layout.volume_files(), "rows");
        describe(&layout, VolumeInfo::new(id.clone()));
        check_data(&layout, &id).unwrap();
        fs::remove_dir_all(layout.volume_files()).unwrap();
        assert!(check_data(&layout, &id).unwrap_err().to_string().contains("is missing"));
    }

    #[test]
    fn volumes_that_were_moved_aside_return_without_replacing_newer_ones() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let aside = layout.former_volumes().join("01234567-89ab");
        make(&aside.join("volumes/v"), &aside.join("files"), "old");
        make(&layout.volumes().join("v"), &layout.volume_files(), "new");
        let rows = |info: &VolumeInfo| {
            let files = leads_to(&layout.volumes().join(info.id.as_str()), &layout.volume_files()).unwrap();
            format!("{} {}", info.id, fs::read_to_string(files.join("rows")).unwrap())
        };
        for _ in 0..2 {
            recover_former(&layout).unwrap();
            assert_eq!(list(&layout).unwrap().iter().map(rows).collect::<Vec<_>>(), ["v new", "v.former-01234567 old"]);
        }
    }
}
