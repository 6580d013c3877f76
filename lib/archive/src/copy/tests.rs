use super::*;
use std::{
    fs::{self, Permissions},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt, symlink},
};
use tar::EntryType::{self, Directory, Link, Regular, Symlink};

fn packed(source: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    pack(source, &mut bytes, &mut |warning| panic!("{warning}")).unwrap();
    bytes
}

fn copy(source: &Path, destination: &Path) -> io::Result<()> {
    unpack(&packed(source)[..], destination, Some(top(source)), &mut drop)
}

/// An archive with any names. Each entry is a kind, a name and the target of a link.
fn forged(entries: &[(EntryType, &str, &str)]) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for (kind, name, target) in entries {
        let mut header = tar::Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_link_name_literal(target).unwrap();
        header.set_entry_type(*kind);
        header.set_mode(0o6755);
        header.set_size(0);
        header.set_cksum();
        builder.append(&header, io::empty()).unwrap();
    }
    builder.into_inner().unwrap()
}

fn listed(directory: &Path) -> Vec<String> {
    let names = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.collect();
    names.sort();
    names
}

#[test]
fn a_copy_takes_the_place_of_the_destination_or_goes_inside_it() {
    let home = tempfile::tempdir().unwrap();
    let at = |path: &str| home.path().join(path);
    let long = format!("inner/{}", "n".repeat(200));
    fs::create_dir_all(at("source/inner")).unwrap();
    fs::write(at("source").join(&long), "text").unwrap();
    fs::set_permissions(at("source").join(&long), Permissions::from_mode(0o751)).unwrap();
    fs::set_permissions(at("source/inner"), Permissions::from_mode(0o1710)).unwrap();
    symlink("../nowhere", at("source/link")).unwrap();

    copy(&at("source"), &at("new")).unwrap();
    assert_eq!(fs::read_to_string(at("new").join(&long)).unwrap(), "text");
    let mode = |path: &str| fs::metadata(at("new").join(path)).unwrap().mode() & 0o7777;
    assert_eq!((mode(&long), mode("inner")), (0o751, 0o1710));
    assert_eq!(fs::read_link(at("new/link")).unwrap(), Path::new("../nowhere"));
    copy(&at("source/."), &at("new")).unwrap();
    assert_eq!(listed(&at("new")), ["inner", "link"]);
    copy(&at("source"), &at("new")).unwrap();
    assert_eq!(listed(&at("new")), ["inner", "link", "source"]);
    copy(&at("source").join(&long), &at("short")).unwrap();
    assert_eq!(fs::read_to_string(at("short")).unwrap(), "text");
    assert!(copy(&at("short"), &at("missing/")).is_err());
}

#[test]
fn a_destination_that_exists_is_written_through() {
    let home = tempfile::tempdir().unwrap();
    let at = |path: &str| home.path().join(path);
    fs::write(at("source"), "new").unwrap();
    symlink("private", at("link")).unwrap();
    assert!(copy(&at("source"), &at("link")).unwrap_err().to_string().contains("a file that does not exist"));

    fs::write(at("private"), "").unwrap();
    fs::set_permissions(at("private"), Permissions::from_mode(0o600)).unwrap();
    fs::hard_link(at("private"), at("twin")).unwrap();
    for destination in ["link", "twin"] {
        fs::write(at("private"), "old and longer").unwrap();
        copy(&at("source"), &at(destination)).unwrap();
        assert_eq!(fs::read_to_string(at("private")).unwrap(), "new");
        assert_eq!(fs::metadata(at(destination)).unwrap().mode() & 0o777, 0o600);
    }
    assert!(at("link").is_symlink());

    let pipe = at("pipe");
    nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).unwrap();
    let reader = std::thread::spawn(move || fs::read_to_string(pipe).unwrap());
    copy(&at("source"), &at("pipe")).unwrap();
    assert_eq!(reader.join().unwrap(), "new");
    let refused = unpack(&forged(&[(Regular, "pipe", "")])[..], home.path(), None, &mut drop).unwrap_err();
    assert!(refused.to_string().contains("in the way"), "{refused}");
    assert_eq!(listed(home.path()), ["link", "pipe", "private", "source", "twin"]);
}

#[test]
fn a_file_for_standard_output_is_complete_or_an_error() {
    let content = |archive: &[u8]| {
        let mut content = Vec::new();
        unpack_file(archive, &mut content).map(|()| content)
    };
    // Its size is 0, but it has content.
    let path = Path::new("/proc/self/cmdline");
    let whole = packed(path);
    assert_eq!(content(&whole).unwrap(), fs::read(path).unwrap());
    assert!(content(&whole[..513]).unwrap_err().to_string().contains("interrupted"));
    let directory = packed(tempfile::tempdir().unwrap().path());
    assert!(content(&directory).unwrap_err().to_string().contains("only a file"));
}

#[test]
fn an_interrupted_copy_leaves_the_old_file() {
    let home = tempfile::tempdir().unwrap();
    let old = home.path().join("old");
    let new = home.path().join("new");
    fs::write(&old, "old").unwrap();
    fs::write(&new, [7; 5000]).unwrap();
    let whole = packed(&new);
    for length in [0, 100, 512, 5511] {
        let error = unpack(&whole[..length], &old, None, &mut drop).unwrap_err();
        assert!(error.to_string().contains("interrupted"), "{error}");
        assert_eq!(fs::read_to_string(&old).unwrap(), "old");
        assert_eq!(listed(home.path()), ["new", "old"]);
    }
}

#[test]
fn nothing_is_written_outside_the_destination() {
    let home = tempfile::tempdir().unwrap();
    let inside = home.path().join("inside");
    let outside = home.path().join("outside");
    let target = outside.to_str().unwrap();
    let absolute = format!("{}/file", outside.display());
    fs::create_dir(&inside).unwrap();
    fs::create_dir(&outside).unwrap();
    let top = (Directory, "top", "");
    let take = |entries: &[_]| unpack(&forged(entries)[..], &inside, Some(OsStr::new("top")), &mut drop);
    let refused: [&[_]; 8] = [
        &[(Regular, ".profile", "")],
        &[(Directory, ".", ""), (Regular, ".profile", "")],
        &[(Symlink, "top", target)],
        &[top, (Regular, "beside", "")],
        &[top, (Regular, "top/../../outside/file", "")],
        &[top, (Regular, &absolute, "")],
        &[top, (Symlink, "top/link", target), (Regular, "top/link/file", "")],
        &[top, (Directory, "top/link", ""), (Regular, "top/link/file", "")],
    ];
    for entries in refused {
        assert!(take(entries).is_err(), "{entries:?}");
    }
    take(&[top, (Symlink, "top/file", &absolute), (Regular, "top/file", ""), (Link, "top/hard", "/etc/passwd")])
        .unwrap();
    assert_eq!(fs::symlink_metadata(inside.join("top/file")).unwrap().mode(), 0o100_755);
    assert_eq!(listed(&inside), ["top"]);
    assert_eq!(listed(&inside.join("top")), ["file", "link"]);
    assert!(listed(&outside).is_empty());
}

#[test]
fn an_endless_name_is_refused() {
    let mut header = tar::Header::new_gnu();
    header.set_entry_type(EntryType::GNULongName);
    header.set_size(1 << 32);
    header.set_cksum();
    let endless = io::Read::chain(&header.as_bytes()[..], io::repeat(b'n'));
    let error = unpack(endless, tempfile::tempdir().unwrap().path(), None, &mut drop).unwrap_err();
    assert!(error.to_string().contains("too long"), "{error}");
}

#[test]
fn a_sparse_entry_is_refused() {
    let mut header = tar::Header::new_gnu();
    header.set_path("top/hole").unwrap();
    header.set_entry_type(EntryType::GNUSparse);
    header.set_size(0);
    let sparse = header.as_gnu_mut().unwrap();
    sparse.set_real_size(1 << 20);
    sparse.sparse[0].set_offset(1 << 20);
    sparse.sparse[0].set_length(0);
    header.set_cksum();
    let bytes = [&forged(&[(Directory, "top", "")])[..512], header.as_bytes(), &[0; 1024]].concat();
    let error = unpack(&bytes[..], tempfile::tempdir().unwrap().path(), None, &mut drop).unwrap_err();
    assert!(error.to_string().contains("sparse entries are not supported"), "{error}");
}
