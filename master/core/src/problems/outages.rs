//! Servers that are down, frameworks whose instances have no leader, and frameworks without a scheduler.

use super::{
    SUBJECTS_MAX, names, on_machine,
    schedulers::{Scheduler, Schedulers},
    servers::{BALANCER, Server, Servers, subject},
};
use control_machines::Health;
use proto_types::{
    FrameworkId, Now,
    problem::{Problem, ProblemKind, Severity},
    server::{FRAMEWORK_ROLES, LOGIN_NODE_ROLE, ServerKey},
    wording::{count, shell_word, span},
};
use std::{collections::BTreeMap, time::Duration};

/// A scheduler that restarts, or looks for a new leader, normally subscribes again within this time.
const RETURN_TIMEOUT: Duration = Duration::from_secs(10);

const DNS: &str = "dns";

#[derive(Debug, Default)]
pub(super) struct Outages {
    /// The kinds of servers, such as the batch framework, that have running instances but no leading instance. The
    /// value is the time at which the detector first noticed that.
    leaderless: BTreeMap<&'static str, Now>,
}

impl Outages {
    pub(super) fn problems(
        &mut self,
        servers: &Servers,
        schedulers: &Schedulers,
        control: Option<&Health>,
        now: Now,
    ) -> Vec<Problem> {
        let down = servers.iter().filter_map(|(key, server)| server_down(key, server, servers, schedulers, control));
        let mut problems: Vec<Problem> = down.collect();
        problems.extend(servers.iter().filter_map(|(key, server)| traffic_unknown(key, server)));
        problems.extend(
            FRAMEWORK_ROLES.into_iter().filter_map(|role| self.no_leader(role, servers, schedulers, control, now)),
        );
        // The rest of this function reports frameworks without a scheduler. It skips a framework whose instances are in
        // the list of servers, because the code above already reports a missing or failed instance.
        let is_listed = |id: &FrameworkId| {
            servers.iter().any(|(key, server)| {
                if server.is_up() {
                    FRAMEWORK_ROLES.contains(&&*key.role) && server.state.framework.as_ref() == Some(id)
                } else {
                    server.leads(id)
                }
            })
        };
        let away = schedulers.iter().filter(|(id, scheduler)| is_away_with_tasks(scheduler, now) && !is_listed(id));
        problems.extend(away.map(|(id, scheduler)| scheduler_away(id, scheduler)));
        problems
    }

    fn no_leader(
        &mut self,
        role: &'static str,
        servers: &Servers,
        schedulers: &Schedulers,
        control: Option<&Health>,
        now: Now,
    ) -> Option<Problem> {
        let running = || servers.iter().filter(move |(key, server)| key.role == role && server.is_up());
        let has_leader = |server: &Server| Some(schedulers.get(server.state.framework.as_ref()?)?.view.connected);
        // An instance only knows its framework's id once it has been the leader. For an instance without the id,
        // `has_leader` returns `None`. Assume that such an instance has a leader if any other instance has one.
        let any_has_leader = running().any(|(_, server)| has_leader(server) == Some(true));
        let waiting: Vec<&ServerKey> =
            running().filter(|(_, server)| !has_leader(server).unwrap_or(any_has_leader)).map(|(key, _)| key).collect();
        let since = self.leaderless.remove(role).unwrap_or(now);
        let first = waiting.first()?;
        self.leaderless.insert(role, since);
        let unit = if is_control_machine(&first.machine, control) { "control" } else { role };
        (now.monotonic.since(since.monotonic) >= RETURN_TIMEOUT).then(|| Problem {
            kind: ProblemKind::ServerDown,
            severity: Severity::Critical,
            since: since.wall,
            subjects: waiting.iter().copied().take(SUBJECTS_MAX).map(subject).collect(),
            title: format!("The {role} framework has no leader"),
            reason: format!(
                "It runs at {}, but no instance leads and is connected to the master. No new work starts, and failed \
                 tasks are not replaced. Read the logs, and check the ZooKeeper servers in the instances' --zk.",
                names(waiting.iter().map(|key| key.address.as_str()))
            ),
            remedy: on_machine(&first.machine, &format!("journalctl -u proffer-{unit}")),
        })
    }
}

fn server_down(
    key: &ServerKey,
    server: &Server,
    servers: &Servers,
    schedulers: &Schedulers,
    control: Option<&Health>,
) -> Option<Problem> {
    let (why, since) = server.down()?;
    let led = server.state.framework.as_ref().filter(|id| server.leads(id));
    let led = led.and_then(|id| Some((id, schedulers.get(id)?)));
    let is_last = || !servers.iter().any(|(peer_key, peer)| peer_key.role == key.role && peer.down().is_none());
    let (severity, consequence) = match led {
        Some((_, scheduler)) if scheduler.view.tasks > 0 => (Severity::Critical, without_scheduler(scheduler) + " "),
        Some(_) => (Severity::Critical, "Its framework starts no work. ".to_owned()),
        None if key.role == BALANCER => {
            (Severity::Critical, "Requests to it fail, or go to outdated instances. ".to_owned())
        }
        None if key.role == DNS && is_last() => (Severity::Critical, "No other DNS server is running. ".to_owned()),
        None if key.role == LOGIN_NODE_ROLE => {
            (Severity::Critical, "Its Unix users get no token, so their commands fail. ".to_owned())
        }
        None => (Severity::Warning, String::new()),
    };
    let (advice, remedy) = how_to_repair(key, servers, control);
    Some(Problem {
        kind: ProblemKind::ServerDown,
        severity,
        since,
        subjects: [servers.unique_subject(key)]
            .into_iter()
            .chain(led.map(|(id, scheduler)| scheduler.subject(id)))
            .collect(),
        title: format!("The {} server at {} is down", key.role, key.address),
        reason: format!("{why} {consequence}{advice}"),
        remedy,
    })
}

fn is_control_machine(machine: &str, control: Option<&Health>) -> bool {
    control.into_iter().flat_map(|health| &health.machines.members).any(|member| member.address.to_string() == machine)
}

/// Returns the advice and the command for repairing a server that is down. A control machine needs different advice,
/// because only its supervisor process starts servers there.
fn how_to_repair(key: &ServerKey, servers: &Servers, control: Option<&Health>) -> (String, String) {
    let ServerKey { role, address, machine, .. } = key;
    if (role == "master" || FRAMEWORK_ROLES.contains(&role.as_str())) && is_control_machine(machine, control) {
        let advice = format!("It runs as a part of `proffer control` on {machine}.");
        return (advice, on_machine(machine, "journalctl -u proffer-control"));
    }
    let which = if servers.is_ambiguous(key) { format!(" --machine {}", shell_word(machine)) } else { String::new() };
    (
        format!("Start `proffer {role}` on {machine} again, or remove the server if it will not return."),
        format!("proffer server remove {}{which}", shell_word(address)),
    )
}

/// Warns about a load balancer or DNS server that has not reported to this leader yet. The server may have died while
/// no master was leading.
fn traffic_unknown(key: &ServerKey, server: &Server) -> Option<Problem> {
    let is_awaited = !server.is_up() && server.down().is_none();
    (is_awaited && [BALANCER, DNS].contains(&&*key.role)).then(|| Problem {
        kind: ProblemKind::Traffic,
        severity: Severity::Warning,
        since: server.last_seen(),
        subjects: vec![subject(key)],
        title: format!("The {} server at {} has not reported to the new leader yet", key.role, key.address),
        reason: "If it stopped while no master led, requests to it fail. Otherwise it reports in a few seconds.".into(),
        remedy: "proffer status".into(),
    })
}

fn is_away_with_tasks(scheduler: &Scheduler, now: Now) -> bool {
    let is_away = !scheduler.view.connected && now.monotonic.since(scheduler.since.monotonic) >= RETURN_TIMEOUT;
    is_away && scheduler.view.tasks > 0 && scheduler.is_long_running()
}

fn scheduler_away(id: &FrameworkId, scheduler: &Scheduler) -> Problem {
    Problem {
        kind: ProblemKind::ServerDown,
        severity: Severity::Critical,
        since: scheduler.since.wall,
        subjects: vec![scheduler.subject(id)],
        title: format!("The scheduler of {} is away", scheduler.view.info.name),
        reason: format!(
            "{} Start the scheduler again, or remove the framework with its tasks.",
            without_scheduler(scheduler)
        ),
        remedy: format!("proffer teardown {}", shell_word(id.as_str())),
    }
}

fn without_scheduler(scheduler: &Scheduler) -> String {
    format!(
        "The framework has {}, and failed tasks are not replaced. After {} without a scheduler, the master kills its \
         tasks.",
        count(scheduler.view.tasks.into(), "task"),
        span(scheduler.view.info.failover_timeout)
    )
}
