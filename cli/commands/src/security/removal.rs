//! `proffer user remove`: removes a user, and lists or removes the work that they leave.

use super::{call, token::withdraw::list_valid};
use crate::{admin::reservation_list::reservations, inspect::status::has_server, master_option::MasterOption, output};
use anyhow::{Context, Result, bail, ensure};
use batch_api::JobSummary;
use batch_commands::BatchClient;
use clap::Args;
use proffer_client::{
    api_address::ApiAddress,
    credentials::Credential,
    discovery::{Instances, Wanted},
    framework_api::Servers,
    printable,
};
use proffer_framework::operator::{Operator, v1};
use reqwest::Method;
use serde_json::Value;
use std::process::ExitCode;

/// The most characters of a name in the list.
const NAME_CHARACTERS_MAX: usize = 100;

/// How long the token for the user's containers stays valid if this command is interrupted, in milliseconds.
const TOKEN_VALID_MS: u64 = 3_600_000;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The user's name. If it was given out again, NAME~1 means the first user with this name, NAME~2 the second.
    name: String,
    /// End their frameworks and jobs, and remove their schedules, containers, networks and Docker volumes with all data.
    #[arg(long)]
    purge: bool,
    /// Give their frameworks, reservations, waiting jobs, schedules, containers, networks and volumes to this user.
    #[arg(long, value_name = "USER", conflicts_with = "purge")]
    hand_over: Option<String>,
    #[command(flatten)]
    master: MasterOption,
}

/// The work of one removed user.
struct Leftovers {
    operator: Operator,
    id: String,
    purge: bool,
    count: usize,
}

pub(super) async fn run(Options { name, purge, hand_over, master }: Options) -> Result<ExitCode> {
    let mut operator = master.operator();
    let request = v1::RemoveUserRequest {
        name: name.clone(),
        successor: hand_over.clone().unwrap_or_default(),
        even_if_unknown: purge || hand_over.is_some(),
    };
    let id = call!(operator, remove_user, request)?.id;
    output::text(&format!("user {name} is removed"))?;
    if id.is_empty() {
        ensure!(!purge && hand_over.is_none(), "the leading master is too old to remove or hand over their work");
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(successor) = &hand_over {
        let handed_over = operator.hand_over_all(&id, successor).await;
        handed_over.context("cannot hand over their frameworks and reservations")?;
    }
    let mut left = Leftovers { operator, id, purge, count: 0 };
    let results = [
        left.frameworks().await,
        Box::pin(left.jobs()).await,
        Box::pin(left.docker()).await,
        left.persistent_volumes().await,
        left.reservations().await,
        left.tokens().await,
    ];
    let failures: Vec<String> = results.into_iter().filter_map(|one| Some(format!("{:#}", one.err()?))).collect();
    let user = left.name();
    match hand_over {
        Some(other) => eprintln!(
            "{other} has their frameworks, reservations, waiting jobs and schedules now. For the containers and volumes, {other} gets a token with \
             `proffer token create user {user}`"
        ),
        None if left.count > 0 && !purge => eprintln!(
            "Their running work continues, but nothing new starts. Run `proffer user remove {user}` with --purge, or with \
             --hand-over USER"
        ),
        _ => {}
    }
    // Scripts that only remove a user must not fail because a framework is down.
    ensure!(failures.is_empty() || !purge, "{}; run the command again", failures.join("; "));
    failures.iter().for_each(|why| eprintln!("proffer: warning: {why}"));
    Ok(ExitCode::SUCCESS)
}

impl Leftovers {
    /// What commands call this user, also after their name was given out again.
    fn name(&self) -> String {
        if access::name_of(&self.id) == self.id { format!("{}~1", self.id) } else { self.id.clone() }
    }

    fn show(&mut self, kind: &str, name: &str) -> Result<()> {
        self.count += 1;
        let name = printable::line(name, NAME_CHARACTERS_MAX);
        let verb = if self.purge { "removed" } else { "left" };
        Ok(output::text(&format!("{verb}: {kind} {name}"))?)
    }

    async fn frameworks(&mut self) -> Result<()> {
        let all = self.operator.frameworks().await.context("cannot list their frameworks")?;
        let id = self.id.clone();
        for framework in all.iter().filter(|one| !one.removed && access::Owner::user(&one.principal) == Some(&id)) {
            if self.purge {
                self.operator.teardown(&framework.id).await.context("cannot end their frameworks")?;
            }
            self.show(
                "framework",
                &format!("{} ({})", framework.id, framework.info.as_ref().map_or("", |info| &info.name)),
            )?;
        }
        Ok(())
    }

    /// These stay even with `--purge`, because the other frameworks of their role may need the data.
    async fn persistent_volumes(&mut self) -> Result<()> {
        let mut volumes = self.operator.volumes().await.context("cannot list their persistent volumes")?;
        volumes.retain(|volume| access::Owner::user(&volume.reserved_by) == Some(&self.id));
        for v1::VolumeRecord { id, hostname, role, .. } in &volumes {
            let [id, hostname, role] = [id, hostname, role].map(|text| printable::line(text, NAME_CHARACTERS_MAX));
            output::text(&format!("left: persistent volume {id} on {hostname}, of role {role}"))?;
        }
        if !volumes.is_empty() {
            eprintln!("Persistent volumes stay open to their role until you remove them with `proffer volume rm`");
        }
        Ok(())
    }

    /// These stay even with `--purge`, because releasing one destroys its volumes.
    async fn reservations(&mut self) -> Result<()> {
        let mut all = reservations(&self.operator.agents().await.context("cannot list their reservations")?);
        all.retain(|one| one.owner.as_deref().and_then(access::Owner::user) == Some(&self.id));
        for one in &all {
            let v1::ReservationInfo { id, role, .. } = &one.info;
            let texts = [id, &one.hostname, role, &one.contents()];
            let [id, hostname, role, contents] =
                texts.map(|text| printable::line(text, NAME_CHARACTERS_MAX).into_owned());
            output::text(&format!("left: reservation {id} on {hostname}, of role {role}, with {contents}"))?;
        }
        if !all.is_empty() {
            eprintln!(
                "Reservations stay until you release them with `proffer agent unreserve`, or pass them on with --hand-over"
            );
        }
        Ok(())
    }

    /// These stay even with `--purge`, because other users may have no other token.
    async fn tokens(&mut self) -> Result<()> {
        let is_theirs = |token: &v1::TokenRecord| access::Owner::user(&token.creator) == Some(&self.id);
        if let Some(command) = list_valid(&mut self.operator, is_theirs).await.context("cannot list their tokens")? {
            eprintln!(
                "They have created these tokens, and may have copies. Give the users new ones, and run `{command}`"
            );
        }
        Ok(())
    }

    async fn jobs(&mut self) -> Result<()> {
        if !has_server(&mut self.operator, "batch").await? {
            return Ok(());
        }
        let batch = BatchClient::of_cluster(&self.operator);
        let jobs: Vec<JobSummary> =
            batch.get(&[], &[("user", self.id.clone())]).await.context("cannot list their jobs")?;
        let id = self.id.clone();
        for job in jobs.iter().filter(|job| job.user == id) {
            if self.purge {
                let cancelled = batch.ask::<Value>(Method::DELETE, &[&job.id.to_string()], &[], None).await;
                cancelled.context("cannot cancel their jobs")?;
            }
            self.show("job", &format!("{} ({}, {})", job.id, job.name, job.state))?;
        }
        Ok(())
    }

    async fn docker(&mut self) -> Result<()> {
        if !has_server(&mut self.operator, "docker").await? {
            return Ok(());
        }
        let kind = "user".to_owned();
        let name = self.name();
        let valid_ms = Some(TOKEN_VALID_MS);
        let created =
            call!(self.operator, create_token, v1::CreateTokenRequest { kind, name, valid_ms, ..Default::default() });
        let token = created.context("cannot list their containers")?.token;
        let wanted = Wanted { role: "docker", name: "docker".to_owned(), ..Wanted::default() };
        let front = Servers::of(Instances::new(wanted, Some(self.operator.discovery().clone())));
        let done = Box::pin(self.docker_objects(&front.with(Credential::of_token(token.parse()?, "the master")))).await;
        call!(self.operator, withdraw, v1::WithdrawRequest { id: token })?;
        done.context(if self.purge { "cannot remove their containers" } else { "cannot list their containers" })
    }

    /// Containers come first, because they use the others.
    async fn docker_objects(&mut self, front: &Servers) -> Result<()> {
        let lists = [
            ("container", "containers/json", ("all", "true")),
            ("network", "networks", ("filters", r#"{"type": ["custom"]}"#)),
            ("volume", "volumes", ("filters", "{}")),
        ];
        for (kind, list, query) in lists {
            let listed = ask(front, Method::GET, list, &[query]).await?;
            for object in listed.get("Volumes").unwrap_or(&listed).as_array().into_iter().flatten() {
                let name =
                    object["Name"].as_str().or(object["Names"][0].as_str()).unwrap_or_default().trim_start_matches('/');
                if self.purge {
                    ask(front, Method::DELETE, &format!("{kind}s/{name}"), &[("force", "true"), ("v", "true")]).await?;
                }
                self.show(kind, name)?;
            }
        }
        Ok(())
    }
}

async fn ask(front: &Servers, method: Method, path: &str, query: &[(&str, &str)]) -> Result<Value> {
    let url = |server: &ApiAddress| {
        let mut url = server.url().clone();
        url.set_path(path);
        url.query_pairs_mut().extend_pairs(query);
        url
    };
    let answer = front.ask(&method, url, None).await?;
    if !answer.status.is_success() {
        bail!("{}", answer.json()["message"].as_str().unwrap_or(answer.status.as_str()));
    }
    Ok(answer.json())
}
