//! The key that only masters have. It encrypts the records in the registry and signs the credentials of tasks.

use access::{
    Kind,
    directory::Change,
    token::{SECRET_DIGITS, Token},
};
use proffer_client::secrets;
use proffer_server::sealing::SealingKey;
use proto_types::TaskKey;
use ring::hmac;
use std::{fmt, sync::Arc};

/// A record as the registry has it: its key, and its content unless it is removed.
pub(super) type Sealed = (String, Option<Arc<[u8]>>);

/// The key that only masters have.
pub(super) struct MasterKey {
    bytes: Vec<u8>,
    records: SealingKey,
    tasks: hmac::Key,
}

impl fmt::Debug for MasterKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("MasterKey")
    }
}

impl MasterKey {
    pub(super) fn new(bytes: Vec<u8>) -> Self {
        let records = SealingKey::new(&secrets::derive(&bytes, "records"));
        let tasks = hmac::Key::new(hmac::HMAC_SHA256, &secrets::derive(&bytes, "tasks"));
        Self { bytes, records, tasks }
    }

    pub(super) fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The key that all services with frameworks share.
    pub(super) fn for_frameworks(&self) -> Vec<u8> {
        secrets::derive(&self.bytes, "frameworks").into()
    }

    /// Encrypts the whole record, so that somebody who can write to ZooKeeper cannot forge a user either.
    pub(super) fn seal(&self, change: &Change) -> Sealed {
        let key = self.name_of(change);
        let sealed = change.encode().map(|content| self.records.seal(&key, content).into());
        (key, sealed)
    }

    /// The key under which a record is stored. Keys are not encrypted, so names are replaced by a keyed hash.
    fn name_of(&self, change: &Change) -> String {
        match change {
            Change::Account(..) => format!("user/{}", hex::encode(secrets::derive(&self.bytes, change.key()))),
            Change::Addition(_) => format!("other/{}", hex::encode(secrets::derive(&self.bytes, change.key()))),
            _ => change.key(),
        }
    }

    /// Returns `None` if the record was changed, or encrypted with another key.
    pub(super) fn open(&self, key: &str, sealed: &[u8]) -> Option<Change> {
        Change::decode(&self.records.open(key, sealed)?).ok()
    }

    /// The secret of a task's token: a signature and the task's name. So nothing has to be stored for it.
    pub(super) fn task_secret(&self, framework: &str, task: &str) -> String {
        let name = format!("{framework}/{task}");
        let signature = hmac::sign(&self.tasks, name.as_bytes());
        hex::encode([&signature.as_ref()[..SECRET_DIGITS / 2], name.as_bytes()].concat())
    }

    /// The task whose token this is. None: this key has not signed it.
    pub(super) fn task_of(&self, token: &Token) -> Option<TaskKey> {
        let name = String::from_utf8(hex::decode(token.secret.get(SECRET_DIGITS..)?).ok()?).ok()?;
        let (framework, task) = name.split_once('/')?;
        // The time that a comparison of hashes takes says nothing about the signature.
        let is_signed = secrets::hash(self.task_secret(framework, task)) == secrets::hash(&token.secret);
        let key = TaskKey { framework: framework.parse().ok()?, task: task.parse().ok()? };
        (is_signed && token.kind == Kind::Task).then_some(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use access::directory::Account;

    #[test]
    fn a_record_opens_only_with_its_key_and_under_its_name() {
        let own = MasterKey::new(vec![1; 32]);
        let other = MasterKey::new(vec![2; 32]);
        let change = Change::Account("joe".to_owned(), Some(Account::default()));
        let (name, Some(sealed)) = own.seal(&change) else { panic!("it is stored") };
        assert_eq!(own.open(&name, &sealed), Some(change));
        assert!(!name.contains("joe"));
        assert_eq!(own.seal(&Change::Account("joe".to_owned(), None)), (name.clone(), None));
        assert_eq!(
            (other.open(&name, &sealed), own.open("user/ann", &sealed), own.open(&name, &sealed[..5])),
            (None, None, None)
        );
    }

    /// Registries of earlier releases have records in this format.
    #[test]
    fn a_stored_record_stays_readable() {
        let stored = [
            0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 51, 139, 182, 171, 45, 78, 227, 120, 26, 106, 44, 242, 189, 77, 49,
            90, 59, 47, 211, 30, 194, 11, 22, 174, 137, 23, 225, 40, 151, 226, 207, 208, 11, 185, 93, 230, 98,
        ];
        let change = MasterKey::new(vec![1; 32]).open("token/t1", &stored);
        assert_eq!(change, Some(Change::Token("t1".to_owned(), None)));
    }

    #[test]
    fn the_token_of_one_task_cannot_be_made_that_of_another() {
        let key = MasterKey::new(vec![1; 32]);
        let token = |secret: String| Token { kind: Kind::Task, fingerprints: Vec::new(), secret };
        let first = key.task_secret("F1", "a");
        let second = key.task_secret("F1", "b");
        let forged = format!("{}{}", &first[..SECRET_DIGITS], &second[SECRET_DIGITS..]);
        assert_eq!(key.task_of(&token(first)).unwrap().to_string(), "F1/a");
        assert_eq!(key.task_of(&token(forged)), None);
    }
}
