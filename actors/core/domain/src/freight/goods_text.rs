//! Reads a goods description: the goods, their commodity codes and UN numbers, and contact details.
//!
//! Carriers put all of these between stock phrases, and break lines anywhere, even inside a word or number.
//!
//! The ledger's rules use the result from cluster version 7. Any change to it, including an edit of the lists in
//! `goods_text/phrases` and `listed.rs`, therefore needs a new [`Rule`](crate::version::Rule). The reader avoids the
//! standard library's Unicode tables, which depend on the compiler.

mod codes;
mod contacts;
pub mod intake;
mod listed;
mod tokens;
mod vocabulary;
mod words;

use self::contacts::Contact;
pub use self::intake::apply;
pub(crate) use self::listed::LeadingQualifiers;
pub use self::listed::{ListedGoods, singular};
pub(crate) use self::vocabulary::Class;
pub(crate) use self::words::{Link, Word, affirms};

/// The parts of a goods description.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GoodsText {
    pub(crate) words: Vec<Word>,
    commodity_codes: Vec<String>,
    un_numbers: Vec<u16>,
    contacts: Vec<Contact>,
}

impl GoodsText {
    /// Reads a description, in time proportional to its length.
    pub fn read(description: &str) -> Self {
        let mut tokens = tokens::split(description);
        let (commodity_codes, un_numbers) = codes::take(&mut tokens);
        words::take_references(&mut tokens);
        let contacts = contacts::take(&mut tokens, description);
        let words = words::take(&mut tokens);
        Self {
            words,
            commodity_codes,
            un_numbers,
            contacts,
        }
    }

    /// Returns the words that name the goods, in lower case and without accents. Omits freight terms, references,
    /// quantities, packing clauses, negated words, contacts, single letters and words such as "of".
    pub fn words(&self) -> impl Iterator<Item = &str> {
        self.words.iter().flat_map(Word::parts)
    }

    /// Returns the distinct codes after labels such as `HS CODE` and `NCM`, as digits. A negation never hides a code.
    pub fn commodity_codes(&self) -> &[String] {
        &self.commodity_codes
    }

    /// Returns the distinct labelled UN numbers of dangerous goods.
    pub fn un_numbers(&self) -> &[u16] {
        &self.un_numbers
    }

    /// Returns the contacts' names, telephone numbers and e-mail addresses, as written.
    pub fn contacts(&self) -> impl Iterator<Item = &str> {
        self.contacts.iter().map(|contact| contact.text.as_str())
    }
}
