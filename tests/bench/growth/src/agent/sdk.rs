//! Operations of the SDK's core.

use super::{NOW, tasks};
use crate::Cost;
use anyhow::Result;
use framework_core::{Config, Input, Moment, Session, TASKS_MAX, UserCall};
use proto_types::{FrameworkInfo, KillPolicy, Labels, Role, scheduling::Wants};
use std::time::Duration;

/// A scheduler without a master kills tasks with different grace periods, so that the calls cannot be merged.
pub(super) fn queue_kills(count: usize) -> Result<Cost> {
    let mut session = Session::new(config());
    let tasks = tasks(count)?;
    let moment = Moment { now: NOW.monotonic, jitter_permille: 0 };
    session.handle(moment, Input::Start);
    Ok(Cost::time(|| {
        for task in &tasks {
            let policy = KillPolicy { drain: None, grace: task.max_completion_time };
            session.handle(moment, Input::User(UserCall::Kill { tasks: vec![task.id.clone()], policy }));
        }
    }))
}

fn config() -> Config {
    let framework = FrameworkInfo {
        id: None,
        name: "bench".to_owned(),
        user: None,
        roles: vec![Role::any()],
        failover_timeout: Duration::ZERO,
        webui_url: String::new(),
        hostname: String::new(),
        labels: Labels::new(),
    };
    Config {
        framework,
        cluster: None,
        incarnation: 1,
        wants: Wants::default(),
        masters: vec!["master:5050".to_owned()],
        request_prefix: "r".to_owned(),
        check: |_| Vec::new(),
        explicit_acknowledgements: false,
        drain_policy: Default::default(),
        small_offers: false,
        skips_reservations: false,
        by_name: false,
        reports_reconciled: false,
        tasks_max: TASKS_MAX,
        connect_timeout: None,
    }
}
