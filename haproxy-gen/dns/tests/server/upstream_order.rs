//! An internal name server is listed before a public one, which knows other names and answers faster.

use crate::name_server::NameServer;
use hickory_server::proto::{
    op::{Message, MessageType, ResponseCode},
    rr::{RData, Record, RecordType},
};
use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};
use tokio::{net::UdpSocket, time::sleep};

const INTERNAL: &str = "10.0.0.1";
const PUBLIC: &str = "192.0.2.1";

/// Gives these names the address. It answers for other names with the code, or not at all.
async fn upstream(
    names: [&'static str; 2],
    address: &str,
    otherwise: Option<ResponseCode>,
    delay: Duration,
) -> SocketAddr {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let address = address.parse::<Ipv4Addr>().unwrap();
    let own = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut bytes = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut bytes).await {
            let mut message = Message::from_vec(&bytes[..length]).unwrap();
            let name = message.queries[0].name.clone();
            message.metadata.message_type = MessageType::Response;
            match (names.contains(&name.to_string().as_str()), otherwise) {
                (true, _) => message.answers.push(Record::from_rdata(name, 0, RData::A(address.into()))),
                (false, Some(code)) => message.metadata.response_code = code,
                (false, None) => continue,
            }
            sleep(delay).await;
            socket.send_to(&message.to_vec().unwrap(), client).await.unwrap();
        }
    });
    own
}

/// `otherwise` is the internal server's answer for external names.
async fn forwarder(otherwise: Option<ResponseCode>) -> NameServer {
    let internal = upstream(["db.test.", "both.test."], INTERNAL, otherwise, Duration::from_millis(20)).await;
    let public = upstream(["www.test.", "both.test."], PUBLIC, Some(ResponseCode::NXDomain), Duration::ZERO).await;
    NameServer::start("127.0.0.1:1", &["--forward", &format!("{internal},{public}")]).await
}

#[tokio::test]
async fn the_first_server_decides_although_the_second_is_faster() {
    let server = forwarder(Some(ResponseCode::NXDomain)).await;
    assert_eq!(server.look_up("db.test.", RecordType::A).await, [INTERNAL]);
    assert_eq!(server.look_up("both.test.", RecordType::A).await, [INTERNAL]);
    assert_eq!(server.ask("www.test.", RecordType::A).await.metadata.response_code, ResponseCode::NXDomain);
}

#[tokio::test]
async fn the_second_server_gets_the_queries_that_the_first_cannot_answer() {
    for failure in [Some(ResponseCode::Refused), Some(ResponseCode::ServFail), None] {
        let server = forwarder(failure).await;
        server.resolves("www.test.", RecordType::A, &[PUBLIC]).await;
        server.resolves("db.test.", RecordType::A, &[INTERNAL]).await;
    }
}
