//! The contents of a section.

use super::{
    chart::{self, Chart, SharePoint, TimeSeries},
    table::{Paging, Table},
    text::{Text, as_sentence},
    timeline::{self, EventView, ProblemView},
};
use crate::{Action, Cell, Figure, Places, output::Output};
use proffer_proto::v1;
use serde::Serialize;

/// The most problems on one page.
const PROBLEMS_MAX: usize = 50;

/// The contents of a section. [`crate::List`] and [`crate::output`] make further ones.
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct Body(pub(crate) Shape);

#[derive(Debug, Clone, Serialize)]
#[serde(tag = "shape", rename_all = "lowercase")]
pub(crate) enum Shape {
    Nothing { text: Text },
    Down { text: Text },
    Sentences { sentences: Vec<Text> },
    Facts { facts: Vec<(Text, Vec<Cell>)> },
    Figures { figures: Vec<Figure> },
    Problems { problems: Vec<ProblemView>, more: usize },
    Timeline { events: Vec<EventView>, paging: Option<Paging> },
    Charts { charts: Vec<Chart> },
    Table(Table),
    Output(Output),
    Form { action: Action },
    Code { text: String },
    Terminal { framework: String, task: String },
}

impl Body {
    pub fn nothing(sentence: impl AsRef<str>) -> Self {
        Self(Shape::Nothing { text: Text::sentence(sentence) })
    }

    /// A greyed-out part that says why it cannot be shown.
    pub fn down(why: impl ToString) -> Self {
        Self(Shape::Down { text: Text::sentence(as_sentence(&why.to_string())) })
    }

    /// An explanation. The first sentence is its gist.
    pub fn sentences(sentences: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let sentences = sentences.into_iter().map(|one| Text::sentence(as_sentence(one.as_ref())));
        Self(Shape::Sentences { sentences: sentences.collect() })
    }

    pub fn facts(facts: impl IntoIterator<Item = (impl AsRef<str>, Cell)>) -> Self {
        Self::listed_facts(facts.into_iter().map(|(label, cell)| (label, vec![cell])))
    }

    /// Labels with any number of values each. Labels without a value are left out.
    pub fn listed_facts(facts: impl IntoIterator<Item = (impl AsRef<str>, Vec<Cell>)>) -> Self {
        let facts = facts.into_iter().filter(|(_, cells)| !cells.is_empty());
        Self(Shape::Facts { facts: facts.map(|(label, cells)| (Text::name(label), cells)).collect() })
    }

    pub fn figures(figures: impl IntoIterator<Item = Figure>) -> Self {
        Self(Shape::Figures { figures: figures.into_iter().collect() })
    }

    /// Problems with links to their objects. Without problems, its section is left out.
    pub fn problems<'a>(problems: impl IntoIterator<Item = &'a v1::Problem>, places: &Places) -> Self {
        let mut problems = timeline::merged(problems).into_iter();
        let shown =
            problems.by_ref().take(PROBLEMS_MAX).map(|problem| timeline::problem_view(&problem, places)).collect();
        Self(Shape::Problems { problems: shown, more: problems.count() })
    }

    /// Events of the history, in the given order. Their output is not shown.
    pub fn timeline(events: &[v1::HistoryEvent], places: &Places) -> Self {
        match events {
            [] => Self::nothing("The history has no matching events."),
            _ => Self(Shape::Timeline { events: timeline::event_views(events, places), paging: None }),
        }
    }

    /// One chart per measured resource, over the last hour.
    pub fn charts(series: &v1::UsageSeries) -> Self {
        Self::of_charts(chart::all(series, proffer_client::datetime::now()))
    }

    /// One chart per role, with its share against its fair share and its guarantee.
    pub fn share_charts<'a>(roles: impl IntoIterator<Item = (&'a str, Vec<SharePoint>)>) -> Self {
        let now_ms = proffer_client::datetime::now();
        Self::of_charts(roles.into_iter().filter_map(|(role, points)| chart::of_role(role, &points, now_ms)).collect())
    }

    /// One chart per series that has points. All cover the same time.
    pub fn series_charts(all: &[TimeSeries]) -> Self {
        Self::of_charts(chart::of_series(all, proffer_client::datetime::now()))
    }

    fn of_charts(charts: Vec<Chart>) -> Self {
        match charts.is_empty() {
            true => Self::nothing("Nothing was measured in the last hour."),
            false => Self(Shape::Charts { charts }),
        }
    }

    /// A short table without a filter. `none` is shown if it has no rows.
    pub fn table(columns: &[&str], rows: impl IntoIterator<Item = Vec<Cell>>, none: &str) -> Self {
        Self(Shape::Table(Table::new(columns, rows.into_iter().collect(), none, None)))
    }

    pub fn form(action: Action) -> Self {
        Self(Shape::Form { action })
    }

    /// Text that keeps its lines and spaces, such as a file. It is not shortened, so the caller limits it.
    pub fn code(text: impl AsRef<str>) -> Self {
        Self(Shape::Code { text: proffer_client::printable::lines(&text.as_ref().replace("\r\n", "\n")).into_owned() })
    }

    pub(crate) fn is_left_out(&self) -> bool {
        matches!(&self.0, Shape::Problems { problems, .. } if problems.is_empty())
    }
}
