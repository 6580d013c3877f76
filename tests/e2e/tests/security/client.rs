//! Calls any route over TLS with one credential, and keeps the answer as it comes.

use access::token::Token;
use anyhow::{Context, Result, ensure};
use bytes::{Buf, BufMut};
use e2e::wait::WAIT_TIMEOUT;
use proffer_client::{
    credentials::Credential,
    requests::Sender,
    tls::{Expected, Keyring},
};
use reqwest::{
    Response,
    header::{ACCEPT, CONTENT_TYPE},
};
use serde_json::Value;
use std::sync::Arc;
use tonic::{
    Status, Streaming,
    codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    transport::Channel,
};

/// Somebody who calls.
pub(crate) struct Client {
    credential: Credential,
    sender: Sender,
}

impl Client {
    pub(crate) fn new(credential: Credential) -> Self {
        let sender = Sender::new(|| reqwest::Client::builder().no_proxy().timeout(WAIT_TIMEOUT));
        Self { credential, sender: sender.expecting(Expected::Anybody) }
    }

    pub(crate) fn of_token(token: &str) -> Result<Self> {
        Ok(Self::new(Credential::of_token(token.parse()?, "with a token of the test")))
    }

    /// One who trusts the cluster of this token, and shows nothing.
    pub(crate) fn stranger_to(token: &str) -> Result<Self> {
        let keyring = Keyring::trusting(token.parse::<Token>()?.fingerprints);
        Ok(Self::new(Credential::of_keyring(Arc::new(keyring), "without a credential")))
    }

    /// Sends an HTTP request to `host:port/path`. Null stands for no body.
    pub(crate) async fn send(&self, method: &str, address: &str, body: &Value) -> Result<Response> {
        let url = format!("https://{address}").parse()?;
        let mut request = self.sender.request(Some(&self.credential), &method.parse()?, &url)?;
        if !body.is_null() {
            request = request.header(CONTENT_TYPE, "application/json").body(body.to_string());
        }
        request
            .header(ACCEPT, "application/json, text/event-stream, */*")
            .send()
            .await
            .with_context(|| format!("{method} {address}"))
    }

    /// Asks for a page, or posts a form, as a browser does.
    pub(crate) async fn browse(&self, method: &str, address: &str, form: String) -> Result<Response> {
        let request =
            self.sender.request(Some(&self.credential), &method.parse()?, &format!("https://{address}").parse()?)?;
        let request = if method == "POST" { request.body(form) } else { request };
        request.header(ACCEPT, "text/html").send().await.with_context(|| format!("{method} {address}"))
    }

    /// The answer to a request that succeeds. Null if it is no JSON.
    pub(crate) async fn ask(&self, method: &str, address: &str, body: &Value) -> Result<Value> {
        let response = self.send(method, address, body).await?;
        let status = response.status();
        let text = response.text().await?;
        ensure!(status.is_success(), "{method} {address}: {status}: {text}");
        Ok(serde_json::from_str(&text).unwrap_or_default())
    }

    pub(crate) async fn get(&self, address: &str) -> Result<Value> {
        self.ask("GET", address, &Value::Null).await
    }

    pub(crate) async fn channel(&self, master: &str) -> Result<Channel> {
        Ok(proffer_client::channel::to_master(master, &self.credential).await?)
    }
}

/// Makes a gRPC call of any kind with one encoded message. Returns the first message of the answer, and the others.
pub(crate) async fn call(
    channel: Channel,
    path: &'static str,
    message: Vec<u8>,
) -> Result<(Vec<u8>, Streaming<Vec<u8>>), Status> {
    let mut grpc = tonic::client::Grpc::new(channel);
    grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
    let path = path.parse().map_err(|_| Status::internal("the route has no path"))?;
    let mut messages = grpc.server_streaming(tonic::Request::new(message), path, Encoded).await?.into_inner();
    Ok((messages.message().await?.unwrap_or_default(), messages))
}

/// Passes messages on as they are.
struct Encoded;

impl Codec for Encoded {
    type Encode = Vec<u8>;
    type Decode = Vec<u8>;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Encoded {
    type Item = Vec<u8>;
    type Error = Status;

    fn encode(&mut self, message: Vec<u8>, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }
}

impl Decoder for Encoded {
    type Item = Vec<u8>;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Vec<u8>>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining()).to_vec()))
    }
}
