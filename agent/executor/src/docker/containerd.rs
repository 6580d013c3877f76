//! The one call of containerd's API that an agent needs. Docker does not report where its containerd keeps images.

use http::uri::PathAndQuery;
use std::{collections::HashMap, path::PathBuf};
use tonic::{Request, Status, client::Grpc};
use tonic_prost::ProstCodec;

/// The type of the plugins that unpack images.
pub(super) const SNAPSHOTTER: &str = "io.containerd.snapshotter.v1";

const LIST_PLUGINS: &str = "/containerd.services.introspection.v1.Introspection/Plugins";

#[derive(prost::Message)]
struct PluginList {
    #[prost(message, repeated, tag = "1")]
    plugins: Vec<Plugin>,
}

#[derive(prost::Message)]
struct Plugin {
    #[prost(string, tag = "1")]
    kind: String,
    #[prost(string, tag = "2")]
    id: String,
    #[prost(map = "string, string", tag = "5")]
    exports: HashMap<String, String>,
}

/// The directory of the snapshotter with this name. None: it has none.
pub(super) async fn snapshotter_directory(socket: PathBuf, name: &str) -> Result<Option<PathBuf>, Status> {
    let unavailable = |error: &dyn std::error::Error| Status::unavailable(error.to_string());
    let mut client = Grpc::new(proffer_client::channel::unix(socket).await.map_err(|error| unavailable(&error))?);
    client.ready().await.map_err(|error| unavailable(&error))?;
    let path = PathAndQuery::from_static(LIST_PLUGINS);
    let list = client.unary(Request::new(()), path, ProstCodec::<(), PluginList>::default()).await?.into_inner();
    let snapshotter = list.plugins.iter().find(|plugin| plugin.kind == SNAPSHOTTER && plugin.id == name);
    Ok(snapshotter.and_then(|plugin| plugin.exports.get("root")).map(PathBuf::from))
}
