//! Computes which resources of an agent are free.

use proto_types::{Resources, resources::Value};

/// Returns the part of an agent's resources `total` that is left after subtracting `used`.
///
/// `used` may contain resources that `total` lacks. That happens if the agent has restarted with fewer resources. It
/// also happens if a task uses a reservation that was lost with the registry. This function takes such an excess from
/// the unreserved resources first. If those are not enough, it takes the rest from unused reservations.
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
