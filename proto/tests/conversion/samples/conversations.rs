//! What is said in each conversation.

use super::*;
use proptest::{
    collection::{btree_map, vec},
    option,
};
use proto_types::{
    AgentCondition, ConditionKind, Epoch, ExecutorId, FrameworkId, GpuDevice, Rejection, RejectionKind, SessionId,
    TaskId, TaskInfo, TaskKey, TaskOptions,
    agent::Drain,
    capabilities::Capabilities,
    control::{PreemptionSignal, TaskControl},
    demand::{Demand, KeptFor, KeptRoom, OfferDetails, ReleaseRequest, SetDemands},
    drain::{AgentNotice, AgentNotices, DrainPolicy},
    executor_messages::{FromExecutor, NumberedStatus, Subscription, TaskLaunch, ToExecutor},
    files::{FileAction, FileRequest, OpenData},
    link::{
        AgentExecutor, AgentLaunch, AgentTask, ExecutorMessage, FromAgent, KeptPlace, KillCause, PastTask,
        RefusedReason, Registration, ToAgent,
    },
    reconcile::{Answer, Query},
    registry::{Fact, RegistryChange},
    scheduling::{
        Accept, Acceptance, CREDIT_MAX, Call, CloseReason, Credit, Event, Explanation, NumberedEvent, ReasonLine,
        Refusal, Reply, Resume, Subject, Subscribe, Wants,
    },
    verdict::TaskVerdict,
};
use std::{collections::BTreeSet, path::PathBuf, sync::Arc};

/// What a framework with these roles wants.
fn wants(roles: Vec<Role>) -> impl Strategy<Value = Wants> {
    let suppressed = prop::sample::subsequence(roles.clone(), 0..=roles.len());
    let constraints = btree_map(prop::sample::select(roles), offer_constraints(), 0..3);
    let credit = (1..=CREDIT_MAX, 1..=CREDIT_MAX).prop_map(|(offers, updates)| Credit { offers, updates });
    (suppressed, constraints, credit).prop_map(|(suppressed, constraints, credit)| Wants {
        suppressed,
        constraints,
        credit,
    })
}

fn resume() -> impl Strategy<Value = Resume> {
    (id(), any::<u64>()).prop_map(|(session, after_event)| Resume { session, after_event })
}

/// Subscriptions.
pub(crate) fn subscribe() -> impl Strategy<Value = Subscribe> {
    roles().prop_flat_map(|roles| {
        let ids = (option::of(id()), option::of(id()));
        (framework_info(roles.clone()), any::<u64>(), ids, wants(roles), option::of(resume()), drain_policy()).prop_map(
            |(framework, incarnation, (scheduler, cluster), wants, resume, drain_policy)| Subscribe {
                small_offers: incarnation % 2 == 0,
                skips_reservations: incarnation % 3 == 0,
                by_name: incarnation % 5 == 0,
                state_version: (incarnation % 7 == 0).then_some(incarnation),
                drain_policy,
                framework,
                incarnation,
                scheduler,
                cluster,
                wants,
                resume,
            },
        )
    })
}

fn accept() -> impl Strategy<Value = Accept> {
    let acceptance = (vec(launch(String::new()), 0..3), filters());
    (id(), vec(acceptance, 1..3), any::<bool>()).prop_map(|(request, acceptances, all_or_nothing)| {
        let mut numbers = 0..;
        let mut unique = move || numbers.next().unwrap_or(0);
        let acceptances = acceptances.into_iter().map(|(launches, filters)| {
            let offers = (0..2).map(|_| format!("offer {}", unique()).parse().unwrap()).collect();
            let launches = launches.into_iter().map(|mut launch| {
                for task in &mut launch.tasks {
                    Arc::make_mut(task).id = format!("task {}", unique()).parse().unwrap();
                }
                launch
            });
            Acceptance { offers, launches: launches.collect(), filters }
        });
        Accept { request, acceptances: acceptances.collect(), all_or_nothing, malformed: BTreeSet::new() }
    })
}

/// Calls.
pub(crate) fn call() -> impl Strategy<Value = (SessionId, Call)> {
    let update = roles().prop_flat_map(|roles| {
        (framework_info(roles.clone()), wants(roles))
            .prop_map(|(framework, wants)| Call::UpdateFramework { framework: Box::new(framework), wants })
    });
    let subject = prop_oneof![
        Just(Subject::Framework),
        id().prop_map(Subject::Task),
        (resources(), option::of(role())).prop_map(|(resources, role)| Subject::Shape { resources, role }),
    ];
    let query = (id(), option::of(id())).prop_map(|(task, agent)| Query { task, agent });
    let call = prop_oneof![
        accept().prop_map(Call::Accept),
        (vec(id(), 0..3), filters()).prop_map(|(offers, filters)| Call::Decline { offers, filters }),
        roles().prop_map(Call::Revive),
        roles().prop_map(Call::Suppress),
        (any::<u64>(), vec(demand(), 0..2), any::<bool>()).prop_map(|(version, demands, releases_tasks)| {
            Call::SetDemands(SetDemands { version, demands, releases_tasks })
        }),
        (vec(id(), 0..3), kill_policy()).prop_map(|(tasks, policy)| Call::Kill { tasks, policy }),
        vec((id(), 1..=u64::MAX), 0..3).prop_map(Call::Acknowledge),
        (vec(query, 0..3), option::of(id())).prop_map(|(queries, after)| Call::Reconcile { queries, after }),
        (id(), id(), data()).prop_map(|(agent, executor, data)| Call::SendMessage { agent, executor, data }),
        (id(), control()).prop_map(|(agent, control)| Call::ControlTask { agent, control }),
        (id(), reservation_info()).prop_map(|(agent, info)| Call::Reserve { agent, reservation: Box::new(info) }),
        (id(), id()).prop_map(|(agent, executor)| Call::ShutdownExecutor { agent, executor }),
        (id(), id()).prop_map(|(agent, reservation)| Call::Unreserve { agent, reservation }),
        update,
        Just(Call::Teardown),
        Just(Call::KeepAlive),
        (id(), id()).prop_map(|(agent, volume)| Call::DestroyVolume { agent, volume }),
        (any::<u64>(), state_changes()).prop_map(|(version, changes)| Call::WriteState { version, changes }),
        subject.prop_map(Call::Explain),
    ];
    (id(), call)
}

fn demand() -> BoxedStrategy<Demand> {
    let agents = (vec(id(), 0..3), vec(id(), 0..3), option::of(1..9_u32));
    let times = (option::of(duration()), option::of(unavailability()));
    (option::of(role()), agents, times, vec(id(), 0..3), any::<[bool; 5]>())
        .prop_map(|(role, (agents, excluded, per_agent), times, replaces, flags)| {
            let mut demand = Demand::new("job 17", &"cpus:1.5;licence:1".parse().unwrap(), 3);
            demand.role = role;
            demand.per_agent = per_agent;
            demand.replaces = replaces;
            demand.agents = agents.into_iter().collect();
            demand.excluded_agents = excluded.into_iter().collect();
            (demand.time_limit, demand.period) = times;
            [demand.all_at_once, demand.whole_agents, demand.offer_parts, demand.delayed, demand.service] = flags;
            demand.hosts = demand.period.map(|_| "n[1-4]".to_owned());
            let uneven = demand.agents.iter().filter(|_| demand.all_at_once);
            demand.resources_by_agent = uneven.map(|agent| (agent.clone(), demand.resources.times(2))).collect();
            demand
        })
        .boxed()
}

fn offer_with_details() -> BoxedStrategy<Event> {
    (offer(), vec(id(), 0..3), id(), quantities(), option::of(duration()), conditions())
        .prop_map(|(offer, executors, task, amounts, limit, conditions)| {
            let mut details = OfferDetails::new(offer.id.clone());
            details.executors = executors;
            details.time_limit = limit;
            details.conditions = conditions;
            let purposes = [KeptFor::Demand("/db".to_owned()), KeptFor::PlaceOf(task)];
            details.kept = purposes.map(|purpose| KeptRoom::new(purpose, amounts.clone())).into();
            Event::Offers(vec![offer], vec![details])
        })
        .boxed()
}

/// Events.
pub(crate) fn event() -> impl Strategy<Value = NumberedEvent> {
    let reason = prop::sample::select(vec![
        CloseReason::Superseded,
        CloseReason::Reconnected,
        CloseReason::Removed,
        CloseReason::TooSlow,
        CloseReason::LeadershipLost,
    ]);
    let subscribed = (id(), id(), id(), duration(), any::<bool>(), text()).prop_map(
        |(framework, session, cluster, heartbeat_interval, resumed, version)| Event::Subscribed {
            framework,
            session,
            cluster,
            heartbeat_interval,
            resumed,
            version,
            capabilities: Capabilities::MASTER,
        },
    );
    let event = prop_oneof![
        subscribed,
        vec(offer(), 0..3).prop_map(|offers| Event::Offers(offers, Vec::new())),
        offer_with_details(),
        vec((id(), option::of(duration())).prop_map(|(task, within)| ReleaseRequest::new(task, within)), 0..3)
            .prop_map(Event::Release),
        vec(id(), 0..3).prop_map(Event::Rescinded),
        vec(task_status(), 0..3).prop_map(Event::Updates),
        (id(), id(), data()).prop_map(|(agent, executor, data)| Event::Message { agent, executor, data }),
        (id(), option::of(id()), text()).prop_map(|(agent, executor, message)| Event::Failure {
            agent,
            executor,
            message
        }),
        agent_notices().prop_map(Event::AgentNotices),
        Just(Event::Heartbeat),
        (id(), duration()).prop_map(|(framework, heartbeat_interval)| Event::Standby { framework, heartbeat_interval }),
        (any::<u64>(), state_changes()).prop_map(|(version, entries)| Event::StoredState { version, entries }),
        (reason, text()).prop_map(|(reason, message)| Event::Closed { reason, message }),
    ];
    (any::<u64>(), any::<u64>(), event).prop_map(|(number, epoch, event)| NumberedEvent {
        number,
        epoch: Epoch(epoch),
        event,
    })
}

/// Verdicts.
pub(crate) fn verdicts() -> impl Strategy<Value = Vec<TaskVerdict>> {
    let kind = prop::sample::select(vec![
        RejectionKind::Invalid,
        RejectionKind::OfferGone,
        RejectionKind::Conflict,
        RejectionKind::AgentGone,
        RejectionKind::GangAborted,
        RejectionKind::OutcomeUnknown,
        RejectionKind::Unauthorized,
    ]);
    let rejection = (kind, text(), text(), resources()).prop_map(|(kind, field, message, free)| Rejection {
        kind,
        field,
        message,
        free: (kind == RejectionKind::Conflict).then_some(free),
    });
    let verdict = (id(), option::of(rejection))
        .prop_map(|(task, rejection)| TaskVerdict { task, result: rejection.map_or(Ok(()), Err) });
    vec(verdict, 0..3)
}

/// Answers to questions about tasks.
pub(crate) fn answers() -> impl Strategy<Value = Reply> {
    let answer = prop_oneof![
        task_status().prop_map(Answer::Status),
        (id(), duration()).prop_map(|(task, retry_after)| Answer::Recovering { task, retry_after }),
    ];
    (vec(answer, 0..3), any::<bool>()).prop_map(|(answers, more)| Reply::Answers { answers, more, incomplete: false })
}

/// Explanations.
pub(crate) fn explanation() -> impl Strategy<Value = Reply> {
    let code = prop::sample::select(vec!["insufficient", "filtered", "limit", "of a newer master"]);
    let line = (code, text(), any::<u32>()).prop_map(|(code, message, agents)| ReasonLine {
        code: code.into(),
        message,
        agents,
    });
    (text(), vec(line, 0..3)).prop_map(|(summary, reasons)| Reply::Explanation(Explanation { summary, reasons }))
}

/// Refusals.
pub(crate) fn refusal() -> impl Strategy<Value = Refusal> {
    prop_oneof![
        (text(), text()).prop_map(|(field, message)| Refusal::Invalid { field, message }),
        id().prop_map(Refusal::StaleSession),
        (any::<u64>(), any::<u64>()).prop_map(|(current, given)| Refusal::Superseded { current, given }),
        id().prop_map(Refusal::FrameworkRemoved),
        (id(), id()).prop_map(|(here, theirs)| Refusal::WrongCluster { here, theirs }),
        text().prop_map(Refusal::NotFound),
        text().prop_map(Refusal::Unauthorized),
        text().prop_map(Refusal::Ambiguous),
        text().prop_map(Refusal::Conflict),
    ]
}

fn key() -> impl Strategy<Value = TaskKey> {
    (id(), id()).prop_map(|(framework, task)| TaskKey { framework, task })
}

fn held_task() -> impl Strategy<Value = AgentTask> {
    let described = option::of(task_info());
    (id(), id::<ExecutorId>(), id::<TaskId>(), role(), described).prop_flat_map(
        |(framework, executor, task, role, info)| {
            let of = || task_status_of(Just(task.clone()));
            let key = TaskKey { framework, task: task.clone() };
            let info = info.map(|info| Arc::new(TaskInfo { id: task.clone(), ..info }));
            (of(), vec(of(), 0..3)).prop_map(move |(latest, unacknowledged)| AgentTask {
                key: key.clone(),
                executor: executor.clone(),
                role: role.clone(),
                info: info.clone(),
                latest,
                unacknowledged,
            })
        },
    )
}

fn registration() -> impl Strategy<Value = Registration> {
    let executor = (id::<FrameworkId>(), executor_info(), role()).prop_map(|(framework, info, role)| AgentExecutor {
        framework,
        info,
        role,
    });
    let info = agent_info(resources());
    let held = (vec(held_task(), 0..3), vec(executor, 0..2), vec(kept_place(), 0..2), vec(volume_info(), 0..2));
    let machine = (conditions(), "[a-f-]{0,36}", any::<bool>(), any::<u64>()).boxed();
    (option::of(id()), option::of(id()), info, any::<u64>(), held, any::<u32>(), machine).prop_map(
        |(
            id,
            cluster,
            info,
            epoch,
            (tasks, executors, places, volumes),
            task_format,
            (conditions, boot, was_refused_as_copy, generation),
        )| Registration {
            conditions,
            boot: proto_types::link::Boot { id: boot, was_refused_as_copy, generation },
            id,
            cluster,
            info,
            epoch: Epoch(epoch),
            tasks,
            executors,
            task_format,
            capabilities: Capabilities::AGENT,
            places,
            volumes,
        },
    )
}

fn conditions() -> BoxedStrategy<Vec<AgentCondition>> {
    let condition = (prop::sample::select(ConditionKind::ALL), text(), text());
    vec(condition.prop_map(|(kind, subject, message)| AgentCondition::new(kind, &subject, &message)), 0..3).boxed()
}

fn volume_info() -> impl Strategy<Value = proto_types::VolumeInfo> {
    let size = (1..1_000_000_u64).prop_map(proto_types::Scalar::from_units);
    (id(), option::of(id()), option::of(role()), option::of(size), option::of("/[a-z]{1,8}"), option::of(id()))
        .prop_map(|(id, reservation, role, size, app, owner)| proto_types::VolumeInfo {
            resources: if size.is_some() { "cpus:1;ports:[5-6]".parse().unwrap() } else { Default::default() },
            id,
            reservation,
            role,
            size,
            path: app.clone(),
            note: app.clone(),
            framework: size.and_then(|_| "F1-1".parse().ok()),
            app,
            owner,
        })
}

fn kept_place() -> impl Strategy<Value = KeptPlace> {
    let remaining = (0..=600_000_u64).prop_map(std::time::Duration::from_millis);
    (id(), id(), role(), resources(), remaining)
        .prop_map(|(framework, task, role, resources, remaining)| KeptPlace {
            key: TaskKey { framework, task },
            role,
            resources,
            remaining,
        })
        .boxed()
}

fn control() -> impl Strategy<Value = TaskControl> {
    let seconds = || any::<u32>().prop_map(u64::from);
    let preemption = (1..=64, seconds()).prop_map(|(signal, grace_seconds)| PreemptionSignal { signal, grace_seconds });
    (id(), any::<u32>(), option::of(seconds()), any::<bool>(), option::of(preemption), any::<bool>())
        .prop_map(|(task, number, time_limit_seconds, is_suspended, preemption, drops_successors)| TaskControl {
            task,
            number,
            time_limit_seconds,
            is_suspended,
            preemption,
            drops_successors,
        })
        .boxed()
}

fn past_task() -> impl Strategy<Value = PastTask> {
    (id(), id(), role(), text(), resources(), task_status()).prop_map(
        |(framework, executor, role, name, resources, latest)| PastTask {
            key: TaskKey { framework, task: latest.task.clone() },
            executor,
            role,
            options: TaskOptions { owner: Some(name.clone()), ..TaskOptions::default() },
            name,
            resources,
            latest,
        },
    )
}

fn executor_message() -> impl Strategy<Value = ExecutorMessage> {
    (id(), id(), data()).prop_map(|(framework, executor, data)| ExecutorMessage { framework, executor, data })
}

/// What agents say.
pub(crate) fn from_agent() -> impl Strategy<Value = FromAgent> {
    prop_oneof![
        // Together they would not fit on the stack of a test.
        registration().prop_map(|registration| FromAgent::Register(Box::new(registration))).boxed(),
        vec((id(), task_status()), 0..3).prop_map(FromAgent::Updates),
        (any::<u64>(), conditions(), any::<u64>()).prop_map(|(number, conditions, generation)| FromAgent::Pong {
            number,
            conditions,
            generation
        }),
        (word(), any::<bool>()).prop_map(|(name, is_known)| FromAgent::UserLookedUp { name, is_known }),
        executor_message().prop_map(FromAgent::Message),
        vec(id(), 0..3).prop_map(FromAgent::VolumesWiped),
        vec(past_task(), 0..3).prop_map(FromAgent::Past).boxed(),
        (id(), id(), text()).prop_map(|(framework, executor, message)| FromAgent::ExecutorExited {
            framework,
            executor,
            message
        }),
    ]
}

/// What agents are told.
pub(crate) fn to_agent() -> impl Strategy<Value = ToAgent> {
    let reason = prop::sample::select(vec![
        RefusedReason::WrongCluster,
        RefusedReason::Gone,
        RefusedReason::Invalid,
        RefusedReason::NotLeader,
        RefusedReason::Copy,
    ]);
    let launch = (id(), option::of("[a-z]{1,6}"), role(), launch("task".to_owned()))
        .prop_map(|(framework, user, role, launch)| AgentLaunch { framework, user, role, launch });
    prop_oneof![
        (id(), id(), duration(), any::<u32>(), duration(), any::<u32>()).prop_map(
            |(id, cluster, ping_interval, ping_misses, reconnect_within, past_tasks_max)| {
                ToAgent::Registered { id, cluster, ping_interval, ping_misses, reconnect_within, past_tasks_max }
            }
        ),
        (reason, text()).prop_map(|(reason, message)| ToAgent::Refused { reason, message }),
        launch.prop_map(|launch| ToAgent::Launch(Box::new(launch))),
        (
            id(),
            vec(id(), 0..3),
            kill_policy(),
            option::of(duration()),
            option::of(prop_oneof![Just(KillCause::Reclaim), Just(KillCause::Drain)])
        )
            .prop_map(|(framework, tasks, policy, max_grace, cause)| ToAgent::Kill {
                framework,
                tasks,
                policy,
                max_grace,
                cause
            }),
        vec((key(), any::<u64>()), 0..3).prop_map(ToAgent::Acknowledge),
        prop_oneof![
            any::<u64>().prop_map(ToAgent::Ping),
            word().prop_map(ToAgent::LookUpUser),
            (id(), id()).prop_map(|(framework, executor)| ToAgent::ShutdownExecutor(framework, executor))
        ],
        id().prop_map(ToAgent::ShutdownFramework),
        executor_message().prop_map(ToAgent::Message),
        (id(), control()).prop_map(|(framework, control)| ToAgent::ControlTask(framework, control)),
        vec(id(), 0..3).prop_map(ToAgent::WipeVolumes),
    ]
}

/// Wishes for files.
pub(crate) fn open_data() -> impl Strategy<Value = OpenData> {
    let action = prop::sample::select(vec![FileAction::List, FileAction::Read, FileAction::Follow]);
    let path = prop_oneof![Just(String::new()), Just("stdout".to_owned()), "[a-z.]{1,3}/[a-z]{1,3}"];
    (word(), key(), path, action, any::<i64>(), option::of(1..=u64::MAX))
        .prop_filter("leads out", |request| !request.2.starts_with("../"))
        .prop_map(|(token, key, path, action, offset, length)| OpenData {
            token,
            request: FileRequest {
                whole: path == "stdout" && action != FileAction::List,
                key,
                path,
                action,
                offset,
                length,
            },
        })
}

fn numbered() -> impl Strategy<Value = NumberedStatus> {
    (1..=u64::MAX, task_status()).prop_map(|(number, status)| NumberedStatus { number, status })
}

/// What executors say.
pub(crate) fn from_executor() -> impl Strategy<Value = FromExecutor> {
    let subscription = (id(), id(), word(), vec(id(), 0..3), vec(numbered(), 0..3), any::<u32>()).prop_map(
        |(framework, executor, token, tasks, unacknowledged, pid)| Subscription {
            framework,
            executor,
            token,
            tasks,
            unacknowledged,
            pid,
            capabilities: Capabilities::EXECUTOR,
        },
    );
    prop_oneof![
        subscription.prop_map(FromExecutor::Subscribe),
        vec(numbered(), 0..3).prop_map(FromExecutor::Updates),
        data().prop_map(FromExecutor::Message),
    ]
}

/// What executors are told.
pub(crate) fn to_executor() -> impl Strategy<Value = ToExecutor> {
    let gpus = vec("GPU-[0-9a-f]{8}|[0-9]", 0..3)
        .prop_map(|names: Vec<String>| -> Vec<GpuDevice> { names.iter().map(|name| name.parse().unwrap()).collect() });
    let launch = (task_info(), "/[a-z]{1,3}/[a-z]{1,3}", option::of("[a-z]{1,6}"), any::<bool>(), gpus).prop_map(
        |(task, sandbox, user, adopt, gpus)| TaskLaunch {
            task: Arc::new(task),
            sandbox: PathBuf::from(sandbox),
            user,
            adopt,
            gpus,
        },
    );
    prop_oneof![
        (id(), text(), duration()).prop_map(|(agent, hostname, kill_grace)| ToExecutor::Subscribed {
            agent,
            hostname,
            kill_grace
        }),
        (vec(launch, 0..3), any::<bool>()).prop_map(|(tasks, group)| ToExecutor::Launch { tasks, group }),
        (vec(id(), 0..3), kill_policy()).prop_map(|(tasks, policy)| ToExecutor::Kill { tasks, policy }),
        vec((id(), any::<u64>()), 0..3).prop_map(ToExecutor::Acknowledged),
        data().prop_map(ToExecutor::Message),
        control().prop_map(ToExecutor::ControlTask),
        prop_oneof![
            option::of(duration()).prop_map(|grace| ToExecutor::Shutdown { grace }),
            Just(ToExecutor::FrameworkRemoved)
        ],
    ]
}

fn drain() -> impl Strategy<Value = Drain> {
    (option::of(duration()), option::of(wall()), any::<[bool; 3]>()).prop_map(|(max_grace, deadline, flags)| {
        let mut drain = Drain::default();
        drain.max_grace = max_grace;
        drain.deadline = deadline;
        [drain.mark_gone, drain.maintenance, drain.let_jobs_finish] = flags;
        drain
    })
}

fn state_changes() -> impl Strategy<Value = proto_types::stored_state::Changes> {
    let value = option::of(vec(any::<u8>(), 0..4).prop_map(Arc::<[u8]>::from));
    prop::collection::btree_map("[a-z/]{1,8}", value, 0..3).prop_map(proto_types::stored_state::Changes)
}

fn drain_policy() -> impl Strategy<Value = DrainPolicy> {
    prop::sample::select(vec![DrainPolicy::StopTasks, DrainPolicy::MoveTasks, DrainPolicy::FinishJobs])
}

fn agent_notices() -> impl Strategy<Value = AgentNotices> {
    let notice = (offer(), option::of(drain()))
        .prop_map(|(offer, drain)| AgentNotice::new(offer.agent, offer.agent_info, drain, offer.unavailability));
    (vec(notice, 0..3), any::<bool>()).prop_map(|(notices, snapshot)| AgentNotices::new(notices, snapshot))
}

/// What is stored.
pub(crate) fn registry_change() -> impl Strategy<Value = RegistryChange> {
    let registered = roles().prop_flat_map(framework_info).prop_flat_map(|info| {
        (id(), any::<u64>(), wall(), drain_policy(), vec(demand(), 0..2)).prop_map(
            move |(id, incarnation, registered, drain_policy, periods)| Fact::FrameworkRegistered {
                periods,
                drain_policy,
                info: Arc::new(proto_types::FrameworkInfo { id: Some(id), ..info.clone() }),
                incarnation,
                registered,
            },
        )
    });
    let fact = prop_oneof![
        (id(), agent_info(resources())).prop_map(|(agent, info)| Fact::AgentAdmitted { agent, info: Arc::new(info) }),
        (id(), wall()).prop_map(|(agent, since)| Fact::AgentMarkedUnreachable { agent, since }),
        id().prop_map(|agent| Fact::AgentMarkedReachable { agent }),
        (id(), wall(), any::<bool>()).prop_map(|(agent, since, timed_out)| Fact::AgentMarkedGone {
            agent,
            since,
            timed_out
        }),
        (id(), any::<u64>()).prop_map(|(agent, generation)| Fact::AgentGenerationSeen { agent, generation }),
        any::<u64>().prop_map(|above| Fact::ClusterAdopted { above: Epoch(above) }),
        id().prop_map(|agent| Fact::AgentForgotten { agent }),
        id().prop_map(|agent| Fact::AgentDeactivated { agent }),
        id().prop_map(|agent| Fact::AgentReactivated { agent }),
        (id(), drain()).prop_map(|(agent, drain)| Fact::AgentDrainBegun { agent, drain }),
        id().prop_map(|agent| Fact::AgentDrained { agent }),
        (id(), unavailability())
            .prop_map(|(agent, unavailability)| Fact::AgentMaintenanceScheduled { agent, unavailability }),
        id().prop_map(|agent| Fact::AgentMaintenanceEnded { agent }),
        registered,
        (id(), duration()).prop_map(|(framework, remaining)| Fact::FrameworkDisconnected { framework, remaining }),
        id().prop_map(|framework| Fact::FrameworkConnected { framework }),
        id().prop_map(|framework| Fact::FrameworkRemoved { framework }),
        id().prop_map(|framework| Fact::FrameworkHandedOver { framework }),
        (id(), option::of(id())).prop_map(|(framework, scheduler)| Fact::FrameworkNamed { framework, scheduler }),
        (id(), any::<u64>(), state_changes()).prop_map(|(framework, version, changes)| Fact::StateWritten {
            framework,
            version,
            changes
        }),
        (id(), reservation_info(), any::<Option<bool>>(), option::of(id())).prop_map(
            |(agent, info, by_scheduler, framework)| {
                Fact::AgentReserved { agent, reservation: Arc::new(info), by_scheduler, framework }
            }
        ),
        (id(), id()).prop_map(|(agent, reservation)| Fact::AgentUnreserved { agent, reservation }),
        (id(), vec(id(), 0..3)).prop_map(|(agent, volumes)| Fact::AgentVolumesDiscarded { agent, volumes }),
        (id(), vec(id(), 0..3)).prop_map(|(agent, volumes)| Fact::AgentVolumesWiped { agent, volumes }),
        (role(), any::<u64>(), limits(), quantities(), option::of(duration())).prop_map(
            |(role, weight_milli, limit, guarantee, reclaimable)| {
                Fact::RoleUpdated { role, weight_milli, limit, guarantee, reclaimable }
            }
        ),
    ];
    (id(), fact).prop_map(|(principal, fact)| RegistryChange { principal, fact })
}
