//! Normalises decimal numbers written with a decimal point or comma and optional thousands separators.
//!
//! `1.234` and `1,234` are ambiguous. They are accepted only if other numbers in the table determine the decimal mark,
//! which is never guessed.

use std::borrow::Cow;

/// The decimal separator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DecimalMark {
    /// `1234.5`, with an optional comma as the thousands separator.
    Point,
    /// `1234,5`, with an optional point as the thousands separator.
    Comma,
}

/// An error from normalising a number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NotPlain {
    /// The text is not a valid number.
    Number,
    /// The only separator could be either a thousands or a decimal separator.
    Ambiguous,
}

/// Infers the decimal mark from `text` alone: a comma for `12,5`, a point for `1,234.5`, and `None` for `1,234` or
/// `12`.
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

/// Rewrites a number with a decimal point and no thousands separators, ready for `str::parse`. `mark` is the document's
/// decimal mark, if known.
///
/// # Errors
/// Fails with [`DecimalError`] if the separators are malformed, ambiguous or contradict `mark`.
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

/// Removes spaces and apostrophes used as thousands separators. Returns `None` if they occur anywhere else.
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
