//! Segments with their positions, and the values in them. A segment remembers which of its components were read.

use std::cell::Cell;

use chrono::NaiveDate;
use edifact_rs::{EdifactError, Parser, ServiceStringAdvice, Tokenizer};
use portcullis_domain::finding::FindingCode;

use super::notes::Notes;
use crate::error::ReadError;
use crate::interchange::DateTime;
use crate::limits::SEGMENT_BYTES_MAX;

/// So many elements, and components of each, can be marked. The directories have fewer.
const MARKS: usize = 16;
/// The length of a line of free text (4440) in the directories before D.99A.
const TEXT_LINE: usize = 70;

pub(super) struct Segment<'a> {
    /// From 1, without UNA.
    pub(super) position: usize,
    /// It may be about a person, so nothing of it may enter the log.
    pub(super) personal: bool,
    parsed: edifact_rs::Segment<'a>,
    marks: [Cell<[Use; MARKS]>; MARKS],
    /// It states a value that was not used.
    surplus: Cell<bool>,
}

/// What became of a component.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(super) enum Use {
    #[default]
    Unread,
    /// It was read as a code or number, which does not account for words in it.
    Code,
    /// It is in the result as it stands.
    Text,
}

/// The segments of a normalised text. The first error is the last item that means anything.
pub(super) fn segments(text: &str) -> impl Iterator<Item = Result<Segment<'_>, ReadError>> {
    let tokenizer = Tokenizer::for_segment(text.as_bytes(), ServiceStringAdvice::default(), SEGMENT_BYTES_MAX);
    Parser::new(tokenizer).zip(1..).map(|(parsed, position): (_, usize)| {
        let invalid = |why: String| ReadError::Syntax { segment: position, why };
        match parsed {
            Ok(parsed) => Ok(Segment { position, personal: false, parsed, marks: Default::default(), surplus: Cell::new(false) }),
            Err(EdifactError::SegmentTooLong { .. }) => {
                Err(invalid(format!("it is longer than {SEGMENT_BYTES_MAX} bytes")))
            }
            Err(EdifactError::UnexpectedEof { .. }) => Err(ReadError::Truncated {
                segment: position - 1,
                missing: "the end of the next segment",
            }),
            // What stands there may be part of a name, so it is not quoted.
            Err(_) => Err(invalid(
                "it does not begin with a tag of three capitals; a separator in the text before it may lack its release \
                 character"
                    .to_owned(),
            )),
        }
    })
}

/// At most so many characters of a text.
pub(super) fn cut(text: &str, characters: usize) -> &str {
    text.char_indices()
        .nth(characters)
        .map_or(text, |(end, _)| &text[..end])
}

impl Segment<'_> {
    pub(super) fn tag(&self) -> &str {
        self.parsed.tag()
    }

    /// A component, both counted from 0; empty if it is absent. It does not count as read.
    pub(super) fn peek(&self, element: usize, component: usize) -> &str {
        self.parsed.component_str(element, component).unwrap_or_default().trim()
    }

    fn mark(&self, element: usize, component: usize, how: Use) {
        if let Some(cell) = self.marks.get(element).filter(|_| component < MARKS) {
            let mut marks = cell.get();
            marks[component] = marks[component].max(how);
            cell.set(marks);
        }
    }

    /// A component that is read as a code or number.
    pub(super) fn get(&self, element: usize, component: usize) -> &str {
        self.mark(element, component, Use::Code);
        self.peek(element, component)
    }

    /// A component that goes into the result. One that is cut to so many characters does not count as read.
    pub(super) fn text(&self, element: usize, component: usize, characters: usize) -> &str {
        let whole = self.peek(element, component);
        let kept = cut(whole, characters);
        match kept.len() == whole.len() {
            true => self.mark(element, component, Use::Text),
            false => self.leave_unused(),
        }
        kept
    }

    /// Every component with content: its element, its position in it, its text and what became of it.
    pub(super) fn components(&self) -> impl Iterator<Item = (usize, usize, &str, Use)> {
        self.parsed.elements.iter().enumerate().flat_map(move |(at, element)| {
            let marks = self.marks.get(at).map(Cell::get).unwrap_or_default();
            let all = element.components().map(str::trim).enumerate();
            all.filter(|(_, text)| !text.is_empty())
                .map(move |(component, text)| (at, component, text, marks.get(component).copied().unwrap_or_default()))
        })
    }

    /// Has the segment reported, although its components were read.
    pub(super) fn leave_unused(&self) {
        self.surplus.set(true);
    }

    pub(super) fn is_left_unused(&self) -> bool {
        self.surplus.get()
    }

    /// Stores a value. A second one that differs is reported.
    pub(super) fn keep<T: PartialEq>(&self, known: &mut Option<T>, new: Option<T>) {
        if known.is_none() {
            *known = new;
        } else if new.is_some() && *known != new {
            self.leave_unused();
        }
    }

    /// A code or reference, no longer than the directories allow any to be.
    pub(super) fn code(&self, element: usize, component: usize) -> &str {
        cut(self.get(element, component), 70)
    }

    /// The first data element, which in most segments says what the others mean.
    pub(super) fn qualifier(&self) -> &str {
        self.get(0, 0)
    }

    /// The lines of an element, untrimmed. They count as read once [`Self::use_lines`] is called.
    pub(super) fn lines(&self, element: usize) -> impl Iterator<Item = &str> {
        let element = self.parsed.get_element(element);
        element.into_iter().flat_map(|element| element.components()).take(MARKS)
    }

    pub(super) fn use_lines(&self, element: usize) {
        (0..MARKS).for_each(|component| self.mark(element, component, Use::Text));
    }

    /// The lines of FTX as one text, which counts as read. A full line continues without a space.
    pub(super) fn free_text(&self) -> String {
        self.use_lines(3);
        self.joined_text()
    }

    /// The same text, which does not count as read.
    pub(super) fn joined_text(&self) -> String {
        joined(self.lines(3), &[TEXT_LINE])
    }

    /// The place of LOC, in capitals and without spaces.
    pub(super) fn place(&self) -> String {
        cut(self.get(1, 0), 25).replace(' ', "").to_ascii_uppercase()
    }

    /// The value of DTM (format codes of list 2379).
    pub(super) fn date_time(&self, notes: &mut Notes) -> Option<DateTime> {
        let (value, format) = (self.get(0, 1), self.get(0, 2));
        let read = date_time(value, format);
        if read.is_none() && !value.is_empty() {
            let detail = format!(
                "segment {} has no valid date in format {}",
                self.position,
                cut(format, 3)
            );
            notes.add(FindingCode::ValueUnreadable, "DTM", detail);
        }
        read
    }

    /// The mass of MEA in grams; none, with a finding if one is stated, where it cannot be used.
    pub(super) fn grams(&self, notes: &mut Notes) -> Option<u64> {
        let (unit, value) = (self.get(2, 0), self.get(2, 1));
        if value.is_empty() {
            return None;
        }
        let grams = micrograms(unit).zip(millionths(value)).and_then(|(unit, amount)| {
            u64::try_from((unit * u128::from(amount) + 500_000_000_000) / 1_000_000_000_000).ok()
        });
        match grams {
            Some(0) => notes.add(FindingCode::MassZero, "MEA", "a mass of zero was ignored"),
            Some(_) => {}
            None => {
                let detail = format!("{:?} in unit {:?} is not a mass", cut(value, 18), cut(unit, 3));
                notes.add(FindingCode::ValueUnreadable, "MEA", detail);
            }
        }
        grams.filter(|grams| *grams > 0)
    }

    /// Whether MEA states a gross mass (code lists 6311 and 6313), or a weight without saying which.
    pub(super) fn is_gross_mass(&self) -> bool {
        match (self.qualifier(), self.get(1, 0)) {
            ("WT" | "AAI", "") | (_, "G" | "WT" | "AAB" | "AAD") => true,
            // Here `L` may mean litres.
            ("AAE" | "AAH", "") => micrograms(self.peek(2, 0)).is_some() && self.peek(2, 0) != "L",
            _ => false,
        }
    }

    /// Passes over a MEA that the reader has no use for. Whatever may be a mass is worth a finding.
    pub(super) fn skip_measure(&self) {
        const NO_MASSES: [&str; 19] = [
            "MTQ", "CBM", "FTQ", "LTR", "MTK", "MTR", "CMT", "MMT", "FOT", "INH", "CEL", "FAH", "P1", "PCT", "MQH",
            "PCE", "NMB", "NAR", "C62",
        ];
        if NO_MASSES.contains(&self.get(2, 0).to_ascii_uppercase().as_str()) {
            (1..4).for_each(|component| self.mark(2, component, Use::Code));
        }
    }

    /// The UN numbers of DGS. Some senders write several in one element.
    pub(super) fn un_numbers(&self, notes: &mut Notes) -> Vec<u16> {
        let runs = Vec::from_iter(
            self.get(2, 0)
                .split(|c: char| !c.is_ascii_digit())
                .filter(|run| !run.is_empty()),
        );
        // Beside another number, a short one is a class.
        let numbers = runs
            .iter()
            .filter(|run| runs.len() == 1 || run.len() == 4)
            .filter_map(|run| run.parse().ok());
        let numbers = Vec::from_iter(numbers.filter(|number| (1..=9_999).contains(number)));
        if numbers.is_empty() {
            notes.add(
                FindingCode::ValueUnreadable,
                "DGS",
                "dangerous goods are declared without a valid UN number",
            );
        }
        numbers
    }
}

/// A unit of mass. The single letters are those of North American customs.
fn micrograms(unit: &str) -> Option<u128> {
    match unit.to_ascii_uppercase().as_str() {
        "KGM" | "KG" | "KGS" | "K" => Some(1_000_000_000),
        "LBR" | "LB" | "LBS" | "L" => Some(453_592_370),
        "TNE" => Some(1_000_000_000_000),
        "GRM" => Some(1_000_000),
        _ => None,
    }
}

/// Whether it is a valid date, followed by a time zone at most.
pub(super) fn is_date(value: &str, format: &str) -> bool {
    value.trim_start_matches(|c: char| c.is_ascii_digit()).len() <= 5 && date_time(value, format).is_some()
}

/// Lines as one text with single spaces. A line of a `full` length continues without one.
pub(super) fn joined<'a>(lines: impl Iterator<Item = &'a str>, full: &[usize]) -> String {
    let mut text = String::new();
    for line in lines {
        text.push_str(line);
        if !full.contains(&line.chars().count()) {
            text.push(' ');
        }
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// A number in millionths. ISO 9735 allows a point or a comma before decimals, and nothing between thousands.
pub(super) fn millionths(text: &str) -> Option<u64> {
    let (whole, fraction) = text.split_once(['.', ',']).unwrap_or((text, ""));
    let mut digits = whole.bytes().chain(fraction.bytes()).peekable();
    if digits.peek().is_none() || !digits.all(|digit| digit.is_ascii_digit()) {
        return None;
    }
    format!("{whole}{:0<6}", cut(fraction, 6)).parse().ok()
}

fn date_time(value: &str, format: &str) -> Option<DateTime> {
    let (digits, zone) = value.split_at(value.find(|c: char| !c.is_ascii_digit()).unwrap_or(value.len()));
    // Senders mix up the formats, so the length decides wherever it can.
    let short_year = match digits.len() {
        6 | 10 => true,
        12 => matches!(format, "202" | "302"),
        8 | 14 => false,
        _ => return None,
    };
    let digits = format!("{:0<14}", format!("{}{digits}", if short_year { "20" } else { "" }));
    let part = |from: usize, to: usize| digits.get(from..to)?.parse::<u32>().ok();
    let day = NaiveDate::from_ymd_opt(i32::try_from(part(0, 4)?).ok()?, part(4, 6)?, part(6, 8)?)?;
    let moment = day.and_hms_opt(part(8, 10)?, part(10, 12)?, part(12, 14)?)?;
    let offset_minutes = match zone {
        "Z" | "UTC" | "GMT" => Some(0),
        _ => zone
            .parse::<i16>()
            .ok()
            .filter(|offset| offset.unsigned_abs() <= 1_400)
            .and_then(|offset| match zone.len() {
                3 => Some(offset * 60),
                5 => Some(offset / 100 * 60 + offset % 100),
                _ => None,
            }),
    };
    Some(DateTime {
        local_ms: u64::try_from(moment.and_utc().timestamp_millis()).ok()?,
        offset_minutes,
    })
}
