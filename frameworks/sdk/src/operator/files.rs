//! Lists and reads the files in a task's sandbox.

use super::{Operator, OperatorError, v1};
use proffer_client::discovery::Leader;
use proto_types::reported_output::is_file_of_task;
use tonic::Streaming;

/// Selects a file or directory in a task's sandbox.
#[derive(Debug, Clone)]
pub struct FileWanted {
    /// The id of the task's framework.
    pub framework: String,
    /// The task's id.
    pub task: String,
    /// The id of the task's agent, as the task's status updates give it. If this is empty, the master looks the agent
    /// up.
    pub agent: String,
    /// The path in the task's sandbox. An empty path means the sandbox itself.
    pub path: String,
    /// The byte at which reading starts. A negative offset counts from the end.
    pub offset: i64,
}

/// A stream of chunks from a sandbox.
#[derive(Debug)]
pub struct Files {
    chunks: Streaming<v1::FileChunk>,
    operator: Operator,
    /// The master that sends the chunks.
    leader: Option<Leader>,
}

impl Files {
    /// Returns the next chunk, or `None` at the end.
    ///
    /// # Errors
    /// The file cannot be read, or the connection broke.
    pub async fn next(&mut self) -> Result<Option<v1::FileChunk>, OperatorError> {
        let chunk = match &self.leader {
            Some(leader) => self.operator.discovery.unless_replaced(leader, self.chunks.message()).await,
            None => Some(self.chunks.message().await),
        };
        let chunk =
            chunk.ok_or_else(|| OperatorError::Failed { message: "another master has taken over".to_owned() })?;
        chunk.map_err(|status| self.operator.on_failure(&status).unwrap_or_else(|failure| failure))
    }
}

impl Operator {
    /// The entries of a directory.
    ///
    /// # Errors
    /// There is no such task or directory, or the call failed.
    pub async fn list_files(&mut self, wanted: &FileWanted) -> Result<Vec<v1::FileEntry>, OperatorError> {
        let mut files = self.files(wanted, v1::FileAction::List).await?;
        let mut entries = Vec::new();
        while let Some(chunk) = files.next().await? {
            entries.extend(chunk.entries);
        }
        Ok(entries)
    }

    /// Whether a task's sandbox contains any files. The files `stdout` and `stderr`, their rotated copies, and hidden
    /// files do not count. Leave `sandbox.path` empty.
    ///
    /// # Errors
    /// There is no such task, or the call failed.
    pub async fn has_files(&mut self, sandbox: &FileWanted) -> Result<bool, OperatorError> {
        Ok(self.list_files(sandbox).await?.iter().any(|entry| is_file_of_task(&entry.path)))
    }

    /// Reads a file to its current end.
    ///
    /// # Errors
    /// There is no such task or file, or the call failed.
    pub async fn read_file(&mut self, wanted: &FileWanted) -> Result<Files, OperatorError> {
        self.files(wanted, v1::FileAction::Read).await
    }

    /// Reads a file, and keeps reading appended data until the task has ended.
    ///
    /// # Errors
    /// There is no such task or file, or the call failed.
    pub async fn follow_file(&mut self, wanted: &FileWanted) -> Result<Files, OperatorError> {
        self.files(wanted, v1::FileAction::Follow).await
    }

    /// Reads as much of a task's `stdout` or `stderr` as the agent has kept, the oldest part first. Offsets count from
    /// the first byte that the task wrote. A gap between the offsets of two chunks means that the agent has removed the
    /// output in between.
    ///
    /// # Errors
    /// There is no such task or output, or the call failed.
    pub async fn read_output(&mut self, wanted: &FileWanted) -> Result<Files, OperatorError> {
        self.open(wanted, v1::FileAction::Read, true).await
    }

    /// Like [`Self::read_output`], but follows the output until the task has ended.
    ///
    /// # Errors
    /// There is no such task or output, or the call failed.
    pub async fn follow_output(&mut self, wanted: &FileWanted) -> Result<Files, OperatorError> {
        self.open(wanted, v1::FileAction::Follow, true).await
    }

    async fn files(&mut self, wanted: &FileWanted, action: v1::FileAction) -> Result<Files, OperatorError> {
        self.open(wanted, action, false).await
    }

    async fn open(
        &mut self,
        wanted: &FileWanted,
        action: v1::FileAction,
        whole_output: bool,
    ) -> Result<Files, OperatorError> {
        let request = v1::FileRequest {
            framework_id: wanted.framework.clone(),
            task_id: wanted.task.clone(),
            path: wanted.path.clone(),
            action: action.into(),
            offset: wanted.offset,
            length: 0,
            agent_id: wanted.agent.clone(),
            whole_output,
        };
        let chunks = self
            .ask(|mut client| {
                let request = request.clone();
                async move { client.read_files(request).await }
            })
            .await?;
        Ok(Files { chunks, operator: self.clone(), leader: self.discovery.connected() })
    }
}
