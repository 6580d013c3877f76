//! The steps of an order (RFC 8555, section 7.4), and the server's advice on renewals (RFC 9773).
//!
//! Each step starts from the order's status at the server, so any leader can take the next one.

use super::server::{Error, Server, detail};
use instant_acme::{
    Account, CertificateIdentifier, ChallengeStatus, ChallengeType, Identifier, NewOrder, Order, OrderStatus,
};
use marathon_lite_core::app::Timestamp;
use proffer_client::tls::certificate;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use serde_json::Value;

/// What a step has led to.
pub(super) enum Progress {
    Pending,
    /// The chain, as PEM.
    Issued(String),
    /// The order is of no further use.
    Failed(Error),
}

/// Places an order. `replaced` is the present certificate. Some servers exempt its replacement from their limits.
pub(super) async fn place(
    server: &Server,
    account: &Account,
    host: &str,
    replaced: Option<&str>,
) -> Result<Order, Error> {
    let identifiers = [Identifier::Dns(host.to_owned())];
    if let Some(replaced) = replaced.and_then(identifier) {
        match account.new_order(&NewOrder::new(&identifiers).replaces(replaced)).await {
            Ok(order) => return Ok(order),
            Err(error @ instant_acme::Error::Api(_)) if !server.latest().is_refusal() => return Err(error.into()),
            // The server does not know this field, or the certificate.
            Err(_) => {}
        }
    }
    Ok(account.new_order(&NewOrder::new(&identifiers)).await?)
}

/// Takes the next step. `key` is that of the new certificate, as PEM.
pub(super) async fn advance(order: &mut Order, host: &str, key: &str) -> Result<Progress, Error> {
    match order.state().status {
        OrderStatus::Pending => accept_challenges(order).await,
        OrderStatus::Ready => {
            let mut wanted = CertificateParams::new([host.to_owned()])?;
            wanted.distinguished_name = DistinguishedName::new();
            order.finalize_csr(wanted.serialize_request(&KeyPair::from_pem(key)?)?.der()).await?;
            Ok(Progress::Pending)
        }
        OrderStatus::Processing => Ok(Progress::Pending),
        OrderStatus::Valid => Ok(order.certificate().await?.map_or(Progress::Pending, Progress::Issued)),
        OrderStatus::Invalid => Ok(Progress::Failed(Error::Validation(reason(order).await))),
    }
}

/// The load balancers answer any token, so nothing has to be published first.
async fn accept_challenges(order: &mut Order) -> Result<Progress, Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let Some(mut challenge) = authorization.challenge(ChallengeType::Http01) else {
            return Ok(Progress::Failed(Error::NoChallenge));
        };
        if challenge.status == ChallengeStatus::Pending {
            challenge.set_ready().await?;
        }
    }
    Ok(Progress::Pending)
}

/// Some servers give the reason only in the challenge.
async fn reason(order: &mut Order) -> String {
    if let Some(problem) = &order.state().error {
        return detail(problem);
    }
    let mut authorizations = order.authorizations();
    let first = authorizations.next().await.and_then(Result::ok);
    let problem =
        first.and_then(|first| first.challenges.iter().find_map(|challenge| challenge.error.as_ref().map(detail)));
    problem.unwrap_or_else(|| "it gives no reason".to_owned())
}

/// A random time in the window in which the server wants this certificate renewed. None: it gives no advice.
pub(super) async fn advised_time(server: &Server, pem: &str) -> Option<Timestamp> {
    let directory: Value = server.get(&server.url).await?;
    let url = format!("{}/{}", directory["renewalInfo"].as_str()?.trim_end_matches('/'), identifier(pem)?);
    let advice: Value = server.get(&url).await?;
    let edge = |name: &str| {
        let time: jiff::Timestamp = advice["suggestedWindow"][name].as_str()?.parse().ok()?;
        u64::try_from(time.as_millisecond()).ok()
    };
    let window = Some(edge("start")?..edge("end")?).filter(|window| !window.is_empty())?;
    Some(Timestamp::from_millis(rand::random_range(window)))
}

fn identifier(pem: &str) -> Option<CertificateIdentifier<'static>> {
    CertificateIdentifier::try_from(certificate::read(pem).ok()?.first()?).ok()
}
