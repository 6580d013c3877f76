//! GNU tar is the reference.

use super::*;
use proffer_archive::volume::{content_bytes, decompress};
use std::{fs, io, process::Command};
use tar::{Builder, EntryType, Header};

const SAMPLE: &str = r#"mkdir source; cd source
long=$(printf 'n%.0s' $(seq 150))
mkdir -p empty shared closed/inner $long/$long
seq 1000 >closed/inner/file; echo long >$long/$long/$long; : >"$(printf '\377')$long"
ln closed/inner/file hard; ln $long/$long/$long hard-long
ln -s .//closed/./inner/ link; ln -s /$long/missing dangling; mkfifo pipe
truncate -s 100000 sparse; echo end >>sparse
if [ $(id -u) = 0 ]; then chown -hR 3000000:12 closed link; chown 5:6 .; fi
chmod 640 hard; chmod 3775 shared; chmod 500 closed; chmod 750 .
find . -exec touch -h -d @1000000000 {} +; touch -d @-1000 sparse"#;

fn shell(directory: &Path, script: &str) -> Vec<u8> {
    let ended = Command::new("sh").args(["-ec", script]).current_dir(directory).output().unwrap();
    assert!(ended.status.success(), "{script}: {}", String::from_utf8_lossy(&ended.stderr));
    ended.stdout
}

fn listing(directory: &Path) -> String {
    let script = r"find . -printf '%p %y %m %U:%G %Ts %n %l\n' -type f -exec cksum {} + | LC_ALL=C sort";
    String::from_utf8_lossy(&shell(directory, script)).into_owned()
}

#[test]
fn an_export_says_that_it_lacks_extended_attributes() {
    let directory = tempfile::tempdir_in(env!("CARGO_MANIFEST_DIR")).unwrap();
    shell(directory.path(), "touch plain marked");
    let warnings = || {
        let mut warnings = Vec::new();
        pack(Some(directory.path()), &mut io::sink(), &mut |warning| warnings.push(warning)).unwrap();
        warnings.concat()
    };
    assert_eq!(warnings(), "");
    let marked = directory.path().join("marked");
    rustix::fs::setxattr(marked, "user.note", b"x", rustix::fs::XattrFlags::empty()).unwrap();
    assert!(warnings().contains("extended attributes of ./marked"), "{}", warnings());
}

/// Returns the warnings.
fn import(archive: &[u8], root: &Path) -> io::Result<Vec<String>> {
    fs::create_dir(root)?;
    let mut warnings = Vec::new();
    let from = decompress(io::Cursor::new(archive.to_vec()))?;
    unpack(from, root, &mut |_| Ok(()), &mut |warning| warnings.push(warning))?;
    Ok(warnings)
}

/// Empty members with their kind, name and target.
fn archive(members: &[(EntryType, &str, &str)], mode: u32) -> Vec<u8> {
    let mut builder = Builder::new(Vec::new());
    for (kind, name, target) in members {
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_link_name_literal(target).unwrap();
        header.set_entry_type(*kind);
        header.set_mode(mode);
        header.set_uid(nix::unistd::getuid().as_raw().into());
        header.set_gid(nix::unistd::getgid().as_raw().into());
        header.set_size(0);
        header.set_cksum();
        builder.append(&header, io::empty()).unwrap();
    }
    builder.into_inner().unwrap()
}

#[test]
fn files_survive_in_both_directions_between_proffer_and_gnu_tar() {
    let home = tempfile::tempdir().unwrap();
    let at = |name: &str| home.path().join(name);
    shell(home.path(), SAMPLE);
    let expected = listing(&at("source"));
    let mut exported = fs::File::create(at("own.tar")).unwrap();
    pack(Some(&at("source")), &mut exported, &mut |warning| panic!("{warning}")).unwrap();
    shell(home.path(), "mkdir gnu; tar -xpf own.tar -C gnu --delay-directory-restore");
    assert_eq!(listing(&at("gnu")), expected);
    let writers = [
        "cat ../own.tar",
        "tar -c .",
        "tar -cz --sparse .",
        "tar -c --format=pax --pax-option comment=global .",
        "find . -depth | tar -c --no-recursion -T -",
        "(find . -type d; find . ! -type d; echo ./hard; echo ./closed/inner/file) | tar -c --no-recursion -T -",
    ];
    for (index, writer) in writers.into_iter().enumerate() {
        let archive = shell(&at("source"), writer);
        let root = at(&index.to_string());
        assert_eq!(import(&archive, &root).expect(writer), [""; 0]);
        assert_eq!(listing(&root), expected, "{writer}");
        assert_eq!(content_bytes(decompress(io::Cursor::new(archive)).unwrap()).unwrap(), 103_902, "{writer}");
    }
    shell(home.path(), "chmod -R u+w .");
}

#[test]
fn an_archive_that_is_cut_anywhere_is_refused() {
    let home = tempfile::tempdir().unwrap();
    let whole = shell(home.path(), "mkdir d; seq 300 >d/a; : >d/b; tar -c -b 1 d");
    import(&whole, &home.path().join("whole")).unwrap();
    for length in (512..whole.len()).step_by(256) {
        let error = import(&whole[..length], &home.path().join(length.to_string())).unwrap_err();
        assert!(error.to_string().contains("truncated"), "{length}: {error}");
        content_bytes(&whole[..length]).unwrap_err();
    }
}

#[test]
fn other_input_is_refused_with_its_cause() {
    let home = tempfile::tempdir().unwrap();
    shell(home.path(), "mkdir d; truncate -s 100000 d/a");
    let cases = [
        (":", "empty"),
        ("seq 1000", "not a tar archive"),
        (r"printf '\050\265\057\375'", "zstd"),
        ("tar -c d; tar -c d", "after its end"),
        ("tar -cz d | head -c -8; printf 12345678", "checksum"),
        ("tar -c --sparse --format=pax d", "sparse"),
        ("tar -c --incremental d", "incremental"),
    ];
    for (writer, cause) in cases {
        let error = import(&shell(home.path(), writer), &home.path().join(cause)).expect_err(writer);
        assert!(error.to_string().contains(cause), "{writer}: {error}");
    }
}

#[test]
fn nothing_outside_the_volume_changes() {
    use EntryType::{Directory, Link, Regular, Symlink};
    let home = tempfile::tempdir().unwrap();
    shell(home.path(), "mkdir out; echo kept >out/file");
    let outside = home.path().join("out");
    let before = listing(&outside);
    let absolute = format!("{}/file", outside.display());
    let cases = [
        (false, vec![(Regular, "../out/file", "")]),
        (false, vec![(Regular, absolute.as_str(), "")]),
        (false, vec![(Link, "hard", "../out/file")]),
        (false, vec![(Link, "hard", absolute.as_str())]),
        (false, vec![(Symlink, ".", "../out")]),
        (false, vec![(Symlink, "link", "../out"), (Regular, "link/file", "")]),
        (false, vec![(Symlink, "link", "../out"), (Directory, "link/", "")]),
        (false, vec![(Symlink, "link", "../out"), (Link, "hard", "link/file")]),
        (false, vec![(Directory, "d", ""), (Symlink, "d", "../out"), (Regular, "d/file", "")]),
        (true, vec![(Symlink, "link", "../out/file"), (Link, "hard", "link"), (Regular, "link", "")]),
    ];
    for (index, (is_valid, members)) in cases.into_iter().enumerate() {
        let imported = import(&archive(&members, 0o777), &home.path().join(index.to_string()));
        assert_eq!(imported.is_ok(), is_valid, "{members:?}: {imported:?}");
        assert_eq!(listing(&outside), before, "{members:?}");
    }
}

#[test]
fn devices_and_setuid_bits_are_dropped_with_a_warning() {
    let home = tempfile::tempdir().unwrap();
    let members = [(EntryType::Char, "device", ""), (EntryType::Regular, "program", "")];
    assert_eq!(import(&archive(&members, 0o6755), &home.path().join("v")).unwrap().len(), 2);
    assert_eq!(shell(home.path(), "stat -c '%n %a' v/*"), b"v/program 755\n");
}
