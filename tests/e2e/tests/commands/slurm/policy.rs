//! Partitions from a policy file and from the agents' attributes.

use super::{Site, reports::check};
use e2e::cluster::Security;

#[harness::test]
fn a_policy_file_is_tried_applied_and_shown() {
    check(
        r#"printf '%s\r\n' '[partitions.cpu]' 'agents = "machine-2"' 'default = true' 'max_time = 30' >policy.toml
        sbatch -Q -H -p other --wrap true
        proffer job policy apply --dry-run policy.toml | sed 's/ of .*other.*/ other/'
        proffer job policy show
        proffer job policy apply policy.toml | tail -n 1
        proffer job policy show | proffer job policy apply -
        srun sh -c 'echo $SLURM_JOB_PARTITION $SLURMD_NODENAME'
        sbatch --test-only --wrap true 2>&1 | grep -o 'on nodes.*'
        sbatch -p gpu --wrap true 2>&1
        proffer job submit -t 1h true 2>&1 || true"#,
        r#"add partitions.cpu
        this affects 1 waiting job
        job 1 other
        this was a dry run, so nothing has changed
        # Version 0
        version 1 of the policy is in force
        nothing changes; version 1 of the policy stays in force
        cpu machine-2
        on nodes machine-2 in partition cpu
        sbatch: error: Batch job submission failed: partition: Invalid partition name specified: there is no partition "gpu"; the cluster has cpu
        proffer: time_limit_seconds: Requested time limit is invalid: the job asks for 01:00:00, and the partition cpu allows 00:30:00"#,
    );
}

#[harness::test]
fn an_attribute_defines_a_partition_without_a_file() {
    let site = Site::with_flags(Security::Open, [&["--attributes=partition:a"], &[], &["--attributes=partition:b,c"]]);
    site.run("sbatch -p d --wrap true 2>&1 | grep 'the cluster has a, b, c, main'").success();
    let hosts = site.output("for name in c main a; do srun -p $name printenv SLURMD_NODENAME; done");
    assert_eq!(hosts, "machine-3\nmachine-2\nmachine-1\n");
}
