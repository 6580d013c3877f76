//! Certificates from the operator's own authority.

use anyhow::{Result, ensure};
use e2e::cluster::manual::{ManualCluster, says};
use std::process::Command;

fn openssl(site: &ManualCluster, line: &str) -> Result<()> {
    harness::require!(Program("openssl"));
    let key = "req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:prime256v1";
    let ran = Command::new("openssl").args(format!("{key} {line}").split(' ')).current_dir(site.home()).output()?;
    ensure!(ran.status.success(), "{ran:?}");
    Ok(())
}

/// Writes `NAME.pem` and `NAME.key`, and returns the flags that name them.
fn issue(site: &ManualCluster, authority: &str, name: &str, role: &str, days: u32) -> Result<String> {
    let files = format!("-CA {authority}.pem -CAkey {authority}.key -out {name}.pem -keyout {name}.key");
    let extensions = "-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1";
    openssl(site, &format!("{files} {extensions} -days {days} -subj /OU=proffer-{role}/CN={name}"))?;
    Ok(format!("--ca {authority}.pem --certificate {name}.pem --key {name}.key"))
}

#[harness::test]
async fn machines_need_no_token_and_their_files_are_read_again() -> Result<()> {
    let site = ManualCluster::new()?;
    for authority in ["ca", "other"] {
        openssl(&site, &format!("-subj /CN={authority} -out {authority}.pem -keyout {authority}.key"))?;
    }
    let master = site.found(&issue(&site, "ca", "m1", "master", 2)?).await?;
    let _own = site.agent("own", &issue(&site, "ca", "a1", "agent", 20)?)?;
    let _joined = crate::certificates::join_agent(&site, "joined").await?;
    site.connected(2).await?;
    assert!(site.run("token list --machines").await?.contains("agent:a1"));
    assert!(!master.printed().contains("cannot renew the certificate"), "{}", master.printed());

    assert!(site.run_as("", "status").await?.output.contains("of these machines expires soon: master:m1"));
    std::fs::write(site.home().join("m1.pem"), "-----BEGIN CERTIFICATE-----\nMII")?;
    says(&master, "the previous certificate stays in use").await?;
    issue(&site, "ca", "m1", "master", 20)?;
    site.eventually("status", |status| status.contains("2 connected") && !status.contains("warning")).await?;

    let wrong = [
        (issue(&site, "other", "a2", "agent", 20)?, "belongs to another cluster or authority"),
        (issue(&site, "ca", "a3", "master", 20)?, "this server needs OU=proffer-agent"),
        ("--ca ca.pem --certificate a1.pem --key m1.key".to_owned(), "belongs to another certificate"),
    ];
    for (flags, expected) in wrong {
        let mut agent = site.agent("wrong", &flags)?;
        assert_eq!(agent.ended().await?.code(), Some(2));
        says(&agent, expected).await?;
    }
    Ok(())
}
