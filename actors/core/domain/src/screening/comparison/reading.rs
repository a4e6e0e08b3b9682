//! The words and codes by which two documents' goods are compared.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use crate::freight::declarations::description_words;
use crate::freight::goods_text::{GoodsText, LeadingQualifiers, intake};
use crate::freight::manifest::{GoodsItem, Manifest};

/// Tobacco, explosives and arms. A carrier's imprecise classification does not explain goods of these HS chapters.
const CONTROLLED_CHAPTERS: [&str; 3] = ["24", "36", "93"];

/// How descriptions are read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum TextReading {
    /// Only the goods' words and labelled codes count.
    #[default]
    Parsed,
    /// Like `Parsed`, with `LeadingQualifiers::All`. Used in cluster version 7.
    ParsedV7,
    /// Every word counts, and no code does. Used before cluster version 7.
    Literal,
}

impl TextReading {
    pub(super) fn with_codes(self, manifest: &Manifest) -> Cow<'_, Manifest> {
        match self {
            Self::Parsed | Self::ParsedV7 => intake::with_codes(manifest),
            Self::Literal => Cow::Borrowed(manifest),
        }
    }

    /// Returns the controlled chapters that the item's code or words name.
    pub(super) fn controlled_chapters(self, item: &GoodsItem) -> BTreeSet<&'static str> {
        let coded = CONTROLLED_CHAPTERS
            .into_iter()
            .filter(|chapter| item.commodity_code.starts_with(chapter));
        let leading = match self {
            Self::Parsed => LeadingQualifiers::OtherProducts,
            Self::ParsedV7 | Self::Literal => LeadingQualifiers::All,
        };
        coded
            .chain(GoodsText::read(&item.description).controlled_chapters(leading))
            .collect()
    }

    pub(super) fn names_goods(self, item: &GoodsItem) -> bool {
        match self {
            Self::Parsed | Self::ParsedV7 => GoodsText::read(&item.description).words().next().is_some(),
            Self::Literal => !item.description.is_empty(),
        }
    }

    /// Returns the goods' words. If a description names no goods, all its words count, so that replacing goods with
    /// stock phrases is a change.
    pub(super) fn words(self, item: &GoodsItem) -> Vec<String> {
        let parsed = (self != Self::Literal)
            .then(|| Vec::from_iter(GoodsText::read(&item.description).words().map(str::to_owned)));
        parsed
            .filter(|words| !words.is_empty())
            .unwrap_or_else(|| description_words(item).collect())
    }

    /// Returns the words of `item`, spelt as in `known` where only line breaks differ.
    pub(super) fn words_like(self, item: &GoodsItem, known: &KnownWords) -> Vec<String> {
        if self == Self::Literal {
            return self.words(item);
        } else if let Some(same) = known.by_letters.get(&String::from_iter(description_words(item))) {
            return same.clone();
        }
        let (written, mut fragments) = (Vec::from_iter(description_words(item)), BTreeMap::new());
        for pair in written.windows(2) {
            if let Some(words) = known.spellings.get(&pair.concat()) {
                fragments.extend(pair.iter().map(|fragment| (fragment, words)));
            }
        }
        let respell = |word: String| {
            let words = known.spellings.get(&word).or_else(|| fragments.get(&word).copied());
            words.cloned().unwrap_or_else(|| vec![word])
        };
        self.words(item).into_iter().flat_map(respell).collect()
    }

    pub(super) fn known_words(self, manifest: &Manifest) -> KnownWords {
        let mut known = KnownWords::default();
        for item in &manifest.goods {
            let (words, written) = (self.words(item), Vec::from_iter(description_words(item)));
            known.all.extend(words.iter().cloned());
            for pair in written.windows(2) {
                let goods = Vec::from_iter(pair.iter().filter(|word| known.all.contains(*word)).cloned());
                known
                    .spellings
                    .extend((!goods.is_empty()).then(|| (pair.concat(), goods)));
            }
            known.by_letters.insert(written.concat(), words);
            known.written.extend(written);
        }
        known
            .spellings
            .extend(known.all.iter().map(|word| (word.clone(), vec![word.clone()])));
        known
    }
}

/// The words of a document's goods.
#[derive(Default)]
pub(super) struct KnownWords {
    pub(super) all: BTreeSet<String>,
    /// Includes numbers and stock phrases.
    written: BTreeSet<String>,
    /// The goods' words, each by itself and by what it forms with a neighbour if a line break is removed.
    spellings: BTreeMap<String, Vec<String>>,
    /// Each description's words, by the description without spaces and punctuation.
    by_letters: BTreeMap<String, Vec<String>>,
}

impl KnownWords {
    /// Returns whether the item has a new number, such as a corrected count.
    pub(super) fn lacks_number_in(&self, item: &GoodsItem) -> bool {
        let is_new = |word: String| word.bytes().any(|byte| byte.is_ascii_digit()) && !self.written.contains(&word);
        description_words(item).any(is_new)
            && !self
                .by_letters
                .contains_key(&String::from_iter(description_words(item)))
    }
}
