//! Recognises party names that identify nobody.

/// Names that withhold a party's identity, as letters only.
const PLACEHOLDERS: &str = "anonymous buyer client company confidential consignee consignor customer dummy exporter importer \
    individual na name nil nn noname none notapplicable notavailable notgiven notknown notprovided notspecified null private \
    privatecustomer privateindividual privateperson receiver recipient seller sender shipper tba tbc tbd tbn test tobeadvised \
    tobeconfirmed tobenominated undisclosed unk unknown unknownconsignee unknownshipper unspecified various \
    divers inconnu neant néant particulier prive privé desconocido nd particular privado varios desconhecido diversos \
    diverse privat privatperson unbekannt مجهول غيرمعروف";

/// The first words of a negotiable bill's consignee, and of a reference to another party. Both are ordinary.
const REFERENCES: &str =
    "toorder totheorder orderof sameas aordre àordre alordre àlordre alaorden aordem àordem anorder";

fn letters_and_digits(name: &str) -> String {
    name.to_lowercase().replace(|ch: char| !ch.is_alphanumeric(), "")
}

/// Whether a name is a placeholder, such as `N/A`, `XXX` or `-`. An absent name is not.
pub(super) fn is_placeholder(name: &str) -> bool {
    let key = letters_and_digits(name);
    let is_filler = key.chars().all(|ch| matches!(ch, 'x' | '0'));
    !name.trim().is_empty() && (is_filler || PLACEHOLDERS.split_whitespace().any(|word| word == key))
}

/// Whether a name stands for one trader, unlike `UNKNOWN` or `TO ORDER`.
pub fn names_trader(name: &str) -> bool {
    let key = letters_and_digits(name);
    !key.is_empty() && !is_placeholder(name) && !REFERENCES.split_whitespace().any(|start| key.starts_with(start))
}
