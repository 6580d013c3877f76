//! Caches the verdicts of a framework's latest Accept calls, so that a retried call gets the same answer as
//! the first try.

use proto_types::{RequestId, verdict::TaskVerdict, weight::Weigh};
use std::collections::{BTreeMap, VecDeque};

/// The maximum size of one framework's cache, in bytes. Retries come within seconds, so a larger cache
/// would only cost memory.
const WEIGHT_MAX: usize = 8 * 1024 * 1024;

/// The maximum number of answers in one framework's cache.
const COUNT_MAX: usize = 1024;

/// The answers to the latest Accept calls. The cache always keeps the newest answer, however large it is.
#[derive(Debug, Default)]
pub(crate) struct VerdictCache {
    by_request: BTreeMap<RequestId, Vec<TaskVerdict>>,
    /// The requests with the sizes of their answers, the oldest first.
    order: VecDeque<(RequestId, usize)>,
    weight: usize,
}

impl VerdictCache {
    pub(crate) fn get(&self, request: &RequestId) -> Option<&[TaskVerdict]> {
        self.by_request.get(request).map(Vec::as_slice)
    }

    pub(crate) fn keep(&mut self, request: RequestId, verdicts: Vec<TaskVerdict>) {
        let added = verdicts.iter().map(weight).sum();
        self.weight += added;
        while (self.weight > WEIGHT_MAX || self.order.len() >= COUNT_MAX)
            && let Some((oldest, weight)) = self.order.pop_front()
        {
            self.by_request.remove(&oldest);
            self.weight -= weight;
        }
        self.order.push_back((request.clone(), added));
        self.by_request.insert(request, verdicts);
    }
}

fn weight(verdict: &TaskVerdict) -> usize {
    let rejection = verdict.result.as_ref().err().map_or(0, |rejection| {
        rejection.field.len() + rejection.message.len() + rejection.free.as_ref().map_or(0, Weigh::weight)
    });
    size_of::<TaskVerdict>() + verdict.task.as_str().len() + rejection
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::offers::accept::reject;
    use proto_types::RejectionKind;

    /// Caches `count` answers whose messages have `bytes` bytes, and returns the numbers of the answers
    /// that stay cached.
    fn kept(count: usize, bytes: usize) -> Vec<usize> {
        let request = |number: usize| RequestId::new(number.to_string()).unwrap();
        let mut verdict_cache = VerdictCache::default();
        for number in 0..count {
            let result = Err(reject(RejectionKind::Invalid, String::new(), "x".repeat(bytes)));
            verdict_cache.keep(request(number), vec![TaskVerdict { task: "t".parse().unwrap(), result }]);
        }
        (0..count).filter(|number| verdict_cache.get(&request(*number)).is_some()).collect()
    }

    #[test]
    fn large_answers_are_forgotten_sooner() {
        assert_eq!(kept(COUNT_MAX + 5, 10).len(), COUNT_MAX);
        assert_eq!(kept(5, WEIGHT_MAX / 3), [3, 4]);
        assert_eq!(kept(2, WEIGHT_MAX), [1]);
    }
}
