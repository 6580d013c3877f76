//! Which requests are accepted.

use super::*;
use axum::body::Body;

const LOOPBACK: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
const OUTSIDE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::new(10, 0, 0, 5));

fn origin_check(hosts: &[&str]) -> OriginCheck {
    let allowed_hosts = hosts.iter().map(|host| host.parse().unwrap()).collect();
    OriginCheck::new(&HostOptions { allowed_hosts, ..HostOptions::default() })
}

fn request(method: Method, headers: &[(&str, &str)]) -> Request {
    let mut request = Request::builder().method(method).uri("/v2/apps");
    for (name, value) in headers {
        request = request.header(*name, *value);
    }
    request.body(Body::empty()).unwrap()
}

fn posted(origin_check: &OriginCheck, headers: &[(&str, &str)]) -> Result<(), Refusal> {
    origin_check.check(&request(Method::POST, headers), LOOPBACK)
}

#[test]
fn only_plain_requests_from_other_machines_expose_a_token() {
    let plain_host = |peer: IpAddr| {
        let mut request = request(Method::GET, &[("host", "m1:5050")]);
        request.extensions_mut().insert(Peer((peer, 40_000).into()));
        RequestedPage::of(&request).plain_host
    };
    assert_eq!([LOOPBACK, OUTSIDE].map(plain_host), [None, Some("m1:5050".to_owned())]);
}

#[test]
fn programs_notice_nothing() {
    let origin_check = origin_check(&[]);
    for host in [
        "localhost:8080",
        "LOCALHOST",
        "127.0.0.1:8080",
        "127.1:8080",
        "[::1]:8080",
        "m1",
        "marathon_lite:8080",
        "shop.localhost",
        "leader.proffer.:5050",
        "master.mesos",
    ] {
        assert_eq!(posted(&origin_check, &[("host", host)]), Ok(()), "{host}");
    }
    assert_eq!(posted(&origin_check, &[]), Ok(()), "HTTP/1.0 needs no Host");
    let elsewhere = request(Method::POST, &[("host", "marathon.example.com"), ("user-agent", "curl/8")]);
    assert_eq!(origin_check.check(&elsewhere, OUTSIDE), Ok(()), "operators name machines as they like");
}

#[test]
fn pages_of_other_sites_are_refused() {
    let origin_check = origin_check(&[]);
    let host = ("host", "localhost:8080");
    for origin in ["http://evil.example", "null", "http://localhost:3000", "http://localhost", "https://localhost:8081"]
    {
        let refused = posted(&origin_check, &[host, ("origin", origin)]);
        assert_eq!(refused, Err(Refusal::Origin(origin.into())));
    }
    for site in ["cross-site", "same-site"] {
        assert_eq!(posted(&origin_check, &[host, ("sec-fetch-site", site)]), Err(Refusal::Site));
    }
    let embedded =
        [host, ("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "navigate"), ("sec-fetch-dest", "iframe")];
    assert_eq!(origin_check.check(&request(Method::GET, &embedded), LOOPBACK), Err(Refusal::Site));
}

#[test]
fn own_pages_and_links_are_accepted() {
    let origin_check = origin_check(&[]);
    let own = [("host", "localhost:8080"), ("origin", "http://localhost:8080"), ("sec-fetch-site", "same-origin")];
    assert_eq!(posted(&origin_check, &own), Ok(()));
    assert_eq!(posted(&origin_check, &[("host", "m1"), ("origin", "http://M1:80")]), Ok(()));
    let typed = [("host", "localhost:8080"), ("sec-fetch-site", "none")];
    assert_eq!(origin_check.check(&request(Method::GET, &typed), LOOPBACK), Ok(()));
    let link = [
        ("host", "localhost:8080"),
        ("sec-fetch-site", "cross-site"),
        ("sec-fetch-mode", "navigate"),
        ("sec-fetch-dest", "document"),
    ];
    assert_eq!(origin_check.check(&request(Method::GET, &link), LOOPBACK), Ok(()));
    assert_eq!(posted(&origin_check, &link), Err(Refusal::Site), "a form of another site");
}

#[test]
fn names_that_were_pointed_at_this_machine_are_refused() {
    let origin_check = origin_check(&[]);
    let rebound = [("host", "evil.example:8080"), ("origin", "http://evil.example:8080")];
    let unknown = Err(Refusal::Host("evil.example".into()));
    assert_eq!(posted(&origin_check, &rebound), unknown);
    assert_eq!(posted(&origin_check, &rebound[..1]), unknown, "on a local address, from programs too");
    assert_eq!(origin_check.check(&request(Method::GET, &rebound), OUTSIDE), unknown);
    let read = [("host", "evil.example:8080"), ("accept-language", "en")];
    assert_eq!(
        origin_check.check(&request(Method::GET, &read), OUTSIDE),
        unknown,
        "browsers name no origin when they read"
    );
    let message = posted(&origin_check, &rebound).unwrap_err().to_string();
    assert!(message.contains("--allowed-hosts evil.example"), "{message}");
}

#[test]
fn a_proxy_may_have_any_name_that_browsers_reach_over_tls() {
    let origin_check = origin_check(&[]);
    let host = ("host", "marathon.example.com");
    let passed_on = ("x-forwarded-for", "10.0.0.9");
    assert_eq!(posted(&origin_check, &[host, passed_on]), Ok(()), "a program behind a proxy");
    let page = [
        ("origin", "https://marathon.example.com"),
        ("sec-fetch-site", "same-origin"),
        ("accept-language", "en"),
        passed_on,
    ];
    for host in [host, ("host", "127.0.0.1:8080")] {
        assert_eq!(posted(&origin_check, &[&page[..], &[host]].concat()), Ok(()), "{host:?}");
    }
    // Without TLS a browser does not say which site a request comes from, and the name may be a stranger's.
    for header in [("accept-language", "en"), ("origin", "http://marathon.example.com")] {
        assert!(matches!(posted(&origin_check, &[host, passed_on, header]), Err(Refusal::Host(_))), "{header:?}");
    }
    let foreign = [host, passed_on, ("origin", "https://evil.example"), ("sec-fetch-site", "cross-site")];
    let refused = posted(&origin_check, &foreign).unwrap_err();
    assert_eq!(refused, Refusal::Origin("https://evil.example".into()));
    assert!(refused.to_string().ends_with("--allowed-hosts evil.example"), "{refused}");
}

#[test]
fn the_advertised_name_is_known() {
    let read = [("host", "m1.example.com:5050"), ("accept-language", "en")];
    assert!(posted(&origin_check(&[]), &read).is_err());
    assert_eq!(posted(&origin_check(&[]).known_as("M1.example.com:5050"), &read), Ok(()));
}

#[test]
fn http_2_names_the_host_in_the_address() {
    let mut request = request(Method::POST, &[("origin", "https://m1")]);
    *request.uri_mut() = "https://m1/v2/apps".parse().unwrap();
    *request.version_mut() = Version::HTTP_2;
    assert_eq!(origin_check(&[]).check(&request, OUTSIDE), Ok(()));
    *request.uri_mut() = "https://m2/v2/apps".parse().unwrap();
    assert!(origin_check(&[]).check(&request, OUTSIDE).is_err());
}

#[test]
fn operators_add_names_and_origins() {
    let origin_check = origin_check(&["Marathon.example.com", "*.corp.example"]);
    for host in ["marathon.example.com", "a.corp.example:8080", "a.b.corp.example"] {
        assert_eq!(posted(&origin_check, &[("host", host)]), Ok(()), "{host}");
    }
    for host in ["example.com", "a.marathon.example.com", "evilcorp.example", "corp.example"] {
        assert!(posted(&origin_check, &[("host", host)]).is_err(), "{host}");
    }
    // A proxy in front of the server names another host than the browser.
    let proxied = [("host", "127.0.0.1:8080"), ("origin", "https://marathon.example.com")];
    assert_eq!(posted(&origin_check, &proxied), Ok(()));
    let origin = [("host", "localhost"), ("origin", "http://ui"), ("sec-fetch-site", "cross-site")];
    assert!(posted(&origin_check, &origin).is_err());
    assert_eq!(posted(&origin_check.clone().with_origins(&["http://ui".into()]), &origin), Ok(()));
    assert_eq!(posted(&origin_check.with_origins(&["*".into()]), &origin), Ok(()));
}

#[test]
fn patterns_are_read_as_people_write_them() {
    for (text, tls_credentials) in
        [(" M1.Example.com. ", "m1.example.com"), (".example.com", "*.example.com"), ("m1:80", "m1")]
    {
        assert_eq!(text.parse::<HostPattern>().unwrap().to_string(), tls_credentials);
    }
    for wrong in ["", "*", "http://m1", "a b"] {
        assert!(wrong.parse::<HostPattern>().unwrap_err().contains("*.example.com"), "{wrong}");
    }
}
