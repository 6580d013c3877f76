//! The agent's own engine, and how its answers are read.

use crate::engines::{Reply, exchange, json_request};
use axum::{
    body::Body,
    http::{Method, Response, StatusCode},
};
use docker_front_api::labels;
use docker_front_core::{ContainerState, Image, ReportedContainer, node_executor::Observed};
use proto_types::Labels;
use serde_json::{Value, json};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    path::PathBuf,
    time::Duration,
};
use tokio::{net::UnixStream, time::timeout};

/// An engine that is silent for so long counts as down.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// The engine's socket.
#[derive(Debug)]
pub(super) struct LocalEngine(pub PathBuf);

/// The labels of an executor's containers. Several pools and agents may share an engine.
#[derive(Debug, Clone)]
pub(super) struct Scope {
    pub pool: String,
    pub agent: String,
}

impl Scope {
    pub(super) fn includes(&self, container: &ReportedContainer) -> bool {
        let labels = &container.labels;
        labels.get(labels::POOL) == Some(&self.pool)
            && labels.get(labels::AGENT_ID) == Some(&self.agent)
            && labels.contains_key(labels::KEY)
    }
}

impl LocalEngine {
    pub(super) async fn connect(&self) -> io::Result<UnixStream> {
        let failed = |error: io::Error| io::Error::other(format!("cannot connect to {}: {error}", self.0.display()));
        UnixStream::connect(&self.0).await.map_err(failed)
    }

    async fn send(&self, method: Method, path: &str, body: Option<&Value>) -> io::Result<Response<Body>> {
        exchange(self.connect().await?, json_request(method, path, body)?).await
    }

    /// The answer, or null if the engine has no such object.
    async fn call(&self, method: Method, path: &str, body: Option<&Value>, limit: Duration) -> io::Result<Value> {
        let reply = timeout(limit, async { Reply::read(self.send(method, path, body).await?).await }).await;
        match reply.map_err(|_| silent(limit))?? {
            Reply { status: StatusCode::NOT_FOUND | StatusCode::NOT_MODIFIED, .. } => Ok(Value::Null),
            reply if reply.status.is_success() => Ok(reply.body),
            reply => Err(io::Error::other(reply.message())),
        }
    }

    pub(super) async fn get(&self, path: &str) -> io::Result<Value> {
        self.call(Method::GET, path, None, ANSWER_TIMEOUT).await
    }

    /// The stream of these events, from this time since 1970 on.
    pub(super) async fn events(&self, since: Duration, filters: &Value) -> io::Result<Body> {
        let path = format!("/events?since={}.{:09}&{}", since.as_secs(), since.subsec_nanos(), query(filters));
        let response = timeout(ANSWER_TIMEOUT, self.send(Method::GET, &path, None))
            .await
            .map_err(|_| silent(ANSWER_TIMEOUT))??;
        if !response.status().is_success() {
            return Err(io::Error::other(Reply::read(response).await?.message()));
        }
        Ok(response.into_body())
    }

    /// The oldest first.
    pub(super) async fn containers(&self, scope: &Scope) -> io::Result<Vec<Observed>> {
        let wanted = [format!("{}={}", labels::POOL, scope.pool), format!("{}={}", labels::AGENT_ID, scope.agent)];
        let listed = self.get(&format!("/containers/json?all=1&{}", query(&json!({ "label": wanted })))).await?;
        let listed = listed.as_array().ok_or_else(|| io::Error::other("the engine does not list containers"))?;
        Ok(listed.iter().rev().map(listed_container).filter(|one| scope.includes(&one.container)).collect())
    }

    pub(super) async fn images(&self) -> io::Result<Vec<Image>> {
        let image = |image: &Value| {
            let names = items(&image["RepoTags"]).chain(items(&image["RepoDigests"])).map(text);
            Image { id: text(&image["Id"]), names: names.filter(|name| !name.starts_with("<none>")).collect() }
        };
        Ok(items(&self.get("/images/json").await?).map(image).collect())
    }

    /// Null if the container is gone.
    pub(super) async fn inspect(&self, id: &str) -> io::Result<Value> {
        self.get(&format!("/containers/{id}/json")).await
    }

    /// Null if the container is gone.
    pub(super) async fn restart_policy(&self, id: &str) -> io::Result<Value> {
        Ok(self.inspect(id).await?["HostConfig"]["RestartPolicy"].clone())
    }

    pub(super) async fn set_restart_policy(&self, id: &str, policy: &Value) -> io::Result<()> {
        let body = json!({ "RestartPolicy": policy });
        self.call(Method::POST, &format!("/containers/{id}/update"), Some(&body), ANSWER_TIMEOUT).await.map(drop)
    }

    pub(super) async fn stop(&self, id: &str, grace: Duration) -> io::Result<()> {
        let path = format!("/containers/{id}/stop?t={}", grace.as_millis().div_ceil(1000));
        self.call(Method::POST, &path, None, grace.saturating_add(ANSWER_TIMEOUT)).await.map(drop)
    }

    pub(super) async fn remove(&self, id: &str) -> io::Result<()> {
        self.call(Method::DELETE, &format!("/containers/{id}?force=1&v=1"), None, ANSWER_TIMEOUT).await.map(drop)
    }
}

fn silent(limit: Duration) -> io::Error {
    io::Error::other(format!("the engine has not answered for {}", proto_types::wording::span(limit)))
}

fn query(filters: &Value) -> String {
    url::form_urlencoded::Serializer::new(String::new()).append_pair("filters", &filters.to_string()).finish()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}

fn labels_of(labels: &Value) -> Labels {
    labels.as_object().into_iter().flatten().map(|(name, value)| (name.clone(), text(value))).collect()
}

fn listed_container(listed: &Value) -> Observed {
    // Links add names such as /web/db.
    let name =
        items(&listed["Names"]).filter_map(|name| name.as_str()?.strip_prefix('/')).find(|name| !name.contains('/'));
    let container = ReportedContainer {
        id: text(&listed["Id"]),
        name: name.unwrap_or_default().to_owned(),
        image: text(&listed["Image"]),
        state: ContainerState::of(&text(&listed["State"])),
        labels: labels_of(&listed["Labels"]),
        is_interrupted: None,
    };
    let exit_code =
        listed["Status"].as_str().and_then(|status| status.strip_prefix("Exited (")?.split_once(')')?.0.parse().ok());
    Observed { container, exit_code }
}

/// The container of an event, as if it were new. The attributes are its labels, and some of the engine's own.
pub(super) fn container_of_event(event: &Value) -> Observed {
    let mut labels = labels_of(&event["Actor"]["Attributes"]);
    let mut take = |name| labels.remove(name).unwrap_or_default();
    let name = take("name");
    let image = take("image");
    let exit_code = take("exitCode").parse().ok();
    let container = ReportedContainer {
        id: text(&event["Actor"]["ID"]),
        name,
        image,
        state: ContainerState::Created,
        labels,
        is_interrupted: None,
    };
    Observed { container, exit_code }
}

/// Where an inspected container that runs publishes this TCP port.
pub(super) fn published_address(inspected: &Value, port: u16) -> Option<SocketAddr> {
    let ports = inspected["NetworkSettings"]["Ports"].as_object().filter(|_| inspected["State"]["Running"] == true)?;
    let bindings = ports.iter().filter(|(name, _)| name.ends_with("/tcp")).flat_map(|(_, bindings)| items(bindings));
    let ips = bindings.filter(|binding| text(&binding["HostPort"]).parse() == Ok(port));
    let ip = match ips.filter_map(|binding| text(&binding["HostIp"]).parse::<IpAddr>().ok()).min()? {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => own_gateway(inspected).unwrap_or(Ipv4Addr::LOCALHOST).into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    Some(SocketAddr::new(ip, port))
}

/// This machine's address on the container's only network. The kernel forwards connections to it, while those to the
/// loopback address pass through `docker-proxy`, which copies every byte.
fn own_gateway(inspected: &Value) -> Option<Ipv4Addr> {
    // With several networks, the engine does not tell to which one it forwards.
    let networks = inspected["NetworkSettings"]["Networks"].as_object().filter(|networks| networks.len() == 1)?;
    let gateway: Ipv4Addr = text(&networks.values().next()?["Gateway"]).parse().ok()?;
    // The engine may be rootless, or the gateway a router. Only to its own address does a machine send from that address.
    // Connecting a UDP socket sends nothing, and unlike a list of all interfaces it does not grow with the containers.
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).ok()?;
    socket.connect((gateway, 1)).ok()?;
    (socket.local_addr().ok()?.ip() == gateway).then_some(gateway)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_gives_the_own_name_and_the_exit_code() {
        let listed =
            json!({"Id": "1", "Names": ["/web/db", "/db"], "State": "exited", "Status": "Exited (3) 1 second ago"});
        let Observed { container, exit_code } = listed_container(&listed);
        assert_eq!((container.name.as_str(), container.state, exit_code), ("db", ContainerState::Exited, Some(3)));
        assert_eq!(listed_container(&json!(7)).exit_code, None);
    }

    #[test]
    fn only_the_tcp_ports_of_a_running_container_are_reached() {
        let at = |ip, port| json!([{"HostIp": ip, "HostPort": port}]);
        let ports = json!({"1/tcp": at("0.0.0.0", "81"), "2/tcp": at("127.0.0.2", "82"), "3/udp": at("0.0.0.0", "83"), "4/tcp": null});
        let found = |is_running, port| {
            let inspected = json!({"State": {"Running": is_running}, "NetworkSettings": {"Ports": ports}});
            published_address(&inspected, port).map(|address| address.to_string())
        };
        assert_eq!([found(true, 81).unwrap(), found(true, 82).unwrap()], ["127.0.0.1:81", "127.0.0.2:82"]);
        assert_eq!([found(true, 83), found(true, 4), found(false, 81)], [None, None, None]);
    }

    #[test]
    fn only_a_gateway_of_this_machine_is_used() {
        let of = |gateway| own_gateway(&json!({"NetworkSettings": {"Networks": {"a": {"Gateway": gateway}}}}));
        assert_eq!([of("127.0.0.1"), of("203.0.113.1")], [Some(Ipv4Addr::LOCALHOST), None]);
    }
}
