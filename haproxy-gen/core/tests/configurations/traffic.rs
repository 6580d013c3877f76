//! Requests through a real HAProxy: routes, rewriting and authentication do what the labels say, and none fails while
//! servers come and go.
#![expect(clippy::disallowed_types, clippy::disallowed_methods, reason = "it is a client and a server of its own")]

use crate::support::{
    haproxies,
    haproxy::{Haproxy, free_port},
};
use haproxy_gen_core::model::{Built, Options, build};
use harness::wait::{WAIT_TIMEOUT, block_until};
use serde_json::{Value, json};
use std::{
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

/// A server that answers with its name, the path and the host it was asked for.
fn serve(name: &str) -> u16 {
    serve_and(name, |_| true)
}

/// The same for a server that tells the hosts it is asked for, until nobody listens.
fn serve_and(name: &str, tell: impl Fn(&str) -> bool + Clone + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("an address").port();
    let name = name.to_owned();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let name = name.clone();
            let tell = tell.clone();
            thread::spawn(move || converse(stream, &name, tell));
        }
    });
    port
}

fn converse(mut stream: TcpStream, name: &str, tell: impl Fn(&str) -> bool) {
    let mut reader = BufReader::new(stream.try_clone().expect("a second handle"));
    loop {
        let mut path = String::new();
        let mut host = String::new();
        loop {
            let mut line = String::new();
            if reader.read_line(&mut line).unwrap_or(0) == 0 {
                return;
            }
            if path.is_empty() {
                line.split(' ').nth(1).unwrap_or_default().clone_into(&mut path);
            } else if let Some(value) = line.to_ascii_lowercase().strip_prefix("host:") {
                value.trim().clone_into(&mut host);
            } else if line == "\r\n" {
                break;
            }
        }
        if !tell(&host) {
            return;
        }
        let body = format!("{name} {path} {host}");
        let head = format!("HTTP/1.1 200 OK\r\nLocation: /back\r\nContent-Length: {}\r\n\r\n", body.len());
        if stream.write_all(format!("{head}{body}").as_bytes()).is_err() {
            return;
        }
    }
}

/// An answer: its status, its head and its body.
fn get(port: u16, host: &str, path: &str, more: &str) -> (u16, String, String) {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    stream.set_read_timeout(Some(Duration::from_secs(10))).expect("a timeout");
    let request = format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n{more}Connection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).expect("a written request");
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("an answer");
    let (head, body) = answer.split_once("\r\n\r\n").expect("a head");
    let status = head.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
    (status, head.to_ascii_lowercase(), body.to_owned())
}

fn app(id: &str, port: u16, servers: &[u16], labels: &Value) -> Value {
    let mut labels = labels.clone();
    labels["HAPROXY_0_BIND_ADDR"] = json!("127.0.0.1");
    let tasks: Vec<Value> = servers
        .iter()
        .map(
            |port| json!({"id": format!("{id}.{port}"), "host": "127.0.0.1", "ports": [port], "state": "TASK_RUNNING"}),
        )
        .collect();
    json!({"id": id, "labels": labels, "portDefinitions": [{"port": port}], "tasks": tasks})
}

fn built(apps: &[Value]) -> Built {
    let known = crate::support::known(json!({"apps": apps}).to_string().as_bytes());
    let built = build(known.apps(), &Options::default());
    assert_eq!(built.reports, []);
    built
}

/// An app for each label that says where a request goes or what becomes of it.
fn labelled() -> Vec<Value> {
    let server = |name: &str| [serve(name)];
    let host = |name: &str| json!({"HAPROXY_0_VHOST": name});
    let hash = "$6$saltsalt$TVLlQcbpFVof5W3Yz4DTP6gRstiNuHwwTt6GLc1E5n0U0aDehy0S5knV8wiOQSpT0Y77vwPZN.Pq.H91p5hVO1";
    vec![
        app("/root", free_port(), &server("root"), &host("www.example.com")),
        app(
            "/books",
            free_port(),
            &server("books"),
            &json!({"HAPROXY_0_VHOST": "www.example.com", "HAPROXY_0_PATH": "/books"}),
        ),
        app(
            "/new",
            free_port(),
            &server("new"),
            &json!({"HAPROXY_0_VHOST": "www.example.com", "HAPROXY_0_PATH": "/books/new"}),
        ),
        app("/any", free_port(), &server("any"), &host("*.example.com")),
        app(
            "/anycase",
            free_port(),
            &server("anycase"),
            &json!({"HAPROXY_0_VHOST": "i.org", "HAPROXY_0_PATH": "-i /CASE /two"}),
        ),
        app(
            "/anypath",
            free_port(),
            &server("anypath"),
            &json!({"HAPROXY_0_VHOST": "*.example.com", "HAPROXY_0_PATH": "/p"}),
        ),
        app(
            "/https",
            free_port(),
            &server("https"),
            &json!({"HAPROXY_0_VHOST": "s.org", "HAPROXY_0_REDIRECT_TO_HTTPS": "true"}),
        ),
        app(
            "/auth",
            free_port(),
            &server("auth"),
            &json!({"HAPROXY_0_VHOST": "a.org", "HAPROXY_0_AUTH": format!("My Realm:joe:{hash}")}),
        ),
        app(
            "/far",
            free_port(),
            &server("far"),
            &json!({"HAPROXY_0_VHOST": "f.org", "HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL": "10.9.9.9 10.8.0.0/16"}),
        ),
        app(
            "/near",
            free_port(),
            &server("near"),
            &json!({"HAPROXY_0_VHOST": "n.org", "HAPROXY_0_BACKEND_NETWORK_ALLOWED_ACL": "10.9.9.9 127.0.0.0/8"}),
        ),
        app(
            "/pass",
            free_port(),
            &server("pass"),
            &json!({"HAPROXY_0_VHOST": "p.org,q.org,*.q.org", "HAPROXY_0_HTTP_BACKEND_PROXYPASS_PATH": "/v1.0",
            "HAPROXY_0_HTTP_BACKEND_REVPROXY_PATH": "/v1.0", "HAPROXY_0_HTTP_BACKEND_REDIR": "/start"}),
        ),
    ]
}

#[harness::test]
fn requests_go_where_the_labels_say() {
    for program in haproxies() {
        let http = free_port();
        let haproxy = Haproxy::start(&program, &built(&labelled()), http);
        expect_routes(http);
        expect_access(http);
        expect_rewriting(http);
        drop(haproxy);
    }
}

#[harness::test]
fn the_longest_path_wins_in_any_case() {
    let routed = |name: &str, hosts: &str, path: &str| {
        let labels = json!({"HAPROXY_0_VHOST": hosts, "HAPROXY_0_PATH": path});
        app(&format!("/{name}"), free_port(), &[serve(name)], &labels)
    };
    let both = "a.org,*.b.org";
    let apps = [
        routed("api", both, "-i /api"),
        routed("orders", both, "-i /api/orders /shop/cart"),
        routed("old", both, "/api/Orders/old"),
        routed("oldest", both, "-i /api/orders/old/first"),
        routed("shop", both, "/shop"),
        routed("own", "own.b.org", "/"),
    ];
    for program in haproxies() {
        let http = free_port();
        let _haproxy = Haproxy::start(&program, &built(&apps), http);
        let answering = |host: &str, path: &str| get(http, host, path, "").2.split(' ').next().map(str::to_owned);
        for (path, expected) in [
            ("/API/x", "api"),
            ("/api/Orders/1", "orders"),
            ("/api/Orders/old/1", "old"),
            ("/api/orders/old/1", "orders"),
            ("/api/Orders/old/First", "oldest"),
            ("/shop/Cart", "orders"),
            ("/shop/x", "shop"),
        ] {
            for (host, expected) in [("a.org", expected), ("www.b.org", expected), ("own.b.org", "own")] {
                assert_eq!(answering(host, path).as_deref(), Some(expected), "{host}{path}");
            }
        }
    }
}

#[harness::test]
fn a_higher_weight_wins_over_a_longer_path_in_any_case() {
    let routed = |name: &str, path: &str, weight: &str| {
        let labels = json!({"HAPROXY_0_VHOST": "a.org", "HAPROXY_0_PATH": path, "HAPROXY_0_BACKEND_WEIGHT": weight});
        app(&format!("/{name}"), free_port(), &[serve(name)], &labels)
    };
    let apps = [
        routed("heavy", "/API /shop", "5"),
        routed("heaviest", "/API/admin", "9"),
        routed("light", "-i /api/orders /SHOP/cart", "1"),
        routed("exact", "/api/Orders", "2"),
    ];
    for program in haproxies() {
        let http = free_port();
        let _haproxy = Haproxy::start(&program, &built(&apps), http);
        for (path, expected) in [
            ("/API/orders", "heavy"),
            ("/API/admin", "heaviest"),
            ("/api/orders", "light"),
            ("/api/Orders", "exact"),
            ("/shop/cart", "heavy"),
            ("/Shop/cart", "light"),
        ] {
            assert_eq!(get(http, "a.org", path, "").2.split(' ').next(), Some(expected), "{path}");
        }
    }
}

#[harness::test]
fn health_checks_ask_for_a_name_that_the_app_knows() {
    for program in haproxies() {
        let checked = |port: u16, labels: Value| {
            let mut app = app("/checked", free_port(), &[port], &labels);
            app["healthChecks"] = json!([{"protocol": "HTTP", "path": "/", "portIndex": 0, "intervalSeconds": 1}]);
            app["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
            built(&[app])
        };
        for (labels, name) in [(json!({"HAPROXY_0_VHOST": "*.x.org,a.org"}), Some("a.org")), (json!({}), None)] {
            // Each case has its own server, so that no late check of the one before is taken for its first.
            let (asked, hosts) = mpsc::channel();
            let port = serve_and("checked", move |host| asked.send(host.to_owned()).is_ok());
            let name = name.map_or_else(|| format!("127.0.0.1:{port}"), str::to_owned);
            let haproxy = Haproxy::start(&program, &checked(port, labels), free_port());
            assert_eq!(hosts.recv_timeout(WAIT_TIMEOUT), Ok(name), "{}", program.display());
            drop(haproxy);
        }
    }
}

fn expect_routes(http: u16) {
    let body = |host: &str, path: &str| {
        let (status, _, body) = get(http, host, path, "");
        format!("{status} {}", body.split(' ').next().unwrap_or_default().trim())
    };
    for (host, path, expected) in [
        ("www.example.com", "/", "200 root"),
        ("WWW.Example.com:8080", "/x?y=/books", "200 root"),
        ("www.example.com", "/books", "200 books"),
        ("www.example.com", "/books/1?a", "200 books"),
        ("www.example.com", "/books/new/2", "200 new"),
        ("other.example.com", "/books", "200 any"),
        ("other.example.com", "/p/1", "200 anypath"),
        ("n.org", "/", "200 near"),
        ("i.org", "/Case/x", "200 anycase"),
        ("i.org", "/case", "200 anycase"),
        ("i.org", "/two", "200 anycase"),
        ("i.org", "/", "503 <html><body><h1>503"),
    ] {
        assert_eq!(body(host, path), expected, "{host}{path}");
    }
}

fn expect_access(http: u16) {
    let status = |host: &str, path: &str, more: &str| get(http, host, path, more).0;
    assert_eq!(status("a.b.example.com", "/", ""), 503);
    assert_eq!(status("unknown.org", "/", ""), 503);
    assert_eq!(status("f.org", "/", ""), 403);
    assert_eq!(status("a.org", "/", ""), 401);
    assert_eq!(status("a.org", "/", "Authorization: Basic am9lOnNlY3JldA==\r\n"), 200);
    assert_eq!(status("a.org", "/", "Authorization: Basic am9lOndyb25n\r\n"), 401);
    let (status, head, _) = get(http, "s.org", "/x", "");
    assert!(status == 301 && head.contains("location: https://s.org/x"), "{head}");
    assert_eq!(get(http, "s.org", "/x", "X-Forwarded-Proto: https\r\n").0, 200);
}

fn expect_rewriting(http: u16) {
    let (_, head, body) = get(http, "q.org", "/v1.0/a/b", "");
    assert_eq!(body, "pass /a/b q.org");
    assert!(head.contains("location: /v1.0/back"), "{head}");
    assert_eq!(get(http, "q.org", "/v1x0/a", "").2, "pass /v1x0/a q.org");
    assert_eq!(get(http, "q.org", "/v1.0", "").2, "pass / q.org");
    let (_, head, body) = get(http, "ann.q.org", "/v1.0/a", "");
    assert_eq!(body, "pass /a ann.q.org");
    assert!(head.contains("location: /v1.0/back"), "{head}");
    let (status, head, _) = get(http, "q.org", "/", "");
    assert!(status == 301 && head.contains("location: /start"), "{head}");
}

#[harness::test]
fn no_request_fails_while_servers_come_and_go() {
    haproxies().iter().for_each(|program| change_servers(program));
}

fn change_servers(program: &Path) {
    let servers: Vec<u16> = ["one", "two", "three", "four"].map(serve).into();
    let labels = json!({"HAPROXY_0_VHOST": "w.org", "HAPROXY_0_STICKY": "true"});
    let plain = json!({"HAPROXY_0_VHOST": "x.org"});
    let http = free_port();
    let ports = [free_port(), free_port()];
    let with =
        |chosen: &[u16]| built(&[app("/web", ports[0], chosen, &labels), app("/plain", ports[1], chosen, &plain)]);
    let first = with(&servers[..1]);
    let mut haproxy = Haproxy::start(program, &first, http);
    let done = Arc::new(AtomicBool::new(false));
    let answers = Arc::new([AtomicUsize::new(0), AtomicUsize::new(0)]);
    let clients: Vec<_> = ["w.org", "x.org"]
        .into_iter()
        .enumerate()
        .map(|(client, host)| {
            let done = done.clone();
            let answers = answers.clone();
            thread::spawn(move || {
                let mut served = std::collections::BTreeSet::new();
                while !done.load(Ordering::Relaxed) {
                    let (status, _, body) = get(http, host, "/", "");
                    assert_eq!(status, 200);
                    served.insert(body);
                    answers[client].fetch_add(1, Ordering::Relaxed);
                }
                served
            })
        })
        .collect();
    for round in 0..8 {
        let chosen = [servers[round % 4], servers[(round + 1) % 4]];
        let wanted = with(&chosen);
        // Idle connections may hold a server back for a moment; the next plan takes it away.
        block_until("all servers that are not wanted are gone", || haproxy.advance(&wanted, http));
        let count = |client: usize| answers[client].load(Ordering::Relaxed);
        let before = [count(0), count(1)];
        block_until("each client was served by all that are there", || {
            (0..2).all(|client| count(client) >= before[client] + 8)
        });
    }
    // A client with a cookie comes back to its server, also to one that came at run time.
    let (_, head, body) = get(http, "w.org", "/", "");
    let cookie =
        head.split("set-cookie: ").nth(1).and_then(|rest| rest.split(';').next()).expect("a cookie").to_owned();
    for _ in 0..6 {
        assert_eq!(get(http, "w.org", "/", &format!("Cookie: {cookie}\r\n")).2, body);
    }
    done.store(true, Ordering::Relaxed);
    for client in clients {
        assert_eq!(client.join().expect("no request failed").len(), 4, "each server was used");
    }
}

#[harness::test]
fn instances_get_the_protocol_that_the_labels_name() {
    // The labels for protocol, TLS and PROXY protocol, the server's options, and what the server then sees.
    let cases = [
        (["", "", ""], "", "1.1 0 0"),
        (["http2", "", ""], "", "2.0 0 0"),
        (["", "", "v1"], "accept-proxy", "1.1 0 1"),
        (["", "true", ""], "ssl", "1.1 1 0 3.org"),
        (["grpc", "true", "v2"], "accept-proxy ssl", "2.0 1 1 4.org"),
    ];
    let certificate = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/apps/test.pem");
    for program in haproxies() {
        let mut sections = String::new();
        let mut apps = Vec::new();
        for (number, ([protocol, tls, proxy], options, _)) in cases.into_iter().enumerate() {
            let port = free_port();
            let bind = options.replace("ssl", &format!("ssl crt {certificate} alpn h2,http/1.1"));
            sections += &format!(
                "frontend server{number}\n  mode http\n  bind 127.0.0.1:{port} {bind}\n  http-request return status 200 \
                 content-type text/plain lf-string '%[req.ver] %[ssl_fc] %[fc_rcvd_proxy] %[ssl_fc_sni]'\n"
            );
            let labels = json!({"HAPROXY_0_VHOST": format!("{number}.org"), "HAPROXY_0_BACKEND_PROTOCOL": protocol,
                                "HAPROXY_0_BACKEND_TLS": tls, "HAPROXY_0_BACKEND_PROXY_PROTOCOL": proxy});
            let mut app = app(&format!("/app{number}"), free_port(), &[port], &labels);
            app["healthChecks"] =
                json!([{"protocol": if tls.is_empty() { "HTTP" } else { "HTTPS" }, "intervalSeconds": 1}]);
            app["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
            apps.push(app);
        }
        let _servers = Haproxy::start_as_server(&program, &sections);
        let http = free_port();
        let wanted = built(&apps);
        assert_eq!(crate::support::complaint(&crate::support::render(&wanted)), None);
        // Commands accept fewer options than the file, so the servers come at run time.
        apps.iter_mut().for_each(|app| app["tasks"] = json!([]));
        let mut haproxy = Haproxy::start(&program, &built(&apps), http);
        block_until("all servers are added", || haproxy.advance(&wanted, http));
        block_until("all health checks pass", || haproxy.ask("show stat").matches("L7OK").count() == cases.len());
        for (number, (_, _, seen)) in cases.into_iter().enumerate() {
            let body = get(http, &format!("{number}.org"), "/", "").2;
            assert_eq!(body.trim_end_matches([' ', '-']), seen, "{}", program.display());
        }
        assert_eq!(haproxy.running().backend_sessions.values().map(|sessions| sessions.total).sum::<u64>(), 5);
    }
}

#[harness::test]
fn labels_set_the_timeouts() {
    let silent = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let server = [silent.local_addr().expect("an address").port()];
    for program in haproxies() {
        let http = free_port();
        let tcp = free_port();
        let labels = json!({"HAPROXY_0_VHOST": "a.org", "HAPROXY_0_TIMEOUT_SERVER": "200ms"});
        let apps = [
            app("/http", free_port(), &server, &labels),
            app("/tcp", tcp, &server, &json!({"HAPROXY_0_TIMEOUT_TUNNEL": "200ms"})),
        ];
        let _haproxy = Haproxy::start(&program, &built(&apps), http);
        assert_eq!(get(http, "a.org", "/", "").0, 504);
        let mut stream = TcpStream::connect(("127.0.0.1", tcp)).expect("a connection");
        stream.set_read_timeout(Some(WAIT_TIMEOUT)).expect("a timeout");
        assert_eq!(stream.read(&mut [0]).expect("the end of the connection"), 0);
    }
}
