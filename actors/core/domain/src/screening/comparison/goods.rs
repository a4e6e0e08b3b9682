//! Distinguishes a real change of declared goods from a minor correction.
//!
//! Commodity codes follow the Harmonised System (HS): the first two digits are the *chapter*, and the first four the
//! *heading*.

use std::cell::OnceCell;
use std::collections::BTreeSet;

use super::TextReading;
use crate::base::codec::to_bytes;
use crate::base::detail::legacy;
use crate::base::detail::{Detail, Value};
use crate::base::finding::DETAIL_MAX;
use crate::base::id::Digest;
use crate::freight::declarations::declares_goods;
use crate::freight::document::DocumentKind;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{GoodsItem, Manifest};
use crate::screening::policy::Difference;

/// Tobacco, chemicals, medicines, explosives and arms. In these HS chapters, two senders have to agree on the heading.
const SENSITIVE_CHAPTERS: [&str; 6] = ["24", "28", "29", "30", "36", "93"];
/// The minimum length of a word for a match or near match to be meaningful. Shorter words often match, or differ by one
/// letter, by chance.
const MIN_SIGNIFICANT_WORD_LEN: usize = 5;
/// At most this many new words are treated as typos. Also bounds the running time.
const TYPOS_MAX: usize = 8;

/// How closely goods must match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Strictness {
    /// Every word must match. Used when a sender revises its own text.
    Strict,
    /// Like `Strict`, but a matching code allows other words. Used when a second document describes the same load.
    CodeOrWords,
    /// One word or the HS chapter must match. Used for texts from different senders.
    Loose,
    /// Descriptions are not compared, because the goods will be scanned anyway.
    CodesOnly,
}

/// Returns the most severe difference between the goods in `new` and in `known`, with a description.
pub(super) fn worst_difference(
    new: &Manifest,
    known: &Manifest,
    strictness: Strictness,
    reading: TextReading,
) -> Option<(Difference, Detail)> {
    let (new, known) = (&*reading.with_codes(new), &*reading.with_codes(known));
    let codes = BTreeSet::from_iter(codes(known));
    let known_words = reading.known_words(known);
    let vocabulary = &known_words.all;
    let matches_known_code = |code: &str, digits: usize| {
        let has_same_prefix = |other: &&str| code.bytes().zip(other.bytes()).take(digits).all(|(a, b)| a == b);
        codes.iter().any(has_same_prefix)
    };
    let has_known_words = known.goods.iter().any(|item| reading.names_goods(item));
    let known_chapters = OnceCell::new();
    let controlled_chapters = |item: &GoodsItem| reading.controlled_chapters(item);
    let names_new_controlled_goods = |item: &GoodsItem| {
        let known =
            || known_chapters.get_or_init(|| BTreeSet::from_iter(known.goods.iter().flat_map(controlled_chapters)));
        controlled_chapters(item)
            .iter()
            .any(|chapter| !known().contains(chapter))
    };
    let mut typo_budget = 0..TYPOS_MAX;
    let mut classify = |item: &GoodsItem| {
        let code = item.commodity_code.as_str();
        let mut code_difference = None;
        if !code.is_empty() && !codes.is_empty() {
            let is_loose =
                strictness == Strictness::Loose && !SENSITIVE_CHAPTERS.iter().any(|chapter| code.starts_with(chapter));
            let kind = if matches_known_code(code, if is_loose { 2 } else { 4 }) {
                Difference::Correction
            } else {
                Difference::Goods
            };
            code_difference = (!matches_known_code(code, usize::MAX)).then_some(kind);
            if kind == Difference::Goods || reading == TextReading::Literal || strictness == Strictness::CodesOnly {
                return code_difference;
            } else if names_new_controlled_goods(item) {
                return Some(Difference::Goods);
            }
            // A code that is left in a revised item does not vouch for the new words beside it. A corrected code
            // usually comes with its own wording.
            if strictness != Strictness::Strict
                || code_difference.is_some()
                || !has_known_words
                || !reading.names_goods(item)
            {
                return code_difference;
            }
        }
        let (shared, unknown): (Vec<_>, Vec<_>) = reading
            .words_like(item, &known_words)
            .into_iter()
            .partition(|word| vocabulary.contains(word));
        let mut is_typo = |word: &String| {
            word.bytes().all(|byte| byte.is_ascii_digit())
                || (typo_budget.next().is_some() && vocabulary.iter().any(|known| is_misspelling_of(word, known)))
        };
        let word_difference = match strictness {
            Strictness::CodesOnly => None,
            _ if vocabulary.is_empty() || (shared.is_empty() && unknown.is_empty()) => {
                (strictness == Strictness::Loose && !code.is_empty()).then_some(Difference::Goods)
            }
            _ if unknown.is_empty() => known_words.lacks_number_in(item).then_some(Difference::Correction),
            Strictness::Loose
                if vocabulary.iter().all(|word| shared.contains(word))
                    || shared.iter().any(|word| word.len() >= MIN_SIGNIFICANT_WORD_LEN) =>
            {
                Some(Difference::Correction)
            }
            _ if unknown.iter().all(&mut is_typo) => Some(Difference::Correction),
            _ => Some(Difference::Goods),
        };
        word_difference.max(code_difference)
    };
    let differences = Vec::from_iter(new.goods.iter().filter_map(|item| Some((classify(item)?, item))));
    let (worst, first) = *differences.iter().rev().max_by_key(|(kind, _)| *kind)?;
    let worst_items = differences
        .iter()
        .filter(|(kind, item)| *kind == worst && !item.commodity_code.is_empty());
    let new_codes = BTreeSet::from_iter(worst_items.map(|(_, item)| item.commodity_code.as_str()));
    let detail = match new_codes.is_empty() {
        true => detail!(
            "goods-new-description",
            description = format!("{:?}", first.description.as_str())
        ),
        false => detail!("goods-new-codes", codes = Value::list(", ", &new_codes)),
    };
    // The detail text must be unique to these goods. Otherwise an officer's acceptance of one change would also cover
    // later, different changes.
    let changed_items = Vec::from_iter(
        differences
            .iter()
            .map(|(_, item)| (item.commodity_code.clone(), item.description.clone())),
    );
    match changed_items.len() > 1 || legacy::text(&detail).len() > DETAIL_MAX / 2 {
        true => Some((
            worst,
            detail!(
                "goods-several-items",
                count = changed_items.len(),
                digest = format!("{:.8}", Digest::of(&to_bytes(&changed_items)).to_string()),
                example = detail
            ),
        )),
        false => Some((worst, detail)),
    }
}

fn codes(manifest: &Manifest) -> impl Iterator<Item = &str> {
    let all = manifest.goods.iter().map(|item| item.commodity_code.as_str());
    all.filter(|code| !code.is_empty())
}

/// Returns whether `word` is a prefix of `known`, or differs from it by one inserted, deleted or changed letter.
fn is_misspelling_of(word: &str, known: &str) -> bool {
    let (long, short) = (word.len().max(known.len()), word.len().min(known.len()));
    let common_prefix = word.bytes().zip(known.bytes()).take_while(|(a, b)| a == b).count();
    let common_suffix = word
        .bytes()
        .rev()
        .zip(known.bytes().rev())
        .take_while(|(a, b)| a == b)
        .count();
    known.starts_with(word)
        || (long >= MIN_SIGNIFICANT_WORD_LEN && (common_prefix + common_suffix).min(short) + 1 >= long)
}

/// Compares each declaration and outbound manifest with the carrier's manifests, and describes each disagreement.
///
/// Carriers often give a code only for the main goods, so one shared class is no disagreement, and nor are goods
/// without a code. [`Coverage`](super::Coverage) judges those cases. A bare chapter matches all its headings.
pub(super) fn disagreements(
    documents: &[PackedManifest],
    by_heading: bool,
    reading: TextReading,
) -> impl Iterator<Item = Detail> {
    let classes = vec![OnceCell::new(); documents.len()];
    documents.iter().enumerate().filter_map(move |(index, document)| {
        let is_declaration = match DocumentKind::of(document) {
            DocumentKind::Declaration => true,
            DocumentKind::CargoManifest if document.routing.is_outbound() => false,
            _ => return None,
        };
        let covers_same_cargo = |other: &usize| {
            let other = &documents[*other];
            let (left, right) = (&document.routing, &other.routing);
            DocumentKind::of(other) == DocumentKind::CargoManifest
                && match is_declaration {
                    true => left.bills.is_empty() || right.bills.is_empty() || left.shares_bill(right),
                    false => right.inbound.is_some(),
                }
        };
        let classes_of = |indices: Vec<usize>| {
            let mut all = BTreeSet::new();
            for at in indices {
                let own = classes[at].get_or_init(|| hs_classes(&documents[at], by_heading, reading));
                all.extend(own.as_ref()?.iter().map(String::as_str));
            }
            Some(all).filter(|all| !all.is_empty())
        };
        let carrier_classes = classes_of((0..documents.len()).filter(covers_same_cargo).collect())?;
        let stated_classes = classes_of(vec![index])?;
        let is_stated = |class: &&str| {
            stated_classes
                .iter()
                .any(|other| class.starts_with(other) || other.starts_with(class))
        };
        (!carrier_classes.iter().any(is_stated)).then(|| {
            let [carrier_classes, stated_classes] =
                [&carrier_classes, &stated_classes].map(|classes| Vec::from_iter(classes.iter().copied()).join(", "));
            let other = if is_declaration {
                detail!("compared-declaration")
            } else {
                detail!("compared-outbound-manifest")
            };
            detail!(
                "goods-classes-differ",
                manifest_codes = carrier_classes,
                other,
                other_codes = stated_classes
            )
        })
    })
}

/// Returns the goods' HS headings or, without `by_heading`, their chapters unless those are sensitive. Returns `None`
/// if any item lacks a code.
fn hs_classes(document: &Manifest, by_heading: bool, reading: TextReading) -> Option<BTreeSet<String>> {
    let class = |item: &GoodsItem| {
        let code = item.commodity_code.as_str();
        let chapter = code.get(..2)?;
        Some(
            code.get(..4)
                // No heading ends in 00; such a code is a chapter padded with zeros.
                .filter(|heading| (by_heading && !heading.ends_with("00")) || SENSITIVE_CHAPTERS.contains(&chapter))
                .unwrap_or(chapter)
                .to_owned(),
        )
    };
    if !declares_goods(document) {
        return Some(BTreeSet::new());
    }
    // Skip items that only carry an additional UN number or stock phrases.
    let is_goods = |item: &&GoodsItem| !item.commodity_code.is_empty() || reading.names_goods(item);
    reading
        .with_codes(document)
        .goods
        .iter()
        .filter(is_goods)
        .map(class)
        .collect()
}
