//! The files in a task's sandbox: directories as lists, the start of a file as text, and downloads.

use super::{context::PageContext, task};
use axum::{
    http::header,
    response::{IntoResponse, Response},
};
use futures::{StreamExt, TryStreamExt, stream};
use proffer_proto::v1::{self, FileAction};
use proto_types::wording;
use web_console::{
    Action, Area, Body, Cell, Failure, List, Page, Section,
    output::{Chunks, Source, Task},
    places::encode,
};

pub(super) const PAGE: &str = "/ui/files";
pub(super) const DOWNLOAD: &str = "/ui/download";

const ENTRIES_MAX: usize = 10_000;

/// A page shows so many bytes of a file.
const SHOWN_BYTES: usize = 64 * 1024;

/// The permission bits that let the group or others read a file.
const READABLE_BY_OTHERS: u32 = 0o044;

/// A file or directory of a task, which the viewer may open.
struct Location {
    task: Task,
    /// Without empty parts. Empty: the sandbox itself.
    path: String,
}

impl Location {
    fn of(context: &PageContext) -> Result<Self, Failure> {
        let task = task::entered(context)?;
        let parts = context.request.query.get("path").unwrap_or_default().split('/');
        Ok(Self { task, path: parts.filter(|part| !["", "."].contains(part)).collect::<Vec<_>>().join("/") })
    }

    fn address(&self, route: &str, path: &str) -> String {
        format!("{}&path={}", task::address(route, &self.task), encode(path))
    }

    /// A `length` of 0 reads all.
    async fn read(&self, context: &PageContext, action: FileAction, length: usize) -> Result<Chunks, Failure> {
        let Task { framework: framework_id, id: task_id, agent: agent_id } = self.task.clone();
        let path = self.path.clone();
        let action = action.into();
        let length = length as u64;
        let request = v1::FileRequest { framework_id, task_id, agent_id, path, action, length, ..Default::default() };
        Ok(context.read(request).await?)
    }
}

pub(super) async fn page(context: PageContext) -> Result<Response, Failure> {
    let location = Location::of(&context)?;
    let mut chunks = location.read(&context, FileAction::List, 0).await?;
    let mut entries = Vec::new();
    while entries.len() <= ENTRIES_MAX
        && let Some(chunk) = chunks.try_next().await?
    {
        entries.extend(chunk.entries);
    }
    drop(chunks);
    let page = top(&location);
    let page = match entries.as_slice() {
        [file] if !file.directory && file.path == location.path => page
            .summary(wording::bytes(file.size))
            .action(Action::link("Download", location.address(DOWNLOAD, &location.path)))
            .section(contents(&context, &location, file).await?),
        _ => page.section(directory(&context, &location, entries)),
    };
    Ok(context.render(&page, Area::Tasks))
}

/// The heading, with a link to each directory above.
fn top(location: &Location) -> Page {
    let Location { task, path } = location;
    if path.is_empty() {
        return task::subpage(&task.id, task, task::FILES);
    }
    let page = task::subpage(name_of(path), task, task::FILES).crumb(Cell::link(&task.id, location.address(PAGE, "")));
    let above = path.match_indices('/').map(|(end, _)| &path[..end]);
    above.fold(page, |page, path| page.crumb(Cell::link(name_of(path), location.address(PAGE, path))))
}

fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

fn directory(context: &PageContext, location: &Location, mut entries: Vec<v1::FileEntry>) -> Section {
    let heading = match entries.len() > ENTRIES_MAX {
        true => format!("Only the first {ENTRIES_MAX} entries are listed"),
        false => String::new(),
    };
    entries.truncate(ENTRIES_MAX);
    entries.sort_by(|one, other| (!one.directory, &one.path).cmp(&(!other.directory, &other.path)));
    let row = |entry: v1::FileEntry| {
        let name = format!("{}{}", name_of(&entry.path), if entry.directory { "/" } else { "" });
        vec![
            Cell::link(name, location.address(PAGE, &entry.path)),
            Cell::number(if entry.directory { String::new() } else { wording::bytes(entry.size) }),
            Cell::time(entry.modified_ms),
            Cell::code(format!("{:04o}", entry.mode & 0o7777)),
        ]
    };
    let list = List::new(&context.request, &["Name", "Size", "Changed", "Mode"], "The directory is empty.");
    Section::new(heading, list.of(entries, |filter, entry| filter.admits(&[name_of(&entry.path)]), row))
}

async fn contents(context: &PageContext, location: &Location, file: &v1::FileEntry) -> Result<Section, Failure> {
    let note = |sentence| Ok(Section::new("", Body::nothing(sentence)));
    if file.mode & READABLE_BY_OTHERS == 0 {
        return note("Only its owner may read this file, so it may be a secret. It is not shown.");
    }
    let mut chunks = location.read(context, FileAction::Read, SHOWN_BYTES).await?;
    let mut bytes = Vec::new();
    while bytes.len() < SHOWN_BYTES
        && let Some(chunk) = chunks.try_next().await?
    {
        bytes.extend_from_slice(&chunk.bytes);
    }
    if bytes.is_empty() {
        return note("The file is empty.");
    }
    if bytes.contains(&0) {
        return note("The file is not text. You can download it.");
    }
    let heading = if file.size > SHOWN_BYTES as u64 { "The first 64 KiB" } else { "" };
    Ok(Section::new(heading, Body::code(String::from_utf8_lossy(&bytes))))
}

/// A file as an attachment. A browser must never show it as a page of the master.
pub(super) async fn download(context: PageContext) -> Result<Response, Failure> {
    let location = Location::of(&context)?;
    let mut chunks = location.read(&context, FileAction::Read, 0).await?;
    // A missing file must be an error, not an empty download.
    let first = chunks.try_next().await?;
    let bytes = stream::iter(first.map(Ok)).chain(chunks).map_ok(|chunk| chunk.bytes);
    let attachment = format!("attachment; filename*=UTF-8''{}", encode(name_of(&location.path)).replace('*', "%2A"));
    let headers = [
        (header::CONTENT_TYPE, "application/octet-stream"),
        (header::CONTENT_DISPOSITION, attachment.as_str()),
        (header::CONTENT_SECURITY_POLICY, "sandbox; default-src 'none'"),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, axum::body::Body::from_stream(bytes)).into_response())
}
