//! Operators find the tokens that nobody should have any more, and withdraw them with the printed command.

use anyhow::{Context, Result, ensure};
use e2e::cluster::manual::ManualCluster;
use serde_json::Value;

/// Runs the `proffer token withdraw` that a command has printed.
async fn follow_advice(site: &ManualCluster, said: &str) -> Result<()> {
    let (_, rest) = said.split_once("`proffer token withdraw").with_context(|| format!("no advice in {said}"))?;
    let (arguments, _) = rest.split_once('`').context("the command has no end")?;
    site.run(&format!("token withdraw {arguments}")).await.map(drop)
}

fn last_use(list: &str, label: &str) -> Option<Value> {
    let tokens: Vec<Value> = serde_json::from_str(list).ok()?;
    tokens.into_iter().find(|token| token["label"] == label).map(|token| token["last_used_ms"].clone())
}

#[harness::test]
async fn removing_an_operator_lists_the_tokens_that_she_has_created() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let olga = site.run("user add olga --may operator --quiet").await?;
    let own = site.run("user add lena --may developer --quiet").await?;
    let copy = site.run_as(&olga, "token create user lena --label laptop --quiet").await?.output;
    let for_agents = site.run_as(&olga, "token create agent --quiet").await?.output;
    let _agent = site.agent("agent", &format!("--join {for_agents}"))?;
    site.connected(1).await?;

    assert_eq!(last_use(&site.run("token list --json").await?, "laptop"), Some(Value::Null));
    assert_eq!(site.run_as(&copy, "whoami").await?.code, Some(0));
    site.eventually("token list --json", |list| last_use(list, "laptop").is_some_and(|time| time.is_u64())).await?;
    ensure!(site.refusal("", &format!("token create user --label {}", "x".repeat(101))).await?.contains("label: "));

    let said = site.run_as("", "user remove olga").await?.errors;
    ensure!(said.contains("for user lena (laptop)") && said.matches("still valid").count() == 2, "{said}");
    follow_advice(&site, &said).await?;
    site.refusal(&copy, "whoami").await?;
    assert_eq!(site.run_as(&own, "whoami").await?.code, Some(0));
    site.connected(1).await?;
    ensure!(!site.run_as("", "user remove olga").await?.errors.contains("still valid"));
    Ok(())
}

#[harness::test]
async fn a_login_as_master_lists_the_lost_token() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let directory = site.home().join("master");
    let lost = std::fs::read_to_string(directory.join("security/administrator.token"))?;
    let login = format!("login {} --as-master {}", site.masters, directory.display());
    follow_advice(&site, &site.run_as("", &login).await?.errors).await?;
    site.refusal(lost.trim(), "whoami").await?;
    site.run("whoami").await.map(drop)
}
