//! Secret files and staged sandboxes are removed as soon as their tasks have ended, long before the sandboxes.

use super::{directories, remove};
use crate::read_model::Model;
use agent_executor::layout::Layout;
use proto_types::TaskKey;

pub(super) fn collect(layout: &Layout, model: &Model) {
    for (directory, framework) in [layout.secrets(), layout.staged_sandboxes()].iter().flat_map(|all| directories(all))
    {
        for (path, task) in directories(&directory) {
            if let (Ok(framework), Ok(task)) = (framework.parse(), task.parse())
                && !model.may_be_active(&TaskKey { framework, task })
            {
                remove(&path);
            }
        }
    }
}
