//! The cluster's secrets.

use super::*;
use crate::directory::secrets::{Name, Publication, Secret, Value, Version};

fn key() -> Name<'static> {
    Name::parse("secret:/shop/key").unwrap()
}

fn value(text: &str) -> Value {
    Value(text.as_bytes().into())
}

impl World {
    fn set(&mut self, text: &str) -> Result<(), String> {
        self.run(|directory| directory.secrets.set(key(), value(text), None, NOW))
    }

    fn current(&self) -> (u32, Value) {
        self.0.secrets.value(key(), None).map(|(version, value)| (version, value.clone())).unwrap()
    }
}

#[test]
fn versions_are_kept_while_jobs_need_them_and_never_numbered_again() {
    let mut world = World::new();
    let holds = Addition::SecretHolds("batch".into(), Some([("secret:/shop/key@1".into(), 7)].into()));
    world.run(|_| Ok(vec![holds.into()])).unwrap();
    (1..=60).chain([60]).for_each(|number| world.set(&number.to_string()).unwrap());
    assert_eq!(world.current(), (60, value("60")));
    assert!(world.0.secrets.value(key(), Some(1)).is_ok() && world.0.secrets.value(key(), Some(2)).is_err());
    world.run(|directory| directory.secrets.roll_back(key(), None)).unwrap();
    assert_eq!(world.current(), (59, value("59")));
    assert!(world.run(|directory| directory.secrets.remove(key(), false)).unwrap_err().contains("job 7"));
    world.run(|directory| directory.secrets.remove(key(), true)).unwrap();
    world.set("again").unwrap();
    assert_eq!(world.current().0, 61);
}

#[test]
fn wrong_names_and_large_values_are_refused() {
    for wrong in [
        "",
        "secret:",
        "secret:/",
        "secret:shop",
        "secret:/Shop",
        "secret:/a//b",
        "secret:/a/..",
        "file:/a",
        "secret:/a@1",
    ] {
        assert!(Name::parse(wrong).is_err(), "{wrong}");
    }
    assert!(World::new().set(&"x".repeat((64 << 10) + 1)).unwrap_err().contains("64 KiB"));
}

#[test]
fn a_published_state_only_counts_once_its_values_have_arrived() {
    let mut world = World::new();
    world.set("first").unwrap();
    let mut secret = Secret { taken_by: Some("marathon".into()), ..world.0.secrets.get(key()).unwrap().clone() };
    secret.versions.extend([2, 3].map(|number| (number, Version::default())));
    secret.current = 3;
    secret.last = 3;
    let mut sent = None;
    loop {
        match world.0.secrets.publish(key(), secret.clone(), sent.take()).unwrap() {
            Publication::Lacks(version, changes) => {
                world.run(|_| Ok(changes)).unwrap();
                assert_eq!(world.current(), (1, value("first")));
                sent = Some((version, value(&version.to_string())));
            }
            Publication::Complete(changes) => break world.run(|_| Ok(changes)).unwrap(),
            Publication::Outdated => panic!("it is the latest"),
        }
    }
    assert_eq!(world.current(), (3, value("3")));
    assert_eq!(world.0.secrets.value(key(), Some(2)).unwrap().1, &value("2"));
    world.set("set while marathon-lite was gone").unwrap();
    assert_eq!(world.0.secrets.publish(key(), secret, None), Ok(Publication::Outdated));
}
