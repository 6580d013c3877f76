//! Names the frameworks that hold the resources which another framework waits for.

use super::{Audience, line};
use crate::{Master, frameworks::Framework};
use proto_types::{FrameworkId, ResourceName, Scalar, scheduling::ReasonLine, wording::span};
use std::{cmp::Reverse, time::Duration};

const HOLDERS_MAX: usize = 3;

impl Master {
    /// Describes the frameworks that hold the most resources, apart from the framework `waiting`. Returns `None` if no
    /// other framework holds any resources.
    pub(super) fn holders(&self, waiting: &FrameworkId, audience: &Audience) -> Option<String> {
        let has = |framework: &Framework| !framework.used.is_empty() || !framework.offered.is_empty();
        let mut holders: Vec<_> = self.frameworks.iter().filter(|(id, other)| *id != waiting && has(other)).collect();
        holders.sort_by_key(|(_, framework)| Reverse(size(framework)));
        let others = holders.len().saturating_sub(HOLDERS_MAX);
        let mut texts: Vec<String> = holders
            .into_iter()
            .take(HOLDERS_MAX)
            .map(|(id, framework)| self.holding(id, framework, audience))
            .collect();
        if others > 0 {
            let rest = if others == 1 { "framework holds" } else { "frameworks hold" };
            texts.push(format!("{others} more {rest} less"));
        }
        (!texts.is_empty()).then(|| texts.join("; "))
    }

    fn holding(&self, id: &FrameworkId, framework: &Framework, audience: &Audience) -> String {
        let mut parts = Vec::new();
        if !framework.used.is_empty() {
            parts.push(format!("uses {}", framework.used));
        }
        if !framework.offered.is_empty() {
            let timeout = span(self.config.offer_timeout);
            parts.push(format!("holds {} in unanswered offers, which expire within {timeout}", framework.offered));
        }
        format!("{} {}", self.label_for(audience, id), parts.join(" and "))
    }

    pub(super) fn explain_expiry(&self, framework: &Framework) -> Option<ReasonLine> {
        let unanswered = framework.expiry.unanswered();
        if unanswered == 0 {
            return None;
        }
        let left = framework.expiry.until().map_or(Duration::ZERO, |until| until.since(self.now.monotonic));
        let times = if unanswered == 1 { "once".to_owned() } else { format!("{unanswered} times in a row") };
        let message = format!(
            "its scheduler let offers expire {times} without an answer, so it gets one offer at a time until it \
             accepts or declines one; the next offer comes in {}",
            span(left)
        );
        Some(line("unanswered", message, 0))
    }
}

/// Returns the sort key for a framework that holds resources: first its CPUs, and then its memory.
fn size(framework: &Framework) -> (Scalar, Scalar) {
    let amount = |name| framework.used.get(&name) + framework.offered.get(&name);
    (amount(ResourceName::Cpus), amount(ResourceName::Mem))
}
