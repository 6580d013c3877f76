//! A service as templates see it: texts and flags.

use super::redirect_variable;
use crate::{
    labels::{BackendProtocol, Host, Mode, ProxyProtocol},
    model::{Check, Service},
};
use serde::Serialize;

#[derive(Debug, Serialize)]
pub(super) struct ServiceView {
    name: String,
    app: String,
    index: u32,
    port: u16,
    address: String,
    bind_options: Vec<String>,
    /// Whether the options name protocols for ALPN themselves.
    alpn: bool,
    certificates: Vec<String>,
    mode: &'static str,
    http: bool,
    balance: String,
    hash: bool,
    sticky: bool,
    cookie: String,
    /// The variable that names the server for an old worker's last requests.
    redirect_variable: String,
    /// All names, wildcards too.
    vhosts: Vec<String>,
    /// The names that are names of one host.
    hosts: Vec<String>,
    host_pattern: String,
    /// The first path that it is reached by, and all of them.
    path: Option<String>,
    paths: Vec<String>,
    auth: Option<AuthView>,
    allowed: Vec<String>,
    redirect_to_https: bool,
    /// The names that are not redirected, because clients would get the certificate of another site, or none.
    hosts_without_certificate: Vec<String>,
    hsts: bool,
    proxypass: Option<String>,
    revproxy: Option<String>,
    redirect: Option<String>,
    /// Whether the servers speak HTTP/2, and whether they speak TLS.
    http2: bool,
    tls: bool,
    /// The server option for the PROXY protocol.
    send_proxy: Option<&'static str>,
    server_timeout_ms: Option<i64>,
    tunnel_timeout_ms: Option<i64>,
    check: Option<CheckView>,
}

#[derive(Debug, Serialize)]
struct AuthView {
    realm: String,
    user: String,
    hash: String,
}

#[derive(Debug, Serialize)]
struct CheckView {
    path: Option<String>,
    /// The value of the header `Host`, as a word of the configuration.
    host: String,
    /// The name that is asked for over TLS.
    sni: Option<String>,
    tls: bool,
    interval_ms: u64,
    /// While a server is neither quite up nor quite down it is asked more often.
    fast_ms: u64,
    timeout_ms: u64,
    fall: u32,
}

/// Address and port of the server that is asked, as clients write them: an address of version 6 stands in brackets.
const ASKED_SERVER: &str = r#"'%[bc_dst,regsub(.*:.*,"[\0]")]:%[bc_dst_port]'"#;

/// How often a server is asked that has just failed or come back, at least.
const FAST_MS: u64 = 1_000;

/// How long a gRPC call may be idle by default. Streams often wait for long.
const GRPC_TIMEOUT_MS: i64 = 3_600_000;

fn texts<T: ToString>(items: &[T]) -> Vec<String> {
    items.iter().map(T::to_string).collect()
}

/// The regular expression for the names that a virtual host stands for.
fn pattern_of(host: &Host) -> String {
    host.as_str().replace('.', "[.]").replace('*', "[^./]+")
}

impl ServiceView {
    pub(super) fn of(service: &Service, hosts_without_certificate: Vec<String>) -> Self {
        let hosts: Vec<String> =
            service.vhosts.iter().filter(|host| !host.is_wildcard()).map(ToString::to_string).collect();
        let host_pattern = service.vhosts.iter().map(pattern_of).collect::<Vec<_>>().join("|");
        let bind_options = texts(&service.bind_options);
        let upstream = service.upstream;
        let is_grpc = upstream.protocol == Some(BackendProtocol::Grpc);
        Self {
            name: service.name.clone(),
            app: service.app.to_string(),
            index: service.index,
            port: service.port,
            address: service.address.to_string(),
            alpn: bind_options.iter().any(|option| option.starts_with("alpn ")),
            bind_options,
            certificates: texts(&service.certificates),
            mode: if service.mode == Mode::Http { "http" } else { "tcp" },
            http: service.mode == Mode::Http,
            balance: service.balance.to_string(),
            hash: service.balance.is_hash(),
            sticky: service.sticky,
            cookie: "proffer_server".to_owned(),
            redirect_variable: redirect_variable(&service.name),
            vhosts: texts(&service.vhosts),
            host_pattern,
            path: service.paths.beginnings.first().map(ToString::to_string),
            paths: texts(&service.paths.beginnings),
            auth: service.auth.as_ref().map(|auth| AuthView {
                realm: auth.realm.clone(),
                user: auth.user.clone(),
                hash: auth.hash.clone(),
            }),
            allowed: texts(&service.allowed),
            redirect_to_https: service.redirect_to_https,
            hosts_without_certificate,
            hsts: service.hsts,
            proxypass: service.proxypass.as_ref().map(|path| path.pattern()),
            revproxy: service.revproxy.as_ref().map(|path| path.as_str().trim_end_matches('/').to_owned()),
            redirect: service.redirect.as_ref().map(ToString::to_string),
            http2: is_grpc || upstream.protocol == Some(BackendProtocol::Http2),
            tls: upstream.tls == Some(true),
            send_proxy: upstream.proxy_protocol.map(|version| match version {
                ProxyProtocol::V1 => "send-proxy",
                ProxyProtocol::V2 => "send-proxy-v2",
            }),
            server_timeout_ms: upstream.server_timeout_ms.or(is_grpc.then_some(GRPC_TIMEOUT_MS)),
            tunnel_timeout_ms: upstream.tunnel_timeout_ms,
            check: service.check.as_ref().map(CheckView::of),
            hosts,
        }
    }
}

impl CheckView {
    fn of(check: &Check) -> Self {
        Self {
            path: check.path.as_ref().map(ToString::to_string),
            host: check.host.as_ref().map_or_else(|| ASKED_SERVER.to_owned(), ToString::to_string),
            sni: check.host.as_ref().filter(|_| check.tls).map(ToString::to_string),
            tls: check.tls,
            interval_ms: check.interval_ms,
            fast_ms: check.interval_ms.min(FAST_MS),
            timeout_ms: check.timeout_ms,
            fall: check.fall,
        }
    }
}
