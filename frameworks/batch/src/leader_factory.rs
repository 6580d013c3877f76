//! Starts the driver and its background tasks when this instance becomes the leader.

use crate::{
    Options,
    accounting::Accounting,
    agents::Agents,
    archive::{Archive, ArchiveReader},
    driver::BatchShell,
    metrics::Metrics,
    other_work::OtherWorkReader,
    term::Term,
};
use batch_core::{Batch, Input, RestoreCheck};
use coordination::Objects;
use framework_durable::{DurableCore, Error, Fallback, Instance, LeaderFactory, NewTerm, StoreBudget, StoredSettings};
use proffer_framework::{Framework, MasterAddress, operator::Operator};
use std::{sync::Arc, time::Duration};

/// How long an answer may take, including the time to store it.
const TIMEOUT: Duration = Duration::from_secs(10);

/// All that terms have in common.
pub(crate) struct BatchLeaderFactory {
    pub(crate) options: Options,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) accounting: Option<Arc<Accounting>>,
    pub(crate) archive: Arc<Archive>,
}

impl LeaderFactory for BatchLeaderFactory {
    type Shell = BatchShell;

    fn begin_term(
        &self,
        instance: &Instance<Term>,
        objects: Objects,
    ) -> Result<(NewTerm<BatchShell>, Framework), Error> {
        self.metrics.terms.inc();
        let options = &self.options;
        let mut settings = StoredSettings::of(&objects);
        options.settings.check_name(&options.instance, &mut settings)?;
        let flags = options.settings.resolve(&mut settings)?;
        let role = settings.role(options.role.as_deref(), Fallback { new: "jobs", earlier: "*" })?;
        let builder = instance.framework(&options.instance, objects.epoch().0).roles([role.as_str()]);
        let builder = builder.failover_timeout(flags.failover_timeout).skip_reservations();
        let framework =
            builder.drain_policy(proffer_framework::DrainPolicy::FinishJobs).build().map_err(Error::Framework)?;
        let stored = objects.list("").map(|(key, object)| (key, &*object.value));
        let store = objects.cluster().to_string();
        let archive = ArchiveReader {
            archive: Arc::clone(&self.archive),
            queue: store.clone(),
            keep_ms: u64::try_from(flags.keep.as_millis()).unwrap_or(u64::MAX),
        };
        let config = options.core(&flags, instance.leadership.address(), &instance.member);
        let derive_key = Arc::clone(&config.derive_key);
        let core =
            Batch::recover(config, stored, framework_durable::now()).map_err(|error| Error::Stored(error.into()))?;
        let masters = MasterAddress::list(&options.instance.master).map_err(Error::Framework)?;
        let mut durable = DurableCore::new(core, objects, StoreBudget::UNLIMITED, framework.handle());
        durable.change(settings.into_objects().into_iter().map(|(key, value)| (key, Some(value))).collect());
        let view = Arc::unwrap_or_clone(durable.handle(Input::RestoreCheck(RestoreCheck::Begin)));
        let biller = self.accounting.as_ref().map(|_| options.instance.framework_name.as_str());
        let other_work = OtherWorkReader::new(&instance.member, biller, view.other_work_billed_ms);
        let (common, messages) = framework_durable::Term::new(view, framework.handle(), TIMEOUT);
        let operator = Operator::of(masters);
        let accounting = self.accounting.clone();
        let secrets = crate::secrets::SecretStore::of(&instance.member, options.instance.framework_name.clone());
        let term = Arc::new(Term {
            common,
            accounting,
            archive,
            member: instance.member.clone(),
            agents: Agents::new(operator.clone()),
            budgets_sent: tokio::sync::watch::Sender::default(),
            round_times: Arc::new(crate::round_times::RoundTimes::new()),
            operator,
            role,
            secrets,
            other_work,
            derive_key,
        });
        let mailer = crate::mail::Mailer::new(&options.mail, &store, term.inbox().clone());
        let shell = BatchShell::new(options.instance.framework_name.clone(), mailer, Arc::clone(&term.round_times));
        crate::restore::check(&term);
        crate::secrets::supply(&term);
        crate::agents::supply(&term);
        crate::starts::supply(&term);
        crate::users::supply(&term);
        crate::other_work::supply(&term);
        crate::budgets::publish(&term, &instance.member, &options.instance.framework_name);
        crate::step_files::supply(&term);
        self.archive.write_during(&term, instance.leadership.is_elected());
        if let Some(accounting) = &self.accounting {
            accounting.write_during(&term);
        }
        Ok((NewTerm { shell, durable, term, messages }, framework))
    }
}
