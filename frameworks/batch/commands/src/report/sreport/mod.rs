//! `sreport`.

mod groups;
mod request;

use super::{
    arguments,
    format::{
        notation::moment,
        table::{Field, Style},
    },
};
use crate::{BatchClient, Failure, Refusal, failure::print};
use batch_api::{
    accounting::{UsageGap, UsageSum},
    listing::Amounts,
    slurm::CLUSTER,
};
use clap::Parser;
use nix::unistd::User;
use request::{Report, Request, abbreviates};
use reqwest::Method;

/// A resource: its name, its usage in seconds, and its amount.
type Resource = (&'static str, fn(&UsageSum) -> f64, fn(Amounts) -> u64);

const RESOURCES: [Resource; 3] = [
    ("cpu", |sum| sum.cpu_seconds, |amounts| amounts.cpus),
    ("mem", |sum| sum.mem_seconds, |amounts| amounts.mem),
    ("gres/gpu", |sum| sum.gpu_seconds, |amounts| amounts.gpus),
];

/// A way to write times: its name, its name in the title, the seconds of its unit, and whether it has a percentage.
type TimeFormat = (&'static str, &'static str, Option<f64>, bool);

const TIME_FORMATS: [TimeFormat; 7] = [
    ("Seconds", "Seconds", Some(1.0), false),
    ("Minutes", "Minutes", Some(60.0), false),
    ("Hours", "Hours", Some(3600.0), false),
    ("Percent", "Percentage of Total", None, true),
    ("SecPer", "Seconds/Percentage of Total", Some(1.0), true),
    ("MinPer", "Minutes/Percentage of Total", Some(60.0), true),
    ("HourPer", "Hours/Percentage of Total", Some(3600.0), true),
];

/// Proffer does not record the times of agents that are down, nor energy. Their columns keep scripts working.
const FIELDS: &[Field<Line>] = &[
    ("Account", 15, |line| line.sum.account.clone()),
    ("Allocated", 12, |line| line.time(line.used)),
    ("Cluster", 9, |_| CLUSTER.to_owned()),
    ("Down", 10, |line| line.time(0.0)),
    ("Energy", 8, |_| "0".to_owned()),
    ("Idle", 12, |line| line.time(line.whole - line.used)),
    ("Jobs", 8, |line| line.sum.jobs.to_string()),
    ("Login", 9, |line| line.sum.user.clone()),
    ("Planned", 10, |line| line.time(0.0)),
    ("PLND Down", 10, |line| line.time(0.0)),
    ("Proper Name", 15, |line| proper_name(&line.sum.user)),
    ("Reported", 12, |line| line.time(line.whole)),
    ("TRES Name", 14, |line| line.resource.to_owned()),
    ("Used", 12, |line| line.time(line.used)),
];

/// The names in `Format=` that are not the start of their header.
const ALIASES: [(&str, &str); 5] = [
    ("accounts", "account"),
    ("planneddown", "plnd"),
    ("propername", "proper"),
    ("tresname", "tres"),
    ("user", "login"),
];

/// Sum up the resources that jobs have held in a period
#[derive(Debug, Parser)]
struct Options {
    /// The report: cluster AccountUtilizationByUser, cluster UserUtilizationByAccount, cluster Utilization or user
    /// TopUsage. Then conditions: Start=, End=, Accounts=, Users=, Partitions=, Format=, TopCount=, Tree, Group. The
    /// default period is yesterday
    words: Vec<String>,
    /// Unit of time: Seconds, Minutes, Hours, Percent, SecPer, MinPer or HourPer
    #[arg(short, default_value = "Minutes", value_name = "UNIT", value_parser = time_format)]
    time: TimeFormat,
    /// Resources to report: cpu, mem, gres/gpu or ALL. Default: cpu
    #[arg(short = 'T', long)]
    tres: Option<String>,
    #[command(flatten)]
    style: Style,
    #[arg(short = 'M', long = "cluster", hide = true)]
    _cluster: Option<String>,
    // These change nothing in one cluster.
    #[arg(short = 'a', long = "all_clusters", hide = true, short_alias = 'Q')]
    #[arg(aliases = ["local", "federation", "quiet"])]
    _without_effect: bool,
}

/// One resource of one sum.
struct Line {
    sum: UsageSum,
    resource: &'static str,
    used: f64,
    /// The seconds that the current agents have in the period.
    whole: f64,
    format: TimeFormat,
}

impl Line {
    fn time(&self, seconds: f64) -> String {
        let percent = format!("{:.2}%", 100.0 * seconds / self.whole.max(f64::MIN_POSITIVE));
        match self.format {
            (_, _, None, _) => percent,
            (_, _, Some(unit), true) => format!("{:.0}({percent})", seconds / unit),
            (_, _, Some(unit), false) => format!("{:.0}", seconds / unit),
        }
    }
}

fn time_format(text: &str) -> Result<TimeFormat, &'static str> {
    let found = TIME_FORMATS.into_iter().find(|(name, ..)| abbreviates(text, name));
    found.ok_or("write Seconds, Minutes, Hours, Percent, SecPer, MinPer or HourPer")
}

fn resources(list: &str) -> Result<Vec<Resource>, Failure> {
    let find = |word: &str| {
        let found = RESOURCES.into_iter().find(|(name, ..)| name.eq_ignore_ascii_case(word));
        found.ok_or_else(|| Failure::Other(format!("Invalid TRES: \"{word}\"; use cpu, mem, gres/gpu or ALL")))
    };
    if list.eq_ignore_ascii_case("all") { Ok(RESOURCES.into()) } else { list.split(',').map(find).collect() }
}

fn proper_name(login: &str) -> String {
    let gecos = User::from_name(login).ok().flatten().map(|user| user.gecos).unwrap_or_default();
    gecos.to_string_lossy().split(',').next().unwrap_or_default().to_owned()
}

/// The report's title and its fields.
fn layout(request: &Request, options: &Options) -> (String, String) {
    let (title, names, amounts) = match request.report {
        Report::AccountsByUser => ("Cluster/Account/User Utilization".to_owned(), "Account,Login,Proper", "Used"),
        Report::UsersByAccount => ("Cluster/User/Account Utilization".to_owned(), "Login,Proper,Account", "Used"),
        Report::TopUsers => (format!("Top {} Users", request.top_count), "Login,Proper,Account", "Used"),
        Report::Utilization => ("Cluster Utilization".to_owned(), "", "Allocated,Down,PLND,Idle,Planned,Reported"),
    };
    let width = if options.time.3 { "%20," } else { "," };
    let amounts: String = amounts.split(',').flat_map(|name| [name, width]).collect();
    let usual = match (&options.tres, request.report) {
        (Some(_), _) => format!("Cluster,{names},TRES,{amounts}"),
        (None, Report::Utilization) => format!("Cluster,{amounts}"),
        (None, _) => format!("Cluster,{names},{amounts}Energy"),
    };
    let usual = if request.is_tree { usual.replace("Account", "Account%-20") } else { usual };
    let rename = |format: String, (alias, name): &(&str, &str)| format.replace(alias, name);
    (title, request.format.as_ref().map_or(usual, |format| ALIASES.iter().fold(format.to_lowercase(), rename)))
}

/// Prints a report, and returns the exit code.
pub(crate) async fn sreport(arguments: &[String]) -> Result<i32, Failure> {
    let options: Options = arguments::parse("sreport", arguments)?;
    let request = Request::parse(&options.words, jiff::Timestamp::now().as_millisecond().unsigned_abs())?;
    let resources = resources(options.tres.as_deref().unwrap_or("cpu"))?;
    let (title, format) = layout(&request, &options);
    let table = options.style.table(FIELDS, &format)?;
    let client = BatchClient::from_environment()?;
    let sums = groups::of(&request, &client.policy().await?.policy, &usage(&client, &request).await?, resources[0].1);
    let gaps = client.ask_below("accounting", Method::GET, &["gaps"], &period_query(&request), None).await;
    for warning in warnings(gaps) {
        eprintln!("sreport: warning: {warning}");
    }
    let needs_agents = options.time.3 || request.report == Report::Utilization;
    let agents = if needs_agents { client.nodes().await? } else { Vec::new() };
    let capacity: Amounts = agents.iter().map(|agent| agent.total).sum();
    let seconds = (request.period.end - request.period.start) / 1000;
    let lines = sums.iter().flat_map(|sum| {
        resources.iter().map(|(resource, used, amount)| {
            let whole = (amount(capacity) as f64 * seconds as f64).max(used(sum));
            Line { sum: sum.clone(), resource, used: used(sum), whole, format: options.time }
        })
    });
    let [start, end] = [request.period.start, request.period.end - 1000].map(|at| moment(Some(at), "Unknown"));
    let rule = "-".repeat(80);
    let unit = if options.tres.is_some() { "TRES" } else { "CPU" };
    let banner = format!(
        "{rule}\n{title} {start} - {end} ({seconds} secs)\nUsage reported in {unit} {}\n{rule}\n",
        options.time.1
    );
    let has_header = !table.render([]).is_empty();
    print(&format!("{}{}", if has_header { &banner } else { "" }, table.render(lines))).map(|()| 0)
}

fn period_query(request: &Request) -> [(&'static str, String); 2] {
    [("from_ms", request.period.start.to_string()), ("to_ms", request.period.end.to_string())]
}

/// The warnings for an answer about the gaps of the report. A refusal does not make the sums wrong.
fn warnings(gaps: Result<Vec<UsageGap>, Refusal>) -> Vec<String> {
    let describe = |gap: UsageGap| {
        let [from, to] = [gap.from_ms, gap.to_ms].map(|at| moment(Some(at), "Unknown"));
        format!("from {from} to {to}, {}", gap.why)
    };
    match gaps {
        Ok(gaps) => gaps.into_iter().map(describe).collect(),
        // A batch framework of 0.5 records no gaps.
        Err(refusal) if refusal.lacks_route() => Vec::new(),
        Err(refusal) => vec![format!("cannot check whether usage is missing in this period: {refusal}")],
    }
}

async fn usage(client: &BatchClient, request: &Request) -> Result<Vec<UsageSum>, Failure> {
    match client.ask_below("accounting", Method::GET, &["usage"], &period_query(request), None).await {
        Err(refusal) if refusal.lacks_route() => {
            Err(Failure::Other("the server has no accounting; upgrade it".to_owned()))
        }
        answer => Ok(answer?),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::refusal_code::RefusalCode;

    #[test]
    fn a_refusal_of_the_gaps_is_only_a_warning() {
        let refused = |code| warnings(Err(Refusal::new(code, "no")));
        assert_eq!(refused(RefusalCode::Forbidden), ["cannot check whether usage is missing in this period: no"]);
        assert!(refused(RefusalCode::NotFound).is_empty());
    }
}
