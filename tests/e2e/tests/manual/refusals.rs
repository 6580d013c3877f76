//! The reference lists the codes of refusals as the servers send them.

use crate::manual::markdown::read;
use anyhow::{Context, Result};
use proto_types::refusal_code::RefusalCode;

#[test]
fn the_reference_lists_every_code_and_whether_a_retry_can_help() -> Result<()> {
    let page = read("docs/reference/overview.md")?;
    let (_, section) = page.split_once("## Codes of refusals").context("the section is missing")?;
    let mut listed = Vec::new();
    for row in section.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').map(|cell| cell.trim_matches([' ', '`'])).collect();
        listed.push((cells[1], cells[2] == "yes"));
    }
    let sent: Vec<_> = RefusalCode::ALL.iter().map(|code| (code.name(), code.is_retryable())).collect();
    assert_eq!(listed, sent);
    Ok(())
}
