//! Who gets the values of secrets and configuration files, and what the core gets of them.

use super::*;
use crate::cipher::Cipher;
use access::{Identity, Kind};
use durable_core::Machine;
use marathon_lite_core::scheduler::{Config, Marathon, SecretChange};

/// The secret `/shop/a` with the versions `one` and `two`, and a configuration file of the same path.
fn world(kind: Kind, permissions: &str) -> World {
    let versions = [1, 2].map(|version| json!({"version": version, "created": 1}));
    let entry = json!({"current": 2, "last": 2, "versions": versions}).to_string().into_bytes();
    let sealed = |value: &[u8]| Cipher::with_key(1).seal("secret:/shop/a", value);
    let stored = [
        ("secrets/secret:/shop/a", entry.clone()),
        ("secret-values/secret:/shop/a@1", sealed(b"one")),
        ("secret-values/secret:/shop/a@2", sealed(b"two")),
        ("secrets/config:/shop/a", entry),
        ("secret-values/config:/shop/a@2", b"two".to_vec()),
    ];
    let view = Marathon::recover(Config::default(), stored, 1, framework_durable::now()).unwrap().view();
    let caller = Identity { permissions: permissions.parse().unwrap(), ..Identity::new(kind, "joe") };
    World { caller: caller.into(), ..World::with(view, Some(deployed(None))) }
}

#[tokio::test]
async fn only_frameworks_get_the_value_of_a_secret() {
    for (kind, permissions, expected) in [
        (Kind::Service, "framework:*,run-as:root", [200, 200, 200]),
        (Kind::Service, "framework:lab,deploy:/shop", [200, 200, 200]),
        (Kind::Service, "framework:lab,deploy:/lab", [403, 403, 403]),
        (Kind::Service, "view", [200, 403, 403]),
        (Kind::User, "operate,deploy:/,framework:*,privileged", [200, 403, 200]),
        (Kind::User, "deploy:/shop", [200, 403, 200]),
        (Kind::User, "deploy:/bank", [403, 403, 403]),
    ] {
        let world = world(kind, permissions);
        for (route, status) in ["secrets", "secret-values", "config-values"].into_iter().zip(expected) {
            let got = world.get(&format!("/v2/{route}/shop/a")).await;
            assert_eq!(got.status.as_u16(), status, "{permissions} {route}: {}", got.text);
            assert_eq!(got.text.contains("dHdv"), status == 200 && route != "secrets", "{}", got.text);
        }
    }
    let batch = world(Kind::Service, "framework:*,run-as:*");
    assert_eq!(batch.get("/v2/secret-values/shop/a?version=1").await.json()["base64"], "b25l");
    assert_eq!(batch.get("/v2/secret-values/shop/a?version=3").await.status, 404);
    assert_eq!(world(Kind::User, "deploy:/bank").get("/v2/secrets").await.json(), json!([]));
}

#[tokio::test]
async fn only_services_with_tls_keys_get_certificates() {
    for (kind, permissions, status) in
        [(Kind::Service, "view,tls-keys", 200), (Kind::Service, "view", 403), (Kind::User, "administrator", 403)]
    {
        let got = world(kind, permissions).send(Method::POST, "/v2/acme", &[], r#"{"hosts": {}}"#).await;
        assert_eq!(got.status.as_u16(), status, "{permissions}: {}", got.text);
    }
}

#[tokio::test]
async fn a_secret_is_encrypted_before_the_core_gets_it_and_no_refusal_quotes_it() {
    let world = world(Kind::User, "deploy:/shop");
    for body in [r#"{"value": ["s3cr3t"]}"#, r#"{"base64": "s3cr3t!"}"#, r#""s3cr3t""#, "s3cr3t"] {
        let got = world.send(Method::PUT, "/v2/secrets/shop/a", &[], body).await;
        assert!(got.status.is_client_error() && !got.text.contains("s3cr3t"), "{}", got.text);
    }
    assert_eq!(world.send(Method::PUT, "/v2/secrets/shop/a", &[], r#"{"value": "s3cr3t"}"#).await.status, 200);
    let commands = world.commands();
    let [Command::Secret { change: SecretChange::Set(content), .. }] = &commands[..] else { panic!("{commands:?}") };
    assert!(crate::cipher::is_encrypted(&content.0));
    assert_eq!(Cipher::with_key(1).open("secret:/shop/a", &content.0).unwrap(), b"s3cr3t");
}
