//! Two schedulers of one framework that nobody told apart.

use anyhow::{Context as _, Result};
use e2e::cluster::Plan;
use proffer_framework::{Context, Error, Framework, FrameworkId, Offer, Scheduler, TaskStatus};
use tokio::sync::oneshot;

/// Refuses every offer, so that calls are always under way.
struct Twin {
    subscribed: Option<oneshot::Sender<()>>,
}

impl Scheduler for Twin {
    fn subscribed(&mut self, _context: &mut Context<'_>, _framework: &FrameworkId, _resumed: bool) {
        if let Some(subscribed) = self.subscribed.take() {
            // The test may have ended.
            let _ = subscribed.send(());
        }
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        context.decline_for(offers.into_iter().map(|offer| offer.id), std::time::Duration::ZERO);
    }

    fn update(&mut self, _context: &mut Context<'_>, _status: TaskStatus) {}
}

#[harness::test]
async fn of_two_schedulers_with_the_same_incarnation_the_later_one_stays() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:1;mem:256").start().await?;
    // The SDK takes the credential of the process. No other test of this program uses that.
    cluster.auth.credential().adopt();
    let id_file = cluster.directory.path().join("id");
    let start = async || {
        let framework =
            Framework::builder("twins").master(&cluster.address).id_file(&id_file).incarnation(0).build()?;
        let handle = framework.handle();
        let (sender, subscribed) = oneshot::channel();
        let running = tokio::spawn(async move { framework.run(&mut Twin { subscribed: Some(sender) }).await });
        subscribed.await.context("the scheduler subscribes")?;
        anyhow::Ok((running, handle))
    };
    let (earlier, _) = start().await?;
    let (later, handle) = start().await?;
    let ended = earlier.await?;
    assert!(matches!(ended, Err(Error::Superseded(_))), "{ended:?}");
    assert!(!later.is_finished(), "the later one runs on");
    handle.stop().await?;
    later.await??;
    Ok(())
}
