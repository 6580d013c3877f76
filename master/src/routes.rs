//! Every call and every page of a master, and who may ask for it.

use crate::console;
use proffer_server::gate::{GRPC, Need, Route, Table};

/// A call of a service in the package `proffer.v1`.
macro_rules! call {
    ($service:literal, $method:literal, $need:ident) => {
        Route::new(GRPC, concat!("/proffer.v1.", $service, "Service/", $method), Need::$need)
    };
}

const SCHEDULERS: [Route; 20] = [
    // The handler checks the roles, so that a refusal can name them.
    call!("Scheduler", "Subscribe", Caller).changes("subscribe framework").stream(),
    call!("Scheduler", "SubscribeByName", Caller).changes("subscribe framework").stream(),
    call!("Scheduler", "KeepAlive", Framework),
    call!("Scheduler", "WriteState", Framework),
    call!("Scheduler", "Accept", Framework).changes("launch tasks"),
    call!("Scheduler", "Decline", Framework),
    call!("Scheduler", "Revive", Framework),
    call!("Scheduler", "Suppress", Framework),
    call!("Scheduler", "SetDemands", Framework),
    call!("Scheduler", "Kill", Framework).changes("kill tasks"),
    call!("Scheduler", "Acknowledge", Framework),
    call!("Scheduler", "Reconcile", Framework),
    call!("Scheduler", "SendMessage", Framework),
    call!("Scheduler", "ShutdownExecutor", Framework).changes("shut down executor"),
    call!("Scheduler", "Reserve", Framework).changes("reserve"),
    call!("Scheduler", "Unreserve", Framework).changes("unreserve"),
    call!("Scheduler", "DestroyVolume", Framework).changes("remove volume"),
    call!("Scheduler", "UpdateFramework", Framework).changes("change framework"),
    call!("Scheduler", "Teardown", Framework).changes("remove framework"),
    call!("Scheduler", "Explain", Framework),
];

const MACHINES: [Route; 10] = [
    call!("Discovery", "ListMachines", Machine),
    call!("Discovery", "LookUpHost", Machine),
    call!("Agent", "Link", Agent).stream(),
    call!("Agent", "Data", Agent).stream(),
    call!("Membership", "Enrol", Nothing).changes("issue certificate"),
    call!("Membership", "Follow", Machine).stream(),
    call!("Membership", "Identify", Machine),
    call!("Membership", "FindResponsibleUser", Machine),
    call!("Membership", "Report", Machine),
    call!("Membership", "Replicate", Master),
];

const OPERATORS: [Route; 24] = [
    call!("Operator", "GetCluster", Caller),
    call!("Operator", "ListAgents", Caller),
    call!("Operator", "ListFrameworks", Caller),
    call!("Operator", "ListTasks", Caller),
    call!("Operator", "ListOffers", Caller),
    call!("Operator", "ListRoles", Caller),
    call!("Operator", "Watch", Caller).stream(),
    call!("Operator", "ExplainSubject", Caller),
    call!("Operator", "ReadFiles", Caller).stream(),
    call!("Operator", "KillTask", Caller).changes("kill task"),
    call!("Operator", "TeardownFramework", Caller).changes("remove framework"),
    call!("Operator", "HandOver", Caller).changes("hand over frameworks"),
    call!("Operator", "UpdateRole", Operate).changes("change role"),
    call!("Operator", "DeactivateAgent", Operate).changes("deactivate agent"),
    call!("Operator", "DrainAgent", Operate).changes("drain agent"),
    call!("Operator", "DrainAgentAfterJobs", Operate).changes("drain agent"),
    call!("Operator", "ReactivateAgent", Operate).changes("reactivate agent"),
    call!("Operator", "MarkAgentGone", Operate).changes("mark agent gone"),
    call!("Operator", "ScheduleMaintenance", Operate).changes("schedule maintenance"),
    call!("Operator", "CancelMaintenance", Operate).changes("cancel maintenance"),
    call!("Operator", "ReserveResources", Operate).changes("reserve"),
    call!("Operator", "UnreserveResources", Caller).changes("unreserve"),
    call!("Operator", "ListVolumes", Caller),
    call!("Operator", "RemoveVolume", Caller).changes("remove volume"),
];

const ACCESS: [Route; 12] = [
    call!("Access", "WhoAmI", Caller),
    call!("Access", "GetAccess", Caller),
    call!("Access", "CreateToken", Caller).changes("create token"),
    call!("Access", "Withdraw", Caller).changes("withdraw token"),
    call!("Access", "CloseToken", Operate).changes("close token"),
    // The handler checks `operate` together with the new user's permissions, so that a refusal names all.
    call!("Access", "AddUser", Caller).changes("add user"),
    call!("Access", "ChangeUser", Operate).changes("change user"),
    call!("Access", "RemoveUser", Operate).changes("remove user"),
    call!("Access", "ChangeAuthority", Administrator).changes("change certificate authority"),
    call!("Access", "ExplainMissing", Caller),
    call!("Access", "ListAudit", Operate),
    call!("Backup", "ReadBackup", Administrator).changes("create backup").stream(),
];

const OWNERS: [Route; 11] = [
    call!("Owner", "SetTaskUsers", View).changes("change task users"),
    call!("Owner", "SetGroupUser", Operate).changes("change user of group"),
    call!("Owner", "SetBudgets", Caller).changes("set budgets"),
    call!("Owner", "ListBudgets", Caller),
    call!("Owner", "GetOtherWork", Caller),
    call!("Secret", "ListSecrets", Caller),
    call!("Secret", "ChangeSecret", Caller).changes("change secret"),
    call!("Secret", "ReadSecret", Caller).changes("read secret"),
    call!("Secret", "HoldSecrets", Caller),
    call!("Secret", "TakeSecret", Caller),
    call!("Secret", "PublishSecret", Caller),
];

const MONITORING: [Route; 20] = [
    call!("Status", "GetStatus", View),
    call!("Status", "Announce", Server),
    call!("Status", "RemoveServer", Operate).changes("remove server"),
    call!("Usage", "ReportUsage", Agent),
    call!("Usage", "ListUsage", Caller),
    call!("Usage", "GetUsageSeries", Caller),
    call!("History", "ListEvents", Caller),
    call!("History", "ReportEvents", Machine),
    call!("History", "ReplicateEvents", Master),
    call!("DryRun", "DryRunWithout", View),
    call!("DryRun", "ListFreeResources", View),
    call!("DryRun", "ExplainDemand", View),
    call!("Exec", "Exec", Caller).changes("run command in task").relayed(),
    call!("Exec", "Copy", Caller).changes("copy files of task").relayed(),
    // The names of these four in 0.2.
    call!("Rehearsal", "RehearseWithout", View),
    call!("Rehearsal", "ListVacancies", View),
    call!("Terminal", "Exec", Caller).changes("run command in task").relayed(),
    call!("Terminal", "Copy", Caller).changes("copy files of task").relayed(),
    // The handler decides by the volume's owner.
    call!("Exec", "ExportVolume", Caller).changes("export volume").relayed(),
    call!("Exec", "ImportVolume", Caller).changes("import volume").relayed(),
];

const OTHERS: [Route; 12] = [
    // It lists addresses only to callers with a credential.
    call!("Discovery", "Discover", Nothing),
    Route::new(GRPC, "/grpc.health.v1.Health/Check", Need::Nothing),
    Route::new(GRPC, "/grpc.health.v1.Health/Watch", Need::Nothing),
    Route::new(GRPC, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo", Need::Caller).stream(),
    Route::new("GET", "/api/v1/state", Need::View),
    Route::new("GET", "/api/v1/cluster", Need::Caller),
    Route::new("GET", "/api/v1/agents", Need::Caller),
    Route::new("GET", "/api/v1/frameworks", Need::Caller),
    Route::new("GET", "/api/v1/tasks", Need::Caller),
    Route::new("GET", "/api/v1/offers", Need::Caller),
    Route::new("GET", "/api/v1/roles", Need::Caller),
    proffer_server::openapi::ROUTE,
];

#[must_use]
pub fn routes() -> Table {
    let table = Table::new(
        &[
            &SCHEDULERS[..],
            &MACHINES,
            &OPERATORS,
            &ACCESS,
            &OWNERS,
            &MONITORING,
            &OTHERS,
            &console::ROUTES,
            &web_console::ROUTES,
        ]
        .concat(),
    );
    Table { object: crate::rpc::denied::object, ..table }
}
