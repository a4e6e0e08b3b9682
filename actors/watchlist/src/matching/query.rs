//! Finds a listed name in a declared text, which may also hold an address or other parties.

use std::borrow::Cow;

use super::name::{self, MAX_WORDS, Name, Role, Word, range};
use super::{Comparison, NameMatch, chance, compare, relate_spans, relate_words, shared_letters};
use crate::list::EntryKind;

/// The cost of matching a part of the text that is delimited by punctuation or a phrase such as "c/o".
const SET_OFF: u8 = 6;
/// The cost of matching undelimited words anywhere in the text.
pub(super) const INSIDE: u8 = 22;
/// The minimum number of distinctive letters in an embedded match of one, two, and three or more words. A legal form
/// counts as a word.
pub(super) const LEAST_LETTERS: [usize; 3] = [12, 8, 5];

/// Up to [`MAX_WORDS`] consecutive words of a text.
pub(crate) struct Passage {
    pub(crate) name: Name,
    /// The word masks that may form a complete name, each with its cost.
    pub(super) parts: Vec<(u32, u8)>,
}

/// A text prepared for matching, as overlapping passages.
pub(crate) struct Query {
    pub(crate) passages: Vec<Passage>,
    /// The text is not expected to name a party; a goods description, for example.
    is_prose: bool,
}

/// Evidence beyond the names that exempts a likely chance match from the penalty.
pub(crate) enum Support {
    None,
    /// The list is too short for chance matches.
    ShortList,
    /// The party and the entry share this country or identifier.
    Shared(String),
}

impl Query {
    pub(crate) fn parse(text: &str) -> Self {
        let (words, cut) = name::words(text);
        let starts = (0..words.len().saturating_sub(MAX_WORDS / 2).max(1)).step_by(MAX_WORDS / 2);
        let passages = starts.map(|start| {
            let end = words.len().min(start + MAX_WORDS);
            let name = Name::of(words[start..end].to_vec(), cut && end == words.len());
            Passage {
                parts: parts(&name, start == 0),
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
            passage.parts.retain(|(set, _)| set & 1 == 0);
        }
        Self { is_prose: true, ..self }
    }

    /// Returns the best match of `listed` in the text, if it scores at least `threshold`.
    pub(crate) fn best_match(
        &self,
        listed: &Name,
        kind: EntryKind,
        weak: bool,
        threshold: u8,
        support: &dyn Fn() -> Support,
    ) -> Option<NameMatch> {
        // Ships can be named after anything, including cargo, so they would produce false positives in prose.
        if self.is_prose && matches!(kind, EntryKind::Vessel | EntryKind::Aircraft) {
            return None;
        }
        let mut best: Option<NameMatch> = None;
        for Passage { name, parts } in &self.passages {
            let related = related(name, listed);
            let set_off = parts
                .iter()
                .copied()
                .filter(|(set, cost)| *cost == 0 || set & related & name.required != 0);
            let inside = runs(name, related).filter(|set| name.letters(*set) >= LEAST_LETTERS[2]);
            for (set, cost) in set_off.chain(inside.map(|set| (set, INSIDE))) {
                let least = best.as_ref().map_or(threshold.max(1), |best| best.score + 1);
                if 100 - cost < least {
                    continue;
                }
                let part = match cost {
                    0 => Cow::Borrowed(name),
                    _ => Cow::Owned(name.part(set)),
                };
                let Some(found) = compare(&part, listed, kind, weak) else {
                    continue;
                };
                let mut score = found.score.saturating_sub(cost);
                let may_be_chance = cost == INSIDE || is_lone_contact(name, set);
                if score < least || may_be_chance && !stands_out(&part, listed, &found) {
                    continue;
                }
                let mut reason = found.reason(&part, listed);
                if cost > 0 {
                    let words = Vec::from_iter(part.words.iter().map(|word| word.written())).join(" ");
                    reason = format!("\"{words}\" is part of a longer text (-{cost}); {reason}");
                }
                let runs_on = set & 1 == 1
                    && name
                        .select(set << 1 & !set)
                        .any(|next| !next.after_break && !next.marker);
                if let Some(why) = chance::reason(&part, listed, kind, &found, cost == INSIDE || runs_on) {
                    match support() {
                        Support::None => {
                            reason = format!("{reason}; {why} (-{})", chance::cost(score));
                            score -= chance::cost(score);
                        }
                        Support::ShortList => {}
                        Support::Shared(detail) => reason = format!("{reason}; same {detail}"),
                    }
                }
                if score >= least {
                    best = Some(NameMatch { score, reason });
                }
            }
        }
        best
    }
}

/// Returns the word masks that may form a complete name, with their costs. A name starts at the start of the text or
/// after a marker such as "c/o". It ends at the end of the text, at a marker, after its legal form, or where an address
/// may begin.
fn parts(name: &Name, begins_text: bool) -> Vec<(u32, u8)> {
    let words = &name.words;
    let whole = range(0, words.len());
    let mut parts = Vec::from_iter((begins_text && whole != 0).then_some((whole, 0)));
    let begins = |at: &usize| match at {
        0 => begins_text,
        _ => words[at - 1].marker,
    };
    for start in (0..words.len()).filter(begins) {
        for end in start + 1..=words.len() {
            let ends = words.get(end).is_none_or(|next| {
                let rest = name.required & !range(0, end);
                let is_separate = next.after_break || next.role == Role::Number && words[end - 1].text.len() > 1;
                let address = is_separate && rest.count_ones() >= 2;
                next.marker || !next.is_legal_form() && (address || words[end - 1].is_legal_form() && rest != 0)
            });
            let set = range(start, end);
            if ends && set != whole && !words[end - 1].marker && set & name.required != 0 {
                parts.push((set, SET_OFF));
            }
        }
    }
    parts
}

/// Returns whether `mask` selects a single required word, without a legal form, after a phrase such as "attn".
fn is_lone_contact(name: &Name, set: u32) -> bool {
    (set & name.required).is_power_of_two()
        && name.select(set >> 1 & !set).any(Word::introduces_contact)
        && !name.select(set).any(Word::is_legal_form)
}

/// Returns the mask of the words in `name` that may pair with a listed word.
fn related(name: &Name, listed: &Name) -> u32 {
    let mut related = 0;
    for a in &name.spans {
        if !a.acronym && listed.spans.iter().any(|b| relate_spans(a, b, true).is_some()) {
            related |= a.words;
        }
    }
    for (a, at) in name.words.iter().zip(0..) {
        let is_related = |b: &Word| relate_words(a, b, true).is_some() || a.abbreviates(b);
        if (name.required & !related) >> at & 1 == 1 && listed.select(listed.required).any(is_related) {
            related |= 1 << at;
        }
    }
    related
}

/// Returns the masks of the maximal word runs that begin and end with a pairable word, and whose required words are all
/// pairable.
fn runs(name: &Name, related: u32) -> impl Iterator<Item = u32> {
    let count = name.words.len();
    let gaps = (0..=count).filter(move |at| *at == count || (name.required & !related) >> at & 1 == 1);
    let mut start = 0;
    gaps.filter_map(move |gap| {
        let run = range(std::mem::replace(&mut start, gap + 1), gap) & related;
        let ends = (run.trailing_zeros(), u32::BITS - run.leading_zeros());
        (run & name.required != 0).then(|| range(ends.0 as usize, ends.1 as usize))
    })
}

/// Returns whether `part` covers the whole listed name and is too distinctive to appear by chance.
fn stands_out(part: &Name, listed: &Name, found: &Comparison) -> bool {
    let paired = found.main.iter().fold(0, |set, pair| set | pair.listed);
    let has_form = |name: &Name| name.words.iter().any(|word| word.is_legal_form());
    let words = found.main.len() + usize::from(has_form(part) && has_form(listed));
    let enough = LEAST_LETTERS[words.clamp(1, 3) - 1];
    listed.required & !paired == 0 && shared_letters(part, listed, &found.main) >= enough
}
