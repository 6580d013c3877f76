//! The task that holds room for a build. It also keeps builds from agents that offer nothing, such as drained ones.

use crate::{
    api::{Call, Failure, networks},
    term::Term,
};
use axum::{body::Body, response::Response};
use docker_front_core::{Amounts, Answer, Command, Conditions, Placed, Placement};
use futures::StreamExt;
use proto_types::AgentId;
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError, Weak},
};

/// The claim ends when this is dropped.
pub(super) struct BuildClaim {
    term: Arc<Term>,
    placed: Placed,
}

/// The claims for BuildKit, by owner. The connections of one build must reach the same engine, and do not name their build.
#[derive(Default)]
pub(crate) struct BuildKitClaims(Mutex<BTreeMap<String, Arc<tokio::sync::Mutex<Weak<BuildClaim>>>>>);

impl BuildClaim {
    /// Also makes the network in the parameter `networkmode` usable, and puts its name there.
    pub(super) async fn place(call: &mut Call, conditions: Conditions) -> Result<Arc<Self>, Failure> {
        let number = |name| call.param(name).and_then(|text| text.parse::<u64>().ok()).map_or(Value::Null, Value::from);
        let limits = json!({
            "Memory": number("memory"), "CpuShares": number("cpushares"),
            "CpuQuota": number("cpuquota"), "CpuPeriod": number("cpuperiod"),
        });
        let mode = call.param("networkmode").unwrap_or_default();
        // With `privileged`, it may also be a network that only the engine knows.
        let is_of_pool = !call.is_privileged() || call.term.view().network(call.owner().as_str(), mode).is_ok();
        let placement = Placement {
            owner: call.owner().to_string(),
            name: Some(format!("build-{}", hex::encode(proffer_client::secrets::random::<6>()))),
            amounts: Amounts::of(&limits, call.term.defaults)?,
            near: Some(call.term.view().build_agent(&conditions)?.id.clone()),
            conditions,
            networks: is_of_pool.then(|| mode.to_owned()).into_iter().collect(),
            is_build: true,
            ..Placement::default()
        };
        let Answer::Placed(placed) = call.term.ask(Command::Place(Box::new(placement))).await? else {
            return Err(Failure::internal("the build was not placed"));
        };
        let claim = Self { term: Arc::clone(&call.term), placed: *placed };
        // The master rejects a claim beyond its owner's budget.
        call.term.ask(Command::Start(claim.placed.container.key.clone())).await?;
        if let Some((_, network)) = claim.placed.networks.first() {
            networks::ensure(call, network, claim.agent()).await?;
            call.set_param("networkmode", Some(network.name.clone()));
        }
        Ok(Arc::new(claim))
    }

    pub(super) async fn for_buildkit(call: &mut Call) -> Result<Arc<Self>, Failure> {
        let all = &call.term.buildkit_claims.0;
        let own =
            Arc::clone(all.lock().unwrap_or_else(PoisonError::into_inner).entry(call.owner().to_string()).or_default());
        let mut own = own.lock().await;
        if let Some(claim) = own.upgrade() {
            return Ok(claim);
        }
        let claim = Self::place(call, Conditions::default()).await?;
        *own = Arc::downgrade(&claim);
        Ok(claim)
    }

    pub(super) fn agent(&self) -> &AgentId {
        &self.placed.container.agent
    }

    /// Keeps the claim until the answer has ended.
    pub(super) fn until_end_of(self: Arc<Self>, response: Response) -> Response {
        response.map(|body| Body::from_stream(body.into_data_stream().inspect(move |_| _ = Arc::strong_count(&self))))
    }
}

impl Drop for BuildClaim {
    fn drop(&mut self) {
        let term = Arc::clone(&self.term);
        let key = self.placed.container.key.clone();
        tokio::spawn(async move { term.ask(Command::Abandon(key)).await.map(drop) });
    }
}
