//! Which events go first when the file is full: those of the object that has the most.
//!
//! A task's events count for its app or job, or else for its framework. Each kind of event counts separately, so an
//! app's crash loop does not push out the app's deployments either.

use crate::sql::record::Shares;

/// The expression that names an event's share. The index is only used if a statement repeats it exactly.
macro_rules! share {
    () => {
        "kind || ' ' || CASE
            WHEN subjects->>'$[1][0]' IN ('app', 'job') THEN subjects->>'$[1][1]'
            WHEN subjects->>'$[0][0]' = 'task' THEN subjects->>'$[#-1][1]'
            ELSE coalesce(subjects->>'$[0][1]', '') END"
    };
}

/// An object may have a hundredth of all events, and at least 10. A task's output goes with the task's event.
pub(super) const SHARES: Shares = Shares {
    index: concat!(
        "CREATE INDEX IF NOT EXISTS events_by_share ON events (",
        share!(),
        ", time_ms) WHERE kind <> 'task_output'"
    ),
    eviction_order: concat!(
        "WITH shares AS MATERIALIZED (SELECT ",
        share!(),
        " AS name, count(*) AS size FROM events INDEXED BY events_by_share WHERE kind <> 'task_output' GROUP BY 1),
        largest AS MATERIALIZED (
            SELECT name, size - max(10, (SELECT sum(size) FROM shares) / 100) AS surplus
            FROM shares ORDER BY size DESC LIMIT 1),
        chosen AS MATERIALIZED (
            SELECT id FROM events INDEXED BY events_by_share
            WHERE kind <> 'task_output' AND +position <= $1 AND ",
        share!(),
        " = (SELECT name FROM largest)
            ORDER BY time_ms LIMIT max(0, min($2, coalesce((SELECT surplus FROM largest), 0))))
        SELECT position FROM events
        WHERE +position <= $1 AND id IN (SELECT id FROM chosen UNION ALL SELECT id || '/output' FROM chosen)"
    ),
};
