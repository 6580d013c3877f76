//! Authorises exports and imports of volumes, and passes them on to the volume's agent.

use super::Transfers;
use crate::{
    driver::LinkMessage,
    framework_servers::Asker,
    security::authorise::{Action, authorise, depends_on_app},
    shared::Shared,
};
use futures::{StreamExt, stream, stream::BoxStream};
use master_core::{OperatorCall, OperatorReply};
use proffer_proto::v1::{self, agent_data::Data, exec_input::Input};
use proffer_server::gate::Caller;
use proto_types::{AgentId, Principal, VolumeId};
use tonic::Status;

impl Transfers {
    pub(crate) async fn volume(
        &self,
        shared: &Shared,
        (caller, principal): (Caller, Principal),
        transfer: v1::VolumeTransfer,
        rest: BoxStream<'static, v1::ExecInput>,
    ) -> Result<BoxStream<'static, Result<v1::ExecOutput, Status>>, Status> {
        let agent = AgentId::new(&transfer.agent_id).map_err(|error| super::invalid("volume.agent_id", &error))?;
        let volume = VolumeId::new(&transfer.volume_id).map_err(|error| super::invalid("volume.volume_id", &error))?;
        let replaces = transfer.import_options.is_some_and(|options| options.replace);
        caller.set_audit_object(format!("{volume} on {agent}{}", if replaces { ", replacing its files" } else { "" }));
        let handle = &shared.handle;
        handle.inputs().await?;
        match transfer.import_options {
            Some(_) => authorise(&caller, &handle.model()?.snapshot(), Action::ImportVolume)?,
            None => Box::pin(authorise_export(shared, &caller, &agent, &volume)).await?,
        }
        let located = handle.operate(principal, OperatorCall::LocateVolume { agent: agent.clone(), volume }).await?;
        let OperatorReply::VolumeLocated { link, size } = located else {
            return Err(Status::internal("internal error: unexpected answer to a volume lookup"));
        };
        let first = v1::MasterData {
            input: Some(v1::ExecInput { input: Some(Input::Volume(transfer)) }),
            only_user: None,
            volume_bytes: size.map(|size| size.milli().saturating_mul(1 << 20) / 1000),
        };
        let rest = rest.map(|input| v1::MasterData { input: Some(input), ..Default::default() });
        let inputs = stream::iter([first]).chain(rest).chain(stream::pending()).boxed();
        let slot = self.streams.take(&agent, &caller, true)?;
        let answer = self.request(handle, (&agent, link), LinkMessage::OpenVolume, Some(inputs)).await?;
        Ok(answer.pick(slot, |data| if let Data::Output(output) = data { Some(output) } else { None }))
    }
}

async fn authorise_export(shared: &Shared, caller: &Caller, agent: &AgentId, volume: &VolumeId) -> Result<(), Status> {
    let snapshot = shared.handle.model()?.snapshot();
    let mut app = None;
    if depends_on_app(caller, &snapshot, agent, volume) {
        let status = shared.monitor.status()?;
        app = Asker { caller, security: &shared.security }.app_of(&status, agent, volume).await;
    }
    authorise(caller, &snapshot, Action::ExportVolume(agent, volume, app.as_deref()))
}
