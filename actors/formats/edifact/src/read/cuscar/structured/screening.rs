//! Extracts parties and remarks. Content that the layout does not map is never silently dropped: it is either screened
//! against watch lists or reported as a finding.

use std::collections::{BTreeSet, HashMap};

use portcullis_documents::tree::{Node, Usage, glob_matches};
use portcullis_documents::unread::{self, Relevance};
use portcullis_domain::detail;
use portcullis_domain::equipment::{EquipmentId, Iso6346};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::manifest::{Party, PartyDetails, PartyRole, Personal, TEXT_MAX};
use portcullis_domain::routing::references_in;

use super::fields::{Fields, finding, one_line};
use crate::interchange::ScreeningText;
use crate::layout::{Definition, ROLES};
use crate::read::long_text::{name_only, party_values};
use crate::read::notes::Notes;

/// Encoders break Base64 into lines of at least this length.
const BASE64_LINE_MIN: usize = 60;

pub(super) struct ScreeningCollector<'a> {
    layout: &'a Definition,
    salt: fn() -> [u8; 16],
    /// Salts by party value, so that a party repeated in many bills is stored only once.
    salts: HashMap<String, [u8; 16]>,
    /// Caches whether an element name matches the layout's `routine` patterns. Such elements are screened, but not
    /// reported as unused.
    is_routine_by_name: HashMap<&'a str, bool>,
    pub(super) names: BTreeSet<String>,
    /// The text of a declaration's `routine` elements. It is stored once for the whole message, because a declaration's
    /// tariff descriptions would exceed the limit on texts per container.
    pub(super) common_screening_texts: BTreeSet<ScreeningText>,
    pub(super) unread_containers: BTreeSet<String>,
}

impl<'a> ScreeningCollector<'a> {
    pub(super) fn new(layout: &'a Definition, salt: fn() -> [u8; 16]) -> Self {
        Self {
            layout,
            salt,
            salts: HashMap::new(),
            is_routine_by_name: HashMap::new(),
            names: BTreeSet::new(),
            common_screening_texts: BTreeSet::new(),
            unread_containers: BTreeSet::new(),
        }
    }

    /// Appends an element's parties and remarks to `list`.
    pub(super) fn collect_parties(&mut self, fields: Fields<'_>, list: &mut Vec<Party>, notes: &mut Notes) {
        for (key, role) in ROLES {
            for node in fields.nodes(key) {
                self.add_party(
                    role,
                    Fields {
                        section: &fields.layout.party,
                        node,
                        ..fields
                    },
                    list,
                    notes,
                );
            }
        }
        let mut remarks = fields.nodes("remarks");
        while let Some(node) = remarks.pop() {
            remarks.extend(&node.children);
            let is_new = node.usage.replace(Usage::Complete) != Usage::Complete;
            if is_new && (node.text.chars().filter(|c| c.is_alphanumeric()).count() > 2 || !node.text.is_ascii()) {
                list.extend(self.salted_parties(PartyRole::Other, name_only(&one_line(&node.text)), notes));
            }
        }
    }

    /// Appends one party. The party's code is added first because it identifies the trader, as with NAD segments.
    fn add_party(&mut self, role: PartyRole, fields: Fields<'_>, list: &mut Vec<Party>, notes: &mut Notes) {
        fields.node.mark_usage(Usage::Complete);
        let codes = fields.marked_nodes("code", Usage::Complete);
        for code in &codes {
            list.extend(self.salted_parties(role, name_only(&one_line(&code.text)), notes));
        }
        let lines = format!("{}\n{}", fields.node.text, fields.text("name"));
        let (name, rest) = lines.trim().split_once(['\n', '\r']).unwrap_or((lines.trim(), ""));
        let (name, address) = (one_line(name), one_line(&format!("{rest} {}", fields.text("address"))));
        let country = fields
            .code("country")
            .filter(|code| code.len() == 2)
            .unwrap_or_default()
            .to_ascii_uppercase();
        let details = match name.is_empty() {
            true => name_only(&address),
            false => PartyDetails {
                name: &name,
                address: &address,
                country: &country,
            },
        };
        list.extend(self.salted_parties(role, details, notes));
        // Further lines may be the address or the rest of the name.
        if !rest.is_empty() {
            list.extend(self.salted_parties(PartyRole::Other, name_only(&one_line(&lines)), notes));
        }
        if name.is_empty() && !codes.is_empty() && !matches!(role, PartyRole::Carrier | PartyRole::Agent) {
            notes.push(finding(
                FindingCode::ElementMissing,
                fields.node,
                detail!("layout-party-name-missing"),
            ));
        }
        // Telephone and tax numbers must stay out of the log, even if the layout calls them routine.
        for child in fields
            .node
            .children
            .iter()
            .filter(|child| child.usage.get() != Usage::Complete)
        {
            if !child.text.is_empty() {
                child.mark_usage(Usage::Complete);
                notes.add_for_screening(Some(PartyRole::Other), name_only(&one_line(&child.text)), "party");
            }
        }
    }

    fn salted_parties(&mut self, role: PartyRole, details: PartyDetails<'_>, notes: &mut Notes) -> Vec<Party> {
        let salted = |(role, value): (PartyRole, String)| {
            self.names.insert(PartyDetails::parse(&value).name.to_owned());
            let salt = *self.salts.entry(value.clone()).or_insert_with(self.salt);
            Party {
                role,
                identity: Personal::Open { salt, value },
            }
        };
        party_values(role, details, "party", notes)
            .into_iter()
            .map(salted)
            .collect()
    }

    /// Screens or reports all text in `node` and its descendants that has not been fully used.
    pub(super) fn process_unused(&mut self, node: &'a Node, in_routine: bool, notes: &mut Notes) {
        let usage = node.usage.replace(Usage::Complete);
        let has_unused_text = usage != Usage::Complete && !node.text.is_empty();
        if !has_unused_text && node.children.is_empty() {
            return;
        }
        let patterns = &self.layout.routine;
        let is_listed = || patterns.iter().any(|pattern| glob_matches(pattern, &node.name));
        let is_routine = in_routine
            || *self
                .is_routine_by_name
                .entry(node.name.as_str())
                .or_insert_with(is_listed);
        if has_unused_text {
            if is_attachment(&node.text) {
                notes.push(finding(
                    FindingCode::ElementUnused,
                    node,
                    detail!("layout-attachment-unread"),
                ));
            } else if is_routine || usage == Usage::Code {
                self.screen_text(&node.text, notes);
            } else {
                self.report_unmapped(node, notes);
            }
        }
        for child in &node.children {
            self.process_unused(child, is_routine, notes);
        }
    }

    fn screen_text(&mut self, text: &str, notes: &mut Notes) {
        if unread::is_prose(text) {
            for (_, value) in party_values(PartyRole::Other, name_only(&one_line(text)), "routine text", notes) {
                let screening_text = ScreeningText { role: None, value };
                if self.layout.is_declaration() {
                    self.common_screening_texts.insert(screening_text);
                } else {
                    notes.push_screening_text(screening_text);
                }
            }
        } else if text.len() > TEXT_MAX {
            notes.push(unread::truncation_finding("routine text"));
        } else if !is_date_or_decimal(text) {
            notes.references.add(text, 0);
        }
    }

    fn report_unmapped(&mut self, node: &Node, notes: &mut Notes) {
        if let Ok(id) = EquipmentId::new(&node.text)
            && matches!(Iso6346::parse(id.as_str()), Iso6346::Number { category: 'U', .. })
            && id.findings().is_empty()
        {
            self.unread_containers.insert(id.to_string());
        }
        let is_boolean = node.text.eq_ignore_ascii_case("true") || node.text.eq_ignore_ascii_case("false");
        if node.text.len() > TEXT_MAX || (!is_boolean && Relevance::of_unknown_field(&node.text) == Relevance::Text) {
            let detail = detail!("layout-text-unscreened");
            return notes.push(finding(FindingCode::TextUnread, node, detail));
        }
        notes.push(finding(
            FindingCode::ElementUnused,
            node,
            detail!("layout-value-unused"),
        ));
        // A number of unknown meaning may be personal data, so screen it as a party instead of logging it as a
        // reference.
        if !(is_date_or_decimal(&node.text) || references_in(&node.text).is_empty()) {
            notes.add_for_screening(Some(PartyRole::Other), name_only(&one_line(&node.text)), "references");
        }
    }
}

fn is_attachment(text: &str) -> bool {
    let is_base64 = |line: &str| {
        line.bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte))
    };
    let lines = || text.lines().map(str::trim);
    text.len() > TEXT_MAX && lines().all(is_base64) && lines().rev().skip(1).all(|line| line.len() >= BASE64_LINE_MIN)
}

/// Detects dates and decimal numbers, which have enough digits to be mistaken for references.
fn is_date_or_decimal(text: &str) -> bool {
    let digit_group_lengths = |separators: [char; 2]| -> Option<Vec<usize>> {
        text.split(separators)
            .map(|part| part.bytes().all(|byte| byte.is_ascii_digit()).then_some(part.len()))
            .collect()
    };
    matches!(digit_group_lengths(['.', ',']).as_deref(), Some([_, 1..=3]))
        || matches!(
            digit_group_lengths(['-', '/']).as_deref(),
            Some([4, 2, 2] | [1..=2, 1..=2, 2 | 4])
        )
}
