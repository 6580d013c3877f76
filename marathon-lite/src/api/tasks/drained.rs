//! `/v2/tasks/ID/drained`: a load balancer reports that it no longer uses an instance.

use super::kill::task_id;
use crate::api::{
    Term,
    request::{
        call::{Answered, Call},
        errors::Failure,
    },
    unexpected,
};
use axum::{http::StatusCode, response::IntoResponse};
use marathon_lite_core::scheduler::{Answer, Command};

/// How many load balancers may have to speak. Their names are kept until they all have.
const BALANCERS_MAX: u32 = 100;

/// The longest name of a load balancer, in bytes.
const NAME_MAX: usize = 255;

/// `POST /v2/tasks/{task}/drained`: nobody uses a task any more that is being killed, so it may be ended at once. Where
/// there are several load balancers each gives its name (`balancer`) and says how many there are (`balancers`), and the
/// last one counts.
pub(crate) async fn answer(term: &Term, call: &Call, task: &str) -> Answered {
    let balancer = call.query.first("balancer").unwrap_or_default().to_owned();
    let balancers = match call.query.first("balancers").map(|text| (text, text.parse::<u32>())) {
        None => 1,
        Some((_, Ok(count @ 1..=BALANCERS_MAX))) => count,
        Some((text, _)) => {
            let message = format!("balancers: must be a number from 1 to {BALANCERS_MAX}, but is '{text}'");
            return Err(Failure::argument(message));
        }
    };
    if balancers > 1 && balancer.is_empty() || balancer.len() > NAME_MAX {
        let message = format!("balancer: must be the load balancer's name, 1 to {NAME_MAX} bytes long");
        return Err(Failure::argument(message));
    }
    match call.ask(term, Command::TakenOut { task: task_id(task)?, balancer, balancers }, None).await? {
        Answer::Done => Ok(StatusCode::NO_CONTENT.into_response()),
        Answer::Deployed { .. } | Answer::Planned(_) | Answer::Killed(_) | Answer::Volumes(_) => Err(unexpected()),
    }
}
