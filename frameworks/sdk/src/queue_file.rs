//! The file in which a [`crate::TaskQueue`] stores its tasks.
//!
//! Each line is a record whose fields are separated by tabs. An empty line ends each write, so that the reader can
//! ignore a write that a crash interrupted.

use crate::{AgentId, TaskId, TaskInfo};
use nix::{
    errno::Errno,
    fcntl::{FcntlArg, fcntl},
    libc,
};
use proffer_proto::v1;
use prost::Message;
use std::{
    collections::{HashMap, HashSet},
    fmt::Write as _,
    fs::{File, OpenOptions},
    io::{self, Read},
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

const HEADER: &str = "proffer-queue\t1\n";

/// The open file of a task queue. New records are collected in memory until [`Self::write`] appends them to the file.
#[derive(Debug)]
pub(crate) struct QueueFile {
    path: PathBuf,
    file: File,
    records: String,
    ids: HashSet<TaskId>,
    size: u64,
    /// The file's size up to the end of its last complete write.
    complete_size: u64,
}

/// The content of a queue's file.
#[derive(Default)]
pub(crate) struct Stored {
    /// The tasks in the order in which they were pushed. The entry of an ended task is `None`.
    pub(crate) tasks: Vec<Option<StoredTask>>,
    pub(crate) launches: HashSet<TaskId>,
    positions: HashMap<TaskId, usize>,
}

pub(crate) struct StoredTask {
    /// The task's description. It has not been validated yet, because a queue also accepts invalid tasks.
    pub(crate) task: v1::TaskInfo,
    pub(crate) launches: u32,
    /// The task id and the agent that the task's last launch used. This is `None` while the task waits for an offer.
    pub(crate) launch: Option<(TaskId, AgentId)>,
    pub(crate) follows: Option<TaskId>,
}

/// The task id to use when a task is launched for the `launches`-th time. Once the master has accepted a launch, the
/// next launch of the same task needs a new id. Returns `None` if that id would be too long.
pub(crate) fn launch_id(task: &TaskId, launches: u32) -> Option<TaskId> {
    if launches == 1 { Some(task.clone()) } else { TaskId::new(format!("{task}.launch-{launches}")).ok() }
}

/// Locks the file against other processes. Without the lock, a second scheduler could read the file while the first one
/// still writes to it. The second scheduler would take over, and then fail because it lacks the last records.
fn lock(file: &File, path: &Path) -> io::Result<()> {
    let whole =
        libc::flock { l_type: libc::F_WRLCK as _, l_whence: libc::SEEK_SET as _, l_start: 0, l_len: 0, l_pid: 0 };
    match fcntl(file, FcntlArg::F_SETLK(&whole)) {
        Err(Errno::EAGAIN | Errno::EACCES) => {
            let why = format!("another scheduler uses {}; stop that one first", path.display());
            Err(io::Error::new(io::ErrorKind::WouldBlock, why))
        }
        // Some file systems have no locks, so carry on without the lock. Each write still checks whether another
        // process has changed the file.
        _ => Ok(()),
    }
}

impl Stored {
    /// Applies one record. Returns `None` if the record is invalid.
    fn replay(&mut self, line: &str) -> Option<()> {
        let fields: Vec<&str> = line.split('\t').collect();
        if let ["push", hex] = fields[..] {
            let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
            let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect::<Option<_>>()?;
            let task = v1::TaskInfo::decode(bytes.as_slice()).ok()?;
            self.positions.insert(TaskId::new(&task.id).ok()?, self.tasks.len());
            self.tasks.push(Some(StoredTask { task, launches: 0, launch: None, follows: None }));
            return Some(());
        }
        let task = TaskId::new(*fields.get(1)?).ok()?;
        let slot = &mut self.tasks[*self.positions.get(&task)?];
        match (&fields[..], slot.as_mut()?) {
            (["launch", _, number, agent, follows], stored) => {
                stored.launches = number.parse().ok()?;
                let id = launch_id(&task, stored.launches)?;
                self.launches.insert(id.clone());
                stored.launch = Some((id, AgentId::new(*agent).ok()?));
                stored.follows = TaskId::new(*follows).ok();
            }
            (["wait", _], stored) => stored.launch = None,
            (["end", _], _) => *slot = None,
            _ => return None,
        }
        Some(())
    }
}

impl QueueFile {
    /// Opens, locks and reads the file. The file is created if it does not exist.
    pub(crate) fn open(path: &Path) -> io::Result<(Self, Stored)> {
        let path = std::path::absolute(path)?;
        let mut file =
            OpenOptions::new().read(true).write(true).create(true).truncate(false).mode(0o600).open(&path)?;
        lock(&file, &path)?;
        File::open(path.parent().unwrap_or(&path))?.sync_all()?;
        let mut content = Vec::new();
        file.read_to_end(&mut content)?;
        let complete_size = content.windows(2).rposition(|pair| pair == b"\n\n").map_or(0, |at| at + 2);
        let mut stored = Stored::default();
        let complete = String::from_utf8_lossy(&content[..complete_size]);
        let mut records = complete.split('\n').skip(1).filter(|line| !line.is_empty());
        let has_header = content.iter().zip(HEADER.as_bytes()).all(|(byte, wanted)| byte == wanted);
        if !has_header || !records.all(|line| stored.replay(line).is_some()) {
            let why = format!("{} is not the file of a queue, or is damaged", path.display());
            return Err(io::Error::new(io::ErrorKind::InvalidData, why));
        }
        let ids = stored.positions.keys().cloned().collect();
        let size = content.len() as u64;
        Ok((Self { path, file, records: String::new(), ids, size, complete_size: complete_size as u64 }, stored))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Records a task, unless a task with the same id was pushed before. Returns whether the id is new.
    pub(crate) fn push(&mut self, task: &TaskInfo) -> bool {
        let is_new = self.ids.insert(task.id.clone());
        if is_new {
            let mut hex = String::new();
            for byte in v1::TaskInfo::from(task).encode_to_vec() {
                let _ = write!(hex, "{byte:02x}");
            }
            self.add(&["push", &hex]);
        }
        is_new
    }

    pub(crate) fn add(&mut self, fields: &[&str]) {
        self.records.extend([&fields.join("\t"), "\n"]);
    }

    /// Appends the collected records, and waits until they are on disk.
    pub(crate) fn write(&mut self) -> io::Result<()> {
        if self.records.is_empty() {
            return Ok(());
        }
        if self.file.metadata()?.len() != self.size {
            return Err(io::Error::other("another scheduler has changed it"));
        }
        if self.complete_size < self.size {
            self.file.set_len(self.complete_size)?;
        }
        let data = [if self.complete_size == 0 { HEADER } else { "" }, &self.records, "\n"].concat();
        self.file.write_all_at(data.as_bytes(), self.complete_size)?;
        self.file.sync_data()?;
        self.complete_size += data.len() as u64;
        self.size = self.complete_size;
        self.records.clear();
        Ok(())
    }
}
