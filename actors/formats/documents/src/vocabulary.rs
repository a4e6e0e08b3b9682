//! The words that lists use for headers, values and countries, in every supported language.
//!
//! A *term* is a meaning, such as `status.empty`, and its *group* is the part before the dot. The files in this crate's
//! `vocabulary` folder list each term's spellings. All languages apply at once, because real lists mix them.

use std::collections::{HashMap, HashSet};
use std::sync::LazyLock;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

use crate::decimal::ascii_digits;

macro_rules! languages {
    ($($language:literal),*) => {
        &[$(($language, [
            include_str!(concat!("../vocabulary/", $language, "/containers.txt")),
            include_str!(concat!("../vocabulary/", $language, "/countries.txt")),
            include_str!(concat!("../vocabulary/", $language, "/tables.txt")),
        ])),*]
    };
}

const LANGUAGES: &[(&str, [&str; 3])] = languages!("en", "fr", "es", "pt", "de", "ar");
/// Longer text is not looked up, since no spelling comes close.
const SPELLING_BYTES_MAX: usize = 160;

/// One way to write a term.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Spelling {
    pub(crate) language: &'static str,
    pub(crate) term: &'static str,
    pub(crate) text: &'static str,
}

static CONNECTIVES: LazyLock<HashSet<String>> = LazyLock::new(|| {
    let connectives = spellings().filter(|spelling| spelling.term == "connective");
    connectives.map(|spelling| words(spelling.text).concat()).collect()
});

static SPELLINGS_BY_KEY: LazyLock<HashMap<String, Vec<Spelling>>> = LazyLock::new(|| {
    let mut index = HashMap::<_, Vec<_>>::new();
    for spelling in spellings() {
        let text = spelling.text.to_lowercase();
        let without_umlauts = text.replace('ä', "ae").replace('ö', "oe").replace('ü', "ue");
        for key in HashSet::<String>::from_iter(keys(&text).chain(keys(&without_umlauts))) {
            index.entry(key).or_default().push(spelling);
        }
    }
    index
});

/// Yields every spelling in the files. A line has the form `term = spelling, spelling`.
pub(crate) fn spellings() -> impl Iterator<Item = Spelling> {
    LANGUAGES.iter().flat_map(|(language, files)| {
        let lines = files
            .iter()
            .flat_map(|file| file.lines())
            .filter(|line| !line.starts_with('#'));
        lines
            .filter_map(|line| line.split_once(" = "))
            .flat_map(move |(term, texts)| {
                texts.split(',').map(move |text| Spelling {
                    language,
                    term,
                    text: text.trim(),
                })
            })
    })
}

/// Splits text into lower-case words without accents, Arabic letter variants or the Arabic article.
pub(crate) fn words(text: &str) -> Vec<String> {
    split_words(&fold(text)).map(str::to_owned).collect()
}

/// Converts text to lower case, without accents or Arabic letter variants.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let (text, mut plain) = (ascii_digits(text), String::with_capacity(text.len()));
    for letter in text
        .nfkd()
        .filter(|c| !is_combining_mark(*c))
        .flat_map(char::to_lowercase)
    {
        match letter {
            'ß' => plain.push_str("ss"),
            'œ' => plain.push_str("oe"),
            'ة' => plain.push('ه'),
            'ى' | 'ی' => plain.push('ي'),
            'ک' => plain.push('ك'),
            'ٱ' => plain.push('ا'),
            // The tatweel only stretches a word.
            '\u{640}' => {}
            letter => plain.push(letter),
        }
    }
    plain
}

/// Splits the result of [`fold`] into words, and strips the Arabic article.
fn split_words(folded: &str) -> impl Iterator<Item = &str> {
    let words = folded.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| !word.is_empty()).map(|word| {
        if word.as_bytes()[0].is_ascii() {
            return word;
        }
        let stem = ["ال", "بال", "لل"]
            .iter()
            .find_map(|article| word.strip_prefix(article));
        stem.filter(|stem| stem.chars().nth(1).is_some()).unwrap_or(word)
    })
}

/// Yields the joined words of `text`, and then the same without the connectives between them, if there are any.
fn keys(text: &str) -> impl Iterator<Item = String> + use<> {
    let folded = fold(if text.len() > SPELLING_BYTES_MAX { "" } else { text });
    let (full, short) = match folded.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        true => (folded, None),
        false => {
            let words = Vec::from_iter(split_words(&folded));
            (words.concat(), join_without_connectives(&words))
        }
    };
    Some(full).filter(|key| !key.is_empty()).into_iter().chain(short)
}

fn join_without_connectives(words: &[&str]) -> Option<String> {
    let [first, inner @ .., last] = words else { return None };
    inner.iter().find(|word| CONNECTIVES.contains(**word))?;
    let kept = inner.iter().filter(|word| !CONNECTIVES.contains(**word));
    let short: String = [first].into_iter().chain(kept).chain([last]).copied().collect();
    // The letters of an abbreviation such as "P.O.D." are not connectives.
    (short.len() > 4).then_some(short)
}

fn matches(text: &str) -> impl Iterator<Item = &'static Spelling> + use<> {
    keys(text).filter_map(|key| SPELLINGS_BY_KEY.get(&key)).flatten()
}

/// Returns whether the whole of `text` spells `term`.
pub(crate) fn is(term: &str, text: &str) -> bool {
    is_any(&[term], text)
}

/// Returns whether the whole of `text` spells one of `terms`.
pub(crate) fn is_any(terms: &[&str], text: &str) -> bool {
    matches(text).any(|spelling| terms.contains(&spelling.term))
}

/// Returns whether a single word of `text` spells `term`.
pub(crate) fn mentions(term: &str, text: &str) -> bool {
    let folded = fold(text);
    let mut found = split_words(&folded)
        .filter_map(|word| SPELLINGS_BY_KEY.get(word))
        .flatten();
    found.any(|spelling| spelling.term == term)
}

/// Returns the member of `group` that `text` spells, such as `empty` for the group `status` and the text `Vide`.
/// Returns `None` if there is none, or if the languages disagree.
pub(crate) fn find(group: &str, text: &str) -> Option<&'static str> {
    // "Port de chargement" has the letters of "port déchargement", so a tie goes to the spelling with the same words.
    let has_same_words = |spelling: &&Spelling| keys(spelling.text).last() == keys(text).last();
    let in_group = || matches(text).filter(|spelling| spelling.term.starts_with(group));
    let mut found = in_group().peekable();
    found.peek()?;
    sole_member(group, found).or_else(|| sole_member(group, in_group().filter(has_same_words)))
}

/// Like [`find`], but the header's language settles a disagreement: `V` is "vide" in French and "voll" in German.
pub(crate) fn find_under(group: &str, text: &str, header: &str) -> Option<&'static str> {
    let shares_language = |value: &&Spelling| matches(header).any(|header| header.language == value.language);
    find(group, text).or_else(|| sole_member(group, matches(text).filter(shares_language)))
}

fn sole_member(group: &str, found: impl Iterator<Item = &'static Spelling>) -> Option<&'static str> {
    let mut members = found.filter_map(|spelling| spelling.term.strip_prefix(group)?.strip_prefix('.'));
    members.next().filter(|first| members.all(|other| other == *first))
}
