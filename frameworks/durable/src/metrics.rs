//! Metrics that are read from the current term whenever somebody asks.

use crate::{Leadership, StoreUsage};
use prometheus_client::{collector::Collector, encoding::DescriptorEncoder, metrics::MetricType};
use std::{fmt, sync::Arc};

type Encode<T> = fn(&mut DescriptorEncoder<'_>, &T) -> fmt::Result;

/// Says whether this instance leads, and adds the leader's metrics.
pub struct TermMetrics<T> {
    leadership: Arc<Leadership<T>>,
    encode: Encode<T>,
}

impl<T> TermMetrics<T> {
    pub fn new(leadership: &Arc<Leadership<T>>, encode: Encode<T>) -> Box<Self> {
        Box::new(Self { leadership: Arc::clone(leadership), encode })
    }
}

impl<T> fmt::Debug for TermMetrics<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TermMetrics")
    }
}

impl<T: Send + Sync + 'static> Collector for TermMetrics<T> {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let term = self.leadership.term();
        gauge(&mut encoder, "leads", "Whether this instance is the leader", usize::from(term.is_some()))?;
        term.map_or(Ok(()), |term| (self.encode)(&mut encoder, &term))
    }
}

pub fn gauge(encoder: &mut DescriptorEncoder<'_>, name: &str, help: &str, value: usize) -> fmt::Result {
    let value = i64::try_from(value).unwrap_or(i64::MAX);
    encoder.encode_descriptor(name, help, None, MetricType::Gauge)?.encode_gauge(&value)
}

pub fn store_gauges(encoder: &mut DescriptorEncoder<'_>, usage: &StoreUsage) -> fmt::Result {
    let [used, budget] = [usage.total(), usage.budget()].map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    gauge(encoder, "store_used_bytes", "Bytes that count against the budget of the stored state", used)?;
    gauge(encoder, "store_budget_bytes", "Budget of the stored state", budget)
}
