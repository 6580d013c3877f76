//! Fetches current and past jobs from the accounting.

use crate::{
    BatchClient, Failure, Refusal,
    report::{entry, users},
};
use batch_core::{
    accounting::AccountingListing,
    listing::{Listing, Selection},
};
use reqwest::Method;

/// The selected jobs. Without the database, `command` warns and lists those that the framework still has.
pub(in crate::report) async fn listing(
    command: &str,
    client: &BatchClient,
    selection: &Selection,
    all_attempts: bool,
) -> Result<Listing, Failure> {
    let users = users::as_owners(client, selection.users.clone()).await?;
    let body = serde_json::to_value(Selection { users, ..selection.clone() }).unwrap_or_default();
    let query = [("all_attempts", all_attempts.to_string())];
    match client.ask_below("accounting", Method::POST, &["listing"], &query, Some(&body)).await {
        Ok(AccountingListing { listing, incomplete }) => {
            if let Some(why) = incomplete {
                eprintln!("{command}: warning: older jobs are missing: {why}");
            }
            Ok(listing)
        }
        // An earlier release has no accounting.
        Err(Refusal::Refused { status: 404 | 405, .. }) => entry::listing(client, selection).await,
        Err(refusal) => Err(refusal.into()),
    }
}
