//! Finds a listed name in a declared text, which may also hold an address or other parties.

use std::borrow::Cow;

use portcullis_domain::detail;
use portcullis_domain::detail::{Detail, Value};

use super::name::{self, MAX_WORDS, Name, Role, Word, range_mask};
use super::{Comparison, NameMatch, chance, compare, match_spans, match_words, shared_letters};
use crate::list::EntryKind;

/// The cost (points deducted from the score) of matching a part of the text that is delimited by punctuation or a
/// phrase such as "c/o".
const DELIMITED_COST: u8 = 6;
/// The cost of an *embedded* match: words anywhere in the text, with no delimiter around them.
pub(super) const EMBEDDED_COST: u8 = 22;
/// The minimum number of distinctive letters in an embedded match of one, two, and three or more words. A legal form
/// counts as a word.
pub(super) const MIN_EMBEDDED_LETTERS: [usize; 3] = [12, 8, 5];

/// Up to [`MAX_WORDS`] consecutive words of a text.
pub(crate) struct Passage {
    pub(crate) name: Name,
    /// The runs of words that may form a complete name. Each is a bit mask over the passage's words, with its cost.
    pub(super) parts: Vec<(u32, u8)>,
}

/// A text prepared for matching, as overlapping passages.
pub(crate) struct Query {
    pub(crate) passages: Vec<Passage>,
    /// The text is not expected to name a party; a goods description, for example.
    is_prose: bool,
}

/// A match that looks coincidental normally loses points. This is the reason, if any, to waive that penalty.
pub(crate) enum Corroboration {
    None,
    /// The list is too short for chance matches.
    ShortList,
    /// The party and the entry share this country or identifier.
    Shared(Detail),
}

impl Query {
    pub(crate) fn parse(text: &str) -> Self {
        let (words, may_be_truncated) = name::parse_words(text);
        let starts = (0..words.len().saturating_sub(MAX_WORDS / 2).max(1)).step_by(MAX_WORDS / 2);
        let passages = starts.map(|start| {
            let end = words.len().min(start + MAX_WORDS);
            let name = Name::from_words(words[start..end].to_vec(), may_be_truncated && end == words.len());
            Passage {
                parts: delimited_parts(&name, start == 0),
                name,
            }
        });
        Self {
            passages: passages.collect(),
            is_prose: false,
        }
    }

    /// Treats the text as prose, such as a goods description, whose beginning is no more likely to be a name than any
    /// other part.
    pub(crate) fn into_prose(mut self) -> Self {
        for passage in &mut self.passages {
            passage.parts.retain(|(mask, _)| mask & 1 == 0);
        }
        Self { is_prose: true, ..self }
    }

    /// Returns the best match of `listed` in the text, if it scores at least `threshold`.
    pub(crate) fn best_match(
        &self,
        listed: &Name,
        kind: EntryKind,
        is_weak_alias: bool,
        threshold: u8,
        corroboration: &dyn Fn() -> Corroboration,
    ) -> Option<NameMatch> {
        // Ships can be named after anything, including cargo, so they would produce false positives in prose.
        if self.is_prose && matches!(kind, EntryKind::Vessel | EntryKind::Aircraft) {
            return None;
        }
        let mut best: Option<NameMatch> = None;
        for Passage { name, parts } in &self.passages {
            let pairable = pairable_words(name, listed);
            let delimited = parts
                .iter()
                .copied()
                .filter(|(mask, cost)| *cost == 0 || mask & pairable & name.required_mask != 0);
            let embedded =
                pairable_runs(name, pairable).filter(|mask| name.letter_count(*mask) >= MIN_EMBEDDED_LETTERS[2]);
            for (mask, cost) in delimited.chain(embedded.map(|mask| (mask, EMBEDDED_COST))) {
                let min_score = best.as_ref().map_or(threshold.max(1), |best| best.score + 1);
                if 100 - cost < min_score {
                    continue;
                }
                let part = match cost {
                    0 => Cow::Borrowed(name),
                    _ => Cow::Owned(name.part(mask)),
                };
                let Some(comparison) = compare(&part, listed, kind, is_weak_alias) else {
                    continue;
                };
                let mut score = comparison.score.saturating_sub(cost);
                let may_be_chance = cost == EMBEDDED_COST || is_single_word_contact(name, mask);
                if score < min_score || may_be_chance && !is_distinctive_match(&part, listed, &comparison) {
                    continue;
                }
                let lacks_end_delimiter = mask & 1 == 1
                    && name
                        .words_in(mask << 1 & !mask)
                        .any(|next| !next.after_break && !next.is_party_marker);
                let mut last_reason = None;
                let is_leading_company =
                    mask & 1 == 1 && !self.is_prose && listed.words.iter().any(Word::is_legal_form);
                let may_be_address = cost > 0 && !is_leading_company && !follows_party_marker(name, mask);
                let doubt = if chance::lacks_identifying_number(&part, listed, &comparison) {
                    // Every country has numbered departments, so nothing corroborates this match.
                    Some((detail!("match-chance-other-number"), Corroboration::None))
                } else if may_be_address && chance::shares_only_address_words(&part, listed, &comparison) {
                    Some((detail!("match-chance-address"), corroboration()))
                } else {
                    let embedded = cost == EMBEDDED_COST || lacks_end_delimiter;
                    chance::reason(&part, listed, kind, &comparison, embedded).map(|reason| (reason, corroboration()))
                };
                if let Some((reason, corroboration)) = doubt {
                    match corroboration {
                        Corroboration::None => {
                            last_reason = Some(detail!("match-deduction", reason, points = chance::cost(score)));
                            score -= chance::cost(score);
                        }
                        Corroboration::ShortList => {}
                        Corroboration::Shared(shared) => last_reason = Some(shared),
                    }
                }
                if score >= min_score {
                    let reasons = part_reason(&part, cost)
                        .into_iter()
                        .chain(comparison.reasons(&part, listed));
                    let facts = detail!("match-reasons", reasons = Value::list("; ", reasons.chain(last_reason)));
                    let reason = facts.to_string();
                    best = Some(NameMatch { score, reason, facts });
                }
            }
        }
        best
    }
}

/// Explains the deduction, if any, for matching only a part of the text.
fn part_reason(part: &Name, points: u8) -> Option<Detail> {
    (points > 0).then(|| {
        let words = Vec::from_iter(part.words.iter().map(|word| word.original())).join(" ");
        let reason = detail!("match-in-longer-text", words);
        detail!("match-deduction", reason, points)
    })
}

/// Returns the word masks that may form a complete name, with their costs. A name starts at the start of the text or
/// after a marker such as "c/o". It ends at the end of the text, at a marker, after its legal form, or where an address
/// may begin.
fn delimited_parts(name: &Name, is_first_passage: bool) -> Vec<(u32, u8)> {
    let words = &name.words;
    let whole = range_mask(0, words.len());
    let mut parts = Vec::from_iter((is_first_passage && whole != 0).then_some((whole, 0)));
    let may_start_name = |position: &usize| match position {
        0 => is_first_passage,
        _ => words[position - 1].is_party_marker,
    };
    for start in (0..words.len()).filter(may_start_name) {
        for end in start + 1..=words.len() {
            let may_end_name = words.get(end).is_none_or(|next| {
                let later_required_words = name.required_mask & !range_mask(0, end);
                let is_separate = next.after_break || next.role == Role::Number && words[end - 1].text.len() > 1;
                let may_start_address = is_separate && later_required_words.count_ones() >= 2;
                next.is_party_marker
                    || !next.is_legal_form()
                        && (may_start_address || words[end - 1].is_legal_form() && later_required_words != 0)
            });
            let mask = range_mask(start, end);
            if may_end_name && mask != whole && !words[end - 1].is_party_marker && mask & name.required_mask != 0 {
                parts.push((mask, DELIMITED_COST));
            }
        }
    }
    parts
}

/// Returns whether `mask` selects a one-word name (ignoring particles and numbers) that has no legal form and follows a
/// phrase such as "attn".
fn is_single_word_contact(name: &Name, mask: u32) -> bool {
    (mask & name.required_mask).is_power_of_two()
        && name.words_in(mask >> 1 & !mask).any(Word::introduces_contact)
        && !name.words_in(mask).any(Word::is_legal_form)
}

/// Returns whether the words in `mask` follow a phrase that introduces a party, such as "c/o", and not just a contact.
fn follows_party_marker(name: &Name, mask: u32) -> bool {
    name.words_in(mask >> 1 & !mask)
        .any(|word| word.is_party_marker && !word.introduces_contact())
}

/// Returns the mask of the words in `name` that may pair with a listed word.
fn pairable_words(name: &Name, listed: &Name) -> u32 {
    let mut pairable = 0;
    for a in &name.spans {
        if !a.acronym && listed.spans.iter().any(|b| match_spans(a, b, true).is_some()) {
            pairable |= a.word_mask;
        }
    }
    for (a, position) in name.words.iter().zip(0..) {
        let may_pair = |b: &Word| match_words(a, b, true).is_some() || a.abbreviates(b);
        if (name.required_mask & !pairable) >> position & 1 == 1 && listed.words_in(listed.required_mask).any(may_pair)
        {
            pairable |= 1 << position;
        }
    }
    pairable
}

/// Returns the masks of the maximal word runs that begin and end with a pairable word, and whose required words are all
/// pairable.
fn pairable_runs(name: &Name, pairable: u32) -> impl Iterator<Item = u32> {
    let count = name.words.len();
    let gaps =
        (0..=count).filter(move |position| *position == count || (name.required_mask & !pairable) >> position & 1 == 1);
    let mut start = 0;
    gaps.filter_map(move |gap| {
        let run = range_mask(std::mem::replace(&mut start, gap + 1), gap) & pairable;
        let ends = (run.trailing_zeros(), u32::BITS - run.leading_zeros());
        (run & name.required_mask != 0).then(|| range_mask(ends.0 as usize, ends.1 as usize))
    })
}

/// Returns whether `part` covers the whole listed name and is too distinctive to appear by chance.
fn is_distinctive_match(part: &Name, listed: &Name, comparison: &Comparison) -> bool {
    let paired = comparison
        .required_pairs
        .iter()
        .fold(0, |set, pair| set | pair.listed_mask);
    let has_legal_form = |name: &Name| name.words.iter().any(|word| word.is_legal_form());
    let words = comparison.required_pairs.len() + usize::from(has_legal_form(part) && has_legal_form(listed));
    let min_letters = MIN_EMBEDDED_LETTERS[words.clamp(1, 3) - 1];
    listed.required_mask & !paired == 0 && shared_letters(part, listed, &comparison.required_pairs) >= min_letters
}
