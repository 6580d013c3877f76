//! A user who creates, updates, scales, restarts and deletes apps and a pod.

use crate::{kernel::Event, world::World};
use marathon_lite_core::{
    app::PathId,
    run_spec::RunSpec,
    scheduler::{Answer, Command, Edit, Refused, Replaced, RequestId, View, VolumeCommand},
};
use serde_json::{Value, json};

/// The settings that an app or pod has in all its versions.
struct Template {
    id: &'static str,
    is_pod: bool,
    minimum_health: f64,
    over_capacity: f64,
    drain_seconds: u32,
    /// An instance is killed after so many failed probes; 0: never.
    failures_max: u32,
    /// The port that it asks of HAProxy, in conflict with another app. Without one, it has a host name.
    port: Option<u16>,
    has_readiness_check: bool,
    has_volume: bool,
}

const APP: Template = Template {
    id: "/web",
    is_pod: false,
    minimum_health: 1.0,
    over_capacity: 1.0,
    drain_seconds: 30,
    failures_max: 3,
    port: None,
    has_readiness_check: false,
    has_volume: false,
};

const TEMPLATES: [Template; 7] = [
    APP,
    Template { id: "/shop/api", minimum_health: 0.5, over_capacity: 0.0, drain_seconds: 10, ..APP },
    Template {
        id: "/shop/cart",
        over_capacity: 0.0,
        drain_seconds: 0,
        failures_max: 0,
        has_readiness_check: true,
        ..APP
    },
    Template { id: "/shop/db", minimum_health: 0.0, over_capacity: 0.0, drain_seconds: 0, has_volume: true, ..APP },
    Template { id: "/left", port: Some(9000), failures_max: 0, ..APP },
    Template { id: "/right", port: Some(9000), ..APP },
    Template { id: "/pod", is_pod: true, over_capacity: 0.5, ..APP },
];

const INSTANCES_MAX: u64 = 4;

/// The part of an app or pod that the user changes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Definition {
    /// The command of its tasks. Tasks whose command starts with `serve` pass health checks, and others never do.
    pub command: String,
    /// The number of instances.
    pub instances: u32,
}

impl Definition {
    /// The definition that a view has for this path.
    #[must_use]
    pub fn find(view: &View, id: &PathId) -> Option<Self> {
        let spec = RunSpec::find(&view.root, id)?;
        Some(Self { command: spec.labels().get("command")?.clone(), instances: spec.instances() })
    }

    /// How many of so many instances of an app or pod must stay healthy.
    #[must_use]
    pub fn healthy_minimum(id: &PathId, instances: u32) -> usize {
        let template = TEMPLATES.iter().find(|template| template.id == id.as_str());
        template.map_or(0, |template| (f64::from(instances) * template.minimum_health).ceil() as usize)
    }

    #[must_use]
    pub fn has_readiness_check(id: &PathId) -> bool {
        TEMPLATES.iter().any(|template| template.id == id.as_str() && template.has_readiness_check)
    }

    /// Whether tasks with this command pass health checks.
    #[must_use]
    pub fn serves(command: &str) -> bool {
        command.starts_with("serve")
    }
}

impl Template {
    /// The request that creates or replaces it.
    fn edit(&self, id: &PathId, definition: &Definition, exists: bool) -> Edit {
        let id = id.clone();
        match (self.is_pod, exists) {
            (false, false) => Edit::CreateApp(self.app(definition)),
            (false, true) => Edit::UpdateApp { id, body: self.app(definition), partial: false, create: false },
            (true, false) => Edit::CreatePod(self.pod(definition)),
            (true, true) => Edit::UpdatePod { id, body: self.pod(definition) },
        }
    }

    fn app(&self, Definition { command, instances }: &Definition) -> Value {
        let (label, value) = match self.port {
            Some(port) => ("HAPROXY_0_PORT", port.to_string()),
            None => ("HAPROXY_0_VHOST", format!("{}.test", self.id[1..].replace('/', "-"))),
        };
        let mut app = json!({
            "id": self.id, "cmd": command, "instances": instances, "cpus": 0.25, "mem": 64,
            "portDefinitions": [{"port": 0, "name": "http"}],
            "labels": {
                "command": command,
                "HAPROXY_GROUP": "external",
                label: value,
                "PROFFER_DRAIN_SECONDS": self.drain_seconds.to_string(),
            },
            "healthChecks": [{
                "protocol": "TCP", "intervalSeconds": 2, "timeoutSeconds": 1, "gracePeriodSeconds": 20,
                "maxConsecutiveFailures": self.failures_max,
            }],
            "maxLaunchDelaySeconds": 10,
            "upgradeStrategy": self.upgrade_strategy(),
            "unreachableStrategy": unreachable_strategy(),
        });
        if self.has_readiness_check {
            app["readinessChecks"] = json!([{"portName": "http", "intervalSeconds": 2, "timeoutSeconds": 1}]);
        }
        if self.has_volume {
            let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
            app["container"] = json!({"type": "MESOS", "volumes": [volume]});
            app["unreachableStrategy"] = json!("disabled");
        }
        app
    }

    fn pod(&self, Definition { command, instances }: &Definition) -> Value {
        let container = |name: &str| json!({"name": name, "exec": {"command": {"shell": command}}, "resources": {"cpus": 0.1, "mem": 32}});
        json!({
            "id": self.id,
            "labels": {"command": command},
            "containers": [container("main"), container("sidecar")],
            "scaling": {"kind": "fixed", "instances": instances},
            "scheduling": {
                "backoff": {"maxLaunchDelay": 10},
                "upgrade": self.upgrade_strategy(),
                "unreachableStrategy": unreachable_strategy(),
            },
        })
    }

    fn upgrade_strategy(&self) -> Value {
        json!({"minimumHealthCapacity": self.minimum_health, "maximumOverCapacity": self.over_capacity})
    }
}

/// Shorter than the longest cuts, so that some instances are replaced or forgotten and then come back.
pub(super) fn unreachable_strategy() -> Value {
    json!({"inactiveAfterSeconds": 10, "expungeAfterSeconds": 40})
}

/// The decision for which an app waits: to give up a volume whose agent is gone, or to choose among found ones.
pub(super) fn awaited_decision(view: &View, id: &PathId) -> Option<VolumeCommand> {
    let rows = view.volumes_of(id);
    if let Some(lost) = rows.iter().find(|row| row.state == "waiting") {
        return Some(VolumeCommand::Detach(lost.name.to_string()));
    }
    let found = rows.iter().find(|row| row.state == "found")?;
    let attached: Vec<_> = rows.iter().filter(|row| ["in use", "attached"].contains(&row.state)).collect();
    let wanted = RunSpec::find(&view.root, id)?.instances() as usize;
    let chosen = if attached.len() < wanted { found } else { *attached.first()? };
    Some(VolumeCommand::Attach {
        name: chosen.name.to_string(),
        app: id.clone(),
        replaced: Replaced::Obvious,
        agent: None,
    })
}

impl World {
    pub(crate) fn on_app_user_acts(&mut self) {
        self.plan_request(Event::AppUserActs);
        if self.awaits_release_of_apps() {
            return;
        }
        let template = &TEMPLATES[self.kernel.rngs.users.index(TEMPLATES.len())];
        let (Some((_, view)), Ok(id)) = (self.marathon(), PathId::parse(template.id)) else { return };
        if let Some(command) = awaited_decision(view, &id).filter(|_| self.faults_over) {
            let request = self.next_request();
            self.kernel.note(format_args!("request {request}: {command:?}"));
            return self.ask_marathon(RequestId(request), Command::Volume(command));
        }
        let present = Definition::find(view, &id);
        let has_failed = RunSpec::find(&view.root, &id).is_some_and(|spec| view.failed_release(&spec).is_some());
        let instance = view.instances.get(&id).and_then(|instances| instances.keys().next().cloned());
        let request = self.next_request();
        let exists = present.is_some();
        let rng = &mut self.kernel.rngs.users;
        let count = 1 + rng.below(INSTANCES_MAX) as u32;
        let force = self.faults_over || rng.once_in(2);
        let release = |word: &str, instances| Some(Definition { command: format!("{word} {request}"), instances });
        let wanted = match (present, rng.below(16)) {
            // After the faults, the user only replaces versions that never become healthy, or that the faults made fail.
            (Some(old), _) if self.faults_over && (has_failed || !Definition::serves(&old.command)) => {
                release("serve", old.instances)
            }
            _ if self.faults_over => return,
            (None, _) | (_, 0) => release("serve", count),
            (Some(_), 1) => None,
            (Some(old), 2..=3) if !template.is_pod => release("hang", old.instances),
            (Some(old), 4..=7) => Some(Definition { instances: count, ..old }),
            (Some(_), 8) if !template.is_pod => {
                let restart = Command::Edit { edit: Edit::RestartApp(id.clone()), force: force.into(), dry_run: false };
                self.kernel.note(format_args!("request {request}: restart {id}"));
                return self.ask_marathon(RequestId(request), restart);
            }
            (Some(_), 9) => {
                let instances = instance.into_iter().collect();
                self.kernel.note(format_args!("request {request}: kill {instances:?}"));
                let kill = Command::KillInstances { instances, scale: false, wipe: false, force };
                return self.ask_marathon(RequestId(request), kill);
            }
            (Some(old), _) => release("serve", old.instances),
        };
        let edit = match &wanted {
            Some(definition) => template.edit(&id, definition, exists),
            None if template.is_pod => Edit::DeletePod(id.clone()),
            None => Edit::DeleteApp(id.clone()),
        };
        self.kernel.note(format_args!("request {request}: make {id} {wanted:?}, force: {force}"));
        self.checker.app_requested(RequestId(request), id, wanted);
        self.ask_marathon(RequestId(request), Command::Edit { edit, force: force.into(), dry_run: false });
    }

    pub(crate) fn on_marathon_answer(&mut self, request: RequestId, answer: &Result<Answer, Refused>) {
        match answer {
            Ok(_) => self.kernel.note(format_args!("request {} is done", request.0)),
            Err(refused) => self.kernel.note(format_args!("request {} is refused: {refused:?}", request.0)),
        }
        self.checker.app_request_answered(request, answer.is_ok());
    }
}
