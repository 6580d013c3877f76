//! `/v2/load` and `/v2/rebalance`, which Marathon does not have.

use super::{
    Api, Term,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
        path::path_id,
    },
};
use crate::clock;
use axum::{http::StatusCode, response::IntoResponse};
use framework_durable::dry_run::{self, Permit};
use marathon_lite_api::rebalance::{self, RebalancePlan, Skipped};
use marathon_lite_core::{
    app::{PathId, Timestamp},
    json::{Item, Report},
    scheduler::{Command, DryRun, MOVES_MAX, Move, Moves, Objection, Traffic},
};
use proffer_client::printable;
use serde_json::{Value, json};
use std::{
    collections::{BTreeMap, BTreeSet},
    num::NonZeroU32,
    sync::Arc,
    time::Duration,
};

/// The longest name of a load balancer, in bytes.
const NAME_MAX: usize = 255;

const REASON_CHARS_MAX: usize = 1000;

/// The time that a report covers, unless it says so.
const REPORT_PERIOD: Duration = Duration::from_secs(2);

const MOVES_PER_HOUR: &str = "60";
const MOVES_PER_HOUR_MAX: u32 = 3600;

/// `POST /v2/load`: a load balancer reports the traffic of apps.
pub(super) async fn load(term: &Term, call: &Call) -> Answered {
    if call.method != "POST" {
        return Err(Failure::method("POST"));
    }
    for command in read_load(&call.json()?)? {
        call.ask(term, command, None).await?;
    }
    Ok(StatusCode::NO_CONTENT.into_response())
}

fn read_load(body: &Value) -> Result<Vec<Command>, Failure> {
    let report = Report::default();
    let fields = Item::body(body, &report).object();
    let balancer = fields.as_ref().and_then(|fields| fields.required("balancer")?.non_empty_text()).unwrap_or_default();
    if balancer.len() > NAME_MAX {
        report.refuse("/balancer", format!("must be at most {NAME_MAX} bytes long"));
    }
    let traffic = |(id, item): (&str, Item<'_>)| {
        let id = PathId::parse(id).map_err(|error| item.refuse(error.to_string())).ok()?;
        let numbers = item.object()?;
        let number = |name| numbers.required(name)?.number(0.0..=1e12);
        let optional = |name, most: f64| numbers.get(name).and_then(|item| item.number(0.0..=most));
        let responses = optional("responses", 1e9).unwrap_or(0.0);
        let traffic = Traffic {
            requests_per_second: number("requestsPerSecond")?,
            connections: number("connections")?,
            period: optional("seconds", 1e9).map_or(REPORT_PERIOD, Duration::from_secs_f64),
            responses: responses as u64,
            errors: optional("errors", responses).unwrap_or(0.0) as u64,
            response_ms: optional("responseTimeMs", 1e12).unwrap_or(0.0),
        };
        Some((id, traffic))
    };
    let apps = fields.as_ref().and_then(|fields| fields.required("apps")?.object());
    let apps = apps.map(|apps| apps.entries().filter_map(traffic).collect()).unwrap_or_default();
    let unserved = fields.as_ref().and_then(|fields| fields.get("unserved")?.object());
    let unserved = unserved.map(|all| all.entries().filter_map(read_unserved).collect::<BTreeMap<_, _>>());
    let objections = fields.and_then(|fields| fields.get("objections")?.object());
    let objections = objections.map(|all| all.entries().filter_map(read_objection).collect::<BTreeMap<_, _>>());
    report.finish()?;
    let objections = objections.filter(|apps| !apps.is_empty());
    let objections = objections.map(|apps| Command::ReportObjections { balancer: balancer.clone(), apps });
    let unserved = unserved.filter(|apps| !apps.is_empty());
    let unserved = unserved.map(|apps| Command::ReportUnserved { balancer: balancer.clone(), apps });
    Ok([Command::ReportTraffic { balancer, apps }].into_iter().chain(objections).chain(unserved).collect())
}

fn read_unserved((id, item): (&str, Item<'_>)) -> Option<(PathId, String)> {
    let id = PathId::parse(id).map_err(|error| item.refuse(error.to_string())).ok()?;
    Some((id, printable::line(&item.non_empty_text()?, REASON_CHARS_MAX).to_string()))
}

fn read_objection((id, item): (&str, Item<'_>)) -> Option<(PathId, Objection)> {
    let id = PathId::parse(id).map_err(|error| item.refuse(error.to_string())).ok()?;
    let fields = item.object()?;
    let version = fields.required("version")?;
    let version = version.text()?.parse::<Timestamp>().map_err(|error| version.refuse(error.to_string())).ok()?;
    let reason = printable::line(&fields.required("reason")?.non_empty_text()?, REASON_CHARS_MAX).to_string();
    Some((id, Objection { version, reason }))
}

pub(super) async fn rebalance(api: &Api, term: &Term, call: &Call) -> Answered {
    let path = path_id(&call.parts()[2..])?;
    match call.method.as_str() {
        "GET" if path.is_root() => {
            let view = call.view(term);
            let all = view.rebalancing.iter();
            let all =
                all.map(|(id, one)| json!({"id": id.as_str(), "maxPerHour": one.max_per_hour, "moved": one.moved}));
            ok(&json!({"rebalancing": all.collect::<Vec<_>>()}))
        }
        "POST" => begin(api, term, call, call.changeable(path)?).await,
        "DELETE" => {
            call.ask(term, Command::Rebalance { path, max_per_hour: None }, None).await?;
            Ok(StatusCode::NO_CONTENT.into_response())
        }
        _ => Err(Failure::method("POST, DELETE")),
    }
}

/// Answers with the moves as they would be now. The leader plans again before each one.
async fn begin(api: &Api, term: &Term, call: &Call, path: PathId) -> Answered {
    let text = call.query.first("maxPerHour").unwrap_or(MOVES_PER_HOUR);
    let Some(limit) = text.parse::<NonZeroU32>().ok().filter(|limit| limit.get() <= MOVES_PER_HOUR_MAX) else {
        let message = format!("maxPerHour: must be a number from 1 to {MOVES_PER_HOUR_MAX}, but is '{text}'");
        return Err(Failure::argument(message));
    };
    if !term.view().has_path(&path) {
        return Err(Failure::not_found(format!("there is no app, pod or group {path}")));
    }
    let permit = Permit::acquire().await;
    let view = term.view();
    let config = Arc::clone(&term.config);
    let roles = DryRun { view: &view, config: &config, now: clock::timestamp() }.all_roles();
    let scenario = dry_run::cluster_without(&mut api.dry_runs.operator(), BTreeSet::new(), &roles).await;
    let scenario = scenario.map_err(|why| Failure::new(why.status(), why.to_string()))?;
    if call.query.flag("dryRun", false) {
        call.caller.changes_nothing();
    } else {
        call.ask(term, Command::Rebalance { path: path.clone(), max_per_hour: Some(limit) }, None).await?;
    }
    api.write(move || {
        let dry_run = DryRun { view: &view, config: &config, now: clock::timestamp() };
        ok(&render(&permit.run(|| dry_run.rebalance(&path, scenario, MOVES_MAX + 1)), limit))
    })
    .await
}

fn render(plan: &Moves, limit: NonZeroU32) -> RebalancePlan {
    let skipped = plan.skipped.iter().map(|(id, reason)| Skipped { id: id.to_string(), reason: (*reason).to_owned() });
    RebalancePlan {
        moves: plan.moves.iter().take(MOVES_MAX).map(render_move).collect(),
        more: plan.moves.len() > MOVES_MAX,
        skipped: skipped.collect(),
        max_per_hour: limit.get(),
    }
}

fn render_move(planned: &Move) -> rebalance::Move {
    let Move { id, instance, from: (from_agent, from_host), to: (to_agent, to_host) } = planned;
    rebalance::Move {
        id: id.to_string(),
        task: instance.to_string(),
        from: from_host.clone(),
        from_agent_id: from_agent.to_string(),
        to: to_host.clone(),
        to_agent_id: to_agent.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_needs_a_name_and_both_numbers() {
        let report = |balancer: &str, web: Value| read_load(&json!({"balancer": balancer, "apps": {"/web": web}})).ok();
        let valid = json!({"requestsPerSecond": 1.5, "connections": 2});
        let apps = [(
            PathId::parse("/web").unwrap(),
            Traffic { requests_per_second: 1.5, connections: 2.0, period: REPORT_PERIOD, ..Traffic::default() },
        )]
        .into();
        assert_eq!(report("a", valid.clone()), Some(vec![Command::ReportTraffic { balancer: "a".into(), apps }]));
        assert_eq!(report("", valid.clone()), None);
        assert_eq!(report(&"a".repeat(256), valid), None);
        assert_eq!(report("a", json!({"connections": 2})), None);
        assert_eq!(report("a", json!({"requestsPerSecond": 1, "connections": 2, "responses": 1, "errors": 2})), None);
        assert_eq!(report("a", json!({"requestsPerSecond": -1, "connections": 2})), None);
    }
}
