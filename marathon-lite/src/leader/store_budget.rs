//! Refuses new definitions before the store is full. The owner of an object is its top-level group.

use access::Identity;
use framework_durable::{StoreBudget, StoreFull, StoreUsage};
use marathon_lite_core::scheduler::{Edit, deploys};
use proto_types::problem::Problem;
use serde_json::Value;

/// The keys that continue with the path of an app, pod or group.
const KINDS: [&str; 5] = ["apps", "pods", "groups", "app-versions", "pod-versions"];

pub(crate) fn of(bytes: u64) -> StoreBudget {
    StoreBudget { bytes, owner_of: |key| KINDS.iter().find_map(|kind| key.strip_prefix(kind)).map_or("", top_level) }
}

/// The fields of requests that only scale, or that return to a stored version.
const ADDS_NOTHING: [&str; 3] = ["instances", "scaleBy", "version"];

/// Removing, restarting, rolling back and scaling apps always work. Paths that the caller may not change are not checked.
pub(crate) fn admit(usage: &StoreUsage, caller: &Identity, edit: &Edit) -> Result<(), StoreFull> {
    let adds = |body: &&Value| {
        body.as_object().is_none_or(|body| body.keys().any(|key| !ADDS_NOTHING.contains(&key.as_str())))
    };
    let Some(body) = edit.body().filter(adds) else { return Ok(()) };
    // A definition is stored as the current one, and as a version.
    let bytes = 2 * body.to_string().len() as u64;
    let named = edit.named();
    let mut own = named.specs.iter().chain(&named.groups).filter(|id| deploys(caller, id).is_ok());
    own.try_for_each(|id| usage.admit(top_level(id.as_str()), bytes))
}

pub(crate) fn problem(usage: &StoreUsage) -> Option<Problem> {
    usage.problem("apps", |_| "proffer app list".to_owned())
}

fn top_level(path: &str) -> &str {
    let end = path.get(1..).and_then(|rest| rest.find(['/', '@']));
    end.map_or(path, |end| &path[..=end])
}

#[cfg(test)]
mod tests {
    use super::*;
    use marathon_lite_core::app::PathId;
    use serde_json::json;

    #[test]
    fn a_full_group_can_still_scale_and_remove_and_others_can_deploy() {
        let mut usage = StoreUsage::new(10_000);
        for key in ["apps/shop/web", "app-versions/shop/web@1", "pod-versions/shop@2"] {
            usage.change((of(0).owner_of)(key), 0, 2500, Default::default());
        }
        let update =
            |id: &str, body| Edit::UpdateApp { id: PathId::parse(id).unwrap(), body, partial: true, create: true };
        let edits = [
            update("/shop/new", json!({"cmd": "true"})),
            update("/lab/new", json!({"cmd": "true"})),
            update("/shop/web", json!({"instances": 0})),
            Edit::DeleteApp(PathId::parse("/shop/web").unwrap()),
        ];
        assert_eq!(edits.map(|edit| admit(&usage, &Identity::unchecked(), &edit).is_ok()), [false, true, true, true]);
    }
}
