//! What the operator says about HAProxy itself.

use serde::Serialize;

/// What the operator says about HAProxy itself. Its texts come from the operator and are taken as they are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Params {
    /// The address that the load balancer's own frontends listen at.
    pub address: String,
    /// Whether the machine has IPv6. HAProxy's own `*` stands only for IPv4.
    pub ipv6: bool,
    /// The port of virtual hosts; none for no such frontend.
    pub http_port: Option<u16>,
    /// The port of virtual hosts over TLS. The frontend is only there when there is a certificate for it.
    pub https_port: Option<u16>,
    pub appid_port: Option<u16>,
    /// The address of the statistics, which show everything and ask for no password.
    pub stats_address: String,
    pub stats_port: Option<u16>,
    /// Where haproxy-gen itself listens, to answer `/_haproxy_*` by way of the port of the statistics.
    pub own_address: Option<String>,
    /// The socket of the Runtime API.
    pub stats_socket: Option<String>,
    /// Certificates, or directories of them, of the TLS frontend. The first is shown to clients that name no host.
    pub certificates: Vec<String>,
    /// The directory of the maps and the list of certificates.
    pub directory: String,
    /// Where HAProxy logs to, as in `127.0.0.1:514 local0`.
    pub log: Option<String>,
    /// The user and group ids of the workers; none for those of HAProxy's master.
    pub account: Option<(u32, u32)>,
    /// The most connections; HAProxy finds out by itself if none is named.
    pub maxconn: Option<u32>,
    /// The most open files. HAProxy before 3.1 reserves memory for as many as the system allows, which may be a billion.
    pub fd_hard_limit: Option<u32>,
    pub hard_stop: bool,
    /// That limit in seconds. Without one, it is the longest time that HAProxy accepts, for operators' templates.
    pub hard_stop_after_s: u32,
    /// Reloads that an old worker may live through.
    pub max_reloads: Option<u32>,
    /// Milliseconds that a connection to a server may take.
    pub connect_timeout_ms: u32,
    /// Milliseconds that a client may say nothing.
    pub client_timeout_ms: u32,
    /// Milliseconds that a server may say nothing.
    pub server_timeout_ms: u32,
    /// Milliseconds that both sides of a tunnel (a WebSocket) may say nothing.
    pub tunnel_timeout_ms: u32,
    /// Milliseconds in which a new server, if it is checked, comes to its full share; none for at once.
    pub slow_start_ms: Option<u32>,
}

impl Params {
    /// The limit of open files that HAProxy itself has since version 3.1: enough for half a million connections.
    pub const OPEN_FILES_MAX: u32 = 1 << 20;

    /// The longest time that HAProxy accepts: 24 days.
    pub const SECONDS_MAX: u32 = 2_147_483;
}

impl Default for Params {
    fn default() -> Self {
        Self {
            address: "*".to_owned(),
            ipv6: false,
            http_port: Some(80),
            https_port: Some(443),
            appid_port: Some(9091),
            stats_address: "127.0.0.1".to_owned(),
            stats_port: Some(9090),
            own_address: None,
            stats_socket: None,
            certificates: Vec::new(),
            directory: "/etc/haproxy".to_owned(),
            log: None,
            account: None,
            maxconn: None,
            fd_hard_limit: Some(Self::OPEN_FILES_MAX),
            hard_stop: false,
            hard_stop_after_s: Self::SECONDS_MAX,
            max_reloads: None,
            connect_timeout_ms: 3_000,
            client_timeout_ms: 50_000,
            server_timeout_ms: 50_000,
            tunnel_timeout_ms: 3_600_000,
            slow_start_ms: None,
        }
    }
}
