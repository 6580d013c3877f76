//! Wrong tokens, certificates and clocks are explained to whoever can set them right.

use crate::{Small, kill};
use anyhow::Result;
use e2e::site::Site;

/// What an agent says that ends as a command does that was asked for wrongly.
async fn last_words(site: &Site, name: &str, flags: &str) -> Result<String> {
    let mut agent = site.agent(name, flags)?;
    assert_eq!(agent.ended().await?.code(), Some(2), "{}", agent.printed());
    Ok(agent.printed().lines().last().unwrap_or_default().to_owned())
}

#[tokio::test]
async fn wrong_tokens_are_explained() -> Result<()> {
    let (site, other) = (Site::new()?, Site::new()?);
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

#[tokio::test]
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

#[tokio::test]
async fn a_clock_that_is_off_by_a_day_is_named() -> Result<()> {
    let site = Site::new()?;
    let _master = site.found("").await?;
    let token = site.run("token create agent --quiet").await?;
    for (name, offset) in [("behind", "-1d"), ("ahead", "+1d")] {
        let directory = site.home().join(name).display().to_string();
        let (binary, join) = (site.binary().display().to_string(), token.as_str());
        let line =
            ["-m", "-f", offset, &binary, "agent", "--listen", "127.0.0.1:0", "--dir", &directory, "--join", join];
        let arguments = line.map(str::to_owned);
        let agent =
            e2e::process::Process::start_with(name, site.home(), "faketime".as_ref(), &arguments, &site.environment())?;
        e2e::site::says(&agent, "set the clocks").await?;
    }
    Ok(())
}
