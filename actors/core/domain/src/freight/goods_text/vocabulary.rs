//! The listed phrases of all languages, as a trie of their letters without spaces or punctuation.

use std::sync::LazyLock;

const LISTS: [&str; 6] = [
    include_str!("phrases/en.txt"),
    include_str!("phrases/fr.txt"),
    include_str!("phrases/es.txt"),
    include_str!("phrases/pt.txt"),
    include_str!("phrases/de.txt"),
    include_str!("phrases/ar.txt"),
];

pub(super) static VOCABULARY: LazyLock<Trie> = LazyLock::new(Trie::from_lists);

macro_rules! classes {
    ($($name:ident)*) => {
        /// A section of the phrase lists. `phrases/en.txt` explains each.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Class { $($name),* }

        const SECTIONS: &[(&str, Class)] = &[$((concat!("[", stringify!($name), "]"), Class::$name)),*];
    };
}

classes! {
    Code WeakCode Un NumberSign Reference Phone Email Domain Person WeakPerson Title
    Stock Attribute Numeral Filler Conjunction Preposition Of Inside Negation NegatingPrefix
    Unit Package Packing Material Treatment
    Goods Emitter AmbiguousEmitter DryIce Form Fresh Inert
}

/// A set of classes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Classes(u64);

impl Classes {
    pub(super) fn has_any(self, classes: &[Class]) -> bool {
        classes.iter().any(|class| self.0 & (1 << *class as u32) != 0)
    }
}

pub(super) struct Phrase {
    /// The folded words, separated by spaces.
    pub(super) text: String,
    pub(super) classes: Classes,
    /// Whether every listed spelling is ASCII.
    pub(super) is_ascii: bool,
}

#[derive(Default)]
pub(super) struct Trie {
    children: Vec<(char, Self)>,
    pub(super) phrase: Option<Phrase>,
}

impl Trie {
    fn from_lists() -> Self {
        let (mut root, mut class) = (Self::default(), Class::Goods);
        let lines = LISTS.iter().flat_map(|list| list.lines());
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            if line.starts_with('[') {
                let section = SECTIONS.iter().find(|(name, _)| *name == line);
                class = section.expect("the embedded lists have only known sections").1;
                continue;
            }
            for entry in line.split(", ") {
                let endings: &[&str] = if entry.ends_with('+') { &["", "s", "es"] } else { &[""] };
                for ending in endings {
                    root.insert(&entry.replace('+', ending), class);
                }
            }
        }
        // As phrases, these words survive a line break.
        for term in super::listed::one_word_terms() {
            root.insert(term, Class::Goods);
            root.insert(&format!("{term}s"), Class::Goods);
        }
        root
    }

    fn insert(&mut self, entry: &str, class: Class) {
        let mut node = self;
        for letter in entry.chars().filter_map(fold) {
            let at = node.children.partition_point(|(known, _)| *known < letter);
            if node.child(letter).is_none() {
                node.children.insert(at, (letter, Self::default()));
            }
            node = &mut node.children[at].1;
        }
        let phrase = node.phrase.get_or_insert_with(|| Phrase {
            text: entry.chars().map(|c| fold(c).unwrap_or(' ')).collect(),
            classes: Classes::default(),
            is_ascii: true,
        });
        phrase.classes.0 |= 1 << class as u32;
        phrase.is_ascii &= entry.is_ascii();
    }

    pub(super) fn child(&self, letter: char) -> Option<&Self> {
        let at = self.children.binary_search_by_key(&letter, |(known, _)| *known).ok()?;
        Some(&self.children[at].1)
    }
}

/// Returns a letter in lower case and without its accent, a digit as ASCII, and `None` for a separator.
pub(super) fn fold(c: char) -> Option<char> {
    let shift = |from: char, to: char| char::from_u32(c as u32 - from as u32 + to as u32);
    match c {
        'a'..='z' | 'A'..='Z' | '0'..='9' => Some(c.to_ascii_lowercase()),
        '\0'..='¿' | '×' | '÷' | '،' | '؛' | '؟' | '٪'..='٭' => None,
        '\u{2000}'..='\u{2bff}' | '\u{3000}'..='\u{303f}' => None,
        'À'..='Þ' => fold(shift('À', 'à')?),
        'à'..='å' => Some('a'),
        'ç' => Some('c'),
        'è'..='ë' => Some('e'),
        'ì'..='ï' => Some('i'),
        'ñ' => Some('n'),
        'ò'..='ö' => Some('o'),
        'ù'..='ü' => Some('u'),
        'Α'..='Ω' => shift('Α', 'α'),
        'А'..='Я' => shift('А', 'а'),
        'أ' | 'إ' | 'آ' => Some('ا'),
        'ة' => Some('ه'),
        'ى' => Some('ي'),
        '٠'..='٩' => shift('٠', '0'),
        '۰'..='۹' => shift('۰', '0'),
        '！'..='～' => fold(shift('！', '!')?),
        _ => Some(c),
    }
}

/// Returns whether `c` is a combining accent, an Arabic vowel sign or elongation, or invisible.
pub(super) fn is_ignorable(c: char) -> bool {
    matches!(c, '\u{ad}' | '\u{300}'..='\u{36f}' | '\u{640}' | '\u{64b}'..='\u{652}' | '\u{200b}'..='\u{200f}')
}
