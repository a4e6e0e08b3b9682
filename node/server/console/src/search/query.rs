//! Converts the search text and filters into API requests. Ambiguous text is searched under every possible
//! interpretation.

use jiff::civil::Date;
use portcullis_proto::v1 as pb;

use crate::controls::{FormDraft, FormError, period_bounds};
use crate::countries;
use crate::formatting::{FAMILIES, threat_family_label};
use crate::input_format::{self, is_digits};
use crate::language::{code_for_text, say};

/// The fields that narrow a search.
pub(super) const FILTERS: [&str; 11] = [
    "examination",
    "hs",
    "origin",
    "bill",
    "vessel",
    "voyage",
    "direction",
    "since",
    "until",
    "outcome",
    "tier",
];
/// The value of the `in` parameter that searches traders.
pub(super) const TRADER_SCOPE: &str = "trader";

pub(super) const OUTCOMES: [(&str, pb::InspectionOutcome); 7] = [
    ("pending", pb::InspectionOutcome::Pending),
    ("held", pb::InspectionOutcome::Held),
    ("released", pb::InspectionOutcome::Released),
    ("seized", pb::InspectionOutcome::Seized),
    ("withdrawn", pb::InspectionOutcome::Withdrawn),
    ("observed", pb::InspectionOutcome::Observed),
    ("closed", pb::InspectionOutcome::Closed),
];
pub(super) const DIRECTIONS: [(&str, pb::Direction); 4] = [
    ("import", pb::Direction::Import),
    ("export", pb::Direction::Export),
    ("transhipment", pb::Direction::Transhipment),
    ("remaining_on_board", pb::Direction::RemainingOnBoard),
];
pub(super) const TIERS: [(&str, pb::Tier); 3] = [
    ("release", pb::Tier::Release),
    ("review", pb::Tier::Review),
    ("exam", pb::Tier::Exam),
];

/// The API's length limit for a bill number or vessel name.
pub(super) const MAX_NAME_BYTES: usize = 128;

/// Results per page when a single scope is searched.
const PAGE_SIZE: u32 = 50;
/// Results per scope when several scopes are searched.
const GROUP_SIZE: u32 = 15;

/// The field in which to search for the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    Container,
    Goods,
    CommodityCode,
    Seal,
    Reference,
    Find,
    Threat,
    Officer,
    /// No search text was given, so only the filters apply.
    All,
}

impl Scope {
    /// Returns this scope's value for the `in` parameter.
    pub(super) fn keyword(self) -> &'static str {
        match self {
            Self::Container => "container",
            Self::Goods => "goods",
            Self::CommodityCode => "code",
            Self::Seal => "seal",
            Self::Reference => "reference",
            Self::Find => "find",
            Self::Threat => "threat",
            Self::Officer => "officer",
            Self::All => "",
        }
    }
}

pub(super) struct SearchPlan {
    /// The text without its dates.
    pub(super) text: String,
    pub(super) inspection: Option<u64>,
    pub(super) searches: Vec<(Scope, pb::SearchInspectionsRequest)>,
    pub(super) include_traders: bool,
    /// A filter or a date is set.
    pub(super) filtered: bool,
}

impl SearchPlan {
    pub(super) fn from_form(draft: &FormDraft) -> Result<Self, FormError> {
        let (text, dates) = split_dates(draft.get("q"))?;
        let base_request = filters(draft, &dates)?;
        let filtered = base_request != pb::SearchInspectionsRequest::default();
        let requested_scope = draft.get("in");
        let may_be_identifier =
            (3..=MAX_NAME_BYTES).contains(&text.len()) && text.contains(|character: char| character.is_ascii_digit());
        let may_be_name = text.len() <= MAX_NAME_BYTES && text.chars().any(char::is_alphabetic);
        let scope_candidates = [
            (Scope::Container, (3..=17).contains(&container_number_len(&text))),
            (
                Scope::CommodityCode,
                base_request.hs_codes.is_empty() && is_commodity_code(&text),
            ),
            (Scope::Seal, may_be_identifier),
            (Scope::Reference, may_be_identifier),
            (Scope::Find, text.chars().any(char::is_alphabetic)),
            (Scope::Threat, may_be_name),
            (Scope::Officer, may_be_name),
            (Scope::Goods, text.chars().any(char::is_alphabetic)),
        ];
        let scopes: Vec<Scope> = match requested_scope {
            TRADER_SCOPE if text.is_empty() => return Err(FormError::Input(say!("lookup-no-name"))),
            _ if text.is_empty() => vec![Scope::All],
            "" => scope_candidates
                .iter()
                .filter(|(_, fits)| *fits)
                .map(|(scope, _)| *scope)
                .collect(),
            TRADER_SCOPE => Vec::new(),
            _ => match scope_candidates
                .iter()
                .find(|(scope, _)| scope.keyword() == requested_scope)
            {
                Some((Scope::CommodityCode, _)) if !base_request.hs_codes.is_empty() => {
                    return Err(FormError::Input(say!("lookup-code-twice")));
                }
                Some((scope, _)) => vec![*scope],
                None => {
                    return Err(FormError::Input(say!(
                        "lookup-unknown-value",
                        field = "in",
                        text = requested_scope
                    )));
                }
            },
        };
        let is_multi_scope = requested_scope.is_empty() && !text.is_empty();
        let request = |scope: Scope| {
            let mut request = pb::SearchInspectionsRequest {
                page_size: if is_multi_scope { GROUP_SIZE } else { PAGE_SIZE },
                page_token: draft.get("page").to_owned(),
                ..base_request.clone()
            };
            match scope {
                Scope::Container => request.container.clone_from(&text),
                Scope::Goods => request.goods.clone_from(&text),
                Scope::CommodityCode => request.hs_codes.push(text.clone()),
                Scope::Seal => request.seal.clone_from(&text),
                Scope::Reference => request.reference.clone_from(&text),
                Scope::Find => request.find.clone_from(&text),
                Scope::Threat => request.threat = threat_api_name(&text),
                Scope::Officer => request.officer.clone_from(&text),
                Scope::All => {}
            }
            (scope, request)
        };
        let lower = text.to_ascii_lowercase();
        let number = lower.strip_prefix("insp-").unwrap_or(&lower);
        Ok(Self {
            inspection: number
                .parse()
                .ok()
                .filter(|_| is_multi_scope && !filtered && is_digits(number)),
            searches: scopes.into_iter().map(request).collect(),
            include_traders: requested_scope == TRADER_SCOPE
                || (is_multi_scope && text.chars().filter(|c| c.is_alphanumeric()).count() >= 3),
            filtered,
            text,
        })
    }

    /// Returns whether this is an unfiltered search whose text could be a bill of lading number or a vessel name.
    pub(super) fn may_be_bill_or_vessel(&self, draft: &FormDraft) -> bool {
        let length = self
            .text
            .chars()
            .filter(|character| character.is_alphanumeric())
            .count();
        !self.filtered && draft.get("in").is_empty() && length >= 3 && self.text.len() <= MAX_NAME_BYTES
    }

    /// Whether the text has the shape of a whole ISO 6346 number.
    pub(super) fn is_container_number(&self) -> bool {
        let characters: Vec<char> = self.text.chars().filter(char::is_ascii_alphanumeric).collect();
        container_number_len(&self.text) == 11
            && characters[..4].iter().all(char::is_ascii_alphabetic)
            && characters[4..].iter().all(char::is_ascii_digit)
    }
}

/// Counts the letters and digits, ignoring spaces and hyphens. Returns 0 if there is any other character.
fn container_number_len(text: &str) -> usize {
    let mut characters = text.chars().filter(|character| !matches!(character, ' ' | '-'));
    let count = characters.try_fold(0, |count, character| {
        character.is_ascii_alphanumeric().then_some(count + 1)
    });
    count.unwrap_or(0)
}

/// Maps the localized name of a threat family or substance to its API name.
fn threat_api_name(text: &str) -> String {
    let lowercase = text.to_lowercase();
    let matched = FAMILIES
        .iter()
        .find(|(_, candidate)| threat_family_label(*candidate).to_lowercase() == lowercase);
    let keyword = matched
        .map(|(keyword, _)| *keyword)
        .or_else(|| code_for_text("substance", text));
    keyword.unwrap_or(text).to_owned()
}

fn is_commodity_code(text: &str) -> bool {
    let digits = text.replace(['.', ' '], "");
    is_digits(&digits) && (2..=10).contains(&digits.len())
}

/// Splits the text into its words and up to two dates.
fn split_dates(text: &str) -> Result<(String, Vec<Date>), FormError> {
    let (mut words, mut dates) = (Vec::new(), Vec::new());
    let text = text.replace("..", " ");
    for word in text.split_whitespace() {
        match input_format::parse_date(word) {
            Some(date) => dates.push(date),
            None if looks_like_a_date(word) => return Err(FormError::Input(say!("input-no-date", text = word))),
            None => words.push(word),
        }
    }
    match dates.len() {
        0..=2 => Ok((words.join(" "), dates)),
        _ => Err(FormError::Input(say!("lookup-too-many-dates"))),
    }
}

/// Returns whether `word` is three numbers shaped like a date. `8507.60.00` is treated as a commodity code.
fn looks_like_a_date(word: &str) -> bool {
    let parts: Vec<&str> = word.split(['-', '.', '/']).collect();
    let lengths: Vec<usize> = parts.iter().map(|part| part.len()).collect();
    parts.iter().all(|part| is_digits(part))
        && match lengths[..] {
            [4, 1..=2, 1..=2] => !word.contains('.'),
            [1..=2, 1..=2, 4] | [1, 1..=2, 2] | [2, 1, 2] => true,
            [2, 2, 2] => word.contains('/'),
            _ => false,
        }
}

fn filters(draft: &FormDraft, dates: &[Date]) -> Result<pb::SearchInspectionsRequest, FormError> {
    let (since_ms, until_ms) = match (draft.parse_period("since", "until")?, dates) {
        (fields, []) => fields,
        ((None, None), dates) => period_bounds(dates.first().copied(), dates.last().copied())?,
        _ => return Err(FormError::Input(say!("lookup-dates-twice"))),
    };
    let list = |name: &str, separators: &[char]| {
        let values = draft.get(name).split(separators).map(str::trim);
        values.filter(|value| !value.is_empty()).map(str::to_owned).collect()
    };
    Ok(pb::SearchInspectionsRequest {
        hs_codes: list("hs", &[',', ';']),
        origins: countries::parse_list(draft.get("origin")).map_err(FormError::Input)?,
        bill: draft.get("bill").to_owned(),
        vessel: draft.get("vessel").to_owned(),
        voyage: draft.get("voyage").to_owned(),
        directions: parse_choice(draft, "direction", &DIRECTIONS)?,
        found: !parse_choice(draft, "examination", &[("found", 1)])?.is_empty(),
        since_ms,
        until_ms,
        tiers: parse_choice(draft, "tier", &TIERS)?,
        outcomes: parse_choice(draft, "outcome", &OUTCOMES)?,
        ..Default::default()
    })
}

fn parse_choice<T: Copy + Into<i32>>(
    draft: &FormDraft,
    name: &str,
    table: &[(&str, T)],
) -> Result<Vec<i32>, FormError> {
    let parse = |text: &str| {
        table
            .iter()
            .find(|(keyword, _)| *keyword == text)
            .map(|(_, value)| (*value).into())
    };
    let error_message = || say!("lookup-unknown-value", field = name, text = draft.get(name));
    Ok(draft.parse_optional(name, parse, error_message)?.into_iter().collect())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::controls::draft;

    fn plan(text: &str) -> SearchPlan {
        SearchPlan::from_form(&draft(&[("q", text)])).ok().unwrap()
    }

    #[test]
    fn searches_all_scopes_that_fit_the_text() {
        use Scope::{CommodityCode, Container, Find, Goods, Officer, Reference, Seal, Threat};
        let summarize = |text: &str| {
            let plan = plan(text);
            let scopes: Vec<_> = plan.searches.iter().map(|(scope, _)| *scope).collect();
            (plan.inspection, scopes, plan.include_traders)
        };
        let number = vec![Container, CommodityCode, Seal, Reference];
        assert_eq!(summarize("4565"), (Some(4565), number, true));
        assert_eq!(summarize("7"), (Some(7), vec![], false));
        assert_eq!(summarize("INSP-12").0, Some(12));
        assert_eq!(
            summarize("cocoa"),
            (None, vec![Container, Find, Threat, Officer, Goods], true)
        );
        assert_eq!(
            summarize("Müller & Co."),
            (None, vec![Find, Threat, Officer, Goods], true)
        );
        assert_eq!(
            summarize("8507.60.00"),
            (None, vec![CommodityCode, Seal, Reference], true)
        );
        assert_eq!(summarize(""), (None, vec![Scope::All], false));
        assert!(plan("msku 123456-5").is_container_number() && !plan("cocoa butter").is_container_number());
    }

    #[test]
    fn dates_in_the_text_become_the_period() {
        let period = |text: &str| {
            let (_, request) = plan(text).searches.pop().unwrap();
            (request.goods, request.since_ms, request.until_ms)
        };
        let (monday, day) = (1_767_571_200_000, 86_400_000);
        assert_eq!(period("5.1.2026"), (String::new(), Some(monday), Some(monday + day)));
        let week = ("used tyres".to_owned(), Some(monday), Some(monday + 7 * day));
        assert_eq!(period("used 2026-01-05..2026-01-11 tyres"), week);
    }

    #[test]
    fn bill_vessel_voyage_and_direction_narrow_the_search() {
        let fields = [
            ("bill", "B1"),
            ("vessel", "Star"),
            ("voyage", "42"),
            ("direction", "export"),
        ];
        let (_, request) = SearchPlan::from_form(&draft(&fields))
            .ok()
            .unwrap()
            .searches
            .pop()
            .unwrap();
        assert_eq!(request.directions, [pb::Direction::Export as i32]);
        assert_eq!([request.bill, request.vessel, request.voyage], ["B1", "Star", "42"]);
        assert!(fields.iter().all(|(name, _)| FILTERS.contains(name)));
    }

    #[test]
    fn rejects_invalid_or_conflicting_input() {
        let cases: [&[(&str, &str)]; 9] = [
            &[("direction", "sideways")],
            &[("q", "1/5/2026")],
            &[("q", "5.1.26")],
            &[("q", "2026-02-30")],
            &[("q", "2026-01-06 2026-01-05")],
            &[("q", "2026-01-05"), ("since", "2026-01-01")],
            &[("outcome", "lost")],
            &[("q", "tea"), ("in", "ships")],
            &[("q", "08"), ("in", "code"), ("hs", "09")],
        ];
        for fields in cases {
            assert!(SearchPlan::from_form(&draft(fields)).is_err(), "{fields:?}");
        }
    }

    proptest! {
        #[test]
        fn any_text_yields_an_error_or_a_bounded_plan(text in "[0-9A-Zäß./ -]{0,24}") {
            if let Ok(plan) = SearchPlan::from_form(&draft(&[("q", &text)])) {
                prop_assert!(plan.searches.len() <= 7);
                prop_assert!(!plan.is_container_number() || plan.searches[0].0 == Scope::Container);
            }
        }
    }

    #[test]
    fn maps_localized_threat_names_to_api_names() {
        assert_eq!(
            ["Undeclared goods", "Co-60"].map(threat_api_name),
            ["undeclared", "Co-60"]
        );
        assert_eq!(
            crate::language::in_german(|| ["waffen", "Kokain"].map(threat_api_name)),
            ["weapons", "cocaine"]
        );
    }
}
