//! Streams the master's part of a backup to an administrator.

use super::failed;
use crate::{driver::Message, shared::Shared};
use access::Permissions;
use coordination::restore;
use membership::{Member, wire};
use proffer_proto::v1::{
    BackupChunk, BackupCluster, ReadBackupRequest,
    backup_service_server::{BackupService, BackupServiceServer},
};
use proffer_server::gate::Caller;
use proto_types::release;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, service::Routes};

/// The most bytes of the registry in one chunk.
const CHUNK_BYTES: usize = 512 * 1024;

/// The history leaves out entries that came from the reader's database. No database has this id.
const READER: &str = "backup";

type Chunks = mpsc::Sender<Result<BackupChunk, Status>>;

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    routes.add_service(BackupServiceServer::new(BackupHandler(shared.clone())))
}

struct BackupHandler(Shared);

#[tonic::async_trait]
impl BackupService for BackupHandler {
    type ReadBackupStream = ReceiverStream<Result<BackupChunk, Status>>;

    async fn read_backup(
        &self,
        request: Request<ReadBackupRequest>,
    ) -> Result<Response<Self::ReadBackupStream>, Status> {
        let caller = Caller::of(request.extensions());
        // With the key in a backup, its reader could become anybody.
        caller.require_all(&Permissions::all()).map_err(|lack| Status::permission_denied(caller.refused(lack).0))?;
        let Shared { handle, security, .. } = &self.0;
        let inputs = handle.inputs().await?;
        let model = handle.model()?;
        let (answer, snapshot) = oneshot::channel();
        inputs.send(Message::Snapshot(answer)).await.map_err(|_| handle.not_leader())?;
        let snapshot = snapshot.await.map_err(|_| handle.not_leader())?;
        let cluster = BackupCluster {
            cluster_id: model.cluster.to_string(),
            epoch: model.epoch.0,
            version: release::VERSION.to_owned(),
            created_ms: proffer_client::datetime::now(),
            key: security.member.master_key().map_err(|error| failed(&error))?.unwrap_or_default(),
        };
        let registry = tokio::task::spawn_blocking(move || restore::encode(&snapshot));
        let registry = registry.await.map_err(|error| failed(&error))?;
        let (chunks, stream) = mpsc::channel(1);
        let member = security.member.clone();
        tokio::spawn(async move {
            if let Err(status) = Box::pin(send_all(&chunks, cluster, &registry, &member)).await {
                // The caller may have hung up.
                let _ = chunks.send(Err(status)).await;
            }
        });
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

async fn send_all(chunks: &Chunks, cluster: BackupCluster, registry: &[u8], member: &Member) -> Result<(), Status> {
    let created_ms = cluster.created_ms;
    send(chunks, BackupChunk { cluster: Some(cluster), ..BackupChunk::default() }).await?;
    for piece in registry.chunks(CHUNK_BYTES) {
        send(chunks, BackupChunk { registry: piece.to_vec(), ..BackupChunk::default() }).await?;
    }
    member.flush().await;
    // A busy cluster adds entries all the time, so each log ends with the first batch that is newer than the backup.
    let mut store = String::new();
    let mut after = 0;
    let mut goes_on = true;
    while goes_on {
        let batch = member.audit_log().read(READER, &store, after).await.map_err(|error| failed(&error))?;
        goes_on = batch.entries.iter().any(|entry| entry.time_ms <= created_ms);
        store = batch.store;
        after = batch.position;
        let audit = batch.entries.into_iter().map(wire::entry).collect();
        send(chunks, BackupChunk { audit, ..BackupChunk::default() }).await?;
    }
    after = 0;
    goes_on = true;
    while goes_on {
        let batch = member.events().read(READER, &store, after).await.map_err(|error| failed(&error))?;
        goes_on = batch.entries.iter().any(|event| event.time_ms <= created_ms);
        store = batch.store;
        after = batch.position;
        let events = batch.entries.into_iter().map(wire::event).collect();
        send(chunks, BackupChunk { events, ..BackupChunk::default() }).await?;
    }
    send(chunks, BackupChunk { is_last: true, ..BackupChunk::default() }).await
}

async fn send(chunks: &Chunks, chunk: BackupChunk) -> Result<(), Status> {
    chunks.send(Ok(chunk)).await.map_err(|_| Status::cancelled("the caller has hung up"))
}
