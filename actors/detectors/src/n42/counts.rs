//! Parses N42.42 channel data: whitespace-separated counts.
//!
//! Counts make up most of a document, and nearly all are small integers. A fast path parses whole blocks of bytes and
//! handles only integers of up to eight digits. At the first block with anything else, a slow path takes over and
//! handles all number formats and errors. Both feed the same [`Tally`].

use super::values::shortened;

/// Summary of parsed channel data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Channels {
    /// Number of channels.
    pub(super) len: usize,
    /// Sum of all counts, rounded.
    pub(super) total: u64,
    /// Whether any count had a fractional part.
    pub(super) fractional: bool,
}

/// An error in channel data.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum BadCounts {
    /// A value is not a valid count.
    Value(String),
    /// The number of channels exceeds the limit.
    TooMany,
}

/// Parses at most `limit` channels, appending the values to `output` if given. With `counted_zeros`, `0 n` encodes n
/// zeros and stays encoded in `output`. Runs may cross lines.
pub(super) fn channels(
    text: &str,
    counted_zeros: bool,
    mut words: Option<&mut Vec<u32>>,
    limit: usize,
) -> Result<Channels, BadCounts> {
    let mut tally = Tally::new(counted_zeros);
    let read = quick(text.as_bytes(), &mut tally, words.as_deref_mut(), limit);
    let rest = text.get(read..).unwrap_or_default();
    thorough(rest, &mut tally, words, limit)?;
    Ok(Channels {
        len: tally.len,
        total: tally.whole.saturating_add(tally.parts.round() as u64),
        fractional: tally.fractional,
    })
}

/// Running totals of the values parsed so far.
#[derive(Debug, Clone, Copy)]
struct Tally {
    counted_zeros: bool,
    /// The last value was a zero, so the next is its run length.
    zero_waits: bool,
    len: usize,
    whole: u64,
    parts: f64,
    fractional: bool,
}

impl Tally {
    fn new(counted_zeros: bool) -> Self {
        Self {
            counted_zeros,
            zero_waits: false,
            len: 0,
            whole: 0,
            parts: 0.0,
            fractional: false,
        }
    }

    /// Adds integer values. Returns false if a run length is zero.
    ///
    /// Since no valid run length is zero, every zero either starts a run or is an error. The loop is branchless because
    /// zeros are unpredictable.
    #[inline(always)]
    fn take(&mut self, numbers: &[u32]) -> bool {
        let mut all: u64 = 0;
        let (mut runs, mut zeros, mut ends, mut wrong) = (0_u64, 0_usize, 0_usize, false);
        let mut after_zero = self.zero_waits;
        for number in numbers {
            let zero = *number == 0;
            all += u64::from(*number);
            runs += if after_zero { u64::from(*number) } else { 0 };
            zeros += usize::from(zero);
            ends += usize::from(after_zero);
            wrong |= after_zero & zero;
            after_zero = zero;
        }
        if self.counted_zeros {
            let singles = numbers.len().saturating_sub(zeros + ends);
            self.len = self.len.saturating_add(runs as usize).saturating_add(singles);
            self.whole += all - runs;
            self.zero_waits = after_zero;
            return !wrong;
        }
        self.len = self.len.saturating_add(numbers.len());
        self.whole += all;
        true
    }

    fn take_part(&mut self, value: f64) {
        self.fractional = true;
        self.parts += value;
        self.len = self.len.saturating_add(1);
    }
}

/// Block size of the fast path: one byte per bit of a `u64` mask.
const BLOCK: usize = 64;

/// Parses the numbers that end within the leading full blocks. Stops before the first block with unsupported or invalid
/// content. Returns the number of bytes consumed.
fn quick(bytes: &[u8], tally: &mut Tally, mut words: Option<&mut Vec<u32>>, limit: usize) -> usize {
    let mut read = 0;
    for (index, block) in bytes.as_chunks::<BLOCK>().0.iter().enumerate() {
        let Some(mut spaces) = spaces(block) else { break };
        // Each number takes at least two bytes, including its separator.
        let mut numbers = [0_u32; BLOCK / 2];
        let mut found = 0;
        let mut start = read;
        while spaces != 0 {
            let end = index * BLOCK + spaces.trailing_zeros() as usize;
            spaces &= spaces - 1;
            let digits = end - start;
            start = end + 1;
            if digits == 0 {
                continue;
            }
            let number = match digits {
                1..=4 => up_to_4_digits(bytes, end, digits),
                5..=8 => up_to_8_digits(bytes, end, digits),
                _ => return read,
            };
            if let Some(slot) = numbers.get_mut(found) {
                *slot = number;
            }
            found += 1;
        }
        let Some(numbers) = numbers.get(..found) else { break };
        let mut next = *tally;
        if !next.take(numbers) || next.len > limit {
            break;
        }
        *tally = next;
        if let Some(words) = &mut words {
            words.extend_from_slice(numbers);
        }
        read = start;
    }
    read
}

/// Returns a bit mask of the whitespace bytes, with the first byte in the lowest bit. Returns `None` if any other byte
/// is not a digit.
#[inline(always)]
fn spaces(block: &[u8; BLOCK]) -> Option<u64> {
    /// Multiplying by this gathers the low bits of eight bytes into the top byte.
    const GATHER: u64 = 0x0102_0408_1020_4080;
    let mut is_space = [0_u8; BLOCK];
    let mut odd = false;
    for (flag, byte) in is_space.iter_mut().zip(block) {
        let space = (*byte == b' ') | (*byte == b'\n') | (*byte == b'\r') | (*byte == b'\t');
        *flag = u8::from(space);
        odd |= !space & !byte.is_ascii_digit();
    }
    let bits = is_space.as_chunks::<8>().0.iter().rev().fold(0, |bits, eight| {
        bits << 8 | u64::from_le_bytes(*eight).wrapping_mul(GATHER) >> 56
    });
    (!odd).then_some(bits)
}

/// Parses the `digits` digits before `end` using SWAR (D. Lemire, "Number parsing at a gigabyte per second", Softw.
/// Pract. Exp. 51 (2021) 1700). Masks out the preceding bytes, combines adjacent digits into pairs, then combines the
/// pairs.
#[inline(always)]
fn up_to_4_digits(bytes: &[u8], end: usize, digits: usize) -> u32 {
    let four = match bytes.get(..end).and_then(<[u8]>::last_chunk) {
        Some(four) => u32::from_le_bytes(*four),
        // Fewer than four bytes precede `end`, so pad with zeros.
        None => bytes
            .iter()
            .take(end)
            .fold(0, |four, byte| four >> 8 | u32::from(*byte) << 24),
    };
    let values = (four ^ 0x3030_3030) & (u32::MAX << (32 - 8 * digits));
    let pairs = values.wrapping_mul(10 * 0x100 + 1) >> 8;
    (pairs & 0x00ff_00ff).wrapping_mul(100 * 0x1_0000 + 1) >> 16
}

/// Like [`up_to_4_digits`], for five to eight digits.
#[inline(always)]
fn up_to_8_digits(bytes: &[u8], end: usize, digits: usize) -> u32 {
    10_000 * up_to_4_digits(bytes, end - 4, digits - 4) + up_to_4_digits(bytes, end, 4)
}

/// Parses the remaining text one token at a time.
fn thorough(text: &str, tally: &mut Tally, mut words: Option<&mut Vec<u32>>, limit: usize) -> Result<(), BadCounts> {
    let mut keep = |word: u32| {
        if let Some(words) = &mut words {
            words.push(word);
        }
    };
    for token in text.split_ascii_whitespace() {
        let wrong_run = || {
            let why = format!("{:?} is not the length of a run of zeros", shortened(token));
            BadCounts::Value(why)
        };
        match count(token).map_err(BadCounts::Value)? {
            Count::Whole(number) => {
                if !tally.take(&[number]) {
                    return Err(wrong_run());
                }
                keep(number);
            }
            Count::Part(_) if tally.zero_waits => return Err(wrong_run()),
            Count::Part(value) => {
                tally.take_part(value);
                // `parse_count` has checked that the value fits in a `u32`.
                let rounded = value.round() as u32;
                keep(rounded);
                if tally.counted_zeros && rounded == 0 {
                    keep(1);
                }
            }
        }
        if tally.len > limit {
            return Err(BadCounts::TooMany);
        }
    }
    if tally.zero_waits {
        return Err(BadCounts::Value(
            "the data ends in the middle of a run of zeros".to_owned(),
        ));
    }
    Ok(())
}

enum Count {
    Whole(u32),
    Part(f64),
}

/// Parses a count in any format: with a fraction, an exponent, a sign or many digits.
fn count(token: &str) -> Result<Count, String> {
    if let Ok(number) = token.parse() {
        return Ok(Count::Whole(number));
    }
    let value: f64 = token
        .parse()
        .map_err(|_| format!("{:?} is not a count", shortened(token)))?;
    if !(0.0..=f64::from(u32::MAX)).contains(&value) {
        return Err(format!("{:?} is negative, too large or not a number", shortened(token)));
    }
    if value.fract() == 0.0 {
        Ok(Count::Whole(value as u32))
    } else {
        Ok(Count::Part(value))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection;
    use proptest::prelude::*;

    use super::super::packed::PackedCounts;
    use super::*;

    /// Returns the unpacked counts and their summary.
    fn counts_of(text: &str, counted_zeros: bool) -> Result<(Vec<u32>, Channels), BadCounts> {
        let mut words = Vec::new();
        let read = channels(text, counted_zeros, Some(&mut words), 100)?;
        let counts = PackedCounts::new(&words, counted_zeros, read.len).unpack();
        assert_eq!(counts.len(), read.len);
        Ok((counts, read))
    }

    #[test]
    fn runs_of_zeros_are_expanded_also_across_lines() {
        let (counts, read) = counts_of(" 0 2 5\n 0\n 3 7", true).unwrap();
        assert_eq!(counts, [0, 0, 5, 0, 0, 0, 7]);
        assert_eq!((read.len, read.total, read.fractional), (7, 12, false));
        let (plain, _) = counts_of("0 2 5", false).unwrap();
        assert_eq!(plain, [0, 2, 5]);
        assert_eq!(channels(" 0 2 5\n 0\n 3 7", true, None, 100), Ok(read));
    }

    #[test]
    fn short_long_and_odd_spellings_of_counts_are_read_alike() {
        let text = "0007\t123456789\r\n4294967295 1e3 +5 2. 4294967295.0\n000000000012";
        let (counts, read) = counts_of(text, false).unwrap();
        assert_eq!(counts, [7, 123_456_789, u32::MAX, 1_000, 5, 2, u32::MAX, 12]);
        assert_eq!(read.total, counts.iter().copied().map(u64::from).sum::<u64>());
        for text in ["4294967296", "12x", "1\u{a0}2", "\u{663}", "1-", "--1"] {
            for padded in [
                text.to_owned(),
                format!("{text}          "),
                format!("         {text} 1 2 3 4"),
            ] {
                assert!(channels(&padded, false, None, 100).is_err(), "{padded}");
            }
        }
        assert_eq!(channels(" \n\t", true, None, 100).unwrap().len, 0);
    }

    #[test]
    fn counts_of_any_length_are_read_alike_wherever_a_text_ends() {
        // The smallest and largest number of each length, combined with each separator.
        let numbers: Vec<u64> = (0..=9)
            .flat_map(|digits| [10_u64.pow(digits), 10_u64.pow(digits) - 1])
            .collect();
        for first in &numbers {
            for second in &numbers {
                for space in [" ", "\n", "\t", "\r\n", "   "] {
                    let text = format!("{first}{space}{second:09}{space}{second}");
                    let (counts, _) = counts_of(&text, false).unwrap();
                    let wanted = [*first, *second, *second].map(|number| number as u32);
                    assert_eq!(counts, wanted, "{text:?}");
                }
            }
        }
    }

    #[test]
    fn a_fraction_that_rounds_to_nothing_is_one_channel_among_runs_too() {
        let (counts, read) = counts_of("0 2 0.25 3 0.75 0 1", true).unwrap();
        assert_eq!(counts, [0, 0, 0, 3, 1, 0]);
        assert_eq!((read.len, read.total, read.fractional), (6, 4, true));
    }

    #[test]
    fn fractional_counts_are_summed_before_rounding() {
        let (counts, read) = counts_of("0.4 0.4 0.4 2.000", false).unwrap();
        assert_eq!((read.total, read.fractional), (3, true));
        assert_eq!(counts, [0, 0, 0, 2]);
    }

    #[test]
    fn unreadable_counts_and_endless_runs_are_refused() {
        for text in ["1 x", "-1", "nan", "inf", "1e99", "0", "0 0", "0 1.5"] {
            assert!(
                matches!(channels(text, true, None, 10), Err(BadCounts::Value(_))),
                "{text}"
            );
        }
        assert_eq!(channels("0 11", true, None, 10), Err(BadCounts::TooMany));
        assert_eq!(channels("0 4294967295", true, None, 10), Err(BadCounts::TooMany));
    }

    /// Generates channel data with the irregular numbers and separators that devices produce.
    fn spelled() -> impl Strategy<Value = String> {
        let number = prop_oneof![
            6 => Just("0".to_owned()),
            12 => (0_u32..100).prop_map(|number| number.to_string()),
            3 => any::<u32>().prop_map(|number| number.to_string()),
            1 => (any::<u32>(), 1_usize..12).prop_map(|(number, width)| format!("{number:0width$}")),
        ];
        let odd = prop_oneof![
            60 => Just(None),
            1 => prop_oneof![Just("2.50"), Just("1e2"), Just("x"), Just("-1"), Just("\u{a0}"), Just("+7")].prop_map(Some),
        ];
        let space = prop_oneof![20 => Just(" "), 1 => Just("\n\t  "), 1 => Just("\r\n"), 1 => Just("\u{c}")];
        collection::vec((number, odd, space), 0..120).prop_map(|tokens| {
            let word = |(number, odd, space): (String, Option<&str>, &str)| odd.map_or(number, str::to_owned) + space;
            tokens.into_iter().map(word).collect()
        })
    }

    proptest! {
        #[test]
        fn blocks_and_single_numbers_are_read_alike(text in spelled(), counted_zeros: bool, limit in prop_oneof![Just(50_usize), Just(1 << 40)]) {
            let (mut words, mut expected_words) = (Vec::new(), Vec::new());
            let read = channels(&text, counted_zeros, Some(&mut words), limit);
            let mut tally = Tally::new(counted_zeros);
            let expected = thorough(&text, &mut tally, Some(&mut expected_words), limit).map(|()| Channels {
                len: tally.len,
                total: tally.whole + tally.parts.round() as u64,
                fractional: tally.fractional,
            });
            prop_assert_eq!(&read, &expected);
            if read.is_ok() {
                prop_assert_eq!(words, expected_words);
            }
        }
    }
}
