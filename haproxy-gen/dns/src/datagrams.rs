//! Serves a UDP socket that listens on all addresses. Each answer leaves from the address that was asked, because
//! clients drop any other (RFC 2181, section 4.1).

use super::server::Handler;
use futures::StreamExt;
use hickory_server::{
    net::{BufDnsStreamHandle, runtime::TokioTime, xfer::Protocol},
    proto::op::MessageType,
    server::{Request, RequestHandler, ResponseHandle},
};
use nix::{
    libc::{in_addr, in_pktinfo, in6_pktinfo},
    sys::socket::{
        ControlMessage, ControlMessageOwned, MsgFlags, SockaddrStorage, recvmsg, sendmsg, setsockopt, sockopt,
    },
};
use std::{
    io::{self, IoSlice, IoSliceMut},
    net::SocketAddr,
    os::fd::AsRawFd,
    sync::Arc,
};
use tokio::{io::Interest, net::UdpSocket};

/// No query is longer.
const BYTES_MAX: usize = 4096;

struct Datagram {
    bytes: Vec<u8>,
    client: SocketAddr,
    /// The local address to which it was sent.
    asked: Option<ControlMessageOwned>,
}

pub(crate) async fn serve(socket: UdpSocket, handler: Handler) -> io::Result<()> {
    match socket.local_addr()? {
        SocketAddr::V4(_) => setsockopt(&socket, sockopt::Ipv4PacketInfo, &true)?,
        SocketAddr::V6(_) => setsockopt(&socket, sockopt::Ipv6RecvPacketInfo, &true)?,
    }
    let socket = Arc::new(socket);
    loop {
        match socket.async_io(Interest::READABLE, || receive(&socket)).await {
            Ok(datagram) => drop(tokio::spawn(answer(Arc::clone(&socket), datagram, handler.clone()))),
            Err(error) => tracing::debug!(%error, "cannot receive a query"),
        }
    }
}

fn receive(socket: &UdpSocket) -> io::Result<Datagram> {
    let mut bytes = vec![0; BYTES_MAX];
    let mut control = nix::cmsg_space!(in6_pktinfo);
    let mut buffers = [IoSliceMut::new(&mut bytes)];
    let message = recvmsg::<SockaddrStorage>(socket.as_raw_fd(), &mut buffers, Some(&mut control), MsgFlags::empty())?;
    let client = message.address.and_then(|address| {
        let four = address.as_sockaddr_in().map(|four| SocketAddr::from(*four));
        four.or_else(|| address.as_sockaddr_in6().map(|six| SocketAddr::from(*six)))
    });
    let length = message.bytes;
    let asked = message.cmsgs()?.next();
    bytes.truncate(length);
    Ok(Datagram { bytes, client: client.ok_or(io::ErrorKind::InvalidData)?, asked })
}

async fn answer(socket: Arc<UdpSocket>, Datagram { bytes, client, asked }: Datagram, handler: Handler) {
    let Ok(request) = Request::from_bytes(bytes, client, Protocol::Udp) else { return };
    // Two servers would answer each other's answers for ever.
    if request.metadata.message_type == MessageType::Response {
        return;
    }
    let (sender, mut answers) = BufDnsStreamHandle::new(client);
    handler.handle_request::<_, TokioTime>(&request, ResponseHandle::new(client, sender, Protocol::Udp)).await;
    let Some(answer) = answers.next().await else { return };
    if let Err(error) =
        socket.async_io(Interest::WRITABLE, || send(&socket, answer.bytes(), client, asked.as_ref())).await
    {
        tracing::debug!(%error, %client, "cannot send an answer");
    }
}

/// The routes choose the interface, because it may differ from the one of the query.
fn send(
    socket: &UdpSocket,
    bytes: &[u8],
    client: SocketAddr,
    asked: Option<&ControlMessageOwned>,
) -> io::Result<usize> {
    let (four, six);
    let source = match asked {
        Some(ControlMessageOwned::Ipv4PacketInfo(info)) => {
            four = in_pktinfo { ipi_ifindex: 0, ipi_spec_dst: info.ipi_spec_dst, ipi_addr: in_addr { s_addr: 0 } };
            Some(ControlMessage::Ipv4PacketInfo(&four))
        }
        Some(ControlMessageOwned::Ipv6PacketInfo(info)) => {
            six = in6_pktinfo { ipi6_ifindex: 0, ..*info };
            Some(ControlMessage::Ipv6PacketInfo(&six))
        }
        _ => None,
    };
    let buffers = [IoSlice::new(bytes)];
    let client = SockaddrStorage::from(client);
    Ok(sendmsg(socket.as_raw_fd(), &buffers, source.as_slice(), MsgFlags::empty(), Some(&client))?)
}
