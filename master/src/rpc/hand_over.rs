//! Checks who may give frameworks to another user, and who may accept them.

use super::{OperatorHandler, invalid};
use crate::security::authorise::{Action, authorise, forbidden};
use access::{Kind, Permission};
use master_core::OperatorCall;
use proffer_proto::v1::{HandOverRequest, hand_over_request::Subject};
use proffer_server::gate::Caller;
use proto_types::{FrameworkId, Principal};
use tonic::Status;

impl OperatorHandler {
    pub(super) async fn hand_over_call(
        &self,
        caller: &Caller,
        request: HandOverRequest,
    ) -> Result<OperatorCall, Status> {
        let HandOverRequest { subject, successor } = request;
        match subject.ok_or_else(|| invalid("subject", "name a framework or a user"))? {
            Subject::AcceptedFrameworkId(id) => {
                caller.set_audit_action("accept a framework");
                caller.set_audit_object(&id);
                let id = FrameworkId::new(id).map_err(|error| invalid("accepted_framework_id", error))?;
                authorise(caller, &self.handle.model()?.snapshot(), Action::Accept(&id))?;
                Ok(OperatorCall::AcceptFramework(id))
            }
            Subject::FrameworkId(id) => {
                caller.set_audit_object(format_args!("{id} to {successor}"));
                let id = FrameworkId::new(id).map_err(|error| invalid("framework_id", error))?;
                authorise(caller, &self.handle.model()?.snapshot(), Action::HandOver(&id))?;
                let to = self.find_user(&successor).await?;
                if caller.may(&Permission::Operate) {
                    return Ok(OperatorCall::HandOverFramework(id, to));
                }
                Ok(OperatorCall::HandOverOwnFramework(id, to))
            }
            Subject::UserId(id) => {
                caller.set_audit_object(format_args!("{id} to {successor}"));
                caller.require(&Permission::Operate).map_err(forbidden)?;
                Ok(OperatorCall::HandOverAll {
                    from: Principal::of(Kind::User, &id),
                    to: self.find_user(&successor).await?,
                })
            }
        }
    }

    async fn find_user(&self, name: &str) -> Result<Principal, Status> {
        let found = self.security.access().await?.directory().user(name);
        Ok(found.ok_or_else(|| Status::not_found(format!("there is no user {name}")))?.principal)
    }
}
