//! The client of the Docker front's routes for Proffer's own commands.

use anyhow::{Result, bail};
use docker_front_api::{
    cluster::{self, OwnImageQuery, Volumes},
    error::message_of,
};
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Instances, Wanted},
    framework_api::{Answer, Servers},
    printable,
};
use proffer_framework::operator::Operator;
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;
use std::time::Duration;
use tokio::time::timeout;

const ROLE: &str = "docker";

/// Commands also have to work during an outage, so they do not wait for a failover of the front.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The names of the cluster's fronts.
pub(crate) async fn fronts(operator: &Operator) -> Vec<String> {
    // The connection brings the list. Without one, the stored list counts.
    let _ = timeout(TIMEOUT, operator.discovery().leader()).await;
    operator.discovery().framework_names(ROLE)
}

pub(crate) async fn volumes(operator: &Operator, front: &str) -> Result<Volumes> {
    let answer = ask(operator, front, Method::GET, cluster::VOLUMES_PATH, &[]).await?;
    Ok(serde_json::from_slice(&answer.body)?)
}

pub(crate) async fn remove_volume(operator: &Operator, front: &str, name: &str) -> Result<()> {
    ask(operator, front, Method::DELETE, &cluster::volume_path(name), &[]).await.map(drop)
}

async fn has_own_image(operator: &Operator, front: &str, query: &OwnImageQuery) -> Result<bool> {
    let answer = ask(operator, front, Method::GET, cluster::OWN_IMAGE_PATH, &query.pairs()).await?;
    Ok(serde_json::from_slice(&answer.body)?)
}

/// Sends one request. A refusal becomes an error.
async fn ask(operator: &Operator, front: &str, method: Method, path: &str, query: &[(&str, &str)]) -> Result<Answer> {
    let wanted = Wanted { role: ROLE, name: front.to_owned(), ..Wanted::default() };
    let instances = Instances::new(wanted, Some(operator.discovery().clone()));
    let url = |server: &ApiAddress| {
        let mut url = server.url().clone();
        url.set_path(path);
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    };
    let answer = Servers::of(instances).ask(&method, url, None).await?;
    match answer.refusal_code() {
        None => Ok(answer),
        Some(RefusalCode::UnknownRoute) => bail!("the Docker front is older than 0.5"),
        Some(_) => bail!("{}", message_of(answer.status, &answer.body)),
    }
}

/// Warns if a task's image has the name of one that the user has built. Only one agent may have that, so tasks do not
/// get it.
pub(crate) async fn warn_of_own_image(operator: &Operator, image: &str) {
    let is_own = async {
        let query = OwnImageQuery { name: image.to_owned() };
        for front in fronts(operator).await {
            if has_own_image(operator, &front, &query).await.unwrap_or(false) {
                return true;
            }
        }
        false
    };
    if timeout(TIMEOUT, Box::pin(is_own)).await == Ok(true) {
        eprintln!(
            "proffer: warning: tasks do not get the image {} that you have built or loaded with `docker`. They run what \
             their agent has under that name, or else pull it. Push each build to a registry with a new tag, and use that",
            printable::lines(image)
        );
    }
}
