//! The message that is sent to each gRPC method. Where a handler decides by the object, it names a real one.

use super::{
    Case,
    objects::{OWNER, Objects, Session, Task},
};
use proffer_proto::v1::{self, exec_start::Action};
use proffer_server::gate::Route;
use prost::Message;

/// The variant in which the caller subscribes first, and uses that session.
pub(super) const OWN_FRAMEWORK: &str = "own framework";

/// An agent that does not exist, so that nothing is reserved on the real one.
const NO_AGENT: &str = "no-such-agent";

/// The encoded message of this type, with these fields.
macro_rules! message {
    ($name:ident { $($field:ident: $value:expr),* }) => {{
        let mut message = v1::$name::default();
        $(message.$field = $value.into();)*
        message.encode_to_vec()
    }};
}

/// The rows of a route.
pub(super) fn variants(route: &Route) -> &'static [&'static str] {
    match names(route) {
        ("Scheduler", "Subscribe") => &["new framework", ""],
        ("Scheduler", "SubscribeByName") => &["new framework"],
        ("Scheduler", _) => &[OWN_FRAMEWORK, ""],
        ("Membership", "Enrol") => &["agent", "master"],
        ("Access", "CreateToken") => &["own", "", "agent", "service", "master"],
        ("Access", "AddUser") => &["viewer", "administrator"],
        _ => &[""],
    }
}

/// The service and the method. Only Proffer's own services have a name here.
fn names(route: &Route) -> (&'static str, &'static str) {
    route.path.strip_prefix("/proffer.v1.").and_then(|rest| rest.split_once("Service/")).unwrap_or_default()
}

pub(super) fn request(objects: &Objects, session: &Session, case: &Case) -> Vec<u8> {
    match names(&case.route) {
        ("Scheduler", "Subscribe") if case.variant.is_empty() => {
            subscription(&session.framework, "taken").encode_to_vec()
        }
        ("Scheduler", "Subscribe") => subscription("", "new").encode_to_vec(),
        ("Scheduler", "SubscribeByName") => subscription("", "named").encode_to_vec(),
        ("Scheduler", method) => of_scheduler(method, session, &objects.task.id),
        ("Operator", method) => of_operator(method, objects),
        ("Access", method) => of_access(method, case.variant, objects),
        ("Membership", "Enrol") => {
            message!(EnrolRequest { kind: case.variant, signing_request: &objects.signing_request })
        }
        ("Membership", "FindResponsibleUser") => message!(FindResponsibleUserRequest { user_id: "nobody" }),
        ("Membership", "Identify") => {
            message!(IdentifyRequest {
                credential: v1::identify_request::Credential::Token(objects.spare_token.clone())
            })
        }
        ("Usage" | "History" | "DryRun" | "Exec" | "Rehearsal" | "Terminal", method) => {
            of_monitoring(method, &objects.task)
        }
        ("Owner" | "Secret", method) => of_owners(method),
        _ => Vec::new(),
    }
}

fn of_owners(method: &str) -> Vec<u8> {
    const NAME: &str = "secret:/table/key";
    match method {
        "SetTaskUsers" => message!(SetTaskUsersRequest { is_separate: true }),
        "SetGroupUser" => message!(SetGroupUserRequest { path: "/table" }),
        "SetBudgets" => message!(SetBudgetsRequest { framework: "table" }),
        "HoldSecrets" => message!(HoldSecretsRequest { framework: "table" }),
        "PublishSecret" => {
            message!(PublishSecretRequest { secret: v1::SecretRecord { name: NAME.into(), ..Default::default() } })
        }
        "ChangeSecret" => {
            message!(ChangeSecretRequest { name: NAME, change: v1::change_secret_request::Change::RollBack(0) })
        }
        "ReadSecret" | "TakeSecret" => message!(ReadSecretRequest { name: NAME }),
        _ => Vec::new(),
    }
}

fn of_monitoring(method: &str, task: &Task) -> Vec<u8> {
    let framework_id = task.framework.clone();
    let task_id = task.id.clone();
    let subject = v1::Subject {
        kind: "task".into(),
        id: task_id.clone(),
        framework_id: framework_id.clone(),
        name: String::new(),
    };
    let start = |action| {
        let start = v1::ExecStart { framework_id, task_id, action: Some(action) };
        message!(ExecInput { input: v1::exec_input::Input::Start(start) })
    };
    match method {
        "ListUsage" => message!(ListUsageRequest { kind: "task" }),
        "GetUsageSeries" => message!(GetUsageSeriesRequest { subject: subject }),
        "DryRunWithout" => message!(DryRunWithoutRequest { agent_ids: [task.agent.clone()] }),
        "RehearseWithout" => message!(RehearseWithoutRequest { agent_ids: [task.agent.clone()] }),
        "Exec" => start(Action::Command(v1::ExecCommand { arguments: vec!["true".into()], ..Default::default() })),
        "Copy" => start(Action::CopyOut("stdout".into())),
        "ExportVolume" | "ImportVolume" => {
            let volume = v1::VolumeTransfer { agent_id: NO_AGENT.into(), volume_id: "v".into(), import_options: None };
            message!(ExecInput { input: v1::exec_input::Input::Volume(volume) })
        }
        _ => Vec::new(),
    }
}

/// A subscription that wants no offers, so that it keeps none from the services.
pub(super) fn subscription(id: &str, name: &str) -> v1::SubscribeRequest {
    let roles = vec!["*".to_owned()];
    let framework = v1::FrameworkInfo { id: id.into(), name: name.into(), roles: roles.clone(), ..Default::default() };
    v1::SubscribeRequest { framework: Some(framework), suppressed_roles: roles, ..Default::default() }
}

fn reservation() -> v1::ReservationInfo {
    let value = Some(v1::resource::Value::ScalarMilli(100));
    let resources = vec![v1::Resource { name: "cpus".into(), value, ..Default::default() }];
    v1::ReservationInfo { id: "kept".into(), role: "research".into(), resources, volumes: Vec::new() }
}

fn of_scheduler(method: &str, session: &Session, task: &str) -> Vec<u8> {
    let id = &session.id;
    match method {
        "Accept" => {
            let offer = v1::OfferAcceptance { offer_ids: vec!["no-such-offer".to_owned()], ..Default::default() };
            message!(AcceptRequest { session_id: id, request_id: "first", accepts: [offer] })
        }
        "Kill" => message!(KillRequest { session_id: id, task_ids: [task.to_owned()] }),
        "ShutdownExecutor" => {
            message!(ShutdownExecutorRequest { session_id: id, agent_id: NO_AGENT, executor_id: "any" })
        }
        "SendMessage" => message!(SendMessageRequest { session_id: id, agent_id: NO_AGENT, executor_id: "any" }),
        "Reserve" => message!(ReserveRequest { session_id: id, agent_id: NO_AGENT, reservation: reservation() }),
        "Unreserve" => message!(UnreserveRequest { session_id: id, agent_id: NO_AGENT, reservation_id: "kept" }),
        "DestroyVolume" => message!(DestroyVolumeRequest { session_id: id, agent_id: NO_AGENT, volume_id: "v" }),
        "UpdateFramework" => {
            let v1::SubscribeRequest { framework, suppressed_roles, .. } = subscription(&session.framework, "changed");
            message!(UpdateFrameworkRequest {
                session_id: id,
                framework: framework,
                suppressed_roles: suppressed_roles
            })
        }
        "Explain" => {
            message!(ExplainRequest { session_id: id, subject: v1::explain_request::Subject::TaskId(task.to_owned()) })
        }
        // Every call of a scheduler has the session as its first field.
        _ => message!(TeardownRequest { session_id: id }),
    }
}

fn of_operator(method: &str, objects: &Objects) -> Vec<u8> {
    let task = &objects.task.id;
    match method {
        "ExplainSubject" => {
            message!(ExplainSubjectRequest { subject: v1::explain_subject_request::Subject::Task(task.clone()) })
        }
        "Watch" => message!(WatchRequest { kinds: [i32::from(v1::WatchKind::Tasks)] }),
        "ReadFiles" => message!(FileRequest { task_id: task, action: v1::FileAction::List }),
        "KillTask" => message!(KillTaskRequest { task_id: task }),
        "TeardownFramework" => message!(TeardownFrameworkRequest { framework_id: &objects.session.framework }),
        "HandOver" => {
            let subject = v1::hand_over_request::Subject::FrameworkId(objects.session.framework.clone());
            message!(HandOverRequest { subject: subject, successor: "spare" })
        }
        "UnreserveResources" => message!(UnreserveResourcesRequest { agent_id: NO_AGENT, reservation_id: "kept" }),
        "RemoveVolume" => message!(RemoveVolumeRequest { agent_id: NO_AGENT, volume_id: "v" }),
        "UpdateRole" => message!(UpdateRoleRequest { role: "research", weight_milli: 2000_u64 }),
        _ => Vec::new(),
    }
}

fn of_access(method: &str, variant: &str, objects: &Objects) -> Vec<u8> {
    let granting = |permissions: &str| v1::AccountChange { granted: permissions.into(), ..Default::default() };
    match (method, variant) {
        ("CreateToken", "own") => message!(CreateTokenRequest { kind: "user" }),
        ("CreateToken", "") => message!(CreateTokenRequest { kind: "user", name: OWNER }),
        ("CreateToken", kind) => message!(CreateTokenRequest { kind: kind }),
        ("Withdraw", _) => message!(WithdrawRequest { id: &objects.spare_token }),
        ("AddUser", set) => message!(UserRequest { name: format!("new-{set}"), account: granting(set) }),
        ("ChangeUser", _) => message!(UserRequest { name: "new-viewer", account: granting("jobs") }),
        ("RemoveUser", _) => message!(RemoveUserRequest { name: "new-viewer" }),
        ("ExplainMissing", _) => message!(ExplainMissingRequest { kind: "framework", name: OWNER }),
        ("ChangeAuthority", _) => {
            message!(ChangeAuthorityRequest { step: v1::change_authority_request::Step::RecoverMs(1) })
        }
        _ => Vec::new(),
    }
}
