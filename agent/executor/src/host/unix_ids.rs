//! The Unix ids that the master gives to owners. They have no accounts on this machine.

use super::users::{self, Account, Error};
use crate::layout::Layout;
use access::NOBODY;
use nix::unistd::{Gid, Group, Uid, User};
use proto_types::unix_id::UnixId;
use std::{fs, io::ErrorKind, os::unix::fs::symlink, path::Path};

/// Distributions give the ids below this one to system accounts.
const FIRST_PERSONAL_ID: u32 = 1000;

/// The account for an id.
///
/// # Errors
/// This machine has given the number to somebody else, who could then read the owner's files, and they theirs.
pub(super) fn account(id: &UnixId) -> Result<Account, Error> {
    let user = Uid::from_raw(id.number());
    let group = Gid::from_raw(id.number());
    if let Some(other) = other_use(id.number()) {
        return Err(Error::Clash { id: id.clone(), other });
    }
    let variables = [("USER", id.name()), ("LOGNAME", id.name()), ("SHELL", "/bin/sh")];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
    Ok(Account { user, group, groups: vec![group], variables, home: None })
}

fn other_use(number: u32) -> Option<String> {
    // Many machines list a directory service that they never run, so an error counts as no entry.
    let user = || Some(format!("belongs to the user {}", User::from_uid(Uid::from_raw(number)).ok()??.name));
    let group = || Some(format!("belongs to the group {}", Group::from_gid(Gid::from_raw(number)).ok()??.name));
    let delegated = |path| {
        let text = fs::read_to_string(path).ok()?;
        Some(format!("belongs to {} in {path}", range_with(number, &text, |line| line.split(':').collect())?))
    };
    let unmapped = || {
        let text = fs::read_to_string("/proc/self/uid_map").ok()?;
        let found = range_with(number, &text, |line| match line.split_whitespace().collect::<Vec<_>>()[..] {
            [inside, outside, count] => vec![outside, inside, count],
            _ => Vec::new(),
        });
        found.is_none().then(|| "does not exist in the user namespace".to_owned())
    };
    user().or_else(group).or_else(|| delegated("/etc/subuid")).or_else(|| delegated("/etc/subgid")).or_else(unmapped)
}

/// The name in the first line whose range has the number. `fields` gives a line's name, first number and count.
fn range_with(number: u32, text: &str, fields: fn(&str) -> Vec<&str>) -> Option<&str> {
    text.lines().find_map(|line| {
        let [name, first, count] = fields(line)[..] else { return None };
        let [first, count] = [first, count].map(|text| text.trim().parse::<u64>().ok());
        (u64::from(number).checked_sub(first?)? < count?).then_some(name)
    })
}

/// The line that names an id in `/etc/passwd`, and the one in `/etc/group`.
pub(crate) fn entries(id: &UnixId, home: &str) -> [(&'static str, String); 2] {
    let name = id.name();
    let number = id.number();
    [("passwd", format!("{name}:x:{number}:{number}::{home}:/bin/sh\n")), ("group", format!("{name}:x:{number}:\n"))]
}

/// The text of such a file with one more line.
pub(crate) fn with_entry(mut text: Vec<u8>, line: &str) -> Vec<u8> {
    text.extend(text.last().is_some_and(|last| *last != b'\n').then_some(b'\n'));
    text.extend(line.as_bytes());
    text
}

/// Checks that this agent can keep the tasks of `user` apart from those of other owners. `owner` is that of the task.
///
/// # Errors
/// It is not root, so all tasks run as itself, and it has already run those of somebody else.
pub fn admit(layout: &Layout, user: &str, owner: Option<&str>) -> Result<(), Error> {
    if users::own() == 0 { Ok(()) } else { admit_without_root(layout, user, owner) }
}

fn admit_without_root(layout: &Layout, user: &str, owner: Option<&str>) -> Result<(), Error> {
    if !layout.is_secured() || layout.shared_user().exists() {
        return Ok(());
    }
    let id = UnixId::parse(user);
    let is_account = id.is_none() && user != NOBODY;
    // The task of any other account fails anyway, and must not claim the agent.
    if is_account && users::find_other(user).map_or(true, |other| other.is_some()) {
        return Ok(());
    }
    // One person's tasks may both have their id and name the agent's account. So the note has the id's name too.
    let person = owner.filter(|_| is_account).map(|owner| UnixId::new(&format!("user-{owner}"), 0));
    let person = person.as_ref().map(UnixId::name);
    let note = layout.sole_owner();
    let noted = first_note(&note, &person.map_or_else(|| user.to_owned(), |person| format!("{user} {person}")))?;
    let (first, first_person) = noted.split_once(' ').map_or((&*noted, None), |(first, person)| (first, Some(person)));
    let first_id = UnixId::parse(first);
    // Before the switch to ids, a system account also stands in for `nobody`. A person's account must not.
    let is_same = first == user || first_id.is_none() && id.is_none() && users::own() < FIRST_PERSONAL_ID;
    let has_name = |id: &Option<UnixId>, name: Option<&str>| id.as_ref().is_some_and(|id| Some(id.name()) == name);
    if is_same && first_person.is_some() && first_person != person {
        replace_note(&note, first)
    } else if is_same || has_name(&first_id, person) {
        Ok(())
    } else if has_name(&id, first_person) {
        replace_note(&note, user)
    } else if first == NOBODY {
        fs::remove_file(&note).map_err(Error::SoleOwner)?;
        admit_without_root(layout, user, owner)
    } else {
        let name = |id: Option<UnixId>, user: &str| id.map_or_else(|| user.to_owned(), |id| id.name().to_owned());
        Err(Error::OtherOwner { first: name(first_id, first), refused: name(id, user) })
    }
}

/// The text of the note, which becomes `text` if there is none yet.
fn first_note(note: &Path, text: &str) -> Result<String, Error> {
    let first = match symlink(text, note) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => fs::read_link(note),
        made => made.map(|()| text.into()),
    };
    Ok(first.map_err(Error::SoleOwner)?.to_string_lossy().into_owned())
}

fn replace_note(note: &Path, text: &str) -> Result<(), Error> {
    let draft = note.with_extension(nix::unistd::gettid().to_string());
    let _ = fs::remove_file(&draft);
    symlink(text, &draft).and_then(|()| fs::rename(&draft, note)).map_err(Error::SoleOwner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_of_this_machine_is_refused_by_name() {
        let error = account(&UnixId::new("user-ann", 65_534)).unwrap_err().to_string();
        assert!(error.contains("65534") && error.contains("user-ann") && error.contains("the user nobody"), "{error}");
    }

    #[test]
    fn delegated_ranges_include_their_first_and_last_number() {
        let text = "# note\nann:100000:65536\r\n\nbob:165536:65536\n";
        let owners = [99_999, 100_000, 165_535, 165_536, 231_072];
        let owners = owners.map(|number| range_with(number, text, |line| line.split(':').collect()));
        assert_eq!(owners, [None, Some("ann"), Some("ann"), Some("bob"), None]);
    }

    #[test]
    fn an_agent_without_root_serves_one_owner_unless_it_is_marked() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        fs::write(layout.secured(), "").unwrap();
        for user in ["mistyped", "nobody", "user-ann=70000", "user-ann=70000"] {
            admit_without_root(&layout, user, None).unwrap();
        }
        for other in ["user-bob=70001", "nobody"] {
            let error = admit_without_root(&layout, other, None).unwrap_err().to_string();
            assert!(error.contains("user-ann") && error.contains("--shared-user"), "{error}");
        }
        fs::write(layout.shared_user(), "").unwrap();
        admit_without_root(&layout, "user-bob=70001", None).unwrap();
    }

    #[test]
    fn its_owner_may_also_name_the_agents_account() {
        let own = users::own().to_string();
        let of_ann = (&*own, Some("ann"));
        let of_bob = (&*own, Some("bob"));
        let with_id = ("user-ann=70000", Some("ann"));
        for tasks in [[with_id, of_ann, of_bob], [of_ann, with_id, of_bob], [of_ann, of_bob, with_id]] {
            let directory = tempfile::tempdir().unwrap();
            let layout = Layout::new(directory.path());
            fs::write(layout.secured(), "").unwrap();
            assert_eq!(
                tasks.map(|(user, owner)| admit_without_root(&layout, user, owner).is_ok()),
                [true, true, false]
            );
        }
    }
}
