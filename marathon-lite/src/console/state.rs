//! Summarises the state of an app or pod in a word and in numbers.

use marathon_lite_core::{app::Timestamp, instances::Counts, run_spec::RunSpec, scheduler::View};
use proffer_proto::v1;
use proto_types::{
    Scalar,
    problem::{Problem, ProblemKind, Severity},
};
use web_console::Tone;

/// How an app or pod does.
pub(super) struct AppState {
    pub(super) spec: RunSpec,
    pub(super) counts: Counts,
    pub(super) tone: Tone,
    pub(super) state: &'static str,
}

impl AppState {
    /// `problem` is the worst one that names the app or pod.
    pub(super) fn of(view: &View, spec: RunSpec, problem: Option<&Problem>, now: Timestamp) -> Self {
        let id = spec.id();
        let wanted = spec.instances();
        let counts = Counts::sum(view.instances_of(id));
        let waits = view.queue.contains_key(id);
        let over = view.ended_runs(&spec).filter(|(succeeded, failed)| succeeded.saturating_add(*failed) >= wanted);
        let (tone, state) = match problem {
            Some(problem) => of_problem(problem, waits),
            None if view.is_restarting(&spec, now) => (Tone::Warn, "restarting"),
            None if view.locks.contains_key(id) => (Tone::Busy, "deploying"),
            None if wanted == 0 => (Tone::Off, "suspended"),
            None if over.is_some_and(|(_, failed)| failed > 0) => (Tone::Bad, "failed"),
            None if over.is_some() => (Tone::Off, "finished"),
            None if counts.unhealthy > 0 => (Tone::Warn, "unhealthy"),
            None if counts.unreachable > 0 && counts.serving < wanted => (Tone::Warn, "unreachable"),
            None if waits => (Tone::Busy, "waiting"),
            None if counts.serving < counts.wanted() => (Tone::Busy, "starting"),
            None if has_checks(&spec) => (Tone::Good, "healthy"),
            None => (Tone::Good, "running"),
        };
        Self { spec, counts, tone, state }
    }

    /// The same with the worst problem of its traffic, unless something is as wrong already.
    pub(super) fn with_traffic(self, problem: Option<&v1::Problem>) -> Self {
        let Some(problem) = problem else { return self };
        let is_critical = problem.severity == Severity::Critical.name();
        let (tone, state) = if is_critical { (Tone::Bad, "requests fail") } else { (Tone::Warn, "traffic problem") };
        if tone < self.tone { Self { tone, state, ..self } } else { self }
    }

    /// The number of healthy instances. None: there are no health checks.
    pub(super) fn healthy(&self) -> Option<u32> {
        has_checks(&self.spec).then_some(self.counts.healthy)
    }

    /// `2 of 4 running, 0 healthy`.
    pub(super) fn summary(&self) -> String {
        let healthy = self.healthy().map(|healthy| format!(", {healthy} healthy")).unwrap_or_default();
        format!("{} of {} running{healthy}", self.counts.running, self.spec.instances())
    }
}

fn of_problem(problem: &Problem, waits: bool) -> (Tone, &'static str) {
    let tone = if problem.severity == Severity::Critical { Tone::Bad } else { Tone::Warn };
    match problem.kind {
        ProblemKind::CrashLoop => (tone, "keeps failing"),
        ProblemKind::DeploymentStuck => (tone, "deployment stuck"),
        ProblemKind::RequestsFailing => (tone, "requests fail"),
        ProblemKind::RunFailed => (Tone::Bad, "failed"),
        ProblemKind::ReleaseFailed => (tone, "release failed"),
        ProblemKind::AutoscaleLimit => (tone, "at its maximum"),
        _ if waits => (tone, "cannot start"),
        _ => (tone, "unhealthy"),
    }
}

fn has_checks(spec: &RunSpec) -> bool {
    match spec {
        RunSpec::App(app) => !app.health_checks.is_empty(),
        RunSpec::Pod(pod) => pod.containers.iter().any(|container| container.health_check.is_some()),
    }
}

/// An amount of MiB in bytes.
pub(super) const fn bytes(mebibytes: Scalar) -> u64 {
    mebibytes.milli().saturating_mul(1 << 20) / 1000
}
