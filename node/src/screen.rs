//! Text for people: tables, facts and paragraphs, laid out for the terminal that they are read on.
//!
//! Every table keeps one rule. Identifiers, numbers, addresses, moments and digests are never cut; where not all columns
//! fit, the least important ones give way, and a line below the table names them.

use std::cmp::Reverse;

use unicode_width::{UnicodeWidthChar as _, UnicodeWidthStr as _};

use crate::failure::plain;
use crate::time;

/// Between two columns.
const GAP: &str = "  ";
/// How far the parts of a longer text are indented.
const INDENT: usize = 2;
/// The narrowest column of prose that is still pleasant to read.
const PROSE_MIN: usize = 20;
/// The longest word that is never broken: a SHA-256 in hex.
const WORD_MAX: usize = 64;

/// What text is laid out for.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Screen {
    /// How many characters a line has. None for a file or a pipe: nothing gives way there and no line is broken.
    width: Option<usize>,
    /// The day that goes without saying, in days since 1970.
    today: Option<u64>,
}

/// How much a column matters where not all of them fit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Importance {
    /// Gives way first.
    Extra,
    /// Gives way when no extra column is left.
    Main,
    /// Says what the row is about, and always stays.
    Key,
}

/// What stands in a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Content {
    /// Something short that stays on one line.
    Value,
    /// The same, aligned to the right.
    Number,
    /// Words that may go on in the next line.
    Prose,
}

/// A column of a table.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Column<'a> {
    title: &'a str,
    importance: Importance,
    content: Content,
}

impl<'a> Column<'a> {
    /// Says what a row is about; is always there.
    pub(crate) const fn key(title: &'a str) -> Self {
        Self::new(title, Importance::Key)
    }

    /// What most readers look for.
    pub(crate) const fn main(title: &'a str) -> Self {
        Self::new(title, Importance::Main)
    }

    /// Good to know where there is room.
    pub(crate) const fn extra(title: &'a str) -> Self {
        Self::new(title, Importance::Extra)
    }

    const fn new(title: &'a str, importance: Importance) -> Self {
        Self {
            title,
            importance,
            content: Content::Value,
        }
    }

    /// Holds numbers.
    pub(crate) const fn number(mut self) -> Self {
        self.content = Content::Number;
        self
    }

    /// Holds text that may be broken between words.
    pub(crate) const fn prose(mut self) -> Self {
        self.content = Content::Prose;
        self
    }
}

/// What a column needs.
#[derive(Debug, Clone, Copy)]
struct Needs {
    /// Without breaking any line.
    most: usize,
    /// With every line broken that may be.
    least: usize,
    /// Whether any row says something in it.
    says: bool,
}

impl Screen {
    /// A terminal of so many columns, today.
    pub(crate) fn terminal(width: u16) -> Self {
        Self {
            width: Some(usize::from(width)),
            today: Some(time::now() / time::DAY_MS),
        }
    }

    /// A file or a pipe: lines as long as they are, moments with their day.
    pub(crate) const fn endless() -> Self {
        Self {
            width: None,
            today: None,
        }
    }

    /// For text below a moment that was shown with its day: others of that day need not repeat it.
    pub(crate) fn on_day_of(self, ms: u64) -> Self {
        Self {
            today: Some(ms / time::DAY_MS),
            ..self
        }
    }

    /// A moment, given in milliseconds since 1970: without its day if that goes without saying.
    pub(crate) fn time(self, ms: u64) -> String {
        match self.today {
            Some(today) if today == ms / time::DAY_MS => time::of_day(ms),
            _ => time::with_day(ms),
        }
    }

    /// A table without lines. It has a row for each of `rows`, which have a cell for each column.
    pub(crate) fn table(self, columns: &[Column<'_>], rows: Vec<Vec<String>>) -> String {
        let rows: Vec<Vec<String>> = rows
            .into_iter()
            .map(|row| row.iter().map(|cell| plain(cell)).collect())
            .collect();
        let needs: Vec<Needs> = columns
            .iter()
            .enumerate()
            .map(|(at, column)| needs(column, at, &rows))
            .collect();
        let shown = self.shown(columns, &needs);
        let widths = self.widths(&shown, &needs);
        let titles = columns.iter().map(|column| column.title.to_owned()).collect();
        let mut lines: Vec<String> = Vec::new();
        for row in std::iter::once(&titles).chain(&rows) {
            let cells: Vec<Vec<String>> = shown
                .iter()
                .zip(&widths)
                .map(|(at, width)| wrapped(row.get(*at).map_or("", String::as_str), *width))
                .collect();
            for line in 0..cells.iter().map(Vec::len).max().unwrap_or(0) {
                let mut text = String::new();
                for ((at, width), cell) in shown.iter().zip(&widths).zip(&cells) {
                    let part = cell.get(line).map_or("", String::as_str);
                    let space = " ".repeat(width.saturating_sub(part.width()));
                    match columns[*at].content {
                        Content::Number => text.extend([&space, part, GAP]),
                        Content::Value | Content::Prose => text.extend([part, &space, GAP]),
                    }
                }
                lines.push(text.trim_end().to_owned());
            }
        }
        let gave_way: Vec<&str> = (0..columns.len())
            .filter(|at| !shown.contains(at) && needs[*at].says)
            .map(|at| columns[at].title)
            .collect();
        if !gave_way.is_empty() {
            let line = format!("(no room for {}; -o json has everything)", gave_way.join(", "));
            lines.push(self.paragraph(&line));
        }
        lines.join("\n")
    }

    /// The columns that fit: first go those that say nothing, then by importance, the rightmost first.
    fn shown(self, columns: &[Column<'_>], needs: &[Needs]) -> Vec<usize> {
        let mut shown: Vec<usize> = (0..columns.len()).collect();
        let Some(room) = self.width else { return shown };
        let may_go = |at: &usize| columns[*at].importance != Importance::Key;
        if taken(needs.iter().map(|needs| needs.most)) > room {
            shown.retain(|at| needs[*at].says || !may_go(at));
        }
        while taken(shown.iter().map(|at| needs[*at].least)) > room {
            let goes = shown.iter().copied().filter(may_go);
            let Some(goes) = goes.min_by_key(|at| (columns[*at].importance, Reverse(*at))) else {
                break;
            };
            shown.retain(|at| *at != goes);
        }
        shown
    }

    /// What each column that is shown gets: what it needs at least, and of the rest as much as it can use.
    fn widths(self, shown: &[usize], needs: &[Needs]) -> Vec<usize> {
        let mut widths: Vec<usize> = shown.iter().map(|at| needs[*at].least).collect();
        let mut rest = self
            .width
            .map(|room| room.saturating_sub(taken(widths.iter().copied())));
        let mut wanting: Vec<usize> = (0..shown.len()).collect();
        wanting.sort_by_key(|at| needs[shown[*at]].most - needs[shown[*at]].least);
        for (done, at) in wanting.iter().enumerate() {
            let wants = needs[shown[*at]].most - needs[shown[*at]].least;
            let gets = rest.map_or(wants, |rest| wants.min(rest / (wanting.len() - done)));
            widths[*at] += gets;
            rest = rest.map(|rest| rest - gets);
        }
        widths
    }

    /// Lines of names and values, the values under each other. What has no value is left out.
    pub(crate) fn facts(self, facts: &[(&str, String)]) -> String {
        let told = || facts.iter().filter(|(_, value)| !value.is_empty());
        let widest = told().map(|(name, _)| name.width()).max().unwrap_or(0);
        let room = self.less(widest + GAP.len());
        let mut lines = Vec::new();
        for (name, value) in told() {
            let mut name = *name;
            for part in room.lines(&plain(value)) {
                lines.push(format!("{name:widest$}{GAP}{part}"));
                name = "";
            }
        }
        lines.join("\n")
    }

    /// Text with its lines broken between words.
    pub(crate) fn paragraph(self, text: &str) -> String {
        self.lines(text).join("\n")
    }

    fn lines(self, text: &str) -> Vec<String> {
        wrapped(text, self.width.map_or(usize::MAX, |width| width.max(PROSE_MIN)))
    }

    /// Text in one line. What does not fit is left out from a word on.
    pub(crate) fn line(self, text: &str) -> String {
        const MORE: &str = " ...";
        let Some(width) = self.width.filter(|width| text.width() > *width) else {
            return text.to_owned();
        };
        let ends = text.match_indices(' ').map(|(at, _)| text[..at].trim_end());
        let fits = ends.take_while(|part| part.width() + MORE.len() <= width).last();
        fits.unwrap_or_default().to_owned() + MORE
    }

    /// Lines that begin with a dash.
    pub(crate) fn bullets(self, lines: &[String]) -> String {
        let inner = self.less(INDENT);
        let bullet = |line: &String| format!("- {}", inner.paragraph(&plain(line)).replace('\n', "\n  "));
        lines.iter().map(bullet).collect::<Vec<_>>().join("\n")
    }

    /// A part of a longer text, under its title; nothing if there is nothing in it.
    pub(crate) fn section(self, title: &str, body: impl FnOnce(Self) -> String) -> String {
        let body = body(self.less(INDENT));
        if body.trim().is_empty() {
            return String::new();
        }
        let indented: Vec<String> = body
            .lines()
            .map(|line| match line {
                "" => String::new(),
                line => format!("{:INDENT$}{line}", ""),
            })
            .collect();
        format!("\n{title}\n{}\n", indented.join("\n"))
    }

    fn less(self, columns: usize) -> Self {
        Self {
            width: self.width.map(|width| width.saturating_sub(columns)),
            ..self
        }
    }
}

fn needs(column: &Column<'_>, at: usize, rows: &[Vec<String>]) -> Needs {
    let cells = || rows.iter().filter_map(|row| row.get(at)).map(String::as_str);
    let texts = || cells().chain([column.title]);
    let most = texts().map(str::width).max().unwrap_or(0);
    let least = match column.content {
        Content::Value | Content::Number => most,
        Content::Prose => {
            let words = texts()
                .flat_map(|text| text.split(' '))
                .filter(|word| stays_whole(word));
            words.map(str::len).max().unwrap_or(0).max(PROSE_MIN).min(most)
        }
    };
    Needs {
        most,
        least,
        says: cells().any(|cell| !matches!(cell, "" | "-")),
    }
}

/// What columns take together.
fn taken(widths: impl ExactSizeIterator<Item = usize>) -> usize {
    let gaps = widths.len().saturating_sub(1) * GAP.len();
    gaps + widths.sum::<usize>()
}

/// A text as lines of at most so many columns, broken between words.
fn wrapped(text: &str, width: usize) -> Vec<String> {
    if text.width() <= width {
        return vec![text.to_owned()];
    }
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ').filter(|word| !word.is_empty()) {
        let mut parts = broken(word, width).into_iter();
        let first = parts.next().unwrap_or_default();
        match lines.last_mut() {
            Some(line) if line.width() + 1 + first.width() <= width => {
                line.push(' ');
                line.push_str(&first);
            }
            _ => lines.push(first),
        }
        lines.extend(parts);
    }
    lines
}

/// A word in parts that each fit into a line; one that must stay whole in one part, whether it fits or not.
fn broken(word: &str, width: usize) -> Vec<String> {
    if stays_whole(word) {
        return vec![word.to_owned()];
    }
    let mut parts = vec![String::new()];
    for character in word.chars() {
        match parts.last_mut() {
            Some(part) if part.is_empty() || part.width() + character.width().unwrap_or(0) <= width => {
                part.push(character);
            }
            _ => parts.push(character.to_string()),
        }
    }
    parts
}

/// Identifiers, addresses and digests are never cut. Writing without spaces, and endless words, go on in the next line.
fn stays_whole(word: &str) -> bool {
    word.is_ascii() && word.len() <= WORD_MAX
}

/// A value, or a dash where there is none.
pub(crate) fn or_dash<T: ToString>(value: Option<T>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// The beginning of a digest, enough to compare by eye.
pub(crate) fn short(digest: &[u8]) -> String {
    match digest {
        [] => "-".to_owned(),
        _ => hex::encode(digest.get(..6).unwrap_or(digest)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(width: usize) -> Screen {
        Screen {
            width: Some(width),
            today: None,
        }
    }

    fn row<const N: usize>(cells: [&str; N]) -> Vec<String> {
        cells.map(str::to_owned).to_vec()
    }

    const COLUMNS: [Column<'_>; 5] = [
        Column::key("CONTAINER"),
        Column::main("QUEUED").number(),
        Column::extra("ADDRESS"),
        Column::extra("NOTE"),
        Column::main("WHY").prose(),
    ];

    fn rows() -> Vec<Vec<String>> {
        vec![
            row([
                "MSKU1234565",
                "7",
                "127.0.0.1:7401",
                "-",
                "the seal differs from the declared one",
            ]),
            row(["DM1234", "1200", "127.0.0.1:7402", "", "none"]),
        ]
    }

    #[test]
    fn a_pipe_gets_every_column_and_a_line_for_each_row() {
        let expected = "\
CONTAINER    QUEUED  ADDRESS         NOTE  WHY
MSKU1234565       7  127.0.0.1:7401  -     the seal differs from the declared one
DM1234         1200  127.0.0.1:7402        none";
        assert_eq!(Screen::endless().table(&COLUMNS, rows()), expected);
    }

    #[test]
    fn where_there_is_little_room_less_important_columns_give_way_and_are_named() {
        let expected = "\
CONTAINER    QUEUED  WHY
MSKU1234565       7  the seal differs from the
                     declared one
DM1234         1200  none
(no room for ADDRESS; -o json has everything)";
        assert_eq!(of(48).table(&COLUMNS, rows()), expected);
    }

    #[test]
    fn a_column_without_any_word_gives_way_first_and_is_not_missed() {
        let text = of(66).table(&COLUMNS, rows());
        assert!(
            text.contains("ADDRESS") && !text.contains("NOTE") && !text.contains("no room"),
            "{text}"
        );
    }

    #[test]
    fn no_line_is_wider_than_the_screen_and_no_value_is_ever_cut() {
        for width in 30..120 {
            let text = of(width).table(&COLUMNS, rows());
            let table = text.split("\n(no room").next().unwrap_or_default();
            assert!(table.lines().all(|line| line.width() <= width), "{width}:\n{text}");
            for value in ["MSKU1234565", "DM1234"] {
                assert!(text.contains(value), "{width}:\n{text}");
            }
            assert_eq!(
                text.contains("127.0.0.1:7401"),
                text.contains("127.0.0.1"),
                "{width}:\n{text}"
            );
        }
    }

    #[test]
    fn writing_without_spaces_and_endless_words_go_on_in_the_next_line() {
        let columns = [Column::key("#"), Column::main("GOODS").prose()];
        let goods = ["可可脂".repeat(20), "a".repeat(200)];
        let rows = goods.iter().map(|goods| row(["1", goods])).collect();
        let text = of(40).table(&columns, rows);
        assert!(text.lines().all(|line| line.width() <= 40), "{text}");
        assert_eq!(text.matches('可').count(), 40);
    }

    #[test]
    fn facts_stand_under_each_other_without_the_empty_ones() {
        let digest = "0".repeat(64);
        let facts = [
            ("due", String::new()),
            ("terminal", "T1".to_owned()),
            ("by", "a\nb".to_owned()),
            ("document", format!("wco-dm/3.6, sha256 {digest}")),
        ];
        assert_eq!(
            of(80).facts(&facts),
            format!("terminal  T1\nby        a b\ndocument  wco-dm/3.6, sha256\n          {digest}")
        );
    }

    #[test]
    fn the_day_is_left_out_where_it_goes_without_saying() {
        let noon = 1_772_366_400_000;
        let screen = Screen::endless().on_day_of(noon + 1);
        assert_eq!(screen.time(noon), "12:00:00Z");
        assert_eq!(screen.time(noon - time::DAY_MS), "2026-02-28 12:00:00Z");
        assert_eq!(Screen::endless().time(noon), "2026-03-01 12:00:00Z");
    }

    #[test]
    fn a_section_without_content_is_left_out() {
        assert_eq!(of(80).section("Goods", |_| String::new()), "");
        let section = of(12).section("Why", |screen| screen.bullets(&["the seal differs".to_owned()]));
        assert_eq!(section, "\nWhy\n  - the seal differs\n");
    }
}
