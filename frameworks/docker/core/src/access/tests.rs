use super::*;
use ::access::Kind;
use proptest::prelude::*;
use serde_json::json;

type Checked = fn(&Identity, &[u8]) -> Result<Value, Denied>;

fn joe() -> Identity {
    Identity::new(Kind::User, "joe")
}

fn as_joe(check: Checked, body: &Value) -> Result<Value, Denied> {
    check(&joe(), body.to_string().as_bytes())
}

#[track_caller]
fn assert_needs_privileged(check: Checked, body: &Value) {
    assert!(matches!(as_joe(check, body), Err(Denied::Forbidden(_))), "{body}");
    let checked = check(&Identity::unchecked(), body.to_string().as_bytes()).unwrap();
    assert!(needs_privileged(check, &checked), "{body}");
}

#[test]
fn fields_that_reach_the_machine_need_privileged() {
    let bind_options = json!({"DriverConfig": {"Options": {"o": "bind", "device": "/"}}});
    for host_config in [
        json!({"Privileged": true}),
        json!({"NetworkMode": "host"}),
        json!({"PidMode": "host"}),
        json!({"IpcMode": "host"}),
        json!({"UTSMode": "host"}),
        json!({"UsernsMode": "host"}),
        json!({"CgroupnsMode": "host"}),
        json!({"CapAdd": ["SYS_ADMIN"]}),
        json!({"Devices": [{"PathOnHost": "/dev/sda"}]}),
        json!({"DeviceRequests": [{"Count": 1}]}),
        json!({"SecurityOpt": ["no-new-privileges", "seccomp=unconfined"]}),
        json!({"MaskedPaths": []}),
        json!({"Binds": ["data:/data", "/etc:/etc:ro"]}),
        json!({"Binds": ["/var/run/docker.sock/..:/run"]}),
        json!({"Mounts": [{"Type": "bind", "Source": "/", "Target": "/host"}]}),
        json!({"Mounts": [{"Type": "volume", "Target": "/host", "VolumeOptions": bind_options}]}),
        json!({"VolumeDriver": "sshfs"}),
        json!({"LogConfig": {"Type": "syslog"}}),
        json!({"LogConfig": {"Config": {"syslog-address": "unix:///run/x"}}}),
        json!({"FieldOfALaterEngine": 1}),
    ] {
        assert_needs_privileged(create, &json!({"Image": "a", "HostConfig": host_config}));
    }
    assert_needs_privileged(create, &json!({"NetworkingConfig": {"EndpointsConfig": {"host": {}}}}));
    assert_needs_privileged(network, &json!({"Name": "container:web"}));
    assert_needs_privileged(network, &json!({"Name": "a".repeat(64)}));
    assert_needs_privileged(exec, &json!({"Cmd": ["sh"], "privileged": true}));
    assert_needs_privileged(update, &json!({"CgroupParent": "/"}));
    assert_needs_privileged(volume, &json!({"Name": "a", "DriverOpts": {"device": "/"}}));
    assert_needs_privileged(network, &json!({"Name": "a", "Driver": "macvlan"}));
    assert_needs_privileged(network, &json!({"Options": {"com.docker.network.bridge.name": "eth0"}}));
    assert_needs_privileged(network, &json!({"IPAM": {"Config": [{"Subnet": "10.0.0.0/30"}]}}));
    assert_needs_privileged(connect, &json!({"EndpointConfig": {"DriverOpts": {"a": "b"}}}));
}

#[test]
fn other_spellings_and_places_of_a_field_are_checked_too() {
    assert_needs_privileged(create, &json!({"hostconfig": {"BINDS": ["/:/host"]}}));
    assert_needs_privileged(create, &json!({"Binds": ["/:/host"]}));
    assert_needs_privileged(create, &json!({"HostConfig": {"Mounts": [{"type": "bind", "source": "/"}]}}));
    for body in [json!({"HostConfig": {"Lin\u{212a}s": ["a"]}}), json!({"Image": "a", "image": "b"})] {
        assert!(matches!(as_joe(create, &body), Err(Denied::Invalid(_))), "{body}");
    }
}

#[test]
fn the_engine_gets_only_checked_fields() {
    let body = json!({
        "image": "a",
        "Labels": {"proffer.owner": "ann", "team": "shop"},
        "HostConfig": {"Privileged": false, "Capabilities": [], "networkmode": "mine"},
        "NetworkingConfig": {"EndpointsConfig": {"mine": {"networkid": "host", "Aliases": ["db"]}}},
    });
    let checked = json!({
        "Image": "a",
        "Labels": {"team": "shop"},
        "HostConfig": {"NetworkMode": "mine"},
        "NetworkingConfig": {"EndpointsConfig": {"mine": {"Aliases": ["db"]}}},
    });
    assert_eq!(as_joe(create, &body), Ok(checked));
}

#[test]
fn an_ordinary_service_is_allowed_unchanged() {
    let body = json!({"Image": "db", "User": "root", "Env": ["A=b"], "HostConfig": {
        "Binds": ["data:/data:rw", "/cache", "/var/run/docker.sock:/engine", "/home/joe/d.sock:/run/docker.sock:rw"],
        "Mounts": [{"Type": "volume", "Source": "logs", "Target": "/logs", "VolumeOptions": {}}],
        "PortBindings": {"80/tcp": [{"HostPort": "8080"}]},
        "RestartPolicy": {"Name": "always"},
        "LogConfig": {"Type": "", "Config": {"max-size": "1m"}},
        "IpcMode": "container:web", "PidMode": "", "MaskedPaths": null, "SecurityOpt": ["no-new-privileges"],
        "BlkioWeight": 10, "CapDrop": ["ALL"], "CpuPeriod": 1, "CpuQuota": 1, "CpusetCpus": "0", "CpusetMems": "0",
        "Dns": ["a"], "DnsOptions": ["a"], "DnsSearch": ["a"], "ExtraHosts": ["a:b"], "Init": true, "NanoCpus": 1,
        "MemoryReservation": 1, "MemorySwappiness": -1, "PidsLimit": 9, "ReadonlyRootfs": true, "ShmSize": 1,
        "Tmpfs": {"/tmp": ""}, "Ulimits": [{"Name": "nofile", "Soft": 1, "Hard": 1}],
    }});
    assert_eq!(as_joe(create, &body), Ok(body));
}

#[test]
fn refusals_name_the_field() {
    let why = |body: Value| as_joe(create, &body).unwrap_err().to_string();
    let bind = why(json!({"HostConfig": {"Binds": ["/etc:/etc"]}}));
    assert!(bind.starts_with(r#"HostConfig.Binds="/etc:/etc""#) && bind.contains("permission privileged"), "{bind}");
    assert_eq!(why(json!({"HostConfig": {"Mounts": 1}})), "HostConfig.Mounts must be a list");
    assert_eq!(why(json!({"Labels": "a"})), "Labels must be an object");
    assert_eq!(why(json!([])), "the request's body must be a JSON object");
}

#[test]
fn a_build_stays_off_the_machine() {
    let check = |caller: &Identity, name: &str, value: &str| build(caller, &[(name.to_owned(), value.to_owned())]);
    for (name, value) in [("networkmode", "host"), ("cgroupparent", "/"), ("version", "2"), ("remote", "git://a")] {
        assert!(check(&joe(), name, value).is_err() && check(&Identity::unchecked(), name, value).is_ok(), "{name}");
    }
    for (name, value) in [("networkmode", "default"), ("cgroupparent", ""), ("version", "1"), ("t", "shop")] {
        assert_eq!(check(&joe(), name, value), Ok(()));
    }
}

#[test]
fn a_build_replaces_no_shared_image() {
    let check = |caller: &Identity, value: &str| build(caller, &[("pull".to_owned(), value.to_owned())]);
    assert!(check(&joe(), "1").unwrap_err().to_string().contains("run `docker pull`"));
    assert_eq!(check(&joe(), "False"), Ok(()));
    assert_eq!(check(&Identity::unchecked(), "1"), Ok(()));
}

fn bodies() -> impl Strategy<Value = Value> {
    let key = "(?i-u:HostConfig|Binds|Mounts|Type|Labels|Privileged|NetworkingConfig|EndpointsConfig)|.{0,2}";
    let leaf = prop_oneof![Just(Value::Null), any::<bool>().prop_map(Value::from), "[/:a]{0,4}".prop_map(Value::from)];
    leaf.prop_recursive(4, 24, 3, move |inner| {
        prop_oneof![
            1 => prop::collection::vec(inner.clone(), 0..3).prop_map(Value::from),
            3 => prop::collection::vec((key, inner), 0..3).prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]
    #[test]
    fn a_checked_body_passes_again_unchanged(body in bodies()) {
        if let Ok(checked) = as_joe(create, &body) {
            prop_assert!(!checked["HostConfig"]["Privileged"].is_boolean());
            prop_assert_eq!(as_joe(create, &checked), Ok(checked));
        }
    }
}
