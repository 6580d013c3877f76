//! Converts between the SDK's public types for a launch, the internal types of `proto_types`, and the protobuf types.

use super::{
    Acceptance, Launch, TaskInfo,
    task_info::{DEMAND_ID, KEEP_PLACE, LOGIN},
};
use proffer_proto::{convert::Invalid, v1};
use proto_types::{old_forms, scheduling, task};
use std::sync::Arc;

impl TaskInfo {
    pub(crate) fn into_typed(mut self) -> task::TaskInfo {
        let mut options = old_forms::take(&mut self.labels, &mut self.command.environment);
        options.keep_place = self.keep_place();
        self.labels.remove(KEEP_PLACE);
        options.demand_id = self.labels.remove(DEMAND_ID);
        options.login = self.login();
        self.labels.remove(LOGIN);
        task::TaskInfo {
            id: self.id,
            name: self.name,
            resources: self.resources,
            command: self.command,
            container: self.container,
            health_check: self.health_check,
            kill_policy: self.kill_policy,
            max_completion_time: self.max_completion_time,
            labels: self.labels,
            data: self.data,
            discovery: self.discovery,
            options,
        }
    }

    pub(crate) fn from_typed(mut task: task::TaskInfo) -> Self {
        old_forms::add_labels(&task.options, &mut task.labels);
        old_forms::add_variables(&task.options, &mut task.command.environment);
        Self {
            id: task.id,
            name: task.name,
            resources: task.resources,
            command: task.command,
            container: task.container,
            health_check: task.health_check,
            kill_policy: task.kill_policy,
            max_completion_time: task.max_completion_time,
            labels: task.labels,
            data: task.data,
            discovery: task.discovery,
        }
        .with_keep_place(task.options.keep_place)
        .with_demand_id(task.options.demand_id)
        .with_login(task.options.login)
    }
}

impl Launch {
    fn into_typed(self) -> task::Launch {
        let tasks = self.tasks.into_iter().map(|task| Arc::new(Arc::unwrap_or_clone(task).into_typed()));
        task::Launch { executor: self.executor, tasks: tasks.collect(), group: self.group }
    }
}

impl Acceptance {
    pub(crate) fn into_typed(self) -> scheduling::Acceptance {
        let launches = self.launches.into_iter().map(Launch::into_typed).collect();
        scheduling::Acceptance { offers: self.offers, launches, filters: self.filters }
    }
}

impl TryFrom<v1::TaskInfo> for TaskInfo {
    type Error = Invalid;

    fn try_from(wire: v1::TaskInfo) -> Result<Self, Invalid> {
        task::TaskInfo::try_from(wire).map(Self::from_typed)
    }
}

impl From<&TaskInfo> for v1::TaskInfo {
    fn from(task: &TaskInfo) -> Self {
        Self::from(&task.clone().into_typed())
    }
}

impl From<&Launch> for v1::Launch {
    fn from(launch: &Launch) -> Self {
        Self::from(&launch.clone().into_typed())
    }
}

impl From<Acceptance> for v1::OfferAcceptance {
    fn from(acceptance: Acceptance) -> Self {
        acceptance.into_typed().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn a_kept_place_is_sent_only_as_a_field() {
        let keeping = |seconds| {
            crate::task("t").cpus(1).shell("true").demand_id("web").keep_place(Duration::from_secs(seconds)).build()
        };
        let wire = v1::TaskInfo::from(&keeping(600).unwrap());
        assert_eq!((wire.keep_place_ms, wire.labels.len(), wire.demand_id.as_str()), (Some(600_000), 0, "web"));
        assert_eq!(TaskInfo::try_from(wire).ok(), keeping(600).ok());
        assert!(keeping(601).is_err());
    }

    #[test]
    fn a_login_is_sent_only_as_a_field() {
        for gid in [None, Some(200)] {
            let login = crate::Login::new(1000, gid, 0o027);
            let task = crate::task("t").cpus(1).shell("true").login(login).build().unwrap();
            let wire = v1::TaskInfo::from(&task);
            assert_eq!((wire.login, wire.labels.len()), (Some(v1::Login { uid: 1000, gid, umask: 0o027 }), 0));
            assert_eq!(TaskInfo::try_from(wire), Ok(task));
        }
    }

    #[test]
    fn settings_become_options_and_come_back_unchanged() {
        let built = crate::task("t").cpus(1).shell("true").owner("ann").exclusive_cores().cpus_limit(2.0);
        let public = built.label("team", "a").env("PROFFER_KEEP_OUTPUT", "much").build().unwrap();
        let typed = public.clone().into_typed();
        assert!(typed.options.exclusive_cores && typed.keep_output_mib().is_err());
        assert_eq!((typed.owner(), typed.labels.len(), Ok(typed.options.limits)), (Some("ann"), 1, public.limits()));
        assert_eq!(TaskInfo::from_typed(typed), public);
        assert_eq!(TaskInfo::try_from(v1::TaskInfo::from(&public)), Ok(public));
    }
}
