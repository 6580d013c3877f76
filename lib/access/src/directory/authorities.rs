//! The certificate authorities: the first one, and replacing it.

use super::{Account, Authority, Change, Directory, Machine, Refusal, Revocation, Settings, require_administrator};
use crate::{Identity, Permissions};

/// The most authorities that are kept. Servers show a certificate for each, and clients follow only so many.
const AUTHORITIES_MAX: usize = 5;

impl Settings {
    #[must_use]
    pub fn trusted(&self) -> Vec<String> {
        let own = self.authorities.iter().rev().filter(|authority| !authority.is_retired);
        own.map(|authority| authority.fingerprint.clone()).chain(self.operator_fingerprints.clone()).collect()
    }

    #[must_use]
    pub fn signer(&self) -> Option<&Authority> {
        self.authorities.last()
    }
}

impl Directory {
    /// The first records of a cluster: its settings, and an administrator who has no limits.
    #[must_use]
    pub fn found(settings: Settings, administrator: &str, unix_user: Option<String>) -> Vec<Change> {
        let account = Account { permissions: Permissions::all(), unix_user, ..Account::default() };
        vec![Change::Settings(settings), Change::Account(administrator.to_owned(), Some(account))]
    }

    /// Whether this is or was an authority of the cluster.
    pub(super) fn is_known_authority(&self, fingerprint: &str) -> bool {
        self.settings.as_ref().is_some_and(|settings| {
            settings.authorities.iter().any(|authority| authority.fingerprint == fingerprint)
                || settings.operator_fingerprints.iter().any(|own| own == fingerprint)
        })
    }

    /// The machines whose latest certificate is of an earlier authority than the one that signs.
    pub fn outdated_machines(&self) -> impl Iterator<Item = (&String, &Machine)> {
        let earlier = self.settings.as_ref().and_then(|settings| settings.authorities.split_last());
        let earlier = earlier.map_or(&[][..], |(_, earlier)| earlier);
        self.machines.iter().filter(move |(_, machine)| {
            machine.revoked.is_none() && earlier.iter().any(|authority| authority.fingerprint == machine.authority)
        })
    }

    /// Lets another authority sign. The certificates of the previous one stay valid until it is retired.
    ///
    /// # Errors
    /// The caller is no administrator, or the last replacement is not finished.
    pub fn replace_authority(&self, caller: &Identity, new: Authority) -> Result<Vec<Change>, Refusal> {
        let mut settings = self.settings_for_administrator(caller)?;
        if settings.authorities.iter().filter(|authority| !authority.is_retired).count() > 1 {
            let why = "the previous certificate authority is still trusted; finish with `proffer ca retire` first";
            return Err(Refusal::Invalid(why.to_owned()));
        }
        settings.authorities.iter_mut().for_each(|authority| authority.key.clear());
        settings.authorities.push(new);
        settings.authorities.drain(..settings.authorities.len().saturating_sub(AUTHORITIES_MAX));
        Ok(vec![Change::Settings(settings)])
    }

    /// Stops trusting the earlier authorities. With `force`, also if machines have not renewed their certificates.
    ///
    /// # Errors
    /// The caller is no administrator, or machines would be locked out.
    pub fn retire_authorities(&self, caller: &Identity, force: bool) -> Result<Vec<Change>, Refusal> {
        let mut settings = self.settings_for_administrator(caller)?;
        let outdated: Vec<_> = self.outdated_machines().collect();
        if let Some((first, _)) = outdated.first().filter(|_| !force) {
            return Err(Refusal::Invalid(format!(
                "some machines have not renewed their certificates yet ({} in all, such as {first}); wait for them, \
                 or add --force and let them join again",
                outdated.len()
            )));
        }
        settings.authorities.iter_mut().rev().skip(1).for_each(|authority| authority.is_retired = true);
        let revoked = outdated.into_iter().map(|(principal, machine)| machine.revoke(principal, Revocation::Retired));
        Ok(revoked.chain([Change::Settings(settings)]).collect())
    }

    /// Lets machines renew expired certificates until a time, in milliseconds since 1970.
    ///
    /// # Errors
    /// The caller is no administrator.
    pub fn recover(&self, caller: &Identity, until_ms: u64) -> Result<Vec<Change>, Refusal> {
        Ok(vec![Change::Settings(Settings { recover_until_ms: until_ms, ..self.settings_for_administrator(caller)? })])
    }

    fn settings_for_administrator(&self, caller: &Identity) -> Result<Settings, Refusal> {
        require_administrator(caller)?;
        self.settings.clone().ok_or_else(|| Refusal::Invalid("this cluster has no certificate authority".to_owned()))
    }
}
