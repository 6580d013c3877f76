//! Streams and calls over gRPC.

use crate::connect::describe;
use framework_core::{CallEnd, CallId, Input, StreamEnd, StreamId};
use proffer_proto::{
    convert::{
        Invalid,
        scheduling::Request,
        status::{Problem, read},
    },
    v1::{self, scheduler_service_client::SchedulerServiceClient},
};
use proto_types::{
    SessionId,
    scheduling::{Call, NumberedEvent, Refusal, Reply, Subscribe},
    wording::span,
};
use std::time::Duration;
use tokio::{sync::mpsc, time::timeout};
use tonic::{Code, Status, transport::Channel};

/// A call counts as lost after this long without an answer. The timeout allows for calls that the master only answers
/// after a write to its log.
const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum size of a message. The master normally sends at most 1 MiB, but some messages cannot be split and are
/// larger.
const MESSAGE_BYTES_MAX: usize = 16 << 20;

pub(crate) fn client(channel: Channel) -> SchedulerServiceClient<Channel> {
    SchedulerServiceClient::new(channel)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

/// Opens an event stream, and forwards its events to the driver until the stream ends.
pub(crate) async fn forward_events(
    mut client: SchedulerServiceClient<Channel>,
    stream: StreamId,
    subscribe: Subscribe,
    inputs: mpsc::Sender<Input>,
) {
    let by_name = subscribe.by_name;
    let request = v1::SubscribeRequest::from(subscribe);
    let response = if by_name { client.subscribe_by_name(request).await } else { client.subscribe(request).await };
    let end = match response {
        Err(status) if by_name && status.code() == Code::Unimplemented => {
            StreamEnd::Refused(lacks_capability("named frameworks"))
        }
        Err(status) => stream_end(&status),
        Ok(response) => {
            let mut events = response.into_inner();
            loop {
                let event = match events.message().await {
                    Ok(Some(event)) => event,
                    Ok(None) => break StreamEnd::Broken("the master ended the stream".to_owned()),
                    Err(status) => break stream_end(&status),
                };
                let event = match NumberedEvent::try_from(event) {
                    Ok(event) => event,
                    Err(invalid) => break StreamEnd::Broken(format!("the master sent an invalid event: {invalid}")),
                };
                if inputs.send(Input::Event { stream, event }).await.is_err() {
                    return;
                }
            }
        }
    };
    // Sending only fails if the driver has stopped.
    let _ = inputs.send(Input::StreamEnded { stream, end }).await;
}

/// Makes a call, and sends its result to the driver.
pub(crate) async fn call(
    client: SchedulerServiceClient<Channel>,
    call: CallId,
    request: (SessionId, Call),
    inputs: mpsc::Sender<Input>,
) {
    let end = match timeout(CALL_TIMEOUT, send_request(client, request.into())).await {
        Err(_) => CallEnd::Lost(format!("no answer within {}", span(CALL_TIMEOUT))),
        Ok(Err(status)) => call_end(&status),
        Ok(Ok(Err(invalid))) => CallEnd::Lost(format!("the master sent an invalid answer: {invalid}")),
        Ok(Ok(Ok(reply))) => CallEnd::Reply(reply),
    };
    // Sending only fails if the driver has stopped.
    let _ = inputs.send(Input::CallEnded { call, end }).await;
}

async fn send_request(
    mut client: SchedulerServiceClient<Channel>,
    request: Request,
) -> Result<Result<Reply, Invalid>, Status> {
    Ok(match request {
        Request::Accept(request) => Reply::try_from(client.accept(request).await?.into_inner()),
        Request::Decline(request) => Reply::try_from(client.decline(request).await?.into_inner()),
        Request::Revive(request) => Reply::try_from(client.revive(request).await?.into_inner()),
        Request::Suppress(request) => Reply::try_from(client.suppress(request).await?.into_inner()),
        Request::SetDemands(request) => Reply::try_from(client.set_demands(request).await?.into_inner()),
        Request::Kill(request) => Reply::try_from(client.kill(request).await?.into_inner()),
        Request::Acknowledge(request) => Reply::try_from(client.acknowledge(request).await?.into_inner()),
        Request::Reconcile(request) => Reply::try_from(client.reconcile(request).await?.into_inner()),
        Request::SendMessage(request) => Reply::try_from(client.send_message(request).await?.into_inner()),
        Request::ShutdownExecutor(request) => Reply::try_from(client.shutdown_executor(request).await?.into_inner()),
        Request::Reserve(request) => Reply::try_from(client.reserve(request).await?.into_inner()),
        Request::Unreserve(request) => Reply::try_from(client.unreserve(request).await?.into_inner()),
        Request::DestroyVolume(request) => Reply::try_from(client.destroy_volume(request).await?.into_inner()),
        Request::WriteState(request) => Reply::try_from(client.write_state(request).await?.into_inner()),
        Request::KeepAlive(request) => Reply::try_from(client.keep_alive(request).await?.into_inner()),
        Request::UpdateFramework(request) => Reply::try_from(client.update_framework(request).await?.into_inner()),
        Request::Teardown(request) => Reply::try_from(client.teardown(request).await?.into_inner()),
        Request::Explain(request) => Reply::try_from(client.explain(request).await?.into_inner()),
    })
}

fn lacks_capability(what: &str) -> Refusal {
    Refusal::Invalid { field: "master".to_owned(), message: format!("lacks the capability for {what}; upgrade it") }
}

pub(crate) fn stream_end(status: &Status) -> StreamEnd {
    match read(status) {
        Some(Problem::NotLeader { leader }) => StreamEnd::NotLeader(leader),
        Some(Problem::TooSlow) => {
            tracing::warn!("the master ended the subscription: {}", status.message());
            StreamEnd::TooSlow
        }
        Some(Problem::Refused(refusal)) => StreamEnd::Refused(refusal),
        None => StreamEnd::Broken(describe(status)),
    }
}

pub(crate) fn call_end(status: &Status) -> CallEnd {
    match read(status) {
        Some(Problem::NotLeader { leader }) => CallEnd::NotLeader(leader),
        Some(Problem::Refused(refusal)) => CallEnd::Refused(refusal),
        // The message is too large, so a retry would fail too.
        None if status.code() == Code::OutOfRange => {
            CallEnd::Refused(Refusal::Invalid { field: String::new(), message: describe(status) })
        }
        None if status.code() == Code::Unimplemented => CallEnd::Refused(lacks_capability("this call")),
        Some(Problem::TooSlow) | None => CallEnd::Lost(describe(status)),
    }
}
