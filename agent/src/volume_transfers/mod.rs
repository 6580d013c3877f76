//! Exports and imports the files of volumes, for callers that the master has authorised.

mod files;
mod lock;
mod pipes;

pub(crate) use lock::{LockedVolumes, Locks};

use agent_executor::{layout::Layout, sandbox::replacement};
use pipes::{Reader, Writer};
use proffer_proto::v1::{AgentData, ExecOutput, MasterData, agent_data::Data, exec_input::Input, exec_output::Output};
use proto_types::VolumeId;
use std::io;
use tokio::{sync::mpsc, task::spawn_blocking};
use tonic::Streaming;

/// Messages that wait in each direction.
const MESSAGES_MAX: usize = 4;

#[derive(Debug, Clone)]
pub(crate) struct VolumeTransfers {
    layout: Layout,
    locks: Locks,
}

impl VolumeTransfers {
    /// Also removes the files of imports that the agent's previous run did not finish.
    pub(crate) fn start(layout: Layout, locks: Locks) -> Self {
        let leftovers = replacement::leftovers(&layout);
        let this = Self { layout: layout.clone(), locks };
        if !leftovers.is_empty() {
            spawn_blocking(move || replacement::remove_leftovers(&layout, &leftovers));
        }
        this
    }

    /// Serves one transfer until it is complete or the master's stream ends. The caller reads the error.
    pub(crate) async fn serve(&self, from: &mut Streaming<MasterData>, to: &mpsc::Sender<AgentData>) -> io::Result<()> {
        let Ok(Some(MasterData { input, volume_bytes, .. })) = from.message().await else { return Ok(()) };
        let Some(Input::Volume(transfer)) = input.and_then(|input| input.input) else {
            return Err(io::Error::other("the first message must be volume"));
        };
        let id: VolumeId = transfer.volume_id.parse().map_err(io::Error::other)?;
        let lock = self.locks.take(&id).await?;
        let volume = files::Volume { layout: self.layout.clone(), id, size: volume_bytes };
        let (inputs, received) = mpsc::channel(MESSAGES_MAX);
        let (sender, mut outputs) = mpsc::channel(MESSAGES_MAX);
        // When this function returns, the channels close. Then the thread fails, cleans up and unlocks the volume.
        let working = spawn_blocking(move || {
            let _lock = lock;
            let writer = Writer(sender);
            match transfer.import_options {
                Some(options) => volume.import(options, Reader::new(received, &writer), &writer),
                None => volume.export(&writer),
            }
        });
        let listening = async {
            while let Ok(Some(message)) = from.message().await {
                if let Some(input) = message.input.and_then(|input| input.input) {
                    // If the thread has ended, its result says why.
                    let _ = inputs.send(input).await;
                }
            }
        };
        let send = |output| to.send(AgentData { data: Some(Data::Output(ExecOutput { output: Some(output) })) });
        let answering = async {
            while let Some(output) = outputs.recv().await {
                send(output).await.map_err(|_| pipes::interrupted())?;
            }
            working.await??;
            send(Output::ExitCode(0)).await.map_err(|_| pipes::interrupted())
        };
        tokio::select! {
            () = listening => Ok(()),
            ended = answering => ended,
        }
    }
}
