//! The calls of a scheduler.

use crate::Result;
use proffer_framework::{
    Acceptance, AgentId, Attributes, Command, ContainerStatus, Context, Credit, Demand, DrainPolicy, ExecutorInfo,
    Explanation, Filters, Framework, FrameworkInfo, Handle, KillPolicy, Launch, Offer, Query, Rejection,
    ReservationInfo, Role, Scalar, Scheduler, State, Subject, TaskId, TaskInfo, TaskQueue, TaskStatus, Wall, Wants,
    constraints::OfferConstraints, operator::Credential,
};
use std::time::Duration;

fn reservation() -> Result<ReservationInfo> {
    let volumes = [("data".parse()?, Scalar::from_units(10))].into();
    Ok(ReservationInfo { id: "db".parse()?, role: Role::new("shop")?, resources: "cpus:1".parse()?, volumes })
}

pub async fn run(scheduler: &mut impl Scheduler, time: Duration) -> Result {
    let builder = Framework::builder("all").master("127.0.0.1:5050").roles(["shop"]).suppressed(["shop"]).user("ann");
    let builder = builder.failover_timeout(time).connect_timeout(time).webui_url("http://localhost").label("a", "1");
    let builder = builder.constraints("shop", OfferConstraints::default()).small_offers().skip_reservations();
    let builder = builder.credit(1, 1).drain_policy(DrainPolicy::MoveTasks).id_file("id").incarnation(1);
    let builder = builder.id_in_zookeeper("zk://127.0.0.1:2181/all").named();
    let builder = builder.credential(Credential::of_token("text".parse()?, "the settings"));
    let framework = builder.explicit_acknowledgements().tasks_max(1).build()?;
    let _: Option<u64> = framework.handle().superseded_by();
    Ok(framework.run(scheduler).await?)
}

pub fn launch(context: &mut Context<'_>, offer: &Offer, task: &TaskInfo) -> Result {
    let _: &Attributes = &offer.agent_info.attributes;
    let (id, command, resources) = ("mine".parse()?, Command::default(), "cpus:1".parse()?);
    let executor = ExecutorInfo { id, name: "mine".into(), command, resources, data: Vec::new() };
    context.send_message(offer.agent.clone(), executor.id.clone(), Vec::new());
    context.shutdown_executor(offer.agent.clone(), executor.id.clone());
    context.launch(offer, [task.clone()]);
    context.launch_all(std::slice::from_ref(offer), [task.clone()]);
    context.launch_group(offer, [task.clone()]);
    context.launch_with(offer, executor, [task.clone()]);
    let launches = vec![Launch { executor: None, tasks: vec![task.clone().into()], group: false }];
    let acceptance = Acceptance { offers: vec![offer.id.clone()], launches, filters: Filters::default() };
    context.accept(acceptance.clone());
    context.accept_all_or_nothing(vec![acceptance]);
    context.decline(offer);
    context.decline_for([offer.id.clone()], context.now());
    context.reserve(offer.agent.clone(), reservation()?);
    context.destroy_volume(offer.agent.clone(), "data".parse()?);
    context.unreserve(offer.agent.clone(), reservation()?.id);
    context.set_demands([Demand::new("work", &task.resources, 1)]);
    Ok(())
}

pub fn control(context: &mut Context<'_>, status: &TaskStatus, framework: FrameworkInfo) {
    let _: (Wall, &Option<ContainerStatus>) = (status.timestamp, &status.container);
    context.acknowledge(status);
    context.reconcile([Query { task: status.task.clone(), agent: None }]);
    context.kill(status.task.clone());
    context.kill_all([status.task.clone()], KillPolicy::UNDRAINED);
    context.suppress();
    context.revive();
    context.suppress_roles([Role::any()]);
    context.revive_roles([Role::any()]);
    context.set_roles([Role::any()]);
    context.release_on_request();
    context.update_framework(framework, Wants { credit: Credit { offers: 1, updates: 1 }, ..Wants::default() });
    context.after(Duration::ZERO, 0);
    context.handle().wake();
    context.stop();
    context.teardown();
}

pub fn store(context: &mut Context<'_>) -> Result {
    let state: &mut State = context.state().ok_or("the framework has no lasting name")?;
    state.put("tasks/1", "launched");
    let _: Option<&[u8]> = state.get("tasks/1");
    let _: Vec<(&str, &[u8])> = state.with_prefix("tasks/").collect();
    let _: bool = state.bytes() < State::BYTES_MAX;
    state.remove("tasks/1");
    Ok(())
}

pub async fn ask(handle: &Handle, agent: AgentId, task: TaskId) -> Result {
    let _: Explanation = handle.explain(Subject::Task(task.clone())).await?;
    handle.kill(vec![task], KillPolicy::default()).await?;
    handle.send_message(agent.clone(), "mine".parse()?, Vec::new()).await?;
    handle.shutdown_executor(agent.clone(), "mine".parse()?).await?;
    let reservation = reservation()?;
    handle.reserve(agent.clone(), reservation.clone()).await?;
    handle.destroy_volume(agent.clone(), "data".parse()?).await?;
    handle.unreserve(agent, reservation.id).await?;
    handle.stored().await?;
    handle.stop().await?;
    Ok(handle.teardown().await?)
}

pub fn queue(context: &mut Context<'_>, task: &TaskInfo, status: TaskStatus, rejection: &Rejection) -> Result {
    let mut queue = TaskQueue::open("queue")?.without_size_warning();
    queue.push(task.clone());
    queue.offers(context, &[]);
    let _: Option<TaskStatus> = queue.update(context, status);
    let _: Option<TaskId> = queue.rejected(context, task.id.clone(), rejection);
    queue.cancel(context, &task.id);
    queue.after_events(context);
    let _: (usize, usize, usize, bool) = (queue.len(), queue.waiting(), queue.running(), queue.is_empty());
    Ok(())
}
