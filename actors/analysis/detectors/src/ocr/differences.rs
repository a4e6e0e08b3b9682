//! Describes, for the officer, how the number read by OCR differs from the announced number.

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;

use super::confusion::Symbol;

/// Letters with equal value modulo 11 under ISO 6346; the check digit cannot tell them apart.
pub(super) const EQUIVALENT_LETTERS: [&str; 10] = ["AKU", "BLV", "CMW", "DNX", "EOY", "FPZ", "GQ", "HR", "IS", "JT"];

/// Describes the differences, as a suffix (starting with a colon) for a finding's detail.
pub(super) fn describe_differences(read: &[Symbol], announced: &[Symbol]) -> Detail {
    if read.len() != announced.len() {
        return detail!("ocr-length-differs", count = read.len(), expected = announced.len());
    }
    let illegible = read.iter().filter(|symbol| !symbol.is_legible()).count();
    if illegible > 0 {
        return detail!("ocr-characters-illegible", count = illegible);
    }
    let differing_positions: Vec<usize> = (0..read.len())
        .filter(|index| read.get(*index) != announced.get(*index))
        .collect();
    if let [first, second] = differing_positions[..]
        && second == first + 1
        && read.get(first) == announced.get(second)
        && read.get(second) == announced.get(first)
    {
        return detail!("ocr-characters-transposed", first = first + 1, second = second + 1);
    }
    let pairs = || {
        differing_positions
            .iter()
            .filter_map(|index| read.get(*index).zip(announced.get(*index)))
    };
    let count = differing_positions.len();
    if !differing_positions.is_empty() && pairs().all(|(a, b)| are_equivalent_letters(*a, *b)) {
        return detail!("ocr-equivalent-letters-differ", count);
    }
    detail!("ocr-characters-differ", count)
}

fn are_equivalent_letters(a: Symbol, b: Symbol) -> bool {
    let group_contains = |group: &str, symbol| {
        group
            .chars()
            .filter_map(Symbol::from_char)
            .any(|letter| letter == symbol)
    };
    EQUIVALENT_LETTERS
        .iter()
        .any(|group| group_contains(group, a) && group_contains(group, b))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::equipment::Iso6346;

    use super::super::confusion::parse_symbols;
    use super::*;

    #[test]
    fn describes_each_kind_of_difference() {
        for (read, expected) in [
            ("CBHU6192O31", "1 characters differ"),
            ("CBHU6129031", "characters 7 and 8 are transposed"),
            ("CBHU61?2031", "1 characters could not be read"),
            ("CBHU61", "6 characters instead of 11"),
            ("LBHU6192031", "1 characters differ"),
            (
                "CLHU6192031",
                "1 characters differ; the check digit cannot distinguish these letters",
            ),
        ] {
            assert_eq!(
                describe_differences(&parse_symbols(read), &parse_symbols("CBHU6192031")).to_string(),
                expected,
                "{read}"
            );
        }
    }

    #[test]
    fn letters_of_a_group_have_the_same_check_digit() {
        for group in EQUIVALENT_LETTERS {
            let digits: Vec<_> = group
                .chars()
                .map(|letter| match Iso6346::parse(&format!("{letter}SKU1234565")) {
                    Iso6346::Number { expected, .. } => expected,
                    Iso6346::Other => panic!("expected an ISO 6346 number for {letter}"),
                })
                .collect();
            assert!(digits.windows(2).all(|pair| pair[0] == pair[1]), "{group}");
        }
    }
}
