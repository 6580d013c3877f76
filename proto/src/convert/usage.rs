//! Amounts of usage: from resources, in sums, and as metrics.

use crate::v1::Usage;
use proto_types::{ResourceName, Scalar};

/// One metric of an object's usage.
#[derive(Debug, Clone, Copy)]
pub struct UsageMetric {
    /// The end of its name.
    pub name: &'static str,
    /// The beginning of its description.
    pub help: &'static str,
    /// Its value in base units, from the requested and the used amounts.
    pub value: fn(&Usage, &Usage) -> Option<f64>,
}

impl Usage {
    /// The metrics that are published for each object.
    pub const METRICS: [UsageMetric; 9] = [
        metric("cpu_requested_cores", "Requested processors", |requested, _| cores(requested)),
        metric("cpu_used_cores", "Busy processors", |_, used| cores(used)),
        metric("memory_requested_bytes", "Requested memory", |requested, _| float(requested.memory_bytes)),
        metric("memory_used_bytes", "Used memory", |_, used| float(used.memory_bytes)),
        metric("disk_requested_bytes", "Requested disk", |requested, _| float(requested.disk_bytes)),
        metric("disk_used_bytes", "Used disk", |_, used| float(used.disk_bytes)),
        metric("threads", "Threads", |_, used| float(used.threads)),
        metric("network_receive_rate_bytes", "Bytes received per second", |_, used| {
            float(used.received_bytes_per_second)
        }),
        metric("network_transmit_rate_bytes", "Bytes sent per second", |_, used| float(used.sent_bytes_per_second)),
    ];

    /// The cpus, memory and disk of a request. `amount` says how much of a resource it contains.
    #[must_use]
    pub fn requested(amount: impl Fn(&ResourceName) -> Scalar) -> Self {
        let bytes = |name| u64::try_from((u128::from(amount(name).milli()) << 20) / 1000).unwrap_or(u64::MAX);
        Self {
            cpus_milli: Some(amount(&ResourceName::Cpus).milli()),
            memory_bytes: Some(bytes(&ResourceName::Mem)),
            disk_bytes: Some(bytes(&ResourceName::Disk)),
            ..Self::default()
        }
    }

    /// Adds other amounts. An amount stays unknown only if both are.
    pub fn add(&mut self, other: &Self) {
        let add = |own: &mut Option<u64>, other: Option<u64>| {
            *own = other.map(|other| other.saturating_add(own.unwrap_or(0))).or(*own);
        };
        add(&mut self.cpus_milli, other.cpus_milli);
        add(&mut self.memory_bytes, other.memory_bytes);
        add(&mut self.disk_bytes, other.disk_bytes);
        add(&mut self.threads, other.threads);
        add(&mut self.received_bytes_per_second, other.received_bytes_per_second);
        add(&mut self.sent_bytes_per_second, other.sent_bytes_per_second);
    }
}

const fn metric(name: &'static str, help: &'static str, value: fn(&Usage, &Usage) -> Option<f64>) -> UsageMetric {
    UsageMetric { name, help, value }
}

fn cores(usage: &Usage) -> Option<f64> {
    float(usage.cpus_milli).map(|milli| milli / 1000.0)
}

fn float(amount: Option<u64>) -> Option<f64> {
    amount.map(|amount| amount as f64)
}
