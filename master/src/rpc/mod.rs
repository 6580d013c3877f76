//! The gRPC services. They convert and authorise requests, and pass them to the driver.

mod access;
mod agent;
mod backup;
pub(crate) mod denied;
mod disconnect;
mod discovery;
mod dry_run;
mod exec;
mod history;
mod membership;
mod operator;
mod scheduler;
mod status;
mod usage;
mod watch;

pub(crate) use dry_run::without as dry_run_without;
pub(crate) use operator::OperatorHandler;

use crate::shared::Shared;
use proffer_proto::{
    convert::registration::AGENT_MESSAGE_BYTES_MAX,
    v1::{
        access_service_server::AccessServiceServer, agent_service_server::AgentServiceServer,
        membership_service_server::MembershipServiceServer, operator_service_server::OperatorServiceServer,
        scheduler_service_server::SchedulerServiceServer,
    },
};
use std::sync::Arc;
use tokio::sync::Semaphore;
use tonic::{server::NamedService, service::Routes};

/// The services of a master, and their names.
pub(crate) fn services(shared: &Shared) -> (Routes, [&'static str; 5]) {
    let Shared { handle, security, transfers, .. } = shared;
    let turns = Arc::new(Semaphore::new(agent::REGISTRATIONS_MAX));
    let agents = agent::AgentHandler {
        handle: Arc::clone(handle),
        security: Arc::clone(security),
        turns,
        transfers: Arc::clone(transfers),
    };
    let schedulers = scheduler::SchedulerHandler { handle: Arc::clone(handle), security: Arc::clone(security) };
    let max = proffer_server::serve::MESSAGE_BYTES_MAX;
    let schedulers = SchedulerServiceServer::new(schedulers).max_decoding_message_size(max);
    let agents = AgentServiceServer::new(agents).max_decoding_message_size(AGENT_MESSAGE_BYTES_MAX);
    let operators = OperatorServiceServer::new(OperatorHandler::of(shared)).max_decoding_message_size(max);
    let administrators = AccessServiceServer::new(access::AccessHandler { security: Arc::clone(security) });
    let members = MembershipServiceServer::new(membership::MembershipHandler {
        security: Arc::clone(security),
        reported: Default::default(),
    });
    let names = [name(&schedulers), name(&agents), name(&operators), name(&administrators), name(&members)];
    let services = Routes::new(schedulers).add_service(agents).add_service(operators);
    let further = [discovery::add, status::add, usage::add, history::add, dry_run::add, exec::add, backup::add];
    let services = further.into_iter().fold(services, |services, add| add(services, shared));
    (services.add_service(administrators).add_service(members), names)
}

fn name<S: NamedService>(_: &S) -> &'static str {
    S::NAME
}
