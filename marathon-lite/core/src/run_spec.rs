//! What instances are made from: an app or a pod.

use crate::{
    app::{
        AppDefinition, AppResources, Backoff, Constraint, HealthCheck, KillSelection, MIN_HEALTHY_LABEL, PathId,
        RunOnce, Timestamp, UpgradeStrategy, placement_strategy, read_min_healthy_time,
    },
    group::Root,
    pods::PodDefinition,
    reservations::persistent,
    secrets::Source,
};
use framework_core::placement::Strategy;
use proto_types::{Labels, Scalar};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// An app or a pod. Cheap to clone.
#[derive(Debug, Clone, PartialEq)]
pub enum RunSpec {
    App(Arc<AppDefinition>),
    Pod(Arc<PodDefinition>),
}

impl RunSpec {
    /// The app or the pod of this path.
    #[must_use]
    pub fn find(root: &Root, id: &PathId) -> Option<Self> {
        let app = root.app(id).cloned().map(Self::App);
        app.or_else(|| root.pod(id).cloned().map(Self::Pod))
    }

    /// Whether this is the very same. Mostly it is found by the address.
    pub(crate) fn is(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::App(one), Self::App(other)) if Arc::ptr_eq(one, other) => true,
            (Self::Pod(one), Self::Pod(other)) if Arc::ptr_eq(one, other) => true,
            _ => self == other,
        }
    }

    /// Whether the two differ in nothing but their versions, their number of instances, and who chose their user.
    pub(crate) fn runs_the_same_as(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::App(one), Self::App(other)) => one.runs_the_same_as(other),
            (Self::Pod(one), Self::Pod(other)) => one.runs_the_same_as(other),
            _ => false,
        }
    }

    /// Whether the two differ in nothing else than that, and in the versions of their secrets.
    pub(crate) fn differs_only_in_secrets(&self, other: &Self) -> bool {
        let name = |text: &String| Source::valid(text).map_or_else(|| text.clone(), |source| source.name.to_string());
        let names =
            |spec: &Self| spec.secrets().iter().map(|(key, text)| (key.clone(), name(text))).collect::<Vec<_>>();
        names(self) == names(other) && self.with_secrets(other.secrets().clone()).runs_the_same_as(other)
    }

    pub(crate) fn with_secrets(&self, secrets: BTreeMap<String, String>) -> Self {
        match self {
            Self::App(app) => Self::App(Arc::new(AppDefinition { secrets, ..AppDefinition::clone(app) })),
            Self::Pod(pod) => Self::Pod(Arc::new(PodDefinition { secrets, ..PodDefinition::clone(pod) })),
        }
    }

    pub(crate) fn with_instances(&self, instances: u32) -> Self {
        match self {
            _ if instances == self.instances() => self.clone(),
            Self::App(app) => Self::App(Arc::new(AppDefinition { instances, ..AppDefinition::clone(app) })),
            Self::Pod(pod) => Self::Pod(Arc::new(PodDefinition { instances, ..PodDefinition::clone(pod) })),
        }
    }

    /// This definition with the autoscaling of another, and with so many instances, as far as it allows both.
    pub(crate) fn scaled_like(&self, other: &Self, instances: u32) -> Self {
        let Self::App(app) = self else { return self.with_instances(instances) };
        let may_autoscale = !self.is_exclusive() && !app.every_agent;
        let autoscale = other.app().filter(|_| may_autoscale).and_then(|other| other.autoscale.clone());
        let instances = if self.is_single_instance() { instances.min(1) } else { instances };
        Self::App(Arc::new(AppDefinition { instances, autoscale, ..AppDefinition::clone(app) }))
    }

    /// Whether autoscaling or the number of agents decides how many instances it has.
    pub(crate) fn is_scaled_by_server(&self) -> bool {
        self.app().is_some_and(|app| app.autoscale.is_some() || app.every_agent)
    }

    pub(crate) fn rollback_command(&self) -> String {
        format!("proffer {} rollback {}", if self.is_pod() { "pod" } else { "app" }, self.id())
    }

    /// For each health check and readiness check: its grace period, unless that is the default, and its interval.
    pub(crate) fn check_times(&self) -> Vec<(Option<Duration>, Duration)> {
        let own = |grace_period: Duration| (grace_period != HealthCheck::GRACE_PERIOD).then_some(grace_period);
        match self {
            Self::App(app) => {
                let health = app.health_checks.iter().map(|check| (own(check.grace_period), check.interval));
                health.chain(app.readiness_checks.iter().map(|check| (None, check.interval))).collect()
            }
            Self::Pod(pod) => {
                let checks = pod.containers.iter().filter_map(|container| container.health_check.as_ref());
                checks.map(|check| (own(check.grace_period), check.interval)).collect()
            }
        }
    }

    /// The sources of its secrets, by name.
    pub(crate) fn secrets(&self) -> &BTreeMap<String, String> {
        match self {
            Self::App(app) => &app.secrets,
            Self::Pod(pod) => &pod.secrets,
        }
    }

    #[must_use]
    pub fn id(&self) -> &PathId {
        match self {
            Self::App(app) => &app.id,
            Self::Pod(pod) => &pod.id,
        }
    }

    #[must_use]
    pub const fn app(&self) -> Option<&Arc<AppDefinition>> {
        match self {
            Self::App(app) => Some(app),
            Self::Pod(_) => None,
        }
    }

    #[must_use]
    pub const fn pod(&self) -> Option<&Arc<PodDefinition>> {
        match self {
            Self::App(_) => None,
            Self::Pod(pod) => Some(pod),
        }
    }

    /// When it last changed in any way.
    #[must_use]
    pub fn version(&self) -> Timestamp {
        match self {
            Self::App(app) => app.version,
            Self::Pod(pod) => pod.version,
        }
    }

    /// When anything but its scale last changed: tells old instances from new ones, and old failures from new ones.
    #[must_use]
    pub fn config_version(&self) -> Timestamp {
        match self {
            Self::App(app) => app.version_info.last_config_change_at,
            Self::Pod(pod) => pod.version_info.last_config_change_at,
        }
    }

    /// What one instance gets, besides ports.
    #[must_use]
    pub fn resources(&self) -> AppResources {
        match self {
            Self::App(app) => app.resources,
            Self::Pod(pod) => pod.resources(),
        }
    }

    #[must_use]
    pub fn constraints(&self) -> &[Constraint] {
        match self {
            Self::App(app) => &app.constraints,
            Self::Pod(pod) => &pod.constraints,
        }
    }

    /// None: the default placement.
    pub(crate) fn placement_strategy(&self) -> Option<Strategy> {
        match self {
            Self::App(app) => app.placement_strategy,
            Self::Pod(pod) => pod.labels.get(placement_strategy::LABEL)?.parse().ok(),
        }
    }

    #[must_use]
    pub fn backoff(&self) -> &Backoff {
        match self {
            Self::App(app) => &app.backoff,
            Self::Pod(pod) => &pod.backoff,
        }
    }

    /// Whose resources may be used; empty: the default.
    #[must_use]
    pub fn accepted_resource_roles(&self) -> &BTreeSet<String> {
        match self {
            Self::App(app) => &app.accepted_resource_roles,
            Self::Pod(pod) => &pod.accepted_resource_roles,
        }
    }

    /// The role whose resources are used; none: the framework's.
    #[must_use]
    pub fn role(&self) -> Option<&str> {
        match self {
            Self::App(app) => app.role.as_deref(),
            Self::Pod(pod) => pod.role.as_deref(),
        }
    }

    #[must_use]
    pub fn labels(&self) -> &Labels {
        match self {
            Self::App(app) => &app.labels,
            Self::Pod(pod) => &pod.labels,
        }
    }

    /// How long load balancers have to take an instance out of use before it is asked to end; none: no time.
    #[must_use]
    pub fn drain(&self) -> Option<Duration> {
        match self {
            Self::App(app) => app.kill_policy().drain,
            Self::Pod(pod) => pod.kill_policy().drain,
        }
    }

    /// How many tasks an instance has.
    #[must_use]
    pub fn tasks(&self) -> usize {
        match self {
            Self::App(_) => 1,
            Self::Pod(pod) => pod.containers.len(),
        }
    }

    /// Whether instances stay with their data.
    #[must_use]
    pub fn is_resident(&self) -> bool {
        match self {
            Self::App(app) => app.is_resident(),
            Self::Pod(pod) => pod.is_resident(),
        }
    }

    /// The name and the size in MiB of each persistent volume. An app's volumes are named by their paths.
    #[must_use]
    pub fn persistent_volumes(&self) -> Vec<(&str, Scalar)> {
        match self {
            Self::App(app) => persistent(app).collect(),
            Self::Pod(pod) => {
                pod.persistent_volumes().into_iter().map(|(name, disk)| (name, Scalar::from_units(disk.size))).collect()
            }
        }
    }

    #[must_use]
    pub const fn is_pod(&self) -> bool {
        matches!(self, Self::Pod(_))
    }

    #[must_use]
    pub fn instances(&self) -> u32 {
        match self {
            Self::App(app) => app.instances,
            Self::Pod(pod) => pod.instances,
        }
    }

    /// Whether it has one instance on each agent that its constraints admit.
    #[must_use]
    pub fn is_every_agent(&self) -> bool {
        self.app().is_some_and(|app| app.every_agent)
    }

    /// Whether it runs to its end, and how often it is tried.
    #[must_use]
    pub fn run_once(&self) -> Option<RunOnce> {
        self.app().and_then(|app| app.run_once)
    }

    #[must_use]
    pub fn upgrade_strategy(&self) -> &UpgradeStrategy {
        match self {
            Self::App(app) => &app.upgrade_strategy,
            Self::Pod(pod) => &pod.upgrade_strategy,
        }
    }

    /// How long the first instances of a release must stay healthy. None: the server's default.
    pub(crate) fn min_healthy_time(&self) -> Option<Duration> {
        match self {
            Self::App(app) => app.upgrade_strategy.min_healthy_time,
            Self::Pod(pod) => read_min_healthy_time(pod.labels.get(MIN_HEALTHY_LABEL)?).ok(),
        }
    }

    /// The first of an agent's conditions that keeps an instance away.
    pub(crate) fn condition_against<'a>(
        &self,
        conditions: &'a [proto_types::AgentCondition],
    ) -> Option<&'a proto_types::AgentCondition> {
        condition_against(&self.images_and_users(), conditions)
    }

    /// The image and the Unix user of each task.
    pub(crate) fn images_and_users(&self) -> Vec<(Option<String>, Option<String>)> {
        let images = self.images();
        let image = |container: &str| images.get(container).map(|(name, _)| (*name).to_owned());
        match self {
            Self::App(app) => vec![(image(""), app.user.clone())],
            Self::Pod(pod) => pod
                .containers
                .iter()
                .map(|one| (image(&one.name), one.user.clone().or_else(|| pod.user.clone())))
                .collect(),
        }
    }

    /// The name of each container's image, and whether it is pulled at every start. An app's container has an empty name.
    pub(crate) fn images(&self) -> BTreeMap<&str, (&str, bool)> {
        match self {
            Self::App(app) => {
                let docker = app.container.iter().filter_map(|container| container.docker.as_ref());
                docker.map(|docker| ("", (docker.image.as_str(), docker.force_pull_image))).collect()
            }
            Self::Pod(pod) => {
                let images = pod.containers.iter().filter_map(|one| Some((one.name.as_str(), one.image.as_ref()?)));
                images.map(|(name, image)| (name, (image.id.as_str(), image.force_pull == Some(true)))).collect()
            }
        }
    }

    #[must_use]
    pub fn kill_selection(&self) -> KillSelection {
        match self {
            Self::App(app) => app.kill_selection,
            Self::Pod(pod) => pod.kill_selection,
        }
    }

    /// Whether more than one instance must never exist.
    #[must_use]
    pub fn is_single_instance(&self) -> bool {
        matches!(self, Self::App(app) if app.is_single_instance())
    }

    /// Whether an instance must have ended before another takes its place: it has data, two at once do harm, or each is a
    /// run that counts.
    #[must_use]
    pub fn is_exclusive(&self) -> bool {
        self.is_single_instance() || self.is_resident() || self.run_once().is_some()
    }

    /// How many instances of `wanted` have to serve at any time while some move off draining agents, and how many may
    /// exist. Unless the second number exceeds `wanted`, an instance stops before its replacement starts.
    #[must_use]
    pub fn drain_bounds(&self, wanted: u32) -> (u32, u32) {
        if self.is_exclusive() {
            return (0, wanted);
        }
        let strategy = self.upgrade_strategy();
        let instances = f64::from(wanted);
        let minimum = (instances * strategy.minimum_health_capacity).ceil() as u32;
        let maximum = (instances * (1.0 + strategy.maximum_over_capacity)) as u32;
        // Unlike in a deployment, any allowance is enough for one more, so that small apps move without a gap too.
        let may_grow = strategy.maximum_over_capacity > 0.0 || minimum >= wanted;
        (minimum, maximum.max(wanted.saturating_add(may_grow.into())))
    }

    /// Whether others take the places of instances that are being killed before those have ended. One that is drained does its
    /// work no more, and may take long. But its end is waited for if the app allows no additional instance.
    #[must_use]
    pub fn replaces_drained(&self) -> bool {
        let wanted = self.instances();
        self.drain().is_some_and(|drain| !drain.is_zero()) && self.drain_bounds(wanted).1 > wanted
    }
}

/// The first of an agent's conditions that affects a task with one of these images and Unix users.
pub(crate) fn condition_against<'a>(
    tasks: &[(Option<String>, Option<String>)],
    conditions: &'a [proto_types::AgentCondition],
) -> Option<&'a proto_types::AgentCondition> {
    conditions
        .iter()
        .find(|condition| tasks.iter().any(|(image, user)| condition.affects(image.as_deref(), user.as_deref())))
}
