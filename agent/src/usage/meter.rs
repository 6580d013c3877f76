//! Turns the kernel's counters into usage.

use proffer_proto::v1;
use std::time::{Duration, Instant};

/// An object's counters and amounts at one moment. A missing one is not known.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Sample {
    /// All CPU time so far.
    pub(super) cpu: Option<Duration>,
    pub(super) memory_bytes: Option<u64>,
    pub(super) threads: Option<u64>,
    /// All bytes received and sent so far.
    pub(super) network: Option<(u64, u64)>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Meter {
    last: Option<(Sample, Instant)>,
    /// None until there are two samples.
    usage: Option<v1::Usage>,
}

impl Meter {
    /// Notes a sample. Returns whether the usage is known for the first time.
    pub(super) fn note(&mut self, sample: Sample, at: Instant) -> bool {
        let Some((before, then)) = self.last.replace((sample, at)) else { return false };
        let elapsed = at.duration_since(then).as_micros().max(1);
        let usage = self.usage.unwrap_or_default();
        // A sum over processes shrinks when one of them ends. The previous rate is the best estimate then.
        let rate = |counters: Option<(u128, u128)>, previous: Option<u64>| {
            let (before, now) = counters?;
            now.checked_sub(before).map_or(previous, |grown| u64::try_from(grown * 1_000_000 / elapsed).ok())
        };
        let cpu = before.cpu.zip(sample.cpu).map(|(before, now)| (before.as_millis(), now.as_millis()));
        let network = before.network.zip(sample.network);
        let received = network.map(|(before, now)| (before.0.into(), now.0.into()));
        let sent = network.map(|(before, now)| (before.1.into(), now.1.into()));
        let usage = v1::Usage {
            cpus_milli: rate(cpu, usage.cpus_milli),
            memory_bytes: sample.memory_bytes,
            disk_bytes: None,
            threads: sample.threads,
            received_bytes_per_second: rate(received, usage.received_bytes_per_second),
            sent_bytes_per_second: rate(sent, usage.sent_bytes_per_second),
        };
        self.usage.replace(usage).is_none()
    }

    pub(super) fn has_usage(&self) -> bool {
        self.usage.is_some()
    }

    /// The usage, unless the last sample is older than `age_max`.
    pub(super) fn usage(&self, age_max: Duration) -> Option<v1::Usage> {
        self.usage.filter(|_| self.last.is_some_and(|(_, at)| at.elapsed() <= age_max))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_need_two_samples_and_survive_a_shrinking_counter() {
        let mut meter = Meter::default();
        let start = Instant::now();
        let mut note = |second, cpu_ms, received| {
            let sample =
                Sample { cpu: Some(Duration::from_millis(cpu_ms)), network: Some((received, 0)), ..Sample::default() };
            let is_first = meter.note(sample, start + Duration::from_secs(second));
            (is_first, meter.usage(Duration::MAX).map(|usage| (usage.cpus_milli, usage.received_bytes_per_second)))
        };
        assert_eq!(note(0, 90_000, 500), (false, None));
        assert_eq!(note(2, 93_000, 700), (true, Some((Some(1500), Some(100)))));
        assert_eq!(note(4, 1000, 700), (false, Some((Some(1500), Some(0)))));
        assert_eq!(note(14, 1100, 700), (false, Some((Some(10), Some(0)))));
    }
}
