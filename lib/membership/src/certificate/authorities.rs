//! The certificates of the authorities that a member trusts, for clients that cannot use fingerprints.

use crate::member::Current;
use base64::{Engine, engine::general_purpose::STANDARD};
use proffer_client::tls::certificate;

/// The bytes of a certificate in one line of PEM.
const LINE_BYTES: usize = 48;

/// One certificate for each of these fingerprints that the member has one for, as PEM.
pub(crate) fn pem(current: &Current, trusted: &[String]) -> String {
    // These are self-signed, which most clients require. In a chain, a new authority is signed by the one before.
    let enrolled = certificate::read(&current.state.authorities).unwrap_or_default();
    let chains = current.given.iter().map(|given| &given.certificate).chain(&current.issued);
    let all = enrolled.iter().chain(chains.flat_map(|chain| chain.cert.iter().skip(1)));
    let known: Vec<_> = all.filter_map(|one| Some((certificate::fingerprint(one)?, one))).collect();
    let of = |fingerprint: &String| known.iter().find(|(own, _)| own == fingerprint);
    trusted.iter().filter_map(of).map(|(_, one)| encode(one)).collect()
}

fn encode(certificate: &[u8]) -> String {
    let lines: String = certificate.chunks(LINE_BYTES).map(|line| STANDARD.encode(line) + "\n").collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{Certificate, CertifiedKey, generate_simple_self_signed};
    use std::sync::Arc;

    fn fingerprint(authority: &Certificate) -> String {
        certificate::fingerprint(authority.der()).unwrap()
    }

    #[test]
    fn only_trusted_authorities_count_and_state_of_earlier_releases_has_them_in_the_chain() {
        let [own, old, new] = [(); 3].map(|()| generate_simple_self_signed(Vec::new()).unwrap());
        let CertifiedKey { cert: own, signing_key } = own;
        let issued =
            certificate::with_key(vec![own.der().clone(), old.cert.der().clone()], &signing_key.serialize_pem());
        let mut current = Current { issued: Some(Arc::new(issued.unwrap())), ..Current::default() };
        let trusted = [fingerprint(&new.cert), fingerprint(&old.cert)];
        assert_eq!(pem(&current, &trusted), old.cert.pem());

        current.state.authorities = new.cert.pem() + &old.cert.pem();
        assert_eq!(pem(&current, &trusted), current.state.authorities);
        assert_eq!(pem(&current, &trusted[..1]), new.cert.pem());
    }
}
