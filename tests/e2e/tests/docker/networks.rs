//! Stopped containers whose network is removed.

use anyhow::Result;
use e2e::{cluster::Security, docker::PoolPlan};

#[harness::test]
async fn a_container_joins_only_its_owners_new_network_of_the_same_name() -> Result<()> {
    const REMOVED: &str = "network shop not found, because it was removed; create it again";
    e2e::require_pool!();
    let mut pool = PoolPlan { security: Security::Secured, ..PoolPlan::default() }.start().await?;
    let ann = pool.user("ann", "docker").await?;
    let bob = pool.user("bob", "docker").await?;
    ann.run(
        "docker network create shop
         docker run -d --name db --network shop --network-alias rows --stop-signal KILL $IMAGE \
             sh -c 'echo served >/tmp/index.html; exec httpd -f -h /tmp'
         docker create --name unstarted --network shop $IMAGE wget -qO- http://rows
         docker stop db",
    )
    .await?;
    ann.eventually("docker network prune --force >/dev/null; docker network ls --quiet --filter name=shop", "").await?;
    ann.fails("docker start db", 1, REMOVED).await?;

    bob.run("docker network create shop").await?;
    ann.fails("docker start db", 1, REMOVED).await?;
    bob.run("docker network rm shop").await?;

    ann.run("docker network create shop; docker start db").await?;
    ann.eventually("docker start --attach unstarted", "served").await?;

    // As on an engine, a container can also leave a network that is gone.
    ann.run("docker network create extra; docker network connect extra db; docker stop db").await?;
    ann.eventually("docker network rm extra", "extra").await?;
    ann.run("docker network disconnect extra db; docker start db").await.map(drop)
}
