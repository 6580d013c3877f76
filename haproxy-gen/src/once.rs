//! `--once` and `--dry-run`: writes the files, or prints what would change in them, without a running HAProxy.

use crate::{
    Error, JoinError, Options,
    config::{Copies, Generated, Generator},
    driver::validate,
    haproxy::{files::Files, program::Program},
    saved_state::SavedState,
    source::{self, SourceMetrics},
    status::Status,
};
use proffer_client::discovery::{Discovery, Store};
use proffer_framework::{MasterAddress, operator::Operator};
use proffer_server::shutdown::CancellationToken;
use similar::TextDiff;
use std::{io::Write, path::Path};

pub(crate) async fn write(
    options: &Options,
    program: &Program,
    masters: Option<Discovery>,
    stop: CancellationToken,
) -> Result<(), Error> {
    let files = Files::open(&options.dir).map_err(|error| Error::Directory(error.into()))?;
    let mut saved = SavedState::read(&files);
    let (generator, generated) = generate(options, program, &files, &saved, masters, stop).await?;
    generator.remember(&mut saved);
    let written = files.accept(&generated.rendered).and_then(|()| saved.write(&files));
    written.map_err(|error| Error::Directory(error.into()))?;
    generator.prune(&generated.rendered);
    Ok(())
}

/// Prints what would change in the configuration.
pub(crate) async fn compare(mut options: Options, program: &Program, stop: CancellationToken) -> Result<(), Error> {
    // It changes nothing, so it does not join. It borrows the certificate of the haproxy-gen in that directory.
    let credential = membership::credential_in(&options.dir).map_err(JoinError::from)?;
    options.default_stats(credential.is_some());
    Store::of_server(&options.dir).read_only().adopt();
    // As when it runs, a secured cluster has a master on this machine unless another is named.
    let masters =
        options.master.as_deref().or(credential.as_ref().map(|_| "")).and_then(|list| MasterAddress::list(list).ok());
    let masters = masters.map(|masters| Operator::of(masters).discovery().clone());
    credential.unwrap_or_else(source::no_credential).adopt();
    let scratch = tempfile::tempdir().map_err(Error::TempDir)?;
    let files = Files::open(scratch.path()).map_err(|error| Error::Directory(error.into()))?;
    let directory = options.dir.canonicalize().unwrap_or_else(|_| options.dir.clone());
    let text = |path: &Path| std::fs::read_to_string(path).unwrap_or_default();
    let saved = serde_json::from_str(&text(&directory.join("memory.json"))).unwrap_or_default();
    // There may be none, or none that this user may read.
    let _ = Copies::in_directory(files.directory()).import(&Copies::in_directory(&directory));
    let (_, generated) = generate(&options, program, &files, &saved, masters, stop).await?;
    // What HAProxy had a look at lies elsewhere, and is the same otherwise.
    let place = |path: &Path| path.display().to_string();
    let after = generated.rendered.config.replace(&place(files.directory()), &place(&directory));
    let path = directory.join("haproxy.cfg");
    let before = text(&path);
    let difference = TextDiff::from_lines(&before, &after);
    let shown = difference.unified_diff().header(&place(&path), &place(&path)).to_string();
    // Whoever reads it may have seen enough.
    let _ = std::io::stdout().write_all(shown.as_bytes());
    Ok(())
}

/// What HAProxy would take for what runs now. What is left out is logged.
async fn generate(
    options: &Options,
    program: &Program,
    files: &Files,
    saved: &SavedState,
    masters: Option<Discovery>,
    stop: CancellationToken,
) -> Result<(Generator, Generated), Error> {
    let metrics = SourceMetrics::default();
    let mut snapshots = source::follow(&options.locate_source(masters), saved.task_health(), metrics, stop);
    let first = snapshots.wait_for(|snapshot| snapshot.apps.is_some() || snapshot.away.is_some()).await;
    let snapshot = first.map(|snapshot| (*snapshot).clone()).map_err(|_| Error::Stopped)?;
    let Some(apps) = &snapshot.apps else {
        return Err(Error::Away(snapshot.away.clone().unwrap_or_default()));
    };
    let mut generator = Generator::of(options, options.listen, files, program, saved);
    generator.set_stable_range(snapshot.stable_range);
    let generated =
        validate(&mut generator, files, program, apps, None).await.map_err(|error| Error::Nothing(error.into()))?;
    if let Some(fault) = generator.fault() {
        return Err(Error::Nothing(proffer_client::exit::chain(fault).into()));
    }
    let mut status = Status::default();
    status.note(&generated.built);
    status.note_certificates(generator.certificates());
    Ok((generator, generated))
}
