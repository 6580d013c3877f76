//! Lists in pages of 100 rows, all with the same filter.

use super::{body::Shape, text::Text, timeline};
use crate::{Body, Cell, PageRequest, Places};
use proffer_proto::v1;
use serde::Serialize;

/// The rows of one page.
const ROWS_MAX: usize = 100;

/// The words of a filter that count.
const WORDS_MAX: usize = 16;

/// Words that a row must contain, in any letter case. A word after a minus sign must not occur.
#[derive(Debug, Clone, Default)]
pub struct Filter {
    /// Each word in lower case, and whether it must occur.
    words: Vec<(String, bool)>,
}

/// A list with the common filter. A page has at most one.
#[derive(Debug, Clone, Copy)]
pub struct List<'a> {
    request: &'a PageRequest,
    columns: &'a [&'a str],
    none: &'a str,
}

#[derive(Debug, Clone, Serialize)]
pub(crate) struct Table {
    /// Each heading, and whether its column holds numbers.
    columns: Vec<(Text, bool)>,
    rows: Vec<Vec<Cell>>,
    none: Text,
    paging: Option<Paging>,
}

/// The filter above a list, and the links below it.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Paging {
    words: Text,
    /// Other parameters of the address, which the filter keeps.
    kept: Vec<(String, String)>,
    count: String,
    links: Vec<Cell>,
}

impl Filter {
    #[must_use]
    pub fn new(text: &str) -> Self {
        let word = |word: &str| match word.strip_prefix('-').filter(|rest| !rest.is_empty()) {
            Some(rest) => (rest.to_lowercase(), false),
            None => (word.to_lowercase(), true),
        };
        Self { words: text.split_whitespace().take(WORDS_MAX).map(word).collect() }
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.words.is_empty()
    }

    #[must_use]
    pub fn admits(&self, texts: &[&str]) -> bool {
        self.words.iter().all(|(word, is_wanted)| texts.iter().any(|text| contains(text, word)) == *is_wanted)
    }
}

/// Whether a text contains a word that is in lower case. Long lists are searched without allocating.
fn contains(text: &str, word: &str) -> bool {
    match word.is_ascii() {
        true => text.as_bytes().windows(word.len()).any(|part| part.eq_ignore_ascii_case(word.as_bytes())),
        false => text.to_lowercase().contains(word),
    }
}

impl<'a> List<'a> {
    /// A list with these headings. `none` is shown if there are no items at all, such as "No agent has joined."
    #[must_use]
    pub fn new(request: &'a PageRequest, columns: &'a [&'a str], none: &'a str) -> Self {
        Self { request, columns, none }
    }

    /// The visited page of the items that pass the filter, in the given order. `passes` gives an item's texts to
    /// [`Filter::admits`]. `row` is only called for the items that are shown.
    pub fn of<T>(
        self,
        items: impl IntoIterator<Item = T>,
        passes: impl Fn(&Filter, &T) -> bool,
        row: impl FnMut(T) -> Vec<Cell>,
    ) -> Body {
        let filter = self.request.filter();
        let mut total = 0_usize;
        let items = items.into_iter().inspect(|_| total += 1);
        let found: Vec<T> = items.filter(|item| filter.is_empty() || passes(&filter, item)).collect();
        let count = found.len();
        let pages = found.len().div_ceil(ROWS_MAX).max(1);
        let page = self.request.query.get("page").and_then(|page| page.parse().ok()).unwrap_or(1).clamp(1, pages);
        let first = (page - 1) * ROWS_MAX;
        let rows: Vec<_> = found.into_iter().skip(first).take(ROWS_MAX).map(row).collect();
        let mut paging = Paging::new(self.request);
        paging.count = match (pages > 1, count < total) {
            (true, _) => format!("{} to {} of {count}", first + 1, first + rows.len()),
            (false, true) => format!("{count} of {total}"),
            (false, false) => format!("{count} in all"),
        };
        let neighbours = [("Previous", page - 1), ("Next", page + 1)].into_iter();
        let link = |(label, page): (_, usize)| Cell::link(label, self.request.with("page", &page.to_string()));
        paging.links = neighbours.filter(|(_, page)| (1..=pages).contains(page)).map(link).collect();
        let none = if total == 0 { self.none } else { "Nothing matches the filter." };
        // The field must stay while somebody empties it.
        let paging = (total > 0 || self.request.query.get("q").is_some()).then_some(paging);
        Body(Shape::Table(Table::new(self.columns, rows, none, paging)))
    }
}

impl Body {
    /// A page of the history with the common filter. The caller has searched for [`PageRequest::words`], and for the page
    /// whose token is in the parameter `page`.
    pub fn history(request: &PageRequest, page: &v1::ListEventsResponse, places: &Places) -> Self {
        let mut paging = Paging::new(request);
        if request.query.get("page").is_some_and(|token| !token.is_empty()) {
            paging.links.push(Cell::link("Newest", request.with("page", "")));
        }
        if !page.next_page_token.is_empty() {
            paging.links.push(Cell::link("Older", request.with("page", &page.next_page_token)));
        }
        Self(Shape::Timeline { events: timeline::event_views(&page.events, places), paging: Some(paging) })
    }
}

impl Paging {
    fn new(request: &PageRequest) -> Self {
        let kept = request.query.all().filter(|(name, _)| !["q", "page"].contains(&name.as_str())).cloned().collect();
        Self { words: Text::name(request.words()), kept, count: String::new(), links: Vec::new() }
    }
}

impl Table {
    pub(crate) fn new(columns: &[&str], rows: Vec<Vec<Cell>>, none: &str, paging: Option<Paging>) -> Self {
        let has_numbers = |column| rows.iter().any(|row| row.get(column).is_some_and(|cell: &Cell| cell.is_number));
        let columns = columns.iter().enumerate().map(|(at, name)| (Text::name(name), has_numbers(at))).collect();
        Self { columns, rows, none: Text::sentence(none), paging }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listed(address: &str, items: usize) -> (usize, String, Vec<Cell>) {
        let request = PageRequest::at(address);
        let names = (0..items).map(|number| format!("Task-{number}"));
        let body = List::new(&request, &["Name"], "").of(
            names,
            |filter, name| filter.admits(&[name]),
            |name| vec![Cell::text(name)],
        );
        let Shape::Table(Table { rows, paging: Some(paging), .. }) = body.0 else { panic!("a list has a filter") };
        (rows.len(), paging.count, paging.links)
    }

    #[test]
    fn every_word_must_occur_in_some_text() {
        let admits = |words| Filter::new(words).admits(&["/Shop/web", "RUNNING", "Köln"]);
        assert_eq!(["", " shop  Run ", "KÖLN", "web -failed"].map(admits), [true; 4]);
        assert_eq!(["shop failed", "-running", "webrun", "-"].map(admits), [false; 4]);
    }

    #[test]
    fn pages_keep_the_filter_and_end_at_the_last_one() {
        let link = |label, page| Cell::link(label, format!("/l?q=task&page={page}"));
        let middle = (100, "101 to 200 of 250".to_owned(), vec![link("Previous", 1), link("Next", 3)]);
        assert_eq!(listed("/l?page=2&q=task", 250), middle);
        assert_eq!(listed("/l?page=99", 250).1, "201 to 250 of 250");
        assert_eq!(listed("/l?q=task-24&page=x", 250), (11, "11 of 250".to_owned(), vec![]));
        assert_eq!(listed("/l?q=", 0).1, "0 in all");
    }
}
