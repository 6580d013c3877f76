//! A fake ZooKeeper server for tests. It answers requests, and stores nothing.

use crate::Address;
use std::sync::atomic::{AtomicI32, Ordering};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
};

/// Default answer to every request: there is no such node.
const MISSING: i32 = -101;

/// After so much silence it would end a session.
const SESSION_TIMEOUT_MS: i32 = 10_000;

pub(super) struct Server {
    listener: TcpListener,
    code: AtomicI32,
}

/// A client's connection. It breaks when this is dropped.
pub(super) struct Connection(TcpStream);

impl Server {
    pub(super) async fn start() -> Self {
        Self { listener: TcpListener::bind("127.0.0.1:0").await.unwrap(), code: AtomicI32::new(MISSING) }
    }

    /// Answers with this error code from now on.
    pub(super) fn answer_with(&self, code: i32) {
        self.code.store(code, Ordering::Relaxed);
    }

    /// Where it is, for a client with credentials.
    pub(super) fn address(&self) -> Address {
        format!("zk://ann:secret@{}/proffer", self.listener.local_addr().unwrap()).parse().unwrap()
    }

    /// The next connection of a client that begins a session or goes on with one.
    pub(super) async fn accept(&self) -> Connection {
        loop {
            let mut connection = Connection(self.listener.accept().await.unwrap().0);
            // Who only wants to know whether somebody listens says nothing.
            if connection.asked().await.is_some() {
                let session = [[0_u8; 4], SESSION_TIMEOUT_MS.to_be_bytes(), [0; 4], 1_i32.to_be_bytes()].concat();
                let password = [&16_i32.to_be_bytes()[..], &[7; 16]].concat();
                connection.say(&[session, password, vec![0]].concat()).await;
                return connection;
            }
        }
    }

    /// Closes the next connection at once, as servers do that have no leader.
    pub(super) async fn reject(&self) {
        drop(self.listener.accept().await.unwrap());
    }

    /// Answers one client after the other until this is done; then their connection breaks.
    pub(super) async fn serve<T>(&self, work: impl Future<Output = T>) -> T {
        let serving = async {
            loop {
                let mut connection = self.accept().await;
                while let Some(number) = connection.asked().await {
                    connection.answer(number, self.code.load(Ordering::Relaxed)).await;
                }
            }
        };
        tokio::select! {
            done = work => done,
            () = serving => unreachable!("it serves for ever"),
        }
    }
}

impl Connection {
    /// The number of the next request; none: the client is gone.
    async fn asked(&mut self) -> Option<i32> {
        let length = usize::try_from(self.0.read_i32().await.ok()?).ok()?;
        let mut request = vec![0; length];
        self.0.read_exact(&mut request).await.ok()?;
        request.first_chunk().copied().map(i32::from_be_bytes)
    }

    /// Answers the request of this number.
    async fn answer(&mut self, number: i32, code: i32) {
        self.say(&[&number.to_be_bytes()[..], &0_i64.to_be_bytes(), &code.to_be_bytes()].concat()).await;
    }

    async fn say(&mut self, message: &[u8]) {
        let length = i32::try_from(message.len()).unwrap();
        // The client may be gone, which the next request tells.
        let _ = self.0.write_all(&[&length.to_be_bytes()[..], message].concat()).await;
    }
}
