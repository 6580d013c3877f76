//! The session and the progress bar of an export or an import.

use crate::{
    master_option::MasterOption,
    task::exec::session::{Event, Session},
};
use anyhow::{Result, bail};
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use proffer_proto::v1::{VolumeImportOptions, VolumeRecord, VolumeTransfer, exec_input::Input};

/// Characters of the longest warning that is shown.
const WARNING_CHARACTERS_MAX: usize = 2000;

/// Starts an import, or an export if there are no options.
pub(super) async fn open(
    master: &MasterOption,
    volume: &VolumeRecord,
    import_options: Option<VolumeImportOptions>,
) -> Result<Session> {
    let transfer = VolumeTransfer { agent_id: volume.agent_id.clone(), volume_id: volume.id.clone(), import_options };
    Session::begin(&mut master.operator(), Input::Volume(transfer)).await
}

/// The agent's next bytes, after printing its warnings. None: the agent has confirmed that the transfer is complete.
pub(super) async fn receive(session: &mut Session, bar: &ProgressBar) -> Result<Option<Vec<u8>>> {
    loop {
        match session.next().await? {
            Event::Output(bytes) => return Ok(Some(bytes)),
            Event::Errors(warning) => {
                let warning = String::from_utf8_lossy(&warning);
                let line = proffer_client::printable::line(&warning, WARNING_CHARACTERS_MAX);
                bar.suspend(|| eprintln!("proffer: {line}"));
            }
            Event::Exit(0) => return Ok(None),
            Event::Exit(code) => bail!("the agent ended the transfer with code {code}"),
        }
    }
}

/// It shows only if standard error is a terminal.
pub(super) fn progress_bar(activity: &'static str, total_bytes: Option<u64>) -> ProgressBar {
    let template = match total_bytes {
        Some(_) => "{msg} {bar:20} {bytes}/{total_bytes} {bytes_per_sec} {eta}",
        None => "{msg} {spinner} {bytes} {bytes_per_sec}",
    };
    let bar = ProgressBar::with_draw_target(total_bytes, ProgressDrawTarget::stderr()).with_message(activity);
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style);
    }
    bar
}
