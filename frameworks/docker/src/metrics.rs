//! The front's metrics, which are read from the view.

use crate::term::Term;
use framework_durable::{
    Leadership,
    metrics::{TermMetrics, gauge},
};
use prometheus_client::{encoding::DescriptorEncoder, metrics::MetricType, registry::Registry};
use std::{collections::BTreeMap, fmt, sync::Arc};

pub(crate) fn registry(leadership: &Arc<Leadership<Term>>) -> Arc<Registry> {
    let mut registry = Registry::default();
    registry.sub_registry_with_prefix("proffer_docker").register_collector(TermMetrics::new(leadership, of_term));
    Arc::new(registry)
}

fn of_term(encoder: &mut DescriptorEncoder<'_>, term: &Term) -> fmt::Result {
    let view = term.view();
    let ready = view.engines().count();
    gauge(encoder, "engines_ready", "Agents whose Docker engine serves requests", ready)?;
    gauge(
        encoder,
        "engines_unavailable",
        "Agents that are away, or whose engine cannot be used",
        view.nodes.len() - ready,
    )?;
    gauge(encoder, "requests_waiting", "Requests that wait for room for a container", view.waiting)?;
    framework_durable::metrics::store_gauges(encoder, &term.store_usage())?;
    gauge(encoder, "networks", "Networks of all users", view.networks.len())?;
    gauge(encoder, "volumes", "Named volumes of all users", view.volumes.len())?;
    let mut states = BTreeMap::from([("running", 0_i64)]);
    for container in view.containers.values() {
        *states.entry(container.state.name()).or_default() += 1;
    }
    let mut metric = encoder.encode_descriptor("containers", "Containers by state", None, MetricType::Gauge)?;
    states.into_iter().try_for_each(|(state, count)| metric.encode_family(&[("state", state)])?.encode_gauge(&count))
}
