//! The period that `sacct` shows, and `--truncate`.

use batch_api::listing::{Period, Row, State};

/// A period whose ends are whole seconds, because `sacct` prints no fractions.
#[derive(Debug, Clone, Copy)]
pub(super) struct Window {
    from_ms: u64,
    to_ms: u64,
    now_ms: u64,
}

impl Window {
    /// As in Slurm, a period of one moment lasts a second.
    pub(super) fn of(period: Period, now_ms: u64) -> Self {
        let (first_ms, last_ms) = period.first_and_last(now_ms);
        let from_ms = whole_seconds(first_ms);
        let to_ms = whole_seconds(last_ms.max(from_ms.saturating_add(1000)));
        Self { from_ms, to_ms, now_ms }
    }

    /// Whether a step ran at any time in the window.
    pub(super) fn contains(self, step: &Row) -> bool {
        step.start_ms.is_none_or(|start_ms| whole_seconds(start_ms) <= self.to_ms)
            && step.end_ms.is_none_or(|end_ms| end_ms >= self.from_ms)
    }

    /// Moves the start and the end of a job or a step into the window. Work that goes on ends with the window, or now.
    pub(super) fn truncate(self, row: &mut Row) {
        let real_end_ms = row.end_ms.unwrap_or(self.now_ms);
        let end_ms = real_end_ms.clamp(self.from_ms, self.to_ms);
        row.end_ms = Some(end_ms);
        let Some(real_start_ms) = row.start_ms.filter(|_| row.state != State::Pending) else { return };
        let start_ms = real_start_ms.clamp(self.from_ms, end_ms);
        row.start_ms = Some(start_ms);
        // Only the sum of the suspensions is recorded, so each window gets its share of it.
        if let Some(run) = &mut row.run {
            let share = u128::from(run.suspended_ms) * u128::from(end_ms - start_ms);
            let whole = u128::from(real_end_ms.saturating_sub(real_start_ms).max(1));
            run.suspended_ms = u64::try_from(share / whole).unwrap_or(run.suspended_ms);
        }
    }
}

const fn whole_seconds(time_ms: u64) -> u64 {
    time_ms / 1000 * 1000
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::{
        JobId, Outcome,
        listing::{Part, Reason, Run},
    };

    const NOW: u64 = 100;

    /// The period as `-S` and `-E` give it, in seconds.
    fn window(from: u64, to: u64) -> Window {
        Window::of(Period::Between(Some(from * 1000), Some(to * 1000 + 999)), NOW * 1000)
    }

    fn row(start: u64, end: Option<u64>) -> Row {
        Row {
            job: JobId(1),
            part: Part::Whole,
            name: String::new(),
            request: 0,
            state: end.map_or(State::Running, |_| State::Ended(Outcome::Completed)),
            reason: Reason::None,
            submitted_ms: 0,
            start_ms: Some(start * 1000),
            end_ms: end.map(|end| end * 1000),
            restarts: 0,
            run: Some(Box::default()),
            details: None,
        }
    }

    fn truncated(window: Window, mut row: Row) -> [u64; 2] {
        window.truncate(&mut row);
        [row.start_ms, row.end_ms].map(|time_ms| time_ms.unwrap() / 1000)
    }

    #[test]
    fn only_the_time_in_the_window_remains() {
        assert_eq!(truncated(window(20, 30), row(10, Some(40))), [20, 30]);
        assert_eq!(truncated(window(0, 50), row(10, Some(40))), [10, 40]);
        assert_eq!(truncated(window(20, 20), row(10, Some(40))), [20, 21]);
        assert_eq!(truncated(window(0, 5), row(10, Some(40))), [5, 5]);
        assert_eq!(truncated(window(20, 500), row(10, None)), [20, NOW]);
        assert_eq!(truncated(window(400, 500), row(10, None)), [400, 400]);
    }

    #[test]
    fn windows_share_the_suspended_time() {
        let mut row = Row { run: Some(Box::new(Run { suspended_ms: 8000, ..Run::default() })), ..row(0, Some(40)) };
        window(0, 10).truncate(&mut row);
        assert_eq!(row.run.unwrap().suspended_ms, 2000);
    }
}
