//! One of two agents breaks. Work completes, `proffer status` names the cause, and the agent returns after the repair.

use super::run;
use anyhow::{Context, Result};
use e2e::{site::Site, wait::eventually};

/// The commands of `tests/site/site` that break and repair, with the title of the problem between them.
const FAULTS: [[&str; 3]; 7] = [
    [
        "on node2 cp /etc/passwd /root && sed -i /^ann:/d /etc/passwd",
        "cannot look up a user",
        "on node2 cp /root/passwd /etc",
    ],
    ["fill node2", "has a full disk", "free node2"],
    [
        "on node2 cd /var/lib/proffer/agent && mount --bind -o ro sandboxes sandboxes",
        "cannot write to its disk",
        "on node2 umount --lazy /var/lib/proffer/agent/sandboxes",
    ],
    [
        "on node2 systemctl stop docker.socket docker",
        "cannot reach its Docker engine",
        "on node2 systemctl start docker",
    ],
    [
        "on node2 cp /etc/hosts /root && echo 10.0.0.99 node2 >/etc/hosts",
        "has lost its address",
        "on node2 cp /root/hosts /etc",
    ],
    ["on node2 mount -t tmpfs -o ro tmpfs /home", "cannot start a job of ann", "on node2 umount --lazy /home"],
    ["clone node2 copy 10.0.0.13", "has a copy on another machine", "power-off copy"],
];

#[harness::test]
async fn work_completes_beside_an_agent_that_is_broken_in_each_way() -> Result<()> {
    let site = Site::with_cluster(1).await?;
    let ann = site.shell("ann", "login");
    run(&site, &[("ann", "login", "both-agents.sh")]).await?;
    for [fault, problem, repair] in FAULTS {
        site.control(fault).await?;
        run(&site, &[("ann", "login", "all-frameworks.sh")]).await.context(problem)?;
        let is_named = format!("{{ proffer status || true; }} | grep 'Agent node2 {problem}'");
        eventually(async || ann.run(&is_named).await).await?;
        site.control(repair).await?;
        run(&site, &[("ann", "login", "both-agents.sh")]).await.context(problem)?;
    }
    Ok(())
}

#[harness::test]
async fn a_job_runs_again_after_its_second_machine_has_rebooted() -> Result<()> {
    let site = Site::with_cluster(1).await?;
    let bob = site.shell("bob", "login");
    let step = r#"echo $HOSTNAME >up.$SLURM_PROCID; [ -n "$SLURM_RESTART_COUNT" ] || sleep 600; touch result"#;
    bob.run(&format!("echo '{step}' >step && sbatch -N 2 --wrap 'srun --kill-on-bad-exit bash step; echo ended'"))
        .await?;
    let second = eventually(async || bob.run("test -s up.0 && grep . up.1").await).await?;
    site.control(&format!("reboot {second}")).await?;
    bob.run("sbatch --wait --dependency afterok:1 --wrap 'test -e result'").await?;
    bob.run("sacct -D -X -n -o State -j 1 | grep NODE_FAIL").await.map(drop)
}
