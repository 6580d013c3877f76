//! Changes one file of a tar archive while the archive passes through: the Dockerfile of a build, or the names of saved
//! images.

use crate::api::Failure;
use axum::body::Body;
use bytes::Bytes;
use futures::{TryStreamExt, stream};
use serde_json::{Value, json};
use std::{
    io::{self, BufWriter, Read, Write},
    path::{Component, Path, PathBuf},
};
use tar::{Archive, EntryType, Header};
use tokio::{
    io::AsyncRead,
    runtime::Handle,
    sync::{mpsc, oneshot},
};
use tokio_util::io::StreamReader;

const BLOCK: u64 = 512;
/// Where the header of a tar file has the word `ustar`.
const MAGIC: std::ops::Range<usize> = 257..262;
const CHUNK: usize = 64 << 10;
/// The limit for the file that is changed, which is held in memory.
const MAX_FILE: u64 = 4 << 20;
const MANIFEST: &str = "manifest.json";
/// Files from which an engine takes names and parents of images.
const INDEXES: [&str; 5] = [MANIFEST, "repositories", "index.json", "oci-layout", "json"];

/// Passes a body through `change`, uncompressed. If that fails, the new body breaks off and the receiver has the cause.
pub(in crate::api) fn rewrite(
    body: Body,
    change: impl FnOnce(&mut dyn Read, &mut dyn Write) -> io::Result<()> + Send + 'static,
) -> Result<(Body, oneshot::Receiver<io::Error>), Failure> {
    let input = Blocking(Handle::current(), StreamReader::new(body.into_data_stream().map_err(io::Error::other)));
    let (chunks, mut received) = mpsc::channel(4);
    let (failed, cause) = oneshot::channel();
    // A slow client must not hold a thread of the runtime's pool, which the store needs.
    let thread = std::thread::Builder::new().name("archive".to_owned()).spawn(move || {
        let mut output = BufWriter::with_capacity(CHUNK, Chunks(chunks.clone()));
        let result = uncompressed(input).and_then(|mut input| {
            change(&mut input, &mut output)?;
            io::copy(&mut input.take(MAX_FILE), &mut io::sink())?;
            output.flush()
        });
        if let Err(error) = result
            && !chunks.is_closed()
        {
            let broken = io::Error::new(error.kind(), error.to_string());
            let _ = failed.send(error);
            let _ = chunks.blocking_send(Err(broken));
        }
    });
    thread.map_err(|error| Failure::busy(format!("the front cannot start a thread: {error}")))?;
    Ok((Body::from_stream(stream::poll_fn(move |context| received.poll_recv(context))), cause))
}

struct Blocking<R>(Handle, R);

impl<R: AsyncRead + Unpin> Read for Blocking<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.block_on(tokio::io::AsyncReadExt::read(&mut self.1, buffer))
    }
}

struct Chunks(mpsc::Sender<io::Result<Bytes>>);

impl Write for Chunks {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        self.0.blocking_send(Ok(Bytes::copy_from_slice(data))).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn uncompressed(mut input: impl Read + 'static) -> io::Result<Box<dyn Read>> {
    let mut magic = [0; 2];
    input.read_exact(&mut magic)?;
    let input = io::Cursor::new(magic).chain(input);
    Ok(if magic == [0x1f, 0x8b] { Box::new(flate2::read::MultiGzDecoder::new(input)) } else { Box::new(input) })
}

/// What happens to a context in which the front cannot be sure to have seen the Dockerfile.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Unseen {
    Passes,
    IsRefused,
}

/// Copies a build's context, with the text of one file changed.
///
/// With [`Unseen::IsRefused`], the changed file is also the last entry. That replaces whatever links or extended headers
/// have put in its place.
pub(super) fn change_file(
    input: &mut dyn Read,
    output: &mut dyn Write,
    file: &Path,
    unseen: Unseen,
    change: impl Fn(&str) -> io::Result<String>,
) -> io::Result<()> {
    let mut start = Vec::new();
    (&mut *input).take(BLOCK).read_to_end(&mut start)?;
    let mut input = start.as_slice().chain(input);
    if start.get(MAGIC) != Some(b"ustar") {
        return match unseen {
            Unseen::Passes => io::copy(&mut input, output).map(drop),
            Unseen::IsRefused => Err(io::Error::other("other formats need the permission privileged")),
        };
    }
    if unseen == Unseen::IsRefused {
        check_not_compressed(&start)?;
    }
    let mut changed = None;
    let mut awaits_entry = false;
    for entry in Archive::new(input).entries()?.raw(true) {
        let mut entry = entry?;
        let mut header = entry.header().clone();
        let kind = header.entry_type();
        awaits_entry = kind.is_pax_local_extensions() || kind.is_gnu_longname() || kind.is_gnu_longlink();
        if kind.is_file() && entry.size() <= MAX_FILE && plain(&header.path()?) == plain(file) {
            let text = changed_text(&mut entry, unseen, &change)?;
            header.set_size(text.len() as u64);
            append(output, &normal(header.clone())?, &mut text.as_slice())?;
            changed = Some((header.mode()?, text));
        } else if unseen == Unseen::IsRefused {
            append_unambiguous(output, header, &mut entry)?;
        } else {
            append(output, &header, &mut entry)?;
        }
    }
    if unseen == Unseen::IsRefused {
        let (mode, text) = changed.filter(|_| !awaits_entry).ok_or_else(|| missing(file))?;
        let mut last = header(EntryType::Regular, &plain(file), text.len() as u64, None)?;
        last.set_mode(mode);
        append(output, &normal(last)?, &mut text.as_slice())?;
    }
    finish(output)
}

/// An archive begins with the name of its first entry, and an engine looks there for the signs of compression. With such
/// a name, it would read other entries than the front does.
fn check_not_compressed(name: &[u8]) -> io::Result<()> {
    let name = String::from_utf8_lossy(name.split(|byte| *byte == 0).next().unwrap_or_default());
    let is_binary = name.chars().take(4).any(|letter| letter.is_control() || letter == char::REPLACEMENT_CHARACTER);
    match is_binary || name.starts_with("BZh") {
        true => Err(io::Error::other(format!("the name {name:?} begins like compressed data; rename that file"))),
        false => Ok(()),
    }
}

fn changed_text(
    entry: &mut dyn Read,
    unseen: Unseen,
    change: impl Fn(&str) -> io::Result<String>,
) -> io::Result<Vec<u8>> {
    let mut data = Vec::new();
    entry.read_to_end(&mut data)?;
    match str::from_utf8(&data) {
        Err(_) if unseen == Unseen::Passes => Ok(data),
        _ => change(&String::from_utf8_lossy(&data)).map(String::into_bytes),
    }
}

fn missing(file: &Path) -> io::Error {
    io::Error::other(Failure::invalid(format!(
        "Cannot locate specified Dockerfile: {}. Without the permission privileged, it must be a file of at most {} MiB \
         and no link, with a path of at most 100 bytes",
        file.display(),
        MAX_FILE >> 20
    )))
}

/// Appends an entry only if an engine finds the next header where the front does.
fn append_unambiguous(output: &mut dyn Write, header: Header, data: &mut dyn Read) -> io::Result<()> {
    let kind = header.entry_type();
    let size = header.entry_size()?;
    let ambiguous = || io::Error::other("sparse files and files above 8 GiB need the permission privileged");
    if kind.is_pax_local_extensions() || kind.is_pax_global_extensions() {
        let mut records = Vec::new();
        data.take(MAX_FILE).read_to_end(&mut records)?;
        if [" size=", " GNU.sparse."].iter().any(|key| String::from_utf8_lossy(&records).contains(key)) {
            return Err(ambiguous());
        }
        return append(output, &normal(header)?, &mut records.as_slice());
    }
    let has_data = kind.is_file() || kind.is_gnu_longname() || kind.is_gnu_longlink();
    if kind.is_gnu_sparse() || (size > 0 && !has_data) {
        return Err(ambiguous());
    }
    append(output, &normal(header)?, data)
}

/// Writes the type and the size in their usual spelling.
fn normal(mut header: Header) -> io::Result<Header> {
    header.set_entry_type(header.entry_type());
    header.set_size(header.entry_size()?);
    header.set_cksum();
    Ok(header)
}

/// Copies saved images, with their tags changed.
///
/// The result names images only in its last entry, which replaces whatever links have put in its place. All headers are
/// written anew, so that an engine cannot read the archive differently.
pub(super) fn rename_images(
    input: &mut dyn Read,
    output: &mut dyn Write,
    rename: impl Fn(&str) -> io::Result<String>,
) -> io::Result<()> {
    let mut manifest = None;
    for entry in Archive::new(input).entries()?.raw(true) {
        let mut entry = entry?;
        let kind = entry.header().entry_type();
        let path = plain(&entry.header().path()?);
        check_not_compressed(path.as_os_str().as_encoded_bytes())?;
        if kind.is_file() && path == Path::new(MANIFEST) {
            manifest = Some(serde_json::from_reader::<_, Vec<Value>>(entry.take(MAX_FILE))?);
        } else if INDEXES.iter().any(|index| path.ends_with(index)) {
            continue;
        } else if kind.is_file() {
            append(output, &header(kind, &path, entry.size(), None)?, &mut entry)?;
        } else if kind.is_symlink() && path.ends_with("layer.tar") {
            // An engine saves a repeated layer as a link to the first.
            let target = entry.header().link_name()?.unwrap_or_default();
            append(output, &header(kind, &path, 0, Some(&target))?, &mut io::empty())?;
        }
    }
    let manifest = manifest.ok_or_else(|| io::Error::other("it has no manifest.json, which `docker save` writes"))?;
    let mut images = Vec::new();
    for image in &manifest {
        let tags = image["RepoTags"].as_array().into_iter().flatten().filter_map(Value::as_str);
        let tags = tags.map(&rename).collect::<io::Result<Vec<_>>>()?;
        images.push(json!({"Config": image["Config"], "Layers": image["Layers"], "RepoTags": tags}));
    }
    let data = serde_json::to_vec(&images)?;
    append(output, &header(EntryType::Regular, Path::new(MANIFEST), data.len() as u64, None)?, &mut data.as_slice())?;
    finish(output)
}

fn plain(path: &Path) -> PathBuf {
    path.components().filter(|part| !matches!(part, Component::CurDir | Component::RootDir)).collect()
}

/// Fails for a path with `..`.
fn header(kind: EntryType, path: &Path, size: u64, target: Option<&Path>) -> io::Result<Header> {
    let mut header = Header::new_gnu();
    header.set_entry_type(kind);
    header.set_path(path)?;
    header.set_size(size);
    header.set_mode(0o644);
    target.map(|target| header.set_link_name(target)).transpose()?;
    header.set_cksum();
    Ok(header)
}

// `tar::Builder` would end an archive properly when it is dropped after an error.
fn append(output: &mut dyn Write, header: &Header, data: &mut dyn Read) -> io::Result<()> {
    output.write_all(header.as_bytes())?;
    let size = header.entry_size()?;
    if io::copy(data, output)? != size {
        return Err(io::Error::other("it ends in the middle of a file"));
    }
    io::copy(&mut io::repeat(0).take(size.next_multiple_of(BLOCK) - size), output).map(|_| ())
}

fn finish(output: &mut dyn Write) -> io::Result<()> {
    output.write_all(&[0; 2 * BLOCK as usize])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const SAVED: &str =
        r#"[{"Config":"c.json","Layers":["a/layer.tar"],"RepoTags":["app:1"],"repotags":["b"],"Parent":"p"}]"#;

    /// A text that starts with `->` makes a link.
    fn archive(files: &[(&str, &str)]) -> Vec<u8> {
        let mut archive = Vec::new();
        for (path, text) in files {
            let (kind, target, text) = match text.strip_prefix("->") {
                Some(target) => (EntryType::Symlink, Some(Path::new(target)), ""),
                None => (EntryType::Regular, None, *text),
            };
            let header = header(kind, Path::new(path), text.len() as u64, target).unwrap();
            append(&mut archive, &header, &mut text.as_bytes()).unwrap();
        }
        finish(&mut archive).unwrap();
        archive
    }

    fn renamed(mut archive: &[u8]) -> io::Result<Vec<u8>> {
        let mut output = Vec::new();
        rename_images(&mut archive, &mut output, |tag| Ok(format!("own/{tag}"))).map(|()| output)
    }

    #[test]
    fn only_the_new_manifest_names_images() {
        let layers = [("a/layer.tar", "data"), ("b/layer.tar", "->../a/layer.tar")];
        let others = [("repositories", "{}"), ("index.json", "{}"), ("here", "->."), ("here/manifest.json", SAVED)];
        let output = renamed(&archive(&[&[(MANIFEST, SAVED)], &layers[..], &others[..]].concat())).unwrap();
        let mut entries = Archive::new(output.as_slice());
        let last = entries.entries().unwrap().last().unwrap().unwrap();
        let text = str::from_utf8(&output[last.raw_file_position() as usize..][..last.size() as usize]).unwrap();
        let expected = json!([{"Config": "c.json", "Layers": ["a/layer.tar"], "RepoTags": ["own/app:1"]}]);
        assert_eq!(serde_json::from_str::<Value>(text).unwrap(), expected);
        assert_eq!(output, archive(&[layers[0], layers[1], (MANIFEST, text)]));
    }

    #[test]
    fn a_link_is_no_manifest() {
        let error = renamed(&archive(&[("other", SAVED), (MANIFEST, "->other")])).unwrap_err();
        assert!(error.to_string().contains("no manifest.json"), "{error}");
    }

    #[tokio::test]
    async fn a_compressed_context_passes_with_one_file_changed() {
        let large = "x".repeat(10 * CHUNK + 1);
        let mut compressed = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        compressed.write_all(&archive(&[("a/Dockerfile", "a"), ("Dockerfile", "b"), ("large", &large)])).unwrap();
        let (body, _) = rewrite(compressed.finish().unwrap().into(), |input, output| {
            change_file(input, output, Path::new("./Dockerfile"), Unseen::Passes, |text| Ok(text.repeat(600)))
        })
        .unwrap();
        let expected = archive(&[("a/Dockerfile", "a"), ("Dockerfile", &"b".repeat(600)), ("large", &large)]);
        assert!(axum::body::to_bytes(body, usize::MAX).await.unwrap() == expected);
    }

    #[test]
    fn a_context_in_another_format_passes() {
        let context = b"BZh9".repeat(300);
        let mut output = Vec::new();
        let unchanged = |text: &str| Ok(text.to_owned());
        change_file(&mut context.as_slice(), &mut output, Path::new("Dockerfile"), Unseen::Passes, unchanged).unwrap();
        assert_eq!(output, context);
        assert!(checked(&context).is_err());
    }

    fn checked(mut context: &[u8]) -> io::Result<Vec<u8>> {
        let mut output = Vec::new();
        let file = Path::new("Dockerfile");
        change_file(&mut context, &mut output, file, Unseen::IsRefused, |text| Ok(text.repeat(2))).map(|()| output)
    }

    #[test]
    fn a_checked_dockerfile_is_the_last_entry() {
        let others = [("here", "->."), ("here/Dockerfile", "b")];
        let output = checked(&archive(&[("Dockerfile", "a"), others[0], others[1]])).unwrap();
        assert_eq!(output, archive(&[("Dockerfile", "aa"), others[0], others[1], ("Dockerfile", "aa")]));
        let error = checked(&archive(&[("other", "a"), ("Dockerfile", "->other")])).unwrap_err();
        assert!(format!("{error:?}").contains("Cannot locate specified Dockerfile"), "{error:?}");
    }

    #[test]
    fn a_checked_context_has_no_entry_that_an_engine_reads_differently() {
        let entry = |kind, data: &str| {
            let mut entry = Vec::new();
            let header = header(kind, Path::new("x"), data.len() as u64, None).unwrap();
            append(&mut entry, &header, &mut data.as_bytes()).map(|()| entry).unwrap()
        };
        let dockerfile = archive(&[("Dockerfile", "a")]);
        assert!(checked(&[entry(EntryType::XHeader, "11 mtime=1\n"), dockerfile.clone()].concat()).is_ok());
        for first in [entry(EntryType::XHeader, "10 size=0\n"), entry(EntryType::Directory, "data")] {
            assert!(checked(&[first, dockerfile.clone()].concat()).is_err());
        }
        assert!(checked(&[&dockerfile[..1024], &entry(EntryType::XHeader, "10 path=y\n")].concat()).is_err());
    }

    #[test]
    fn no_archive_begins_like_compressed_data() {
        for name in ["P*M\u{18}", "BZh9", "\u{1f}x"] {
            assert!(checked(&archive(&[(name, "hidden"), ("Dockerfile", "a")])).is_err(), "{name:?}");
            assert!(renamed(&archive(&[(&format!("./{name}"), "hidden"), (MANIFEST, SAVED)])).is_err(), "{name:?}");
        }
        assert!(checked(&archive(&[("Übersicht", "text"), ("Dockerfile", "a")])).is_ok());
    }

    #[tokio::test]
    async fn a_truncated_archive_breaks_off_with_its_cause() {
        let truncated = archive(&[("file", &"x".repeat(1000))])[..1000].to_vec();
        let copy = |input: &mut dyn Read, output: &mut dyn Write| {
            change_file(input, output, Path::new("a"), Unseen::Passes, |text| Ok(text.to_owned()))
        };
        let (body, cause) = rewrite(truncated.into(), copy).unwrap();
        assert!(axum::body::to_bytes(body, usize::MAX).await.is_err());
        assert_eq!(cause.await.unwrap().to_string(), "it ends in the middle of a file");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn a_damaged_archive_never_keeps_a_tag(position in 0..2048usize, byte: u8) {
            let mut damaged = archive(&[("a/layer.tar", "data"), (MANIFEST, SAVED)]);
            damaged[position] = byte;
            let output = renamed(&damaged).unwrap_or_default();
            prop_assert!(!String::from_utf8_lossy(&output).contains("\"app:1"));
        }
    }
}
