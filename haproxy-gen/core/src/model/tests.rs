//! What becomes of apps.

use super::{Built, Options, Owners, ServerState, build, certificates_named, hosts_named};
use crate::{
    labels::{BindAddress, Effect, Mode},
    source::{AppCache, read_apps},
};
use proptest::prelude::*;
use serde_json::{Value, json};
use std::collections::BTreeMap;

fn known(apps: &[Value]) -> AppCache {
    let mut known = AppCache::default();
    known.merge(read_apps(json!({"apps": apps}).to_string().as_bytes()).expect("apps"));
    known
}

fn built(apps: &[Value], options: &Options) -> Built {
    build(known(apps).apps(), options)
}

fn app(id: &str, ports: &[u16], labels: Value) -> Value {
    let definitions: Vec<Value> = ports.iter().map(|port| json!({"port": port})).collect();
    let numbers: Vec<u16> = (0_u16..).zip(ports).map(|(index, _)| 31000 + index).collect();
    json!({"id": id, "labels": labels, "portDefinitions": definitions, "instances": 1,
           "tasks": [{"id": format!("{id}.1"), "host": "10.0.0.1", "ports": numbers, "state": "TASK_RUNNING"}]})
}

fn names(built: &Built) -> Vec<&str> {
    built.model.services.keys().map(String::as_str).collect()
}

#[test]
fn groups_choose_ports() {
    let apps = [
        app("/in", &[1, 2], json!({"HAPROXY_GROUP": "a,b", "HAPROXY_1_GROUP": "c"})),
        app("/out", &[3, 4], json!({"HAPROXY_1_GROUP": "b", "HAPROXY_1_ENABLED": "true"})),
        app("/off", &[5], json!({"HAPROXY_GROUP": "b", "HAPROXY_0_ENABLED": "false"})),
    ];
    let with = |groups: &[&str], strict| {
        let groups = groups.iter().map(ToString::to_string).collect();
        let built = built(&apps, &Options { groups, strict, ..Options::default() });
        names(&built).join(" ")
    };
    assert_eq!(with(&["b"], false), "in_1 out_4");
    assert_eq!(with(&["c"], false), "in_2");
    assert_eq!(with(&["*"], false), "in_1 in_2 out_3 out_4");
    assert_eq!(with(&["*"], true), "out_4");
    assert_eq!(with(&[], false), "");
}

#[test]
fn of_two_new_apps_that_want_one_port_the_first_by_id_has_it() {
    let built = built(&[app("/b", &[100], json!({})), app("/a", &[100], json!({}))], &Options::default());
    assert_eq!(names(&built), ["a_100"]);
    let report = &built.reports[0];
    assert_eq!((report.app.as_str(), report.port, report.effect), ("/b", Some(0), Effect::PortLeftOut));
    assert!(report.to_string().contains("port 100 already belongs to /a"));
}

/// Builds the model for one list of apps after the other, with a restart in between.
fn in_turn(lists: &[&[Value]], mut options: Options) -> Built {
    let mut last = Built::default();
    for apps in lists {
        last = built(apps, &options);
        let stored = serde_json::to_string(&last.model.owners).expect("JSON");
        options.owners = serde_json::from_str(&stored).expect("owners");
        options.assigned.clone_from(&last.model.assigned);
    }
    last
}

/// The model after `/z` has been served, and `/a` has come.
fn after_arrival(owner: Value, newcomer: Value) -> Built {
    let both = [owner, newcomer];
    in_turn(&[&both[..1], &both, &both], Options::default())
}

fn vhost(name: &str) -> Value {
    json!({"HAPROXY_0_VHOST": name})
}

#[test]
fn the_app_that_had_a_port_first_keeps_it() {
    assert_eq!(names(&after_arrival(app("/z", &[100], json!({})), app("/a", &[100], json!({})))), ["z_100"]);
    let labelled = app("/a", &[101], json!({"HAPROXY_0_PORT": "100", "HAPROXY_0_VHOST": "a.org"}));
    let built = after_arrival(app("/z", &[100], vhost("z.org")), labelled);
    assert!(built.model.services["z_100"].listens && !built.model.services["a_100"].listens);
    assert_eq!(built.model.routes.domains.values().collect::<Vec<_>>(), ["a_100", "z_100"], "both keep their names");

    let nameless = json!({"id": "/z", "networks": [{"mode": "container"}], "container": {"portMappings": [{"containerPort": 80}]}});
    let port = in_turn(&[std::slice::from_ref(&nameless)], Options::default()).model.assigned.into_values().next();
    let port = port.expect("a port");
    assert_eq!(names(&after_arrival(nameless, app("/a", &[port], json!({})))), [format!("z_{port}")]);
}

#[test]
fn the_app_that_had_a_name_first_keeps_its_route_and_certificate() {
    let owner = app("/z", &[1], json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_SSL_CERT": "/etc/ssl/z.pem"}));
    for path in [None, Some("/"), Some("/a")] {
        let mut labels =
            json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_SSL_CERT": "/etc/ssl/a.pem", "HAPROXY_APP_ID": "/z"});
        if let Some(path) = path {
            labels["HAPROXY_0_PATH"] = json!(path);
        }
        let routes = after_arrival(owner.clone(), app("/a", &[2], labels)).model.routes;
        assert_eq!([&routes.domains["x.org"], &routes.certificates["x.org"], &routes.apps["/z"]], ["z_1"; 3]);
    }
    let weighted = app("/a", &[2], json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_BACKEND_WEIGHT": "5"}));
    assert_eq!(after_arrival(owner, weighted).model.routes.domains["x.org"], "a_2", "a weight is meant to win");
}

#[test]
fn a_higher_weight_takes_a_route_over_once_it_has_a_server() {
    let owner = app("/z", &[1], vhost("x.org"));
    let serving = app("/a", &[2], json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_BACKEND_WEIGHT": "5"}));
    let mut empty = serving.clone();
    empty["tasks"] = json!([]);
    let starting = [owner.clone(), empty];
    let started = [owner, serving];
    let holder = |lists: &[&[Value]]| in_turn(lists, Options::default()).model.routes.domains["x.org"].clone();
    assert_eq!([holder(&[&starting]), holder(&[&starting[..1], &starting])], ["z_1", "z_1"]);
    assert_eq!([holder(&[&starting, &started]), holder(&[&started, &starting])], ["a_2", "a_2"]);
}

#[test]
fn a_new_path_takes_no_request_from_another_app_until_it_has_had_a_server() {
    let web = app("/shop/web", &[1], vhost("x.org"));
    let serving = app("/shop/api", &[2], json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_PATH": "/api"}));
    let mut empty = serving.clone();
    empty["tasks"] = json!([]);
    let starting = [web.clone(), empty];
    let started = [web, serving];
    let paths = |lists: &[&[Value]]| {
        let built = in_turn(lists, Options::default());
        (built.model.routes.paths.len(), built.reports.len())
    };
    assert_eq!(paths(&[&starting[..1], &starting, &starting]), (0, 0));
    assert_eq!(paths(&[&starting, &started]), (1, 0));
    assert_eq!(paths(&[&started, &starting]), (1, 0));
}

#[test]
fn an_owner_keeps_its_place_through_a_wrong_label_but_not_through_its_removal() {
    let owner = app("/z", &[1], vhost("x.org"));
    let rival = app("/a", &[2], vhost("x.org"));
    let both = [owner, rival.clone()];
    let holder = |between: &[Value]| {
        in_turn(&[&both[..1], &both, between, &both], Options::default()).model.routes.domains["x.org"].clone()
    };
    assert_eq!(holder(&[app("/z", &[1], vhost("http://x.org")), rival]), "z_1");
    assert_eq!(holder(&both[1..]), "a_2");
}

#[test]
fn a_host_name_belongs_to_the_group_that_had_it_first() {
    let rival = |id, name| {
        app(id, &[2], json!({"HAPROXY_0_VHOST": name, "HAPROXY_0_PATH": "/p", "HAPROXY_0_BACKEND_WEIGHT": "5"}))
    };
    for (owned, wanted) in [("x.org", "x.org"), ("x.org", "*.org"), ("*.org", "x.org")] {
        let owner = app("/z/web", &[1], vhost(owned));
        for id in ["/a/web", "/web"] {
            let Built { model, reports } = after_arrival(owner.clone(), rival(id, wanted));
            assert_eq!((model.routes.domains[owned].as_str(), model.routes.paths.len()), ("z_web_1", 0));
            assert!(reports[0].why.starts_with(&format!("{wanted} is in use by the group /z,")), "{reports:?}");
        }
        assert_eq!(after_arrival(owner, rival("/z/eu/api", wanted)).model.routes.paths.len(), 1);
    }
}

#[test]
fn a_group_keeps_a_host_name_until_none_of_its_apps_asks_for_it() {
    let owner = app("/z/web", &[1], vhost("x.org"));
    let rival = app("/a/web", &[2], vhost("x.org"));
    let both = [owner, rival.clone()];
    let holder = |owner: Value| {
        let built = in_turn(&[&both[..1], &both, &[owner, rival.clone()]], Options::default());
        built.model.routes.domains.get("x.org").cloned()
    };
    assert_eq!(holder(app("/z/web", &[1], vhost("http://x.org"))), None, "its label is only wrong");
    assert_eq!(holder(app("/z/new", &[1], vhost("x.org"))).as_deref(), Some("z_new_1"));
    assert_eq!(holder(app("/z/web", &[1], vhost("y.org"))).as_deref(), Some("a_web_2"));
}

#[test]
fn groups_that_shared_a_host_name_before_its_owner_was_recorded_keep_it() {
    let at = |id, port, path| app(id, &[port], json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_PATH": path}));
    let all = [at("/a/web", 1, "/a"), at("/b/web", 2, "/b"), at("/c/web", 3, "/c")];
    let owners = serde_json::from_str(r#"{"claims": {"route x.org/a": ["/a/web"]}}"#).expect("owners");
    let built = in_turn(&[&all[..2], &all, &all], Options { owners, ..Options::default() });
    assert_eq!(built.model.routes.paths.keys().collect::<Vec<_>>(), ["x.org/a", "x.org/b"]);
}

#[test]
fn an_https_health_check_of_an_http_port_implies_tls() {
    let tls = |labels, index: u32| {
        checked(labels, json!([{"protocol": "HTTPS", "portIndex": index}])).model.services["a_1"].upstream.tls
    };
    assert_eq!(tls(vhost("x.org"), 0), Some(true));
    assert_eq!(tls(vhost("x.org"), 1), Some(false), "another port");
    assert_eq!(tls(json!({}), 0), Some(false), "the client's TLS is passed on");
    assert_eq!(tls(json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_BACKEND_TLS": "false"}), 0), Some(false));
}

#[test]
fn a_backend_protocol_needs_mode_http() {
    let grpc = checked(json!({"HAPROXY_0_BACKEND_PROTOCOL": "grpc"}), json!([]));
    assert_eq!(grpc.model.services["a_1"].mode, Mode::Http);
    let tcp = checked(json!({"HAPROXY_0_BACKEND_PROTOCOL": "grpc", "HAPROXY_0_MODE": "tcp"}), json!([]));
    assert_eq!((tcp.model.services.len(), tcp.reports[0].label.as_str()), (0, "HAPROXY_0_BACKEND_PROTOCOL"));
    assert!(matches!(tcp.reports[0].remedy, crate::labels::Remedy::RemoveLabel(_)));
}

#[test]
fn a_deployment_group_passes_its_port_on() {
    let of = |id: &str, started: &str| {
        app(id, &[100], json!({"HAPROXY_DEPLOYMENT_GROUP": "web", "HAPROXY_DEPLOYMENT_STARTED_AT": started}))
    };
    let all = [of("/y", "2026-01-01T00:00"), of("/z", "2026-01-02T00:00"), app("/a", &[100], json!({}))];
    assert_eq!(names(&in_turn(&[&all[..1], &all, &all[1..]], Options::default())), ["web_100"]);
}

#[test]
fn a_new_load_balancer_prefers_the_app_that_has_run_longest() {
    let mut apps = [app("/a", &[100], json!({})), app("/z", &[100], json!({}))];
    apps[0]["tasks"][0]["startedAt"] = json!("2026-02-01T00:00:00.000Z");
    apps[1]["tasks"][0]["startedAt"] = json!("2026-01-01T00:00:00.000Z");
    assert_eq!(names(&in_turn(&[&apps], Options::default())), ["z_100"]);
    let upgraded = Options { owners: Owners::by_id(), ..Options::default() };
    assert_eq!(names(&in_turn(&[&apps, &apps], upgraded)), ["a_100"], "an upgrade moves no port");
}

#[test]
fn a_label_that_names_a_broken_certificate_keeps_the_previous_one() {
    let entry = |name: &str, text: &str| (format!("/etc/ssl/{name}"), text.to_owned());
    let options = Options {
        certificate_copies: ["good", "expired", "ca"].map(|name| entry(name, &format!("/copies/{name}"))).into(),
        unusable_certificates: [entry("broken", "wrong key")].into(),
        invalid_certificates: [entry("expired", "it expired")].into(),
        ..Options::default()
    };
    let with = |name: &str| {
        let file = format!("/etc/ssl/{name}");
        [app("/a", &[1], json!({"HAPROXY_0_SSL_CERT": file, "HAPROXY_0_BIND_OPTIONS": "ca-file /etc/ssl/ca"}))]
    };
    let served = |first: &str, then: &str| {
        let built = in_turn(&[&with(first), &with(then), &with(then)], options.clone());
        let service = &built.model.services["a_1"];
        (format!("{} {}", service.certificates[0], service.bind_options[0]), built.reports.len())
    };
    for name in ["broken", "expired"] {
        assert_eq!(served("good", name), ("/copies/good ca-file /copies/ca".to_owned(), 1));
    }
    assert_eq!(served("expired", "expired"), ("/copies/expired ca-file /copies/ca".to_owned(), 0));

    // The previous file stays watched, also while the port is left out for another reason.
    let left_out = [app("/a", &[1], vhost("http://x.org"))];
    let owners = in_turn(&[&with("good"), &left_out, &with("broken")], options.clone()).model.owners;
    let named = certificates_named(known(&with("broken")).apps(), &Options { owners, ..options });
    assert!(named.contains_key("/etc/ssl/good"), "{named:?}");
}

#[test]
fn addresses_divide_a_port_between_two() {
    let at = |address: &str| json!({"HAPROXY_0_BIND_ADDR": address});
    let both = |one, other| {
        names(&built(&[app("/a", &[100], at(one)), app("/b", &[100], at(other))], &Options::default())).len()
    };
    assert_eq!((both("10.0.0.1", "10.0.0.2"), both("10.0.0.1", "10.0.0.1"), both("10.0.0.1", "*")), (2, 1, 1));
}

#[test]
fn services_without_a_port_get_one_and_keep_it() {
    let nameless = |id: &str| json!({"id": id, "networks": [{"mode": "container"}], "container": {"portMappings": [{"containerPort": 80}]}});
    let first = built(&[nameless("/a"), nameless("/b")], &Options::default());
    let ports: Vec<u16> = first.model.services.values().map(|service| service.port).collect();
    assert!(ports[0] != ports[1] && ports.iter().all(|port| (10_050..=10_999).contains(port)));
    // With a range of one port, the one that had it keeps it.
    let narrow = |assigned| Options { service_ports: 10_050..=10_050, assigned, ..Options::default() };
    let before = built(&[nameless("/b")], &narrow(BTreeMap::new())).model.assigned;
    let after = built(&[nameless("/a"), nameless("/b")], &narrow(before));
    assert_eq!(names(&after), ["b_10050"]);
    assert!(after.reports[0].why.contains("all ports from 10050 to 10050 are taken"));
    // A port that an app names is not given away.
    let named = built(&[nameless("/a"), app("/z", &[10_050], json!({}))], &narrow(BTreeMap::new()));
    assert_eq!(names(&named), ["z_10050"]);
}

#[test]
fn a_port_of_another_process_is_left_to_it() {
    let taken = Options {
        taken_ports: [(10_050, BindAddress::Any)].into(),
        service_ports: 10_050..=10_051,
        ..Options::default()
    };
    let nameless = json!({"id": "/a", "networks": [{"mode": "container"}], "container": {"portMappings": [{"containerPort": 80}]}});
    let built = built(&[nameless, app("/b", &[10_050], json!({}))], &taken);
    assert_eq!(names(&built), ["a_10051"]);
    assert!(built.reports[0].to_string().contains("listens on port 10050"), "{}", built.reports[0]);
}

#[test]
fn beside_an_agent_instances_keep_their_fixed_host_ports() {
    let required = |id, port, labels| json!({"id": id, "labels": labels, "portDefinitions": [{"port": port}], "requirePorts": true, "tasks": []});
    let mapped = |id, host: u16, service: u16| {
        let mapping = json!({"containerPort": 80, "hostPort": host, "servicePort": service});
        json!({"id": id, "networks": [{"mode": "container/bridge"}], "container": {"portMappings": [mapping]}})
    };
    let apps = [
        required("/a", 1, json!({})),
        required("/b", 2, json!({"HAPROXY_0_PORT": "3"})),
        mapped("/c", 4, 4),
        // One app's host port must not cost another app its service port.
        mapped("/d", 6, 5),
        app("/e", &[6], json!({})),
    ];
    assert_eq!(names(&built(&apps, &Options::default())), ["a_1", "b_3", "c_4", "d_5", "e_6"]);
    let built = built(&apps, &Options { beside_agent: true, ..Options::default() });
    assert_eq!(names(&built), ["b_3", "d_5", "e_6"]);
    assert!(built.reports[0].to_string().contains("need port 1 themselves"), "{}", built.reports[0]);
}

#[test]
fn the_ports_of_other_servers_stay_free_and_host_names_still_work() {
    let apps = [
        app("/a", &[1], json!({})),
        app("/b", &[2], json!({"HAPROXY_0_VHOST": "b.org"})),
        app("/c", &[3], json!({})),
        app("/d", &[4], json!({"HAPROXY_0_BIND_ADDR": "10.0.0.5"})),
        app("/e", &[0], json!({})),
    ];
    let ports = |texts: [&str; 3]| texts.map(|text| super::parse_listener(text).unwrap()).into();
    let options = Options {
        excluded_ports: ports(["1", "2", "11"]),
        other_haproxy_ports: ports(["198.18.0.1:3", "198.18.0.1:4", "198.18.0.1:12"]),
        service_ports: 11..=13,
        assigned: [((crate::source::AppId::new("/e").unwrap(), 0), 12)].into(),
        ..Options::default()
    };
    let built = built(&apps, &options);
    let listeners = built.model.services.values().map(|service| (service.name.as_str(), service.listens));
    assert_eq!(listeners.collect::<Vec<_>>(), [("b_2", false), ("d_4", true), ("e_13", true)]);
    assert!(built.reports[0].why.contains("leaves port 1 to another server"), "{}", built.reports[0]);
}

#[test]
fn a_load_balancer_does_not_listen_in_the_range_of_stable_addresses() {
    let apps = [
        app("/in", &[1], json!({"HAPROXY_0_BIND_ADDR": "198.18.0.1"})),
        app("/mapped", &[2], json!({"HAPROXY_0_BIND_ADDR": "::ffff:198.18.0.1"})),
        app("/outside", &[3], json!({"HAPROXY_0_BIND_ADDR": "198.19.0.1"})),
        app("/own", &[4], json!({"HAPROXY_0_BIND_ADDR": "198.18.0.7"})),
    ];
    let options = Options {
        stable_range: "198.18.0.0/16".parse().ok(),
        interface_addresses: [[198, 18, 0, 7].into()].into(),
        ..Options::default()
    };
    let built = built(&apps, &options);
    assert_eq!(names(&built), ["outside_3", "own_4"]);
    assert!(built.reports[0].why.starts_with("198.18.0.1 is in 198.18.0.0/16"), "{}", built.reports[0]);
}

#[test]
fn a_port_that_is_taken_for_ipv6_is_still_served_over_ipv4() {
    let taken = Options { taken_ipv6_ports: [10_050].into(), ..Options::default() };
    let built = built(&[app("/a", &[10_050], json!({}))], &taken);
    let service = &built.model.services["a_10050"];
    assert_eq!((service.listens, service.address.to_string().as_str()), (true, "0.0.0.0"));
    assert_eq!((built.reports.len(), built.reports[0].effect), (1, Effect::Ipv6LeftOut));
}

#[test]
fn a_service_with_a_name_needs_no_port_of_its_own() {
    let taken = Options { taken_ports: [(10_050, BindAddress::Any)].into(), ..Options::default() };
    let built = built(&[app("/a", &[10_050], json!({"HAPROXY_0_VHOST": "a.org"}))], &taken);
    assert!(!built.model.services["a_10050"].listens && built.model.routes.domains.contains_key("a.org"));
    assert_eq!((built.reports.len(), built.reports[0].effect), (1, Effect::ListenerLeftOut));
}

#[test]
fn a_higher_weight_goes_before_a_longer_path() {
    let with = |weight: &str| {
        let vhost = "x.example.com";
        let apps = [
            app("/root", &[1], json!({"HAPROXY_0_VHOST": vhost, "HAPROXY_0_BACKEND_WEIGHT": weight})),
            app("/path", &[2], json!({"HAPROXY_0_VHOST": vhost, "HAPROXY_0_PATH": "/p"})),
        ];
        let built = built(&apps, &Options::default());
        (built.model.routes.paths.len(), built.reports.len())
    };
    assert_eq!((with("0"), with("1"), with("2")), ((1, 0), (1, 0), (0, 1)));
}

#[test]
fn only_healthy_tasks_get_traffic_where_health_is_known() {
    let mut checked = app("/a", &[1], json!({}));
    checked["healthChecks"] = json!([{"protocol": "TCP"}]);
    let servers = |app: &Value, healthy_only| {
        built(std::slice::from_ref(app), &Options { healthy_only, ..Options::default() }).model.services["a_1"]
            .servers
            .len()
    };
    assert_eq!((servers(&checked, true), servers(&checked, false)), (0, 1));
    checked["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
    assert_eq!(servers(&checked, true), 1);
    checked["healthChecks"] = json!([{"protocol": "TCP"}, {"protocol": "HTTP"}]);
    for (second, expected) in [(Value::Null, 0), (json!({"alive": false}), 0), (json!({"alive": true}), 1)] {
        checked["tasks"][0]["healthCheckResults"] = json!([{"alive": true}, second]);
        assert_eq!(servers(&checked, true), expected, "{checked}");
    }
}

#[test]
fn with_marathon_old_tasks_keep_the_definition_with_which_they_were_seen() {
    let version = |number: u8, checks: Value| {
        let mut app = app("/a", &[1], json!({}));
        app["version"] = json!(format!("200{number}"));
        app["tasks"][0]["version"] = json!("2001");
        app["versionInfo"] = json!({"lastConfigChangeAt": app["version"]});
        app["healthChecks"] = checks;
        crate::source::read_apps(json!({"apps": [app]}).to_string().as_bytes()).unwrap()
    };
    let mut cache = crate::source::AppCache::default();
    cache.merge(version(1, json!([])));
    for number in [2, 2, 3] {
        cache.merge(version(number, json!([{"protocol": "HTTP", "path": "/helth"}])));
        let service = &build(cache.apps(), &Options::default()).model.services["a_1"];
        assert_eq!((service.servers.len(), &service.check), (1, &None));
    }
}

/// The only service of an app with these health checks.
fn checked(labels: Value, checks: Value) -> Built {
    let mut app = app("/a", &[1, 2], labels);
    app["labels"]["HAPROXY_1_ENABLED"] = json!("false");
    app["healthChecks"] = checks;
    app["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
    built(&[app], &Options::default())
}

#[test]
fn a_port_is_http_if_an_http_health_check_asks_it() {
    let http = |index: u32| json!([{"protocol": "HTTP", "portIndex": index}]);
    let mode = |labels, checks| checked(labels, checks).model.services["a_1"].mode;
    assert_eq!(mode(json!({}), http(0)), Mode::Http);
    assert_eq!(mode(json!({}), json!([{"protocol": "MESOS_HTTP", "port": 80}])), Mode::Http);
    assert_eq!(mode(json!({}), http(1)), Mode::Tcp, "another port");
    assert_eq!(mode(json!({"HAPROXY_0_BACKEND_HEALTHCHECK_PORT_INDEX": "1"}), http(1)), Mode::Http);
    assert_eq!(mode(json!({}), json!([{"protocol": "HTTPS", "portIndex": 0}])), Mode::Tcp, "it is passed on unread");
    assert_eq!(mode(json!({}), json!([{"protocol": "TCP", "portIndex": 0}])), Mode::Tcp);
    assert_eq!(mode(json!({"HAPROXY_0_MODE": "TCP"}), http(0)), Mode::Tcp, "the label says so");
    let auth = checked(json!({"HAPROXY_0_AUTH": "r:u:$6$salt$abcdefghijklmnopqrstuvwxyz"}), http(0));
    assert!(auth.reports.is_empty() && auth.model.services["a_1"].auth.is_some(), "{:?}", auth.reports);
}

#[test]
fn health_checks_ask_for_the_apps_names() {
    let host = |labels| {
        let built = checked(labels, json!([{"protocol": "HTTP", "portIndex": 0}]));
        built.model.services["a_1"].check.as_ref().expect("a check").host.as_ref().map(ToString::to_string)
    };
    assert_eq!(host(json!({"HAPROXY_0_VHOST": "*.a.org,b.org,c.org"})).as_deref(), Some("b.org"));
    assert_eq!(host(json!({"HAPROXY_0_VHOST": "*.a.org"})).as_deref(), Some("www.a.org"));
    assert_eq!(host(json!({"HAPROXY_1_VHOST": "b.org"})).as_deref(), Some("b.org"), "that of another port");
    assert_eq!(host(json!({})), None);
    for (name, expected) in [("c.org", "c.org"), ("c.org hdr X-Admin yes", "b.org"), ("*.c.org", "b.org")] {
        let labels = json!({"HAPROXY_0_VHOST": "b.org", "PROFFER_HEALTH_CHECK_HOST": name});
        assert_eq!(host(labels).as_deref(), Some(expected));
    }
}

#[test]
fn a_path_without_case_leads_there_in_any_case() {
    let labels = |path: &str| json!({"HAPROXY_0_VHOST": "x.org", "HAPROXY_0_PATH": path});
    let built = built(
        &[
            app("/a", &[1], labels("-i /Shop /b")),
            app("/b", &[2], labels("/shop/new")),
            app("/c", &[3], labels("/SHOP")),
        ],
        &Options::default(),
    );
    let routes = &built.model.routes;
    let paths: Vec<(&str, &str)> = routes.paths.iter().map(|(path, to)| (path.as_str(), to.as_str())).collect();
    assert_eq!(paths, [("x.org/Shop", "a_1"), ("x.org/b", "a_1"), ("x.org/shop", "a_1"), ("x.org/shop/new", "b_2")]);
    assert_eq!(routes.any_case_paths.keys().collect::<Vec<_>>(), ["x.org/b", "x.org/shop"]);
    assert_eq!((built.reports.len(), built.reports[0].app.as_str()), (1, "/c"), "its path is taken in any case");
}

#[test]
fn hosts_and_certificates_are_asked_for_first() {
    let mut named = app("/a", &[1], json!({"HAPROXY_0_SSL_CERT": "/etc/ssl/a.pem", "HAPROXY_0_VHOST": "a"}));
    named["tasks"][0]["host"] = json!("agent1");
    let known = known(&[named]);
    assert_eq!(hosts_named(known.apps()).into_iter().collect::<Vec<_>>(), ["agent1"]);
    let certificates = certificates_named(known.apps(), &Options::default());
    assert_eq!(certificates.into_keys().collect::<Vec<_>>(), ["/etc/ssl/a.pem"]);
    let without = build(known.apps(), &Options::default());
    assert_eq!((without.model.services["a_1"].servers.len(), without.reports[0].effect), (0, Effect::TaskLeftOut));
    let hosts = BTreeMap::from([("agent1".to_owned(), [10, 0, 0, 7].into())]);
    let with = build(known.apps(), &Options { hosts, ..Options::default() });
    assert_eq!(with.model.services["a_1"].servers.keys().collect::<Vec<_>>(), ["agent1_10_0_0_7_31000"]);
}

/// A blue and a green app of one deployment group, and how many of the blue servers are retired.
fn retired(blue: usize, green: usize, target: usize) -> (usize, usize) {
    let colour = |colour: &str, number: usize, port: u16| {
        let tasks: Vec<Value> = (0..number)
            .map(|task| json!({"id": format!("{colour}.{task:02}"), "host": "10.0.0.1", "ports": [port + u16::try_from(task).expect("few")], "state": "TASK_RUNNING"}))
            .collect();
        json!({"id": format!("/web-{colour}"), "instances": number, "tasks": tasks, "portDefinitions": [{"port": port}],
               "labels": {"HAPROXY_0_PORT": "10000", "HAPROXY_DEPLOYMENT_GROUP": "web", "HAPROXY_0_MODE": "http",
                          "HAPROXY_DEPLOYMENT_TARGET_INSTANCES": target.to_string(),
                          "HAPROXY_DEPLOYMENT_STARTED_AT": if colour == "blue" { "2026-01-01T00:00:00" } else { "2026-01-02T00:00:00" }}})
    };
    let built = built(&[colour("blue", blue, 20_000), colour("green", green, 21_000)], &Options::default());
    assert_eq!(names(&built), ["web_10000"]);
    let servers = &built.model.services["web_10000"].servers;
    let retired: Vec<&str> = servers
        .values()
        .filter(|server| server.state == ServerState::Maintenance)
        .map(|server| server.task.0.as_str())
        .collect();
    assert!(retired.iter().enumerate().all(|(number, task)| *task == format!("blue.{number:02}")), "the first by id");
    (servers.len(), retired.len())
}

#[test]
fn a_deployment_group_retires_what_healthy_new_tasks_replace() {
    assert_eq!(retired(3, 0, 3), (3, 0));
    assert_eq!(retired(3, 1, 3), (4, 1));
    assert_eq!(retired(3, 3, 3), (6, 3));
    assert_eq!(retired(3, 2, 4), (5, 1));
    assert_eq!(retired(3, 1, 9), (4, 0));
    assert_eq!(retired(1, 5, 3), (6, 1));
}

#[test]
fn the_former_app_of_a_deployment_group_is_not_asked_the_check_of_the_new_one() {
    let of = |id: &str, port: u16, started: &str, path: &str, alive: bool| {
        let labels = json!({"HAPROXY_DEPLOYMENT_GROUP": "web", "HAPROXY_DEPLOYMENT_STARTED_AT": started, "HAPROXY_0_MODE": "http"});
        let mut app = app(id, &[100], labels);
        app["healthChecks"] = json!([{"protocol": "HTTP", "path": path, "portIndex": 0}]);
        app["tasks"][0]["ports"] = json!([port]);
        app["tasks"][0]["healthCheckResults"] = json!([{"alive": alive}]);
        app
    };
    let pair =
        [of("/blue", 1, "2026-01-01T00:00", "/health", true), of("/green", 2, "2026-01-02T00:00", "/healthz", false)];
    let built = built(&pair, &Options::default());
    let service = &built.model.services["web_100"];
    assert_eq!(service.servers.values().map(|server| server.port).collect::<Vec<_>>(), [1]);
    assert!(!format!("{service:?}").contains("/healthz"), "{service:?}");
}

#[test]
fn a_port_belongs_to_the_deployment_that_went_before() {
    let of = |id: &str, port: u16, started: &str| {
        app(id, &[port], json!({"HAPROXY_DEPLOYMENT_GROUP": "web", "HAPROXY_DEPLOYMENT_STARTED_AT": started}))
    };
    let pair = [of("/b", 100, "2026-01-01T00:00"), of("/a", 101, "2026-01-02T00:00")];
    let built = built(&pair, &Options::default());
    assert_eq!(names(&built), ["web_100"]);
    assert_eq!(built.model.services["web_100"].app.as_str(), "/a");
}

proptest! {
    #[test]
    fn the_order_of_an_answer_means_nothing(
        apps in prop::collection::btree_map("[a-d]", (100_u16..104, prop::option::of("[xy]\\.org"), -2..3_i32), 0..5)
            .prop_map(|apps| apps.into_iter().collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let value = |(id, (port, host, weight)): &(String, (u16, Option<String>, i32))| {
            let weight = weight.to_string();
            let labels = match host {
                Some(host) => json!({"HAPROXY_0_VHOST": host, "HAPROXY_0_BACKEND_WEIGHT": weight}),
                None => json!({}),
            };
            app(&format!("/{id}"), &[*port], labels)
        };
        let list: Vec<Value> = apps.iter().map(value).collect();
        let mut sorted = apps.clone();
        sorted.sort();
        let sorted: Vec<Value> = sorted.iter().map(value).collect();
        let one = built(&list, &Options::default());
        prop_assert_eq!(&one, &built(&sorted, &Options::default()));
        // Each port and each route is lost by all who want it but one, and each loss is reported.
        let ports: std::collections::BTreeSet<u16> = apps.iter().map(|(_, (port, ..))| *port).collect();
        prop_assert_eq!(one.model.services.values().filter(|service| service.listens).count(), ports.len());
        let hosts: std::collections::BTreeSet<_> = one.model.services.values().flat_map(|service| &service.vhosts).collect();
        prop_assert_eq!(one.model.routes.domains.len(), hosts.len());
        let routed = one.model.services.values().filter(|service| !service.vhosts.is_empty()).count();
        prop_assert_eq!(one.reports.len(), apps.len() - ports.len() + routed - hosts.len());
    }
}

#[test]
fn a_host_name_is_served_although_its_port_is_the_load_balancers_own() {
    let options = Options { reserved_ports: [80].into(), ..Options::default() };
    let Built { model, reports } = built(&[app("/a", &[80], vhost("x.org"))], &options);
    assert_eq!((model.routes.domains["x.org"].as_str(), model.services["a_80"].listens), ("a_80", false));
    assert!(super::unserved(&reports).values().all(|why| why.contains("port 80 is used")) && reports.len() == 1);
}

#[test]
fn an_agents_check_of_a_port_in_the_container_is_repeated_at_the_mapped_port() {
    for (inner, is_checked) in [(8000, true), (9000, false)] {
        let mut bridged = app("/a", &[1], json!({}));
        bridged["networks"] = json!([{"mode": "container/bridge"}]);
        bridged["container"] = json!({"portMappings": [{"containerPort": 8000, "hostPort": 0, "servicePort": 1}]});
        bridged["healthChecks"] = json!([{"protocol": "MESOS_HTTP", "port": inner}]);
        bridged["tasks"][0]["healthCheckResults"] = json!([{"alive": true}]);
        let service = &built(&[bridged], &Options::default()).model.services["a_1"];
        let ports: Vec<_> = service.servers.values().map(|server| server.check_port).collect();
        assert_eq!((service.check.is_some(), ports), (is_checked, vec![None]));
    }
}

#[test]
fn a_version_that_fails_haproxys_check_gets_an_objection_unless_all_do() {
    let mut web = app("/a", &[1], vhost("x.org"));
    let task =
        |id, port| json!({"id": id, "version": id, "host": "10.0.0.1", "ports": [port], "state": "TASK_RUNNING"});
    web["releases"] = json!([{"versions": ["old"], "hasRoutes": true, "definition": web.clone()}]);
    web["version"] = json!("new");
    web["tasks"] = json!([task("old", 31000), task("new", 31001)]);
    let known = known(&[web]);
    let model = build(known.apps(), &Options::default()).model;
    let (options, refused) = Default::default();
    let objected = |down: &[u16]| {
        super::failed_checks(known.apps(), &model, &options, &refused, &|_, server| down.contains(&server.port)).len()
    };
    assert_eq!([objected(&[]), objected(&[31001]), objected(&[31000, 31001])], [0, 1, 0]);
}

#[test]
fn a_new_path_or_host_name_is_checked_before_its_release_is_stable() {
    let checked = |host, path| {
        let mut web = app("/a", &[1], vhost(host));
        web["healthChecks"] = json!([{"protocol": "HTTP", "path": path, "portIndex": 0}]);
        web["labels"]["HAPROXY_0_BACKEND_PROXY_PROTOCOL"] = json!("v2");
        web
    };
    let task = |id, port| {
        json!({"id": id, "version": id, "host": "10.0.0.1", "ports": [port], "state": "TASK_RUNNING",
               "healthCheckResults": [{"alive": true}]})
    };
    for (host, path, is_new) in [("x.org", "/old", false), ("x.org", "/new", true), ("y.org", "/old", true)] {
        let mut web = checked(host, path);
        let options = Options::default();
        web["releases"] = json!([{"versions": ["old"], "hasRoutes": true, "definition": checked("x.org", "/old")}]);
        web["version"] = json!("new");
        web["tasks"] = json!([task("old", 31000), task("new", 31001)]);
        let known = known(&[web]);
        let model = build(known.apps(), &options).model;
        let pending = super::pending_checks(known.apps(), &model, &options);
        let asked: Vec<_> = pending.iter().map(|one| (one.address.port(), one.host.as_deref(), &*one.path)).collect();
        assert_eq!(asked, Vec::from_iter(is_new.then_some((31001, Some(host), path))));
        let objections = super::failed_checks(known.apps(), &model, &options, &pending, &|_, _| false);
        assert_eq!(objections.values().any(|one| one.reason.ends_with(host)), is_new);
    }
}
