//! Finds labelled commodity codes and UN numbers.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::tokens::{Token, is_quantity, mark_taken, skip, value_after};
use super::vocabulary::Class;

/// The last heading of each chapter of the Harmonised System, from UN Comtrade's nomenclature. Chapter 77 is unused,
/// and 98 and 99 are for national use.
const LAST_HEADINGS: [usize; 100] = [
    0, 6, 10, 9, 10, 11, 4, 14, 14, 10, 8, 9, 14, 2, 4, 22, 5, 4, 6, 5, 9, 6, 9, 9, 4, 30, 21, 16, 53, 42, 6, 5, 15, 7,
    7, 7, 6, 7, 27, 26, 17, 15, 6, 4, 21, 4, 2, 7, 23, 11, 7, 13, 12, 11, 8, 16, 9, 5, 11, 11, 6, 17, 17, 10, 6, 7, 3,
    4, 15, 14, 20, 18, 29, 26, 19, 8, 16, 0, 6, 7, 7, 13, 15, 11, 87, 49, 9, 16, 7, 8, 33, 14, 9, 7, 6, 8, 20, 6, 22,
    22,
];
/// The assigned UN numbers, with room for future editions of the Model Regulations.
const UN_NUMBERS: RangeInclusive<u16> = 4..=3599;
const CODE_DIGITS_MAX: usize = 12;
/// The most words between a label or code and the next code.
const GOODS_WORDS_MAX: usize = 8;

/// Takes the labels and their values. Returns the commodity codes and the UN numbers.
pub(super) fn take(tokens: &mut [Token<'_>]) -> (Vec<String>, Vec<u16>) {
    let (mut codes, mut numbers) = (Vec::new(), Vec::new());
    for label in 0..tokens.len() {
        let token = &tokens[label];
        if !token.is(&[Class::Code, Class::WeakCode, Class::Un]) || is_inside_reference(tokens, label) {
            continue;
        }
        let start = value_after(tokens, label);
        let end = if token.is(&[Class::Un]) {
            read_un_numbers(tokens, start, &mut numbers)
        } else {
            // `HS-8501` is more likely a model than a heading.
            let is_attached = tokens.get(label + 1).is_some_and(|next| matches!(next.gap, "" | "-"));
            let is_weak = token.is(&[Class::WeakCode]) || (token.text.len() <= 3 && is_attached);
            read_codes(tokens, start, if is_weak { 6 } else { 4 }, &mut codes)
        };
        if end > start || !token.is(&[Class::WeakCode]) {
            mark_taken(&mut tokens[label..end]);
        }
        if tokens[label].is(&[Class::Code]) {
            let is_clear = tokens[label].text.len() > 3
                || start > label + 1
                || tokens.get(start).is_some_and(|next| next.gap.contains(':'));
            take_codes_after_goods(tokens, end, end == start && is_clear, &mut codes);
            if end == start && tokens[label].punctuation() == "(" {
                take_code_before(tokens, label, &mut codes);
            }
        }
    }
    (distinct(codes), distinct(numbers))
}

/// Takes codes that follow the names of their goods: `HS CODE CHAIRS 9401.61 TABLES 9403.60`. They must have dots or
/// resemble the previous code, unless the label still `lacks_value`.
fn take_codes_after_goods(tokens: &mut [Token<'_>], mut from: usize, mut lacks_value: bool, codes: &mut Vec<String>) {
    let other_labels = [
        Class::Code,
        Class::Un,
        Class::Reference,
        Class::NumberSign,
        Class::Phone,
        Class::Person,
        Class::WeakPerson,
        Class::Stock,
        Class::Unit,
        Class::Filler,
    ];
    loop {
        let start = skip(tokens, from, |token| {
            !token.is_number()
                && (token.text.len() == 1
                    || matches!(token.text.as_str(), "is" | "the" | "set" | "sets")
                    || !token.is(&other_labels))
        });
        let Some(first) = tokens
            .get(start)
            .filter(|first| !first.gap.is_empty() && !first.gap.contains(['$', '€', '+']))
        else {
            return;
        };
        let dots = skip(tokens, start + 1, |token| token.is_number() && token.gap == ".") - start - 1;
        // A single dot could be a decimal point, so the previous code must have been written alike.
        let is_dotted = first.text.len() == 4 && (dots > 1 || (dots == 1 && tokens[from - 1].gap == "."));
        let is_alike = tokens[from - 1].text.len() == first.text.len()
            && tokens[from - 1].is_number()
            && first.text.len() >= 6
            && (first.text[..2] == tokens[from - 1].text[..2]
                || matches!(first.punctuation(), ")" | ")," | ";")
                || (first.punctuation() == "," && first.text.len() >= 8));
        if !(1..=GOODS_WORDS_MAX).contains(&(start - from))
            || !(lacks_value || is_dotted || is_alike)
            || is_quantity(tokens, start)
        {
            return;
        }
        (from, lacks_value) = (read_codes(tokens, start, 6, codes), false);
        mark_taken(&mut tokens[start..from]);
    }
}

/// Takes a code that precedes its label: `940360 (HS)`.
fn take_code_before(tokens: &mut [Token<'_>], label: usize, codes: &mut Vec<String>) {
    let groups = tokens[..label]
        .iter()
        .rev()
        .take_while(|token| token.is_number() && token.gap == ".");
    let start = label.saturating_sub(groups.count() + 1);
    let end = read_codes(tokens, start, 6, codes);
    mark_taken(&mut tokens[start..end]);
}

fn distinct<T: Ord + Clone>(mut values: Vec<T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    values.retain(|value| seen.insert(value.clone()));
    values
}

/// Returns whether a short label is the start of a reference, as in `INVOICE NO. HS170412`.
fn is_inside_reference(tokens: &[Token<'_>], label: usize) -> bool {
    let mut before = tokens[..label].iter().rev().take(3);
    tokens[label].text.len() <= 3
        && !tokens[label].is(&[Class::Un])
        && tokens
            .get(label + 1)
            .is_some_and(|next| next.is_number() && matches!(next.gap, "" | "-" | "/" | "_"))
        && before
            .find(|token| !token.is(&[Class::NumberSign]))
            .is_some_and(|token| token.is(&[Class::Reference]))
}

/// Returns the index of the next value of a list whose last value ended at `end`.
fn next_in_list(tokens: &[Token<'_>], end: usize) -> usize {
    skip(tokens, end, |token| token.is(&[Class::Conjunction]))
}

/// Reads a list of UN numbers, and returns the index after it.
fn read_un_numbers(tokens: &[Token<'_>], start: usize, numbers: &mut Vec<u16>) -> usize {
    let (mut at, mut end) = (start, start);
    loop {
        let (first, mut digits) = (at, String::new());
        while let Some(token) = tokens.get(at).filter(|token| token.is_number())
            && (at == first || (digits.len() < 4 && token.punctuation().is_empty()))
        {
            digits.push_str(&token.text);
            at += 1;
        }
        let number = digits
            .parse()
            .ok()
            .filter(|number| digits.len() == 4 && UN_NUMBERS.contains(number));
        let Some(number) = number else { return end };
        let is_listed =
            first == start || first > end || matches!(tokens[first].punctuation(), "," | "/" | "&" | "+" | ";");
        // In Portuguese and Spanish, `40 UN 1200 KG` counts units.
        let unit = tokens.get(skip(tokens, at, Token::is_number));
        let may_be_quantity = first > start
            || (tokens[first].follows_space() && unit.is_some_and(|unit| unit.is(&[Class::Unit]) && unit.text != "x"));
        if !is_listed || (may_be_quantity && is_quantity(tokens, first)) {
            return end;
        }
        numbers.push(number);
        (end, at) = (at, next_in_list(tokens, at));
    }
}

/// Reads a list of commodity codes, and returns the index after it.
fn read_codes(tokens: &[Token<'_>], start: usize, digits_min: usize, codes: &mut Vec<String>) -> usize {
    let (mut at, mut end) = (start, start);
    while tokens.get(at).is_some_and(Token::is_number) {
        // Skip the numbering in `1) 690721 2. 240220`, and the length in `HS6 690721`.
        let is_numbered = |next: &Token<'_>| {
            next.is_number()
                && (next.gap.starts_with([')', ':'])
                    || (matches!(next.text.len(), 6 | 8 | 10) && has_valid_heading(&next.text)))
        };
        at += usize::from(tokens[at].text.len() == 1 && tokens.get(at + 1).is_some_and(is_numbered));
        let (first, mut digits) = (at, tokens[at].text.clone());
        at += 1;
        while continues_code(&digits, tokens, at) {
            digits.push_str(&tokens[at].text);
            at += 1;
        }
        let is_plausible = match codes.last().filter(|_| end > start) {
            None => digits.len() >= digits_min,
            Some(previous) => {
                let is_listed = first > end || matches!(tokens[first].punctuation(), "," | "/" | "&" | ";" | "،");
                let is_similar = digits.len() == previous.len() || digits.starts_with(&previous[..2]);
                let is_phone = tokens[first].gap.ends_with('+') && tokens[first].follows_space();
                let is_dotted = at > first + 2
                    && tokens[first].text.len() == 4
                    && tokens[first + 1].gap == "."
                    && !is_year(&tokens[first]);
                (is_similar || is_dotted || (is_listed && digits.len() >= 6))
                    && !is_quantity(tokens, first)
                    && !is_date(tokens, first)
                    && !is_phone
            }
        };
        let mut found = split_codes(&digits);
        if found.is_empty() && end == start && digits.len() > CODE_DIGITS_MAX {
            // A lost line break has joined another number to the code. Only the subheading is certain.
            found = split_codes(&digits[..6]);
        }
        // A mistyped code does not end its list.
        let list_continues = digits.len() >= 6
            && tokens.get(at).is_some_and(|next| {
                next.is_number()
                    && next.text.len() == tokens[first].text.len()
                    && matches!(next.punctuation(), "," | "/" | ";")
            });
        if !is_plausible || (found.is_empty() && !list_continues) {
            break;
        }
        codes.extend(found);
        (end, at) = (at, next_in_list(tokens, at));
    }
    end
}

/// Returns whether the token at `at` continues a code that has `digits` so far.
fn continues_code(digits: &str, tokens: &[Token<'_>], at: usize) -> bool {
    let is_group = |token: &&Token<'_>| token.is_number() && matches!(token.punctuation(), "" | "." | "-");
    let Some(group) = tokens.get(at).filter(is_group) else {
        // A spreadsheet can turn the dot into a decimal comma.
        let is_subheading = |group: &Token<'_>| group.is_number() && group.gap == "," && group.text.len() == 2;
        let ends_code = tokens
            .get(at + 1)
            .is_none_or(|next| !next.is_number() || next.punctuation() == ",");
        return digits.len() == 4 && tokens.get(at).is_some_and(is_subheading) && ends_code && !is_quantity(tokens, at);
    };
    let (next, total) = (tokens.get(at + 1).filter(is_group), digits.len() + group.text.len());
    if digits.len() < 4 || (group.gap == "." && group.text.len() <= 4) {
        return total <= CODE_DIGITS_MAX;
    } else if total > 10 || (group.follows_space() && is_date(tokens, at)) {
        return false;
    } else if digits.len() % 2 == 1 {
        return total.is_multiple_of(2) || next.is_some();
    }
    // Four digits can be another heading, or a subheading and a national suffix. Most subheadings end in 0, 1 or 9.
    let starts_code = has_valid_heading(&group.text)
        && (group.text.len() > 4
            || group.text[..2] == digits[..2]
            || next.is_some_and(|next| next.gap == ".")
            || !matches!(&group.text[1..2], "0" | "1" | "9"));
    let is_whole =
        total.is_multiple_of(2) || next.is_some_and(|next| next.text.len() % 2 == 1 && !is_quantity(tokens, at + 1));
    let is_other_number =
        is_quantity(tokens, at) || is_year(group) || (digits.len() >= 8 && next.is_some_and(|next| next.gap == "."));
    is_whole && !starts_code && !(group.follows_space() && is_other_number)
}

fn is_date(tokens: &[Token<'_>], at: usize) -> bool {
    let [day, month, year, ..] = &tokens[at..] else {
        return false;
    };
    day.text.len() <= 2 && month.text.len() <= 2 && !month.follows_space() && month.gap == year.gap && is_year(year)
}

fn is_year(token: &Token<'_>) -> bool {
    matches!(token.text.parse(), Ok(year @ 2001..=2059) if year % 10 != 0)
}

/// Returns the valid codes in a run of digits. A lost line break can join several.
fn split_codes(digits: &str) -> Vec<String> {
    for length in [8, 6, 10] {
        let parts = (0..digits.len() / length).map(|index| &digits[index * length..][..length]);
        if digits.len().is_multiple_of(length) && parts.clone().all(has_valid_heading) {
            return parts.map(str::to_owned).collect();
        }
    }
    // An odd length means that either a leading zero or the end was lost. If both are possible, the code is unknown.
    let padded = format!("0{digits}");
    match (has_valid_heading(digits), digits.len()) {
        (false, 5 | 7 | 9) if has_valid_heading(&padded) => vec![padded],
        (true, 5 | 7) if has_valid_heading(&padded) => Vec::new(),
        (true, length @ ..=CODE_DIGITS_MAX) => vec![digits[..length - length % 2].to_owned()],
        _ => Vec::new(),
    }
}

fn has_valid_heading(digits: &str) -> bool {
    let heading = digits.get(..4).and_then(|heading| heading.parse::<usize>().ok());
    heading.is_some_and(|heading| (1..=LAST_HEADINGS[heading / 100]).contains(&(heading % 100)))
}
