//! A DNS server in the test's process, and a client for it.

use clap::Parser;
use haproxy_gen_dns::{Bound, Error, Options, run};
use harness::wait::{WAIT_TIMEOUT, until};
use hickory_server::proto::{
    op::{Edns, Message, Query, ResponseCode},
    rr::{Name, RData, RecordType},
};
use proffer_server::shutdown::CancellationToken;
use std::net::SocketAddr;
use tempfile::TempDir;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    sync::oneshot,
    task::JoinHandle,
    time::timeout,
};

#[derive(Debug, Parser)]
struct Command {
    #[command(flatten)]
    options: Options,
}

/// A name server. It ends when this is dropped.
pub(crate) struct NameServer {
    pub(crate) bound: Bound,
    stop: CancellationToken,
    serving: JoinHandle<Result<(), Error>>,
    pub(crate) directory: TempDir,
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.stop.cancel();
        self.serving.abort();
    }
}

impl NameServer {
    /// Starts one on free ports that follows this source. No master answers it.
    pub(crate) async fn start(source: &str, flags: &[&str]) -> Self {
        Self::start_at("127.0.0.1:0", source, flags).await
    }

    /// The same with this address for DNS.
    pub(crate) async fn start_at(listen: &str, source: &str, flags: &[&str]) -> Self {
        Self::start_in(tempfile::tempdir().expect("a directory"), listen, source, flags).await
    }

    pub(crate) async fn start_in(directory: TempDir, listen: &str, source: &str, flags: &[&str]) -> Self {
        let free = ["dns", "--listen", listen, "--http-port", "0", "--master", "127.0.0.1:1"];
        let followed = ["--marathon", source, "--dir", directory.path().to_str().expect("a plain path")];
        let arguments = free.iter().chain(&followed).chain(flags);
        let options = Command::parse_from(arguments).options;
        let stop = CancellationToken::new();
        let (ready, bound) = oneshot::channel();
        let ready = |bound| ready.send(bound).expect("the test waits");
        let serving = tokio::spawn(run(options, stop.clone(), ready));
        Self { bound: bound.await.expect("it starts"), stop, serving, directory }
    }

    /// Asks it over UDP, as a client that knows nothing newer.
    pub(crate) async fn ask(&self, name: &str, kind: RecordType) -> Message {
        ask(self.bound.dns, &question(name, kind)).await
    }

    /// The addresses, or ports and hosts, that it has for a name, sorted.
    pub(crate) async fn look_up(&self, name: &str, kind: RecordType) -> Vec<String> {
        let mut found: Vec<String> =
            self.ask(name, kind).await.answers.iter().map(|record| text(&record.data)).collect();
        found.sort();
        found
    }

    /// Waits until a name has these.
    pub(crate) async fn resolves(&self, name: &str, kind: RecordType, expected: &[&str]) {
        let what = format!("{name} has {expected:?}");
        let found = until(&what, || async { (self.look_up(name, kind).await == expected).then_some(()) });
        found.await.expect("it comes true");
    }

    /// Waits until a question is answered like this.
    pub(crate) async fn says(&self, name: &str, code: ResponseCode) {
        let what = format!("{name} is answered with {code}");
        let said = || async { (self.ask(name, RecordType::A).await.metadata.response_code == code).then_some(()) };
        until(&what, said).await.expect("it comes true");
    }
}

pub(crate) fn question(name: &str, kind: RecordType) -> Message {
    let mut message = Message::query();
    message.metadata.recursion_desired = true;
    message.add_query(Query::query(Name::from_ascii(name).expect("a name"), kind));
    message
}

/// The same from somebody who takes large datagrams.
pub(crate) fn with_edns(mut question: Message, payload: u16) -> Message {
    let mut edns = Edns::new();
    edns.set_max_payload(payload);
    question.set_edns(edns);
    question
}

/// The answer to a question over UDP.
pub(crate) async fn ask(server: SocketAddr, question: &Message) -> Message {
    let answer = datagram(server, &question.to_vec().expect("it can be written")).await;
    Message::from_vec(&answer).expect("it can be read")
}

/// The answer to a datagram.
pub(crate) async fn datagram(server: SocketAddr, sent: &[u8]) -> Vec<u8> {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a free port");
    socket.connect(server).await.expect("a way");
    socket.send(sent).await.expect("it is sent");
    let mut answer = vec![0; 65_536];
    let length = timeout(WAIT_TIMEOUT, socket.recv(&mut answer)).await.expect("an answer in time").expect("an answer");
    answer.truncate(length);
    answer
}

/// The answers to questions over one connection.
pub(crate) async fn ask_over_tcp(server: SocketAddr, questions: &[Message]) -> Vec<Message> {
    let mut stream = TcpStream::connect(server).await.expect("a connection");
    let mut answers = Vec::new();
    for question in questions {
        let question = question.to_vec().expect("it can be written");
        stream.write_u16(question.len().try_into().expect("it is short")).await.expect("it is sent");
        stream.write_all(&question).await.expect("it is sent");
        let length = timeout(WAIT_TIMEOUT, stream.read_u16()).await.expect("an answer in time").expect("an answer");
        let mut answer = vec![0; length.into()];
        stream.read_exact(&mut answer).await.expect("a whole answer");
        answers.push(Message::from_vec(&answer).expect("it can be read"));
    }
    answers
}

pub(crate) fn text(data: &RData) -> String {
    match data {
        RData::SRV(service) => format!("{} {}", service.port, service.target),
        other => other.to_string(),
    }
}
