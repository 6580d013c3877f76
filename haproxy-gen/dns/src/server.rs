//! Receives queries over UDP and TCP, and sends the responses.

use super::{
    answer::{Authority, Reply},
    forward::Forwarder,
    metrics::{Metrics, NameScope},
};
use hickory_server::{
    net::{NetError, runtime::Time, xfer::Protocol},
    proto::{
        op::{Edns, Header, HeaderCounts, Metadata, OpCode, ResponseCode},
        rr::DNSClass,
        serialize::binary::BinEncoder,
    },
    server::{Request, RequestHandler, ResponseHandler, ResponseInfo},
    zone_handler::MessageResponseBuilder,
};
use std::{iter::empty, sync::Arc, time::Instant};

/// The largest datagram that is sent, whatever the other side would take: larger ones may be cut on their way and get lost.
pub(crate) const DATAGRAM_BYTES_MAX: u16 = 1232;

/// What everybody takes.
const DATAGRAM_BYTES_MIN: u16 = 512;

/// What is said about the message itself takes so much.
const EDNS_BYTES: u16 = 11;

/// Answers questions: those about names here at once, others by asking others.
#[derive(Clone)]
pub(crate) struct Handler {
    pub(crate) authority: Arc<Authority>,
    pub(crate) forwarder: Arc<Forwarder>,
    pub(crate) metrics: Metrics,
}

#[async_trait::async_trait]
impl RequestHandler for Handler {
    async fn handle_request<R: ResponseHandler, T: Time>(&self, request: &Request, responder: R) -> ResponseInfo {
        let begun = Instant::now();
        let (scope, reply) = self.reply(request).await;
        self.metrics.on_answer(scope, reply.code, begun.elapsed());
        self.send(request, reply, responder).await.unwrap_or_else(|error| {
            tracing::debug!(%error, to = %request.src(), "cannot send an answer");
            let metadata = Metadata::response_from_request(&request.metadata);
            Header { metadata, counts: HeaderCounts::default() }.into()
        })
    }
}

impl Handler {
    async fn reply(&self, request: &Request) -> (NameScope, Reply) {
        let [query] = request.queries.queries() else {
            return (NameScope::Other, Reply::bare(ResponseCode::FormErr));
        };
        let query = query.original();
        let is_own = self.authority.holds(&query.name);
        let scope = if is_own { NameScope::Own } else { NameScope::Other };
        let refused = if request.edns.as_ref().is_some_and(|edns| edns.version() > 0) {
            Some(ResponseCode::BADVERS)
        } else if request.metadata.op_code != OpCode::Query {
            Some(ResponseCode::NotImp)
        } else {
            (query.query_class != DNSClass::IN).then_some(ResponseCode::Refused)
        };
        let reply = match refused {
            Some(code) => Reply::bare(code),
            None if is_own => self.authority.answer(query),
            None => self.forwarder.ask(query, request).await,
        };
        (scope, reply)
    }

    async fn send(
        &self,
        request: &Request,
        mut reply: Reply,
        mut responder: impl ResponseHandler,
    ) -> Result<ResponseInfo, NetError> {
        let edns = request.edns.as_ref().map(|theirs| {
            let mut ours = Edns::new();
            ours.set_max_payload(theirs.max_payload().clamp(DATAGRAM_BYTES_MIN, DATAGRAM_BYTES_MAX));
            ours.set_dnssec_ok(theirs.flags().dnssec_ok);
            ours
        });
        let room = match request.protocol() {
            Protocol::Udp => edns.as_ref().map_or(DATAGRAM_BYTES_MIN, Edns::max_payload),
            _ => u16::MAX,
        };
        let mut metadata = Metadata::response_from_request(&request.metadata);
        metadata.response_code = reply.code;
        metadata.authoritative = reply.authoritative;
        metadata.authentic_data = reply.authentic;
        metadata.recursion_available = self.forwarder.can_forward();
        metadata.truncation = fit(request, metadata, &mut reply, room - EDNS_BYTES);
        let builder = MessageResponseBuilder::new(&request.queries, edns.as_ref());
        let Reply { answers, authorities, additionals, .. } = &reply;
        responder.send_response(builder.build(metadata, answers, authorities, empty(), additionals)).await
    }
}

/// Leaves out what has no room; whether that is more than what was only sent along. Who is told so asks again over TCP, or
/// takes what there is.
fn fit(request: &Request, metadata: Metadata, reply: &mut Reply, room: u16) -> bool {
    let Reply { answers, authorities, additionals, .. } = reply;
    let mut scratch = Vec::new();
    let mut encoder = BinEncoder::new(&mut scratch);
    encoder.set_max_size(room);
    let builder = MessageResponseBuilder::new(&request.queries, None);
    let whole = builder.build(metadata, &*answers, &*authorities, empty(), &*additionals);
    // What cannot be written at all is found out when it is sent.
    let Ok(written) = whole.destructive_emit(&mut encoder).map(|written| written.counts()) else { return false };
    let is_cut = usize::from(written.answers) < answers.len() || usize::from(written.authorities) < authorities.len();
    answers.truncate(written.answers.into());
    authorities.truncate(written.authorities.into());
    additionals.truncate(if is_cut { 0 } else { written.additionals.into() });
    is_cut
}
