//! Asks ZooKeeper's servers how they are, for example to find out why they begin no session.

use super::tunnel;
use crate::Address;
use external_tls::Settings;
use std::{io, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

/// The fault of a server that waits for the others. One that cannot write its data gives the same answer.
pub const NO_MAJORITY: &str = "runs, but its ensemble has no majority, or its disk is full";

/// How long a server may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);

/// How much of an answer is read, in bytes.
const ANSWER_MAX: u64 = 4096;

/// The command that every server answers unless its settings forbid it. Then it says so, which is an answer too.
const COMMAND: &[u8] = b"srvr";

/// Says for each server why it begins no session.
pub(super) async fn why(address: &Address) -> String {
    let states = examine_servers(address).await.into_iter().zip(address.servers()).map(|(fault, server)| {
        format!("{server}: {}", fault.as_deref().unwrap_or("runs, but did not open a session in time"))
    });
    states.collect::<Vec<_>>().join("; ")
}

/// Asks all servers at once how they are. Returns the fault of each, in their order, or none if it serves.
pub async fn examine_servers(address: &Address) -> Vec<Option<String>> {
    server_modes(address).await.into_iter().map(Result::err).collect()
}

/// The same with the mode of each server that serves, such as `leader`. It is empty if the server does not tell.
pub async fn server_modes(address: &Address) -> Vec<Result<String, String>> {
    let asked: Vec<_> =
        address.servers().iter().map(|server| tokio::spawn(examine(server.clone(), address.tls().cloned()))).collect();
    let mut modes = Vec::new();
    for server in asked {
        modes.push(server.await.unwrap_or_else(|error| Err(error.to_string())));
    }
    modes
}

/// The version of one of the ensemble's servers, such as `3.9.6`. None: it does not serve now.
pub async fn server_version(ensemble: &Address, server: &str) -> Option<String> {
    let answer = timeout(ANSWER_TIMEOUT, Box::pin(ask(server, ensemble.tls()))).await.ok()?.ok()?;
    answer.strip_prefix("Zookeeper version: ")?.split(['-', ',', '\n']).next().map(str::to_owned)
}

async fn examine(server: String, tls: Option<Settings>) -> Result<String, String> {
    // A port for the other protocol stays silent or closes the connection.
    let port =
        if tls.is_some() { "is this its secureClientPort?" } else { "if it is your own and expects TLS, add ?ca=FILE" };
    Err(match timeout(ANSWER_TIMEOUT, Box::pin(ask(&server, tls.as_ref()))).await {
        Err(_) => format!("no answer in time ({port})"),
        Ok(Err(error)) => external_tls::explain(&error),
        Ok(Ok(answer)) if answer.is_empty() => format!(
            "closes new connections ({port}). It limits the connections per address (maxClientCnxns in zoo.cfg, 60 by \
             default) and in total (maxCnxns); stop programs that hold connections, or raise the limit"
        ),
        Ok(Ok(answer)) if answer.contains("not currently serving") => NO_MAJORITY.to_owned(),
        Ok(Ok(answer)) => {
            return Ok(answer.lines().find_map(|line| line.strip_prefix("Mode: ")).unwrap_or_default().to_owned());
        }
    })
}

/// A server's answer. It is empty if the server closed the connection first.
async fn ask(server: &str, tls: Option<&Settings>) -> io::Result<String> {
    use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
    let mut answer = Vec::new();
    let asked = async {
        // The server may close the connection before `connect` has returned.
        match tls {
            Some(tls) => send_command(tunnel::connect(server, tls).await?, &mut answer).await,
            None => send_command(TcpStream::connect(server).await?, &mut answer).await,
        }
    };
    match asked.await {
        Err(error) if !matches!(error.kind(), ConnectionReset | BrokenPipe | UnexpectedEof) => Err(error),
        _ => Ok(String::from_utf8_lossy(&answer).into_owned()),
    }
}

async fn send_command(mut stream: impl AsyncRead + AsyncWrite + Unpin, answer: &mut Vec<u8>) -> io::Result<usize> {
    stream.write_all(COMMAND).await?;
    stream.flush().await?;
    stream.take(ANSWER_MAX).read_to_end(answer).await
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    /// A server that answers one question so; none: it closes the connection.
    async fn server(answer: Option<&'static str>) -> String {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string();
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            if let Some(answer) = answer {
                stream.read_exact(&mut [0; 4]).await.unwrap();
                stream.write_all(answer.as_bytes()).await.unwrap();
            }
        });
        address
    }

    #[tokio::test]
    async fn each_server_is_named_with_what_is_wrong() {
        // The port stays bound, because a free one could go to one of the servers below.
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let closed = socket.local_addr().unwrap().to_string();
        let full = server(None).await;
        let alone = server(Some("This ZooKeeper instance is not currently serving requests\n")).await;
        let busy = server(Some("srvr is not executed because it is not in the whitelist.\n")).await;
        let why = why(&format!("zk://{closed},{full},{alone},{busy}/p").parse().unwrap()).await;
        assert!(why.contains(&format!("{closed}: Connection refused")), "{why}");
        assert!(why.contains(&format!("{full}: closes new connections")) && why.contains("maxClientCnxns"), "{why}");
        assert!(why.contains(&format!("{alone}: runs, but its ensemble has no majority")), "{why}");
        assert!(why.contains(&format!("{busy}: runs, but did not open a session")), "{why}");
    }
}
