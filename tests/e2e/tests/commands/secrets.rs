//! Jobs with stored secrets, and a canary that a new value starts.

use super::failure;
use e2e::{binary::program, cluster::up::LocalCluster, wait::block_until};
use serde_json::json;
use std::fs;

fn printed(cluster: &LocalCluster, arguments: &[&str]) -> String {
    String::from_utf8_lossy(&cluster.proffer(arguments).success().get_output().stdout).trim().to_owned()
}

#[harness::test]
fn a_job_keeps_its_version_of_a_secret_and_a_canary_waits_for_promotion() {
    let cluster = LocalCluster::up(1);
    let directory = harness::directory("files").unwrap();
    let write = |name: &str, text: &str| {
        fs::write(directory.path().join(name), text).unwrap();
        directory.path().join(name).display().to_string()
    };
    let submit = ["job", "submit", "-c", "0.1", "--mem", "32", "--hold", "--secret-env", "PW=secret:/shop/pw"];
    let said = failure(&cluster.proffer(&[&submit[..], &["--", "true"]].concat()).failure());
    assert!(said.contains("the secret /shop/pw does not exist"), "{said}");

    printed(&cluster, &["secret", "set", "/shop/pw", &write("pw", "first-value\n")]);
    printed(&cluster, &["config", "set", "/shop/job.conf", &write("conf", "a = 1\n")]);
    let rest = ["--secret-file", "job.conf=config:/shop/job.conf", "--", "sh", "-c", "echo $PW; cat job.conf"];
    let job = printed(&cluster, &[&submit[..], &rest].concat());
    let said = failure(&cluster.proffer(&["secret", "rm", "/shop/pw"]).code(1));
    assert!(said.contains(&format!("job {job} of the framework batch needs version 1")), "{said}");
    let strategy = json!({"canarySteps": [{"instances": 1, "waitForPromotion": true}]});
    let app = json!({"id": "/shop/web", "cmd": "sleep 600", "cpus": 0.1, "mem": 32, "instances": 2, "upgradeStrategy": strategy,
                     "secrets": {"pw": {"source": "secret:/shop/pw"}}, "env": {"PW": {"secret": "pw"}}});
    printed(&cluster, &["apply", "-f", &write("app.json", &app.to_string())]);
    let id = printed(&cluster, &["secret", "set", "--no-wait", "/shop/pw", &write("pw", "second-value")]);

    printed(&cluster, &["job", "release", &job]);
    printed(&cluster, &["job", "wait", &job]);
    assert_eq!(printed(&cluster, &["job", "logs", &job]), "first-value\na = 1");
    let shown = printed(&cluster, &["job", "show", &job, "--json"]);
    assert!(shown.contains("secret:/shop/pw@1") && !shown.contains("-value"), "{shown}");

    let schedule = printed(&cluster, &[&["job", "submit", "--schedule", "0 0 29 2 *"], &rest[..]].concat());
    cluster.proffer(&["config", "rm", "/shop/job.conf"]).code(1);
    printed(&cluster, &["job", "cancel", &schedule]);
    block_until("no job needs the file", || cluster.proffer(&["config", "rm", "/shop/job.conf"]).try_success().is_ok());

    // A job of Slurm's kind gets the variable, and does not pass it on to a job that it submits.
    let program = program().display().to_string();
    let place = directory.path().display();
    let script = format!(
        "#!/bin/sh\n#SBATCH --mem=256 --chdir={place} --output=out\necho $PW\n\
         {program} job submit --hold {} 2>/dev/null\n",
        write("child.sh", "#!/bin/sh\n#SBATCH --mem=32\ntrue\n")
    );
    printed(&cluster, &["job", "submit", "--wait", "--secret-env", "PW=secret:/shop/pw", &write("job.sh", &script)]);
    let output = fs::read_to_string(directory.path().join("out")).unwrap();
    let child = output.trim().strip_prefix("second-value\n").expect(&output);
    let shown = printed(&cluster, &["job", "show", child, "--json"]);
    assert!(shown.contains("\"PATH\"") && !shown.contains("-value"), "{shown}");

    let hint = format!("proffer deployment promote {id}");
    block_until("the canary waits", || printed(&cluster, &["why", "/shop/web"]).contains(&hint));
    let said = failure(&cluster.proffer(&["deployment", "wait", &id, "--timeout", "2s"]).code(1));
    assert!(said.contains(&hint), "{said}");
    printed(&cluster, &["deployment", "promote", &id]);
    printed(&cluster, &["deployment", "wait", &id]);
    cluster.down();
}
