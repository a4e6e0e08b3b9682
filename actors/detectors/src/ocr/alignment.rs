//! Computes the likelihood of an OCR text given the painted number, by summing over all alignments.
//!
//! Characters can be substituted (see [`Character`]), deleted, inserted or transposed, and the image can crop either
//! end of the number. The sum is the forward algorithm of a pair hidden Markov model (Durbin et al., Biological
//! Sequence Analysis, 1998, chapter 4). Path probabilities are not normalised over all texts, so only ratios for the
//! same text are meaningful.

use super::confusion::{Character, SYMBOLS, Symbol};

/// Assumed probability that the reader skips a painted character.
const LEFT_OUT: f64 = 0.000_5;
/// Assumed probability that the reader adds a spurious character.
const PUT_IN: f64 = 0.000_5;
/// Assumed probability that adjacent characters are swapped. This is rare because OCR is positional.
const EXCHANGED: f64 = 0.000_01;
/// Assumed probability that the image crops the number, for each end.
const CUT_OFF: f64 = 0.005;

/// Returns the likelihood of reading `text` given the `painted` characters. It is positive for texts of up to a few
/// dozen symbols.
pub(super) fn likelihood(places: &[Character], text: &[Symbol]) -> f64 {
    let (rows, columns) = (places.len(), text.len());
    let width = columns + 1;
    let cut = CUT_OFF / rows.max(1) as f64;
    let put_in = PUT_IN / (SYMBOLS - 1) as f64;
    let go_on = 1.0 - LEFT_OUT - PUT_IN - EXCHANGED;
    // Row `i` holds the likelihood of each prefix of `text` after `i` painted characters. Only the previous two rows
    // are needed.
    let mut before: Vec<f64> = vec![0.0; width];
    let mut last: Vec<f64> = vec![0.0; width];
    let mut total = 0.0;
    for row in 0..=rows {
        let mut now = vec![0.0; width];
        for column in 0..width {
            let at = |line: &[f64], column: Option<usize>| column.and_then(|at| line.get(at)).copied().unwrap_or(0.0);
            let read = |back: usize, place: usize| {
                let symbol = column.checked_sub(back).and_then(|at| text.get(at));
                let place = row.checked_sub(place).and_then(|at| places.get(at));
                symbol.zip(place).map_or(0.0, |(symbol, place)| place.read_as(*symbol))
            };
            let begins = match (row, column) {
                (0, 0) => 1.0 - CUT_OFF,
                (1.., 0) if row < rows => cut,
                _ => 0.0,
            };
            let (one, two) = (column.checked_sub(1), column.checked_sub(2));
            let value = begins
                + at(&last, one) * read(1, 1) * go_on
                + at(&last, Some(column)) * LEFT_OUT
                + at(&now, one) * put_in
                + at(&before, two) * read(2, 1) * read(1, 2) * EXCHANGED;
            if let Some(cell) = now.get_mut(column) {
                *cell = value;
            }
        }
        let reached = now.last().copied().unwrap_or(0.0);
        total += if row == rows {
            reached * (1.0 - CUT_OFF)
        } else if row > 0 {
            reached * cut
        } else {
            0.0
        };
        before = std::mem::replace(&mut last, now);
    }
    total
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::confusion::{Sight, symbols};
    use super::*;

    fn painted(text: &str) -> Vec<Character> {
        symbols(text)
            .iter()
            .map(|symbol| Character::painted(*symbol, Sight::Sharp))
            .collect()
    }

    fn of(number: &str, text: &str) -> f64 {
        likelihood(&painted(number), &symbols(text))
    }

    #[test]
    fn the_number_itself_is_by_far_the_likeliest_text() {
        assert!(of("CBHU6192031", "CBHU6192031") > 0.9);
        for text in [
            "CBHU6192O31",
            "CBHU619203",
            "CBHU61920311",
            "CBHU6129031",
            "BHU6192031",
            "CBHU61?2031",
        ] {
            let likelihood = of("CBHU6192031", text);
            assert!(likelihood > 1e-6 && likelihood < 0.01, "{text}: {likelihood}");
        }
        assert!(of("CBHU6192031", "TTNU4873285") < 1e-30);
    }

    #[test]
    fn what_looks_alike_what_is_exchanged_and_what_is_cut_off_comes_in_this_order_of_likelihood() {
        let texts = ["CBHU6192O31", "U6192031", "CBHU6129031", "CBHU6194031", "CBHU7129031"];
        let likelihoods = texts.map(|text| of("CBHU6192031", text));
        assert!(likelihoods.is_sorted_by(|a, b| a > b), "{likelihoods:?}");
    }

    proptest! {
        #[test]
        fn likelihoods_are_positive_and_no_more_than_certainty(number in "[A-Z0-9]{1,17}", text in "[A-Z0-9?]{1,24}") {
            let found = of(&number, &text);
            prop_assert!(found > 0.0 && found <= 1.0, "{found}");
        }
    }
}
