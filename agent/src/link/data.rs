//! Files of sandboxes and volumes, and sessions in tasks, on connections of their own: a slow reader hurts nobody else.

use crate::{
    completed_tasks::CompletedTasks,
    exec::Sessions,
    read_model::Model,
    sandbox::{executor_files, files},
    volume_transfers::VolumeTransfers,
};
use agent_executor::{docker::Engine, layout::Layout};
use proffer_client::credentials::Credential;
use proffer_proto::v1::{
    AgentData, DataHeader, FileError, MasterData, agent_data::Data, agent_service_client::AgentServiceClient,
};
use proto_types::{TaskKey, files::FileRequest};
use std::sync::Arc;
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};
use tracing::{debug, warn};

/// Streams at once at most. More readers than this wait for the next try. Two for each of a hundred tasks that somebody
/// watches are not too many: each costs a connection and little else.
const STREAMS_MAX: usize = 256;

/// Chunks that wait for a slow reader: the file is read no faster than that.
const CHUNKS_MAX: usize = 4;

#[derive(Debug, thiserror::Error)]
enum StreamError {
    #[error(transparent)]
    Connect(#[from] proffer_client::channel::Error),
    #[error("the stream is closed")]
    Closed,
    #[error(transparent)]
    Call(#[from] Status),
}

#[derive(Debug)]
pub(crate) enum Purpose {
    Files(FileRequest),
    Session(TaskKey),
    Volume,
}

#[derive(Debug, Clone)]
pub(crate) struct DataStreams {
    layout: Layout,
    model: Model,
    completed_tasks: CompletedTasks,
    credential: Credential,
    sessions: Sessions,
    volumes: VolumeTransfers,
    streams: Arc<Semaphore>,
}

impl DataStreams {
    pub(crate) fn new(
        layout: Layout,
        model: Model,
        completed_tasks: CompletedTasks,
        credential: Credential,
        engine: Engine,
        volumes: VolumeTransfers,
    ) -> Self {
        let sessions = Sessions::new(layout.clone(), model.clone(), engine);
        let streams = Arc::new(Semaphore::new(STREAMS_MAX));
        Self { layout, model, completed_tasks, credential, sessions, volumes, streams }
    }

    pub(crate) fn admitted_by(&self, address: &str) {
        self.model.admitted_by(address);
    }

    /// Opens a stream to the master and serves what it asked for.
    pub(crate) fn open(&self, address: &str, token: String, purpose: Purpose) {
        let Ok(permit) = Arc::clone(&self.streams).try_acquire_owned() else {
            warn!("refused a file transfer, because {STREAMS_MAX} transfers are already open");
            return;
        };
        let this = self.clone();
        let address = address.to_owned();
        tokio::spawn(async move {
            if let Err(why) = Box::pin(this.serve(&address, token, purpose)).await {
                debug!(%address, "a file transfer failed: {}", proffer_client::exit::chain(&why));
            }
            drop(permit);
        });
    }

    async fn serve(&self, address: &str, token: String, purpose: Purpose) -> Result<(), StreamError> {
        let channel = proffer_client::channel::to_master(address, &self.credential).await?;
        let (sender, receiver) = mpsc::channel(CHUNKS_MAX);
        let is_files = matches!(purpose, Purpose::Files(_));
        let header = Data::Header(DataHeader { token, session: !is_files, confirms_end: is_files });
        sender.send(AgentData { data: Some(header) }).await.map_err(|_| StreamError::Closed)?;
        let mut client = AgentServiceClient::new(channel);
        let opening = async { Ok::<_, Status>(client.data(ReceiverStream::new(receiver)).await?.into_inner()) };
        let served = match purpose {
            Purpose::Files(request) => self.send_files(&request, opening, sender).await,
            Purpose::Session(key) => {
                let mut incoming = opening.await?;
                let failure = self.sessions.serve(&key, &mut incoming, &sender).await.err();
                end_session(failure.map(|error| error.to_string()), incoming, sender).await
            }
            Purpose::Volume => {
                let mut incoming = opening.await?;
                let failure = self.volumes.serve(&mut incoming, &sender).await.err();
                end_session(failure.map(|error| error.to_string()), incoming, sender).await
            }
        };
        Ok(served?)
    }

    async fn send_files(
        &self,
        request: &FileRequest,
        opening: impl Future<Output = Result<Streaming<MasterData>, Status>>,
        sender: mpsc::Sender<AgentData>,
    ) -> Result<(), Status> {
        let producing = async move {
            let root = executor_files::root(&self.layout, &self.model, &self.completed_tasks, request).await;
            let last = match files::send(&root, request, &self.model, &sender).await {
                Ok(()) => Data::Complete(true),
                Err(error) => Data::Error(FileError { not_found: error.is_not_found(), message: error.to_string() }),
            };
            let _ = sender.send(AgentData { data: Some(last) }).await;
        };
        let reading = async { read_to_end(opening.await?).await };
        tokio::pin!(producing, reading);
        tokio::select! {
            // All is sent once the stream of chunks has ended; then the master ends its side.
            () = &mut producing => reading.await,
            read = &mut reading => read,
        }
    }
}

async fn end_session(
    failure: Option<String>,
    incoming: Streaming<MasterData>,
    sender: mpsc::Sender<AgentData>,
) -> Result<(), Status> {
    if let Some(message) = failure {
        let _ = sender.send(AgentData { data: Some(Data::Error(FileError { not_found: false, message })) }).await;
    }
    drop(sender);
    read_to_end(incoming).await
}

/// Keeps the connection open until the master has all that was sent.
async fn read_to_end(mut incoming: Streaming<MasterData>) -> Result<(), Status> {
    while incoming.message().await?.is_some() {}
    Ok(())
}
