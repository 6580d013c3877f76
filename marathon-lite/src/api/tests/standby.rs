//! Instances that do not lead.

use super::*;
use coordination::{Leader, LeaderState};
use marathon_lite_core::scheduler::Force;
use proto_types::Epoch;
use tokio::{net::TcpListener, sync::watch};

fn sighting(leader: &str) -> LeaderState {
    LeaderState { leader: Some(Leader { address: leader.to_owned(), epoch: Epoch(1) }), error: None }
}

/// A standby that believes that somebody leads there, until it is told otherwise.
fn logged(leader: &str) -> (World, watch::Sender<LeaderState>) {
    let mut world = World::new();
    let (sender, sightings) = watch::channel(sighting(leader));
    world.api.leadership = Arc::new(Leadership::new("h1:8080".into(), Some(sightings)));
    (world, sender)
}

/// One that is told nothing more; the last sighting stays readable.
fn standby(leader: &str) -> World {
    logged(leader).0
}

/// Serves a world on a free port.
async fn serve(world: &World) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let router = router(world.api.clone()).layer(axum::Extension(Caller::unchecked()));
    tokio::spawn(async move { axum::serve(listener, router).await });
    address
}

#[tokio::test]
async fn requests_are_passed_on_to_the_leader() {
    let leader = World::answering(deployed(Some(app("/new", &[]))));
    let standby = standby(&serve(&leader).await);
    let got = standby.post("/v2/apps?force=true", r#"{"id": "/new"}"#).await;
    assert_eq!((got.status.as_u16(), got.header("location")), (201, "/new"));
    assert_eq!((got.header("x-marathon-leader"), got.header("via")), ("http://h0:8080", "1.1 h1:8080"));
    let edit = marathon_lite_core::scheduler::Edit::CreateApp(json!({"id": "/new"}));
    assert_eq!(leader.commands(), [Command::Edit { edit, force: Force::Always, dry_run: false }]);
    let missing = standby.get("/v2/apps/none").await;
    assert_eq!(
        (missing.status.as_u16(), missing.json()),
        (404, json!({"message": "App '/none' does not exist", "details": []}))
    );
    let text = standby.send(Method::GET, "/v2/tasks", &[("accept", "text/plain")], "").await;
    assert!(text.text.starts_with("job\t"));
    assert_eq!(standby.get("/ping").await.header("via"), "", "it answers that itself");
}

#[tokio::test]
async fn streams_are_sent_to_the_leader() {
    let got =
        standby("h0:8080").send(Method::GET, "/v2/events?event_type=x", &[("accept", "text/event-stream")], "").await;
    assert_eq!((got.status.as_u16(), got.header("location")), (302, "http://h0:8080/v2/events?event_type=x"));
}

#[tokio::test]
async fn the_client_of_a_proxy_is_not_sent_to_the_leader() {
    let leader = World::answering(deployed(None));
    let standby = standby(&serve(&leader).await);
    // Without `Accept`, the leader's answer ends.
    let got = standby.send(Method::GET, "/v2/events", &[("x-forwarded-prefix", "/services")], "").await;
    assert_eq!((got.status.as_u16(), got.header("via")), (405, "1.1 h1:8080"));
}

#[tokio::test]
async fn loops_and_dead_leaders_are_noticed() {
    let standby = standby("127.0.0.1:1");
    let looped = standby.send(Method::GET, "/v2/apps", &[("via", "1.1 h9:80, 1.1 h1:8080")], "").await;
    assert_eq!((looped.status.as_u16(), looped.json()), (502, json!({"message": "Detected proxying loop."})));
    let dead = standby.get("/v2/apps").await;
    assert_eq!(dead.status, 502);
    assert!(dead.json()["message"].as_str().unwrap().starts_with("Error while proxying request to 127.0.0.1:1"));
}

#[tokio::test]
async fn nobody_waits_for_a_leader_that_was_replaced() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (standby, sightings) = logged(&silent.local_addr().unwrap().to_string());
    let replaces = async {
        let asked = silent.accept().await.unwrap();
        sightings.send_replace(sighting("h2:8080"));
        asked
    };
    let (got, _asked) = tokio::join!(standby.get("/v2/apps"), replaces);
    assert_eq!(got.status, 503);
    assert!(got.json()["message"].as_str().unwrap().contains("stopped leading"));
}
