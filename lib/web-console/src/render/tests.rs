use crate::{Action, Area, Body, Cell, Figure, Frame, List, Page, PageRequest, Places, Section, Tone, output, places};
use proffer_proto::v1;

/// A page with every kind of part, and this text wherever a user's text can stand.
fn page_of(text: &str, request: &PageRequest) -> Page {
    let owned = || text.to_owned();
    let places = Places::at_master("");
    let subjects = vec![v1::Subject { kind: "agent".into(), id: owned(), ..v1::Subject::default() }];
    let problem = v1::Problem {
        title: owned(),
        reason: owned(),
        remedy: owned(),
        subjects: subjects.clone(),
        ..Default::default()
    };
    let problem =
        v1::Problem { consequences: vec![v1::Problem { title: format!("{text}."), ..problem.clone() }], ..problem };
    let event = v1::HistoryEvent { summary: owned(), principal: owned(), subjects, ..Default::default() };
    let events = v1::ListEventsResponse { events: vec![event], next_page_token: owned() };
    let used = Some(v1::Usage { cpus_milli: Some(5), ..v1::Usage::default() });
    let points = vec![v1::UsagePoint { time_ms: proffer_client::datetime::now(), requested: used, used }];
    let cells = || vec![Cell::link(text, "/").note(text).bar(1, 1, 2), Cell::code(text), Cell::state(Tone::Bad, text)];
    let action = Action::post(text, "/", text).confirm(text).command(text).text("a", text, text).number("n", text, 1);
    let bodies = [
        Body::nothing(text),
        Body::down(text),
        Body::sentences([text, text]),
        Body::listed_facts([(text, cells())]),
        Body::figures([Figure::new(text, text).of(text).note(text), Figure::shares(text, 1, None, 2, |_| "1".into())]),
        Body::problems([&problem], &places),
        Body::history(request, &events, &places),
        Body::charts(&v1::UsageSeries { points }),
        Body::share_charts([(text, vec![crate::SharePoint { time_ms: 0, held: 1, fair: 2, guaranteed: 3 }])]),
        List::new(request, &[text; 3], text).of([()], |_, ()| true, |()| cells()),
        Body::table(&[text], [], text),
        Body::form(action.clone().button(text, "b", "yes")),
        Body::code(text),
        output::stored(text, text),
    ];
    let page = Page::new(text).crumb(Cell::text(text)).state(Tone::Warn, text).summary(text).tabs(&[(text, "/")], text);
    let page = page.action(action).action(Action::link(text, "/"));
    bodies
        .into_iter()
        .fold(page, |page, body| page.section(Section::new(text, body).note(text).more(text, Some("/".into()))))
}

async fn html(text: &str, request: &PageRequest) -> String {
    let frame = Frame { master_down: Some(text.to_owned()), ..Frame::new(text, Places::at_master("")) };
    let response = page_of(text, request).render(&frame, Area::Overview, request);
    let status = response.status();
    let body = axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap();
    let html = String::from_utf8(body.to_vec()).unwrap();
    assert!(status.is_success(), "{html}");
    html
}

#[tokio::test]
async fn users_text_stays_text() {
    let text = "\"'><blink>\x1b\u{202e}";
    let html = html(text, &PageRequest::at(&format!("/?q={0}&{0}={0}", places::encode(text)))).await;
    assert!(html.matches("&lt;blink&gt;").count() > 40, "{html}");
    assert!(!html.contains("<blink") && !html.contains("\"'"), "{html}");
    // Only the filter's hidden fields keep a parameter exactly.
    let visible: String = html.lines().filter(|line| !line.contains("type=\"hidden\"")).collect();
    assert!(!visible.contains(['\x1b', '\u{202e}']), "{html}");
}

#[tokio::test]
async fn an_editor_keeps_its_whole_text_and_does_not_update_itself() {
    let text = format!("\n</textarea>{}", "x".repeat(100_000));
    let form = Body::form(Action::post("Apply", "/", "").lines("app", "App", &text));
    let page = Page::new("").section(Section::new("", form)).terminal("F", "\"><b>");
    let body = page.render(&Frame::default(), Area::Other, &PageRequest::at("/")).into_body();
    let html = String::from_utf8(axum::body::to_bytes(body, usize::MAX).await.unwrap().to_vec()).unwrap();
    assert!(html.contains(&format!(">\n\n&lt;&#x2f;textarea&gt;{}</textarea>", "x".repeat(100_000))), "{html:.3000}");
    assert!(html.contains("terminal.js") && !html.contains("live.js") && !html.contains("<b>"));
}

#[tokio::test]
async fn long_text_is_cut() {
    let line = "x".repeat(10 << 20);
    let problem = v1::Problem { reason: line.clone(), ..Default::default() };
    let request = PageRequest::at("/");
    let page = Page::new(&line)
        .section(Section::new("", Body::problems([&problem], &Places::default())))
        .pair(Section::new("", Body::facts([(&line, Cell::code(&line))])), Section::new("", output::stored(&line, "")));
    let body = page.render(&Frame::default(), Area::Other, &request).into_body();
    let size = axum::body::to_bytes(body, usize::MAX).await.unwrap().len();
    assert!((20_000..40_000).contains(&size), "{size}");
}

#[test]
fn only_web_addresses_become_links() {
    for href in ["javascript:alert(1)", " javascript:x", "data:text/html,x", ""] {
        assert_eq!(Cell::link("a", href), Cell::text("a"));
    }
}
