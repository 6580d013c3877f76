//! What this instance does when it is its turn to lead.

use crate::{Options, agents::Agents, driver::BatchDriver, metrics::Metrics, term::Term};
use batch_core::Batch;
use coordination::Objects;
use durable_core::Machine;
use framework_durable::{Error, Inbox, Keeper, Office, Seat};
use membership::Member;
use proffer_framework::{Framework, MasterAddress, operator::Operator};
use std::sync::Arc;

/// Where the framework's id is kept: in the directory, or below the path in ZooKeeper.
const ID_NAME: &str = "framework-id";

/// All that terms have in common.
pub(crate) struct BatchOffice {
    /// The settings.
    pub(crate) options: Options,
    /// Who leads, for those who answer.
    pub(crate) seat: Arc<Seat<Term>>,
    /// Its membership in the cluster.
    pub(crate) member: Member,
    /// What is measured.
    pub(crate) metrics: Arc<Metrics>,
}

impl Office for BatchOffice {
    type Driver = BatchDriver;

    fn take(&self, objects: Objects) -> Result<(BatchDriver, Framework), Error> {
        self.metrics.terms.inc();
        let framework = self.framework(objects.epoch().0)?;
        let stored: Vec<(String, Vec<u8>)> =
            objects.list("").map(|(key, object)| (key.to_owned(), object.value.to_vec())).collect();
        let config = self.options.core(self.seat.address(), &self.member);
        let derive_key = Arc::clone(&config.derive_key);
        let core = Batch::recover(config, stored, framework_durable::now())
            .map_err(|error| Error::Stored(error.to_string()))?;
        let (inbox, messages) = Inbox::new(framework.handle());
        let agents = Agents::new(Operator::of(MasterAddress::list(&self.options.master).map_err(Error::Framework)?));
        let term = Arc::new(Term::new(core.view(), inbox.clone(), framework.handle(), agents, derive_key));
        let keeper = Keeper::new(core, objects, framework.handle());
        let driver = BatchDriver::new(keeper, Arc::clone(&term), messages);
        self.seat.take(term);
        // The driver sets its clock when it is woken first.
        inbox.wake();
        Ok((driver, framework))
    }

    fn leave(&self) {
        self.seat.leave();
    }
}

impl BatchOffice {
    /// The framework of a term. The epoch is its incarnation: whoever leads later takes over, and nobody else does.
    fn framework(&self, epoch: u64) -> Result<Framework, Error> {
        let options = &self.options;
        let builder = Framework::builder(&options.framework_name)
            .master(&options.master)
            .roles([&options.role])
            .failover_timeout(options.failover_timeout)
            .webui_url(format!("{}://{}", self.member.scheme(), self.seat.address()))
            .incarnation(epoch)
            .explicit_acknowledgements();
        let builder = match &options.zk {
            Some(address) => builder.id_in_zookeeper(address.below(ID_NAME).reveal()),
            None => builder.id_file(options.dir.join(ID_NAME)),
        };
        builder.build().map_err(Error::Framework)
    }
}
