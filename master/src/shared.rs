//! The parts that a master's services and pages share, over all its terms.

use crate::{
    driver::handle::Handle, events::Events, options::Options, security::Security, status::StatusMonitor,
    transfers::Transfers, usage::Usages,
};
use proffer_server::shutdown::CancellationToken;
use std::sync::Arc;

/// The parts that a master's services and pages share. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct Shared {
    pub(crate) handle: Arc<Handle>,
    pub(crate) security: Arc<Security>,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) usages: Arc<Usages>,
    pub(crate) events: Arc<Events>,
    pub(crate) monitor: Arc<StatusMonitor>,
}

impl Shared {
    pub(crate) fn start(
        options: &Options,
        handle: &Arc<Handle>,
        security: &Arc<Security>,
        stop: &CancellationToken,
    ) -> Self {
        let transfers = Arc::new(Transfers::default());
        let usages = Usages::start(handle, stop);
        let events = Events::start(handle, security, stop);
        transfers.use_history(&events);
        let monitor = StatusMonitor::start(options, handle, security, &usages, &events, stop);
        Self { handle: Arc::clone(handle), security: Arc::clone(security), transfers, usages, events, monitor }
    }
}
