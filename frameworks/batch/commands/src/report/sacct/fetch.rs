//! Fetches current and past jobs from the accounting.

use crate::{
    BatchClient, Failure, Refusal,
    report::{entry, users},
};
use batch_api::{
    accounting::AccountingListing,
    listing::{Listing, Selection},
};
use reqwest::Method;

/// The selected jobs. Without the database, `command` warns and lists those that the framework still has.
pub(in crate::report) async fn listing(
    command: &str,
    selection: &Selection,
    all_attempts: bool,
) -> Result<Listing, Failure> {
    // Slurm's accounting answers while its controller restarts, so tools give up after a few failures in a row.
    let client = &BatchClient::from_environment()?.waiting_for_restart();
    let users = users::as_owners(client, selection.users.clone()).await?;
    let body = serde_json::to_value(Selection { users, ..selection.clone() }).unwrap_or_default();
    let query = [("all_attempts", all_attempts.to_string())];
    match client.ask_below("accounting", Method::POST, &["listing"], &query, Some(&body)).await {
        Ok(AccountingListing { listing, incomplete: None }) => Ok(listing),
        Ok(AccountingListing { listing, incomplete: Some(why) }) => {
            let missing = format!("older jobs are missing: {why}");
            if shows_jobs_as_gone(&listing) {
                return Err(Refusal::NoDatabase(missing).into());
            }
            eprintln!("{command}: warning: {missing}");
            Ok(listing)
        }
        // An earlier release has no accounting.
        Err(refusal) if refusal.lacks_route() => entry::listing(client, selection).await,
        Err(refusal) => Err(refusal.into()),
    }
}

/// Whether a caller would conclude from this listing that a named job does not exist, or that no job matches.
fn shows_jobs_as_gone(listing: &Listing) -> bool {
    listing.rows.is_empty() || !listing.unknown.is_empty()
}
