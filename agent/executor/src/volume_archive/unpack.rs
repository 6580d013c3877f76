//! Unpacks a whole volume, with the owners from its archive.

use super::left_out;
use crate::host::users::Owner;
use proffer_archive::{
    unpack::{Attributes, Entry, Existing, Member, Tree},
    volume::for_each_member,
};
use std::{
    fs::File,
    io::{self, Read},
    path::Path,
};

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
    let mut tree = Tree::open(root, Existing::Replace, None)?;
    let mut of_root = Attributes::default();
    for_each_member(from, |names, entry| {
        admit(entry.size())?;
        let path = entry.path()?.into_owned();
        let mut attributes = Attributes { owner: Some(owner(entry)?), ..Attributes::of(entry, 0o7777)? };
        match Member::of(entry)? {
            None => warn(left_out(&path)),
            Some(Member::Directory) if names.is_empty() => of_root = attributes,
            Some(member @ (Member::Directory | Member::HardLink(_))) => tree.add(names, member, attributes)?,
            Some(member) => {
                if let Some(mode) = attributes.mode.as_mut().filter(|mode| **mode & SET_ID != 0) {
                    *mode &= !SET_ID;
                    warn(format!("{} has lost its setuid or setgid bit", path.display()));
                }
                tree.add(names, member, attributes)?;
            }
        }
        Ok(())
    })?;
    let has_owners = tree.finish()?;
    if !of_root.apply(&File::open(root)?)? || !has_owners {
        warn("the files now belong to the agent's user, because the agent does not run as root".to_owned());
    }
    Ok(())
}

fn owner(entry: &Entry<'_, '_>) -> io::Result<Owner> {
    let id = |id: u64| u32::try_from(id).map_err(|_| io::Error::other(format!("{id} is not a user or group id")));
    Ok(Owner { uid: id(entry.header().uid()?)?, gid: id(entry.header().gid()?)? })
}
