use super::*;
use crate::{Permission, token::Token};

const NOW: u64 = 1000;

/// A cluster with the administrator `ann`.
struct World(Directory);

fn authority(name: &str) -> Authority {
    Authority { fingerprint: name.to_owned(), key: "key".to_owned(), ..Authority::default() }
}

fn granting(permissions: &str) -> AccountChange {
    AccountChange { granted: permissions.parse().unwrap(), ..AccountChange::default() }
}

fn token(kind: Kind) -> Token {
    Token { kind, fingerprints: vec!["first".to_owned()], secret: String::new() }
}

fn new_token(kind: Kind, name: &str, hash: &str) -> NewToken {
    let account = AccountChange::default();
    NewToken {
        hash: hash.to_owned(),
        kind,
        name: name.to_owned(),
        account,
        expires_ms: None,
        uses: None,
        label: String::new(),
    }
}

mod owners;
mod restore;
mod secrets;

impl World {
    fn new() -> Self {
        let settings = Settings { is_open: true, authorities: vec![authority("first")], ..Settings::default() };
        let mut world = Self(Directory::default());
        world.run(|_| Ok(Directory::found(settings, "ann", None))).unwrap();
        world
    }

    /// Applies the changes of a command as they come back from the store.
    fn run(&mut self, command: impl FnOnce(&Directory) -> Result<Vec<Change>, Refusal>) -> Result<(), String> {
        for change in command(&self.0).map_err(|refusal| refusal.to_string())? {
            self.0.apply(change.encode().map_or(change, |bytes| Change::decode(&bytes).unwrap()));
        }
        Ok(())
    }

    fn user(&self, name: &str) -> Identity {
        self.0.identity(Kind::User, name, &self.0.accounts[name])
    }

    fn add(&mut self, by: &str, name: &str, permissions: &str) -> Result<(), String> {
        let caller = self.user(by);
        self.run(|directory| directory.add_user(&caller, name, &granting(permissions)))
    }

    fn create(&mut self, by: &str, new: NewToken) -> Result<(), String> {
        let caller = self.user(by);
        self.run(|directory| directory.create_token(&caller, new, NOW))
    }

    /// Issues a certificate that is valid for one second.
    fn enrol(&mut self, applicant: &CertificateRequester<'_>, now_ms: u64) -> Result<Certified, String> {
        let mut admission = self.0.admit(applicant, now_ms).map_err(|refusal| refusal.to_string())?;
        let authority = self.0.settings.as_ref().unwrap().signer().unwrap().fingerprint.clone();
        admission.machine.authority = authority.clone();
        admission.machine.expires_ms = now_ms + 1000;
        let certified = Certified {
            is_observer: false,
            kind: applicant.kind,
            name: admission.name.clone(),
            authority,
            expires_ms: now_ms + 1000,
        };
        self.run(|_| Ok(admission.changes())).map(|()| certified)
    }

    fn join(&mut self, kind: Kind, hash: &str, name: &str, hosts: &[&str]) -> Result<Certified, String> {
        let hosts: Vec<String> = hosts.iter().map(|&host| host.to_owned()).collect();
        self.enrol(
            &CertificateRequester {
                kind,
                token: Some((&token(kind), hash)),
                certified: None,
                hosts: &hosts,
                address: "10.0.0.9",
                suffix: name,
            },
            NOW,
        )
    }

    fn renew(&mut self, certified: &Certified, now_ms: u64) -> Result<Certified, String> {
        let kind = certified.kind;
        self.enrol(
            &CertificateRequester {
                kind,
                token: None,
                certified: Some(certified),
                hosts: &[],
                address: "10.0.0.9",
                suffix: "new",
            },
            now_ms,
        )
    }

    fn with_agent() -> (Self, Certified) {
        let mut world = Self::new();
        world.create("ann", new_token(Kind::Agent, "", "h")).unwrap();
        let agent = world.join(Kind::Agent, "h", "a1", &[]).unwrap();
        (world, agent)
    }
}

#[test]
fn the_first_user_closes_the_cluster() {
    let mut world = World::new();
    assert!(world.0.is_open());
    world.add("ann", "joe", "jobs").unwrap();
    assert!(!world.0.is_open());
    assert!(world.add("ann", "Joe", "jobs").unwrap_err().contains("exists already"));
    assert!(world.add("ann", "a b", "jobs").unwrap_err().contains("a name must have"));
}

#[test]
fn nobody_gets_more_than_they_have() {
    let mut world = World::new();
    world.add("ann", "olga", "operator").unwrap();
    world.add("olga", "joe", "developer").unwrap();
    assert!(world.add("olga", "eve", "run-as:root").unwrap_err().contains("lacks the permission run-as:root"));
    assert!(world.add("joe", "eve", "view").unwrap_err().contains("lacks the permission operate"));
    for new in [new_token(Kind::User, "ann", "1"), new_token(Kind::Master, "", "2"), new_token(Kind::Service, "", "3")]
    {
        assert!(world.create("olga", new).unwrap_err().contains("user:olga lacks"));
    }
    let mapped = AccountChange { unix_user: Some("postgres".to_owned()), ..AccountChange::default() };
    assert!(world.0.change_user(&world.user("olga"), "joe", &mapped, NOW).is_err());
    assert!(world.0.remove_user(&world.user("olga"), "ann", None).is_err());
}

#[test]
fn a_token_that_expires_yields_none_that_lasts() {
    let mut world = World::new();
    world.add("ann", "joe", "jobs").unwrap();
    assert!(world.create("joe", new_token(Kind::User, "joe", "0")).is_err(), "the last token was withdrawn");
    world.create("ann", new_token(Kind::User, "joe", "0")).unwrap();
    world.create("joe", new_token(Kind::User, "joe", "1")).unwrap();
    world.create("ann", NewToken { expires_ms: Some(2000), ..new_token(Kind::User, "joe", "2") }).unwrap();
    assert!(world.create("joe", new_token(Kind::User, "joe", "3")).is_err());
    assert!(world.0.identify_user(&token(Kind::User), "2", 1999).unwrap().0.may(&Permission::Jobs));
    assert!(world.0.identify_user(&token(Kind::User), "2", 2000).unwrap_err().to_string().contains("expired"));
}

#[test]
fn the_last_administrator_stays() {
    let mut world = World::new();
    let ann = world.user("ann");
    let denied = AccountChange { denied: "privileged".parse().unwrap(), ..granting("") };
    assert!(
        world.run(|directory| directory.remove_user(&ann, "ann", None)).unwrap_err().contains("last administrator")
    );
    assert!(world.run(|directory| directory.change_user(&ann, "ann", &denied, NOW)).unwrap_err().contains("last"));
    world.add("ann", "bob", "administrator").unwrap();
    world.create("ann", new_token(Kind::User, "ann", "h")).unwrap();
    world.run(|directory| directory.remove_user(&ann, "ann", None)).unwrap();
    assert!(world.0.identify_user(&token(Kind::User), "h", NOW).unwrap_err().to_string().contains("withdrawn"));
}

#[test]
fn an_omitted_user_cannot_be_made_root() {
    let world = World::new();
    for root in ["root", "0", "00", "*"] {
        let change = AccountChange { unix_user: Some(root.to_owned()), ..AccountChange::default() };
        assert!(world.0.change_user(&world.user("ann"), "ann", &change, NOW).is_err(), "{root}");
    }
}

#[test]
fn a_join_token_admits_only_its_kind_and_only_so_often() {
    let mut world = World::new();
    world.create("ann", NewToken { uses: Some(1), ..new_token(Kind::Agent, "", "h") }).unwrap();
    assert!(world.join(Kind::Master, "h", "m", &[]).unwrap_err().contains("proffer token create master"));
    assert!(world.0.identify_user(&token(Kind::Agent), "h", NOW).unwrap_err().to_string().contains("--join"));
    world.join(Kind::Agent, "h", "a1", &[]).unwrap();
    assert!(world.join(Kind::Agent, "h", "a2", &[]).unwrap_err().contains("no uses left"));
    let foreign = Token { fingerprints: vec!["other".to_owned()], ..token(Kind::User) };
    assert!(world.0.identify_user(&foreign, "x", NOW).unwrap_err().to_string().contains("another cluster"));
}

#[test]
fn withdrawing_a_token_revokes_those_who_joined_with_it() {
    let (mut world, agent) = World::with_agent();
    let ann = world.user("ann");
    world.run(|directory| directory.withdraw(&ann, "h")).unwrap();
    assert!(world.0.identify_machine("agent:a1").unwrap_err().to_string().contains("was revoked"));
    assert!(world.renew(&agent, NOW).unwrap_err().contains("was revoked"));
    assert_eq!((world.0.forget_machines(NOW).len(), world.0.forget_machines(9000).len()), (0, 1));
}

#[test]
fn a_closed_token_admits_nobody_and_keeps_its_machines() {
    let (mut world, agent) = World::with_agent();
    world.add("ann", "joe", "developer").unwrap();
    let ann = world.user("ann");
    let joe = world.user("joe");
    assert!(world.run(|directory| directory.close_token(&joe, "h", NOW)).unwrap_err().contains("lacks"));
    assert!(world.run(|directory| directory.close_token(&ann, "agent:a1", NOW)).unwrap_err().contains("is a machine"));
    // The next leader's clock is behind.
    world.run(|directory| directory.close_token(&ann, "h", NOW + 500)).unwrap();
    assert!(world.join(Kind::Agent, "h", "a2", &[]).unwrap_err().contains("no uses left"));
    world.renew(&agent, NOW).unwrap();
    world.run(|directory| directory.withdraw(&ann, "h")).unwrap();
    assert!(world.renew(&agent, NOW).unwrap_err().contains("was revoked"));

    world.create("ann", new_token(Kind::Agent, "", "unused")).unwrap();
    world.run(|directory| directory.close_token(&ann, "unused", NOW)).unwrap();
    assert!(world.0.tokens.is_empty());
}

#[test]
fn an_expired_certificate_is_renewed_by_a_token_or_during_a_recovery() {
    let (mut world, agent) = World::with_agent();
    world.add("ann", "joe", "jobs").unwrap();
    assert!(world.renew(&agent, 5000).unwrap_err().contains("proffer ca recover"));
    let kind = Kind::Agent;
    let given = token(Kind::Agent);
    let applicant = CertificateRequester {
        kind,
        token: Some((&given, "h")),
        certified: Some(&agent),
        hosts: &[],
        address: "10.0.0.9",
        suffix: "new",
    };
    assert_eq!(world.enrol(&applicant, 5000).unwrap().name, "a1");
    let ann = world.user("ann");
    world.run(|directory| directory.recover(&ann, 9000)).unwrap();
    assert!(world.renew(&agent, 8999).is_ok() && world.renew(&agent, 9000).is_err());
}

#[test]
fn an_agent_gets_no_name_of_a_master() {
    let (mut world, _) = World::with_agent();
    world.create("ann", new_token(Kind::Master, "", "m")).unwrap();
    world.join(Kind::Master, "m", "m1", &["m1.example"]).unwrap();
    world.join(Kind::Agent, "h", "a2", &["M1.example.", "*.example", "a2.example"]).unwrap();
    assert_eq!(world.0.machines["agent:a2"].hosts, ["127.0.0.1", "::1", "a2.example", "localhost"]);
}

#[test]
fn an_authority_is_retired_when_all_machines_have_renewed() {
    let (mut world, agent) = World::with_agent();
    let ann = world.user("ann");
    let trusted = |world: &World| world.0.settings.as_ref().unwrap().trusted();
    world.run(|directory| directory.replace_authority(&ann, authority("second"))).unwrap();
    assert_eq!(trusted(&world), ["second", "first"]);
    assert!(world.run(|directory| directory.retire_authorities(&ann, false)).unwrap_err().contains("agent:a1"));
    world.renew(&agent, NOW).unwrap();
    world.run(|directory| directory.retire_authorities(&ann, false)).unwrap();
    assert_eq!(trusted(&world), ["second"]);
    assert!(world.0.identify_machine("agent:a1").is_ok());
}

#[test]
fn an_agent_on_the_machine_of_a_master_gets_its_names() {
    let (mut world, _) = World::with_agent();
    world.create("ann", new_token(Kind::Master, "", "m")).unwrap();
    world.join(Kind::Master, "m", "m1", &["m1.example", "10.0.0.9"]).unwrap();
    world.join(Kind::Agent, "h", "a2", &["m1.example"]).unwrap();
    assert!(world.0.machines["agent:a2"].hosts.contains(&"m1.example".to_owned()));
}

#[test]
fn a_machine_that_was_withdrawn_does_not_come_back_by_itself() {
    let (mut world, agent) = World::with_agent();
    let ann = world.user("ann");
    let given = token(Kind::Agent);
    world.run(|directory| directory.withdraw(&ann, "agent:a1")).unwrap();
    let kind = Kind::Agent;
    let token = Some((&given, "h"));
    let certified = Some(&agent);
    let applicant = CertificateRequester { kind, token, certified, hosts: &[], address: "", suffix: "new" };
    assert!(world.enrol(&applicant, NOW).unwrap_err().contains("needs a new token"));
}

#[test]
fn only_administrators_admit_services_that_users_show_their_tokens_to() {
    let mut world = World::new();
    world.add("ann", "olga", "operator").unwrap();
    let service = |may: &str| NewToken { account: granting(may), ..new_token(Kind::Service, "", may) };
    assert!(world.create("olga", service("framework:x")).unwrap_err().contains("administrator"));
    world.create("olga", service("view")).unwrap();
}

#[test]
fn the_user_of_a_token_is_known_after_it_is_withdrawn() {
    let mut world = World::new();
    world.add("ann", "joe", "jobs").unwrap();
    for hash in ["1", "2"] {
        world.create("ann", new_token(Kind::User, "joe", hash)).unwrap();
    }
    let ann = world.user("ann");
    world.run(|directory| directory.withdraw(&ann, "1")).unwrap();
    world.run(|directory| directory.remove_user(&ann, "joe", None)).unwrap();
    assert_eq!(["1", "2", "3"].map(|hash| world.0.holder(hash)), [Some("joe"), Some("joe"), None]);
    assert!(world.0.tokens.is_empty() && world.0.identify_user(&token(Kind::User), "1", NOW).is_err());
}

#[test]
fn a_login_node_vouches_for_unix_users_but_not_for_root_or_namesakes() {
    let mut world = World::new();
    world.add("ann", "op", "operator").unwrap();
    let node = |may| NewToken { account: granting(may), ..new_token(Kind::User, ANY_UNIX_USER, "node") };
    assert!(world.create("op", node("")).unwrap_err().contains("lacks the permission"));
    assert!(world.create("ann", node("jobs,run-as:root")).unwrap_err().contains("act as themselves"));
    world.create("ann", node("")).unwrap();
    let expired = NewToken { hash: "expired".to_owned(), expires_ms: Some(NOW + 1), ..node("view") };
    let mut later = World(world.0.clone());
    later.create("ann", expired).unwrap();
    let ann = later.user("ann");
    let linked = AccountChange { unix_user: Some("kim".to_owned()), ..granting("docker") };
    later.run(|directory| directory.change_user(&ann, "kim", &linked, NOW + 2)).unwrap();
    assert!(later.user("kim").may(&Permission::Jobs), "an expired node does not count");
    let identify = |world: &World, name| world.0.identify_unix_user(world.0.login_node("node", NOW)?, name);
    let joe = identify(&world, "joe").unwrap();
    assert_eq!((joe.permissions.to_string().as_str(), joe.unix_user.as_deref()), ("view,jobs", Some("joe")));
    assert!(world.0.create_token(&joe, new_token(Kind::User, "joe", "lasting"), NOW).is_err());
    assert!(["root", "0", "nobody", "*", "ann"].into_iter().all(|name| identify(&world, name).is_err()));
    assert!(world.0.identify_user(&token(Kind::User), "node", NOW).is_err());

    let ann = world.user("ann");
    let linked = AccountChange { unix_user: Some("op".to_owned()), ..granting("") };
    world.run(|directory| directory.change_user(&ann, "op", &linked, NOW)).unwrap();
    assert!(identify(&world, "op").unwrap().may(&Permission::Operate));
    assert!(joe.lacks(&"docker").0.ends_with("proffer user change joe --unix-user joe --may 'docker'"));
    assert!(world.0.change_user(&ann, "joe", &granting("docker"), NOW).is_err(), "a mistyped name gets no entry");
    let granted = AccountChange { unix_user: Some("joe".to_owned()), ..granting("docker") };
    world.run(|directory| directory.change_user(&ann, "joe", &granted, NOW)).unwrap();
    assert!([Permission::Jobs, Permission::Docker].iter().all(|one| identify(&world, "joe").unwrap().may(one)));
    world.create("ann", new_token(Kind::User, "op", "own")).unwrap();
    assert!(world.0.login_node("own", NOW).is_err(), "a user's token signs nothing");
    world.run(|directory| directory.withdraw(&ann, "node")).unwrap();
    assert!(identify(&world, "joe").is_err());
}

#[test]
fn accounts_of_earlier_releases_keep_their_sets() {
    let read = |permissions: &str| {
        let record = serde_json::json!({"permissions": permissions.split(',').collect::<Vec<_>>()});
        serde_json::from_value::<Account>(record).unwrap().permissions.to_string()
    };
    assert_eq!(read("operate,framework:*,deploy:/,jobs:all,run-as:*,privileged"), "administrator");
    assert_eq!(read("view,framework:*,deploy:/,jobs"), "developer");
    assert_eq!(read("view,deploy:/,jobs"), "view,deploy:/,jobs");
}

#[test]
fn docker_is_stored_so_that_earlier_releases_can_read_the_account() {
    for (permissions, has_docker) in [("docker", true), ("operator", true), ("view,framework:*,deploy:/,jobs", false)] {
        let account = Account { permissions: permissions.parse().unwrap(), ..Account::default() };
        let stored = serde_json::to_value(&account).unwrap();
        assert!(!stored["permissions"].to_string().contains("docker"), "{stored}");
        assert_eq!(stored["docker"], has_docker);
        assert_eq!(serde_json::from_value::<Account>(stored).unwrap(), account);
    }
}

#[test]
fn tls_keys_is_stored_so_that_earlier_releases_can_read_the_account() {
    let account = Account { permissions: "view,tls-keys".parse().unwrap(), ..Account::default() };
    let stored = serde_json::to_value(&account).unwrap();
    assert_eq!(stored["permissions"], serde_json::json!(["view"]));
    assert_eq!(serde_json::from_value::<Account>(stored).unwrap(), account);
}
