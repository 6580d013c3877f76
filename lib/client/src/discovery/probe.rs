//! Asks one master whether it leads.

use crate::{channel, credentials::Credential};
use proffer_proto::{
    convert::status::{Problem, is_unknown_call, read},
    v1::{
        ClusterAddresses, DiscoverRequest, GetClusterRequest, WhoAmIRequest,
        access_service_client::AccessServiceClient, discovery_service_client::DiscoveryServiceClient,
        operator_service_client::OperatorServiceClient,
    },
};
use std::error::Error;
use tonic::{Code, Status, Streaming, transport::Channel};

/// How much may be on its way in one stream. Less would stop a busy stream for a round trip.
const STREAM_WINDOW: u32 = 4 << 20;

#[derive(Debug, Clone)]
pub struct Leader {
    /// Where it was reached, as `host:port`.
    pub address: String,
    pub channel: Channel,
    /// The given address that led to it. None: a stored one did.
    pub(super) contact: Option<String>,
    /// Its answer. Masters of earlier releases list nothing, and may not even name their cluster.
    pub(super) reported: ClusterAddresses,
}

/// What an address has answered.
pub(super) enum Reply {
    /// It leads, or is of an earlier release and does not say.
    Leads(Channel, Box<ClusterAddresses>),
    Standby(Option<String>),
    Rejected(String),
    Failed(String),
}

pub(super) async fn probe(address: &str, credential: Option<Credential>) -> Reply {
    let channel = match channel::endpoint(address) {
        Ok(endpoint) => {
            let endpoint =
                endpoint.initial_stream_window_size(STREAM_WINDOW).initial_connection_window_size(STREAM_WINDOW);
            channel::lazy_to_master(&endpoint, credential)
        }
        Err(error) => return Reply::Failed(error.to_string()),
    };
    let status = match ask(&channel).await {
        Ok(reported) => return Reply::Leads(channel, Box::new(reported)),
        Err(status) => status,
    };
    match read(&status) {
        Some(Problem::NotLeader { leader }) => Reply::Standby(leader),
        _ if crate::tls::is_rejection(&status) => Reply::Rejected(describe(&status)),
        _ if is_of_another_server(&status) => Reply::Failed("the server at this address is not a master".to_owned()),
        // The caller's own request will show what such a master accepts.
        Some(_) => Reply::Leads(channel, Box::default()),
        None if status.code() == Code::Unimplemented => Reply::Leads(channel, Box::default()),
        None => Reply::Failed(describe(&status)),
    }
}

impl Leader {
    /// Why it does not accept this client's credential, if that has kept it from listing anything.
    pub(super) async fn refusal(&self) -> Option<String> {
        if !self.reported.masters.is_empty() {
            return None;
        }
        // The discovery answers a refused credential as it answers a stranger.
        let status = AccessServiceClient::new(self.channel.clone()).who_am_i(WhoAmIRequest {}).await.err()?;
        (status.code() == Code::Unauthenticated).then(|| status.message().to_owned())
    }
}

async fn ask(channel: &Channel) -> Result<ClusterAddresses, Status> {
    // An HTTP error only shows when the first message is read.
    match async { discover(channel, false).await?.message().await }.await {
        Ok(reported) => reported.ok_or_else(|| Status::unavailable("the master is stopping")),
        Err(status) if is_unknown_call(&status) => {
            let cluster = OperatorServiceClient::new(channel.clone()).get_cluster(GetClusterRequest {}).await?;
            let cluster = cluster.into_inner();
            Ok(ClusterAddresses { cluster_id: cluster.cluster_id, epoch: cluster.epoch, ..ClusterAddresses::default() })
        }
        Err(status) => Err(status),
    }
}

pub(super) async fn discover(channel: &Channel, watch: bool) -> Result<Streaming<ClusterAddresses>, Status> {
    Ok(DiscoveryServiceClient::new(channel.clone()).discover(DiscoverRequest { watch }).await?.into_inner())
}

/// Whether a server answered that does not speak the protocol of masters, such as marathon-lite or a web server.
fn is_of_another_server(status: &Status) -> bool {
    let message = status.message();
    message.contains("invalid compression flag") || message.contains("mapped from HTTP status code 404")
}

/// Describes a failed call by its innermost cause, which names the operating system's reason.
#[must_use]
pub fn describe(status: &Status) -> String {
    match std::iter::successors(status.source(), |cause| (*cause).source()).last() {
        Some(cause) => cause.to_string().replace("deadline has elapsed", "no answer in time"),
        None if status.message().is_empty() => format!("{:?}", status.code()),
        None => status.message().to_owned(),
    }
}
