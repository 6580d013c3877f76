//! `upgradeStrategy`: the limits of a rolling upgrade, and its canary steps.

use std::time::Duration;

/// The label of apps and pods for [`UpgradeStrategy::min_healthy_time`], in seconds.
pub(crate) const MIN_HEALTHY_LABEL: &str = "PROFFER_MIN_HEALTHY_SECONDS";

/// The longest `minHealthySeconds`: a day.
pub(crate) const MIN_HEALTHY_SECONDS_MAX: u64 = 86_400;

/// Reads the value of [`MIN_HEALTHY_LABEL`].
pub(crate) fn read_min_healthy_time(text: &str) -> Result<Duration, String> {
    let seconds = text.parse().ok().filter(|seconds| *seconds <= MIN_HEALTHY_SECONDS_MAX);
    let why = || format!("must be a whole number of seconds from 0 to {MIN_HEALTHY_SECONDS_MAX}, but is '{text}'");
    seconds.map(Duration::from_secs).ok_or_else(why)
}

/// `upgradeStrategy`. All fields but the first two are additions to Marathon.
#[derive(Debug, Clone, PartialEq)]
pub struct UpgradeStrategy {
    /// This share of the instances is healthy at any time, 0 to 1.
    pub minimum_health_capacity: f64,
    /// So many more than wanted may run for a while, as a share of the instances, 0 to 1.
    pub maximum_over_capacity: f64,
    /// `minHealthySeconds`: how long the first new instances must stay healthy. None: the server's default.
    pub min_healthy_time: Option<Duration>,
    /// `progressDeadlineSeconds`: a deployment of this app that makes no progress for so long has failed.
    pub progress_deadline: Option<Duration>,
    /// `rollbackOnFailure`: whether what a failed deployment changed is set back.
    pub rollback_on_failure: bool,
    /// `canarySteps`: how many new instances there are, and for how long, before the rest follows.
    pub canary_steps: Vec<CanaryStep>,
}

/// A step of a careful upgrade.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CanaryStep {
    /// How many of the instances are new in this step.
    pub size: CanarySize,
    /// `pauseSeconds`: how long they must stay healthy before the next step.
    pub pause: Duration,
    /// `waitForPromotion`: the next step only begins when somebody promotes the deployment.
    pub manual: bool,
}

/// How many of the instances are new.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum CanarySize {
    Instances(u32),
    /// `share`: above 0, at most 1.
    Share(f64),
}

impl UpgradeStrategy {
    /// For most apps: all new ones beside all old ones.
    #[must_use]
    pub fn of_services() -> Self {
        Self::new(1.0, 1.0)
    }

    /// For apps with data or a single instance of something: never more than wanted.
    #[must_use]
    pub fn of_residents() -> Self {
        Self::new(0.5, 0.0)
    }

    /// Without extensions.
    #[must_use]
    pub fn new(minimum_health_capacity: f64, maximum_over_capacity: f64) -> Self {
        Self {
            minimum_health_capacity,
            maximum_over_capacity,
            min_healthy_time: None,
            progress_deadline: None,
            rollback_on_failure: false,
            canary_steps: Vec::new(),
        }
    }
}

impl Default for UpgradeStrategy {
    fn default() -> Self {
        Self::of_services()
    }
}

impl CanarySize {
    /// How many of `instances` are new.
    #[must_use]
    pub fn of(self, instances: u32) -> u32 {
        match self {
            Self::Instances(count) => count.min(instances),
            Self::Share(share) => ((f64::from(instances) * share).ceil() as u32).min(instances),
        }
    }
}
