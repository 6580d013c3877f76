//! Shows the progress of a deployment's apps while a command waits.

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use serde::Deserialize;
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

/// How far an app or a pod is.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Part {
    id: String,
    /// As many are wanted.
    instances: u32,
    /// Of the wanted version: those that were launched, that run, and that are healthy and ready as well.
    launched: u32,
    running: u32,
    serving: u32,
    /// Those from before, and all others that are to end.
    old: u32,
    /// Of a run-once app: the runs that have succeeded.
    #[serde(default)]
    succeeded: u32,
    reasons: Vec<String>,
    /// Why the deployment no longer tries this release.
    #[serde(default)]
    failure: Option<String>,
    /// Describes the crash loop that keeps the deployment from finishing.
    #[serde(default, rename = "crashLoop")]
    pub(super) crash_loop: Option<String>,
}

/// What people see of a deployment: on a terminal in place, elsewhere a line whenever something changes.
#[derive(Debug)]
pub(super) struct ProgressDisplay {
    bar: Option<ProgressBar>,
    parts: Vec<Part>,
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
        Self { bar, parts: Vec::new(), moved: Instant::now(), explained: None, said: String::new() }
    }

    /// Shows how far it is now.
    pub(super) fn show(&mut self, parts: &[Part]) {
        let lines = |parts: &[Part]| parts.iter().map(ToString::to_string).collect::<Vec<_>>();
        let before = lines(&self.parts);
        let now = lines(parts);
        self.parts = parts.to_vec();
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
            now.iter().filter(|line| !before.contains(line)).for_each(|line| eprintln!("{line}"));
        }
    }

    /// Tells why apps go no further.
    pub(super) fn explain(&self) {
        for part in &self.parts {
            for reason in part.reasons.iter().take(REASONS_MAX) {
                self.line(&format!("{}: {reason}", part.id));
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

impl Part {
    /// Why a command stops waiting for this release, which was given up.
    pub(super) fn failure(&self) -> Option<String> {
        Some(format!("the release of {} has failed: {}", self.id, self.failure.as_ref()?))
    }

    /// With the reasons why it goes no further.
    pub(super) fn in_full(&self) -> String {
        let reasons = self.reasons.iter().map(|reason| format!("\n    {reason}"));
        std::iter::once(self.to_string()).chain(reasons).collect()
    }
}

impl Drop for ProgressDisplay {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

impl std::fmt::Display for Part {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { id, instances, launched, running, serving, old, succeeded, .. } = self;
        write!(f, "{id}: ")?;
        if *instances == 0 {
            return write!(f, "{old} left to stop");
        }
        match (succeeded, running) {
            (0, _) => write!(f, "{running} of {instances} running")?,
            (_, 0) => write!(f, "{succeeded} of {instances} succeeded")?,
            _ => write!(f, "{succeeded} of {instances} succeeded, {running} running")?,
        }
        if serving < running {
            write!(f, ", {serving} healthy")?;
        }
        if launched > running {
            write!(f, ", {} starting", launched - running)?;
        }
        if *old > 0 {
            write!(f, ", {old} old left")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_app_is_one_line() {
        let part = |instances, launched, running, serving, old| {
            let id = "/web".to_owned();
            let reasons = Vec::new();
            Part {
                id,
                instances,
                launched,
                running,
                serving,
                old,
                succeeded: 0,
                reasons,
                failure: None,
                crash_loop: None,
            }
        };
        assert_eq!(part(3, 3, 3, 3, 0).to_string(), "/web: 3 of 3 running");
        assert_eq!(part(3, 2, 1, 0, 3).to_string(), "/web: 1 of 3 running, 0 healthy, 1 starting, 3 old left");
        assert_eq!(part(0, 0, 0, 0, 2).to_string(), "/web: 2 left to stop");
        assert_eq!(Part { succeeded: 1, ..part(1, 0, 0, 0, 0) }.to_string(), "/web: 1 of 1 succeeded");
        assert_eq!(Part { succeeded: 1, ..part(3, 2, 2, 2, 0) }.to_string(), "/web: 1 of 3 succeeded, 2 running");
    }
}
