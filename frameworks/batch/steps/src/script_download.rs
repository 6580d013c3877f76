//! Downloads a script that is too long for a variable from the batch framework.

use crate::{Error, process::inherited};
use batch_api::{
    JobScript, RefusalBody,
    slurm::{SCRIPT_JOB, Variables},
};
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Discovery, Instances, Store, Wanted},
    framework_api::Servers,
};
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use std::{
    io::{self, Write},
    time::{Duration, Instant},
};

/// A job waits this long for a framework that is down.
const TIMEOUT: Duration = Duration::from_secs(300);

/// The pause between two attempts.
const PAUSE: Duration = Duration::from_secs(1);

/// Prints the script of the job that this process belongs to.
///
/// # Errors
/// The process is no task of a job with a long script, or the framework does not send the script.
pub async fn print_script() -> Result<(), Error> {
    let script = Box::pin(script(&inherited::variables())).await?;
    let mut output = io::stdout().lock();
    output.write_all(script.as_bytes()).and_then(|()| output.flush()).map_err(Error::here("cannot write the script"))
}

/// The script of the task with these variables. The task's credential gives access to its job.
pub(crate) async fn script(own: &Variables) -> Result<String, Error> {
    let job = own.get(SCRIPT_JOB).ok_or(Error::Outside(SCRIPT_JOB))?;
    let failed = |why: String| Error::Here { what: "cannot download the script", source: io::Error::other(why) };
    let address: ApiAddress = own.get("PROFFER_BATCH").map_or("", String::as_str).parse().map_err(failed)?;
    let wanted = Wanted { role: "batch", given: vec![address], ..Wanted::default() };
    let servers = Servers::of(Instances::new(wanted, Some(Discovery::new(Vec::new(), Store::of_job()))));
    let url = |server: &ApiAddress| {
        let mut url = server.at(&format!("/v1/jobs/{job}")).unwrap_or_else(|_| server.url().clone());
        url.set_query(Some("brief=true"));
        url
    };
    let started = Instant::now();
    let answer = loop {
        match servers.ask(&Method::GET, url, None).await {
            Ok(answer) if !answer.refusal_code().is_some_and(RefusalCode::is_retryable) => break answer,
            last if started.elapsed() >= TIMEOUT => break last.map_err(|why| failed(why.to_string()))?,
            _ => tokio::time::sleep(PAUSE).await,
        }
    };
    if let Ok(refusal) = serde_json::from_slice::<RefusalBody>(&answer.body) {
        return Err(failed(refusal.message));
    }
    let job = serde_json::from_slice::<JobScript>(&answer.body).ok();
    let script = job.and_then(|job| job.spec.script);
    script.ok_or_else(|| failed("the batch framework does not show it to this task".to_owned()))
}
