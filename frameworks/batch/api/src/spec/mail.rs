//! When a job sends mail, and to whom.

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use utoipa::ToSchema;

const RECIPIENTS_MAX: usize = 10;
const ADDRESS_BYTES_MAX: usize = 254;

/// The mail about a job. It is only sent if the framework has a mail program.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Mail {
    /// The events that cause a mail.
    pub types: BTreeSet<MailType>,
    /// Up to 10 addresses or user names, separated by commas. Default: the job's owner.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
}

/// An event that causes a mail. The names are Slurm's.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum MailType {
    /// The job starts.
    Begin,
    /// The job ends, with any outcome.
    End,
    /// The job ends, and is neither completed nor cancelled.
    Fail,
    /// The job has run, and waits again.
    Requeue,
    /// The job is cancelled because a dependency can never be met.
    InvalidDepend,
    /// The job is stopped at its time limit.
    TimeLimit,
    /// The job has used 90 % of its time limit.
    #[serde(rename = "TIME_LIMIT_90")]
    TimeLimit90,
    /// The job has used 80 % of its time limit.
    #[serde(rename = "TIME_LIMIT_80")]
    TimeLimit80,
    /// The job has used half of its time limit.
    #[serde(rename = "TIME_LIMIT_50")]
    TimeLimit50,
    /// The other types apply to each element of an array, and not to the whole array.
    ArrayTasks,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidMail {
    #[error(
        "{0:?} is not a mail type; use NONE, ALL, BEGIN, END, FAIL, REQUEUE, INVALID_DEPEND, TIME_LIMIT, \
         TIME_LIMIT_90, TIME_LIMIT_80, TIME_LIMIT_50 or ARRAY_TASKS"
    )]
    Type(String),
    #[error("{0:?} is not a mail address; it must start with a letter or digit, and only contain those and @._+=-")]
    Address(String),
    #[error("mail can go to {RECIPIENTS_MAX} addresses, not {0}")]
    TooMany(usize),
}

impl MailType {
    fn named(word: &str) -> Option<&'static [Self]> {
        Some(match word.to_ascii_uppercase().as_str() {
            // There are no burst buffers to stage out of.
            "NONE" | "STAGE_OUT" => &[],
            "ALL" => &[Self::Begin, Self::End, Self::Fail, Self::Requeue, Self::InvalidDepend],
            "BEGIN" => &[Self::Begin],
            "END" => &[Self::End],
            "FAIL" => &[Self::Fail],
            "REQUEUE" => &[Self::Requeue],
            "INVALID_DEPEND" => &[Self::InvalidDepend],
            "TIME_LIMIT" => &[Self::TimeLimit],
            "TIME_LIMIT_90" => &[Self::TimeLimit90],
            "TIME_LIMIT_80" => &[Self::TimeLimit80],
            "TIME_LIMIT_50" => &[Self::TimeLimit50],
            "ARRAY_TASKS" => &[Self::ArrayTasks],
            _ => return None,
        })
    }
}

impl Mail {
    /// Reads the values of `--mail-type` and `--mail-user`. None if they ask for no mail.
    pub fn from_options(types: Option<&str>, user: Option<&str>) -> Result<Option<Self>, InvalidMail> {
        let user =
            user.filter(|list| items(list).next().is_some()).map(|list| items(list).collect::<Vec<_>>().join(","));
        let mut mail = Self { types: BTreeSet::new(), user };
        let words = || items(types.unwrap_or_default());
        for word in words() {
            mail.types.extend(MailType::named(word).ok_or_else(|| InvalidMail::Type(format!("{word:.64}")))?);
        }
        if mail.types.is_empty() || words().any(|word| word.eq_ignore_ascii_case("none")) {
            return Ok(None);
        }
        mail.check().map(|()| Some(mail))
    }

    pub fn check(&self) -> Result<(), InvalidMail> {
        let addresses = || self.user.iter().flat_map(|list| list.split(','));
        if let Some(wrong) = addresses().find(|address| !is_address(address)) {
            return Err(InvalidMail::Address(format!("{wrong:.64}")));
        }
        match addresses().count() {
            ..=RECIPIENTS_MAX => Ok(()),
            count => Err(InvalidMail::TooMany(count)),
        }
    }

    /// Whom the mail about a job of this owner goes to. Not every owner's name is an address.
    pub fn recipients(&self, owner: &str) -> Vec<String> {
        let all = self.user.as_deref().unwrap_or(owner).split(',');
        all.filter(|address| is_address(address)).take(RECIPIENTS_MAX).map(str::to_owned).collect()
    }
}

fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Mail programs take other texts for options, files or commands.
fn is_address(text: &str) -> bool {
    text.len() <= ADDRESS_BYTES_MAX
        && text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"@._+=-".contains(&byte))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_read_as_people_write_them() {
        let mail = Mail::from_options(Some("end, Fail,\r"), Some("a@x.org, b")).unwrap().unwrap();
        assert_eq!(mail, Mail { types: [MailType::End, MailType::Fail].into(), user: Some("a@x.org,b".to_owned()) });
        assert_eq!(Mail::from_options(Some("ALL,none"), None), Ok(None));
        assert_eq!(Mail::from_options(None, Some("<your address>")), Ok(None));
        assert_eq!(Mail::from_options(Some("END,DONE"), None), Err(InvalidMail::Type("DONE".to_owned())));
        assert_eq!(Mail::from_options(Some("END"), Some(&"a,".repeat(11))), Err(InvalidMail::TooMany(11)));
    }

    #[test]
    fn no_recipient_is_an_option_a_file_or_a_command() {
        let pieces = ["a", "7", "@", ".", ",", "-", "|", "/", " ", "\n", "\0", "$", "é", "+"];
        let mut seed = 1_usize;
        let mut accepted = 0;
        for _ in 0..5000 {
            let mut piece = || {
                seed = seed.wrapping_mul(1_103_515_245).wrapping_add(12_345) % (1 << 31);
                pieces[(seed >> 16) % pieces.len()]
            };
            let text: String = (0..4).map(|_| piece()).collect();
            let named = Mail::from_options(Some("END"), Some(&text)).ok().flatten().unwrap_or_default();
            for address in named.recipients(&text) {
                assert!(address.starts_with(['a', '7']), "{address:?}");
                assert!(!address.contains(['|', '/', ' ', '\n', '\0', '$', ',']), "{address:?}");
                accepted += 1;
            }
        }
        assert!(accepted > 50);
    }
}
