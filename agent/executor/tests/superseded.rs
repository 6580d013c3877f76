//! An executor whose tasks another start of it has taken over ends by itself.

use agent_executor::{Options, isolation::Choice};
use executor_core::Identity;
use proffer_proto::v1::{
    ExecutorCall, ExecutorEvent,
    executor_service_server::{ExecutorService, ExecutorServiceServer},
};
use proffer_server::{origin_check::OriginCheck, shutdown::CancellationToken};
use proto_types::{ExecutorId, FrameworkId};
use std::time::Duration;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming};

/// An agent that has started the executor anew meanwhile.
struct Agent;

#[tonic::async_trait]
impl ExecutorService for Agent {
    type AttachStream = ReceiverStream<Result<ExecutorEvent, Status>>;

    async fn attach(&self, _: Request<Streaming<ExecutorCall>>) -> Result<Response<Self::AttachStream>, Status> {
        let (sender, receiver) = tokio::sync::mpsc::channel(1);
        let superseded = Status::failed_precondition("a newer process of this executor has taken over its tasks");
        sender.send(Err(superseded)).await.map_err(|_| Status::internal("nobody listens"))?;
        Ok(Response::new(ReceiverStream::new(receiver)))
    }
}

#[harness::test]
async fn a_superseded_executor_ends() {
    let directory = harness::directory("files").unwrap();
    let socket = directory.path().join("agent.sock");
    let listener = proffer_server::listen::unix(&socket).unwrap();
    let router = tonic::service::Routes::new(ExecutorServiceServer::new(Agent)).prepare().into_axum_router();
    tokio::spawn(proffer_server::serve::serve(listener, OriginCheck::default(), router, CancellationToken::new()));
    let options = Options {
        identity: Identity {
            framework: FrameworkId::new("f").unwrap(),
            executor: ExecutorId::built_in(),
            token: "old".to_owned(),
            pid: std::process::id(),
        },
        socket,
        directory: directory.path().to_owned(),
        isolation: Choice::Posix,
        docker: Default::default(),
        pids_max: 0,
        cache: directory.path().join("cache"),
    };
    let ended = tokio::time::timeout(Duration::from_secs(20), agent_executor::run(options)).await;
    ended.expect("it must not try for ever").unwrap();
}
