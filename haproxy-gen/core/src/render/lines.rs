//! A server as a line of the file and as a command: both say the same, so that a restart agrees with what runs.

use crate::{
    model::{Server, ServerState},
    source::Digest,
};
use std::net::IpAddr;

/// Address and port as HAProxy reads them: its last colon divides them, whatever the address.
pub(crate) fn server_target(address: IpAddr, port: u16) -> String {
    format!("{address}:{port}")
}

fn words(server: &Server, options: &str) -> String {
    let mut words = format!("id {} weight {}", server.id, server.weight);
    if !options.is_empty() {
        words.push(' ');
        words.push_str(options);
        let has = |wanted: &str| options.split(' ').any(|word| word == wanted);
        match server.check_port {
            _ if !has("check") => {}
            Some(port) => words.push_str(&format!(" port {port}")),
            // The check of a server that is added at run time does not inherit the PROXY protocol.
            None if has("send-proxy") || has("send-proxy-v2") => words.push_str(" check-send-proxy"),
            None => {}
        }
    }
    words
}

pub(super) fn server_line(server: &Server, options: &str) -> String {
    // A file cannot say "drain". A new worker has no sessions to drain, so that maintenance is the same.
    let disabled = if server.state == ServerState::Ready { "" } else { " disabled" };
    let target = server_target(server.address, server.port);
    format!("  server {} {target} {}{disabled}\n", server.name, words(server, options))
}

pub(crate) fn add_server(backend: &str, server: &Server, options: &str) -> String {
    let target = server_target(server.address, server.port);
    format!("add server {backend}/{} {target} {}", server.name, words(server, options))
}

/// The variable that names the server for an old worker's last requests. Its name cannot contain a backend's hyphens.
pub(crate) fn redirect_variable(backend: &str) -> String {
    format!("proc.server_{:012x}", Digest::of(backend).number() >> 16)
}
