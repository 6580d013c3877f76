//! Joins a secured cluster at the agent's start, without leaving running tasks unattended for long.

use crate::Options;
use access::Kind;
use agent_executor::layout::Layout;
use futures::future::BoxFuture;
use membership::{Error, Member, Setup};
use proffer_server::{gate::Verifier, shutdown::CancellationToken};
use std::{fs, io, time::Duration};
use tracing::{error, warn};

/// How long executors that run already wait for their agent to get a certificate.
const JOIN_TIMEOUT: Duration = Duration::from_secs(2);

/// Between two requests of an agent that the cluster refuses.
const REFUSED_PAUSE: Duration = Duration::from_secs(10);

pub(crate) struct Joining {
    pub(crate) member: Member,
    layout: Layout,
    is_insecure: bool,
    /// The request for a certificate, if the start has stopped waiting for it.
    pending: Option<BoxFuture<'static, Result<(), Error>>>,
}

impl Joining {
    /// Joins if the options say so. Only an agent without executors waits for as long as that takes.
    pub(crate) async fn begin(options: &Options, layout: &Layout) -> Result<Self, Error> {
        let member = Member::open(&Setup {
            kind: Kind::Agent,
            options: &options.membership,
            directory: layout.root(),
            masters: Some(options.masters.clone()),
            listen: options.listen,
            advertise: options.hostname.as_deref(),
            framework: None,
            host_options: &options.host_options,
            is_insecure: options.insecure,
        })?;
        let applicant = member.clone();
        let mut request = Box::pin(async move { applicant.join().await });
        let timeout = if has_executors(layout) { JOIN_TIMEOUT } else { Duration::MAX };
        let joined = tokio::time::timeout(timeout, &mut request).await.ok().transpose()?;
        let pending: Option<BoxFuture<'static, _>> = if joined.is_some() { None } else { Some(request) };
        if pending.is_some() {
            warn!("no master has issued a certificate yet; meanwhile the agent keeps its tasks running");
        }
        mark(layout, !member.is_open());
        Ok(Self { member, layout: layout.clone(), is_insecure: options.insecure, pending })
    }

    /// Whether the agent has joined a secured cluster, or is about to.
    pub(crate) fn is_member(&self) -> bool {
        self.pending.is_some() || self.member.has_joined()
    }

    /// Waits for the certificate if it is still on its way, and keeps it fresh until `stop`.
    pub(crate) async fn finish(self, stop: &CancellationToken) {
        tokio::spawn(stop.clone().run_until_cancelled_owned(self.member.clone().reload()));
        if let Some(request) = self.pending
            && let Err(why) = request.await
        {
            if self.is_insecure {
                error!("{}", proffer_client::exit::chain(&why));
            } else {
                retry_join(&self.member, why).await;
            }
        }
        mark(&self.layout, !self.member.is_open());
        tokio::spawn(stop.clone().run_until_cancelled_owned(mark_when_secured(self.member.clone(), self.layout)));
        tokio::spawn(stop.clone().run_until_cancelled_owned(self.member.run()));
    }
}

/// Asks again until the agent has joined. Before that it trusts no authority, so its link would be in plain text.
async fn retry_join(member: &Member, mut refusal: Error) {
    loop {
        error!(
            "the agent cannot join the cluster, but its tasks keep running: {}",
            proffer_client::exit::chain(&refusal)
        );
        tokio::time::sleep(REFUSED_PAUSE).await;
        match member.join().await {
            Ok(()) => return,
            Err(why) => refusal = why,
        }
    }
}

/// Tells the executors as soon as the cluster gets its first user.
async fn mark_when_secured(member: Member, layout: Layout) {
    let mut changes = member.changes();
    changes.mark_changed();
    while changes.changed().await.is_ok() {
        mark(&layout, !member.is_open());
    }
}

/// Notes in the work directory whether the cluster has users.
fn mark(layout: &Layout, is_secured: bool) {
    let path = layout.secured();
    let marked = if is_secured { fs::write(&path, "") } else { fs::remove_file(&path) };
    if let Some(why) = marked.err().filter(|why| why.kind() != io::ErrorKind::NotFound) {
        error!(path = %path.display(), "cannot tell executors whether the cluster is secured: {why}");
    }
}

/// Whether an earlier process of the agent may have left executors running.
fn has_executors(layout: &Layout) -> bool {
    let mut frameworks = fs::read_dir(layout.runs()).into_iter().flatten().flatten();
    frameworks.any(|framework| fs::read_dir(framework.path()).is_ok_and(|mut executors| executors.next().is_some()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use proffer_server::origin_check::HostOptions;

    #[tokio::test]
    async fn an_agent_that_is_refused_late_only_links_if_it_is_insecure() {
        for is_insecure in [false, true] {
            let directory = tempfile::tempdir().unwrap();
            let member = Member::open(&Setup {
                kind: Kind::Agent,
                options: &membership::Options::default(),
                directory: directory.path(),
                masters: None,
                listen: ([127, 0, 0, 1], 0).into(),
                advertise: None,
                framework: None,
                host_options: &HostOptions::default(),
                is_insecure,
            });
            let pending = Some(async { Err(Error::Refused("the token is unknown".to_owned())) }.boxed());
            let layout = Layout::new(directory.path());
            let joining = Joining { member: member.unwrap(), layout, is_insecure, pending };
            assert_eq!(joining.finish(&CancellationToken::new()).now_or_never().is_some(), is_insecure);
        }
    }
}
