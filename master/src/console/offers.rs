//! The list of outstanding offers.

use super::{context::PageContext, frameworks::TABS};
use axum::response::Response;
use master_core::effect::AgentView;
use proto_types::Offer;
use web_console::{Area, Cell, Filter, List, Page, Section};

pub(super) async fn list_page(context: PageContext) -> Response {
    let offers = context
        .snapshot
        .offers
        .values()
        .map(AsRef::as_ref)
        .filter(|offer: &&Offer| context.visibility.role(offer.role.as_str()));
    let matches_filter = |filter: &Filter, offer: &&Offer| {
        let framework = context.framework_name(&offer.framework);
        filter.admits(&[offer.id.as_str(), framework, offer.role.as_str(), &offer.agent_info.hostname])
    };
    let row = |offer: &Offer| {
        vec![
            Cell::code(offer.id.as_str()),
            context.framework_link(&offer.framework),
            context.role_link(&offer.role),
            context.agent_link(&offer.agent, &offer.agent_info.hostname),
            Cell::code(offer.resources.to_string()),
        ]
    };
    let none = "No offer is outstanding. Schedulers usually answer offers at once.";
    let list = List::new(&context.request, &["Offer", "Framework", "Role", "Agent", "Resources"], none).of(
        offers,
        matches_filter,
        row,
    );
    context.render(&Page::new("Offers").tabs(&TABS, "Offers").section(Section::new("", list)), Area::Frameworks)
}

/// Whether an agent's free resources are on offer, in a few words.
pub(super) fn of_agent(agent: &AgentView) -> &'static str {
    if agent.offered.is_empty() { "no offer is outstanding" } else { "an offer is outstanding" }
}
