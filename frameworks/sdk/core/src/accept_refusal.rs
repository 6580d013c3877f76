//! Finds the part of an Accept that the master refused, so that the rest can be sent again.

use proto_types::{TaskId, scheduling::Accept};

/// The part of an Accept that a refusal points to, with a path such as
/// `accepts[3].operations[0].launch.tasks[2].command`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct RefusedPart {
    acceptance: usize,
    /// The refused part of the acceptance. `None` means the whole acceptance. `Some((0, None))` means all of launch 0.
    /// `Some((0, Some(2)))` means task 2 of launch 0.
    launch: Option<(usize, Option<usize>)>,
}

impl RefusedPart {
    /// Parses the field path that a refusal names.
    pub(crate) fn read(field: &str) -> Option<Self> {
        let mut parts = field.split('.');
        let acceptance = index(parts.next()?, "accepts")?;
        let launch = parts.next().and_then(|part| index(part, "operations"));
        let task = parts.nth(1).and_then(|part| index(part, "tasks"));
        Some(Self { acceptance, launch: launch.map(|launch| (launch, task)) })
    }

    /// Removes the refused part from the Accept, and returns the ids of the removed tasks. If the refused task is in a
    /// task group, the whole group is removed.
    pub(crate) fn take_out(self, accept: &mut Accept) -> Option<Vec<TaskId>> {
        let acceptance = accept.acceptances.get_mut(self.acceptance)?;
        let Some((launch_index, task)) = self.launch else {
            let launches = accept.acceptances.remove(self.acceptance).launches;
            return Some(launches.iter().flat_map(|launch| &launch.tasks).map(|task| task.id.clone()).collect());
        };
        let launch = acceptance.launches.get_mut(launch_index)?;
        match task.filter(|_| !launch.group && launch.tasks.len() > 1) {
            Some(task) if task < launch.tasks.len() => Some(vec![launch.tasks.remove(task).id.clone()]),
            Some(_) => None,
            None => {
                let tasks = acceptance.launches.remove(launch_index).tasks;
                Some(tasks.iter().map(|task| task.id.clone()).collect())
            }
        }
    }
}

fn index(part: &str, name: &str) -> Option<usize> {
    part.strip_prefix(name)?.strip_prefix('[')?.strip_suffix(']')?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_are_read() {
        let part = |acceptance, launch| Some(RefusedPart { acceptance, launch });
        assert_eq!(RefusedPart::read("accepts[3].operations[1].launch.tasks[2].command"), part(3, Some((1, Some(2)))));
        assert_eq!(RefusedPart::read("accepts[3].operations[1].launch.executor.id"), part(3, Some((1, None))));
        assert_eq!(RefusedPart::read("accepts[0].offer_ids[1]"), part(0, None));
        assert_eq!(RefusedPart::read("session_id"), None);
    }
}
