//! The users of the shared cluster. Each kind of task of a framework has its own size, by which the checker knows it.

use super::Definition;
use crate::{
    agents::executors::PLAN_VARIABLE,
    checker::running_by_app,
    kernel::{Event, rng::SeededRng},
    world::World,
};
use batch_api::{
    ANONYMOUS, Spec,
    policy::{Policy, PolicyChange, Preemption, Qos, Time},
};
use marathon_lite_core::{
    app::PathId,
    scheduler::{Command, Edit, Force, RequestId},
};
use serde_json::json;

const STEADY_INSTANCES: u32 = 2;
/// The user submits nothing while so many jobs have not ended.
const UNENDED_MAX: usize = 3;

impl World {
    /// Instances of one app exit, also during failovers. Another app comes and goes, so it needs the room of others.
    pub(crate) fn act_on_shared_apps(&mut self) {
        let (Ok(steady), Ok(elastic)) = (PathId::parse("/steady"), PathId::parse("/elastic")) else { return };
        if self.faults_over {
            return;
        }
        self.plan_request(Event::AppUserActs);
        let running = running_by_app(self);
        let instances = running.get(&steady).filter(|all| all.len() == STEADY_INSTANCES as usize);
        let instances: Vec<_> = instances.into_iter().flatten().map(|(agent, key)| (*agent, (*key).clone())).collect();
        let is_elastic_up = running.contains_key(&elastic);
        if self.marathon().is_some_and(|(_, view)| Definition::find(view, &steady).is_none()) {
            self.scale_app(steady, 1, STEADY_INSTANCES);
        } else if self.kernel.rngs.users.once_in(2) {
            self.scale_app(elastic, 2, u32::from(!is_elastic_up));
        } else if let Some((agent, key)) = self.kernel.rngs.users.pick(&instances) {
            self.checker.instance_exits(key);
            self.exit_task(*agent, key);
        }
    }

    fn scale_app(&mut self, id: PathId, cpus: u32, instances: u32) {
        let wanted = Some(Definition { command: "serve".to_owned(), instances });
        if self.marathon().is_none_or(|(_, view)| Definition::find(view, &id) == wanted) {
            return;
        }
        let body = json!({
            "id": id.as_str(), "cmd": "serve", "instances": instances, "cpus": cpus, "mem": 64,
            "portDefinitions": [{"port": 0}], "labels": {"command": "serve"}, "maxLaunchDelaySeconds": 4,
        });
        let request = self.next_request();
        self.kernel.note(format_args!("request {request}: scale {id} to {instances}"));
        self.checker.app_requested(RequestId(request), id.clone(), wanted);
        let edit = Edit::UpdateApp { id, body, partial: false, create: true };
        self.ask_marathon(RequestId(request), Command::Edit { edit, force: Force::Always, dry_run: false });
    }

    pub(crate) fn act_on_shared_jobs(&mut self) {
        if self.faults_over {
            return self.on_job_user_acts();
        }
        self.plan_request(Event::JobUserActs);
        let request = self.next_request();
        let Some((_, view)) = self.batch().filter(|(_, view)| view.unended().count() < UNENDED_MAX) else { return };
        let command = if view.policy.is_empty() {
            batch_core::Command::ApplyPolicy(Box::new(PolicyChange { policy: policy(), ..PolicyChange::default() }))
        } else {
            let spec = random_job(request, &mut self.kernel.rngs.users);
            self.kernel.note(format_args!("request {request}: submit {}", spec.name));
            batch_core::Command::Submit { user: ANONYMOUS.to_owned(), spec: Box::new(spec) }
        };
        self.checker.job_requested(batch_core::RequestId(request), &command);
        self.ask_batch(batch_core::RequestId(request), command);
    }
}

/// A policy with preemption and without limits.
fn policy() -> Policy {
    let preemption = Some(Preemption { grace_time: Some(Time(2)), ..Preemption::default() });
    let qos = [
        ("normal", Qos::default()),
        ("standby", Qos { preemption, ..Qos::default() }),
        ("urgent", Qos { priority: 1, preempts: vec!["standby".to_owned()], ..Qos::default() }),
    ];
    Policy { qos: qos.map(|(name, qos)| (name.to_owned(), qos)).into(), ..Policy::default() }
}

fn random_job(request: u64, rng: &mut SeededRng) -> Spec {
    let (kind, qos, tasks, cpus, shortest_ms) = match rng.below(6) {
        0 => ("wide", "normal", 1, 3.0, 1000),
        1 => ("gang", "normal", 2, 1.5, 1000),
        2..=3 => ("urgent", "urgent", 1, 2.0, 1000),
        _ => ("array", "standby", 1, 1.0, 8000),
    };
    Spec {
        name: format!("{kind}-{request}"),
        command: vec!["work".to_owned()],
        environment: [(PLAN_VARIABLE.to_owned(), format!("run {} 0", shortest_ms + rng.below(4000)))].into(),
        cpus,
        mem: 64.0,
        tasks: Some(tasks),
        array: "0-7".parse().ok().filter(|_| kind == "array"),
        time_limit_seconds: rng.once_in(2).then_some(15),
        qos: Some(qos.to_owned()),
        ..Spec::default()
    }
}
