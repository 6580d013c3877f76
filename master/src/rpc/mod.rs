//! The gRPC services. They convert and authorise requests, and pass them to the driver.

mod access;
mod agent;
mod backup;
mod demands;
pub(crate) mod denied;
mod disconnect;
mod discovery;
mod dry_run;
pub(crate) mod exec;
mod hand_over;
mod history;
mod link_route;
mod machines;
mod membership;
mod operator;
mod operator_arguments;
mod owners;
mod scheduler;
mod secrets;
mod status;
mod task_names;
mod usage;
mod watch;

pub(crate) use demands::explain_moves;
pub(crate) use dry_run::without as dry_run_without;
pub(crate) use operator::OperatorHandler;

use crate::shared::Shared;
use axum::{Router, extract::Request, http::Uri};
use proffer_proto::{
    convert::{registration::AGENT_MESSAGE_BYTES_MAX, status::refused},
    v1::{
        access_service_server::AccessServiceServer, agent_service_server::AgentServiceServer,
        membership_service_server::MembershipServiceServer, operator_service_server::OperatorServiceServer,
        scheduler_service_server::SchedulerServiceServer,
    },
};
use proto_types::scheduling::Refusal;
use std::{fmt::Display, sync::Arc};
use tokio::sync::Semaphore;
use tonic::{Status, server::NamedService, service::Routes};
use tower::util::MapRequest;

/// The paths of calls in 0.2, and today. Their messages have the same encoding.
const RENAMED: [(&str, &str); 4] = [
    ("/proffer.v1.RehearsalService/RehearseWithout", "/proffer.v1.DryRunService/DryRunWithout"),
    ("/proffer.v1.RehearsalService/ListVacancies", "/proffer.v1.DryRunService/ListFreeResources"),
    ("/proffer.v1.TerminalService/Exec", "/proffer.v1.ExecService/Exec"),
    ("/proffer.v1.TerminalService/Copy", "/proffer.v1.ExecService/Copy"),
];

pub(crate) fn services(shared: &Shared) -> (Routes, [&'static str; 5]) {
    let Shared { handle, security, transfers, .. } = shared;
    let turns = Arc::new(Semaphore::new(agent::REGISTRATIONS_MAX));
    let agent_handler = Arc::new(agent::AgentHandler {
        handle: Arc::clone(handle),
        security: Arc::clone(security),
        turns,
        transfers: Arc::clone(transfers),
    });
    let schedulers = scheduler::SchedulerHandler {
        handle: Arc::clone(handle),
        security: Arc::clone(security),
        monitor: Arc::clone(&shared.monitor),
    };
    let max = proffer_server::serve::MESSAGE_BYTES_MAX;
    let schedulers = SchedulerServiceServer::new(schedulers).max_decoding_message_size(max);
    let agents =
        AgentServiceServer::from_arc(Arc::clone(&agent_handler)).max_decoding_message_size(AGENT_MESSAGE_BYTES_MAX);
    let operators = OperatorServiceServer::new(OperatorHandler::of(shared)).max_decoding_message_size(max);
    let administrators = AccessServiceServer::new(access::AccessHandler { security: Arc::clone(security) });
    let members = MembershipServiceServer::new(membership::MembershipHandler {
        security: Arc::clone(security),
        reported: Default::default(),
    });
    let names = [name(&schedulers), name(&agents), name(&operators), name(&administrators), name(&members)];
    let services = link_route::add(Routes::new(schedulers).add_service(agents).add_service(operators), agent_handler);
    let further = [
        discovery::add,
        status::add,
        usage::add,
        history::add,
        dry_run::add,
        exec::add,
        backup::add,
        owners::add,
        secrets::add,
    ];
    let services = further.into_iter().fold(services, |services, add| add(services, shared));
    (with_old_names(services.add_service(administrators).add_service(members)), names)
}

/// Passes the calls in [`RENAMED`] from their old paths to their handlers.
fn with_old_names(services: Routes) -> Routes {
    let current = services.into_axum_router();
    let add = |router: Router, (old, new): (&str, &'static str)| {
        let rename = move |mut request: Request| {
            *request.uri_mut() = Uri::from_static(new);
            request
        };
        router.route_service(old, MapRequest::new(current.clone(), rename))
    };
    RENAMED.into_iter().fold(current.clone(), add).into()
}

fn invalid(field: &str, message: impl Display) -> Status {
    refused(&Refusal::Invalid { field: field.to_owned(), message: message.to_string() })
}

fn failed(error: &(dyn std::error::Error + 'static)) -> Status {
    Status::internal(proffer_client::exit::chain(error))
}

fn name<S: NamedService>(_: &S) -> &'static str {
    S::NAME
}
