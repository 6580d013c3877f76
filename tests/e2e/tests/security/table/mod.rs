//! The golden table of who may call what. Each cell comes from a real call.

mod calls;
mod console;
mod objects;
mod pages;
mod verdict;

use crate::security::{
    client::{Client, call},
    cluster::{Cluster, Role},
    support::{delivered, mailbox, task_user},
};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::ManualCluster,
    wait::{WAIT_TIMEOUT, until},
};
use futures::future::try_join_all;
use objects::{OWNER, Objects, Session};
use proffer_proto::v1::{WatchEvent, watch_event::Change};
use proffer_server::gate::{GRPC, Need, Route};
use prost::Message;
use prost_types::FileDescriptorSet;
use reqwest::Response;
use std::fmt::Write;
use tonic::{Streaming, transport::Channel};
use verdict::{Answer, LEGEND};

/// Calls that no port serves.
const PRIVATE: [(&str, &str); 1] =
    [("/proffer.v1.ExecutorService/Attach", "only on the agent's Unix socket for its executors")];

/// A column of the table.
struct Caller {
    name: &'static str,
    client: Client,
    channel: Channel,
}

/// A row of the table.
#[derive(Debug, Clone, Copy)]
struct Case {
    role: Role,
    route: Route,
    /// What is asked for, if a route has several rows.
    variant: &'static str,
}

#[test]
fn every_call_of_the_protocol_has_an_entry() -> Result<()> {
    let routes = Role::Master.routes();
    let listed: Vec<&str> = routes.iter().map(|route| route.path).chain(PRIVATE.map(|(path, _)| path)).collect();
    let mut declared = Vec::new();
    for file in FileDescriptorSet::decode(proffer_proto::DESCRIPTORS)?.file {
        for service in &file.service {
            let path = |method: &str| format!("/{}.{}/{method}", file.package(), service.name());
            declared.extend(service.method.iter().map(|method| path(method.name())));
        }
    }
    for path in &declared {
        assert!(listed.contains(&path.as_str()), "{path} is missing in master::routes()");
    }
    for path in listed.iter().filter(|path| path.starts_with("/proffer.")) {
        assert!(declared.iter().any(|other| other == path), "{path} is not in the protocol");
    }
    Ok(())
}

#[harness::test]
async fn each_route_admits_those_whom_the_table_names() -> Result<()> {
    let flags = |role| match role {
        Role::Agent => format!("--attributes owner:{OWNER}"),
        Role::Marathon => "--event-subscriber http_callback".to_owned(),
        Role::Docker => "--wait 0s".to_owned(),
        _ => String::new(),
    };
    let cluster = Cluster::start(ManualCluster::new()?, &roles()[1..], flags).await?;
    let callers = callers(&cluster).await?;
    let cases = cases();
    let mut objects = Objects::create(&cluster).await?;
    // Failed logins are slowed down, so the stranger makes all calls at once.
    let first = try_join_all(cases.iter().map(|case| ask(&cluster, &objects, &callers[0], case))).await?;
    let mut rows: Vec<(Case, Vec<Answer>)> =
        cases.into_iter().zip(first).map(|(case, one)| (case, vec![one])).collect();
    let mut turns: Vec<_> = rows.iter_mut().collect();
    // Nothing can be asked of marathon-lite after its leader has stepped down.
    turns.sort_by_key(|(case, _)| (case.route.method, case.route.path) == ("DELETE", "/v2/leader"));
    for (case, answers) in turns {
        for caller in &callers[1..] {
            let answer = ask(&cluster, &objects, caller, case).await?;
            if answer.is_served() && case.route.action.is_some() {
                objects.restore(&cluster, case).await.with_context(|| format!("after {case:?}"))?;
            }
            answers.push(answer);
        }
    }
    let table = render(&callers, &rows)?;
    insta::with_settings!({ prepend_module_to_snapshot => false, omit_expression => true }, {
        insta::assert_snapshot!("routes", table);
    });
    Ok(())
}

/// The stranger comes first, and the operator, who may do most, last.
async fn callers(cluster: &Cluster) -> Result<Vec<Caller>> {
    let file = mailbox(&cluster.site)?.join("token");
    let script = format!("echo $PROFFER_TASK_TOKEN > {}; exec sleep 1000", file.display());
    let submit = format!("job submit --batch {} --run-as {}", cluster.address(Role::Batch), task_user()?);
    cluster.site.run(&format!("{submit} -- {script}")).await?;
    let certificate = membership::credential_in(&cluster.site.home().join("agent"))?;
    let mut clients = vec![
        ("stranger", Client::stranger_to(&cluster.tokens[0])?),
        ("agent", Client::new(certificate.context("the agent has no certificate")?)),
        ("job", Client::of_token(&delivered(&file).await?)?),
    ];
    for set in ["viewer", "developer", "operator"] {
        clients.push((set, Client::of_token(&cluster.add_user(set, &format!("--may {set}")).await?)?));
    }
    let connect = async |(name, client): (&'static str, Client)| {
        anyhow::Ok(Caller { name, channel: client.channel(cluster.address(Role::Master)).await?, client })
    };
    try_join_all(clients.into_iter().map(connect)).await
}

fn roles() -> Vec<Role> {
    Role::ALL.into_iter().chain([Role::Docker]).collect()
}

fn cases() -> Vec<Case> {
    let routes = roles().into_iter().flat_map(|role| role.routes().into_iter().map(move |route| (role, route)));
    let of_route = |(role, route): (Role, Route)| {
        let variants = if route.method == GRPC { calls::variants(&route) } else { pages::variants(&route) };
        variants.iter().map(move |variant| Case { role, route, variant })
    };
    routes.flat_map(of_route).collect()
}

async fn ask(cluster: &Cluster, objects: &Objects, caller: &Caller, case: &Case) -> Result<Answer> {
    let answer = async {
        if case.route.method == GRPC {
            return ask_master(objects, caller, case).await;
        }
        let method = case.route.method;
        let (path, body) = pages::request(objects, case);
        let send = async || match console::request(objects, case) {
            Some((path, form)) => caller.client.browse(method, &cluster.at(case.role, &path), form).await,
            None => caller.client.send(method, &cluster.at(case.role, &path), &body).await,
        };
        if case.route.need == Need::Docker {
            return Answer::of_gate(send().await?).await;
        }
        // haproxy-gen cannot ask HAProxy while that reloads.
        let is_ready = |sent: &Result<Response>| !sent.as_ref().is_ok_and(|response| response.status() == 503);
        let response = until("the server is available", async || Some(send().await).filter(is_ready)).await??;
        Answer::of_response(response, case.route.is_stream).await
    };
    let answer = tokio::time::timeout(WAIT_TIMEOUT, answer).await.unwrap_or_else(|late| Err(late.into()));
    let answer = answer.with_context(|| format!("{}: {case:?}", caller.name))?;
    // An offer shows the agent's attribute with the owner's name, and it is chance whether one is outstanding.
    let lists_offers = case.route.path.to_lowercase().ends_with("offers");
    Ok(if lists_offers && answer.is_served() { Answer::Served { names_owner: false } } else { answer })
}

async fn ask_master(objects: &Objects, caller: &Caller, case: &Case) -> Result<Answer> {
    let own = match case.variant {
        // Who cannot have a framework can only try that of another.
        calls::OWN_FRAMEWORK => Session::open(caller.channel.clone(), "own").await.ok(),
        _ => None,
    };
    let message = calls::request(objects, own.as_ref().unwrap_or(&objects.session), case);
    Answer::of_call(match call(caller.channel.clone(), case.route.path, message).await {
        Ok((first, others)) if case.route.path.ends_with("OperatorService/Watch") => {
            Ok(whole_state(first, others).await?)
        }
        answer => answer.map(|(first, _)| first),
    })
}

/// The events with which a watch begins. Each has only one task, and whose comes first is chance.
async fn whole_state(mut event: Vec<u8>, mut others: Streaming<Vec<u8>>) -> Result<Vec<u8>> {
    let mut state = Vec::new();
    while !matches!(WatchEvent::decode(&*event)?.change, Some(Change::Synced(_))) {
        state.append(&mut event);
        event = others.message().await?.context("the watch ends early")?;
    }
    Ok(state)
}

fn render(callers: &[Caller], rows: &[(Case, Vec<Answer>)]) -> Result<String> {
    let line = |cells: Vec<&str>, what: &str| {
        format!("{}{what}", cells.iter().map(|cell| format!("{cell:<10}")).collect::<String>()).trim_end().to_owned()
    };
    let mut table = LEGEND.to_owned();
    for rows in rows.chunk_by(|(one, _), (next, _)| one.role == next.role) {
        let names = callers.iter().map(|caller| caller.name).collect();
        writeln!(table, "\n# proffer {}\n{}", rows[0].0.role.name(), line(names, ""))?;
        for (Case { route, variant, .. }, answers) in rows {
            let variant = if variant.is_empty() { String::new() } else { format!(" ({variant})") };
            writeln!(table, "{}", line(verdict::cells(answers), &format!("{} {}{variant}", route.method, route.path)))?;
        }
    }
    writeln!(table, "\n# On no port")?;
    for (path, place) in PRIVATE {
        writeln!(table, "{GRPC} {path}: {place}")?;
    }
    Ok(table)
}
