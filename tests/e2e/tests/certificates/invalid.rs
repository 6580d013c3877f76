//! Wrong tokens, certificates and clocks are explained to whoever can set them right.

use crate::certificates::{Small, kill};
use anyhow::Result;
use e2e::{cluster::manual::ManualCluster, faults::clock::Clock, process::Process};

/// What an agent says that ends as a command does that was asked for wrongly.
async fn last_words(site: &ManualCluster, name: &str, flags: &str) -> Result<String> {
    let mut agent = site.agent(name, flags)?;
    assert_eq!(agent.ended().await?.code(), Some(2), "{}", agent.printed());
    Ok(agent.printed().lines().last().unwrap_or_default().to_owned())
}

#[harness::test]
async fn wrong_tokens_are_explained() -> Result<()> {
    let site = ManualCluster::new()?;
    let other = ManualCluster::new()?;
    let _masters = (site.found("").await?, other.found("").await?);
    let once = site.run("token create agent --uses 1 --quiet").await?;
    let _first = site.agent("first", &format!("--join {once}"))?;
    site.connected(1).await?;
    let brief = site.run("token create agent --valid 1s --quiet").await?;
    site.eventually("token list", |list| list.contains("expired")).await?;
    let cases = [
        (other.run("token create agent --quiet").await?, "another cluster"),
        (site.run("token create service --quiet").await?, "proffer token create agent"),
        (once[..once.len() - 5].to_owned(), "cut off"),
        (once, "has no uses left"),
        (brief, "has expired"),
    ];
    for (token, expected) in cases {
        let said = last_words(&site, "second", &format!("--join {token}")).await?;
        assert!(said.contains(expected) && !said.contains(&token[token.len() - 20..]), "{said}");
    }
    let foreign = other.run("token create user --quiet").await?;
    assert!(site.refusal(&foreign, "agents").await?.contains("another cluster"));
    assert!(site.refusal("none", "agents").await?.contains("proffer login"));
    assert!(site.refusal("none", "run -- true").await?.contains("proffer login"));
    Ok(())
}

#[harness::test]
async fn a_certificate_that_is_cut_off_is_named() -> Result<()> {
    let Small { site, master: _master, mut agent } = Small::start("").await?;
    kill(&mut agent).await?;
    let path = site.home().join("agent/security/certificate.pem");
    let whole = std::fs::read(&path)?;
    for length in [0, 300, whole.len() - 60] {
        std::fs::write(&path, &whole[..length])?;
        let said = last_words(&site, "agent", "").await?;
        assert!(said.contains("security/certificate.pem") && said.contains("--join"), "{said}");
    }
    Ok(())
}

#[harness::test]
async fn a_clock_that_is_off_by_a_day_is_named() -> Result<()> {
    harness::require!(Program("faketime"));
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let token = site.run("token create agent --quiet").await?;
    for (name, offset) in [("behind", "-1d"), ("ahead", "+1d")] {
        let directory = site.home().join(name).display().to_string();
        let binary = site.binary().display().to_string();
        let join = token.as_str();
        let line =
            ["-m", "-f", offset, &binary, "agent", "--listen", "127.0.0.1:0", "--dir", &directory, "--join", join];
        let arguments = line.map(str::to_owned);
        let agent = Process::start_with(name, site.home(), "faketime".as_ref(), &arguments, &site.environment())?;
        e2e::cluster::manual::says(&agent, "set the clocks").await?;
    }
    Ok(())
}

#[harness::test]
async fn certificates_from_a_clock_that_was_ahead_are_replaced() -> Result<()> {
    let Small { site, mut master, mut agent } = Small::start("").await?;
    kill(&mut master).await?;
    kill(&mut agent).await?;
    let clock = Clock::new()?;
    let environment = [site.environment(), clock.environment()?].concat();
    let mut servers = Vec::new();
    let mut certificates = Vec::new();
    for (role, flags) in [("master", ["--listen", &site.masters]), ("agent", ["--listen", "127.0.0.1:0"])] {
        let directory = site.home().join(role);
        let arguments = [role, flags[0], flags[1], "--dir", &directory.display().to_string()].map(str::to_owned);
        servers.push(Process::start_with(
            &format!("{role}-again"),
            site.home(),
            site.binary(),
            &arguments,
            &environment,
        )?);
        certificates.push(directory.join("security/certificate.pem"));
    }
    site.connected(1).await?;
    let read = || certificates.iter().map(std::fs::read).collect::<std::io::Result<Vec<_>>>();
    for offset in ["+20d", "+0"] {
        let before = read()?;
        clock.set(offset)?;
        let are_new = async || read().ok()?.iter().zip(&before).all(|(new, old)| new != old).then_some(());
        e2e::wait::until("both certificates are new", are_new).await?;
    }
    site.connected(1).await
}

#[harness::test]
async fn unsupported_keys_and_versions_are_named() -> Result<()> {
    harness::require!(Program("openssl"));
    let site = ManualCluster::new()?;
    let script = r#"
        new() { name=$1; curve=$2; shift 2
            openssl req -newkey ec -pkeyopt ec_paramgen_curve:$curve -nodes -subj /CN=$name -keyout $name.key "$@"; }
        new large P-521 -x509 -out large.pem
        new signed P-256 -x509 -out signed.pem -CA large.pem -CAkey large.key -addext basicConstraints=CA:FALSE
        openssl req -x509 -newkey rsa:1024 -nodes -subj /CN=small -keyout small.key -out small.pem"#;
    assert!(std::process::Command::new("sh").args(["-ec", script]).current_dir(site.home()).output()?.status.success());
    std::fs::write(site.home().join("old.pem"), VERSION_1)?;
    for (flags, expected) in [
        ("--certificate large.pem --key large.key", "large.pem: its key is not supported; use ECDSA with P-256"),
        ("--certificate small.pem --key small.key", "RSA with 2048"),
        ("--certificate old.pem --key signed.key", "old.pem: it has X.509 version 1"),
        ("--certificate signed.pem --key signed.key --ca large.pem", "a CA's key must be ECDSA with P-256"),
    ] {
        let said = last_words(&site, "agent", flags).await?;
        assert!(said.contains(expected), "{said}");
    }
    Ok(())
}

/// Newer versions of OpenSSL create such a certificate only on request.
const VERSION_1: &str = "-----BEGIN CERTIFICATE-----
MIIBGDCBvwIUV8WSDC6HjfNC9/de3qpHp+A7774wCgYIKoZIzj0EAwIwDjEMMAoG
A1UEAwwDb2xkMCAXDTI2MTIyNjE1MTA0MVoYDzIxMjYxMjAyMTUxMDQxWjAOMQww
CgYDVQQDDANvbGQwWTATBgcqhkjOPQIBBggqhkjOPQMBBwNCAAR9Kz9qeQVh3h2M
TxXyDY2yntRvzBx1UHu/Fcstre0cJRrqr6zvm5XFA5qsF6CyUguXbHCiprJrkx9v
ZUN/q81QMAoGCCqGSM49BAMCA0gAMEUCIQDhpknl/8HnNllMjSVfs3WW0GRDbC4j
Q7rQma6xOT80xwIgEhrM4wSb7foY6DuPjLJFIxhcjN9NhTrBHnBAtfed1fI=
-----END CERTIFICATE-----
";
