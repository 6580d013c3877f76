//! Shows the progress of a deployment's apps while a command waits.

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use marathon_lite_api::deployments::AppProgress;
use std::{
    io::{self, IsTerminal},
    time::{Duration, Instant},
};

/// After so long without any change the reasons are told.
const STALLED: Duration = Duration::from_secs(5);
/// How often they are told again.
const REPEAT_INTERVAL: Duration = Duration::from_secs(30);
/// So many reasons are told of each app.
const REASONS_MAX: usize = 3;
/// How often the sign of life on a terminal moves.
const SPINNER_INTERVAL: Duration = Duration::from_millis(100);

/// What people see of a deployment: on a terminal in place, elsewhere a line whenever something changes.
#[derive(Debug)]
pub(super) struct ProgressDisplay {
    bar: Option<ProgressBar>,
    apps: Vec<AppProgress>,
    /// When something changed last, and when reasons were told last.
    moved: Instant,
    explained: Option<Instant>,
    said: String,
}

impl ProgressDisplay {
    pub(super) fn new() -> Self {
        let bar = io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            if let Ok(style) = ProgressStyle::with_template("{spinner} {msg}") {
                bar.set_style(style);
            }
            bar.enable_steady_tick(SPINNER_INTERVAL);
            bar
        });
        Self { bar, apps: Vec::new(), moved: Instant::now(), explained: None, said: String::new() }
    }

    /// Shows how far it is now.
    pub(super) fn show(&mut self, apps: &[AppProgress]) {
        let lines = |apps: &[AppProgress]| apps.iter().map(summary).collect::<Vec<_>>();
        let before = lines(&self.apps);
        let now = lines(apps);
        self.apps = apps.to_vec();
        if let Some(bar) = &self.bar {
            bar.set_message(now.join("\n  "));
        }
        if now == before {
            let waited =
                self.explained.map_or(self.moved.elapsed() >= STALLED, |printed| printed.elapsed() >= REPEAT_INTERVAL);
            if waited {
                self.explain();
                self.explained = Some(Instant::now());
            }
            return;
        }
        self.moved = Instant::now();
        self.explained = None;
        if self.bar.is_none() {
            for line in now.iter().filter(|line| !before.contains(line)) {
                eprintln!("{line}");
            }
        }
    }

    /// Tells why apps go no further.
    pub(super) fn explain(&self) {
        for app in &self.apps {
            for reason in app.reasons.iter().take(REASONS_MAX) {
                self.line(&format!("{}: {reason}", app.id));
            }
        }
    }

    /// Tells something once.
    pub(super) fn say(&mut self, text: &str) {
        if self.said != text {
            self.line(&format!("proffer: {text}"));
            text.clone_into(&mut self.said);
        }
    }

    pub(super) fn line(&self, text: &str) {
        match &self.bar {
            Some(bar) => bar.suspend(|| eprintln!("{text}")),
            None => eprintln!("{text}"),
        }
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// Why a command stops waiting, if the deployment has given up one of its releases.
pub(super) fn failure(apps: &[AppProgress]) -> Option<String> {
    apps.iter().find_map(|app| Some(format!("the release of {} has failed: {}", app.id, app.failure.as_ref()?)))
}

/// An app's progress in one line.
pub(super) fn summary(app: &AppProgress) -> String {
    let AppProgress { id, instances, launched, running, serving, old, succeeded, .. } = app;
    if *instances == 0 {
        return format!("{id}: {old} left to stop");
    }
    let mut line = match (succeeded, running) {
        (0, _) => format!("{id}: {running} of {instances} running"),
        (_, 0) => format!("{id}: {succeeded} of {instances} succeeded"),
        _ => format!("{id}: {succeeded} of {instances} succeeded, {running} running"),
    };
    if serving < running {
        line.push_str(&format!(", {serving} healthy"));
    }
    if launched > running {
        line.push_str(&format!(", {} starting", launched - running));
    }
    if *old > 0 {
        line.push_str(&format!(", {old} old left"));
    }
    line
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_is_one_line() {
        let app = |instances, launched, running, serving, old| AppProgress {
            id: "/web".to_owned(),
            instances,
            launched,
            running,
            serving,
            old,
            ..AppProgress::default()
        };
        assert_eq!(summary(&app(3, 3, 3, 3, 0)), "/web: 3 of 3 running");
        assert_eq!(summary(&app(3, 2, 1, 0, 3)), "/web: 1 of 3 running, 0 healthy, 1 starting, 3 old left");
        assert_eq!(summary(&app(0, 0, 0, 0, 2)), "/web: 2 left to stop");
        assert_eq!(summary(&AppProgress { succeeded: 1, ..app(1, 0, 0, 0, 0) }), "/web: 1 of 1 succeeded");
        assert_eq!(summary(&AppProgress { succeeded: 1, ..app(3, 2, 2, 2, 0) }), "/web: 1 of 3 succeeded, 2 running");
    }
}
