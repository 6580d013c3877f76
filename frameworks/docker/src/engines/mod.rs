//! The engines of the agents, as the front reaches them through tunnels.
//!
//! Paths include the query, and go to the engine as they are: the caller adds `/v1.NN` and encodes what users wrote.

mod accept;
mod http;
mod inventory;
mod links;

pub(crate) use http::{Reply, exchange, json_request};
pub(crate) use links::Setup;

use crate::tunnel::{CopyRequest, Stream, Target};
use axum::{
    body::Body,
    http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri, Version, header},
};
use docker_front_api::copies::FileState;
use docker_relay::{Expected, relay};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use links::Links;
use proffer_server::gate::Hold;
use proto_types::AgentId;
use serde_json::Value;
use std::{error::Error as _, io, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::oneshot,
    time::timeout,
};

/// How long one agent may hold up an answer that is merged from all.
pub(crate) const MERGE_TIMEOUT: Duration = Duration::from_secs(20);

const PATH_BYTES_MAX: u64 = 4096;
const REASON_BYTES_MAX: u64 = 2 * PATH_BYTES_MAX;
const STATES_BYTES_MAX: u64 = 1 << 20;

/// The engines during one term. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Engines(Arc<Links>);

/// Why an engine gave no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("agent {0} is away; try again when it is back")]
    Away(AgentId),
    #[error("the Docker engine of agent {0} does not answer")]
    Engine(AgentId),
    #[error("the request to the Docker engine of agent {0} failed: {cause}", cause = proffer_client::exit::chain(.1))]
    Broken(AgentId, io::Error),
}

impl Error {
    fn of(agent: &AgentId, error: io::Error) -> Self {
        let cause = error.get_ref().and_then(|inner| inner.downcast_ref::<hyper::Error>()?.source()?.downcast_ref());
        match cause.map(io::Error::kind) {
            Some(io::ErrorKind::ConnectionRefused) => Self::Engine(agent.clone()),
            _ => Self::Broken(agent.clone(), error),
        }
    }
}

impl std::fmt::Debug for Engines {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Engines").field(&self.agents()).finish()
    }
}

impl Engines {
    pub(crate) async fn get(&self, agent: &AgentId, path: &str) -> Result<Reply, Error> {
        self.call(agent, Method::GET, path, None).await
    }

    /// Sends JSON, and reads the whole answer. It waits for as long as the engine takes.
    pub(crate) async fn call(
        &self,
        agent: &AgentId,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<Reply, Error> {
        let failed = |error| Error::of(agent, error);
        let response = self.send(agent, json_request(method, path, body).map_err(failed)?).await?;
        Reply::read(response).await.map_err(failed)
    }

    /// Asks all linked agents at once. An engine that hangs counts as one that does not answer.
    pub(crate) async fn all(&self, method: Method, path: &str) -> Vec<(AgentId, Result<Reply, Error>)> {
        self.all_within(MERGE_TIMEOUT, method, path).await
    }

    /// Like [`Self::all`], with another time limit.
    pub(crate) async fn all_within(
        &self,
        limit: Duration,
        method: Method,
        path: &str,
    ) -> Vec<(AgentId, Result<Reply, Error>)> {
        let method = &method;
        let ask = |agent: AgentId| async move {
            let reply = timeout(limit, self.call(&agent, method.clone(), path, None)).await;
            let reply = reply.unwrap_or_else(|_| Err(Error::Engine(agent.clone())));
            (agent, reply)
        };
        futures::future::join_all(self.agents().into_iter().map(ask)).await
    }

    /// Sends a request, and returns when the answer's head has arrived. Both bodies are streamed. The caller's
    /// credentials stay here. A changed body must come without the old `Content-Length`.
    pub(crate) async fn send(&self, agent: &AgentId, mut request: Request<Body>) -> Result<Response<Body>, Error> {
        let stream = self.stream(agent, &Target::Engine)?;
        *request.uri_mut() = accepted_uri(request.uri(), self.oldest_version(agent));
        *request.version_mut() = Version::HTTP_11;
        let headers = request.headers_mut();
        for name in [header::AUTHORIZATION, header::COOKIE, header::EXPECT] {
            headers.remove(name);
        }
        headers.insert(header::HOST, HeaderValue::from_static("docker"));
        let mut response = exchange(stream, request).await.map_err(|error| Error::of(agent, error))?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            remove_framing(response.headers_mut());
        }
        Ok(response)
    }

    /// Like [`Self::send`], and joins both connections if the engine upgrades. The request must keep its extensions.
    pub(crate) async fn pass(&self, agent: &AgentId, request: Request<Body>) -> Result<Response<Body>, Error> {
        self.pass_watched(agent, request, oneshot::channel().0).await
    }

    /// Like [`Self::pass`]. `complete` gets a message once the whole output of an upgraded connection has been passed on.
    /// It is dropped if that connection breaks.
    pub(crate) async fn pass_watched(
        &self,
        agent: &AgentId,
        mut request: Request<Body>,
        complete: oneshot::Sender<()>,
    ) -> Result<Response<Body>, Error> {
        let client = request.extensions_mut().remove::<OnUpgrade>();
        let hold = request.extensions_mut().remove::<Hold>().unwrap_or_default();
        let mut response = self.send(agent, request).await?;
        if let Some(client) = client.filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
            let engine = hyper::upgrade::on(&mut response);
            tokio::spawn(async move {
                tokio::select! {
                    _ = join(client, engine, complete) => {}
                    () = hold.lost() => {}
                }
            });
        }
        Ok(response)
    }

    /// Opens a `docker.sock` for the container with this key, and returns its path on the agent. Its clients reach the
    /// front. It exists until the container is removed.
    pub(crate) async fn socket_for(&self, agent: &AgentId, key: &str) -> Result<String, Error> {
        let mut path = String::new();
        let mut stream = self.stream(agent, &Target::Socket(key.to_owned()))?.take(PATH_BYTES_MAX);
        let cause = |_| io::Error::other("the node executor cannot open a docker.sock; its log says why");
        stream.read_to_string(&mut path).await.map_err(|error| Error::Broken(agent.clone(), cause(error)))?;
        Ok(path)
    }

    /// The container with this key keeps its claim until the stream is dropped. None: the node executor is away, or of
    /// an earlier release.
    pub(crate) async fn announce_restart(&self, agent: &AgentId, key: &str) -> Option<Stream> {
        let mut stream = self.stream(agent, &Target::Restart(key.to_owned())).ok()?;
        stream.read_u8().await.ok()?;
        Some(stream)
    }

    /// Tells a node executor whether a container was stopped against its owner's will. Its next report confirms that.
    pub(crate) async fn correct_interruption(&self, agent: &AgentId, key: &str, is_interrupted: bool) {
        if let Ok(mut stream) = self.stream(agent, &Target::Interruption(key.to_owned(), is_interrupted)) {
            let _ = stream.read_u8().await;
        }
    }

    /// Deletes these paths in a volume.
    pub(crate) async fn delete_files(&self, agent: &AgentId, volume: &str, paths: &[String]) -> Result<(), Error> {
        let mut stream = self.stream(agent, &Target::Delete(volume.to_owned()))?;
        let mut answer = String::new();
        let deleted = async {
            stream.write_all(format!("{}\n", Value::from(paths)).as_bytes()).await?;
            stream.take(REASON_BYTES_MAX).read_to_string(&mut answer).await?;
            if answer == "\n" { Ok(()) } else { Err(io::Error::other(answer.trim_end())) }
        };
        deleted.await.map_err(|error| Error::Broken(agent.clone(), error))
    }

    /// What a volume has at these paths. None: the node executor cannot tell.
    pub(crate) async fn describe_files(
        &self,
        agent: &AgentId,
        volume: &str,
        paths: &[String],
    ) -> Option<Vec<Option<FileState>>> {
        let mut stream = self.stream(agent, &Target::Describe(volume.to_owned())).ok()?;
        let mut answer = Vec::new();
        stream.write_all(format!("{}\n", Value::from(paths)).as_bytes()).await.ok()?;
        stream.take(STATES_BYTES_MAX).read_to_end(&mut answer).await.ok()?;
        serde_json::from_slice::<Vec<_>>(&answer).ok().filter(|states| states.len() == paths.len())
    }

    /// The answer to a request about a copy. None: the node executor cannot tell.
    pub(crate) async fn examine_copy(&self, agent: &AgentId, volume: &str, request: CopyRequest) -> Option<Value> {
        let mut stream = self.stream(agent, &Target::Copy(volume.to_owned(), request)).ok()?.take(STATES_BYTES_MAX);
        let mut answer = Vec::new();
        tokio::time::timeout(MERGE_TIMEOUT, stream.read_to_end(&mut answer)).await.ok()?.ok()?;
        serde_json::from_slice(&answer).ok()
    }

    /// Connects to a port that a container publishes. The stream fails unless the container runs and has the port.
    pub(crate) fn connect_port(&self, agent: &AgentId, container: &str, port: u16) -> Result<Stream, Error> {
        self.stream(agent, &Target::Port(container.to_owned(), port))
    }
}

/// The path and query for an engine. The pool speaks the version of its oldest engine, which the newest may refuse.
fn accepted_uri(uri: &Uri, (major, minor): (u32, u32)) -> Uri {
    let Some(path) = uri.path_and_query() else { return Uri::default() };
    let raised = || {
        let (asked, rest) = path.as_str().strip_prefix("/v1.")?.split_once('/')?;
        ((1, asked.parse().ok()?) < (major, minor)).then(|| format!("/v{major}.{minor}/{rest}").parse().ok())?
    };
    raised().unwrap_or_else(|| path.clone().into())
}

/// The client's connection has its own.
fn remove_framing(headers: &mut HeaderMap) {
    headers.remove(header::CONNECTION);
    headers.remove(header::TRANSFER_ENCODING);
}

async fn join(client: OnUpgrade, engine: OnUpgrade, complete: oneshot::Sender<()>) -> Option<()> {
    let (client, engine) = tokio::try_join!(client, engine).ok()?;
    let parts = engine.downcast::<TokioIo<Stream>>().ok()?;
    let mut stream = parts.io.into_inner();
    stream.unread(&parts.read_buf);
    relay(TokioIo::new(client), stream, Expected::Frames, || _ = complete.send(()), async { None }).await.ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_version_that_the_engine_refuses_is_raised() {
        let sent = |path: &str| accepted_uri(&path.parse().unwrap(), (1, 44)).to_string();
        assert_eq!(sent("http://front/v1.41/containers/json?all=1"), "/v1.44/containers/json?all=1");
        assert_eq!(["/v1.51/info", "/info"].map(sent), ["/v1.51/info", "/info"]);
    }
}
