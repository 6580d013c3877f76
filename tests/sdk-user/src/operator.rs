//! The calls of a tool.

use crate::Result;
use proffer_framework::{
    Explanation, MasterAddress,
    operator::{Channel, Credential, FileWanted, Files, Operator, OperatorError, Streaming, TaskFilter, v1},
};

pub fn connect(credential: Credential) -> Result<[Operator; 2]> {
    let (masters, one) = (MasterAddress::list("127.0.0.1:5050")?, MasterAddress::default());
    let _: (bool, &str, Channel) = (one.is_elected(), one.as_str(), proffer_framework::channel(&one));
    Ok([Operator::new(one).with_credential(credential), Operator::of(masters).on_wait(|_| ())])
}

pub async fn read(operator: &mut Operator, filter: &TaskFilter, file: &FileWanted) -> Result {
    let _: (Vec<v1::AgentRecord>, Vec<v1::FrameworkRecord>) = (operator.agents().await?, operator.frameworks().await?);
    let _: (Vec<v1::TaskRecord>, Vec<v1::Offer>) = (operator.tasks(filter).await?, operator.offers().await?);
    let _: (Vec<v1::RoleRecord>, Vec<v1::VolumeRecord>) = (operator.roles().await?, operator.volumes().await?);
    let _: (v1::Cluster, Option<v1::ListVolumesResponse>) = (operator.cluster().await?, operator.volume_list().await?);
    let _: v1::ClusterStatus = operator.status().await?;
    let _: Streaming<v1::WatchEvent> = operator.watch(&[]).await?;
    let _: [Explanation; 2] = [operator.explain_framework("f").await?, operator.explain_task("t").await?];
    let _: [Explanation; 2] = [operator.explain_role("r").await?, operator.explain_agent("a").await?];
    let _: Vec<v1::FileEntry> = operator.list_files(file).await?;
    let _: bool = operator.has_files(file).await?;
    let _: [Files; 2] = [operator.read_file(file).await?, operator.follow_file(file).await?];
    let [mut output, _] = [operator.read_output(file).await?, operator.follow_output(file).await?];
    let _: bool = output.next().await.is_err_and(|error: OperatorError| error.is_passing());
    operator.leader_changed().await;
    let _: &MasterAddress = operator.master();
    Ok(())
}

pub async fn change(operator: &mut Operator) -> Result {
    operator.deactivate_agent("a").await?;
    operator.drain_agent(v1::DrainAgentRequest::default()).await?;
    operator.drain_agent_after_jobs(v1::DrainAgentRequest::default()).await?;
    operator.reactivate_agent("a").await?;
    operator.mark_agent_gone("a").await?;
    operator.reserve("a", v1::ReservationInfo::default()).await?;
    operator.unreserve("a", "db").await?;
    operator.remove_volume("a", "data").await?;
    operator.schedule_maintenance(v1::ScheduleMaintenanceRequest::default()).await?;
    operator.cancel_maintenance(&[]).await?;
    operator.update_role(v1::UpdateRoleRequest::default()).await?;
    operator.kill(v1::KillTaskRequest::default()).await?;
    operator.hand_over("f", "ann").await?;
    operator.accept_framework("f").await?;
    operator.hand_over_all("u", "ann").await?;
    operator.teardown("f").await?;
    operator.access(|mut client| async move { client.who_am_i(v1::WhoAmIRequest {}).await }).await?;
    let client = v1::access_service_client::AccessServiceClient::new;
    operator.call(|channel: Channel| async move { client(channel).who_am_i(v1::WhoAmIRequest {}).await }).await?;
    Ok(())
}
