//! Shrinks the records of finished tasks. The master keeps a finished task only to show it to users, so it drops the
//! task's script and other large parts.

use proto_types::{TaskInfo, TaskOptions, TaskStatus, weight::Weigh};
use std::sync::Arc;

/// The maximum size of each text, list or data field that a finished task keeps, in bytes.
const PART_MAX: usize = 4096;

pub(crate) fn description(info: &mut Arc<TaskInfo>) {
    if info.weight() <= PART_MAX {
        return;
    }
    let TaskInfo { command, labels, options, data, .. } = Arc::make_mut(info);
    // The environment is dropped completely, because task lists never show it.
    command.environment.clear();
    shorten(&mut command.value);
    for value in labels.values_mut() {
        shorten(value);
    }
    shorten_options(options);
    keep_first(&mut command.arguments, String::len);
    for argument in &mut command.arguments {
        shorten(argument);
    }
    keep_first(&mut command.uris, |uri| uri.value.len());
    drop_if_large(data);
}

/// Shortens the last update of a task after its scheduler has acknowledged it.
pub(crate) fn status(status: &mut TaskStatus) {
    shorten(&mut status.message);
    drop_if_large(&mut status.data);
}

fn shorten_options(options: &mut TaskOptions) {
    let details = options.job_details.iter_mut().flat_map(|job| [&mut job.partition, &mut job.account, &mut job.qos]);
    let ipc = options.private_ipc.iter_mut().map(|ipc| &mut ipc.name);
    for text in details.chain(ipc).chain([&mut options.owner, &mut options.app_id]).flatten() {
        shorten(text);
    }
}

fn shorten(text: &mut String) {
    if text.len() > PART_MAX {
        let end = (0..=PART_MAX - "...".len()).rfind(|end| text.is_char_boundary(*end)).unwrap_or(0);
        *text = [&text[..end], "..."].concat();
    }
}

/// Keeps the first items, until they add up to `PART_MAX` bytes or more.
fn keep_first<T>(items: &mut Vec<T>, bytes: impl Fn(&T) -> usize) {
    let mut total = 0;
    items.retain(|item| {
        let start = total;
        total += bytes(item) + 1;
        start < PART_MAX
    });
    items.shrink_to_fit();
}

/// Drops large binary data completely, because a part of it would be useless.
fn drop_if_large(data: &mut Vec<u8>) {
    if data.len() > PART_MAX {
        *data = Vec::new();
    }
}
