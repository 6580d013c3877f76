//! JSON to [`PodDefinition`].

use super::{PodDefinition, PodVolume, PodVolumeSource, read_container, validate};
use crate::{
    app::{
        Backoff, Constraint, KillSelection, LinuxInfo, Network, PathId, Timestamp, UnreachableStrategy,
        UpgradeStrategy, VersionInfo, check_host, placement_strategy, read as parts,
    },
    capabilities::Capabilities,
    json::{Fields, Item, Refusal, Report},
};
use serde_json::Value;
use std::{collections::BTreeSet, time::Duration};

/// A pod from a body. `before` is the pod that it changes; then the body may leave the id out.
pub fn define(
    body: &Value,
    before: Option<&PodDefinition>,
    capabilities: &Capabilities,
) -> Result<PodDefinition, Refusal> {
    define_with(&Report::default(), body, before, capabilities)
}

/// A pod from a document; fields that mean nothing here are refused too.
pub fn define_strictly(body: &Value, capabilities: &Capabilities) -> Result<PodDefinition, Refusal> {
    define_with(&Report::strict(), body, None, capabilities)
}

fn define_with(
    report: &Report,
    body: &Value,
    before: Option<&PodDefinition>,
    capabilities: &Capabilities,
) -> Result<PodDefinition, Refusal> {
    let mut pod = read(&Item::body(body, report), before.map(|before| &before.id), capabilities);
    if let (Some(pod), Some(before)) = (&pod, before)
        && pod.id != before.id
    {
        report.refuse("/id", format!("must be {}, as in the URL, or left out", before.id));
    }
    if let Some(pod) = &mut pod {
        pod.role = pod.role.take().or_else(|| capabilities.enforced_role(&pod.id).map(str::to_owned));
        let role = before.map(|before| before.role.as_deref().unwrap_or(&capabilities.role));
        validate::pod(pod, role, capabilities, report);
    }
    finish(pod, report)
}

/// A pod as [`PodDefinition::render`] wrote it, with its version. Nothing is checked again: it was once accepted.
pub fn restore(body: &Value, capabilities: &Capabilities) -> Result<PodDefinition, Refusal> {
    let report = Report::default();
    let item = Item::body(body, &report);
    let mut pod = read(&item, None, capabilities);
    if let (Some(pod), Some(fields)) = (&mut pod, item.object()) {
        pod.version = fields.read("version", Item::timestamp).unwrap_or_default();
    }
    finish(pod, &report)
}

fn finish(pod: Option<PodDefinition>, report: &Report) -> Result<PodDefinition, Refusal> {
    report.finish()?;
    pod.ok_or_else(|| Refusal::invalid("/id", "not defined"))
}

/// Reads a pod without validating it. `known` is its id where the body may leave it out.
#[must_use]
pub fn read(item: &Item<'_>, known: Option<&PathId>, capabilities: &Capabilities) -> Option<PodDefinition> {
    let fields = item.object()?;
    let id = if known.is_some() { fields.get("id") } else { fields.required("id") };
    let id = match id {
        Some(id) => id.path_id(&PathId::root()),
        None => known.cloned(),
    };
    let containers = fields.required("containers").and_then(|item| item.each(read_container::container));
    let networks = networks(&fields, capabilities);
    let volumes = fields.read("volumes", |item| item.each(volume));
    let scheduling = fields.read("scheduling", scheduling).unwrap_or_default();
    let _ = fields.read("version", Item::timestamp);
    parts::executor_resources(&fields);
    refuse_unsupported(&fields);
    let instances = fields.read("scaling", scaling).unwrap_or(1);
    let (upgrade, unreachable) = if volumes.iter().flatten().any(PodVolume::is_persistent) {
        (UpgradeStrategy::of_residents(), UnreachableStrategy::Disabled)
    } else {
        (UpgradeStrategy::of_services(), UnreachableStrategy::default())
    };
    let user = fields.read("user", Item::non_empty_text);
    let pod = PodDefinition {
        default_drain: capabilities.drain,
        labels: check_host::with_pod_label(&fields, placement_strategy::pod_labels(&fields)),
        is_user_named: user.is_some(),
        user,
        environment: fields.read("environment", read_container::environment).unwrap_or_default(),
        containers: containers.unwrap_or_default(),
        secrets: fields.read("secrets", parts::secrets).unwrap_or_default(),
        volumes: volumes.unwrap_or_default(),
        networks,
        instances,
        backoff: scheduling.backoff,
        upgrade_strategy: scheduling.upgrade_strategy.unwrap_or(upgrade),
        constraints: scheduling.constraints,
        accepted_resource_roles: scheduling.accepted_resource_roles,
        kill_selection: scheduling.kill_selection,
        unreachable_strategy: scheduling.unreachable_strategy.unwrap_or(unreachable),
        linux_info: LinuxInfo::read(&fields),
        role: fields.read("role", Item::non_empty_text),
        version: Timestamp::default(),
        version_info: VersionInfo::default(),
        id: id?,
    };
    Some(pod)
}

fn networks(fields: &Fields<'_>, capabilities: &Capabilities) -> Vec<Network> {
    let networks = fields.read("networks", |item| item.each(|one| parts::network(one, capabilities)));
    networks.filter(|networks| !networks.is_empty()).unwrap_or_else(|| vec![Network::Host])
}

fn volume(item: &Item<'_>) -> Option<PodVolume> {
    let fields = item.object()?;
    let name = fields.required("name").as_ref().and_then(Item::non_empty_text);
    let source = match (fields.read("host", Item::non_empty_text), fields.read("persistent", parts::persistent_disk)) {
        (None, None) => PodVolumeSource::Ephemeral,
        (Some(path), None) => PodVolumeSource::Host(path),
        (host, Some(disk)) => {
            if host.is_some() {
                item.refuse("must not have both 'host' and 'persistent'");
            }
            PodVolumeSource::Persistent(disk)
        }
    };
    let secret = fields.read("secret", Item::non_empty_text).map(PodVolumeSource::Secret);
    if secret.is_some() && source != PodVolumeSource::Ephemeral {
        item.refuse("must not have 'secret' together with 'host' or 'persistent'");
    }
    Some(PodVolume { name: name?, source: secret.unwrap_or(source) })
}

fn scaling(item: &Item<'_>) -> Option<u32> {
    let fields = item.object()?;
    fields.required("kind")?.choice(&[("fixed", ())])?;
    Some(fields.read("instances", Item::count).unwrap_or(1))
}

#[derive(Default)]
struct Scheduling {
    backoff: Backoff,
    upgrade_strategy: Option<UpgradeStrategy>,
    constraints: Vec<Constraint>,
    accepted_resource_roles: BTreeSet<String>,
    kill_selection: KillSelection,
    unreachable_strategy: Option<UnreachableStrategy>,
}

fn scheduling(item: &Item<'_>) -> Option<Scheduling> {
    let fields = item.object()?;
    let placement = fields.read("placement", Item::object);
    let placement = placement.as_ref();
    let constraints = placement.and_then(|fields| fields.read("constraints", |item| item.each(constraint)));
    let roles =
        placement.and_then(|fields| fields.read("acceptedResourceRoles", |item| item.each(Item::non_empty_text)));
    Some(Scheduling {
        backoff: fields.read("backoff", backoff).unwrap_or_default(),
        upgrade_strategy: fields.read("upgrade", upgrade_strategy),
        constraints: constraints.unwrap_or_default(),
        accepted_resource_roles: roles.unwrap_or_default().into_iter().collect(),
        kill_selection: fields.read("killSelection", parts::kill_selection).unwrap_or_default(),
        unreachable_strategy: fields.read("unreachableStrategy", parts::unreachable_strategy),
    })
}

fn backoff(item: &Item<'_>) -> Option<Backoff> {
    let fields = item.object()?;
    let defaults = Backoff::default();
    let seconds = |key, default: Duration| fields.read(key, parts::pod_seconds).unwrap_or(default);
    Some(Backoff {
        initial: seconds("backoff", defaults.initial),
        factor: fields.read("backoffFactor", |item| item.number(1.0..=1e6)).unwrap_or(defaults.factor),
        max: seconds("maxLaunchDelay", defaults.max),
    })
}

fn upgrade_strategy(item: &Item<'_>) -> Option<UpgradeStrategy> {
    let fields = item.object()?;
    let share = |key| fields.read(key, |item| item.number(0.0..=1.0)).unwrap_or(1.0);
    Some(UpgradeStrategy::new(share("minimumHealthCapacity"), share("maximumOverCapacity")))
}

fn constraint(item: &Item<'_>) -> Option<Constraint> {
    let fields = item.object()?;
    let field = fields.required("fieldName").as_ref().and_then(Item::non_empty_text);
    let operator = fields.required("operator").and_then(|item| item.text().map(str::to_owned));
    let value = fields.get("value").and_then(|item| match item.value {
        Value::Number(number) => Some(number.to_string()),
        _ => item.text().map(str::to_owned),
    });
    parts::constraint_of(item, &field?, &operator?, value)
}

fn refuse_unsupported(fields: &Fields<'_>) {
    crate::app::refuse_for_pod(fields);
    if fields.read("legacySharedCgroups", Item::flag) == Some(true) {
        let path = fields.path_of("legacySharedCgroups");
        fields.report().refuse(&path, "containers of a pod always have limits of their own; leave it out");
    }
}
