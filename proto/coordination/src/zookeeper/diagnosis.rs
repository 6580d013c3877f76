//! Asks ZooKeeper's servers how they are, for example to find out why they begin no session.

use std::{io, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

/// How long a server may take to answer.
const PATIENCE: Duration = Duration::from_secs(2);

/// How much of an answer is read, in bytes.
const ANSWER_MAX: u64 = 4096;

/// The command that every server answers unless its settings forbid it. Then it says so, which is an answer too.
const COMMAND: &[u8] = b"srvr";

/// Says for each server why it begins no session.
pub(super) async fn why(servers: &[String]) -> String {
    let states = examine_servers(servers).await.into_iter().zip(servers).map(|(fault, server)| {
        format!("{server}: {}", fault.as_deref().unwrap_or("runs, but did not open a session in time"))
    });
    states.collect::<Vec<_>>().join("; ")
}

/// Asks all servers at once how they are. Returns the fault of each, in their order, or none if it serves.
pub async fn examine_servers(servers: &[String]) -> Vec<Option<String>> {
    let asked: Vec<_> = servers.iter().cloned().map(|server| tokio::spawn(examine(server))).collect();
    let mut faults = Vec::new();
    for server in asked {
        faults.push(server.await.unwrap_or_else(|error| Some(error.to_string())));
    }
    faults
}

async fn examine(server: String) -> Option<String> {
    Some(match timeout(PATIENCE, ask(&server)).await {
        Err(_) => "no answer in time".to_owned(),
        Ok(Err(error)) => error.to_string(),
        Ok(Ok(answer)) if answer.is_empty() => {
            "closes new connections. It limits the connections per address (maxClientCnxns in zoo.cfg, 60 by default) \
             and in total (maxCnxns); stop programs that hold connections, or raise the limit"
                .to_owned()
        }
        Ok(Ok(answer)) if answer.contains("not currently serving") => {
            "runs, but its ensemble has no majority".to_owned()
        }
        Ok(Ok(_)) => return None,
    })
}

/// A server's answer. It is empty if the server closed the connection first.
async fn ask(server: &str) -> io::Result<String> {
    let mut answer = Vec::new();
    let asked = async {
        // The server may close the connection before `connect` has returned.
        let mut stream = TcpStream::connect(server).await?;
        stream.write_all(COMMAND).await?;
        stream.take(ANSWER_MAX).read_to_end(&mut answer).await
    };
    match asked.await {
        Err(error) if !matches!(error.kind(), io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe) => Err(error),
        _ => Ok(String::from_utf8_lossy(&answer).into_owned()),
    }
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
        let closed = {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            listener.local_addr().unwrap().to_string()
        };
        let full = server(None).await;
        let alone = server(Some("This ZooKeeper instance is not currently serving requests\n")).await;
        let busy = server(Some("srvr is not executed because it is not in the whitelist.\n")).await;
        let why = why(&[closed.clone(), full.clone(), alone.clone(), busy.clone()]).await;
        assert!(why.contains(&format!("{closed}: Connection refused")), "{why}");
        assert!(why.contains(&format!("{full}: closes new connections")) && why.contains("maxClientCnxns"), "{why}");
        assert!(why.contains(&format!("{alone}: runs, but its ensemble has no majority")), "{why}");
        assert!(why.contains(&format!("{busy}: runs, but did not open a session")), "{why}");
    }
}
