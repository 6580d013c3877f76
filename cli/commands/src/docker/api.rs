//! The client of the Docker front's routes for Proffer's own commands.

use anyhow::{Result, bail};
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Instances, Wanted},
    framework_api::Servers,
    printable,
};
use proffer_framework::operator::Operator;
use reqwest::{Method, StatusCode};
use serde_json::Value;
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

pub(crate) async fn ask(
    operator: &Operator,
    front: &str,
    method: Method,
    path: &str,
    query: &[(&str, &str)],
) -> Result<Value> {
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
    match answer.status {
        status if status.is_success() => Ok(answer.json()),
        StatusCode::NOT_IMPLEMENTED => bail!("the Docker front is older than 0.5"),
        status => bail!("{}", answer.json()["message"].as_str().unwrap_or(status.as_str())),
    }
}

/// Warns if a task's image has the name of one that the user has built. Only one agent may have that, so tasks do not
/// get it.
pub(crate) async fn warn_of_own_image(operator: &Operator, image: &str) {
    let is_own = async {
        let path = docker_front_api::cluster::OWN_IMAGE_PATH;
        let query = [("name", image)];
        for front in fronts(operator).await {
            if ask(operator, &front, Method::GET, path, &query).await.is_ok_and(|is_own| is_own == true) {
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
