//! Extracts parties from NAD (name and address) segments and the other segments that can contain a name.

use std::collections::BTreeSet;

use portcullis_documents::unread;
use portcullis_domain::manifest::{PARTIES_MAX, Party, PartyDetails, PartyRole, Personal};
use portcullis_domain::routing::references_in;

use super::fields::{is_code_word, is_smdg_code};
use super::long_text::{OVERLAP_BYTES, name_only, party_values};
use super::notes::Notes;
use super::segment::{Segment, join_lines};
use crate::error::ReadError;
use crate::interchange::ScreeningText;
use crate::limits::{Budget, ENTRY_OVERHEAD_BYTES};

/// Maximum length of a name line (data elements 3036 and 3124) in earlier (35) and later (70) releases of EDIFACT.
const NAME_LINE_LENGTHS: [usize; 2] = [35, 70];
/// Subjects of FTX free text (code list 4451) that describe goods.
const GOODS_SUBJECTS: [&str; 4] = ["AAA", "AAC", "AAD", "PRD"];
/// Subjects of FTX with instructions for handling, stowage and loading.
const INSTRUCTION_SUBJECTS: [&str; 3] = ["HAN", "CLR", "LOI"];

pub(super) type SaltSource<'a> = &'a mut dyn FnMut() -> [u8; 16];

/// Collects the parties of one segment into `list`.
pub(super) struct PartyCollector<'a> {
    pub(super) list: &'a mut Vec<Party>,
    pub(super) notes: &'a mut Notes,
    pub(super) salt: SaltSource<'a>,
}

/// Maps a party qualifier (code list 3035) to a role.
pub(super) fn role_of(qualifier: &str) -> PartyRole {
    match qualifier {
        "IM" => PartyRole::Importer,
        "EX" => PartyRole::Exporter,
        "DT" => PartyRole::Declarant,
        "AG" | "CB" | "CG" | "FW" => PartyRole::Agent,
        "CA" => PartyRole::Carrier,
        "CZ" | "OS" | "SH" => PartyRole::Consignor,
        "CN" | "UC" => PartyRole::Consignee,
        "NI" | "N1" | "N2" => PartyRole::Notify,
        "MF" => PartyRole::Manufacturer,
        "BY" => PartyRole::Buyer,
        "SE" | "SU" => PartyRole::Seller,
        _ => PartyRole::Other,
    }
}

pub(super) fn identity_text(party: &Party) -> &str {
    match &party.identity {
        Personal::Open { value, .. } => value,
        Personal::Sealed(_) => "",
    }
}

pub(super) fn describes_goods(segment: &Segment<'_>) -> bool {
    segment.tag() == "FTX" && GOODS_SUBJECTS.contains(&segment.qualifier())
}

/// Returns the identifier and names in a NAD or CTA segment, whether or not they become parties.
pub(super) fn names(segment: &Segment<'_>) -> Vec<String> {
    let mut names = vec![segment.peek(1, 0).to_owned()];
    match segment.tag() {
        "NAD" => names.extend([3, 2].into_iter().flat_map(|element| name_variants(segment, element))),
        _ => names.push(segment.peek(1, 1).to_owned()),
    }
    names
}

/// Joins the lines of a name. A line of maximum length may end either mid-word or between words. If there is such a
/// line, returns two variants: without and with a space after it.
fn name_variants(nad: &Segment<'_>, element: usize) -> Vec<String> {
    // The sixth component of the party name (C080) is a format code, not a line.
    let lines = || {
        nad.lines(element)
            .enumerate()
            .filter(|(index, line)| *index != 5 || line.len() > 3)
            .map(|(_, line)| line)
    };
    let mut variants = vec![join_lines(lines(), &NAME_LINE_LENGTHS), join_lines(lines(), &[])];
    variants.dedup();
    variants.retain(|name| !name.is_empty());
    variants
}

/// Deduplicates parties, sorts them by role and truncates them to the manifest limit.
pub(super) fn merge_unique<'a>(
    all: impl Iterator<Item = &'a Party>,
    notes: &mut Notes,
    budget: &mut Budget,
) -> Result<Vec<Party>, ReadError> {
    let (mut parties, mut seen) = (Vec::new(), BTreeSet::new());
    for party in all {
        budget
            .manifest_bytes
            .add(ENTRY_OVERHEAD_BYTES + identity_text(party).len())?;
        if seen.insert((party.role, identity_text(party))) {
            parties.push(party.clone());
        }
    }
    if parties.len() > PARTIES_MAX {
        // Long remarks make room for names, and are screened only on arrival.
        let is_long_remark = |party: &mut Party| {
            party.role == PartyRole::Other && PartyDetails::parse(identity_text(party)).name.len() > OVERLAP_BYTES
        };
        for remark in parties.extract_if(.., is_long_remark) {
            let value = identity_text(&remark).to_owned();
            notes.push_screening_text(ScreeningText { role: None, value });
        }
    }
    parties.sort_by_key(|party| party.role);
    notes.extend(unread::limit_parties(&mut parties, "NAD"));
    Ok(parties)
}

impl PartyCollector<'_> {
    fn push(&mut self, role: PartyRole, party: PartyDetails<'_>, field: &str) {
        for (role, value) in party_values(role, party, field, self.notes) {
            self.notes.mark_screened(&value);
            let identity = Personal::Open {
                salt: (self.salt)(),
                value,
            };
            self.list.push(Party { role, identity });
        }
    }

    /// Adds one component as a party name.
    pub(super) fn add_component(
        &mut self,
        segment: &Segment<'_>,
        (element, component): (usize, usize),
        role: PartyRole,
    ) {
        let name = segment.text(element, component, usize::MAX);
        self.push(role, name_only(name), segment.tag());
    }

    /// Adds the party in a NAD segment. The identifier is added first because it identifies the trader. The name is
    /// needed because most watch lists have only names.
    ///
    /// Element 3 (C080 in the standard) is the name. Element 2 (C058) holds the name and address with no boundary
    /// between them, so all of it is screened as a name.
    pub(super) fn add_nad(&mut self, nad: &Segment<'_>, role: PartyRole) {
        (2..9).for_each(|element| nad.mark_lines_read(element));
        let country = Some(nad.peek(8, 0)).filter(|code| code.len() == 2 && nad.lines(8).count() == 1);
        let parts = (4..if country.is_some() { 8 } else { 9 }).map(|element| join_lines(nad.lines(element), &[]));
        let mut address = Vec::from_iter(parts.filter(|part| !part.is_empty())).join(", ");
        let country = country.unwrap_or_default().to_ascii_uppercase();
        let mut names = [name_variants(nad, 3), name_variants(nad, 2)].concat();
        if names.is_empty() {
            let id = nad.text(1, 0, usize::MAX);
            names.push(if id.is_empty() {
                std::mem::take(&mut address)
            } else {
                id.to_owned()
            });
        } else {
            self.add_component(nad, (1, 0), role);
        }
        for name in &names {
            self.push(
                role,
                PartyDetails {
                    name,
                    address: &address,
                    country: &country,
                },
                "NAD",
            );
        }
    }

    /// Handles a party that recurs on every voyage, without adding it to the manifest. Names are reported as unused and
    /// checked against watch lists, while bare codes are ignored.
    pub(super) fn screen_routine_party(&mut self, segment: &Segment<'_>) {
        let (elements, role) = match segment.tag() {
            "NAD" => (1..9, role_of(segment.qualifier())),
            "CTA" => (1..2, PartyRole::Other),
            _ => (4..5, PartyRole::Carrier),
        };
        let is_name = |&(element, component, text, _): &(usize, usize, &str, _)| {
            elements.contains(&element)
                && !(is_code_word(segment, (element, component), text) && is_smdg_code(segment, element))
                && (unread::is_phrase(text) || (element, component) != (elements.start, 0) && unread::is_prose(text))
        };
        let names = Vec::from_iter(segment.components().filter(is_name));
        if !names.is_empty() {
            segment.flag_unused();
        }
        for &(element, _, name, _) in &names {
            if element == elements.start {
                // A contact is often just a first name or a department, so it is screened as plain text, without a
                // role.
                let role = Some(role).filter(|_| segment.tag() != "CTA");
                self.notes.add_for_screening(role, name_only(name), segment.tag());
            }
        }
        if segment.tag() == "NAD" && (2..9).any(|element| segment.lines(element).any(|line| !line.is_empty())) {
            let previous_len = self.list.len();
            self.add_nad(segment, role);
            let added = self.list.split_off(previous_len);
            let is_code = |value: &str| value == segment.peek(1, 0) && references_in(value).is_empty();
            for value in added.iter().map(identity_text).filter(|value| !is_code(value)) {
                self.notes.push_screening_text(ScreeningText {
                    role: Some(role),
                    value: value.to_owned(),
                });
            }
        }
        elements.for_each(|element| segment.mark_lines_read(element));
    }

    /// Adds a contact, shipping marks or a remark as an `Other` party, for watch-list matching. Returns whether the
    /// segment was handled.
    pub(super) fn add_remark(&mut self, segment: &Segment<'_>) -> bool {
        let text = match segment.tag() {
            "FTX" if describes_goods(segment) => return false,
            "FTX" if INSTRUCTION_SUBJECTS.contains(&segment.qualifier()) => {
                let name = &segment.free_text();
                if unread::is_prose(name) {
                    segment.flag_unused();
                    self.notes.add_for_screening(None, name_only(name), "FTX");
                }
                return true;
            }
            "FTX" => segment.free_text(),
            "PCI" => {
                segment.mark_lines_read(1);
                join_lines(segment.lines(1), &[])
            }
            "CTA" => segment.text(1, 1, usize::MAX).to_owned(),
            _ => return false,
        };
        if unread::words(&text).next().is_some() {
            self.push(PartyRole::Other, name_only(&text), segment.tag());
        }
        true
    }
}
