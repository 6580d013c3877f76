//! The usage of a container. The engine removes its cgroup when it ends, so CPU time and peak memory are sampled before.

use super::{Engine, Error};
use bollard::{models::ContainerStatsResponse, query_parameters::StatsOptionsBuilder};
use futures::StreamExt;
use proffer_os::memory::without_cache;
use proto_types::metering::Usage;
use std::{convert::Infallible, time::Duration};
use tokio::time::sleep;

/// Pause before the engine is asked again after its samples have stopped, such as for a restart.
const PAUSE: Duration = Duration::from_secs(5);

const NANOSECONDS_PER_MILLISECOND: u64 = 1_000_000;

impl Engine {
    /// One sample of a container's counters. None if the engine has none. It waits as long as the engine takes.
    pub async fn counters(&self, id: &str) -> Result<Option<Box<ContainerStatsResponse>>, Error> {
        let options = StatsOptionsBuilder::default().stream(false).one_shot(true).build();
        let sample = Box::pin(self.ready().await?.stats(id, Some(options))).next().await.transpose();
        sample.map(|sample| sample.map(Box::new)).map_err(|error| Error::of("measure the container", &error))
    }

    /// Runs `until`, and returns its result with the container's usage up to the last sample. Docker takes one each second.
    pub async fn measure<T>(&self, id: &str, until: impl Future<Output = T>) -> (T, Option<Usage>) {
        let mut usage = None;
        let result = tokio::select! {
            result = until => result,
            // On the heap, because a sample is large.
            never = Box::pin(self.sample(id, &mut usage)) => match never {},
        };
        (result, usage)
    }

    async fn sample(&self, id: &str, usage: &mut Option<Usage>) -> Infallible {
        loop {
            if let Ok(docker) = self.ready().await {
                let mut samples = Box::pin(docker.stats(id, Some(StatsOptionsBuilder::default().stream(true).build())));
                while let Some(Ok(sample)) = samples.next().await {
                    *usage = updated(*usage, &sample).or(*usage);
                }
            }
            sleep(PAUSE).await;
        }
    }
}

/// The usage after one more sample. None for the empty samples of a container that has ended.
fn updated(before: Option<Usage>, sample: &ContainerStatsResponse) -> Option<Usage> {
    let cpu = sample.cpu_stats.as_ref()?.cpu_usage.as_ref()?;
    let memory = sample.memory_stats.as_ref()?;
    let total = cpu.total_usage.filter(|total| *total > 0)?;
    let in_kernel = cpu.usage_in_kernelmode.unwrap_or(0).min(total);
    // The kernel's own peak includes the file cache.
    let used = memory.usage.map(|bytes| without_cache(bytes, |name| memory.stats.as_ref()?.get(name).copied()));
    let peak = used.max(before.map(|before| before.memory_peak_bytes));
    Some(Usage {
        cpu_user_ms: (total - in_kernel) / NANOSECONDS_PER_MILLISECOND,
        cpu_system_ms: in_kernel / NANOSECONDS_PER_MILLISECOND,
        memory_peak_bytes: peak.unwrap_or(0),
    })
}
