//! The accented Latin letters that a person's name may have from cluster version 7.
//!
//! The tables are fixed, because the ledger must compare names alike in every release. Other scripts are excluded,
//! because their letters can be indistinguishable from Latin ones.

/// Each combining mark, the letters that take it, and the resulting letters in the same order.
const ACCENTED: [(char, &str, &str); 14] = [
    ('\u{300}', "aeiouAEIOU", "àèìòùÀÈÌÒÙ"),
    ('\u{301}', "aceinosuyzACEINOSUYZ", "áćéíńóśúýźÁĆÉÍŃÓŚÚÝŹ"),
    ('\u{302}', "aeiouAEIOU", "âêîôûÂÊÎÔÛ"),
    ('\u{303}', "anoANO", "ãñõÃÑÕ"),
    ('\u{304}', "aeiouAEIOU", "āēīōūĀĒĪŌŪ"),
    ('\u{306}', "agAG", "ăğĂĞ"),
    ('\u{307}', "ezEIZ", "ėżĖİŻ"),
    ('\u{308}', "aeiouyAEIOUY", "äëïöüÿÄËÏÖÜŸ"),
    ('\u{30a}', "auAU", "åůÅŮ"),
    ('\u{30b}', "ouOU", "őűŐŰ"),
    ('\u{30c}', "cdenrstzCDENRSTZ", "čďěňřšťžČĎĚŇŘŠŤŽ"),
    ('\u{326}', "stST", "șțȘȚ"),
    ('\u{327}', "cstCST", "çşţÇŞŢ"),
    ('\u{328}', "aeAE", "ąęĄĘ"),
];

/// The letters that Unicode does not decompose, and their ASCII spelling.
const UNDECOMPOSED: [(&str, &str); 7] = [
    ("ß", "ss"),
    ("æÆ", "ae"),
    ("œŒ", "oe"),
    ("øØ", "o"),
    ("łŁ", "l"),
    ("đĐ", "d"),
    ("ı", "i"),
];

/// Returns the ASCII spelling of an accented letter, or `None` for any other character.
pub(crate) fn ascii_spelling(letter: char) -> Option<&'static str> {
    let base = ACCENTED.into_iter().find_map(|(_, bases, letters)| {
        let index = letters.chars().position(|known| known == letter)?;
        bases.get(index..=index)
    });
    let mut undecomposed = UNDECOMPOSED.into_iter();
    base.or_else(|| undecomposed.find_map(|(letters, ascii)| letters.contains(letter).then_some(ascii)))
}

/// Joins letters with their combining marks, as Unicode's normalisation form C does.
pub(crate) fn compose(text: &str) -> String {
    let mut composed = String::with_capacity(text.len());
    for character in text.chars() {
        let row = ACCENTED.into_iter().find(|(mark, ..)| *mark == character);
        let base = composed.chars().next_back();
        let letter = row
            .zip(base)
            .and_then(|((_, bases, letters), base)| letters.chars().nth(bases.find(base)?));
        if letter.is_some() {
            composed.pop();
        }
        composed.push(letter.unwrap_or(character));
    }
    composed
}

/// Returns `text` in lower case and without accents.
pub(crate) fn fold(text: &str) -> String {
    let mut folded = String::with_capacity(text.len());
    for character in text.chars() {
        match (!character.is_ascii()).then_some(character).and_then(ascii_spelling) {
            Some(ascii) => folded.push_str(ascii),
            None => folded.push(character),
        }
    }
    folded.to_ascii_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_letter_composes_from_its_base_and_folds_to_it() {
        for (mark, bases, letters) in ACCENTED {
            let decomposed = String::from_iter(bases.chars().flat_map(|base| [base, mark]));
            assert_eq!(compose(&decomposed), letters);
            assert_eq!(fold(letters), bases.to_ascii_lowercase());
        }
        assert_eq!(fold("Œuvre.Weiß"), "oeuvre.weiss");
        assert_eq!(compose("\u{301}x\u{301}"), "\u{301}x\u{301}");
    }
}
