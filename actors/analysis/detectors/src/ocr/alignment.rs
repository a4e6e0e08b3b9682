//! Computes the likelihood of an OCR text given the painted number, by summing over all alignments.
//!
//! Characters can be substituted (see [`SymbolDistribution`]), deleted, inserted or transposed, and the image can crop either
//! end of the number. The sum is the forward algorithm of a pair hidden Markov model (Durbin et al., Biological
//! Sequence Analysis, 1998, chapter 4). Path probabilities are not normalised over all texts, so only ratios for the
//! same text are meaningful.

use super::confusion::{SYMBOL_COUNT, Symbol, SymbolDistribution};

/// Assumed probability that the OCR reader skips a painted character.
const P_DELETION: f64 = 0.000_5;
/// Assumed probability that the reader adds a spurious character.
const P_INSERTION: f64 = 0.000_5;
/// Assumed probability that adjacent characters are swapped. This is rare because OCR reads each character at its
/// position in the image.
const P_TRANSPOSITION: f64 = 0.000_01;
/// Assumed probability that the image crops the number, for each end.
const P_CROPPED: f64 = 0.005;

/// Returns the likelihood of reading `text` given the `painted` characters. It is positive for texts of up to a few
/// dozen symbols.
pub(super) fn likelihood(painted: &[SymbolDistribution], text: &[Symbol]) -> f64 {
    let (rows, columns) = (painted.len(), text.len());
    let width = columns + 1;
    let p_crop_here = P_CROPPED / rows.max(1) as f64;
    let p_insert_symbol = P_INSERTION / (SYMBOL_COUNT - 1) as f64;
    let p_match = 1.0 - P_DELETION - P_INSERTION - P_TRANSPOSITION;
    // Row `i` holds the likelihood of each prefix of `text` after `i` painted characters. Only the previous two rows
    // are needed.
    let mut two_rows_back: Vec<f64> = vec![0.0; width];
    let mut previous_row: Vec<f64> = vec![0.0; width];
    let mut total = 0.0;
    for row in 0..=rows {
        let mut current_row = vec![0.0; width];
        for column in 0..width {
            let cell_at = |cells: &[f64], column: Option<usize>| {
                column.and_then(|index| cells.get(index)).copied().unwrap_or(0.0)
            };
            let emission = |columns_back: usize, rows_back: usize| {
                let symbol = column.checked_sub(columns_back).and_then(|index| text.get(index));
                let distribution = row.checked_sub(rows_back).and_then(|index| painted.get(index));
                symbol
                    .zip(distribution)
                    .map_or(0.0, |(symbol, distribution)| distribution.probability_of(*symbol))
            };
            let p_start = match (row, column) {
                (0, 0) => 1.0 - P_CROPPED,
                (1.., 0) if row < rows => p_crop_here,
                _ => 0.0,
            };
            let (one_back, two_back) = (column.checked_sub(1), column.checked_sub(2));
            let value = p_start
                + cell_at(&previous_row, one_back) * emission(1, 1) * p_match
                + cell_at(&previous_row, Some(column)) * P_DELETION
                + cell_at(&current_row, one_back) * p_insert_symbol
                + cell_at(&two_rows_back, two_back) * emission(2, 1) * emission(1, 2) * P_TRANSPOSITION;
            if let Some(cell) = current_row.get_mut(column) {
                *cell = value;
            }
        }
        let whole_text = current_row.last().copied().unwrap_or(0.0);
        total += if row == rows {
            whole_text * (1.0 - P_CROPPED)
        } else if row > 0 {
            whole_text * p_crop_here
        } else {
            0.0
        };
        two_rows_back = std::mem::replace(&mut previous_row, current_row);
    }
    total
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::super::confusion::{ReadQuality, parse_symbols};
    use super::*;

    fn painted(text: &str) -> Vec<SymbolDistribution> {
        parse_symbols(text)
            .iter()
            .map(|symbol| SymbolDistribution::painted(*symbol, ReadQuality::Sharp))
            .collect()
    }

    fn likelihood_of(number: &str, text: &str) -> f64 {
        likelihood(&painted(number), &parse_symbols(text))
    }

    #[test]
    fn the_number_itself_is_by_far_the_likeliest_text() {
        assert!(likelihood_of("CBHU6192031", "CBHU6192031") > 0.9);
        for text in [
            "CBHU6192O31",
            "CBHU619203",
            "CBHU61920311",
            "CBHU6129031",
            "BHU6192031",
            "CBHU61?2031",
        ] {
            let likelihood = likelihood_of("CBHU6192031", text);
            assert!(likelihood > 1e-6 && likelihood < 0.01, "{text}: {likelihood}");
        }
        assert!(likelihood_of("CBHU6192031", "TTNU4873285") < 1e-30);
    }

    #[test]
    fn lookalike_is_likelier_than_cropping_which_is_likelier_than_transposition() {
        let texts = ["CBHU6192O31", "U6192031", "CBHU6129031", "CBHU6194031", "CBHU7129031"];
        let likelihoods = texts.map(|text| likelihood_of("CBHU6192031", text));
        assert!(likelihoods.is_sorted_by(|a, b| a > b), "{likelihoods:?}");
    }

    proptest! {
        #[test]
        fn likelihood_is_positive_and_at_most_one(number in "[A-Z0-9]{1,17}", text in "[A-Z0-9?]{1,24}") {
            let found = likelihood_of(&number, &text);
            prop_assert!(found > 0.0 && found <= 1.0, "{found}");
        }
    }
}
