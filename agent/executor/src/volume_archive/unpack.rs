//! Unpacks an untrusted archive into a directory that nobody else uses.
//!
//! Each member is one name in a directory that is already open, and links are not followed, so nothing can be written
//! outside. Members may come in any order.

use super::{
    attributes::Attributes,
    inside, left_out,
    read::{Member, for_each_member},
};
use crate::{
    exec::{CHUNK_BYTES, archive::names},
    host::safe_path,
};
use nix::{sys::stat::Mode, unistd::mkfifo};
use std::{
    ffi::OsString,
    fs::{self, DirBuilder, File, Permissions},
    io::{self, BufWriter, ErrorKind, Read, Write},
    os::unix::fs::{DirBuilderExt, PermissionsExt, symlink},
    path::{Path, PathBuf},
};
use tar::EntryType;

/// On a program, setuid and setgid would give the archive's author the rights of any user of the machine.
const SET_ID: u32 = 0o6000;

/// Unpacks an archive into the empty directory `root`. `admit` gets each member's size before it is written.
///
/// # Errors
/// The archive is incomplete or invalid, `admit` fails, or something cannot be written. The caller removes `root`.
pub fn unpack(
    from: impl Read,
    root: &Path,
    admit: &mut dyn FnMut(u64) -> io::Result<()>,
    warn: &mut dyn FnMut(String),
) -> io::Result<()> {
    let mut tree = Tree { root: Directory::open(root.to_owned())?, below: Vec::new(), has_owners: true };
    for_each_member(from, |names, member| {
        admit(member.size())?;
        tree.add(names, member, warn)
    })?;
    tree.enter(&[])?;
    if !tree.root.attributes.apply(root)? || !tree.has_owners {
        warn("the files now belong to the agent's user, because the agent does not run as root".to_owned());
    }
    Ok(())
}

struct Tree {
    root: Directory,
    /// The directories down to the latest member.
    below: Vec<(OsString, Directory)>,
    /// Whether all files so far have their owners from the archive.
    has_owners: bool,
}

struct Directory {
    descriptor: File,
    path: PathBuf,
    /// They are set after the contents, because the mode may forbid writing, and writing changes the time.
    attributes: Attributes,
}

impl Directory {
    fn open(path: PathBuf) -> io::Result<Self> {
        let descriptor = safe_path::root(&path).map_err(|error| match error.kind() {
            ErrorKind::NotADirectory => io::Error::other("its path leads through a file or a link"),
            _ => error,
        })?;
        let attributes = Attributes::of_file(&descriptor.metadata()?);
        fs::set_permissions(&path, Permissions::from_mode(0o700))?;
        Ok(Self { descriptor, path, attributes })
    }
}

impl Tree {
    fn add(&mut self, names: &[OsString], member: &mut Member<'_, '_>, warn: &mut dyn FnMut(String)) -> io::Result<()> {
        let (kind, mut attributes) = (member.header().entry_type(), Attributes::of_member(member)?);
        // The oldest format marks directories only by the slash.
        if kind.is_dir() || member.size() == 0 && kind.is_file() && member.path_bytes().ends_with(b"/") {
            self.enter(names)?.attributes = attributes;
            return Ok(());
        }
        let (name, above) = names.split_last().ok_or_else(|| io::Error::other("it has no name"))?;
        let path = inside(&self.enter(above)?.descriptor, name);
        let target = member.link_name()?.unwrap_or_default().into_owned();
        if kind.is_hard_link() {
            return self.hard_link(&target, names, &path);
        }
        remove_earlier(&path)?;
        match kind {
            EntryType::Symlink => symlink(target, &path)?,
            EntryType::Fifo => mkfifo(&path, Mode::S_IRUSR)?,
            EntryType::Char | EntryType::Block => {
                warn(left_out(&member.path()?));
                return Ok(());
            }
            _ => {
                let mut file = BufWriter::with_capacity(CHUNK_BYTES, File::create_new(&path)?);
                io::copy(member, &mut file)?;
                file.flush()?;
            }
        }
        if attributes.mode & SET_ID != 0 {
            attributes.mode &= !SET_ID;
            warn(format!("{} has lost its setuid or setgid bit", member.path()?.display()));
        }
        self.has_owners &= attributes.apply(&path)?;
        Ok(())
    }

    fn hard_link(&self, target: &Path, own: &[OsString], path: &Path) -> io::Result<()> {
        let target = names(target)?;
        // GNU tar writes this for a file that it was given twice.
        if target == own {
            return fs::symlink_metadata(path).map(drop);
        }
        let (name, above) = target.split_last().ok_or_else(|| io::Error::other("it is a link without a target"))?;
        let root = self.root.descriptor.try_clone()?;
        let parent = above.iter().try_fold(root, |parent, name| safe_path::root(&inside(&parent, name)))?;
        remove_earlier(path)?;
        fs::hard_link(inside(&parent, name), path)
    }

    /// Goes to a directory, and creates it if necessary. Directories that are left get their attributes.
    fn enter(&mut self, names: &[OsString]) -> io::Result<&mut Directory> {
        let common = self.below.iter().zip(names).take_while(|((open, _), name)| open == *name).count();
        for (_, left) in self.below.drain(common..).rev() {
            self.has_owners &= left.attributes.apply(&left.path)?;
        }
        for name in &names[common..] {
            let path = inside(&self.current().descriptor, name);
            match DirBuilder::new().mode(0o755).create(&path) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => created?,
            }
            self.below.push((name.clone(), Directory::open(path)?));
        }
        Ok(self.current())
    }

    fn current(&mut self) -> &mut Directory {
        self.below.last_mut().map_or(&mut self.root, |(_, directory)| directory)
    }
}

/// The last member of a name wins, as after `tar --append`.
fn remove_earlier(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}
