//! Which processes of a container get SIGTERM first, and how long they have.

use super::Bench;
use agent_executor::docker::SANDBOX;
use executor_core::StopOrder;
use harness::require;
use std::{fs, sync::Arc, time::Duration};

/// Runs the server under a name that is not a shell's. Busybox only accepts names that begin with its own.
const DIRECTLY: &str = r#"exec ./busybox-server sh -c "$SERVER""#;
const BELOW_TWO_SHELLS: &str = r#"sh -c './busybox-server sh -c "$SERVER"; echo next'; echo next"#;

/// Returns the container's id.
async fn start_server(bench: &Bench, line: &str) -> String {
    let mut spec = bench.spec(&format!("cd {SANDBOX}; busybox ln -s /bin/busybox busybox-server; {line}"));
    spec.environment = vec![("SERVER".to_owned(), include_str!("../server.sh").to_owned())];
    let started = bench.start(&spec).await.unwrap();
    bench.says("ready\n").await;
    started.id
}

async fn assert_worker_stops_last(line: &str) {
    let bench = Bench::new().await;
    let id = start_server(&bench, line).await;
    bench.engine.stop(&id, StopOrder::MainFirst).await.unwrap();
    bench.says("asked\n").await;
    fs::write(bench.sandbox.path().join("go"), "").unwrap();
    bench.says("worker stopped\n").await;
    assert_eq!(bench.file("stdout"), "ready\nasked\njob done\nworker stopped\n");
    bench.wait(&id).await;
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn the_main_program_stops_before_its_workers() {
    require!(Root, Docker);
    assert_worker_stops_last(DIRECTLY).await;
}

#[harness::test(multi_thread)]
async fn a_program_below_shells_stops_before_its_workers() {
    require!(Docker);
    assert_worker_stops_last(BELOW_TWO_SHELLS).await;
}

#[harness::test(multi_thread)]
async fn the_processes_of_a_job_stop_together() {
    require!(Root, Docker);
    let bench = Bench::new().await;
    let id = start_server(&bench, DIRECTLY).await;
    bench.engine.stop(&id, StopOrder::Together).await.unwrap();
    // The server still runs, because it gets no file `go`.
    bench.says("asked\n").await;
    bench.says("worker stopped\n").await;
    bench.end().await;
}

#[harness::test(multi_thread)]
async fn the_engine_knows_the_grace_period_for_its_own_shutdown() {
    require!(Docker);
    let bench = Bench::new().await;
    for (grace, seconds) in [(Duration::from_millis(60_001), 61), (Duration::ZERO, 10)] {
        let mut spec = bench.spec("true");
        Arc::make_mut(&mut spec.task).kill_policy.grace = Some(grace);
        let id = bench.start(&spec).await.unwrap().id;
        let container = bench.engine.docker().unwrap().inspect_container(&id, None).await.unwrap();
        assert_eq!(container.config.unwrap().stop_timeout, Some(seconds));
    }
    bench.end().await;
}
