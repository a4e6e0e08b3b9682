//! Simulates the OCR camera that reads container numbers. It occasionally confuses similar characters or reads nothing.

use portcullis_domain::evidence::Modality;
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{OcrCandidate, Recognition};

use super::seal;
use crate::noise::SeededRng;
use crate::plan::Visit;

/// Share of images with no readable number.
const UNREADABLE_PERMILLE: u32 = 10;
/// Share of readable images whose top candidate is wrong.
const WRONG_PERMILLE: u32 = 20;

pub(super) fn recognise(seed: u64, visit: &Visit) -> Recognition {
    let mut rng = SeededRng::for_reading(seed, &visit.equipment, Modality::Ocr, SampleNo(1));
    let painted = visit.truth.painted.as_str();
    if rng.chance(UNREADABLE_PERMILLE) {
        return Recognition {
            candidates: Vec::new(),
            seal: seal::read_seal(seed, visit),
        };
    }
    let mut candidates = Vec::new();
    let mut add = |text: String, confidence_permille: u64| {
        candidates.push(OcrCandidate {
            text,
            confidence_permille: confidence_permille as u32,
        });
    };
    if rng.chance(WRONG_PERMILLE) {
        let top_confidence = rng.between(450, 850);
        add(misread(&mut rng, painted), top_confidence);
        // The correct number is often the second candidate.
        if rng.chance(700) {
            add(painted.to_owned(), rng.between(200, 440));
        }
    } else {
        let top_confidence = rng.between(860, 998);
        add(painted.to_owned(), top_confidence);
        if rng.chance(200) {
            add(misread(&mut rng, painted), rng.between(20, 1_000 - top_confidence));
        }
    }
    Recognition {
        candidates,
        seal: seal::read_seal(seed, visit),
    }
}

/// Replaces one or two characters with wrong ones, or with `?` for unreadable. The result always differs from `text`.
pub(super) fn misread(rng: &mut SeededRng, text: &str) -> String {
    let mut characters: Vec<char> = text.chars().collect();
    let confusable: Vec<usize> = (0..characters.len())
        .filter(|index| look_alike(characters[*index]).is_some())
        .collect();
    let errors = if rng.chance(800) { 1 } else { 2 };
    let mut changed = Vec::new();
    for _ in 0..errors {
        // 90 % of errors affect characters that have a look-alike.
        let index = if !confusable.is_empty() && rng.chance(900) {
            confusable[rng.below(confusable.len() as u64) as usize]
        } else {
            rng.below(characters.len() as u64) as usize
        };
        if changed.contains(&index) {
            continue;
        }
        changed.push(index);
        let original = characters[index];
        characters[index] = if rng.chance(150) {
            '?'
        } else {
            look_alike(original).unwrap_or_else(|| random_other_char(rng, original))
        };
    }
    characters.into_iter().collect()
}

/// Returns the character that `c` is most often mistaken for.
fn look_alike(c: char) -> Option<char> {
    Some(match c {
        '0' => 'O',
        'O' | 'D' | 'Q' => '0',
        '1' => 'I',
        'I' | 'L' => '1',
        '8' => 'B',
        'B' => '8',
        '5' => 'S',
        'S' => '5',
        '2' => 'Z',
        'Z' => '2',
        '6' => 'G',
        'G' => '6',
        '7' => 'T',
        'T' => '7',
        'U' => 'V',
        'V' => 'U',
        _ => return None,
    })
}

/// Returns a random different character of the same class (digit or letter).
fn random_other_char(rng: &mut SeededRng, c: char) -> char {
    let (first, count) = if c.is_ascii_digit() { (b'0', 10) } else { (b'A', 26) };
    let position = u64::from((c as u8).saturating_sub(first));
    let step = rng.between(1, count - 1);
    char::from(first + ((position + step) % count) as u8)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misread_changes_text_but_not_length() {
        for number in 0..2_000 {
            let mut rng = SeededRng::for_visit(1, "test", number);
            for text in ["QPTU1234567", "WKKU3334449", "DM1234"] {
                let wrong = misread(&mut rng, text);
                assert_ne!(wrong, text);
                assert_eq!(wrong.len(), text.len());
            }
        }
    }

    #[test]
    fn no_character_is_its_own_look_alike() {
        for c in ('A'..='Z').chain('0'..='9') {
            assert_ne!(look_alike(c), Some(c));
        }
    }
}
