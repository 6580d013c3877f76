//! The commands for users, tokens, logins, the certificate authority and the audit log.

pub(crate) mod audit;
pub(crate) mod ca;
mod grants;
mod hidden_objects;
pub mod login;
pub mod login_node;
mod removal;
pub(crate) mod task_users;
pub mod token;
pub(crate) mod user;

pub(crate) use hidden_objects::missing;
pub use hidden_objects::purpose;

use crate::master_option::MasterOption;
use access::{Permission, Permissions};
use proffer_client::credentials::AuthMethods;
use proffer_framework::operator::{Operator, OperatorError, v1};
use std::time::Duration;

#[macro_export]
macro_rules! call {
    ($operator:expr, $method:ident, $request:expr) => {{
        let request = $request;
        $operator
            .access(|mut client| {
                let request = Clone::clone(&request);
                async move { client.$method(request).await }
            })
            .await
    }};
}
pub use call;

/// Users, tokens, authorities and warnings, and the machines if they are wanted.
pub(crate) async fn overview(operator: &mut Operator, with_machines: bool) -> Result<v1::Access, OperatorError> {
    call!(operator, get_access, v1::GetAccessRequest { without_machines: !with_machines })
}

/// The caller's id, if the masters know the caller as a user.
pub(crate) async fn own_user(operator: &mut Operator) -> Option<String> {
    let identity = call!(operator, who_am_i, v1::WhoAmIRequest {}).ok()?.identity?;
    access::Owner::user(&identity.principal).map(str::to_owned)
}

/// The role that a user has named for a framework, or else the first of their own. None: the default role.
///
/// A user without any role asks for one with their name. The refusal would otherwise recommend all roles.
pub(crate) async fn role_or_own(named: Option<String>, master: &MasterOption) -> Option<String> {
    if named.is_some() {
        return named;
    }
    // Without a credential there is nothing to ask.
    AuthMethods::for_host("localhost").ok()?.credentials.first()?;
    let identity = call!(Operator::of(master.masters.to_vec()), who_am_i, v1::WhoAmIRequest {}).ok()?.identity?;
    let permissions = identity.permissions.parse::<Permissions>().ok()?;
    if !permissions.include_a_framework() {
        let name = access::Kind::User.name_in(&identity.principal)?;
        return proto_types::Role::new(name).is_ok().then(|| name.to_owned());
    }
    permissions.iter().find_map(|permission| match permission {
        Permission::Framework(role) if role != "*" => Some(role.clone()),
        _ => None,
    })
}

/// Reads how long something is valid, in milliseconds. `forever` is 0.
fn validity(text: &str) -> Result<u64, String> {
    if ["forever", "never"].contains(&text.to_ascii_lowercase().as_str()) {
        return Ok(0);
    }
    let time = humantime::parse_duration(text)
        .map_err(|error| format!("{error}; write a time such as 12h or 30days, or forever"))?;
    let is_allowed = time >= Duration::from_secs(1) && time.as_secs() <= 100 * 366 * 24 * 3600;
    let milliseconds = u64::try_from(time.as_millis()).ok().filter(|_| is_allowed);
    milliseconds.ok_or_else(|| "must be between 1s and 100years, or forever".to_owned())
}

/// When something expires, for tables.
fn expiry(expires_ms: Option<u64>) -> String {
    match expires_ms {
        None => "never".to_owned(),
        Some(time) if time <= proffer_client::datetime::now() => "expired".to_owned(),
        Some(time) => proffer_client::datetime::show(time),
    }
}
