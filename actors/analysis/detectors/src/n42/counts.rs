//! Parses N42.42 channel data: whitespace-separated counts.
//!
//! Counts make up most of a document, and nearly all are small integers. A fast path parses whole blocks of bytes and
//! handles only integers of up to eight digits. At the first block with anything else, a slow path takes over and
//! handles all number formats and errors. Both feed the same [`Tally`].

use super::values::shortened;

/// Summary of parsed channel data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ChannelSummary {
    /// Number of channels.
    pub(super) len: usize,
    /// Sum of all counts, rounded.
    pub(super) total: u64,
    /// Whether any count had a fractional part.
    pub(super) fractional: bool,
}

/// An error in channel data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ChannelDataError {
    /// A value is not a valid count.
    InvalidValue(String),
    /// The number of channels exceeds the limit.
    TooManyChannels,
}

/// Parses at most `limit` channels, appending the values to `output` if given. With `counted_zeros`, `0 n` encodes n
/// zeros and stays encoded in `output`. Runs may cross lines.
pub(super) fn parse_channels(
    text: &str,
    counted_zeros: bool,
    mut output: Option<&mut Vec<u32>>,
    limit: usize,
) -> Result<ChannelSummary, ChannelDataError> {
    let mut tally = Tally::new(counted_zeros);
    let consumed = parse_fast(text.as_bytes(), &mut tally, output.as_deref_mut(), limit);
    let rest = text.get(consumed..).unwrap_or_default();
    parse_slow(rest, &mut tally, output, limit)?;
    Ok(ChannelSummary {
        len: tally.len,
        total: tally.integer_sum.saturating_add(tally.fractional_sum.round() as u64),
        fractional: tally.fractional,
    })
}

/// Running totals of the values parsed so far.
#[derive(Debug, Clone, Copy)]
struct Tally {
    /// Whether zeros are run-length encoded, which N42 calls `CountedZeroes`.
    counted_zeros: bool,
    /// The last value was a zero, so the next is its run length.
    expects_run_length: bool,
    len: usize,
    integer_sum: u64,
    fractional_sum: f64,
    fractional: bool,
}

impl Tally {
    fn new(counted_zeros: bool) -> Self {
        Self {
            counted_zeros,
            expects_run_length: false,
            len: 0,
            integer_sum: 0,
            fractional_sum: 0.0,
            fractional: false,
        }
    }

    /// Adds integer values to the totals. Returns false if a run length is zero.
    ///
    /// Since no valid run length is zero, every zero either starts a run or is an error. The loop is branchless because
    /// zeros are unpredictable.
    #[inline(always)]
    fn add_integers(&mut self, numbers: &[u32]) -> bool {
        let mut sum: u64 = 0;
        let (mut run_length_sum, mut zeros, mut run_count, mut invalid) = (0_u64, 0_usize, 0_usize, false);
        let mut after_zero = self.expects_run_length;
        for number in numbers {
            let zero = *number == 0;
            sum += u64::from(*number);
            run_length_sum += if after_zero { u64::from(*number) } else { 0 };
            zeros += usize::from(zero);
            run_count += usize::from(after_zero);
            invalid |= after_zero & zero;
            after_zero = zero;
        }
        if self.counted_zeros {
            let nonzero_channels = numbers.len().saturating_sub(zeros + run_count);
            self.len = self
                .len
                .saturating_add(run_length_sum as usize)
                .saturating_add(nonzero_channels);
            self.integer_sum += sum - run_length_sum;
            self.expects_run_length = after_zero;
            return !invalid;
        }
        self.len = self.len.saturating_add(numbers.len());
        self.integer_sum += sum;
        true
    }

    fn add_fractional(&mut self, value: f64) {
        self.fractional = true;
        self.fractional_sum += value;
        self.len = self.len.saturating_add(1);
    }
}

/// Block size of the fast path: one byte per bit of a `u64` mask.
const BLOCK_BYTES: usize = 64;

/// Parses `bytes` one full block at a time. A number is parsed in the block that contains the whitespace after it.
/// Stops before the first block with unsupported or invalid content. Returns the number of bytes consumed.
fn parse_fast(bytes: &[u8], tally: &mut Tally, mut output: Option<&mut Vec<u32>>, limit: usize) -> usize {
    let mut consumed = 0;
    for (index, block) in bytes.as_chunks::<BLOCK_BYTES>().0.iter().enumerate() {
        let Some(mut spaces) = whitespace_mask(block) else {
            break;
        };
        // Each number takes at least two bytes, including its separator.
        let mut numbers = [0_u32; BLOCK_BYTES / 2];
        let mut number_count = 0;
        let mut start = consumed;
        while spaces != 0 {
            let end = index * BLOCK_BYTES + spaces.trailing_zeros() as usize;
            spaces &= spaces - 1;
            let digits = end - start;
            start = end + 1;
            if digits == 0 {
                continue;
            }
            let number = match digits {
                1..=4 => parse_up_to_4_digits(bytes, end, digits),
                5..=8 => parse_up_to_8_digits(bytes, end, digits),
                _ => return consumed,
            };
            if let Some(slot) = numbers.get_mut(number_count) {
                *slot = number;
            }
            number_count += 1;
        }
        let Some(numbers) = numbers.get(..number_count) else {
            break;
        };
        let mut next = *tally;
        if !next.add_integers(numbers) || next.len > limit {
            break;
        }
        *tally = next;
        if let Some(output) = &mut output {
            output.extend_from_slice(numbers);
        }
        consumed = start;
    }
    consumed
}

/// Returns a bit mask of the whitespace bytes, with the first byte in the lowest bit. Returns `None` if any other byte
/// is not a digit.
#[inline(always)]
fn whitespace_mask(block: &[u8; BLOCK_BYTES]) -> Option<u64> {
    /// Multiplying by this gathers the low bits of eight bytes into the top byte.
    const GATHER: u64 = 0x0102_0408_1020_4080;
    let mut is_space = [0_u8; BLOCK_BYTES];
    let mut has_unsupported_byte = false;
    for (flag, byte) in is_space.iter_mut().zip(block) {
        let space = (*byte == b' ') | (*byte == b'\n') | (*byte == b'\r') | (*byte == b'\t');
        *flag = u8::from(space);
        has_unsupported_byte |= !space & !byte.is_ascii_digit();
    }
    let bits = is_space.as_chunks::<8>().0.iter().rev().fold(0, |bits, flags| {
        bits << 8 | u64::from_le_bytes(*flags).wrapping_mul(GATHER) >> 56
    });
    (!has_unsupported_byte).then_some(bits)
}

/// Parses the `digits` digits before `end` using SWAR (D. Lemire, "Number parsing at a gigabyte per second", Softw.
/// Pract. Exp. 51 (2021) 1700). Masks out the preceding bytes, combines adjacent digits into pairs, then combines the
/// pairs.
#[inline(always)]
fn parse_up_to_4_digits(bytes: &[u8], end: usize, digits: usize) -> u32 {
    let word = match bytes.get(..end).and_then(<[u8]>::last_chunk) {
        Some(word) => u32::from_le_bytes(*word),
        // Fewer than four bytes precede `end`, so pad with zeros.
        None => bytes
            .iter()
            .take(end)
            .fold(0, |word, byte| word >> 8 | u32::from(*byte) << 24),
    };
    let values = (word ^ 0x3030_3030) & (u32::MAX << (32 - 8 * digits));
    let pairs = values.wrapping_mul(10 * 0x100 + 1) >> 8;
    (pairs & 0x00ff_00ff).wrapping_mul(100 * 0x1_0000 + 1) >> 16
}

/// Like [`parse_up_to_4_digits`], for five to eight digits.
#[inline(always)]
fn parse_up_to_8_digits(bytes: &[u8], end: usize, digits: usize) -> u32 {
    10_000 * parse_up_to_4_digits(bytes, end - 4, digits - 4) + parse_up_to_4_digits(bytes, end, 4)
}

/// Parses the remaining text one token at a time.
fn parse_slow(
    text: &str,
    tally: &mut Tally,
    mut output: Option<&mut Vec<u32>>,
    limit: usize,
) -> Result<(), ChannelDataError> {
    let mut emit = |word: u32| {
        if let Some(output) = &mut output {
            output.push(word);
        }
    };
    for token in text.split_ascii_whitespace() {
        let invalid_run = || {
            let reason = format!("{:?} is not the length of a run of zeros", shortened(token));
            ChannelDataError::InvalidValue(reason)
        };
        match parse_count(token).map_err(ChannelDataError::InvalidValue)? {
            Count::Integer(number) => {
                if !tally.add_integers(&[number]) {
                    return Err(invalid_run());
                }
                emit(number);
            }
            Count::Fractional(_) if tally.expects_run_length => return Err(invalid_run()),
            Count::Fractional(value) => {
                tally.add_fractional(value);
                // `parse_count` has checked that the value fits in a `u32`.
                let rounded = value.round() as u32;
                emit(rounded);
                if tally.counted_zeros && rounded == 0 {
                    emit(1);
                }
            }
        }
        if tally.len > limit {
            return Err(ChannelDataError::TooManyChannels);
        }
    }
    if tally.expects_run_length {
        return Err(ChannelDataError::InvalidValue(
            "the data ends in the middle of a run of zeros".to_owned(),
        ));
    }
    Ok(())
}

enum Count {
    Integer(u32),
    Fractional(f64),
}

/// Parses a count in any format: with a fraction, an exponent, a sign or many digits.
fn parse_count(token: &str) -> Result<Count, String> {
    if let Ok(number) = token.parse() {
        return Ok(Count::Integer(number));
    }
    let value: f64 = token
        .parse()
        .map_err(|_| format!("{:?} is not a count", shortened(token)))?;
    if !(0.0..=f64::from(u32::MAX)).contains(&value) {
        return Err(format!("{:?} is negative, too large or not a number", shortened(token)));
    }
    if value.fract() == 0.0 {
        Ok(Count::Integer(value as u32))
    } else {
        Ok(Count::Fractional(value))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection;
    use proptest::prelude::*;

    use super::super::packed::PackedCounts;
    use super::*;

    /// Returns the unpacked counts and their summary.
    fn counts_of(text: &str, counted_zeros: bool) -> Result<(Vec<u32>, ChannelSummary), ChannelDataError> {
        let mut words = Vec::new();
        let summary = parse_channels(text, counted_zeros, Some(&mut words), 100)?;
        let counts = PackedCounts::new(&words, counted_zeros, summary.len).unpack();
        assert_eq!(counts.len(), summary.len);
        Ok((counts, summary))
    }

    #[test]
    fn expands_zero_runs_across_lines() {
        let (counts, summary) = counts_of(" 0 2 5\n 0\n 3 7", true).unwrap();
        assert_eq!(counts, [0, 0, 5, 0, 0, 0, 7]);
        assert_eq!((summary.len, summary.total, summary.fractional), (7, 12, false));
        let (plain, _) = counts_of("0 2 5", false).unwrap();
        assert_eq!(plain, [0, 2, 5]);
        assert_eq!(parse_channels(" 0 2 5\n 0\n 3 7", true, None, 100), Ok(summary));
    }

    #[test]
    fn parses_all_number_formats() {
        let text = "0007\t123456789\r\n4294967295 1e3 +5 2. 4294967295.0\n000000000012";
        let (counts, summary) = counts_of(text, false).unwrap();
        assert_eq!(counts, [7, 123_456_789, u32::MAX, 1_000, 5, 2, u32::MAX, 12]);
        assert_eq!(summary.total, counts.iter().copied().map(u64::from).sum::<u64>());
        for text in ["4294967296", "12x", "1\u{a0}2", "\u{663}", "1-", "--1"] {
            for padded in [
                text.to_owned(),
                format!("{text}          "),
                format!("         {text} 1 2 3 4"),
            ] {
                assert!(parse_channels(&padded, false, None, 100).is_err(), "{padded}");
            }
        }
        assert_eq!(parse_channels(" \n\t", true, None, 100).unwrap().len, 0);
    }

    #[test]
    fn parses_every_digit_count_and_separator() {
        // The smallest and largest number of each length, combined with each separator.
        let numbers: Vec<u64> = (0..=9)
            .flat_map(|digits| [10_u64.pow(digits), 10_u64.pow(digits) - 1])
            .collect();
        for first in &numbers {
            for second in &numbers {
                for space in [" ", "\n", "\t", "\r\n", "   "] {
                    let text = format!("{first}{space}{second:09}{space}{second}");
                    let (counts, _) = counts_of(&text, false).unwrap();
                    let expected = [*first, *second, *second].map(|number| number as u32);
                    assert_eq!(counts, expected, "{text:?}");
                }
            }
        }
    }

    #[test]
    fn fraction_rounding_to_zero_counts_as_one_channel() {
        let (counts, summary) = counts_of("0 2 0.25 3 0.75 0 1", true).unwrap();
        assert_eq!(counts, [0, 0, 0, 3, 1, 0]);
        assert_eq!((summary.len, summary.total, summary.fractional), (6, 4, true));
    }

    #[test]
    fn fractional_counts_are_summed_before_rounding() {
        let (counts, summary) = counts_of("0.4 0.4 0.4 2.000", false).unwrap();
        assert_eq!((summary.total, summary.fractional), (3, true));
        assert_eq!(counts, [0, 0, 0, 2]);
    }

    #[test]
    fn rejects_invalid_counts_and_oversized_runs() {
        for text in ["1 x", "-1", "nan", "inf", "1e99", "0", "0 0", "0 1.5"] {
            assert!(
                matches!(
                    parse_channels(text, true, None, 10),
                    Err(ChannelDataError::InvalidValue(_))
                ),
                "{text}"
            );
        }
        assert_eq!(
            parse_channels("0 11", true, None, 10),
            Err(ChannelDataError::TooManyChannels)
        );
        assert_eq!(
            parse_channels("0 4294967295", true, None, 10),
            Err(ChannelDataError::TooManyChannels)
        );
    }

    /// Generates channel data with the irregular numbers and separators that devices produce.
    fn channel_data() -> impl Strategy<Value = String> {
        let number = prop_oneof![
            6 => Just("0".to_owned()),
            12 => (0_u32..100).prop_map(|number| number.to_string()),
            3 => any::<u32>().prop_map(|number| number.to_string()),
            1 => (any::<u32>(), 1_usize..12).prop_map(|(number, width)| format!("{number:0width$}")),
        ];
        let irregular = prop_oneof![
            60 => Just(None),
            1 => prop_oneof![Just("2.50"), Just("1e2"), Just("x"), Just("-1"), Just("\u{a0}"), Just("+7")].prop_map(Some),
        ];
        let space = prop_oneof![20 => Just(" "), 1 => Just("\n\t  "), 1 => Just("\r\n"), 1 => Just("\u{c}")];
        collection::vec((number, irregular, space), 0..120).prop_map(|tokens| {
            let word = |(number, irregular, space): (String, Option<&str>, &str)| {
                irregular.map_or(number, str::to_owned) + space
            };
            tokens.into_iter().map(word).collect()
        })
    }

    proptest! {
        #[test]
        fn fast_path_matches_slow_path(text in channel_data(), counted_zeros: bool, limit in prop_oneof![Just(50_usize), Just(1 << 40)]) {
            let (mut words, mut expected_words) = (Vec::new(), Vec::new());
            let parsed = parse_channels(&text, counted_zeros, Some(&mut words), limit);
            let mut tally = Tally::new(counted_zeros);
            let expected = parse_slow(&text, &mut tally, Some(&mut expected_words), limit).map(|()| ChannelSummary {
                len: tally.len,
                total: tally.integer_sum + tally.fractional_sum.round() as u64,
                fractional: tally.fractional,
            });
            prop_assert_eq!(&parsed, &expected);
            if parsed.is_ok() {
                prop_assert_eq!(words, expected_words);
            }
        }
    }
}
