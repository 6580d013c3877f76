//! Formats messages as short lines for the record.

use master_core::{Input, OperatorCall, OperatorReply};
use proto_types::{
    Rejection, TaskStatus,
    link::{FromAgent, RefusedReason, ToAgent},
    reconcile::Answer,
    registry::Fact,
    scheduling::{Accept, Call, Event, Refusal, Reply},
};
use std::fmt::{self, Display, Formatter};

/// Something that prints by a function.
struct Brief<F>(F);

impl<F: Fn(&mut Formatter<'_>) -> fmt::Result> Display for Brief<F> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        (self.0)(f)
    }
}

fn brief(print: impl Fn(&mut Formatter<'_>) -> fmt::Result) -> impl Display {
    Brief(print)
}

/// So many items of a list are printed; the rest is counted.
const ITEMS_MAX: usize = 8;

fn list<T>(items: &[T], print: impl Fn(&T, &mut Formatter<'_>) -> fmt::Result) -> impl Display {
    brief(move |f| {
        f.write_str("[")?;
        for (index, item) in items.iter().take(ITEMS_MAX).enumerate() {
            if index > 0 {
                f.write_str(" ")?;
            }
            print(item, f)?;
        }
        if items.len() > ITEMS_MAX {
            write!(f, " and {} more", items.len() - ITEMS_MAX)?;
        }
        f.write_str("]")
    })
}

fn names<T: Display>(items: &[T]) -> impl Display {
    list(items, |item, f| item.fmt(f))
}

/// An update's number as people tell them apart: those of masters apart from those of agents.
#[must_use]
pub fn sequence(sequence: u64) -> String {
    let masters = proto_types::status::MASTER_SEQUENCES;
    if sequence >= masters { "m".to_owned() } else { sequence.to_string() }
}

/// An update: `task 2 RUNNING`.
pub fn status(status: &TaskStatus) -> impl Display {
    brief(move |f| write!(f, "{} {} {}", status.task, sequence(status.sequence), status.state))
}

/// What a master reacts to.
pub fn master_input(input: &Input) -> impl Display {
    brief(move |f| match input {
        Input::Tick => f.write_str("tick"),
        Input::Allocate => f.write_str("allocate"),
        Input::Agent { link, message, .. } => write!(f, "link {}: {}", link.0, from_agent(message)),
        Input::AgentLinkClosed { link } => write!(f, "link {} closed", link.0),
        Input::Subscribe { connection, request, .. } => {
            let resume = request.resume.as_ref().map_or(String::new(), |resume| {
                let after = resume.after_event;
                if after == u64::MAX { " anew".to_owned() } else { format!(" after {after}") }
            });
            let id = request.framework.id.as_ref().map_or("new", |id| id.as_str());
            write!(
                f,
                "stream {}: subscribe {} ({id}) incarnation {}{resume}",
                connection.0, request.framework.name, request.incarnation
            )
        }
        Input::SchedulerClosed { connection, .. } => write!(f, "stream {} closed", connection.0),
        Input::Call { session, body, .. } => write!(f, "{session}: {}", call(body)),
        Input::Operate { body, .. } => write!(f, "operator: {}", operator_call(body)),
    })
}

fn operator_call(body: &OperatorCall) -> impl Display {
    brief(move |f| match body {
        OperatorCall::ExplainFramework(id, _) => write!(f, "explain framework {id}"),
        OperatorCall::ExplainTask { task, .. } => write!(f, "explain task {task}"),
        OperatorCall::ExplainDemand(id, ..) => write!(f, "explain a demand of {id}"),
        OperatorCall::SetBudgets(_) => f.write_str("set budgets"),
        OperatorCall::ReadOtherWork(_) | OperatorCall::BillOtherWork { .. } => f.write_str("read other work"),
        OperatorCall::ListShares => f.write_str("list shares"),
        OperatorCall::ExplainRole(role, _) => write!(f, "explain role {role}"),
        OperatorCall::ExplainAgent(agent) => write!(f, "explain agent {agent}"),
        OperatorCall::UpdateRole { role, .. } => write!(f, "update role {role}"),
        OperatorCall::Reserve { agent, reservation } => write!(f, "reserve {} on {agent}", reservation.id),
        OperatorCall::Unreserve { agent, reservation } => write!(f, "unreserve {reservation} on {agent}"),
        OperatorCall::CheckVolumeReports => write!(f, "check volume reports"),
        OperatorCall::RemoveVolume(agent, volume) => write!(f, "remove volume {volume} on {agent}"),
        OperatorCall::KillTask { task, .. } => write!(f, "kill {task}"),
        OperatorCall::HandOverFramework(id, to) | OperatorCall::HandOverOwnFramework(id, to) => {
            write!(f, "hand {id} over to {to}")
        }
        OperatorCall::AcceptFramework(id) => write!(f, "accept {id}"),
        OperatorCall::HandOverAll { from, to } => write!(f, "hand all of {from} over to {to}"),
        OperatorCall::TeardownFramework(id) => write!(f, "tear {id} down"),
        OperatorCall::DeactivateAgent(id) => write!(f, "deactivate {id}"),
        OperatorCall::DrainAgent { agent, .. } => write!(f, "drain {agent}"),
        OperatorCall::ReactivateAgent(id) => write!(f, "reactivate {id}"),
        OperatorCall::MarkAgentGone(id) => write!(f, "mark {id} gone"),
        OperatorCall::ScheduleMaintenance { agents, .. } => write!(f, "schedule maintenance of {}", names(agents)),
        OperatorCall::CancelMaintenance(agents) => write!(f, "cancel maintenance of {}", names(agents)),
        OperatorCall::StoreAccess(records) => write!(f, "store {} records of access", records.len()),
        OperatorCall::StoreServers(changes) => write!(f, "store {} servers", changes.len()),
        OperatorCall::LocateVolume { volume, .. } => write!(f, "locate volume {volume}"),
        OperatorCall::LocateTask { task, .. } => write!(f, "locate {task}"),
    })
}

/// What an agent says.
pub fn from_agent(message: &FromAgent) -> impl Display {
    brief(move |f| match message {
        FromAgent::Register(registration) => {
            let id = registration.id.as_ref().map_or("new", |id| id.as_str());
            let held = list(&registration.tasks, |task, f| {
                write!(f, "{} {}+{}", task.key, task.latest.state, task.unacknowledged.len())
            });
            write!(f, "register {id}, epoch {}, {held}", registration.epoch)
        }
        FromAgent::Updates(updates) => {
            write!(f, "updates {}", list(updates, |(framework, update), f| write!(f, "{framework}/{}", status(update))))
        }
        FromAgent::Pong { number, conditions, .. } => {
            write!(f, "pong {number}")?;
            conditions.iter().try_for_each(|condition| write!(f, " {}", condition.kind.name()))
        }
        FromAgent::UserLookedUp { name, is_known } => write!(f, "user {name} is known: {is_known}"),
        FromAgent::Message(message) => write!(f, "message of {}", message.executor),
        FromAgent::ExecutorExited { framework, executor, .. } => write!(f, "executor {framework}/{executor} exited"),
        FromAgent::VolumesWiped(volumes) => write!(f, "wiped {}", names(volumes)),
        FromAgent::Past(tasks) => write!(f, "{} past tasks", tasks.len()),
    })
}

/// What a master says to an agent.
pub fn to_agent(message: &ToAgent) -> impl Display {
    brief(move |f| match message {
        ToAgent::Registered { id, .. } => write!(f, "registered as {id}"),
        ToAgent::Refused { reason, .. } => {
            let reason = match reason {
                RefusedReason::WrongCluster => "wrong cluster",
                RefusedReason::Gone => "gone",
                RefusedReason::Invalid => "invalid",
                RefusedReason::NotLeader => "not leader",
                RefusedReason::Copy => "copy",
            };
            write!(f, "refused: {reason}")
        }
        ToAgent::Launch(launch) => {
            write!(f, "launch {}", list(&launch.launch.tasks, |task, f| write!(f, "{}/{}", launch.framework, task.id)))
        }
        ToAgent::Kill { framework, tasks, .. } => write!(f, "kill {framework} {}", names(tasks)),
        ToAgent::Acknowledge(acknowledged) => {
            write!(f, "acknowledge {}", list(acknowledged, |(key, number), f| write!(f, "{key} {}", sequence(*number))))
        }
        ToAgent::Ping(number) => write!(f, "ping {number}"),
        ToAgent::ShutdownFramework(framework) => write!(f, "shut {framework} down"),
        ToAgent::Message(message) => write!(f, "message for {}", message.executor),
        ToAgent::ControlTask(_, control) => write!(f, "control {}", control.task),
        ToAgent::WipeVolumes(volumes) => write!(f, "wipe {}", names(volumes)),
        ToAgent::ShutdownExecutor(_, executor) => write!(f, "shut down {executor}"),
        ToAgent::LookUpUser(name) => write!(f, "look up user {name}"),
    })
}

/// What a scheduler asks for.
pub fn call(call: &Call) -> impl Display {
    brief(move |f| match call {
        Call::Accept(accept) => write!(f, "accept {}", self::accept(accept)),
        Call::Decline { offers, .. } => write!(f, "decline {}", names(offers)),
        Call::Revive(_) => f.write_str("revive"),
        Call::Suppress(_) => f.write_str("suppress"),
        Call::SetDemands(all) => {
            write!(f, "demand {}", list(&all.demands, |one, f| write!(f, "{} x{}", one.id, one.count)))
        }
        Call::Kill { tasks, .. } => write!(f, "kill {}", names(tasks)),
        Call::Acknowledge(acknowledged) => {
            write!(
                f,
                "acknowledge {}",
                list(acknowledged, |(task, number), f| write!(f, "{task} {}", sequence(*number)))
            )
        }
        Call::Reconcile { queries, .. } => write!(f, "reconcile {}", list(queries, |query, f| query.task.fmt(f))),
        Call::ControlTask { control, .. } => write!(f, "control {}", control.task),
        Call::ShutdownExecutor { executor, .. } => write!(f, "shut down {executor}"),
        Call::SendMessage { executor, .. } => write!(f, "message for {executor}"),
        Call::Reserve { agent, reservation } => write!(f, "reserve {} on {agent}", reservation.id),
        Call::Unreserve { agent, reservation } => write!(f, "unreserve {reservation} on {agent}"),
        Call::UpdateFramework { .. } => f.write_str("update framework"),
        Call::Teardown => f.write_str("teardown"),
        Call::DestroyVolume { agent, volume } => write!(f, "destroy {volume} on {agent}"),
        Call::WriteState { version, changes } => write!(f, "write version {version} {changes:?}"),
        Call::KeepAlive => f.write_str("keep alive"),
        Call::Explain(_) => f.write_str("explain"),
    })
}

fn accept(accept: &Accept) -> impl Display {
    brief(move |f| {
        write!(f, "{}{}", accept.request, if accept.all_or_nothing { " as a whole" } else { "" })?;
        for acceptance in accept.acceptances.iter().take(ITEMS_MAX) {
            let tasks: Vec<_> =
                acceptance.launches.iter().flat_map(|launch| &launch.tasks).map(|task| &task.id).collect();
            write!(f, " {}: {}", names(&acceptance.offers), names(&tasks))?;
        }
        Ok(())
    })
}

/// What came of a call.
pub fn reply(reply: &Result<Reply, Refusal>) -> impl Display {
    brief(move |f| match reply {
        Ok(Reply::Verdicts(verdicts)) => {
            write!(
                f,
                "verdicts {}",
                list(verdicts, |verdict, f| match &verdict.result {
                    Ok(()) => write!(f, "{} accepted", verdict.task),
                    Err(rejection) => write!(f, "{} {:?}", verdict.task, rejection.kind),
                })
            )
        }
        Ok(Reply::Declined(count)) => write!(f, "{count} declined"),
        Ok(Reply::Answers { answers, .. }) => write!(
            f,
            "answers {}",
            list(answers, |answer, f| match answer {
                Answer::Status(status) => write!(f, "{} {}", status.task, status.state),
                Answer::Recovering { task, .. } => write!(f, "{task} recovering"),
            })
        ),
        Ok(Reply::Sent(sent)) => write!(f, "sent: {sent}"),
        Ok(Reply::Explanation(explanation)) => f.write_str(&explanation.summary),
        Ok(Reply::Done) => f.write_str("done"),
        Err(refusal) => write!(f, "refused: {refusal}"),
    })
}

/// What came of a call, with the reasons of what was refused.
pub fn reply_in_full(result: &Result<Reply, Refusal>) -> impl Display {
    brief(move |f| match result {
        Ok(Reply::Verdicts(verdicts)) => {
            for (index, verdict) in verdicts.iter().enumerate() {
                let separator = if index > 0 { "; " } else { "" };
                match &verdict.result {
                    Ok(()) => write!(f, "{separator}{} accepted", verdict.task)?,
                    Err(Rejection { kind, field, message, .. }) => {
                        write!(f, "{separator}{} {kind:?} {field}: {message}", verdict.task)?;
                    }
                }
            }
            Ok(())
        }
        other => reply(other).fmt(f),
    })
}

/// What came of an operator's call.
pub fn operator_reply(result: &Result<OperatorReply, Refusal>) -> impl Display {
    brief(move |f| match result {
        Ok(OperatorReply::Explanation(explanation)) => f.write_str(&explanation.summary),
        Ok(OperatorReply::Demand(explanation)) => f.write_str(&explanation.room),
        Ok(OperatorReply::Shares(shares)) => write!(f, "the shares of {} roles", shares.len()),
        Ok(OperatorReply::OtherWork(work)) => write!(f, "the work of {} owners", work.held.len()),
        Ok(OperatorReply::Killed(framework)) => write!(f, "killed a task of {framework}"),
        Ok(OperatorReply::Located { framework, agent, .. }) => write!(f, "a task of {framework} on {agent}"),
        Ok(OperatorReply::VolumeLocated { .. }) => f.write_str("a volume"),
        Ok(OperatorReply::Recovering) => f.write_str("not known while agents return"),
        Ok(OperatorReply::VolumesIncomplete) => f.write_str("agents may still report volumes"),
        Ok(OperatorReply::Done) => f.write_str("done"),
        Err(refusal) => write!(f, "refused: {refusal}"),
    })
}

/// What a scheduler is told.
pub fn event(event: &Event) -> impl Display {
    brief(move |f| match event {
        Event::Subscribed { framework, session, resumed, .. } => {
            write!(f, "subscribed {framework} as {session}{}", if *resumed { ", resumed" } else { "" })
        }
        Event::Offers(offers, _) => {
            write!(
                f,
                "offers {}",
                list(offers, |offer, f| write!(f, "{} of {} {}", offer.id, offer.agent, offer.resources))
            )
        }
        Event::Rescinded(offers) => write!(f, "rescinded {}", names(offers)),
        Event::Updates(updates) => write!(f, "updates {}", list(updates, |update, f| status(update).fmt(f))),
        Event::Message { executor, .. } => write!(f, "message of {executor}"),
        Event::Failure { agent, executor, .. } => match executor {
            Some(executor) => write!(f, "executor {executor} on {agent} is lost"),
            None => write!(f, "agent {agent} is lost"),
        },
        Event::Release(all) => write!(f, "release {}", list(all, |one, f| one.task.fmt(f))),
        Event::AgentNotices(all) => write!(f, "notices of {}", list(&all.notices, |one, f| one.agent.fmt(f))),
        Event::Heartbeat => f.write_str("heartbeat"),
        Event::Standby { framework, .. } => write!(f, "standby of {framework}"),
        Event::StoredState { version, entries } => write!(f, "state of version {version} {entries:?}"),
        Event::Closed { reason, .. } => write!(f, "closed: {reason:?}"),
    })
}

/// What a master stores.
pub fn fact(fact: &Fact) -> impl Display {
    brief(move |f| match fact {
        Fact::AgentAdmitted { agent, info } => write!(f, "agent {agent} ({}) admitted", info.hostname),
        Fact::AgentMarkedUnreachable { agent, .. } => write!(f, "agent {agent} unreachable"),
        Fact::AgentMarkedReachable { agent } => write!(f, "agent {agent} reachable"),
        Fact::AgentGenerationSeen { agent, generation } => write!(f, "agent {agent} has generation {generation}"),
        Fact::AgentMarkedGone { agent, .. } => write!(f, "agent {agent} gone"),
        Fact::ClusterAdopted { above } => write!(f, "cluster adopted, above epoch {above}"),
        Fact::AgentForgotten { agent } => write!(f, "agent {agent} forgotten"),
        Fact::AgentDeactivated { agent } => write!(f, "agent {agent} deactivated"),
        Fact::AgentReactivated { agent } => write!(f, "agent {agent} reactivated"),
        Fact::AgentDrainBegun { agent, .. } => write!(f, "agent {agent} drains"),
        Fact::AgentDrained { agent } => write!(f, "agent {agent} drained"),
        Fact::AgentMaintenanceScheduled { agent, .. } => write!(f, "maintenance of agent {agent} scheduled"),
        Fact::AgentMaintenanceEnded { agent } => write!(f, "maintenance of agent {agent} ended"),
        Fact::FrameworkRegistered { info, incarnation, .. } => {
            let id = info.id.as_ref().map_or("?", |id| id.as_str());
            write!(f, "framework {id} ({}) registered, incarnation {incarnation}", info.name)
        }
        Fact::FrameworkDisconnected { framework, remaining } => {
            write!(f, "framework {framework} disconnected, {} left", crate::kernel::time::seconds(*remaining))
        }
        Fact::FrameworkNamed { framework, scheduler } => {
            write!(
                f,
                "framework {framework} named, with scheduler {}",
                scheduler.as_ref().map_or("none", |id| id.as_str())
            )
        }
        Fact::StateWritten { framework, version, .. } => write!(f, "framework {framework} wrote version {version}"),
        Fact::FrameworkHandedOver { framework } => write!(f, "framework {framework} handed over"),
        Fact::FrameworkConnected { framework } => write!(f, "framework {framework} connected"),
        Fact::FrameworkRemoved { framework } => write!(f, "framework {framework} removed"),
        Fact::AgentReserved { agent, reservation, .. } => {
            write!(f, "{} of agent {agent} reserved", reservation.makes())
        }
        Fact::AgentUnreserved { agent, reservation } => write!(f, "{reservation} of agent {agent} given back"),
        Fact::AgentVolumesDiscarded { agent, volumes } => write!(f, "{} of agent {agent} discarded", names(volumes)),
        Fact::AgentVolumesWiped { agent, volumes } => write!(f, "{} of agent {agent} wiped", names(volumes)),
        Fact::AccessChanged { key, .. } => write!(f, "access {key}"),
        Fact::ServerChanged(server) => write!(f, "server {}", server.0.address),
        Fact::RoleUpdated { role, weight_milli, limit, guarantee, .. } => {
            write!(f, "role {role} updated, weight {weight_milli}, limit {limit}")?;
            if guarantee.is_empty() { Ok(()) } else { write!(f, ", guarantee {guarantee}") }
        }
    })
}
