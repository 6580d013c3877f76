//! Sends a change to marathon-lite and waits for its deployment.

use super::{
    notes,
    progress::{self, ProgressDisplay},
    running,
};
use crate::{
    interrupts::Interrupts,
    output::polling::RetryableError,
    services::{
        client::{Answer, Marathon, MarathonOption, Request},
        refusal::Refusal,
    },
};
use anyhow::{Result, bail};
use clap::Args;
use marathon_lite_api::deployments::DeploymentStatus;
use proffer_client::outage::Outage;
use proto_types::{refusal_code::RefusalCode, wording::span};
use std::{process::ExitCode, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// The exit code of what was ended by Ctrl-C.
const INTERRUPTED: u8 = 130;
/// How often to check how far a deployment is.
const POLL: Duration = Duration::from_millis(300);
/// How long each outage of marathon-lite may last. Another instance leads well within this time.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a command that does not wait for its deployment waits for the notes.
const NOTES_TIMEOUT: Duration = Duration::from_secs(5);

/// What commands take that change something.
#[derive(Debug, Clone, Args)]
pub(crate) struct ChangeOptions {
    #[command(flatten)]
    pub(crate) wait: WaitOptions,
    /// Cancel conflicting deployments. One whose release fails is cancelled anyway.
    #[arg(long)]
    force: bool,
}

/// What commands take after which there is something to wait for.
#[derive(Debug, Clone, Args)]
pub(crate) struct WaitOptions {
    #[command(flatten)]
    pub(crate) marathon: MarathonOption,
    /// Print the deployment's id and return without waiting for it to finish.
    #[arg(long, conflicts_with = "timeout")]
    pub(crate) no_wait: bool,
    #[command(flatten)]
    limits: Limits,
}

/// When a command stops waiting for a deployment.
#[derive(Debug, Clone, Copy, Default, Args)]
pub(crate) struct Limits {
    /// Stop waiting after this time, such as 90s or 5m, and exit with 1. The deployment continues. Default: no limit.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    timeout: Option<Duration>,
    /// Keep waiting although instances keep failing. Default: exit with 1 after a crash loop of 10 seconds.
    #[arg(long)]
    ignore_crash_loop: bool,
}

impl ChangeOptions {
    /// Changes something; see [`WaitOptions::submit`].
    pub(crate) async fn submit(&self, request: Request, running: &[String], done: &str) -> Result<ExitCode> {
        self.wait.submit(request.with("force", self.force).with("replaceFailed", true), running, done).await
    }
}

impl WaitOptions {
    /// Changes something and waits until that is done, which `done` says then. These apps and pods are to run afterwards.
    pub(crate) async fn submit(&self, request: Request, running: &[String], done: &str) -> Result<ExitCode> {
        let mut interrupts = Interrupts::listen()?;
        let marathon = self.marathon.client()?;
        let answer = tokio::select! {
            answer = marathon.ask(request) => answer?,
            () = interrupts.next() => {
                eprintln!("proffer: interrupted before marathon-lite answered; `proffer deployment list` shows whether \
                     the deployment started");
                return Ok(ExitCode::from(INTERRUPTED));
            }
        };
        let Some(deployment) = &answer.deployment else {
            eprintln!("{done}");
            return Ok(ExitCode::SUCCESS);
        };
        if self.no_wait {
            let status = marathon.get::<DeploymentStatus>(format!("deployments/{deployment}"));
            if let Ok(Ok(status)) = timeout(NOTES_TIMEOUT, status).await {
                notes::print(status.notes());
            }
            crate::output::text(deployment)?;
            return Ok(ExitCode::SUCCESS);
        }
        let followed = if had_nothing_to_do(&marathon, &answer).await { None } else { Some(deployment.as_str()) };
        wait(&marathon, followed, self.limits, &mut interrupts, running, done).await
    }

    /// Waits until these apps and pods run, without changing them.
    pub(crate) async fn until_running(&self, running: &[String]) -> Result<ExitCode> {
        let mut interrupts = Interrupts::listen()?;
        let marathon = self.marathon.client()?;
        if self.no_wait {
            for deployment in running::deployments_of(&marathon, running).await? {
                crate::output::text(&deployment)?;
            }
            return Ok(ExitCode::SUCCESS);
        }
        wait(&marathon, None, self.limits, &mut interrupts, running, "").await
    }
}

/// A server before 0.6 says so by not knowing the deployment that it has just begun.
async fn had_nothing_to_do(marathon: &Marathon, answer: &Answer) -> bool {
    let Some(id) = answer.deployment.as_ref().filter(|_| !answer.keeps_result) else { return false };
    matches!(marathon.require(format!("deployments/{id}")).await, Err(Refusal::NotFound(_)))
}

/// Waits for a deployment, and until the apps and pods in `running` run. Then it prints `done`, unless that is empty.
pub(crate) async fn wait(
    marathon: &Marathon,
    deployment: Option<&str>,
    limits: Limits,
    interrupts: &mut Interrupts,
    running: &[String],
    done: &str,
) -> Result<ExitCode> {
    let start = Instant::now();
    let mut followed = deployment.map(str::to_owned);
    let waiting = async {
        // This comes first, because it outlasts a change of the leader and obeys the timeout.
        if let Some(id) = deployment {
            follow_within(marathon, id, limits, start).await?;
        }
        // An earlier attempt of the same command may have left its deployment behind.
        for id in running::deployments_of(marathon, running).await? {
            followed = Some(id.clone());
            follow_within(marathon, &id, limits, start).await?;
        }
        followed = None;
        running::check(marathon, running, limits.timeout.and_then(|limit| start.checked_add(limit))).await
    };
    let waiting = async {
        let waited = waiting.await;
        running::print_warnings(marathon, running).await;
        waited
    };
    tokio::select! {
        waited = Box::pin(waiting) => waited?,
        () = interrupts.next() => {
            eprintln!("proffer: {}", followed.as_deref().map_or_else(|| "interrupted".to_owned(), continues));
            return Ok(ExitCode::from(INTERRUPTED));
        }
    }
    if !done.is_empty() {
        eprintln!("{done}");
    }
    Ok(ExitCode::SUCCESS)
}

/// What a user can do about a deployment that the command no longer waits for.
fn continues(deployment: &str) -> String {
    format!(
        "deployment {deployment} continues; `proffer deployment wait {deployment}` waits for it again, `proffer \
         deployment rollback {deployment}` reverts it"
    )
}

fn has_unknown_state(deployment: &str) -> String {
    format!("deployment {deployment} is in a state that this command does not know; upgrade `proffer`")
}

/// A deployment for people: the progress of each app, or the result.
pub(super) fn describe(id: &str, status: &DeploymentStatus) -> Result<String> {
    let mut text = match status {
        DeploymentStatus::Succeeded(_) => format!("deployment {id} is done"),
        DeploymentStatus::Failed(failed) => {
            let reason = failed.reason.as_deref().unwrap_or_default();
            let next = failed.rolled_back_by.as_ref().map(|next| format!("; deployment {next} reverts its changes"));
            format!("deployment {id} failed: {reason}{}", next.unwrap_or_default())
        }
        DeploymentStatus::Running(running) => {
            let listed = running.listed()?;
            let mut text = format!("deployment {id}, step {} of {}", listed.current_step, listed.total_steps);
            for app in &running.progress {
                text.push_str(&format!("\n  {}", progress::summary(app)));
                for reason in &app.reasons {
                    text.push_str(&format!("\n    {reason}"));
                }
            }
            text
        }
        DeploymentStatus::Unknown => bail!(has_unknown_state(id)),
    };
    for note in status.notes() {
        text.push_str(&format!("\nnote: {note}"));
    }
    Ok(text)
}

/// Shows how far a deployment is until it is over; an error if it did not come to its end.
pub async fn follow(marathon: &Marathon, deployment: &str) -> Result<()> {
    follow_within(marathon, deployment, Limits::default(), Instant::now()).await
}

async fn follow_within(marathon: &Marathon, deployment: &str, limits: Limits, start: Instant) -> Result<()> {
    let mut shown = ProgressDisplay::new();
    let mut id = deployment.to_owned();
    let following = Box::pin(poll(marathon, &mut id, &mut shown, limits, OUTAGE_TIMEOUT));
    let Some(limit) = limits.timeout else { return following.await };
    if let Ok(followed) = timeout(limit.saturating_sub(start.elapsed()), following).await {
        return followed;
    }
    shown.explain();
    bail!("timed out after {}; {}", humantime::format_duration(limit), continues(&id))
}

/// `id` becomes that of the rollback, if one follows.
async fn poll(
    marathon: &Marathon,
    id: &mut String,
    shown: &mut ProgressDisplay,
    limits: Limits,
    outage_timeout: Duration,
) -> Result<()> {
    let mut failure: Option<String> = None;
    let mut outage = Outage::up_to(outage_timeout);
    loop {
        let status: DeploymentStatus = match marathon.get(format!("deployments/{id}")).await {
            Ok(status) => status,
            Err(Refusal::NotFound(_)) => bail!("the result of deployment {id} is no longer known"),
            Err(error) if error.is_passing() => {
                if !outage.allows_retry(Instant::now().into_std()) {
                    // The cause decides the exit code.
                    let gave_up = format!("{}; gave up after {}", continues(id), span(outage_timeout));
                    return Err(anyhow::Error::from(error).context(gave_up));
                }
                match &error {
                    Refusal::Other { code: RefusalCode::RateLimited, message } => shown.say(message),
                    _ => shown.say("lost the connection to marathon-lite; reconnecting"),
                }
                sleep(POLL).await;
                continue;
            }
            Err(error) => return Err(error.into()),
        };
        outage.end();
        for line in notes::unprinted(status.notes()) {
            shown.line(&line);
        }
        match (status, &failure) {
            (DeploymentStatus::Running(running), _) => {
                shown.show(&running.progress);
                if let Some(why) = progress::failure(&running.progress) {
                    bail!("{why}; apply a corrected definition, or run `proffer deployment rollback {id}`");
                }
                if !limits.ignore_crash_loop
                    && let Some(crash_loop) = running.progress.iter().find_map(|app| app.crash_loop.as_ref())
                {
                    bail!("{crash_loop}; {}, and a corrected definition replaces it", continues(id));
                }
            }
            (DeploymentStatus::Succeeded(_), None) => return Ok(()),
            (DeploymentStatus::Succeeded(rollback), Some(why)) => {
                let exception = if rollback.notes.is_empty() { "" } else { ", except as the warnings say" };
                bail!("{why}; its changes were rolled back{exception}")
            }
            (DeploymentStatus::Failed(rollback), Some(why)) => {
                bail!("{why}; the rollback failed too: {}", rollback.reason.unwrap_or_default())
            }
            (DeploymentStatus::Failed(failed), None) => {
                shown.explain();
                let why = format!("deployment {id} failed: {}", failed.reason.unwrap_or_default());
                let Some(rollback) = failed.rolled_back_by else { bail!(why) };
                shown.say(&format!("{why}; rolling back its changes"));
                *id = rollback;
                failure = Some(why);
            }
            (DeploymentStatus::Unknown, _) => bail!(has_unknown_state(id)),
        }
        sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{Json, Router, http::StatusCode};
    use serde_json::json;
    use std::sync::{Arc, Mutex};

    /// Follows a deployment whose server answers with these states in turn. For `away`, it answers with 503.
    async fn follow_states(states: &'static [&'static str]) -> Result<()> {
        let states = Arc::new(Mutex::new(states.iter()));
        let answer = move || {
            std::future::ready(match *states.lock().unwrap().next().unwrap() {
                "away" => (StatusCode::SERVICE_UNAVAILABLE, Json(json!({"message": "no leader"}))),
                "unknown" => (StatusCode::NOT_FOUND, Json(json!({"message": "no such deployment"}))),
                state => (StatusCode::OK, Json(json!({"state": state}))),
            })
        };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
        let marathon = Marathon::at(&format!("http://{}", listener.local_addr()?))?;
        let router = Router::new().route("/v2/deployments/d", axum::routing::get(answer));
        tokio::spawn(async move { axum::serve(listener, router).await });
        let limits = Limits { timeout: None, ignore_crash_loop: true };
        // With this timeout, an outage ends the wait at its second failure.
        Box::pin(poll(&marathon, &mut "d".to_owned(), &mut ProgressDisplay::new(), limits, POLL)).await
    }

    #[tokio::test]
    async fn a_deployment_without_a_result_has_not_succeeded() {
        let why = follow_states(&["unknown"]).await.unwrap_err();
        assert_eq!(why.to_string(), "the result of deployment d is no longer known");
        let why = follow_states(&["paused"]).await.unwrap_err();
        assert_eq!(why.to_string(), has_unknown_state("d"));
    }

    #[tokio::test]
    async fn each_outage_has_the_whole_timeout_and_a_longer_one_fails_with_its_cause() {
        follow_states(&["running", "away", "running", "away", "running", "away", "succeeded"]).await.unwrap();
        let why = follow_states(&["running", "away", "away", "succeeded"]).await.unwrap_err();
        assert!(why.to_string().starts_with("deployment d continues"), "{why}");
        assert!(why.downcast_ref::<Refusal>().is_some_and(|cause| cause.to_string().contains("no leader")), "{why:#}");
    }
}
