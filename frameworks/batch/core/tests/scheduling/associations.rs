//! Who may run jobs, and with which QOS.

use crate::{
    usage_limits::{apply, reason, refusal, runs, submit},
    world::World,
};
use serde_json::json;

#[test]
fn a_user_without_an_account_runs_nothing_if_the_policy_requires_one() {
    for accounts in [json!({}), json!({"lab": {"users": ["ben"]}})] {
        let mut world = World::new(&[]);
        let waiting = submit(&mut world, "ann", json!({}));
        apply(&mut world, json!({"require_account": true, "accounts": accounts}));
        world.join("a", "cpus:4;mem:4000");
        assert_eq!((runs(&world, waiting), reason(&world, waiting).0.as_str()), (0, "InvalidAccount"));
        for spec in [json!({}), json!({"account": "lab"})] {
            assert!(refusal(&mut world, "ann", spec).contains("ann is in none"));
        }
        apply(&mut world, json!({"accounts": accounts}));
        assert_eq!(runs(&world, waiting), 1);
    }
}

#[test]
fn the_nearest_grant_decides_about_a_qos() {
    let mut world = World::new(&[]);
    let mut policy = json!({
        "qos": {"high": {"needs_grant": true}, "open": {}},
        "accounts": {
            "staff": {"qos": {"add": ["high"]}, "default_qos": "high"},
            "lab": {"parent": "staff", "users": ["ann"]},
            "students": {"users": ["ben", "cat"]},
        },
        "users": {"cat": {"qos": {"only": ["open"]}}},
    });
    apply(&mut world, policy.clone());
    let jobs = ["ann", "ben", "cat"].map(|user| submit(&mut world, user, json!({})));
    assert_eq!(jobs.map(|job| world.job(job).spec.qos().unwrap().to_owned()), ["high", "normal", "open"]);
    submit(&mut world, "ben", json!({"qos": "open"}));
    for (user, qos) in [("ben", "high"), ("cat", "normal")] {
        assert!(refusal(&mut world, user, json!({"qos": qos})).contains("is not granted to"));
    }
    policy["accounts"]["lab"]["qos"] = json!({"remove": ["high"]});
    apply(&mut world, policy);
    assert_eq!(reason(&world, jobs[0]).0, "QOSNotAllowed");
}
