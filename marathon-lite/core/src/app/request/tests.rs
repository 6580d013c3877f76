use super::*;
use crate::app::{EnvironmentValue, Network, UnreachableStrategy, UpgradeStrategy};
use serde_json::json;

fn app(body: Value) -> AppDefinition {
    define(&body, &Capabilities::default()).unwrap_or_else(|refusal| panic!("{refusal}"))
}

fn refused(body: Value) -> String {
    match define(&body, &Capabilities::default()) {
        Ok(app) => panic!("accepted: {app:?}"),
        Err(refusal) => format!("{} {refusal}", refusal.status()),
    }
}

fn changed(existing: &AppDefinition, body: Value) -> AppDefinition {
    match change(&body, &existing.id, Some(existing), true, &Capabilities::default()) {
        Ok(Change::To(app)) => *app,
        other => panic!("{other:?}"),
    }
}

#[test]
fn the_smallest_app_has_all_defaults() {
    let app = app(json!({"id": "web", "cmd": "sleep 1", "args": null, "container": null}));
    assert_eq!(
        Value::Object(app.render()),
        json!({
            "id": "/web", "cmd": "sleep 1", "instances": 1, "cpus": 1, "mem": 128, "disk": 0, "gpus": 0, "executor": "",
            "labels": {}, "networks": [{"mode": "host"}], "requirePorts": false,
            "portDefinitions": [{"port": 0, "protocol": "tcp", "name": "default"}],
            "backoffSeconds": 1, "backoffFactor": 1.15, "maxLaunchDelaySeconds": 300,
            "killSelection": "YOUNGEST_FIRST",
            "unreachableStrategy": {"inactiveAfterSeconds": 0, "expungeAfterSeconds": 0},
            "upgradeStrategy": {"minimumHealthCapacity": 1, "maximumOverCapacity": 1},
            "version": "1970-01-01T00:00:00.000Z",
            "versionInfo": {
                "lastScalingAt": "1970-01-01T00:00:00.000Z", "lastConfigChangeAt": "1970-01-01T00:00:00.000Z"
            },
        })
    );
}

#[test]
fn clients_that_write_every_field_scale_an_app() {
    let before = app(json!({"id": "web", "cmd": "x", "ports": [8080], "dependencies": ["db"], "networks": []}));
    let after = changed(&before, json!({"id": "/web", "instances": 3, "ports": null, "dependencies": null}));
    assert_eq!(after, AppDefinition { instances: 3, ..before });
}

/// The errors of a refusal, by their place.
fn errors_by_path(refusal: &Refusal) -> Value {
    refusal.details().iter().map(|detail| (detail.path.clone(), json!(detail.errors))).collect()
}

#[test]
fn wrong_types_are_named_all_at_once() {
    let refusal =
        define(&json!({"cpus": "1", "instances": 1.5, "args": "x", "killSelection": "NONE"}), &Capabilities::default())
            .unwrap_err();
    assert_eq!(refusal.status(), 422);
    assert!(matches!(refusal, Refusal::Shape(_)), "{refusal:?}");
    let expected = json!({
        "/args": ["error.expected.jsarray"],
        "/cpus": ["error.expected.jsnumber"],
        "/id": ["'id' is undefined on object: {\"args\":\"x\",\"cpus\":\"1\",\"instances\":1.5,\"killSelection\":\"NONE\"}"],
        "/instances": ["error.expected.int"],
        "/killSelection": ["error.unknown.enum.literal"],
    });
    assert_eq!(errors_by_path(&refusal), expected);
    assert_eq!(refusal.details()[4].allowed, ["YOUNGEST_FIRST", "OLDEST_FIRST"]);
}

#[test]
fn broken_rules_are_named_all_at_once() {
    let body = json!({
        "id": "/a/restart", "cpus": 0, "upgradeStrategy": {"minimumHealthCapacity": 1.5},
        "acceptedResourceRoles": ["db"],
    });
    let refusal = define(&body, &Capabilities::default()).unwrap_err();
    assert!(matches!(refusal, Refusal::Invalid(_)), "{refusal:?}");
    let expected = json!({
        "/": ["AppDefinition must either contain one of 'cmd' or 'args', and/or a 'container'."],
        "/acceptedResourceRoles": ["acceptedResourceRoles can only contain '*'"],
        "/cpus": ["must be at least 0.001, but is 0"],
        "/id": ["must not end with any of the following reserved keywords: restart, tasks, versions"],
        "/upgradeStrategy/minimumHealthCapacity": ["must be at most 1, but is 1.5"],
    });
    assert_eq!(errors_by_path(&refusal), expected);
}

#[test]
fn legacy_forms_become_those_of_today() {
    let app = app(json!({
        "id": "a", "uris": ["http://x/a.tgz", "http://x/b"], "ports": [8080, 0],
        "container": {"docker": {"image": "nginx", "network": "BRIDGE", "portMappings": [
            {"containerPort": 80}, {"containerPort": 53, "hostPort": 1053, "protocol": "udp"}
        ]}},
    }));
    let rendered = Value::Object(app.render());
    assert_eq!(rendered["networks"], json!([{"mode": "container/bridge"}]));
    assert_eq!(
        rendered["container"]["portMappings"],
        json!([
            {"containerPort": 80, "hostPort": 0, "servicePort": 8080, "protocol": "tcp", "labels": {}},
            {"containerPort": 53, "hostPort": 1053, "servicePort": 0, "protocol": "udp", "labels": {}},
        ])
    );
    assert_eq!(rendered["fetch"][0]["extract"], true);
    assert_eq!(rendered["fetch"][1]["extract"], false);
    for legacy in ["uris", "ports", "ipAddress", "portDefinitions"] {
        assert!(rendered.get(legacy).is_none(), "{legacy}");
    }
}

#[test]
fn legacy_addresses_of_archives_are_unpacked_however_they_are_written() {
    let archives =
        ["http://x/a.tar.gz?token=abc", "http://x/A.TGZ", "http://x/a.txz#part", "http://x/get?file=a.zip&v=2"];
    let others = ["http://x/a.jar?from=b", "http://x/a?b=c.tgz.asc", "http://x/a#b.zip"];
    for (uris, extract) in [(&archives[..], true), (&others[..], false)] {
        let app = app(json!({"id": "/a", "cmd": "x", "uris": uris}));
        for artifact in &app.fetch {
            assert_eq!(artifact.extract, extract, "{}", artifact.uri);
        }
        assert_eq!(app.fetch.len(), uris.len());
    }
}

#[test]
fn what_marathon_1_4_wrote_may_say_things_twice() {
    let twice = json!({
        "id": "/a", "cmd": "x", "uris": ["http://x/a"], "fetch": [{"uri": "http://x/a", "extract": false}], "container": {},
        "ports": [10_000], "portDefinitions": [{"port": 10_000, "protocol": "tcp", "labels": {}}], "ipAddress": null,
    });
    let host = app(twice.clone());
    assert_eq!((host.service_ports(), host.fetch.len(), &host.container), (vec![10_000], 1, &None));
    let mut bridge = twice;
    bridge["container"] =
        json!({"docker": {"image": "i", "network": "BRIDGE", "portMappings": [{"containerPort": 80}]}});
    let bridge = app(bridge);
    assert!(bridge.service_ports() == [10_000] && bridge.port_definitions.is_empty());
    for (field, value) in [("uris", json!(["http://x/b"])), ("ports", json!([10_001]))] {
        let mut body =
            json!({"id": "/a", "cmd": "x", "fetch": [{"uri": "http://x/a"}], "portDefinitions": [{"port": 7}]});
        body[field] = value;
        let error = refused(body);
        assert!(error.starts_with(&format!("422 /{field}: must not be set together")), "{error}");
    }
}

#[test]
fn legacy_ports_of_containers_are_service_ports_or_nothing() {
    let service_ports = |fields: Value| {
        let mappings = json!([{"containerPort": 80}, {"containerPort": 81, "servicePort": 9}]);
        let mut body =
            json!({"id": "a", "container": {"docker": {"image": "i", "network": "BRIDGE", "portMappings": mappings}}});
        body.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        let app = app(body);
        assert!(app.port_definitions.is_empty() && !app.require_ports);
        app.service_ports()
    };
    assert_eq!(service_ports(json!({"ports": [8, 9]})), [8, 9]);
    assert_eq!(service_ports(json!({"ports": [8, 7]})), [0, 9], "they contradict each other");
    assert_eq!(service_ports(json!({"ports": [9, 0]})), [0, 9], "no port is used twice");
    assert_eq!(service_ports(json!({"ports": [8]})), [0, 9], "there are fewer");
    assert_eq!(service_ports(json!({"ports": [8, 9, 10], "requirePorts": true})), [0, 9, 0], "there are more");
    let named = json!([{"port": 5, "name": "web", "labels": {"a": "b"}}]);
    assert_eq!(service_ports(json!({"portDefinitions": named})), [0, 9]);
}

#[test]
fn legacy_fields_may_stand_beside_those_of_today() {
    let container = json!({"docker": {"image": "i", "portMappings": [{"containerPort": 80}]}, "portMappings": []});
    let host = app(json!({"id": "a", "container": container, "networks": [{"mode": "host"}]}));
    assert!(host.port_mappings().is_empty() && host.port_definitions.len() == 1);
    let address = json!({"networkName": "n", "groups": ["dev"], "labels": {"a": "b"}});
    let bridge = app(json!({
        "id": "a", "container": {"docker": {"image": "i", "network": "BRIDGE"}}, "networks": [], "ipAddress": address,
    }));
    assert_eq!(bridge.networks, [Network::Bridge { labels: [("a".to_owned(), "b".to_owned())].into() }]);
    let twice = json!([{"containerPort": 80}]);
    let docker = json!({"image": "i", "network": "BRIDGE", "portMappings": twice});
    assert_eq!(
        app(json!({"id": "a", "container": {"docker": docker, "portMappings": twice}})).port_mappings().len(),
        1
    );
    let error = refused(json!({"id": "a", "container": {"docker": docker, "portMappings": [{"containerPort": 81}]}}));
    assert!(error.starts_with("422 /container/docker/portMappings: must not be set together"), "{error}");
}

#[test]
fn health_checks_take_what_their_protocol_knows() {
    let all = |protocol: &str| json!({"protocol": protocol, "path": "/h", "ignoreHttp1xx": true, "port": 7});
    let checks: Vec<Value> = ["TCP", "MESOS_TCP", "MESOS_HTTP", "HTTP"].map(all).into();
    let checked = |check: &Value| app(json!({"id": "a", "cmd": "x", "healthChecks": [check]})).health_checks.remove(0);
    let known: Vec<_> = checks.iter().map(checked).map(|one| (one.path.is_some(), one.ignore_http_1xx)).collect();
    assert_eq!(known, [(false, None), (false, None), (true, None), (true, Some(true))]);
    let command = |protocol: &str| json!({"protocol": protocol, "command": {"value": "true"}, "path": "/h", "port": 7});
    let [of_command, of_tcp] = ["COMMAND", "TCP"].map(|protocol| checked(&command(protocol)));
    assert_eq!((of_command.path, of_command.port, of_command.command.as_deref()), (None, None, Some("true")));
    assert_eq!((of_tcp.command, of_tcp.port), (None, Some(crate::app::CheckedPort::Number(7))));
}

#[test]
fn roles_are_the_servers_or_the_top_level_groups() {
    let role = |id: &str, role: &str| json!({"id": id, "cmd": "x", "role": role, "acceptedResourceRoles": [role]});
    assert_eq!(app(role("/dev/eu/x", "dev")).role.as_deref(), Some("dev"));
    assert_eq!(refused(role("/x", "x")), "422 /role: got x, expected one of: [*]");
    assert_eq!(refused(role("/dev/eu/x", "eu")), "422 /role: got eu, expected one of: [*, dev]");
    let before = AppDefinition { role: Some("old".into()), ..app(json!({"id": "/dev/x", "cmd": "x"})) };
    assert_eq!(changed(&before, json!({"role": "old", "cmd": "y"})).role.as_deref(), Some("old"), "it has it already");
    let volumes = json!([{"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}]);
    let body = json!({"id": "/dev/x", "cmd": "x", "role": "dev", "container": {"type": "MESOS", "volumes": volumes}});
    let capabilities = Capabilities { persistent_volumes: true, role: "web".into(), ..Capabilities::default() };
    let error = define(&body, &capabilities).unwrap_err().to_string();
    assert!(error.starts_with("/role: must be 'web', because persistent volumes"), "{error}");
}

#[test]
fn the_address_says_which_app_is_changed() {
    let before = app(json!({"id": "/a", "cmd": "x"}));
    assert_eq!(changed(&before, json!({"id": "/b", "cmd": "y"})).id, before.id);
}

#[test]
fn addresses_of_containers() {
    let body = json!({
        "id": "a", "container": {"docker": {"image": "nginx", "network": "USER"}},
        "ipAddress": {"networkName": "dcos", "labels": {"a": "b"}, "discovery": {"ports": [{"name": "http", "number": 80}]}},
    });
    let app = app(body);
    let labels = [("a".to_owned(), "b".to_owned())].into();
    assert_eq!(app.networks, [Network::Container { name: "dcos".into(), labels }]);
    assert_eq!(app.port_names(), [Some("http")]);
    let error = refused(json!({"id": "a", "container": {"docker": {"image": "nginx", "network": "USER"}}}));
    assert!(error.contains("/ipAddress/networkName: not defined"), "{error}");
}

#[test]
fn what_cannot_be_honoured_is_refused_where_it_stands() {
    for (field, value) in [
        ("tty", json!(true)),
        ("executor", json!("/bin/mine")),
        ("check", json!({"tcp": {}})),
        ("role", json!("other")),
        ("gpus", json!(-1)),
    ] {
        let mut body = json!({"id": "a", "cmd": "x"});
        body[field] = value;
        let error = refused(body);
        assert!(error.starts_with(&format!("422 /{field}: ")), "{error}");
    }
    let docker = |key: &str, value: Value| {
        let mut body = json!({"id": "a", "container": {"docker": {"image": "i"}}});
        body["container"]["docker"][key] = value;
        refused(body)
    };
    assert!(docker("pullConfig", json!({"secret": "s"})).starts_with("422 /container/docker/pullConfig/secret: "));
    assert!(docker("credential", json!({"principal": "s"})).starts_with("422 /container/docker/credential: "));
    assert!(docker("network", json!("NONE")).starts_with("422 /container/docker/network: "));
    for (key, value) in [
        ("name", "x"),
        ("cap-add", ""),
        ("label", "a"),
        ("env", "A"),
        ("user", ""),
        ("workdir", "srv"),
        ("volume", "/data"),
        ("volume", "/data:data"),
        ("volume", ":/data"),
        ("volume", "/data:/data:z"),
    ] {
        let error = docker("parameters", json!([{"key": key, "value": value}]));
        assert!(error.starts_with(&format!("422 /container/docker/parameters(0): the option '{key}' ")), "{error}");
    }
}

#[test]
fn constraints_take_numbers_and_preferences() {
    let app = app(json!({"id": "a", "cmd": "x", "constraints": [
        ["hostname", "unique"], ["rack", "GROUP_BY", 3], ["prefer:zone", "LIKE", "a.*"], ["hostname", "UNIQUE", ""]
    ]}));
    assert_eq!(
        app.render()["constraints"],
        json!([
            ["hostname", "UNIQUE"],
            ["rack", "GROUP_BY", "3"],
            ["prefer:zone", "LIKE", "a.*"],
            ["hostname", "UNIQUE"]
        ])
    );
    let pattern = json!(["a", "LIKE", "r(1"]);
    for wrong in [json!(["a"]), json!(["a", "NEAR"]), json!(["a", "LIKE"]), json!(["a", "MAX_PER", "x"]), pattern] {
        let error = refused(json!({"id": "a", "cmd": "x", "constraints": [wrong]}));
        assert!(error.starts_with("422 /constraints(0): "), "{error}");
    }
}

#[test]
fn an_update_replaces_what_it_names_and_keeps_the_rest() {
    let before = app(json!({"id": "a", "cmd": "x", "env": {"A": "1", "B": "2"}, "instances": 3, "ports": [7]}));
    let after =
        changed(&before, json!({"env": {"C": {"secret": "s"}}, "secrets": {"s": {"source": "file"}}, "cmd": null}));
    assert_eq!(after.env, [("C".to_owned(), EnvironmentValue::Secret("s".into()))].into());
    assert_eq!((after.instances, after.cmd.as_deref(), after.service_ports()), (3, Some("x"), vec![7]));
    let after = changed(&before, json!({"args": ["y"]}));
    assert_eq!((after.cmd, after.args), (None, vec!["y".to_owned()]));
    let whole = change(&json!({"cmd": "y"}), &before.id, Some(&before), false, &Capabilities::default()).unwrap();
    assert!(matches!(whole, Change::To(app) if app.instances == 1 && app.env.is_empty()));
}

#[test]
fn an_update_may_change_the_network() {
    let host = app(json!({"id": "a", "cmd": "x", "ports": [7], "requirePorts": false}));
    let docker = json!({"container": {"docker": {"image": "i", "network": "BRIDGE"}}});
    let bridge = changed(&host, docker);
    assert!(bridge.port_definitions.is_empty() && bridge.service_ports() == [0]);
    assert_eq!(bridge.container.as_ref().unwrap().port_mappings[0].host_port, Some(0));
    let again = changed(&bridge, json!({"networks": [{"mode": "host"}]}));
    assert!(again.container.unwrap().port_mappings.is_empty() && again.port_definitions.len() == 1);
}

#[test]
fn a_version_stands_alone() {
    let before = app(json!({"id": "a", "cmd": "x"}));
    let version = "2020-01-01T00:00:00.000Z";
    let back =
        change(&json!({"id": "a", "version": version}), &before.id, Some(&before), true, &Capabilities::default());
    assert_eq!(back.unwrap(), Change::Back(version.parse().unwrap()));
    let both = json!({"version": version, "cmd": "y"});
    let refusal = change(&both, &before.id, Some(&before), true, &Capabilities::default()).unwrap_err();
    assert_eq!(refusal.to_string(), "/version: The 'version' field may only be combined with the 'id' field.");
    assert!(change(&both, &before.id, Some(&before), false, &Capabilities::default()).is_ok());
}

#[test]
fn lists_of_updates() {
    let before = app(json!({"id": "a", "cmd": "x"}));
    let body = json!([{"id": "/a", "instances": 4}, {"id": "b", "cmd": "y"}]);
    let found = changes(&body, |id| (*id == before.id).then_some(&before), true, &Capabilities::default()).unwrap();
    assert_eq!(found.iter().map(|(id, _)| id.as_str()).collect::<Vec<_>>(), ["/a", "/b"]);
    let body = json!([{"instances": 4}, {"id": "b", "cpus": []}, {"id": "c", "cmd": ""}]);
    let refusal = changes(&body, |_| None, true, &Capabilities::default()).unwrap_err();
    let paths: Vec<&str> = refusal.details().iter().map(|detail| detail.path.as_str()).collect();
    assert_eq!(paths, ["(0)/id", "(1)/cpus"]);
    let body = json!([{"id": "b", "cmd": "x"}, {"id": "/b", "cmd": "y"}]);
    let refusal = changes(&body, |_| None, true, &Capabilities::default()).unwrap_err();
    assert_eq!(refusal.to_string(), "(1)/id: /b appears twice in this list");
}

#[test]
fn apps_with_data_have_other_defaults() {
    let body = json!({"id": "a", "cmd": "x", "container": {"type": "MESOS", "volumes": [
        {"containerPath": "data", "mode": "RW", "persistent": {"size": 10}}
    ]}});
    let error = define(&body, &Capabilities::default()).unwrap_err();
    assert!(error.to_string().starts_with("/container/volumes(0)/persistent: persistent volumes are not available"));
    let app = define(&body, &Capabilities { persistent_volumes: true, ..Capabilities::default() }).unwrap();
    assert!(app.residency.is_some() && app.unreachable_strategy == UnreachableStrategy::Disabled);
    assert_eq!(app.upgrade_strategy.minimum_health_capacity, 0.5);
    assert_eq!(app.upgrade_strategy.maximum_over_capacity, 0.0);
}

#[test]
fn extensions_are_asked_for_by_fields_or_labels_and_shown_as_labels() {
    let by_fields = json!({"id": "a", "cmd": "x", "runOnce": true, "runOncePolicy": {"maxAttempts": 3}, "upgradeStrategy": {
        "progressDeadlineSeconds": 600, "rollbackOnFailure": true,
        "canarySteps": [{"instances": 1, "pauseSeconds": 60}, {"share": 0.5}]
    }});
    let labels = json!({
        "PROFFER_RUN_ONCE": "3", "PROFFER_PROGRESS_DEADLINE_SECONDS": "600", "PROFFER_ROLLBACK_ON_FAILURE": "true",
        "PROFFER_CANARY_STEPS": r#"[{"instances":1,"pauseSeconds":60},{"pauseSeconds":0,"share":0.5}]"#,
    });
    let app = app(by_fields);
    let shown = Value::Object(app.render());
    assert_eq!(shown["labels"], labels);
    // Marathon's clients know no other fields.
    assert_eq!(shown["upgradeStrategy"], json!({"minimumHealthCapacity": 1, "maximumOverCapacity": 1}));
    assert!(shown.get("runOnce").is_none() && shown.get("runOncePolicy").is_none());
    let by_labels = define(&json!({"id": "a", "cmd": "x", "labels": labels}), &Capabilities::default()).unwrap();
    assert_eq!((by_labels.run_once, &by_labels.upgrade_strategy), (app.run_once, &app.upgrade_strategy));
    assert!(by_labels.labels.is_empty() && changed(&app, json!({"instances": 2})).run_once.is_some());
    let after = changed(&app, json!({"runOnce": false}));
    assert!(after.run_once.is_none() && after.upgrade_strategy == app.upgrade_strategy);
    let after = changed(&app, json!({"upgradeStrategy": {"maximumOverCapacity": 0.5}})).upgrade_strategy;
    assert_eq!((after.maximum_over_capacity, &after.canary_steps), (0.5, &app.upgrade_strategy.canary_steps));
    let nothing = json!({"progressDeadlineSeconds": 0, "rollbackOnFailure": false, "canarySteps": []});
    assert_eq!(changed(&app, json!({"upgradeStrategy": nothing})).upgrade_strategy, UpgradeStrategy::of_services());
}

#[test]
fn an_extension_stays_until_its_field_or_label_turns_it_off() {
    for (label, on, off) in [
        ("PROFFER_RUN_ONCE", "3", "false"),
        ("PROFFER_PLACEMENT_STRATEGY", "binpack", "default"),
        ("PROFFER_AUTOSCALE", r#"{"maxInstances": 8, "cpuPercent": 70}"#, "disabled"),
        ("PROFFER_EVERY_AGENT", "true", "false"),
        ("PROFFER_HEALTH_CHECK_HOST", "shop.org", ""),
        ("PROFFER_MIN_HEALTHY_SECONDS", "60", "default"),
        ("PROFFER_PROGRESS_DEADLINE_SECONDS", "600", "0"),
        ("PROFFER_CANARY_STEPS", r#"[{"instances": 1}]"#, "[]"),
    ] {
        let before = app(json!({"id": "a", "cmd": "x", "labels": {label: on, "team": "shop"}}));
        let kept = changed(&before, json!({"labels": {"commit": "abc"}})).shown_labels();
        assert_eq!(Vec::from_iter(kept.keys()), [label, "commit"]);
        assert_eq!(kept[label], before.shown_labels()[label]);
        assert!(changed(&before, json!({"labels": {label: off}})).shown_labels().is_empty(), "{label}");
    }
    let strategy = json!({"progressDeadlineSeconds": 600, "rollbackOnFailure": true});
    let before = app(json!({"id": "a", "cmd": "x", "upgradeStrategy": strategy}));
    let rolls_back = |labels| changed(&before, json!({"labels": labels})).upgrade_strategy.rollback_on_failure;
    assert!(rolls_back(json!({})) && !rolls_back(json!({"PROFFER_ROLLBACK_ON_FAILURE": "false"})));
}

#[test]
fn extensions_that_cannot_be_are_refused_where_they_stand() {
    let error = refused(json!({"id": "a", "cmd": "x", "runOncePolicy": {"maxAttempts": 3}}));
    assert!(error.contains("/runOncePolicy: needs \"runOnce\""), "{error}");
    for (label, value) in [
        ("PROFFER_RUN_ONCE", "0"),
        ("PROFFER_PROGRESS_DEADLINE_SECONDS", "soon"),
        ("PROFFER_ROLLBACK_ON_FAILURE", "yes"),
        ("PROFFER_HEALTH_CHECK_HOST", "shop.org\r\nX-Admin: yes"),
        ("PROFFER_HEALTH_CHECK_HOST", "shop.org:80"),
        ("PROFFER_CANARY_STEPS", "1"),
        ("PROFFER_CANARY_STEPS", "[{}]"),
    ] {
        let error = refused(json!({"id": "a", "cmd": "x", "labels": {label: value}}));
        assert!(error.starts_with(&format!("422 /labels/{label}")), "{error}");
    }
    let error = refused(json!({"id": "a", "cmd": "x", "labels": {"PROFFER_ROLLBACK_ON_FAILURE": "true"}}));
    assert!(error.contains("/upgradeStrategy/rollbackOnFailure: needs 'progressDeadlineSeconds'"), "{error}");
}

#[test]
fn what_was_written_is_restored_with_its_versions() {
    let mut app = app(json!({"id": "/g/a", "cmd": "x", "dependencies": ["g/b"], "healthChecks": [{"path": "/h"}]}));
    app.version = Timestamp::from_millis(3);
    app.version_info.last_config_change_at = Timestamp::from_millis(2);
    assert_eq!(app.dependencies.iter().map(PathId::as_str).collect::<Vec<_>>(), ["/g/b"]);
    assert_eq!(restore(&Value::Object(app.render()), &Capabilities::default()).unwrap(), app);
}
