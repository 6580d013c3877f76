//! One connection to the Docker front, which is opened again when it has ended.

use super::early_answer::EarlyAnswer;
use anyhow::{Context, Result, anyhow};
use axum::{
    body::Body,
    http::{HeaderValue, Method, Request, Response, StatusCode, header},
};
use docker_front_api::{copies::PRIVILEGED_HEADER, error::message_of};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use nix::sys::socket::{setsockopt, sockopt};
use proffer_client::{
    api_address::ApiAddress,
    channel::{self, Stream},
    discovery::{Instances, RESTART_TIME, Retry},
    framework_api::Answer,
    tls::{self, Expected},
};
use proto_types::refusal_code::RefusalCode;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{io, pin::pin, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    task::JoinHandle,
    time::timeout,
};

/// How long an instance may take to accept a connection before another one is tried.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// A follower may be silent for days, so only probes show that the front's machine is gone.
const KEEPALIVE_SECONDS: u32 = 20;
/// How long the front may take to say why it has cut a stream.
const CAUSE_TIMEOUT: Duration = Duration::from_secs(20);
/// The largest answer that is read whole.
const ANSWER_BYTES_MAX: usize = 64 << 20;

/// An error in the form of Docker's API.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(super) struct Refusal {
    pub(super) status: StatusCode,
    /// The front's code. It is `None` if this program itself refuses.
    code: Option<RefusalCode>,
    pub(super) message: String,
}

impl Refusal {
    /// A refusal by this program.
    pub(super) const fn new(status: StatusCode, message: String) -> Self {
        Self { status, code: None, message }
    }

    async fn read(response: Response<Body>) -> Self {
        let (head, body) = response.into_parts();
        let body = axum::body::to_bytes(body, ANSWER_BYTES_MAX).await.unwrap_or_default();
        let answer = Answer { status: head.status, headers: head.headers, body, is_repeated: false };
        Self { status: answer.status, code: answer.refusal_code(), message: message_of(answer.status, &answer.body) }
    }
}

/// The code with which the front has refused a request, if that is the cause of this error.
pub(super) fn refusal_code(error: &anyhow::Error) -> Option<RefusalCode> {
    error.downcast_ref::<Refusal>()?.code
}

#[derive(Debug)]
pub(super) struct Front {
    instances: Instances,
    connection: Option<Connection>,
}

#[derive(Debug)]
struct Connection {
    sender: SendRequest<Body>,
    /// It reads and writes the socket.
    task: JoinHandle<hyper::Result<()>>,
}

impl Front {
    pub(super) const fn new(instances: Instances) -> Self {
        Self { instances, connection: None }
    }

    /// The same front, with a connection of its own.
    pub(super) fn another(&self) -> Self {
        Self::new(self.instances.clone())
    }

    /// Returns when the answer's head has arrived. Both bodies are streamed.
    pub(super) async fn send(&mut self, mut request: Request<Body>) -> Result<Response<Body>> {
        request.headers_mut().entry(header::HOST).or_insert(HeaderValue::from_static("docker"));
        let mut kept = self.connection.take();
        if let Some(connection) = &mut kept
            && connection.sender.ready().await.is_err()
        {
            kept = None;
        }
        let mut connection = match kept {
            Some(connection) => connection,
            None => {
                let opened = Box::pin(async { handshake(connect(&self.instances).await?).await });
                opened.await.context("cannot reach `proffer docker`")?
            }
        };
        let mut answer = pin!(connection.sender.send_request(request));
        let answer = tokio::select! {
            biased;
            answer = &mut answer => {
                self.connection = Some(connection);
                answer
            }
            _ = &mut connection.task => {
                // A request that was queued just as the connection ended only fails when its sender is dropped.
                drop(connection);
                answer.await
            }
        };
        Ok(answer.context("lost the connection to `proffer docker`")?.map(Body::new))
    }

    /// Sends a request of this program's own. An error of the front becomes a [`Refusal`].
    pub(super) async fn ask(&mut self, method: Method, path: &str, body: Body) -> Result<Response<Body>> {
        let response = self.send(Request::builder().method(method).uri(path).body(body)?).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        Err(Refusal::read(response).await.into())
    }

    /// Reads one of Docker's own routes, whose answers differ between engines.
    pub(super) async fn get(&mut self, path: &str) -> Result<Value> {
        self.get_as(path).await
    }

    pub(super) async fn get_as<T: DeserializeOwned>(&mut self, path: &str) -> Result<T> {
        json(self.ask(Method::GET, path, Body::empty()).await?.into_body()).await
    }

    /// Whether the user has `privileged`. None: the front is older than 0.4.
    pub(super) async fn is_privileged(&mut self) -> Result<Option<bool>> {
        let answer = self.ask(Method::HEAD, "/_ping", Body::empty()).await?;
        Ok(answer.headers().get(PRIVILEGED_HEADER).map(|value| value == "true"))
    }

    /// Why the front does not serve the user now, if that is so. It does not wait for a front that is away.
    pub(super) async fn fault(mut self) -> Option<String> {
        let ping = async {
            let address = self.instances.find().await.ok()?;
            let stream = Box::pin(open(&address)).await.ok()?;
            self.connection = Some(handshake(stream).await.ok()?);
            match self.ask(Method::GET, "/_ping", Body::empty()).await {
                Ok(_) => Some(Ok(())),
                Err(error) => error.downcast::<Refusal>().ok().map(Err),
            }
        };
        match timeout(CAUSE_TIMEOUT, Box::pin(ping)).await.ok().flatten() {
            Some(answer) => answer.err().map(|refusal| refusal.message),
            None => Some("the Docker front cannot be reached; its machine may be restarting".to_owned()),
        }
    }
}

pub(super) async fn json<T: DeserializeOwned>(body: Body) -> Result<T> {
    Ok(serde_json::from_slice(&axum::body::to_bytes(body, ANSWER_BYTES_MAX).await?)?)
}

async fn handshake(stream: Stream) -> Result<Connection> {
    async fn over(stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static) -> Result<Connection> {
        let (sender, connection) = http1::handshake(TokioIo::new(EarlyAnswer(stream))).await?;
        Ok(Connection { sender, task: tokio::spawn(connection.with_upgrades()) })
    }
    match stream {
        Stream::Left(plain) => over(plain).await,
        // Without its wrapper, TLS tells a cut from a proper end.
        Stream::Right(secure) => over(secure.0).await,
    }
}

/// Connects to an instance. It waits for a restart or a failover.
async fn connect(front: &Instances) -> Result<Stream> {
    let mut retry = Retry::new(None);
    loop {
        let (why, retry_for) = match front.find().await {
            Err(missing) => (anyhow!("{missing}"), missing.retry_for),
            Ok(address) => match Box::pin(open(&address)).await {
                Ok(stream) => return Ok(stream),
                Err(error) => {
                    front.give_up();
                    let retry_for = if tls::is_rejection(&error) { Duration::ZERO } else { RESTART_TIME };
                    (anyhow!("{}: {error}", address.authority()), retry_for)
                }
            },
        };
        if !retry.pause(retry_for, "").await {
            return Err(why);
        }
    }
}

async fn open(address: &ApiAddress) -> io::Result<Stream> {
    let url = address.url();
    let host = url.host_str().unwrap_or_default();
    let port = url.port_or_known_default().unwrap_or_default();
    let stream = timeout(CONNECT_TIMEOUT, channel::stream(host, port, None, Expected::Framework)).await??;
    let tcp: &TcpStream = match &stream {
        Stream::Left(plain) => plain,
        Stream::Right(secure) => secure.0.get_ref().0,
    };
    setsockopt(tcp, sockopt::KeepAlive, &true)?;
    #[cfg(target_os = "macos")]
    setsockopt(tcp, sockopt::TcpKeepAlive, &KEEPALIVE_SECONDS)?;
    #[cfg(not(target_os = "macos"))]
    setsockopt(tcp, sockopt::TcpKeepIdle, &KEEPALIVE_SECONDS)?;
    setsockopt(tcp, sockopt::TcpKeepInterval, &KEEPALIVE_SECONDS)?;
    Ok(stream)
}
