//! Short processes, two at a time, on separate machines as `proffer setup` builds them: with TLS, ZooKeeper and cgroups.
//! Against `xargs -P2` on the agent, and against `proffer up` on a further machine.

use crate::harness::{
    clusters::{self, size},
    figures::Figures,
    stopwatch::{Stopwatch, Timing, print_medians},
};
use anyhow::Result;
use e2e::{
    site::{Shell, Site},
    wait::eventually,
};
use tokio::runtime::Builder;

const ELEMENTS: usize = size(5000);

/// The lines run as many elements as `$N` says.
const XARGS: &str = "seq $N | xargs -n1 -P2 true";
const JOB_SUBMIT: &str = "proffer job submit --wait --array 1-$N -- true";
const MAP: &str = "proffer map --cpus 1 -- true ::: $(seq $N)";
const SBATCH: &str = "cd $(mktemp -d -p $OUTPUT) && chmod 1777 . && sbatch --wait --array 1-$N --wrap true";

/// The commands that run on both clusters.
const COMMANDS: [(&str, &str); 3] = [("job_submit", JOB_SUBMIT), ("map", MAP), ("sbatch", SBATCH)];

struct Row {
    name: String,
    shell: Shell,
    line: String,
    timings: Vec<Timing>,
}

impl Row {
    fn new(name: &str, shell: &Shell, line: &str) -> Self {
        Self { name: name.to_owned(), shell: shell.clone(), line: line.to_owned(), timings: Vec::new() }
    }

    async fn run(&self, elements: usize) -> Result<Timing> {
        let stopwatch = Stopwatch::start()?;
        self.shell.run(&format!("N={elements} OUTPUT=/home/output; {}", self.line)).await?;
        stopwatch.stop(elements)
    }
}

/// A site moves its thread into a network of its own, so it gets a new thread.
pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let on_thread = || Builder::new_current_thread().enable_all().build()?.block_on(measure(figures, runs));
    std::thread::scope(|scope| scope.spawn(on_thread).join()).unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

async fn measure(figures: &Figures, runs: usize) -> Result<()> {
    let mut rows = prepare().await?;
    for row in &rows {
        // After a first small array, the start of the cluster is over.
        row.run(ELEMENTS / 10).await?;
    }
    for _ in 0..runs {
        for row in &mut rows {
            let timing = row.run(ELEMENTS).await?;
            row.timings.push(timing);
        }
    }
    let mut floor = None;
    for row in &rows {
        let rate = print_medians(figures, &row.name, &row.timings);
        figures.print(&format!("{}_ratio_to_floor", row.name), rate / *floor.get_or_insert(rate), "1");
    }
    Ok(())
}

/// Starts both clusters. The first row is the floor.
async fn prepare() -> Result<Vec<Row>> {
    let site = Site::of_binary(&clusters::binary()?).await?;
    site.set_up(1, 1).await?;
    let single = site.add("single", "10.0.0.4").await?;
    single.run("proffer slurm link /usr/local/bin; setsid proffer up >up.log 2>&1 </dev/null &").await?;
    eventually(async || single.run("grep 'Ctrl-C stops' up.log").await).await?;
    let login = site.shell("root", "login");
    for shell in [&single, &login] {
        shell.run("install -d -m 1777 /home/output").await?;
    }
    let ann = site.shell("ann", "login");
    let mut rows = vec![Row::new("floor", &site.shell("ann", "node1"), XARGS)];
    for (name, line) in COMMANDS {
        rows.push(Row::new(&format!("{name}_up"), &single, line));
        rows.push(Row::new(&format!("{name}_site"), &ann, line));
    }
    // A user without a Unix account runs under an id that has no home.
    let token = login.run("proffer user add carl --may developer --quiet").await?;
    rows.push(Row::new("sbatch_site_without_home", &ann, &format!("export PROFFER_TOKEN={token}; {SBATCH}")));
    Ok(rows)
}
