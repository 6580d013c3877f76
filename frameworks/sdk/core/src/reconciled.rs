//! Tells the scheduler when the reconciliation at the start of a session is complete.

use crate::Session;
use proto_types::{SchedulerEvent, TaskId, time::Monotonic};
use std::{collections::BTreeSet, time::Duration};

/// How often the session asks a newly elected master whether that master is still waiting for agents to reconnect.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The reconciliation answers that a new session is still waiting for.
#[derive(Debug, Default)]
pub(crate) struct Awaited {
    tasks: BTreeSet<TaskId>,
    list: TaskList,
}

/// The progress of the query for all tasks.
#[derive(Debug, Default)]
enum TaskList {
    #[default]
    Complete,
    Asked,
    /// The list may lack tasks, because the master was still waiting for agents to reconnect.
    ///
    /// The session repeats a query until the master stops waiting, and then asks for the whole list again. To keep the
    /// repeated query cheap, it only asks for the tasks after the last task in the list. `poll` holds the time of the
    /// next query, and the id of that last task.
    Incomplete {
        poll: Option<(Monotonic, Option<TaskId>)>,
    },
}

impl Session {
    pub(crate) fn await_reconciliation(&mut self) {
        if self.config.reports_reconciled {
            self.awaited.get_or_insert_default();
        }
    }

    pub(crate) fn reconcile_all_tasks(&mut self, is_requested: bool) {
        self.queries.ask_all(None, is_requested);
        if let Some(awaited) = &mut self.awaited {
            awaited.list = TaskList::Asked;
        }
    }

    pub(crate) fn await_answer(&mut self, task: &TaskId) {
        if let Some(awaited) = &mut self.awaited {
            awaited.tasks.insert(task.clone());
        }
    }

    pub(crate) fn note_answer(&mut self, task: &TaskId) {
        if let Some(awaited) = &mut self.awaited {
            awaited.tasks.remove(task);
        }
    }

    /// Records that the master has sent one page of its list of all tasks.
    ///
    /// `last` is the id of the last task in the pages so far. `more` says that further pages follow. `incomplete` says
    /// that the master is still waiting for agents to reconnect.
    pub(crate) fn record_page(&mut self, last: Option<TaskId>, more: bool, incomplete: bool) {
        let Some(awaited) = &mut self.awaited else { return };
        match awaited.list {
            TaskList::Complete => {}
            _ if incomplete => {
                let poll = (!more).then_some((self.now + POLL_INTERVAL, last));
                awaited.list = TaskList::Incomplete { poll };
            }
            TaskList::Incomplete { .. } => self.reconcile_all_tasks(false),
            TaskList::Asked if more => {}
            TaskList::Asked => awaited.list = TaskList::Complete,
        }
    }

    pub(crate) fn poll_due(&self) -> Option<Monotonic> {
        match &self.awaited.as_ref()?.list {
            TaskList::Incomplete { poll: Some((due, _)) } => Some(*due),
            _ => None,
        }
    }

    pub(crate) fn poll_if_due(&mut self) {
        if let Some(Awaited { list: TaskList::Incomplete { poll }, .. }) = &mut self.awaited
            && let Some((_, last)) = poll.take_if(|(due, _)| *due <= self.now)
        {
            self.queries.ask_all(last, false);
        }
    }

    /// Delivers [`SchedulerEvent::Reconciled`] once the master has answered all reconciliation queries.
    ///
    /// The session calls this after the scheduler's handlers have run. A handler may make queries of its own, and the
    /// event must wait for their answers too.
    pub(crate) fn report_if_reconciled(&mut self) {
        let is_done = |awaited: &mut Awaited| awaited.tasks.is_empty() && matches!(awaited.list, TaskList::Complete);
        if self.awaited.take_if(is_done).is_some() {
            self.deliver(SchedulerEvent::Reconciled);
        }
    }
}
