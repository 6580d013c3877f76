//! Writes the members of an archive below a directory, in any order.
//!
//! No path of an archive is ever given to the kernel. Each member is one name in a directory that is already open, and
//! links are not followed. So nothing is written outside, even if others change the directory meanwhile.

use super::{Attributes, Member, check_depth, names};
use nix::{
    errno::Errno,
    fcntl::{AT_FDCWD, AtFlags, OFlag, open, openat, renameat},
    libc::mode_t,
    sys::stat::{Mode, SFlag, fstatat, mkdirat},
    unistd::{UnlinkatFlags, linkat, symlinkat, unlinkat},
};
use proffer_os::owner::Owner;
use std::{
    collections::HashMap,
    ffi::{OsStr, OsString},
    fs::File,
    io::{self, BufWriter, Write},
    iter::successors,
    path::Path,
};

/// Bytes that are written to a file at once.
const WRITE_BYTES: usize = 64 << 10;

const NO_LINK: OFlag = OFlag::O_NOFOLLOW.union(OFlag::O_CLOEXEC);

/// Opens a directory only to reach the names in it, which needs no permission to read it.
#[cfg(target_os = "linux")]
const SEARCH: OFlag = OFlag::O_PATH;
#[cfg(not(target_os = "linux"))]
const SEARCH: OFlag = OFlag::O_SEARCH;

/// What happens to a directory or a pipe that is at a member's path already.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Existing {
    /// As with `cp`: the directory keeps its attributes, and the pipe is in the way.
    Keep,
    /// As with `tar`: the directory gets the member's mode and time, and the pipe is replaced.
    Replace,
}

pub struct Tree {
    root: File,
    existing: Existing,
    /// The owner of new directories that are no members.
    owner: Option<Owner>,
    /// The directories that were entered, each after its parent.
    directories: Vec<Directory>,
    /// Their numbers, by parent and name.
    numbers: HashMap<(Option<usize>, OsString), usize>,
    /// The directories down to the latest member.
    open: Vec<(usize, File)>,
    has_owners: bool,
}

struct Directory {
    /// None: the root.
    parent: Option<usize>,
    name: OsString,
    is_new: bool,
    /// They are set last, because the mode may forbid writing, and writing changes the time.
    attributes: Option<Attributes>,
}

impl Tree {
    /// `root` itself may be a link, because it is not named by the archive.
    pub fn open(root: &Path, existing: Existing, owner: Option<Owner>) -> io::Result<Self> {
        let root = open(root, SEARCH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC, Mode::empty())?.into();
        let (directories, numbers, open) = Default::default();
        Ok(Self { root, existing, owner, directories, numbers, open, has_owners: true })
    }

    /// Writes a member at this path, and the directories above it. A file gets its name when it is complete, and replaces
    /// an earlier file or link.
    pub fn add(&mut self, path: &[OsString], member: Member<'_>, attributes: Attributes) -> io::Result<()> {
        self.has_owners &= match member {
            Member::Directory => return self.add_directory(path, attributes),
            Member::File(content) => self.replace(path, |directory, draft| {
                let flags = OFlag::O_WRONLY | OFlag::O_CREAT | OFlag::O_EXCL | NO_LINK;
                let file = File::from(openat(directory, draft, flags, Mode::S_IRUSR | Mode::S_IWUSR)?);
                let mut writer = BufWriter::with_capacity(WRITE_BYTES, &file);
                io::copy(content, &mut writer)?;
                writer.flush()?;
                attributes.apply(&file)
            }),
            Member::Symlink(target) => self.replace(path, |directory, draft| {
                symlinkat(&target, directory, draft)?;
                attributes.apply_to_link(directory, draft)
            }),
            Member::HardLink(target) => self.add_hard_link(path, &names(&target)?),
            Member::Pipe => self.replace(path, |directory, draft| {
                create_pipe(directory, draft)?;
                attributes.apply(&openat(directory, draft, OFlag::O_NONBLOCK | NO_LINK, Mode::empty())?.into())
            }),
        }?;
        Ok(())
    }

    /// Moves a file of the same file system to this path.
    pub fn move_in(&mut self, file: &Path, path: &[OsString]) -> io::Result<()> {
        let (name, above) = split(path)?;
        Ok(renameat(AT_FDCWD, file, self.enter(above)?, name)?)
    }

    /// Gives the directories their attributes. Returns false if an owner could not be set without root.
    pub fn finish(mut self) -> io::Result<bool> {
        for number in (0..self.directories.len()).rev() {
            let Some(attributes) = self.directories[number].attributes else { continue };
            let path = self.path_of(number);
            let (name, above) = split(&path)?;
            let directory = open_directory(self.enter(above)?, name, OFlag::O_RDONLY)?;
            self.has_owners &= attributes.apply(&directory)?;
        }
        Ok(self.has_owners)
    }

    fn path_of(&self, number: usize) -> Vec<OsString> {
        let upwards = successors(Some(number), |number| self.directories[*number].parent);
        let mut path: Vec<_> = upwards.map(|number| self.directories[number].name.clone()).collect();
        path.reverse();
        path
    }

    fn add_directory(&mut self, path: &[OsString], attributes: Attributes) -> io::Result<()> {
        let Some((name, above)) = path.split_last() else { return Ok(()) };
        self.enter(above)?;
        // Its mode may be meant to keep others from the files inside.
        let number = self.descend(name, if attributes.mode.is_some() { 0o700 } else { 0o755 })?;
        let directory = &mut self.directories[number];
        if directory.is_new {
            directory.attributes = Some(attributes);
        } else if self.existing == Existing::Replace {
            directory.attributes = Some(Attributes { owner: None, ..attributes });
        }
        Ok(())
    }

    fn add_hard_link(&mut self, path: &[OsString], target: &[OsString]) -> io::Result<bool> {
        let (name, above) = split(target)?;
        let descend = |parent: File, name: &OsString| open_directory(&parent, name, SEARCH);
        let parent = above.iter().try_fold(self.root.try_clone()?, descend)?;
        let find = |directory: &File, name| {
            fstatat(directory, name, AtFlags::AT_SYMLINK_NOFOLLOW).map(|found| (found.st_dev, found.st_ino))
        };
        let (own_name, own_above) = split(path)?;
        // GNU tar writes such a link for a file that it was given twice, and `rename` would keep both names.
        if find(self.enter(own_above)?, own_name) == Ok(find(&parent, name)?) {
            return Ok(true);
        }
        self.replace(path, |directory, draft| {
            Ok(linkat(&parent, name, directory, draft, AtFlags::empty()).map(|()| true)?)
        })
    }

    /// Lets `create` make something under a temporary name, and then moves that to the path.
    fn replace(&mut self, path: &[OsString], create: impl FnOnce(&File, &str) -> io::Result<bool>) -> io::Result<bool> {
        let (name, above) = split(path)?;
        let replaces_pipe = self.existing == Existing::Replace;
        let is_replaced =
            |kind| kind == SFlag::S_IFREG || kind == SFlag::S_IFLNK || kind == SFlag::S_IFIFO && replaces_pipe;
        let directory = self.enter(above)?;
        let old = fstatat(directory, name, AtFlags::AT_SYMLINK_NOFOLLOW);
        let kind = old.map(|old| SFlag::from_bits_truncate(old.st_mode & SFlag::S_IFMT.bits()));
        if kind.is_ok_and(|kind| !is_replaced(kind)) {
            return Err(io::Error::other("a directory or special file of this name is in the way"));
        }
        let draft = format!(".proffer-{}.part", uuid::Uuid::new_v4().simple());
        let created = create(directory, &draft).and_then(|has_owner| {
            renameat(directory, draft.as_str(), directory, name)?;
            Ok(has_owner)
        });
        created.inspect_err(|_| {
            let _ = unlinkat(directory, draft.as_str(), UnlinkatFlags::NoRemoveDir);
        })
    }

    /// Opens a directory, and creates it if necessary.
    fn enter(&mut self, path: &[OsString]) -> io::Result<&File> {
        let is_open = |((number, _), name): &(&(usize, File), &OsString)| self.directories[*number].name == **name;
        let common = self.open.iter().zip(path).take_while(is_open).count();
        self.open.truncate(common);
        for name in &path[common..] {
            self.descend(name, 0o755)?;
        }
        Ok(self.current())
    }

    /// The same for a directory inside the current one. Returns its number.
    fn descend(&mut self, name: &OsStr, mode: mode_t) -> io::Result<usize> {
        check_depth(self.open.len() + 1)?;
        let is_new = match mkdirat(self.current(), name, Mode::from_bits_truncate(mode)) {
            Err(Errno::EEXIST) => false,
            created => created.map(|()| true)?,
        };
        let directory = open_directory(self.current(), name, SEARCH)?;
        let parent = self.open.last().map(|(number, _)| *number);
        let number = *self.numbers.entry((parent, name.to_owned())).or_insert_with(|| {
            let attributes =
                self.owner.filter(|_| is_new).map(|owner| Attributes { owner: Some(owner), ..Attributes::default() });
            self.directories.push(Directory { parent, name: name.to_owned(), is_new, attributes });
            self.directories.len() - 1
        });
        self.open.push((number, directory));
        Ok(number)
    }

    fn current(&self) -> &File {
        self.open.last().map_or(&self.root, |(_, directory)| directory)
    }
}

fn split(path: &[OsString]) -> io::Result<(&OsStr, &[OsString])> {
    let (name, above) = path.split_last().ok_or_else(|| io::Error::other("it has no name"))?;
    Ok((name, above))
}

#[cfg(target_os = "linux")]
fn create_pipe(directory: &File, name: &str) -> io::Result<()> {
    Ok(nix::unistd::mkfifoat(directory, name, Mode::S_IRUSR)?)
}

/// macOS has `mkfifoat` only since version 13. Its clients need no pipes, because copies leave them out.
#[cfg(not(target_os = "linux"))]
fn create_pipe(_directory: &File, _name: &str) -> io::Result<()> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "named pipes can only be unpacked on Linux"))
}

fn open_directory(parent: &File, name: &OsStr, access: OFlag) -> io::Result<File> {
    match openat(parent, name, access | OFlag::O_DIRECTORY | NO_LINK, Mode::empty()) {
        Err(Errno::ENOTDIR | Errno::ELOOP) => Err(io::Error::other("its path leads through a link or a file")),
        opened => Ok(opened?.into()),
    }
}
