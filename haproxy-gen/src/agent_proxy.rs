//! The proxy for stable addresses as a part of an agent's network: without pages, and without a credential of its own.

use crate::{
    Error, Options, PROXY_ROLE,
    announcer::Announcer,
    config::Generator,
    driver::{Driver, Parts},
    haproxy::{control::Haproxy, program::Program},
    metrics::Metrics,
    open_files,
    saved_state::SavedState,
    source::{DrainReports, Snapshot},
    stable::Route,
};
use clap::{Args, Command, FromArgMatches};
use ipnet::Ipv4Net;
use nix::unistd::{Uid, User};
use proffer_framework::operator::v1::Announcement;
use proffer_server::shutdown::CancellationToken;
use prometheus_client::registry::Registry;
use std::{net::Ipv4Addr, path::Path, sync::Arc};
use tokio::sync::watch;

/// The account that HAProxy's packages create.
const ACCOUNT: &str = "haproxy";

pub struct AgentProxy {
    driver: Driver,
    /// Has its problems.
    pub announcements: watch::Receiver<Announcement>,
}

impl AgentProxy {
    /// Takes over the HAProxy of this directory, if one runs. The variables of `proffer haproxy-gen` apply.
    pub async fn open(
        directory: &Path,
        range: Ipv4Net,
        excluded_ports: &[u16],
        load_balancer_dir: Option<&Path>,
        snapshots: watch::Receiver<Arc<Snapshot>>,
    ) -> Result<Self, Error> {
        let matches = Options::augment_args(Command::new(PROXY_ROLE)).try_get_matches_from([PROXY_ROLE]);
        let options = matches.and_then(|matches| Options::from_arg_matches(&matches));
        let mut options = options.map_err(|error| Error::Program(error.into()))?;
        let account = User::from_name(ACCOUNT).ok().flatten().filter(|_| Uid::effective().is_root());
        options.account = account.map(|user| (user.uid.as_raw(), user.gid.as_raw()));
        options.dir = directory.to_owned();
        options.stable_addresses = Some(range);
        options.stats = None;
        options.excluded_stable_ports.extend(excluded_ports);
        options.other_haproxy_dir = load_balancer_dir.map(Path::to_owned).or(options.other_haproxy_dir);
        options.restrict_to_stable_addresses();
        let program = Program(options.haproxy.clone());
        program.version().await.map_err(|error| Error::Program(error.into()))?;
        let files = open_files(directory)?;
        let saved = SavedState::read(&files);
        let (announcer, announcements) = Announcer::local(PROXY_ROLE, directory);
        let driver = Driver::new(Parts {
            generator: Generator::of(&options, (Ipv4Addr::LOCALHOST, 0).into(), &files, &program, &saved),
            haproxy: Haproxy::find(&files, &program, None).await,
            route: Some(Route::open(range, &files)),
            drain_reports: DrainReports::unread(),
            load_reports: watch::Sender::default(),
            drain_timeout: options.drain_timeout(),
            reload_interval: options.reload_interval(),
            expiry_warning: options.certificate_warning(),
            metrics: Metrics::register(&mut Registry::default()),
            published: Arc::default(),
            announcer,
            snapshots,
            files,
            program,
            saved,
        });
        Ok(Self { driver, announcements })
    }

    /// Becomes true when HAProxy has got the source's apps for the first time.
    #[must_use]
    pub fn served(&self) -> watch::Receiver<bool> {
        self.driver.served.subscribe()
    }

    pub async fn run(&mut self, stop: &CancellationToken) -> Result<(), Error> {
        self.driver.run(stop).await.map_err(Error::Signal)
    }

    /// Leaves HAProxy and its connections to the next process, or stops it.
    pub async fn end(self, stop_haproxy: bool) {
        self.driver.end(stop_haproxy).await;
    }
}
