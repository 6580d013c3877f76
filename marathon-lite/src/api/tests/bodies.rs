//! The permission and the limits come before the parser.

use super::*;
use access::{Identity, Kind};

fn world(permissions: &str) -> World {
    let user = Identity { permissions: permissions.parse().unwrap(), ..Identity::new(Kind::User, "joe") };
    let mut world = World { caller: user.into(), ..World::answering(Ok(Answer::Done)) };
    Arc::make_mut(&mut world.api.shown).body_bytes_max = 16 << 20;
    world
}

async fn send(world: &World, request: &str, body: &str) -> Got {
    let (method, path) = request.split_once(' ').unwrap();
    world.send(method.parse().unwrap(), &format!("/v2/{path}"), &[], body).await
}

const WITHOUT_PATH: [&str; 9] = [
    "POST apps",
    "PUT apps",
    "PATCH apps",
    "PUT apply",
    "PUT groups",
    "POST pods",
    "POST tasks/delete",
    "POST volumes",
    "POST volumes/x/attach",
];

const NOT_OF_LAB: [&str; 12] = [
    "PUT apps/shop/web",
    "PATCH apps/lab/../shop/web",
    "POST groups/shop",
    "PUT groups/shop",
    "PATCH groups/shop",
    "PUT pods/shop/cache",
    "DELETE pods/shop/cache::instances",
    "PUT secrets/shop/key",
    "PUT configs/shop/data",
    "POST acme",
    "POST load",
    "PUT secret-holds",
];

#[tokio::test]
async fn a_forbidden_request_is_refused_whatever_its_body_is() {
    let viewer = world("view");
    let lab = world("view,deploy:/lab");
    for body in ["{".to_owned(), "{".repeat(1 << 20)] {
        for request in WITHOUT_PATH {
            assert_eq!(send(&viewer, request, &body).await.status, 403, "{request}");
            assert_ne!(send(&lab, request, &body).await.status, 403, "{request}");
        }
        for request in NOT_OF_LAB {
            assert_eq!(send(&lab, request, &body).await.status, 403, "{request}");
        }
    }
}

#[tokio::test]
async fn the_refusal_of_a_small_request_names_its_app() {
    let world = world("view");
    for (request, body) in [
        ("POST apps", json!({"id": "/shop/web"})),
        ("PUT apply", json!({"apps": [{"id": "/shop/web"}]})),
        ("POST groups", json!({"id": "shop", "apps": [{"id": "web"}]})),
        ("POST tasks/delete", json!({"ids": [task("/shop/web", 1).as_str()]})),
    ] {
        let got = send(&world, request, &body.to_string()).await;
        assert!(got.text.contains("lacks the permission deploy:/shop/web;"), "{request}: {}", got.text);
    }
    assert!(world.commands().is_empty());
}

#[tokio::test]
async fn each_route_limits_bytes_and_values() {
    let world = world("operator");
    let wide = format!("[{}0]", r#"{"a":0},"#.repeat(100_000));
    for request in WITHOUT_PATH.iter().chain(&NOT_OF_LAB).chain(&["POST dry-run"]).filter(|one| **one != "POST acme") {
        let got = send(&world, request, &wide).await;
        assert!(got.status == 413 && got.text.contains("JSON values"), "{request}: {}", got.text);
    }
    let long = send(&world, "PUT configs/lab/data", &" ".repeat(2 << 20)).await;
    assert!(long.status == 413 && long.text.contains("limit of 1 MiB"), "{}", long.text);
}
