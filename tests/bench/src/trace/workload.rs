//! The jobs that are replayed: a log in the Standard Workload Format, or a synthetic week.

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::Xoshiro256PlusPlus};

/// The most CPUs of a replayed cluster.
const CPUS_MAX: u32 = 1_000_000;

/// No time in a log is longer than ten years.
const SECONDS_MAX: f64 = 3650.0 * 86_400.0;

/// A job as it was recorded. Times are in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Recorded {
    pub(super) submitted: u64,
    pub(super) run_time: u64,
    pub(super) time_limit: u64,
    pub(super) cpus: u32,
    pub(super) user: u32,
}

#[derive(Debug)]
pub(super) struct Workload {
    pub(super) cpus: u32,
    /// In the order of their submission, the first at time 0.
    pub(super) jobs: Vec<Recorded>,
    /// The jobs that never ran, or are too wide.
    pub(super) skipped: usize,
}

impl Workload {
    /// Reads a log. The cluster has the CPUs of the header `MaxProcs`, or else those of the widest job.
    pub(super) fn parse(text: &str) -> Result<Self> {
        let mut header = None;
        let mut jobs = Vec::new();
        let mut lines = 0;
        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
            if let Some(comment) = line.strip_prefix(';') {
                let value = comment.trim().strip_prefix("MaxProcs:").and_then(|rest| rest.split_whitespace().next());
                header = header.or_else(|| value?.parse::<u32>().ok());
            } else if !line.is_empty() {
                lines += 1;
                jobs.extend(parse_job(line).with_context(|| format!("line {number}"))?);
            }
        }
        let cpus = header.or_else(|| jobs.iter().map(|job| job.cpus).max()).unwrap_or(0);
        ensure!(cpus <= CPUS_MAX, "the log's cluster has {cpus} CPUs, and at most {CPUS_MAX} can be replayed");
        jobs.retain(|job| job.cpus <= cpus.min(batch_api::spec::TASKS_MAX));
        jobs.sort_by_key(|job| job.submitted);
        let first = jobs.first().context("the log has no job that can be replayed")?.submitted;
        jobs.iter_mut().for_each(|job| job.submitted -= first);
        Ok(Self { cpus, skipped: lines - jobs.len(), jobs })
    }

    /// A week that asks for 85 % of the cluster. Most jobs are small and short, and come during the day. Users
    /// overestimate their time by up to four times.
    pub(super) fn synthetic(cpus: u32) -> Self {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        let mut jobs = Vec::new();
        let mut work = 0;
        while work < u64::from(cpus) * 7 * 86_400 * 85 / 100 {
            let hours = if random.random_bool(0.7) { 8 * 3600..18 * 3600 } else { 0..86_400 };
            let run_time = (60.0 * 720_f64.powf(random.random())) as u64;
            let width = (f64::from(cpus).log2() * random.random::<f64>().powi(2)) as u32;
            let job = Recorded {
                submitted: random.random_range(0..7) * 86_400 + random.random_range(hours),
                run_time,
                time_limit: random.random_range(run_time..4 * run_time).next_multiple_of(900),
                cpus: 1 << width,
                user: random.random_range(0..40),
            };
            work += job.run_time * u64::from(job.cpus);
            jobs.push(job);
        }
        jobs.sort_by_key(|job| job.submitted);
        Self { cpus, jobs, skipped: 0 }
    }
}

/// Reads one line, in which -1 means unknown. Returns none for a job that never ran.
fn parse_job(line: &str) -> Result<Option<Recorded>> {
    let number = |word: &str| {
        let number = word.parse::<f64>().ok().filter(|number| number.is_finite());
        number.with_context(|| format!("{word:?} is not a number"))
    };
    let fields: Vec<f64> = line.split_whitespace().take(12).map(number).collect::<Result<_>>()?;
    let [_, submitted, _, run_time, allocated, _, _, requested, time_limit, _, _, user] = fields[..] else {
        anyhow::bail!("a job needs at least 12 fields, and this one has {}", fields.len());
    };
    ensure!(submitted.max(run_time).max(time_limit) <= SECONDS_MAX, "a time is longer than ten years");
    let cpus = if allocated >= 1.0 { allocated } else { requested };
    Ok((submitted >= 0.0 && run_time >= 1.0 && cpus >= 1.0).then(|| Recorded {
        submitted: submitted as u64,
        run_time: run_time as u64,
        time_limit: time_limit.max(run_time) as u64,
        cpus: cpus as u32,
        user: user as u32,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_is_read_without_the_jobs_that_never_ran_or_do_not_fit() {
        let log = "\u{feff}; MaxProcs: 64\r\n\r\n\
            1 130 5 60 4 -1 -1 4 600 -1 1 7 1 -1 1 -1 -1 -1\r\n\
            2 100 5 90.0 -1 -1 -1 8 -1 -1 1 -1 1 -1 1 -1 -1 -1\r\n\
            3 140 -1 -1 -1 -1 -1 8 600 -1 5 7 1 -1 1 -1 -1 -1\r\n\
            4 150 5 60 65 -1 -1 65 600 -1 1 7 1 -1 1 -1 -1 -1\r\n";
        let workload = Workload::parse(log).unwrap();
        assert_eq!((workload.cpus, workload.skipped), (64, 2));
        let first = Recorded { submitted: 0, run_time: 90, time_limit: 90, cpus: 8, user: 0 };
        assert_eq!(workload.jobs, [first, Recorded { submitted: 30, run_time: 60, time_limit: 600, cpus: 4, user: 7 }]);
        let error = Workload::parse("; Version: 2\n1 2 x").unwrap_err();
        assert_eq!(format!("{error:#}"), "line 2: \"x\" is not a number");
    }

    #[test]
    fn any_text_is_refused_or_gives_jobs_that_fit() {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(7);
        let mut accepted = 0;
        let words = ["1", "1", "4", "4", "60", "60", "900", "0", "-1", "0.5", "1e30", "NaN", "\n", "\n;MaxProcs:"];
        for _ in 0..5000 {
            let text: Vec<&str> = (0..14).map(|_| words[random.random_range(0..words.len())]).collect();
            let Ok(Workload { cpus, jobs, .. }) = Workload::parse(&text.join(" ")) else { continue };
            let fits = |job: &Recorded| (1..=cpus).contains(&job.cpus) && (1..=job.time_limit).contains(&job.run_time);
            assert!(jobs.iter().all(fits), "{text:?}");
            accepted += 1;
        }
        assert!(accepted > 50, "only {accepted} texts were logs");
    }
}
