//! The front's metrics, which are read from the view.

use crate::term::Term;
use framework_durable::Leadership;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, gauge::ConstGauge},
    registry::Registry,
};
use std::{collections::BTreeMap, fmt, sync::Arc};

pub(crate) fn registry(leadership: Arc<Leadership<Term>>) -> Arc<Registry> {
    let mut registry = Registry::default();
    registry.sub_registry_with_prefix("proffer_docker").register_collector(Box::new(OfTerm(leadership)));
    Arc::new(registry)
}

struct OfTerm(Arc<Leadership<Term>>);

impl fmt::Debug for OfTerm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("OfTerm")
    }
}

impl Collector for OfTerm {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let term = self.0.term();
        let mut gauge = |name: &str, help: &str, value: usize| {
            let gauge = ConstGauge::new(i64::try_from(value).unwrap_or(i64::MAX));
            gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)
        };
        gauge("leads", "Whether this instance is the leader", usize::from(term.is_some()))?;
        let Some(view) = term.map(|term| term.view()) else { return Ok(()) };
        let ready = view.engines().count();
        gauge("engines_ready", "Agents whose Docker engine serves requests", ready)?;
        gauge("engines_unavailable", "Agents that are away, or whose engine cannot be used", view.nodes.len() - ready)?;
        gauge("requests_waiting", "Requests that wait for room for a container", view.waiting)?;
        gauge("networks", "Networks of all users", view.networks.len())?;
        gauge("volumes", "Named volumes of all users", view.volumes.len())?;
        let mut states = BTreeMap::from([("running", 0_i64)]);
        for container in view.containers.values() {
            *states.entry(container.state.name()).or_default() += 1;
        }
        let mut metric = encoder.encode_descriptor("containers", "Containers by state", None, MetricType::Gauge)?;
        states
            .into_iter()
            .try_for_each(|(state, count)| metric.encode_family(&[("state", state)])?.encode_gauge(&count))
    }
}
