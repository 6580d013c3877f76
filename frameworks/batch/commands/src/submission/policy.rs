//! The options that refer to the cluster's policy, and those for mail.

use crate::{Failure, JobOptions, OptionName, options::Given};
use batch_api::{Spec, spec::Mail};
use std::collections::BTreeMap;

/// The fields for options that earlier releases accepted and ignored. Their frameworks refuse these fields.
pub(super) const NEW_FIELDS: [&str; 6] = ["partition", "account", "qos", "reservation", "licenses", "mail"];

/// Adds these options to a job. Returns a note if mail cannot be sent.
pub(super) fn add(spec: &mut Spec, options: &JobOptions) -> Result<Option<String>, Failure> {
    for kind in [OptionName::Partition, OptionName::Account, OptionName::Qos, OptionName::Reservation] {
        options.text(kind).into_iter().for_each(|name| spec.set_name(kind.long(), name.to_owned()));
    }
    spec.licenses = options.last_of(&[OptionName::Licenses]).map(licenses).transpose()?.unwrap_or_default();
    // Published scripts often have a placeholder for the address, and must run all the same.
    match Mail::from_options(options.text(OptionName::MailType), options.text(OptionName::MailUser)) {
        Ok(mail) => spec.mail = mail,
        Err(invalid) => return Ok(Some(format!("no mail will be sent: {invalid}"))),
    }
    Ok(None)
}

/// Reads `matlab:2,ansys`.
fn licenses(given: &Given) -> Result<BTreeMap<String, u32>, Failure> {
    let mut counts = BTreeMap::<String, u32>::new();
    for item in given.value.split([',', ';']).map(str::trim).filter(|item| !item.is_empty()) {
        let (name, count) = item.split_once([':', '*']).unwrap_or((item, "1"));
        let count = count.parse::<u32>().ok().filter(|_| !name.is_empty());
        let count = count.ok_or_else(|| given.invalid("write names with optional counts, such as matlab:2,ansys"))?;
        let sum = counts.entry(name.to_owned()).or_default();
        *sum = sum.saturating_add(count);
    }
    counts.retain(|_, count| *count > 0);
    Ok(counts)
}
