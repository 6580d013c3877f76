//! The list of certificates by ACME.

use super::{PageContext, TABS, app_link};
use crate::{
    api::{Call, visible_certificates},
    leader::term::Term,
};
use axum::response::Response;
use marathon_lite_core::acme::{CertificateState, ListedCertificate};
use web_console::{Cell, Filter, List, Page, Section, Tone};

const COLUMNS: [&str; 6] = ["Host", "State", "App", "Expires", "Next order", "Last error"];

pub(super) fn page(context: &PageContext<'_>, term: &Term, call: &Call) -> Response {
    let passes =
        |filter: &Filter, one: &ListedCertificate| filter.admits(&[&one.host, one.state.name(), one.app.as_str()]);
    let none = "No app asks for a certificate. The label HAPROXY_0_ACME=true does that.";
    let list =
        List::new(context.page_request, &COLUMNS, none).of(visible_certificates(term, call), passes, |one| row(&one));
    let page = Page::new("Certificates").summary("by ACME").tabs(&TABS, TABS[3].0);
    context.render(&page.section(Section::new("", list)))
}

fn row(certificate: &ListedCertificate) -> Vec<Cell> {
    let tone = match certificate.state {
        CertificateState::Valid => Tone::Good,
        CertificateState::Ordering => Tone::Busy,
        CertificateState::Failing => Tone::Warn,
    };
    vec![
        Cell::code(&certificate.host),
        Cell::state(tone, certificate.state.name()),
        app_link(&certificate.app),
        certificate.expires.map_or_else(Cell::none, |time| Cell::time(time.millis())),
        Cell::time(certificate.next_order.millis()),
        certificate.error.as_ref().map_or_else(Cell::none, Cell::sentence),
    ]
}
