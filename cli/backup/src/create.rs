//! Copies the state of a running cluster into the draft of a backup.

use super::{
    file::Writer,
    frameworks::{self, Framework},
};
use anyhow::{Context, Result, anyhow, ensure};
use clap::Args;
use framework_durable::backup;
use proffer_client::framework_api::Unanswered;
use proffer_framework::{
    Refusal,
    operator::{Operator, OperatorError, v1},
};
use proffer_proto::{
    convert::status::is_unknown_call,
    storage::v1::{AccountingBackup, FrameworkBackup, backup_record::Content},
    v1::backup_service_client::BackupServiceClient,
};
use prost::Message;
use proto_types::release::Release;
use reqwest::Method;
use std::{io::BufWriter, path::Path, time::Duration};
use tempfile::NamedTempFile;
use tonic::Status;

/// How long the master may be silent between two chunks.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The first version whose batch framework serves its records for a backup.
const ACCOUNTING_SINCE: &str = "0.4.0";

/// What a backup leaves out.
#[derive(Debug, Args)]
pub struct Omissions {
    /// Leave out the framework with this name, for example because it is down. Default: fail if one is down.
    #[arg(long, value_name = "FRAMEWORK")]
    without: Vec<String>,
    /// Leave out the accounting's records, for example because their database is down or has its own backups.
    #[arg(long)]
    without_accounting: bool,
}

type Draft = Writer<BufWriter<NamedTempFile>>;

/// Fills the draft of the file at `path`, and returns it with the names of its parts. Dropping the future removes it.
pub async fn create(
    mut operator: Operator,
    options: &Omissions,
    draft: NamedTempFile,
    path: &Path,
) -> Result<(NamedTempFile, Vec<String>)> {
    let unwritten = || format!("cannot write {}", path.display());
    let found = frameworks::find(&mut operator).await;
    if found
        .as_ref()
        .is_err_and(|error| matches!(error.downcast_ref(), Some(OperatorError::Refused(Refusal::Unauthorized(_)))))
    {
        // The list only needs `view`. This refusal names what a backup needs.
        Box::pin(copy_master(&mut operator, &mut Writer::new(std::io::sink(), false)?)).await?;
    }
    let mut frameworks = found?;
    for name in options.without.iter().filter(|name| frameworks.iter().all(|framework| framework.name != **name)) {
        eprintln!("warning: --without {name} has no effect, because no framework of this name has stored state");
    }
    frameworks.retain(|framework| !options.without.contains(&framework.name));
    // The frameworks come first, so that the registry has every agent and reservation that they know.
    let mut states = Vec::new();
    let mut accounted = Vec::new();
    for framework in &frameworks {
        let name = &framework.name;
        let state = read_framework(framework).await.with_context(|| format!("cannot back up the framework {name}"))?;
        if framework.role == "batch" && !options.without_accounting {
            match Release::of(&state.version) < Release::of(ACCOUNTING_SINCE) {
                true => warn_of_earlier_release(name),
                false => accounted.push(framework),
            }
        }
        states.push(state);
    }
    let mut draft = Writer::new(BufWriter::new(draft), !accounted.is_empty()).with_context(unwritten)?;
    for state in states {
        draft.add(Content::Framework(state)).with_context(unwritten)?;
    }
    copy_master(&mut operator, &mut draft).await.context("cannot back up the master")?;
    // The records come last, so that they include every job that the stored state has forgotten.
    for framework in accounted {
        let failed =
            || format!("cannot back up the accounting of {}, which --without-accounting leaves out", framework.name);
        Box::pin(copy_accounting(framework, &mut draft)).await.with_context(failed)?;
    }
    let draft = draft.finish().and_then(|draft| draft.into_inner().map_err(std::io::IntoInnerError::into_error));
    let parts = ["master".to_owned()].into_iter().chain(frameworks.into_iter().map(|one| one.name)).collect();
    Ok((draft.with_context(unwritten)?, parts))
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

async fn copy_accounting(framework: &Framework, draft: &mut Draft) -> Result<()> {
    let name = &framework.name;
    let mut query = None::<String>;
    while let Some(page) = framework.ask_if_known(&Method::GET, batch::backup::PATH, query.as_deref()).await? {
        query = serde_json::from_slice::<batch::backup::Page>(&page).context("its answer has no records")?.next_query();
        if query.is_none() {
            return Ok(());
        }
        let part = AccountingBackup { framework: name.clone(), page: page.into() };
        draft.add(Content::Accounting(part)).context("cannot write the file")?;
    }
    ensure!(query.is_none(), "an instance of an earlier release has taken over; try again");
    warn_of_earlier_release(name);
    Ok(())
}

fn warn_of_earlier_release(name: &str) {
    eprintln!("warning: the backup lacks the accounting of {name}, which runs an earlier release");
}

async fn copy_master(operator: &mut Operator, draft: &mut Writer<impl std::io::Write>) -> Result<()> {
    let chunks = operator.call(|channel| async move {
        let mut client = BackupServiceClient::new(channel).max_decoding_message_size(usize::MAX);
        client.read_backup(v1::ReadBackupRequest {}).await.map_err(|status| match is_unknown_call(&status) {
            true => Status::failed_precondition("it runs a release without backups; upgrade it"),
            false => status,
        })
    });
    let mut chunks = chunks.await?;
    loop {
        let chunk = tokio::time::timeout(TIMEOUT, chunks.message()).await.context("it has stopped answering")?;
        let chunk = chunk.map_err(|status| anyhow!("{}; try again", status.message()))?;
        let chunk = chunk.context("its answer ended early; try again")?;
        let is_last = chunk.is_last;
        draft.add(Content::Master(chunk)).context("cannot write the file")?;
        if is_last {
            return Ok(());
        }
    }
}
