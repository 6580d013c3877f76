//! `proffer docker connect`.

use crate::{interrupts::Interrupts, output, security::token::join_commands::quoted, usage};
use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use docker_connect::Socket;
use docker_front_api::error::message_of;
use proffer_client::{
    api_address::ApiAddress,
    credentials::is_loopback,
    discovery::{FAILOVER_TIME, Instances, RESTART_TIME, Retry, Wanted},
    framework_api::{Answer, Servers, Unanswered},
};
use proffer_framework::{MasterAddress, operator::Operator};
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use std::{path::PathBuf, process::ExitCode};

/// What `docker connect` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Path of the socket. Default: in a new temporary directory.
    #[arg(long, value_name = "PATH")]
    socket: Option<PathBuf>,
    /// Send copies of this machine's files for bind mounts. Default: only without the permission `privileged`, which
    /// mounts the agent's paths.
    #[arg(long)]
    copy_files: bool,
    /// Address of any instance of `proffer docker`, or several separated by commas. Default: ask the masters.
    #[arg(long, value_name = "HOST:PORT", env = "PROFFER_DOCKER", hide_env_values = true, value_delimiter = ',')]
    front: Vec<ApiAddress>,
    /// Address of any master, or several separated by commas, or a zk:// address. The masters know where the framework
    /// is. Default: the address of your latest login, or 127.0.0.1:5050.
    #[arg(long, value_name = "HOST:PORT", env = "PROFFER_MASTER", hide_env_values = true)]
    master: Option<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let front = options.instances()?;
    Box::pin(wait_for(&front)).await?;
    let ping = Box::pin(ping(&front)).await?;
    let address = front.find().await.map_err(|missing| anyhow!("{missing}"))?;
    let mut interrupts = Interrupts::listen()?;
    let socket = match &options.socket {
        Some(path) => {
            Socket::at(path, front, options.copy_files).await.map_err(|error| usage(format!("--socket: {error:#}")))?
        }
        None => Socket::within(None, front, options.copy_files).await?,
    };
    let has_buildkit = ping.headers.get("builder-version").is_none_or(|version| version != "1");
    let exports = exports(&socket.host(), address.url().host_str().unwrap_or_default(), has_buildkit);
    output::text(&exports).context("cannot write to standard output")?;
    eprintln!("# Connected to {}. Run these lines in another shell. Ctrl-C closes the socket.", address.authority());
    interrupts.next().await;
    Ok(ExitCode::SUCCESS)
}

impl Options {
    fn instances(&self) -> Result<Instances> {
        let masters = match MasterAddress::configured(self.master.as_deref()) {
            Ok(masters) if masters.is_empty() && !self.front.is_empty() => None,
            Ok(masters) => Some(Operator::of(masters).discovery().clone()),
            Err(error) => return Err(usage(format!("--master: {error}"))),
        };
        let wanted =
            Wanted { role: "docker", name: "docker".to_owned(), given: self.front.clone(), ..Wanted::default() };
        Ok(Instances::new(wanted, masters))
    }
}

/// Waits even if nothing shows that there is a front, because one that has just started is not listed yet.
async fn wait_for(front: &Instances) -> Result<()> {
    let mut retry = Retry::new(Some(print_wait));
    while let Err(missing) = front.find().await {
        let retry_for = missing.retry_for.max(RESTART_TIME);
        let why = Unanswered::from(missing);
        if !retry.pause(retry_for, &why.to_string()).await {
            return Err(no_front(&why));
        }
    }
    Ok(())
}

fn print_wait(why: &str) {
    eprintln!("proffer: waiting for `proffer docker`: {why}");
}

fn no_front(why: &Unanswered) -> anyhow::Error {
    anyhow!("{why}; start `proffer docker`, or name its address with --front")
}

/// Fails now if every client would: there is no front, or it refuses the user.
async fn ping(front: &Instances) -> Result<Answer> {
    let servers = Servers::of(front.clone()).on_wait(print_wait);
    let route = |server: &ApiAddress| {
        let mut url = server.url().clone();
        url.set_path("/_ping");
        url
    };
    let mut retry = Retry::new(Some(print_wait));
    loop {
        let answer = servers.ask(&Method::GET, route, None).await.map_err(|why| no_front(&why))?;
        let message = message_of(answer.status, &answer.body);
        match answer.refusal_code() {
            None if answer.headers.contains_key("api-version") => return Ok(answer),
            None | Some(RefusalCode::NotFound | RefusalCode::UnknownRoute) => {
                bail!("the server at this address is not `proffer docker`")
            }
            // A front that has just started has no engine yet.
            Some(RefusalCode::Busy) if retry.pause(FAILOVER_TIME, &message).await => {}
            Some(_) => bail!("{message}"),
        }
    }
}

/// The lines for a shell. `front` is the host at which ports are published.
fn exports(socket: &str, front: &str, has_buildkit: bool) -> String {
    let variables = [
        Some(("DOCKER_HOST", socket)),
        // Testcontainers would take this machine for the host of published ports, and mount this machine's socket.
        (!is_loopback(front)).then_some(("TESTCONTAINERS_HOST_OVERRIDE", front)),
        Some(("TESTCONTAINERS_DOCKER_SOCKET_OVERRIDE", "/var/run/docker.sock")),
        // With buildx, clients ignore which builder the server recommends.
        (!has_buildkit).then_some(("DOCKER_BUILDKIT", "0")),
    ];
    let lines = variables.into_iter().flatten().map(|(name, value)| format!("export {name}={}", quoted(value)));
    lines.collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shell_reads_the_variables_that_clients_need() {
        let read = |lines: String| shlex::split(&lines).unwrap().into_iter().filter(|word| word != "export");
        let mounted = "TESTCONTAINERS_DOCKER_SOCKET_OVERRIDE=/var/run/docker.sock";
        assert!(read(exports("unix:///it's $here", "127.0.0.1", true)).eq(["DOCKER_HOST=unix:///it's $here", mounted]));
        let remote = ["DOCKER_HOST=unix:///s", "TESTCONTAINERS_HOST_OVERRIDE=m1", mounted, "DOCKER_BUILDKIT=0"];
        assert!(read(exports("unix:///s", "m1", false)).eq(remote));
    }
}
