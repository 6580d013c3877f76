//! Queries to a DNS server over real sockets.

#[path = "../../../tests/shell/api.rs"]
pub mod api;
mod name_server;
mod upstream_order;

use crate::{
    api::FakeApi,
    name_server::{NameServer, ask, ask_over_tcp, datagram, question, text, with_edns},
};
use hickory_server::proto::{
    op::{Message, OpCode, ResponseCode},
    rr::{DNSClass, RecordType},
};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tokio::net::UdpSocket;

fn task(id: &str, host: &str) -> Value {
    json!({"id": id, "host": host, "slaveId": "x-S1", "ports": [31000], "state": "TASK_RUNNING"})
}

fn app(id: &str, tasks: &[Value]) -> Value {
    json!({"id": id, "portDefinitions": [{"port": 10000, "name": "http"}], "tasks": tasks})
}

fn update(app: &str, task: &str, state: &str) -> Value {
    json!({"eventType": "status_update_event", "appId": app, "taskId": task, "taskStatus": state, "host": "10.0.0.2",
           "ports": [31000], "timestamp": "2026-01-01T00:00:00.000Z"})
}

/// Unlike `reqwest::get`, this works on a machine without CA certificates.
async fn http_get(url: &str) -> reqwest::Result<reqwest::Response> {
    reqwest::Client::builder().tls_certs_only([]).build()?.get(url).send().await
}

#[tokio::test]
async fn names_follow_events_and_stay_when_the_source_is_away() {
    let api = FakeApi::start().await;
    api.always_answers("<html>");
    let server = NameServer::start(&api.address, &["--forward", "none"]).await;
    server.says("web.marathon.proffer.", ResponseCode::ServFail).await;
    api.has(&[app("/web", &[task("web.1", "10.0.0.1")])]);
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
    server.says("nobody.marathon.proffer.", ResponseCode::NXDomain).await;
    let stream = api.stream().await;
    stream.send_event(Some("1-1"), &update("/web", "web.2", "TASK_RUNNING"));
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1", "10.0.0.2"]).await;
    stream.send_event(Some("1-2"), &update("/web", "web.2", "TASK_KILLED"));
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
    let address = api.address.clone();
    drop((stream, api));
    let away = || async { http_get(&address).await.is_err().then_some(()) };
    harness::wait::until("nobody answers there", away).await.expect("it comes true");
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
}

#[tokio::test]
async fn no_name_is_denied_before_its_origin_has_answered() {
    let api = FakeApi::start().await;
    api.always_answers("<html>");
    let server = NameServer::start(&api.address, &["--forward", "none"]).await;
    for path in ["enumerate", "axfr", "hosts/web.marathon.proffer", "services/_web._tcp.marathon.proffer"] {
        let answer = http_get(&format!("http://{}/v1/{path}", server.bound.http)).await.expect("an answer");
        assert_eq!(answer.status(), 503, "{path}");
    }
    api.has(&[app("/web", &[task("web.1", "localhost")])]);
    server.says("nobody.marathon.proffer.", ResponseCode::NXDomain).await;
    assert!(!server.ask("web.marathon.proffer.", RecordType::ANY).await.answers.is_empty());
    for name in ["leader", "master0", "_leader._tcp", "node1.agent", "marathon", "cache-0.cache"] {
        let answer = server.ask(&format!("{name}.proffer."), RecordType::A).await;
        assert_eq!(answer.metadata.response_code, ResponseCode::ServFail, "{name}");
    }
}

#[tokio::test]
async fn answers_say_all_there_is_to_say() {
    let api = FakeApi::start().await;
    api.has(&[app("/shop/web", &[task("web.1", "10.0.0.1"), task("web.2", "10.0.0.2")])]);
    let server = NameServer::start(&api.address, &["--forward", "none", "--ttl", "7s"]).await;
    server.resolves("WEB.shop.marathon.Proffer.", RecordType::A, &["10.0.0.1", "10.0.0.2"]).await;

    let services = server.ask("_http._web.shop._tcp.marathon.proffer.", RecordType::SRV).await;
    assert!(services.metadata.authoritative && !services.metadata.recursion_available);
    assert_eq!((services.answers.len(), services.answers[0].ttl), (2, 7));
    let targets: BTreeSet<String> =
        services.answers.iter().map(|record| text(&record.data).replace("31000 ", "")).collect();
    assert_eq!(services.additionals.iter().map(|record| record.name.to_string()).collect::<BTreeSet<_>>(), targets);

    let none = server.ask("web.shop.marathon.proffer.", RecordType::AAAA).await;
    assert_eq!((none.metadata.response_code, none.answers.len()), (ResponseCode::NoError, 0));
    assert_eq!(none.authorities[0].record_type(), RecordType::SOA);
    let nobody = server.ask("web.marathon.proffer.", RecordType::A).await;
    assert_eq!(nobody.metadata.response_code, ResponseCode::NXDomain);
    assert_eq!(nobody.authorities[0].record_type(), RecordType::SOA);
    assert_eq!(server.look_up("proffer.", RecordType::NS).await, ["ns1.proffer."]);
    assert_eq!(server.look_up("ns1.proffer.", RecordType::A).await, ["127.0.0.1"]);
    assert_eq!(server.ask("proffer.", RecordType::SOA).await.answers, none.authorities);
    assert_eq!(server.ask("example.com.", RecordType::A).await.metadata.response_code, ResponseCode::Refused);
}

#[tokio::test]
async fn what_has_no_room_in_a_datagram_comes_over_a_connection() {
    let api = FakeApi::start().await;
    let tasks: Vec<Value> =
        (1..=200).map(|number| task(&format!("web.{number}"), &format!("10.0.0.{number}"))).collect();
    api.has(&[app("/web", &tasks)]);
    let server = NameServer::start(&api.address, &[]).await;
    server.says("web.marathon.proffer.", ResponseCode::NoError).await;
    let questions =
        [question("web.marathon.proffer.", RecordType::A), question("_web._tcp.marathon.proffer.", RecordType::SRV)];
    let whole = ask_over_tcp(server.bound.dns, &questions).await;
    for (question, whole) in questions.into_iter().zip(whole) {
        assert_eq!((whole.answers.len(), whole.metadata.truncation), (200, false));
        let mut before = 0;
        for (question, room) in [(question.clone(), 512), (with_edns(question, 4096), 1232)] {
            let answer = datagram(server.bound.dns, &question.to_vec().expect("it can be written")).await;
            let read = Message::from_vec(&answer).expect("it can be read");
            assert!(answer.len() <= room && read.metadata.truncation && read.additionals.is_empty());
            assert_eq!(read.edns.is_some(), question.edns.is_some());
            assert!(read.answers.len() > before, "there is something for those who do not ask again");
            before = read.answers.len();
        }
    }
    let first = || async { text(&server.ask("web.marathon.proffer.", RecordType::A).await.answers[0].data) };
    let one = first().await;
    let another = || async { (first().await != one).then_some(()) };
    harness::wait::until("another task comes first", another).await.expect("it comes true");
}

#[tokio::test]
async fn names_elsewhere_are_asked_of_others() {
    let api = FakeApi::start().await;
    api.has(&[app("/web", &[task("web.1", "10.0.0.1")])]);
    let other = NameServer::start(&api.address, &["--domain", "other", "--forward", "none"]).await;
    other.resolves("web.marathon.other.", RecordType::A, &["10.0.0.1"]).await;
    let server = NameServer::start(&api.address, &["--forward", &other.bound.dns.to_string()]).await;
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
    server.resolves("web.marathon.other.", RecordType::A, &["10.0.0.1"]).await;
    let nobody = server.ask("nobody.other.", RecordType::A).await;
    assert_eq!((nobody.metadata.response_code, nobody.authorities.len()), (ResponseCode::NXDomain, 1));
    assert!(nobody.metadata.recursion_available && !nobody.metadata.authoritative);
    let none = server.ask("web.marathon.other.", RecordType::AAAA).await;
    assert_eq!((none.metadata.response_code, none.authorities.len()), (ResponseCode::NoError, 1));
    assert_eq!(server.ask("example.com.", RecordType::A).await.metadata.response_code, ResponseCode::Refused);
    drop(other);
    server.says("web.marathon.other.", ResponseCode::ServFail).await;
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
}

#[tokio::test]
async fn servers_that_forward_to_each_other_find_the_loop() {
    let api = FakeApi::start().await;
    api.has(&[app("/web", &[task("web.1", "10.0.0.1")])]);
    let outside = NameServer::start(&api.address, &["--domain", "other", "--forward", "none"]).await;
    let [a, b, c] = [(); 3].map(|()| format!("127.0.0.1:{}", harness::ports::own_port().expect("a free port")));
    let start =
        async |listen: &str, forward: &str| NameServer::start_at(listen, &api.address, &["--forward", forward]).await;
    let first = start(&a, &b).await;
    let _second = start(&b, &a).await;
    let third = start(&c, &format!("{c},{}", outside.bound.dns)).await;
    third.resolves("web.marathon.other.", RecordType::A, &["10.0.0.1"]).await;
    let page = format!("http://{}/", first.bound.http);
    let reported =
        || async { http_get(&page).await.ok()?.text().await.ok()?.contains("forwarding loop").then_some(()) };
    harness::wait::until("the loop is reported", reported).await.expect("it comes true");
    first.says("web.marathon.other.", ResponseCode::Refused).await;
    first.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
}

#[tokio::test]
async fn odd_questions_are_refused_and_hurt_nobody() {
    let api = FakeApi::start().await;
    api.has(&[app("/web", &[task("web.1", "10.0.0.1")])]);
    let server = NameServer::start(&api.address, &["--forward", "none"]).await;
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
    let good = with_edns(question("web.marathon.proffer.", RecordType::A), 1232);
    let code = async |change: fn(&mut Message)| {
        let mut odd = good.clone();
        change(&mut odd);
        ask(server.bound.dns, &odd).await.metadata.response_code
    };
    assert_eq!(code(|odd| odd.metadata.op_code = OpCode::Status).await, ResponseCode::NotImp);
    assert_eq!(code(|odd| odd.queries[0].query_class = DNSClass::CH).await, ResponseCode::Refused);
    assert_eq!(code(|odd| odd.queries[0].query_type = RecordType::AXFR).await, ResponseCode::Refused);
    assert_eq!(code(|odd| odd.queries.clear()).await, ResponseCode::FormErr);
    let code = code(|odd| _ = odd.edns.as_mut().expect("edns").set_version(1)).await;
    assert_eq!(u16::from(code), u16::from(ResponseCode::BADVERS), "{code} has the same number");

    // Everything that is nearly a question.
    let good = good.to_vec().expect("it can be written");
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a free port");
    for cut in 0..good.len() {
        socket.send_to(&good[..cut], server.bound.dns).await.expect("it is sent");
        for bit in 0..8 {
            let mut odd = good.clone();
            odd[cut] ^= 1 << bit;
            socket.send_to(&odd, server.bound.dns).await.expect("it is sent");
        }
        // All at once would overflow the server's socket, and the last question could be dropped with them.
        server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
    }
    let garbage: Vec<u8> = (0..65_000_u32).map(|number| ((number * number) >> 7).to_le_bytes()[0]).collect();
    socket.send_to(&garbage, server.bound.dns).await.expect("it is sent");
    server.resolves("web.marathon.proffer.", RecordType::A, &["10.0.0.1"]).await;
}

#[tokio::test]
async fn tools_of_mesos_dns_are_answered() {
    let api = FakeApi::start().await;
    api.has(&[app("/web", &[task("web.1", "10.0.0.1")])]);
    let server = NameServer::start(&api.address, &["--domain", "mesos"]).await;
    server.resolves("web.marathon.mesos.", RecordType::A, &["10.0.0.1"]).await;
    let get = async |path: &str| -> Value {
        let answer = http_get(&format!("http://{}{path}", server.bound.http)).await.expect("an answer");
        serde_json::from_str(&answer.text().await.expect("a text")).expect("JSON")
    };
    assert_eq!(get("/v1/hosts/web.marathon.mesos").await, json!([{"host": "web.marathon.mesos.", "ip": "10.0.0.1"}]));
    assert_eq!(get("/v1/hosts/nobody.mesos.").await, json!([{"host": "", "ip": ""}]));
    let services = get("/v1/services/_web._tcp.marathon.mesos.").await;
    assert_eq!(services[0]["service"], "_web._tcp.marathon.mesos.");
    assert_eq!((&services[0]["ip"], &services[0]["port"]), (&json!("10.0.0.1"), &json!("31000")));
    assert_eq!(get("/v1/services/x").await, json!([{"service": "", "host": "", "ip": "", "port": ""}]));
    let ports = json!([{"host": "web.marathon.mesos.", "ip": "10.0.0.1", "port": "31000"}]);
    assert_eq!(get("/v1/hosts/web.marathon.mesos/ports").await, ports);
    assert_eq!(get("/v1/hosts/nobody.mesos/ports").await, json!([{"host": "", "ip": "", "port": ""}]));
    let zone = get("/v1/axfr").await;
    assert_eq!((&zone["Domain"], &zone["Mname"], &zone["TTL"]), (&json!("mesos"), &json!("ns1.mesos."), &json!(5)));
    assert_eq!(zone["Records"]["As"]["web.marathon.mesos."], json!(["10.0.0.1"]));
    let service = zone["Records"]["SRVs"]["_web._tcp.marathon.mesos."][0].as_str().expect("a service");
    assert!(service.starts_with("web-") && service.ends_with(".marathon.mesos.:31000"), "{service}");
    let start = server.ask("mesos.", RecordType::SOA).await.answers;
    let serial = zone["Serial"].to_string();
    assert!(text(&start[0].data).split(' ').any(|word| word == serial), "{start:?}");
    assert_eq!(get("/v1/config").await["Domain"], "mesos");
    assert_eq!(get("/v1/version").await["Version"], env!("CARGO_PKG_VERSION"));
    let tasks = get("/v1/enumerate").await["frameworks"][0]["tasks"].clone();
    assert_eq!((&tasks[0]["name"], &tasks[0]["id"]), (&json!("web"), &json!("web.1")));
    let record = json!({"name": "web.marathon.mesos.", "host": "10.0.0.1", "rtype": "A"});
    assert!(tasks[0]["records"].as_array().expect("records").contains(&record));
}

#[harness::test]
async fn a_server_on_all_addresses_answers_from_the_one_that_was_asked() -> anyhow::Result<()> {
    let _network = harness::process::machine::Network::enter()?;
    let server = NameServer::start_at("0.0.0.0:0", "127.0.0.1:1", &["--forward", "none", "--insecure"]).await;
    // The client's socket is connected, so it takes no answer from 127.0.0.1.
    let asked = question("web.marathon.proffer.", RecordType::A);
    let answer = ask(([127, 0, 0, 2], server.bound.dns.port()).into(), &asked).await;
    assert_eq!(answer.metadata.id, asked.metadata.id);
    Ok(())
}

#[tokio::test]
async fn a_server_that_restarts_while_its_source_is_away_has_its_last_names() {
    let api = FakeApi::start().await;
    api.has(&[app("/web", &[task("web.1", "10.0.0.1")])]);
    let first = NameServer::start(&api.address, &["--forward", "none"]).await;
    let saved = async || {
        std::fs::read_to_string(first.directory.path().join("records.txt"))
            .ok()
            .filter(|text| text.contains("10.0.0.1"))
    };
    let saved = harness::wait::until("the names are saved", saved).await.unwrap();
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("records.txt"), saved + "marathon cut").unwrap();
    api.always_answers("<html>");
    let second = NameServer::start_in(directory, "127.0.0.1:0", &api.address, &["--forward", "none"]).await;
    assert_eq!(second.look_up("web.marathon.proffer.", RecordType::A).await, ["10.0.0.1"]);
    api.has(&[]);
    second.says("web.marathon.proffer.", ResponseCode::NXDomain).await;
}
