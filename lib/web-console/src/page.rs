//! A page: what it is about and its state at the top, then sections.

use crate::{
    Action, Area, Body, Cell, Frame, PageRequest, Tone,
    components::{body::Shape, text::Text},
    render::{self, Refresh},
};
use access::Kind;
use axum::response::Response;
use serde::Serialize;

#[derive(Debug, Clone, Default, Serialize)]
#[must_use]
pub struct Page {
    title: Text,
    crumbs: Vec<Cell>,
    state: Option<(Tone, Text)>,
    summary: Text,
    actions: Vec<Action>,
    /// Each with whether it is the current one.
    tabs: Vec<(Text, String, bool)>,
    /// One section, or two side by side.
    rows: Vec<Vec<Section>>,
    is_still: bool,
    has_terminal: bool,
}

#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct Section {
    heading: Text,
    note: Text,
    more: Option<Cell>,
    body: Body,
}

impl Section {
    /// A section. Its heading may be empty.
    pub fn new(heading: impl AsRef<str>, body: Body) -> Self {
        Self { heading: Text::name(heading), note: Text::default(), more: None, body }
    }

    pub fn note(self, note: impl AsRef<str>) -> Self {
        Self { note: Text::name(note), ..self }
    }

    /// The same with a link at the end of the heading's line, if there is an address.
    pub fn more(self, label: &str, href: Option<String>) -> Self {
        Self { more: href.map(|href| Cell::link(label, href)), ..self }
    }
}

impl Page {
    pub fn new(title: impl AsRef<str>) -> Self {
        Self { title: Text::name(title), ..Self::default() }
    }

    /// Adds a link above the heading, to a page that contains this one.
    pub fn crumb(mut self, link: Cell) -> Self {
        self.crumbs.push(link);
        self
    }

    /// Shows the object's current state behind the heading, in a word or two.
    pub fn state(self, tone: Tone, state: impl AsRef<str>) -> Self {
        Self { state: Some((tone, Text::name(state))), ..self }
    }

    /// Shows a few words behind the state, such as `2 of 4 run, 0 healthy`.
    pub fn summary(self, summary: impl AsRef<str>) -> Self {
        Self { summary: Text::name(summary), ..self }
    }

    /// The page does not update itself. For editors, and for answers to posted forms.
    pub fn still(self) -> Self {
        Self { is_still: true, ..self }
    }

    /// Adds a terminal in a task. Its script posts to `/ui/actions/terminal` and `/ui/actions/terminal-input`.
    pub fn terminal(self, framework: &str, task: &str) -> Self {
        let body = Body(Shape::Terminal { framework: framework.to_owned(), task: task.to_owned() });
        Self { has_terminal: true, ..self }.still().section(Section::new("", body))
    }

    pub fn action(self, action: Action) -> Self {
        self.actions([action])
    }

    /// Adds buttons. An `Option` will do.
    pub fn actions(mut self, actions: impl IntoIterator<Item = Action>) -> Self {
        self.actions.extend(actions);
        self
    }

    /// Shows links to neighbouring pages of this server: their labels and paths, and the label of this page.
    pub fn tabs(self, tabs: &[(&str, &str)], current: &str) -> Self {
        let tabs = tabs.iter().map(|(label, path)| (Text::name(label), (*path).to_owned(), *label == current));
        Self { tabs: tabs.collect(), ..self }
    }

    /// Adds a section of the full width.
    pub fn section(self, section: Section) -> Self {
        self.row([section])
    }

    /// Adds a wide and a narrow section side by side. On a phone, the second comes below the first.
    pub fn pair(self, wide: Section, narrow: Section) -> Self {
        self.row([wide, narrow])
    }

    fn row(mut self, sections: impl IntoIterator<Item = Section>) -> Self {
        let row: Vec<Section> = sections.into_iter().filter(|section| !section.body.is_left_out()).collect();
        if !row.is_empty() {
            self.rows.push(row);
        }
        self
    }

    /// The answer to a request. `area` is highlighted in the navigation.
    #[must_use]
    pub fn render(&self, frame: &Frame, area: Area, request: &PageRequest) -> Response {
        // The master asks some servers in its own name.
        let is_unknown = request.caller.is_unchecked() || request.is_relayed && request.caller.kind == Kind::Master;
        let viewer = Text::name(if is_unknown { "" } else { request.caller.principal.as_str() });
        let refresh = if self.is_still { Refresh::Still } else { Refresh::Live };
        render::answer(self, frame.navigation(area), refresh, viewer, &request.root)
    }
}
