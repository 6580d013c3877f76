//! One process of a framework: it joins the cluster, listens, and leads when it is its turn.

use crate::{Defaults, Error, LeaderFactory, Leadership, Options, Shell, leadership::lifecycle, proxy::Proxy};
use axum::{
    Router,
    extract::Request,
    http::HeaderValue,
    middleware::{self, Next},
};
use coordination::{Address, Embedded, IdFile, ObjectChange, Store, ZooKeeper};
use membership::{Member, Setup};
use proffer_client::discovery::Description;
use proffer_framework::{Builder, Framework};
use proffer_server::{gate::Table, listen::Listener, origin_check::OriginCheck, shutdown::CancellationToken};
use std::{net::SocketAddr, sync::Arc};

/// Where the framework's id is kept: in the directory, or below the path in ZooKeeper.
pub(crate) const ID_NAME: &str = "framework-id";

/// One process of a framework. `T` is its term.
pub struct Instance<T> {
    pub member: Member,
    pub leadership: Arc<Leadership<T>>,
    pub bound: SocketAddr,
    /// Its role, such as `batch`.
    pub(crate) role: &'static str,
    /// The framework's name.
    pub(crate) name: String,
    /// Empty without ZooKeeper.
    pub(crate) zookeeper_path: String,
    pub(crate) store: Box<dyn Store<ObjectChange>>,
    pub(crate) id_file: IdFile,
    /// Is cancelled when the process is asked to stop.
    pub(crate) stop: CancellationToken,
}

pub struct Service {
    pub listeners: Vec<Listener>,
    /// What checks every request.
    pub guard: OriginCheck,
    pub router: Router,
}

impl<T> Instance<T> {
    /// Joins the cluster and begins to listen. It uses the store in its directory or, if a ZooKeeper is named, takes turns
    /// with others on the store there. None: it was asked to stop before it had joined.
    pub async fn start<D: Defaults>(
        options: &Options<D>,
        stop: CancellationToken,
    ) -> Result<Option<(Self, Listener)>, Error> {
        options.check()?;
        let id_file = IdFile::of_framework(&options.dir);
        let store: Box<dyn Store<ObjectChange>> = match options.zk.clone() {
            None => Box::new(Embedded::objects(options.dir.clone()).with_id_file(id_file.clone())),
            Some(address) => {
                let store = ZooKeeper::objects(address).with_session_timeout(options.zk_session_timeout);
                Box::new(store.with_kind(D::NAME).with_id_file(id_file.clone()))
            }
        };
        proffer_os::rlimits::raise_open_files();
        proffer_client::tls::install_provider();
        let joined = stop.run_until_cancelled(Box::pin(Member::start(setup(options), &stop))).await;
        let Some(member) = joined.transpose()? else { return Ok(None) };
        let (listener, bound) = proffer_server::listen::tcp(options.listen, member.may_be_public()).await?;
        let electors = options.zk.as_ref().map(Address::servers).unwrap_or_default();
        let address = proffer_server::advertise::address(bound, options.advertise.as_deref(), electors).await?;
        let leadership = Arc::new(Leadership::new(address, store.leader()));
        let name = options.framework_name.clone();
        let zookeeper_path = options.zk.as_ref().map(Address::path).unwrap_or_default().to_owned();
        Ok(Some((
            Self { member, leadership, bound, role: D::NAME, name, zookeeper_path, store, id_file, stop },
            listener,
        )))
    }

    #[must_use]
    pub fn url(&self) -> String {
        format!("{}://{}", self.member.scheme(), self.leadership.address())
    }

    /// Passes requests on to the leader, with this instance's credential.
    #[must_use]
    pub fn proxy(&self) -> Arc<Proxy> {
        Arc::new(Proxy::new(self.member.credential()))
    }

    #[must_use]
    pub fn guard<D: Defaults>(&self, options: &Options<D>, routes: Table) -> OriginCheck {
        let address = self.leadership.address();
        let gate = self.member.gate(routes, format!("{} {address}", self.role));
        OriginCheck::new(&options.guard).known_as(address).with_gate(gate)
    }

    /// The framework of a term, still without its stored settings. The epoch is its incarnation, so only a later leader
    /// can take over.
    #[must_use]
    pub fn framework<D: Defaults>(&self, options: &Options<D>, epoch: u64) -> Builder {
        let builder = Framework::builder(&options.framework_name)
            .master(&options.master)
            .webui_url(self.url())
            .incarnation(epoch)
            .explicit_acknowledgements();
        match &options.zk {
            Some(address) => builder.id_in_zookeeper(address.below(ID_NAME).reveal()),
            None => builder.id_file(options.dir.join(ID_NAME)),
        }
    }

    /// Adds the description of this instance to the answer to `/health`, by which clients choose an instance.
    fn described(&self, router: Router) -> Router
    where
        T: Send + Sync + 'static,
    {
        let leadership = Arc::clone(&self.leadership);
        let masters = self.member.clone();
        let own = Description { role: self.role.to_owned(), name: self.name.clone(), ..Description::default() };
        router.layer(middleware::from_fn(move |request: Request, next: Next| {
            let description = (request.uri().path() == "/health").then(|| {
                Description { cluster: masters.cluster(), is_leader: leadership.term().is_some(), ..own.clone() }
                    .encode()
            });
            async move {
                let mut response = next.run(request).await;
                if let Some(value) = description.and_then(|text| HeaderValue::from_str(&text).ok()) {
                    response.headers_mut().insert(Description::HEADER, value);
                }
                response
            }
        }))
    }

    /// Serves, and leads whenever it is its turn, until it is asked to stop. `ready` gets the address once it leads, or at
    /// once if others may lead.
    pub async fn run<O: LeaderFactory<Shell: Shell<Term = T>>>(
        self,
        factory: &O,
        Service { listeners, guard, router }: Service,
        ready: impl FnOnce(SocketAddr),
    ) -> Result<(), Error>
    where
        T: Send + Sync + 'static,
    {
        let router = self.described(router);
        let serving = self.stop.child_token();
        let ends_serving = serving.clone().drop_guard();
        let serve = |listener| {
            let served = proffer_server::serve::serve(listener, guard.clone(), router.clone(), serving.clone());
            let member = self.member.clone();
            let serving = serving.clone();
            tokio::spawn(async move {
                serving.run_until_cancelled(member.announced()).await;
                served.await
            })
        };
        let servers: Vec<_> = listeners.into_iter().map(serve).collect();
        let bound = self.bound;
        let led = lifecycle::lead_terms(factory, &self, || ready(bound)).await;
        drop(ends_serving);
        for server in servers.into_iter().filter(|_| led.is_ok()) {
            let _ = server.await;
        }
        self.member.flush().await;
        led
    }
}

/// What it says about itself when it joins.
fn setup<D: Defaults>(options: &Options<D>) -> Setup<'_> {
    Setup {
        kind: access::Kind::Service,
        options: &options.membership,
        directory: &options.dir,
        // The framework reports a wrong address.
        masters: options.master.parse().ok(),
        listen: options.listen,
        advertise: options.advertise.as_deref(),
        framework: Some(&options.framework_name),
        host_options: &options.guard,
        is_insecure: options.insecure,
    }
}
