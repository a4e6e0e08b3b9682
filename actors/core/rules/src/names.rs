//! The names that a rule can use, and suggestions for misspelt ones.

use portcullis_domain::targeting::Field;

/// Describes a field or list that a rule can read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FieldInfo {
    /// The name as written in a rule. The prefix `item.` stands for the loop variable of `goods.exists` or `goods.all`.
    pub name: &'static str,
    /// The CEL type, such as `int` or `list(string)`.
    pub type_name: &'static str,
    /// Whether the value can be missing, which a rule can test with `has()`.
    pub optional: bool,
    /// A one-sentence description of the value.
    pub description: &'static str,
}

/// `(name, type, description)` of each list.
pub(crate) const LISTS: [(&str, &str, &str); 4] = [
    ("goods", "list(item)", "Goods items of all declarations."),
    ("seals", "list(string)", "Seal numbers as declared."),
    (
        "bills",
        "list(string)",
        "Numbers of its master and house bills of lading; case and punctuation are ignored.",
    ),
    (
        "findings",
        "list(string)",
        "Finding codes of the announcement and its documents.",
    ),
];

/// Returns every name that a rule can read: container fields, then goods item fields, then lists.
pub fn fields() -> Vec<FieldInfo> {
    let scalar_fields = Field::ALL.iter().map(|field| FieldInfo {
        name: field.name(),
        type_name: field.value_type().as_str(),
        optional: field.is_optional(),
        description: field.description(),
    });
    let lists = LISTS.map(|(name, type_name, description)| FieldInfo {
        name,
        type_name,
        optional: false,
        description,
    });
    scalar_fields.chain(lists).collect()
}

/// Returns the field's name without the `container.` or `item.` prefix.
pub(crate) fn short_name(field: Field) -> &'static str {
    field.name().rsplit('.').next().unwrap_or_default()
}

/// Returns the candidate whose key is closest to `input`, among likely typos and substring matches. Ties go to the
/// first candidate.
pub(crate) fn closest<'a, T>(input: &str, candidates: impl IntoIterator<Item = (&'a str, T)>) -> Option<T> {
    let input = input.to_ascii_lowercase();
    let scored = candidates.into_iter().filter_map(|(key, candidate)| {
        let key = key.to_ascii_lowercase();
        // Input that is much longer than the key is not a typo of it. Skipping it also avoids computing the edit
        // distance, which takes quadratic time.
        if input.len() > 2 * key.len() + 8 {
            return None;
        }
        let distance = strsim::osa_distance(&input, &key);
        let is_substring = input.len() >= 4 && (key.contains(&input) || input.contains(&key));
        (distance <= key.len() / 3 || is_substring).then_some((distance, candidate))
    });
    scored.min_by_key(|(distance, _)| *distance).map(|(_, found)| found)
}
