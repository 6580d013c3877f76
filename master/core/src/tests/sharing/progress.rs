//! The master shows how it gets on with the demands of services.

use super::*;

at_three_scales![a_demand_stalls_unless_the_master_reclaims_its_room,];

/// Whether each shown demand is stalled.
fn stalled(cluster: &Cluster) -> Vec<bool> {
    let master = &cluster.world.master;
    let views = cluster
        .workloads
        .values()
        .map(|workload| &workload.scheduler.id)
        .filter_map(|id| Some(master.frameworks.get(id)?.view(crate::Config::default().store_budget)));
    views.flat_map(|view| view.waits.progress.clone()).map(|demand| demand.is_stalled).collect()
}

fn a_demand_stalls_unless_the_master_reclaims_its_room() {
    for is_reclaimable in [false, true] {
        let mut cluster = Cluster::new(1);
        let jobs = cluster.add("jobs", 1000, "cpus:1", FOREVER);
        jobs.releases = true;
        jobs.ignores_requests = true;
        cluster.run_scaled(2);
        if is_reclaimable {
            cluster.guarantee("web", "cpus:1");
            cluster.reclaimable("jobs", 120);
        }
        cluster.add("web", 1, "cpus:1", FOREVER).demand.service = true;
        cluster.run(2);
        assert_eq!(stalled(&cluster), [false]);
        cluster.run(60);
        assert_eq!(stalled(&cluster), [!is_reclaimable]);
        cluster.get("web").demand.count = 0;
        cluster.run(2);
        assert!(stalled(&cluster).is_empty());
    }
}
