//! The usage of containers, from the Docker engine. A slow engine only delays the values of containers.

use super::{Usages, meter::Sample, rounds::Rounds};
use agent_executor::docker::Engine;
use futures::StreamExt;
use proffer_os::memory::without_cache;
use proto_types::TaskKey;
use std::time::{Duration, Instant};
use tokio::time::timeout;
use tracing::debug;

/// Requests at a time. Docker answers all waiting requests once per second.
const REQUESTS_MAX: usize = 64;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Measures the containers for ever. The engine is only asked while there are any.
pub(super) async fn keep_measuring(usages: Usages, engine: Engine, mut rounds: Rounds) {
    loop {
        let round = rounds.next().await;
        let tasks = usages.due_tasks(round).into_iter();
        let containers: Vec<_> = tasks.filter(|task| !task.container.is_empty()).collect();
        let has_tasks = !containers.is_empty();
        let measured = futures::stream::iter(containers)
            .for_each_concurrent(REQUESTS_MAX, |task| measure(&usages, &engine, task.key, task.container));
        measured.await;
        usages.end_round(round, has_tasks);
    }
}

async fn measure(usages: &Usages, engine: &Engine, key: TaskKey, container: String) {
    let stats = match timeout(REQUEST_TIMEOUT, engine.counters(&container)).await {
        Ok(Ok(Some(stats))) => stats,
        failure => return debug!(task = %key, ?failure, "the engine did not measure the container"),
    };
    // The samples of a container that has ended are empty.
    let cpu = stats.cpu_stats.and_then(|cpu| cpu.cpu_usage?.total_usage).filter(|nanos| *nanos > 0);
    let Some(cpu) = cpu.map(Duration::from_nanos) else { return };
    let memory = stats.memory_stats.unwrap_or_default();
    let interfaces = stats.networks.into_iter().flatten();
    let traffic = interfaces.filter_map(|(_, interface)| interface.rx_bytes.zip(interface.tx_bytes));
    let sample = Sample {
        cpu: Some(cpu),
        memory_bytes: memory.usage.map(|bytes| without_cache(bytes, |name| memory.stats.as_ref()?.get(name).copied())),
        threads: stats.pids_stats.and_then(|pids| pids.current),
        network: traffic.reduce(|sum, one| (sum.0 + one.0, sum.1 + one.1)),
    };
    usages.note_task(key, sample, Instant::now());
    usages.publish();
}
