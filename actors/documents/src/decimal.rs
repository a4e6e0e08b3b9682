//! Decimal numbers as people and spreadsheets write them: with a point or a comma, and with marks between thousands.
//!
//! `1.234` and `1,234` are two numbers each. Which one is meant follows from the other numbers of a table, or from nothing; it is never
//! guessed.

use std::borrow::Cow;

/// The decimal separator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    /// `1234.5`; a comma may stand between thousands.
    Point,
    /// `1234,5`; a point may stand between thousands.
    Comma,
}

/// Why a text cannot be parsed as a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotPlain {
    /// It is not a number.
    Number,
    /// It is ambiguous: its only mark may be a thousands or a decimal separator.
    Ambiguous,
}

/// Which mark a number proves, whatever else is known: `12,5` a comma, `1,234.5` a point, `1,234` and `12` nothing.
pub fn proven_mark(text: &str) -> Option<DecimalMark> {
    let text = ungrouped(text)?;
    let marks: Vec<(usize, char)> = text.char_indices().filter(|(_, c)| matches!(c, '.' | ',')).collect();
    let of = |mark: char| {
        if mark == ',' {
            DecimalMark::Comma
        } else {
            DecimalMark::Point
        }
    };
    let other = |mark: char| {
        if mark == ',' {
            DecimalMark::Point
        } else {
            DecimalMark::Comma
        }
    };
    match marks.as_slice() {
        [] => None,
        [(at, mark)] => {
            let (before, after) = (text.get(..*at)?, text.get(at + 1..)?);
            let digits = before.trim_start_matches(['-', '+']);
            let three_digits = after.len() == 3 && after.bytes().all(|digit| digit.is_ascii_digit());
            let may_part_thousands = three_digits && (1..=3).contains(&digits.len()) && !digits.starts_with('0');
            (!may_part_thousands).then(|| of(*mark))
        }
        [.., (_, before), (_, last)] if before != last => Some(of(*last)),
        // A repeated mark can only be a thousands separator.
        [.., (_, last)] => Some(other(*last)),
    }
}

/// The number with a point and without other marks, so that it can be parsed. `mark` is what is known of the document.
///
/// # Errors
/// [`NotPlain`].
pub fn plain(text: &str, mark: Option<DecimalMark>) -> Result<Cow<'_, str>, NotPlain> {
    let text = text.trim();
    let is_plain = |c: char| c.is_ascii_digit() || matches!(c, '-' | '+' | 'e' | 'E');
    if text.chars().all(is_plain) || (mark == Some(DecimalMark::Point) && text.chars().all(|c| is_plain(c) || c == '.'))
    {
        return Ok(Cow::Borrowed(text));
    }
    let text = ungrouped(text).ok_or(NotPlain::Number)?;
    let mark = match (proven_mark(&text), mark) {
        (Some(proven), Some(known)) if proven != known => return Err(NotPlain::Number),
        (Some(mark), _) | (None, Some(mark)) => mark,
        (None, None) if text.contains(['.', ',']) => return Err(NotPlain::Ambiguous),
        (None, None) => return Ok(text.into_owned().into()),
    };
    let (decimal, thousands) = match mark {
        DecimalMark::Point => ('.', ','),
        DecimalMark::Comma => (',', '.'),
    };
    let (whole, fraction) = text.split_once(decimal).unwrap_or((&text, ""));
    let mut groups = whole.split(thousands);
    let first = groups.next().unwrap_or_default();
    let grouped = whole.contains(thousands);
    let sound = groups.all(|group| group.len() == 3 && group.bytes().all(|digit| digit.is_ascii_digit()))
        && !(grouped && first.trim_start_matches(['-', '+']).is_empty())
        && !fraction.contains([decimal, thousands]);
    if !sound {
        return Err(NotPlain::Number);
    }
    let whole = whole.replace(thousands, "");
    Ok(match fraction {
        "" => whole,
        fraction => format!("{whole}.{fraction}"),
    }
    .into())
}

/// Without spaces and apostrophes between thousands; none if they stand anywhere else.
fn ungrouped(text: &str) -> Option<Cow<'_, str>> {
    let text = text.trim();
    let parts = |c: char| matches!(c, ' ' | '\u{a0}' | '\u{2009}' | '\u{202f}' | '\'' | '\u{2019}');
    if !text.contains(parts) {
        return Some(Cow::Borrowed(text));
    }
    let end = text.find(['.', ',']).unwrap_or(text.len());
    let (whole, rest) = text.split_at(end);
    let mut groups = whole.split(parts);
    let first = groups.next()?.trim_start_matches(['-', '+']);
    let digits = |group: &str| group.bytes().all(|digit| digit.is_ascii_digit());
    let sound =
        (1..=3).contains(&first.len()) && digits(first) && groups.all(|group| group.len() == 3 && digits(group));
    (sound && !rest.contains(parts)).then(|| Cow::Owned(format!("{}{rest}", whole.replace(parts, ""))))
}

#[cfg(test)]
mod tests {
    use DecimalMark::{Comma, Point};

    use super::*;

    #[test]
    fn numbers_that_can_be_only_one_are_read_without_knowing_more() {
        for (text, number) in [
            ("12", "12"),
            ("12.5", "12.5"),
            ("12,5", "12.5"),
            ("0,125", "0.125"),
            ("-3,25", "-3.25"),
            ("1.234,5", "1234.5"),
            ("1,234.5", "1234.5"),
            ("1,234,567", "1234567"),
            ("1.234.567", "1234567"),
            ("1 234,5", "1234.5"),
            ("1\u{202f}234\u{a0}567", "1234567"),
            ("12'345.60", "12345.60"),
            ("1.5e3", "1.5e3"),
            ("1234,567", "1234.567"),
        ] {
            assert_eq!(plain(text, None).as_deref(), Ok(number), "{text}");
        }
    }

    #[test]
    fn a_number_that_can_be_two_needs_to_know_the_mark() {
        for (text, by_point, by_comma) in [
            ("1.234", "1.234", "1234"),
            ("1,234", "1234", "1.234"),
            ("12.500", "12.500", "12500"),
        ] {
            assert_eq!(plain(text, None), Err(NotPlain::Ambiguous), "{text}");
            assert_eq!(plain(text, Some(Point)).as_deref(), Ok(by_point), "{text}");
            assert_eq!(plain(text, Some(Comma)).as_deref(), Ok(by_comma), "{text}");
            assert_eq!(proven_mark(text), None, "{text}");
        }
        assert_eq!((proven_mark("6,5"), proven_mark("6.5")), (Some(Comma), Some(Point)));
    }

    #[test]
    fn what_is_no_number_or_contradicts_the_others_is_refused() {
        for text in [
            "1,23,456",
            "12,34.5.6",
            "1 23",
            "1 2345",
            ",,",
            "1.234,56,7",
            "1,5 kg",
            "12 345 6",
        ] {
            let read = plain(text, None);
            assert!(
                read.as_ref().map_or(true, |number| number.parse::<f64>().is_err()),
                "{text}: {read:?}"
            );
        }
        assert_eq!(plain("6,5", Some(Point)), Err(NotPlain::Number));
        assert_eq!(plain("6.5", Some(Comma)), Err(NotPlain::Number));
    }
}
