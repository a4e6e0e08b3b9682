//! Compares the container number and door seal read by the cameras with those announced.
//!
//! # Container number model
//! The model compares two hypotheses about the number painted on the container.
//! - *The announced number*. Differences come from OCR errors (`confusion`, `alignment`) or a typo in the announcement.
//!   One read in 200 captures unrelated text.
//! - *Another container's number*, with the same OCR errors. Its check digit is nearly always valid (`numbers`). A
//!   mismatch with a valid check digit therefore suggests another container, and one with an invalid digit suggests a
//!   misread.
//!
//! The check digit alone proves little. It cannot distinguish letters that are equal modulo 11 (`S` and `I`, `M` and
//! `C`, ...), it misses about 2 % of other single errors, and some real containers carry a wrong digit.
//!
//! The candidates of one read are mutually exclusive, so their likelihoods are averaged, weighted by confidence. Half
//! of the residual probability is assigned to numbers similar to the candidates, and half is treated as uninformative.
//!
//! Reads of the same container share paint, dirt and lighting. The sum of their n log-likelihoods is therefore scaled
//! by 1 / (1 + 0.5 (n - 1)), which is exact for Gaussian errors with an assumed correlation of 0.5.
//!
//! Some compliant containers are announced under the wrong number. Undeclared goods often arrive in the announced
//! container, or in one repainted with its number. A match is therefore weak evidence, and a mismatch is not proof.

mod alignment;
mod confusion;
mod differences;
mod numbers;
mod seal;

use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::evidence::{Ability, ThreatFamily, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{Candidate, Recognition};

use self::confusion::Sight;
use self::differences::differences;
use self::numbers::{Numbers, Text};
use crate::interpretation::{Interpretation, WEIGHT_CAP, log_sum, milli_decibans};

/// Name and version of this interpreter.
pub const VERSION: &str = "ocr-match/2";

/// A read is ignored unless a candidate has at least this confidence, in thousandths.
pub const CONFIDENCE_MIN: u32 = 300;
/// Maximum number of camera reads combined per pass. Further reads are ignored.
pub const LOOKS_MAX: usize = 16;
/// Maximum candidates per read. The most confident are used.
const CANDIDATES_MAX: usize = 16;

/// Assumed probability that a compliant container is not the announced one, because of a mix-up at the depot.
const MIXED_UP_SHARE: f64 = 0.002;
/// Probability that a container with undeclared goods is not the announced one. No data is published, so the prior is
/// uninformative.
const SWAPPED_SHARE: f64 = 0.5;
/// Assumed fraction of a read's residual probability that is uninformative. The rest goes to numbers similar to the
/// candidates.
const UNRELATED_SHARE: f64 = 0.5;
/// Assumed correlation between the errors of reads of the same container.
const LOOKS_CORRELATION: f64 = 0.5;
/// The likelihood ratio at which a hypothesis is accepted.
const DECISIVE: f64 = 10.0;

/// Compares all camera reads of a pass with the announced number and declared seals. The order of reads and candidates
/// does not matter.
pub fn interpret(recognitions: &[Recognition], announced: &EquipmentId, manifest: &Manifest) -> Interpretation {
    let recognitions = recognitions.get(..LOOKS_MAX).unwrap_or(recognitions);
    let mut seen = number(recognitions, announced);
    let seals = seal::interpret(recognitions, manifest);
    for (family, weight) in seals.weights {
        let sum = seen.weights.of(family).saturating_add(weight);
        seen.weights = seen.weights.with(family, sum.clamp(-WEIGHT_CAP, WEIGHT_CAP));
    }
    seen.findings.extend(seals.findings);
    seen
}

/// One evaluated camera read of the container number.
struct Look {
    /// Candidates and their probabilities, most confident first. Ties are ordered by text.
    texts: Vec<(Text, f64)>,
    /// One minus the total probability of the candidates.
    doubt: f64,
    /// Likelihood ratio for each variant of the announced number, including the residual probability.
    factors: Vec<f64>,
    /// Likelihood ratio of the announced number against another number, excluding the residual probability.
    as_read: f64,
    /// Whether a sufficiently confident candidate equals the announced number.
    exact: bool,
}

impl Look {
    fn new(candidates: &[Candidate], numbers: &Numbers) -> Option<Self> {
        let (texts, doubt) = texts(candidates)?;
        let sure = 1.0 - doubt;
        let mut factors = vec![0.0; numbers.ways().count()];
        let mut as_read = 0.0;
        for (text, share) in &texts {
            // A partial number is never evidence of a different container.
            let least = if text.is_whole() { 0.0 } else { 1.0 };
            let sharp = numbers.factors(text, Sight::Sharp);
            let blurred = numbers.factors(text, Sight::Blurred);
            for ((sum, sharp), blurred) in factors.iter_mut().zip(&sharp).zip(&blurred) {
                let near = doubt * (1.0 - UNRELATED_SHARE) * share / sure;
                *sum += share * sharp.max(least) + near * blurred.max(least);
            }
            let of_all: f64 = numbers.ways().zip(&sharp).map(|(share, factor)| share * factor).sum();
            as_read += share / sure * of_all.max(least);
        }
        for sum in &mut factors {
            *sum += doubt * UNRELATED_SHARE;
        }
        let exact = texts
            .iter()
            .any(|(text, share)| *share >= least_share() && text.symbols == numbers.symbols());
        Some(Self {
            texts,
            doubt,
            factors,
            as_read,
            exact,
        })
    }

    fn best(&self) -> Option<&Text> {
        self.texts.first().map(|(text, _)| text)
    }
}

fn least_share() -> f64 {
    f64::from(CONFIDENCE_MIN) / 1_000.0
}

/// Returns the legible candidates with their probabilities, and the residual probability. Returns `None` if no
/// candidate is confident enough.
fn texts(candidates: &[Candidate]) -> Option<(Vec<(Text, f64)>, f64)> {
    let mut legible: Vec<(Text, f64)> = candidates
        .iter()
        .filter_map(|one| {
            Some((
                Text::of(&one.text)?,
                f64::from(one.confidence_permille.min(1_000)) / 1_000.0,
            ))
        })
        .filter(|(_, share)| *share > 0.0)
        .collect();
    legible.sort_by(|a, b| b.1.total_cmp(&a.1).then_with(|| a.0.cmp(&b.0)));
    legible.truncate(CANDIDATES_MAX);
    if legible.first().is_none_or(|(_, share)| *share < least_share()) {
        return None;
    }
    // If a reader scores candidates independently, the confidences can sum to more than 1.
    let total: f64 = legible.iter().map(|(_, share)| share).sum::<f64>().max(1.0);
    for (_, share) in &mut legible {
        *share /= total;
    }
    let doubt = (1.0 - legible.iter().map(|(_, share)| share).sum::<f64>()).clamp(0.0, 1.0);
    Some((legible, doubt))
}

fn number(recognitions: &[Recognition], announced: &EquipmentId) -> Interpretation {
    let numbers = Numbers::new(announced);
    let mut looks: Vec<Look> = recognitions
        .iter()
        .filter_map(|recognition| Look::new(&recognition.candidates, &numbers))
        .collect();
    // Floating-point sums depend on order, so sort to make the result independent of the input order.
    looks.sort_by(|a, b| {
        a.texts
            .iter()
            .map(|(text, _)| text)
            .cmp(b.texts.iter().map(|(text, _)| text))
            .then(a.doubt.total_cmp(&b.doubt))
    });
    if looks.is_empty() {
        let count: usize = recognitions.iter().map(|one| one.candidates.len()).sum();
        let detail = format!("{count} candidates, none readable with enough confidence");
        return Interpretation {
            weights: Weights::ZERO,
            ability: Ability::Shielded,
            findings: vec![Finding::new(FindingCode::OcrUnreadable, "ocr", detail)],
        };
    }
    let announced_ratio = combine(&looks, &numbers);
    let comparable = Iso6346::of(announced.as_str()) != Iso6346::Other;
    let (ability, findings) = judge(&looks, announced_ratio.exp(), announced, &numbers, comparable);
    // If the announced id is not a container number (a trailer's plate, for example), a mismatch is not evidence.
    let high = if comparable { WEIGHT_CAP } else { 0 };
    let weight = milli_decibans(log_ratio(announced_ratio), -WEIGHT_CAP, high);
    Interpretation {
        weights: Weights::ZERO.with(ThreatFamily::Undeclared, weight),
        ability,
        findings,
    }
}

/// Returns the natural log-likelihood ratio of the announced number (possibly mistyped) against another number, over
/// all reads.
fn combine(looks: &[Look], numbers: &Numbers) -> f64 {
    let scale = scale(looks.len());
    let ways: Vec<f64> = numbers
        .ways()
        .enumerate()
        .map(|(way, share)| {
            let sum: f64 = looks
                .iter()
                .map(|look| look.factors.get(way).copied().unwrap_or(1.0).ln())
                .sum();
            share.ln() + scale * sum
        })
        .collect();
    log_sum(&ways)
}

/// Returns the factor that discounts a sum of log-likelihoods for correlated errors.
fn scale(looks: usize) -> f64 {
    1.0 / (1.0 + (looks.max(1) - 1) as f64 * LOOKS_CORRELATION)
}

/// Converts the natural log-likelihood ratio of the announced number into that of undeclared goods.
fn log_ratio(announced: f64) -> f64 {
    let honest = log_sum(&[(1.0 - MIXED_UP_SHARE).ln() + announced, MIXED_UP_SHARE.ln()]);
    log_sum(&[(1.0 - SWAPPED_SHARE).ln(), SWAPPED_SHARE.ln() - honest])
}

/// Returns how clearly the number was read, and the findings for the officer.
fn judge(
    looks: &[Look],
    ratio: f64,
    announced: &EquipmentId,
    numbers: &Numbers,
    comparable: bool,
) -> (Ability, Vec<Finding>) {
    let another = looks.iter().find(|look| look.as_read <= 1.0 / DECISIVE);
    let exact = looks.iter().any(|look| look.exact);
    let Some(shown) = another.or_else(|| looks.first()) else {
        return (Ability::Shielded, Vec::new());
    };
    let Some(read) = shown.best() else {
        return (Ability::Shielded, Vec::new());
    };
    if exact && another.is_none() {
        return (Ability::Clear, Vec::new());
    }
    let mut findings = Vec::new();
    if let Some(digit) = read.check_digit.filter(|digit| !digit.fits) {
        let detail = format!("read {read}, whose check digit should be {}", digit.expected);
        findings.push(Finding::new(FindingCode::CheckDigitWrong, "ocr", detail));
    }
    let mut detail = format!("read {read}, announced {announced}");
    let (ability, code) = match another {
        Some(_) if exact || ratio >= DECISIVE => {
            detail.push_str("; reads of this container disagree, so check the images");
            (Ability::Degraded, FindingCode::OcrUncertain)
        }
        Some(_) if !comparable => {
            detail.push_str(", which is not an ISO 6346 number and cannot be compared");
            (Ability::Degraded, FindingCode::OcrMismatch)
        }
        Some(_) => {
            let seen = ratio <= 1.0 / DECISIVE;
            detail.push_str(&differences(&read.symbols, numbers.symbols()));
            let ability = if seen { Ability::Clear } else { Ability::Degraded };
            (ability, FindingCode::OcrMismatch)
        }
        None => {
            detail.push_str(&differences(&read.symbols, numbers.symbols()));
            (Ability::Degraded, FindingCode::OcrUncertain)
        }
    };
    findings.push(Finding::new(code, "ocr", detail));
    (ability, findings)
}

#[cfg(test)]
mod tests;
