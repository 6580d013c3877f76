//! Computes which resources of an agent are free.

use proto_types::{Resources, resources::Value};

/// Subtracts `used` from `total`. Tasks can use more than `total` has, if the agent has shrunk or if a task's
/// reservation was lost together with the registry. This function subtracts such an excess from the unreserved
/// resources first, and then from idle reservations.
pub(crate) fn unused(total: &Resources, used: &Resources) -> Resources {
    let left = total.minus(used);
    if total.contains(used) {
        return left;
    }
    let excess = used.minus(total).as_registered();
    let mut missing = excess.minus(&left).quantities();
    let left = left.minus(&excess);
    if missing.is_empty() {
        return left;
    }
    let mut rest = Resources::default();
    for resource in left.iter() {
        let mut resource = resource.clone();
        if let Value::Scalar(amount) = &mut resource.value {
            let taken = missing.get(&resource.kind.name).min(*amount);
            missing.set(&resource.kind.name, missing.get(&resource.kind.name).saturating_sub(taken));
            *amount = amount.saturating_sub(taken);
        }
        rest.add_resource(resource);
    }
    rest
}
