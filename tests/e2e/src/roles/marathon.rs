//! Instances of marathon-lite beside a cluster, and a client that speaks its API.

use crate::{
    cluster::{
        auth::{Auth, Http, Role},
        free_port,
    },
    process::Process,
    wait::until,
};
use anyhow::{Context, Result, ensure};
use nix::sys::signal::Signal;
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::Value;
use std::path::{Path, PathBuf};

/// A marathon-lite that runs. It ends when this is dropped; its apps run on.
#[derive(Debug)]
pub struct Marathon {
    pub process: Process,
    pub api: Api,
    name: String,
    directory: PathBuf,
    binary: PathBuf,
    arguments: Vec<String>,
}

/// Speaks the API of a marathon-lite.
#[derive(Debug, Clone)]
pub struct Api {
    /// Where it listens, as HOST:PORT.
    pub address: String,
    http: Http,
}

impl Marathon {
    /// Starts an instance of this name and waits until it answers. `flags` say where its store is, if not in a directory of
    /// its own.
    pub async fn start(name: &str, directory: &Path, binary: &Path, master: &str, flags: &[&str]) -> Result<Self> {
        let address = format!("127.0.0.1:{}", free_port()?);
        let home = directory.join(name).display().to_string();
        let own = ["marathon", "--master", master, "--listen", &address, "--dir", &home];
        let mut arguments: Vec<String> = own.iter().chain(flags).map(|&argument| argument.to_owned()).collect();
        let auth = Auth::at(master);
        arguments.extend(auth.flags(Role::Framework));
        auth.note(&address);
        let process = Process::start(name, directory, binary, &arguments)?.watched();
        let name = name.to_owned();
        let directory = directory.to_owned();
        let binary = binary.to_owned();
        let marathon = Self { process, api: Api::new(&address), name, directory, binary, arguments };
        marathon.api.answers().await?;
        Ok(marathon)
    }

    /// Later starts lack these arguments.
    pub fn leave_out(&mut self, flags: &[&str]) {
        self.arguments.retain(|argument| !flags.contains(&argument.as_str()));
    }

    /// Kills it and starts it again where it was.
    pub async fn restart(&mut self) -> Result<()> {
        self.kill().await?;
        self.start_again().await
    }

    /// Kills it.
    pub async fn kill(&mut self) -> Result<()> {
        self.process.signal(Signal::SIGKILL)?;
        self.process.ended().await?;
        Ok(())
    }

    /// Starts it again where it was, after it ended.
    pub async fn start_again(&mut self) -> Result<()> {
        self.process = Process::start(&self.name, &self.directory, &self.binary, &self.arguments)?.watched();
        self.api.answers().await
    }
}

impl Api {
    /// A client of the one that listens here.
    #[must_use]
    pub fn new(address: &str) -> Self {
        Self { address: address.to_owned(), http: Auth::at(address).http() }
    }

    /// A request that is not sent yet.
    pub(crate) fn request(&self, method: &Method, path: &str) -> Result<RequestBuilder> {
        self.http.request(method, &self.address, path)
    }

    /// The status and the body of the answer to a request; a body that is no JSON is told as a string.
    pub async fn ask(&self, method: Method, path: &str, body: Option<&Value>) -> Result<(StatusCode, Value)> {
        self.send(method, path, body.map(|body| body.to_string().into_bytes())).await
    }

    /// As [`Self::ask`], with a body that may be no JSON.
    pub async fn send(&self, method: Method, path: &str, body: Option<Vec<u8>>) -> Result<(StatusCode, Value)> {
        let mut request = self.request(&method, path)?;
        if let Some(body) = body {
            request = request.header("content-type", "application/json").body(body);
        }
        let answer = request.send().await.with_context(|| format!("ask {path}"))?;
        let status = answer.status();
        let text = answer.text().await.with_context(|| format!("the body of {path}"))?;
        Ok((status, serde_json::from_str(&text).unwrap_or(Value::String(text))))
    }

    /// What is there.
    pub async fn get(&self, path: &str) -> Result<Value> {
        self.succeeds(Method::GET, path, None).await
    }

    /// The body of what is there, as it was sent; as text where there is a choice.
    pub async fn text(&self, path: &str) -> Result<String> {
        let request = self.request(&Method::GET, path)?.header("accept", "text/plain");
        let answer = request.send().await.and_then(reqwest::Response::error_for_status);
        answer.with_context(|| format!("ask {path}"))?.text().await.with_context(|| format!("the body of {path}"))
    }

    /// Makes something.
    pub async fn post(&self, path: &str, body: &Value) -> Result<Value> {
        self.succeeds(Method::POST, path, Some(body)).await
    }

    /// Changes something.
    pub async fn put(&self, path: &str, body: &Value) -> Result<Value> {
        self.succeeds(Method::PUT, path, Some(body)).await
    }

    /// Removes something.
    pub async fn delete(&self, path: &str) -> Result<Value> {
        self.succeeds(Method::DELETE, path, None).await
    }

    async fn succeeds(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value> {
        let (status, answer) = self.ask(method.clone(), path, body).await?;
        ensure!(status.is_success(), "{method} {path}: {status}: {answer}");
        Ok(answer)
    }

    /// Waits until this is so of what is there.
    pub async fn shows<T>(&self, what: &str, path: &str, is_so: impl Fn(&Value) -> Option<T>) -> Result<T> {
        until(what, || async {
            let answer = self.get(path).await.ok()?;
            is_so(&answer)
        })
        .await
    }

    /// Waits until no deployment is under way.
    pub async fn settles(&self) -> Result<()> {
        let none = |deployments: &Value| deployments.as_array()?.is_empty().then_some(());
        self.shows("all deployments are done", "/v2/deployments", none).await
    }

    /// The tasks of an app as `/v2/apps/{id}/tasks` shows them.
    pub async fn tasks(&self, app: &str) -> Result<Vec<Value>> {
        let answer = self.get(&format!("/v2/apps{app}/tasks")).await?;
        Ok(answer["tasks"].as_array().cloned().unwrap_or_default())
    }

    async fn answers(&self) -> Result<()> {
        until("marathon-lite leads, or knows who does", || async { self.get("/v2/apps").await.ok() }).await?;
        Ok(())
    }
}
