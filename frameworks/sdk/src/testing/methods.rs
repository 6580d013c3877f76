//! Encodes and decodes the requests and responses of `SchedulerService`'s unary methods, which are selected by name.

use proffer_proto::{
    convert::scheduling::{CallRequest, CallResponse, Request},
    v1,
};
use prost::Message;
use proto_types::{
    SessionId,
    scheduling::{Call, Reply},
};
use tonic::Status;

macro_rules! methods {
    ($($method:ident($request:ident) -> $response:ident,)*) => {
        /// Returns the name of the request's method, and the encoded request.
        pub(super) fn encode(request: Request) -> (&'static str, Vec<u8>) {
            match request {
                $(Request::$method(request) => (stringify!($method), request.encode_to_vec()),)*
            }
        }

        /// Validates a request, gives it to `master`, and encodes the response.
        pub(super) fn serve(
            method: &str,
            request: &[u8],
            master: impl FnOnce(SessionId, Call) -> Result<Reply, Status>,
        ) -> Result<Vec<u8>, Status> {
            match method {
                $(stringify!($method) => {
                    let (session, call, left_out) = decode::<v1::$request>(request)?.read()?;
                    let mut response = v1::$response::try_from(master(session, call)?)?;
                    response.add_left_out(left_out);
                    Ok(response.encode_to_vec())
                })*
                _ => Err(unknown(method)),
            }
        }

        pub(super) fn read_response(method: &str, response: &[u8]) -> Result<Reply, Status> {
            match method {
                $(stringify!($method) => Ok(Reply::try_from(decode::<v1::$response>(response)?)?),)*
                _ => Err(unknown(method)),
            }
        }
    };
}

methods! {
    Accept(AcceptRequest) -> AcceptResponse,
    Decline(DeclineRequest) -> DeclineResponse,
    Revive(ReviveRequest) -> ReviveResponse,
    Suppress(SuppressRequest) -> SuppressResponse,
    SetDemands(SetDemandsRequest) -> SetDemandsResponse,
    Kill(KillRequest) -> KillResponse,
    Acknowledge(AcknowledgeRequest) -> AcknowledgeResponse,
    Reconcile(ReconcileRequest) -> ReconcileResponse,
    SendMessage(SendMessageRequest) -> SendMessageResponse,
    ShutdownExecutor(ShutdownExecutorRequest) -> ShutdownExecutorResponse,
    Reserve(ReserveRequest) -> ReserveResponse,
    Unreserve(UnreserveRequest) -> UnreserveResponse,
    DestroyVolume(DestroyVolumeRequest) -> DestroyVolumeResponse,
    WriteState(WriteStateRequest) -> WriteStateResponse,
    KeepAlive(KeepAliveRequest) -> KeepAliveResponse,
    UpdateFramework(UpdateFrameworkRequest) -> UpdateFrameworkResponse,
    Teardown(TeardownRequest) -> TeardownResponse,
    Explain(ExplainRequest) -> ExplainResponse,
}

fn decode<M: Message + Default>(bytes: &[u8]) -> Result<M, Status> {
    M::decode(bytes).map_err(|error| Status::internal(error.to_string()))
}

fn unknown(method: &str) -> Status {
    Status::unimplemented(format!("SchedulerService has no unary method {method:?}"))
}
