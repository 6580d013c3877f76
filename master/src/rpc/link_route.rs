//! Serves the agents' links with small buffers. Those of the generated server take 16 KiB for each idle agent.

use super::agent::AgentHandler;
use axum::extract::Request;
use proffer_proto::{
    convert::registration::AGENT_MESSAGE_BYTES_MAX,
    v1::{AgentMessage, MasterMessage, agent_service_server::AgentService},
};
use std::sync::Arc;
use tonic::{
    codec::{BufferSettings, Codec},
    server::Grpc,
    service::Routes,
};
use tonic_prost::ProstCodec;
use tower::service_fn;

const PATH: &str = "/proffer.v1.AgentService/Link";

/// The first size of a buffer. It grows with the messages.
const BUFFER_BYTES: usize = 512;

/// Waiting messages are sent together up to this size, as in the generated server.
const BATCH_BYTES: usize = 32 << 10;

type Generated = ProstCodec<MasterMessage, AgentMessage>;

struct SmallBuffers;

impl Codec for SmallBuffers {
    type Encode = MasterMessage;
    type Decode = AgentMessage;
    type Encoder = <Generated as Codec>::Encoder;
    type Decoder = <Generated as Codec>::Decoder;

    fn encoder(&mut self) -> Self::Encoder {
        Generated::raw_encoder(BufferSettings::new(BUFFER_BYTES, BATCH_BYTES))
    }

    fn decoder(&mut self) -> Self::Decoder {
        Generated::raw_decoder(BufferSettings::new(BUFFER_BYTES, BATCH_BYTES))
    }
}

/// This route takes precedence over that of the whole service.
pub(super) fn add(routes: Routes, agents: Arc<AgentHandler>) -> Routes {
    let serve = move |request: Request| async move {
        let link = service_fn(move |request| {
            let agents = Arc::clone(&agents);
            async move { agents.link(request).await }
        });
        Grpc::new(SmallBuffers).max_decoding_message_size(AGENT_MESSAGE_BYTES_MAX).streaming(link, request).await
    };
    routes.into_axum_router().route(PATH, axum::routing::any(serve)).into()
}
