//! Compares the seal on the container doors with the declared seals.
//!
//! Smugglers who add drugs in transit must break the seal, although many replace it with a clone that cameras cannot
//! detect. Undeclared goods are usually loaded at origin, under the declared seal. Compliant containers can also have a
//! mismatched seal, after a customs or veterinary inspection en route or because of a typo. All probabilities are
//! assumptions, since no data is published.
//!
//! Reads of the same seal have correlated errors, so only the most suspicious read is used.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{Recognition, SealReading, SealState};

use super::alignment::likelihood;
use super::confusion::{Character, Sight, Symbol};
use super::numbers::Text;
use super::{DECISIVE, texts};
use crate::interpretation::{WEIGHT_CAP, milli_decibans};

/// Probability that a compliant container's seal differs from those declared.
const HONEST_OTHER: f64 = 0.03;
/// Probability that a compliant container's declared seal is broken or missing.
const HONEST_OPEN: f64 = 0.005;
/// Maximum number of declared seals to compare. A declaration can list a hundred.
const SEALS_MAX: usize = 16;

/// Seal anomaly rates for containers that carry a threat of `family`.
struct Habit {
    family: ThreatFamily,
    /// Probability that the seal matches none of those declared.
    other: f64,
    /// Probability that the seal is broken or missing.
    open: f64,
}

const HABITS: [Habit; 2] = [
    Habit {
        family: ThreatFamily::Narcotics,
        other: 0.20,
        open: 0.04,
    },
    Habit {
        family: ThreatFamily::Undeclared,
        other: 0.10,
        open: 0.03,
    },
];

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(super) struct Seals {
    /// Weight for each affected threat family, in milli-decibans.
    pub(super) weights: Vec<(ThreatFamily, i32)>,
    pub(super) findings: Vec<Finding>,
}

impl Seals {
    fn heaviest(&self) -> i32 {
        self.weights.iter().map(|(_, weight)| *weight).max().unwrap_or(i32::MIN)
    }
}

/// Compares the seal readings with the declared seals. Returns empty evidence if none was declared.
pub(super) fn interpret(recognitions: &[Recognition], manifest: &Manifest) -> Seals {
    let declared: Vec<Text> = manifest
        .seals
        .iter()
        .take(SEALS_MAX)
        .filter_map(|seal| Text::of(seal))
        .collect();
    if declared.is_empty() {
        return Seals::default();
    }
    let mut looks: Vec<Seals> = recognitions
        .iter()
        .filter_map(|recognition| recognition.seal.as_ref())
        .map(|seal| look(seal, &declared))
        .collect();
    // Break ties by findings, so that the input order does not matter.
    looks.sort_by(|a, b| {
        b.heaviest()
            .cmp(&a.heaviest())
            .then_with(|| a.findings.cmp(&b.findings))
    });
    looks.into_iter().next().unwrap_or_default()
}

fn look(seal: &SealReading, declared: &[Text]) -> Seals {
    let names = || {
        let names: Vec<String> = declared.iter().map(Text::to_string).collect();
        names.join(", ")
    };
    let open = |code, what: &str| Seals {
        weights: weights(|habit| habit.open / HONEST_OPEN),
        findings: vec![Finding::new(code, "seal", format!("{what}; declared {}", names()))],
    };
    match seal.state {
        SealState::Broken => return open(FindingCode::SealBroken, "the seal is broken or open"),
        SealState::Absent => return open(FindingCode::SealAbsent, "there is no seal on the doors"),
        SealState::Intact => {}
    }
    let Some((read, doubt)) = texts(&seal.candidates) else {
        let detail = format!(
            "{} candidates, none readable; declared {}",
            seal.candidates.len(),
            names()
        );
        return Seals {
            weights: Vec::new(),
            findings: vec![Finding::new(FindingCode::SealUnreadable, "seal", detail)],
        };
    };
    // Likelihood ratio of a declared seal against any other. The residual probability has a neutral ratio of 1.
    let as_read: f64 = read.iter().map(|(text, share)| share * factor(text, declared)).sum();
    let ratio = as_read + doubt;
    let mut findings = Vec::new();
    if as_read <= (1.0 - doubt) / DECISIVE
        && let Some((text, _)) = read.first()
    {
        let detail = format!("read {text}, declared {}", names());
        findings.push(Finding::new(FindingCode::SealDiffers, "seal", detail));
    }
    Seals {
        weights: weights(|habit| {
            ((1.0 - habit.other) * ratio + habit.other) / ((1.0 - HONEST_OTHER) * ratio + HONEST_OTHER)
        }),
        findings,
    }
}

fn weights(ratio: impl Fn(&Habit) -> f64) -> Vec<(ThreatFamily, i32)> {
    HABITS
        .iter()
        .map(|habit| (habit.family, milli_decibans(ratio(habit).ln(), -WEIGHT_CAP, WEIGHT_CAP)))
        .collect()
}

/// Returns the likelihood ratio of `text` for a declared seal, against a random alphanumeric seal of the same length.
fn factor(text: &Text, declared: &[Text]) -> f64 {
    let painted = |seal: &Text| -> Vec<Character> {
        seal.symbols
            .iter()
            .map(|symbol| Character::painted(*symbol, Sight::Sharp))
            .collect()
    };
    let any = Character::any_of(Symbol::digits().chain(Symbol::letters()), Sight::Sharp);
    let other = likelihood(&vec![any; text.symbols.len()], &text.symbols);
    let announced: f64 = declared
        .iter()
        .map(|seal| likelihood(&painted(seal), &text.symbols))
        .sum();
    announced / declared.len().max(1) as f64 / other
}

#[cfg(test)]
mod tests {
    use portcullis_domain::reading::Candidate;

    use super::*;

    fn seen(state: SealState, text: &str, confidence_permille: u32) -> Recognition {
        Recognition {
            seal: Some(SealReading {
                state,
                candidates: vec![Candidate {
                    text: text.to_owned(),
                    confidence_permille,
                }],
            }),
            ..Recognition::default()
        }
    }

    fn declared() -> Manifest {
        Manifest {
            seals: vec!["SL0012345".into(), "EU-884411".into()],
            ..Manifest::default()
        }
    }

    fn weight(seals: &Seals, family: ThreatFamily) -> i32 {
        seals.weights.iter().find(|(one, _)| *one == family).unwrap().1
    }

    #[test]
    fn a_declared_seal_says_little_even_if_a_character_is_misread() {
        for text in ["SL0012345", "SLOO12345", "eu 884411", "SL001234"] {
            let seals = interpret(&[seen(SealState::Intact, text, 900)], &declared());
            assert!(
                (-1_000..0).contains(&weight(&seals, ThreatFamily::Narcotics)),
                "{text}: {seals:?}"
            );
            assert!(seals.findings.is_empty(), "{seals:?}");
        }
    }

    #[test]
    fn another_seal_weighs_for_narcotics_more_than_for_undeclared_goods() {
        let seals = interpret(&[seen(SealState::Intact, "QX7755119", 950)], &declared());
        let (narcotics, undeclared) = (
            weight(&seals, ThreatFamily::Narcotics),
            weight(&seals, ThreatFamily::Undeclared),
        );
        assert!(narcotics > undeclared && undeclared > 2_000, "{seals:?}");
        assert!(narcotics < 9_000, "{seals:?}");
        assert_eq!(seals.findings[0].code, FindingCode::SealDiffers);
    }

    #[test]
    fn an_open_seal_weighs_as_much_as_the_stated_shares_say() {
        for (state, code) in [
            (SealState::Broken, FindingCode::SealBroken),
            (SealState::Absent, FindingCode::SealAbsent),
        ] {
            let seals = interpret(&[seen(state, "", 0)], &declared());
            // 0.04 against 0.005 is 9.03 decibans.
            assert_eq!(weight(&seals, ThreatFamily::Narcotics), 9_031);
            assert_eq!(seals.findings[0].code, code);
        }
    }

    #[test]
    fn a_seal_that_cannot_be_read_says_nothing_and_it_is_said() {
        let seals = interpret(&[seen(SealState::Intact, "????", 900)], &declared());
        assert!(seals.weights.is_empty());
        assert_eq!(seals.findings[0].code, FindingCode::SealUnreadable);
    }

    #[test]
    fn without_a_declared_seal_or_a_look_at_it_there_is_nothing_to_compare() {
        let look = seen(SealState::Broken, "", 0);
        assert_eq!(interpret(&[look], &Manifest::default()), Seals::default());
        assert_eq!(interpret(&[Recognition::default()], &declared()), Seals::default());
    }

    #[test]
    fn of_two_looks_the_one_that_speaks_most_for_a_threat_counts_whichever_came_first() {
        let looks = [
            seen(SealState::Broken, "", 0),
            seen(SealState::Intact, "SL0012345", 990),
        ];
        let reversed = [looks[1].clone(), looks[0].clone()];
        assert_eq!(interpret(&looks, &declared()), interpret(&reversed, &declared()));
        assert_eq!(interpret(&looks, &declared()).findings[0].code, FindingCode::SealBroken);
    }
}
