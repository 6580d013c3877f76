//! Commands on a shared machine, where a colleague's `proffer up` has the default ports.

use anyhow::{Result, ensure};
use e2e::{
    site::{Shell, Site},
    wait::eventually,
};

const SUBMIT: &str = "sbatch --wrap true";
const PYTHON: &str = "python -c 'import proffer; proffer.Cluster().connect(0)'";
const MASTER: &str = "10.0.0.5:5050";
const TRIAL: &str = "PROFFER_TOKEN=none PROFFER_MASTER=127.0.0.1:5050";

/// Checks that a line fails with these words, and returns its errors.
async fn fails(shell: &Shell, line: &str, words: &str) -> Result<String> {
    let ended = shell.attempt(line).await?;
    ensure!(ended.code != Some(0), "`{line}` has succeeded: {}", ended.output);
    ensure!(ended.errors.contains(words), "`{line}` does not say {words:?}: {}", ended.errors);
    Ok(ended.errors)
}

async fn assert_only_the_site_is_tried(user: &Shell) -> Result<()> {
    for line in [SUBMIT, "squeue", "proffer app list", "proffer agents", PYTHON] {
        let errors = fails(user, line, MASTER).await?;
        ensure!(!errors.contains("proffer up"), "`{line}` advises a trial cluster: {errors}");
        ensure!(errors.contains("login node names this cluster"), "`{line}` does not name its source: {errors}");
    }
    Ok(())
}

async fn assert_the_default_is_refused(user: &Shell) -> Result<()> {
    for line in [SUBMIT, "proffer app list", "proffer agents", "proffer run -- true", PYTHON] {
        fails(user, line, "belongs to another Unix user").await?;
    }
    Ok(())
}

#[harness::test]
async fn commands_never_turn_to_the_cluster_of_a_colleague() -> Result<()> {
    let site = Site::with_agents(1, 1).await?;
    let [root, ann, bob] = ["root", "ann", "bob"].map(|user| site.shell(user, "login"));
    ann.run("setsid proffer up >up.log 2>&1 </dev/null &").await?;
    eventually(async || ann.run("grep 'Ctrl-C stops' up.log").await).await?;

    // Bob has never reached the cluster, so he has not stored its id.
    site.shell("root", "control1").run("systemctl stop proffer-control").await?;
    assert_only_the_site_is_tried(&bob).await?;
    root.run("systemctl stop proffer-login-node").await?;
    assert_only_the_site_is_tried(&bob).await?;

    // From here on, the machine is no login node.
    root.run("rm -r /run/proffer-login-node").await?;
    assert_the_default_is_refused(&bob).await?;
    assert_eq!(bob.run(&format!("{TRIAL} squeue --noheader")).await?, "");
    // The addresses that the last command has stored change nothing.
    assert_the_default_is_refused(&bob).await?;

    // Bob's login is to a secured cluster that had this address before.
    let token = format!("proffer.user.{}.{}", "a".repeat(32), "1".repeat(48));
    let login = format!("token = \"{token}\"\nmaster = \"127.0.0.1:5050\"");
    bob.run(&format!("mkdir -p other/proffer/logins && echo '{login}' >other/proffer/logins/a.toml")).await?;
    for line in [SUBMIT, "proffer agents", PYTHON] {
        fails(&bob, &format!("XDG_CONFIG_HOME=$HOME/other {line}"), "your login to 127.0.0.1:5050").await?;
    }

    // Without her login, Ann reaches her own cluster. It has none of Bob's jobs.
    assert_eq!(ann.run("XDG_CONFIG_HOME=$HOME/none sbatch --parsable --wrap true").await?, "1");
    Ok(())
}

#[harness::test]
async fn the_units_of_a_single_machine_serve_all_its_users() -> Result<()> {
    let site = Site::start().await?;
    let root = site.add("login", "10.0.0.3").await?;
    let bob = site.shell("bob", "login");
    fails(&bob, "proffer job list", "`proffer up` starts one").await?;
    root.run("systemctl start proffer-master proffer-marathon proffer-batch").await?;
    for line in ["proffer agents", "proffer app list", "proffer job list"] {
        eventually(async || bob.run(line).await).await?;
    }
    root.run("systemctl enable proffer-master && systemctl stop proffer-master proffer-batch").await?;
    let errors = fails(&bob, "proffer job list", "check proffer-master.service").await?;
    ensure!(!errors.contains("proffer up"), "{errors}");
    Ok(())
}
