//! Problems with the certificates of sites.

use super::{Cause, Findings, PendingProblem, Reporter, sentence};
use crate::certificates::Certificate;
use proto_types::{
    problem::Severity,
    time::Wall,
    wording::{shell_word, span},
};
use std::time::Duration;

impl Reporter {
    pub(super) fn certificates(&self, findings: Findings<'_>, now: Wall) -> Vec<PendingProblem> {
        let drafts = |certificate| [self.broken(certificate), self.expiry(certificate, findings.expiry_warning, now)];
        findings.certificates.iter().flat_map(drafts).flatten().collect()
    }

    fn broken(&self, certificate: &Certificate) -> Option<PendingProblem> {
        let Certificate { file, served, fault, .. } = certificate;
        let effect = match served {
            Some(_) => "HAProxy keeps the last good version",
            None => "HAProxy leaves it out",
        };
        Some(PendingProblem {
            cause: Cause::CertificateFile(file.clone()),
            severity: Severity::Warning,
            title: format!("{} cannot use the certificate file {file}", self.name()),
            reason: format!("{}. {effect} until you repair the file.", sentence(fault.as_ref()?)),
            remedy: replace(file),
        })
    }

    fn expiry(&self, certificate: &Certificate, warning: Duration, now: Wall) -> Option<PendingProblem> {
        let file = &certificate.file;
        let validity = certificate.served.as_ref()?.validity?;
        let left = Duration::from_millis(validity.expires_ms.saturating_sub(now.0));
        // The successor of a certificate by ACME is due after two thirds of its life, however short that is.
        let overdue = Duration::from_millis(validity.expires_ms.saturating_sub(validity.begins_ms) / 6);
        let (warning, advice, remedy) = if certificate.by_acme {
            let advice = format!("{} has not got a new one from marathon-lite; their logs say why.", self.name());
            (warning.min(overdue), advice, "proffer status".to_owned())
        } else {
            (
                warning,
                format!("Replace the file on the machine of {}, which then loads it.", self.name()),
                replace(file),
            )
        };
        let (severity, state, effect) = match validity.fault(now) {
            Some(fault) => (Severity::Critical, fault, "Clients reject it"),
            None if left < warning => {
                (Severity::Warning, format!("expires in {}", span(left)), "Clients will reject it then")
            }
            None => return None,
        };
        Some(PendingProblem {
            cause: Cause::CertificateExpiry(file.clone()),
            severity,
            title: format!("The site certificate {file} {state}"),
            reason: format!("{effect}. {advice}"),
            remedy,
        })
    }
}

fn replace(file: &str) -> String {
    format!("cat CERTIFICATE KEY > {}", shell_word(file))
}
