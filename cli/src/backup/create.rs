//! `proffer backup create`.

use super::{
    file::Writer,
    frameworks::{self, Framework},
};
use crate::{interrupts::Interrupts, master_option::MasterOption, output, usage};
use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use framework_durable::backup;
use kit::servers::Unanswered;
use proffer_framework::operator::{Operator, v1};
use proffer_proto::{
    convert::status::is_unknown_call,
    storage::v1::{FrameworkBackup, backup_record::Content},
    v1::backup_service_client::BackupServiceClient,
};
use prost::Message;
use proto_types::wording;
use reqwest::Method;
use std::{
    fs::File,
    io::BufWriter,
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};
use tempfile::NamedTempFile;
use tonic::Status;

/// How long the master may be silent between two chunks.
const PATIENCE: Duration = Duration::from_secs(60);

/// What `backup create` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// File to write. It contains the cluster's keys, so only you can read it. An existing file is replaced once the
    /// new one is complete.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// Leave out the framework with this name, for example because it is down. Default: fail if one is down.
    #[arg(long, value_name = "FRAMEWORK")]
    without: Vec<String>,
    #[command(flatten)]
    master: MasterOption,
}

type Draft = Writer<BufWriter<NamedTempFile>>;

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    let mut interrupts = Interrupts::listen()?;
    // The draft is removed when its future is dropped.
    tokio::select! {
        created = create(&options) => created.map(|()| ExitCode::SUCCESS),
        () = interrupts.next() => Ok(ExitCode::from(130)),
    }
}

async fn create(options: &Options) -> Result<()> {
    let shown = options.file.display();
    let path = options.file.canonicalize().unwrap_or_else(|_| options.file.clone());
    if path.exists() && !path.is_file() {
        return Err(usage(format!("{shown} is not a regular file; name a file, such as proffer.backup")));
    }
    let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let draft = tempfile::Builder::new().prefix(".proffer-backup-").tempfile_in(directory);
    let draft = draft.map_err(|error| usage(format!("cannot write {shown}: {error}")))?;
    let unwritten = || format!("cannot write {shown}");
    let mut draft = Writer::new(BufWriter::new(draft)).with_context(unwritten)?;
    let mut operator = options.master.operator();
    let mut frameworks = frameworks::find(&mut operator).await?;
    frameworks.retain(|framework| !options.without.contains(&framework.name));
    // The frameworks come first, so that the registry has every agent and reservation that they know.
    for framework in &frameworks {
        let name = &framework.name;
        let state = read_framework(framework).await.with_context(|| format!("cannot back up the framework {name}"))?;
        draft.add(Content::Framework(state)).with_context(unwritten)?;
    }
    copy_master(&mut operator, &mut draft).await.context("cannot back up the master")?;
    let bytes = finish(draft, &path, directory).with_context(unwritten)?;
    let parts: Vec<&str> = ["master"].into_iter().chain(frameworks.iter().map(|one| &*one.name)).collect();
    output::text(&format!("wrote {shown} ({}) with the state of: {}", wording::bytes(bytes), parts.join(", ")))?;
    Ok(())
}

async fn read_framework(framework: &Framework) -> Result<FrameworkBackup> {
    let name = &framework.name;
    let body = framework.ask(&Method::GET, backup::PATH).await.map_err(|error| match error.is::<Unanswered>() {
        true => anyhow!("{error}; start it, or leave it out with --without {name}"),
        false => error,
    })?;
    let state = FrameworkBackup::decode(body).context("its answer is not a backup")?;
    ensure!(state.name == *name, "it is not running; start it, or leave it out with --without {name}");
    Ok(state)
}

async fn copy_master(operator: &mut Operator, draft: &mut Draft) -> Result<()> {
    let chunks = operator.call(|channel| async move {
        let mut client = BackupServiceClient::new(channel).max_decoding_message_size(usize::MAX);
        client.read_backup(v1::ReadBackupRequest {}).await.map_err(|status| match is_unknown_call(&status) {
            true => Status::failed_precondition("it runs a release without backups; upgrade it"),
            false => status,
        })
    });
    let mut chunks = chunks.await?;
    loop {
        let chunk = tokio::time::timeout(PATIENCE, chunks.message()).await.context("it has stopped answering")?;
        let chunk = chunk.map_err(|status| anyhow!("{}; try again", status.message()))?;
        let chunk = chunk.context("its answer ended early; try again")?;
        let is_last = chunk.is_last;
        draft.add(Content::Master(chunk)).context("cannot write the file")?;
        if is_last {
            return Ok(());
        }
    }
}

/// Puts the draft in its place durably, and returns its size.
fn finish(draft: Draft, path: &Path, directory: &Path) -> Result<u64> {
    let draft = draft.finish()?.into_inner().map_err(std::io::IntoInnerError::into_error)?;
    draft.as_file().sync_all()?;
    let file = draft.persist(path).map_err(|failed| failed.error)?;
    File::open(directory)?.sync_all()?;
    Ok(file.metadata()?.len())
}
