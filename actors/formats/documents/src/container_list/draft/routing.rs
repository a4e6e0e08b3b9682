//! Adds a row's bills, vessel, times and ports to a manifest.

use portcullis_domain::detail;
use portcullis_domain::manifest::{PartyRole, TEXT_MAX};
use portcullis_domain::routing::{BILLS_MAX, NAME_MAX, search_key};

use super::{Field, ManifestDraft, Notation, fields_in, set_once};
use crate::container_list::columns::Column;
use crate::container_list::values::{self, count_long_words, one_line, truncate};
use crate::unread::Relevance;
use crate::vocabulary;

/// Classifies text in a bill or reference column that is not a valid bill or reference.
fn invalid_reference_relevance(text: &str) -> Relevance {
    let is_name = values::has_prose(text)
        || (text.contains(' ') && count_long_words(text) == 0 && !text.contains(|c: char| c.is_ascii_digit()));
    if is_name { Relevance::Text } else { Relevance::Value }
}

impl ManifestDraft {
    pub(super) fn add_routing(&mut self, fields: &[Field<'_>], notation: Notation) {
        let mut bills = fields_in(fields, Column::Bill).chain(fields_in(fields, Column::HouseBill));
        let has_bill_and_reference = fields_in(fields, Column::Reference).next().is_some()
            && bills.any(|field| values::parse_bills(field.text, false).any(|(_, bill)| bill.is_some()));
        // The first value wins, so put actual times before estimates and IMO numbers before call signs.
        let mut ordered = Vec::from_iter(fields);
        ordered.sort_by_cached_key(|field| match field.meaning.column {
            Column::Eta | Column::Etd => !vocabulary::mentions("word.actual", field.header),
            Column::Imo => values::parse_vessel_id(field.text).is_none_or(|id| id.parse::<u32>().is_err()),
            _ => false,
        });
        let mut has_imo = false;
        for field in ordered {
            let (column, position) = (field.meaning.column, field.position);
            match column {
                Column::Reference if !values::is_storable_reference(field.text) => {
                    self.usage.register(position, invalid_reference_relevance(field.text))
                }
                // A bill of lading takes precedence as the reference.
                Column::Reference if has_bill_and_reference || field.text.len() > TEXT_MAX => {
                    self.usage.register(position, Relevance::Value)
                }
                Column::Reference => self.usage.mark_used(&position),
                Column::Bill | Column::HouseBill => self.add_bills(field),
                Column::Vessel | Column::VesselAndVoyage => {
                    let text = one_line(field.text);
                    let (name, voyage) =
                        match column == Column::VesselAndVoyage || text.contains(" / ") || text.contains(" V.") {
                            true => values::split_vessel_and_voyage(&text),
                            false => (text.as_str(), ""),
                        };
                    if text.len() <= NAME_MAX {
                        self.usage.mark_used(&position);
                    }
                    let name = truncate(name, NAME_MAX);
                    self.identifiers.add_vessel(name);
                    match &self.vessel_fields[1] {
                        Some(first) if search_key(first) != search_key(name) => {
                            self.usage.register(position, Relevance::Text)
                        }
                        _ => self.vessel_fields[1] = Some(name.to_owned()),
                    }
                    let voyage = (!voyage.is_empty()).then(|| (truncate(voyage, NAME_MAX).to_owned(), position));
                    set_once(&mut self.usage, &mut self.vessel_fields[2], voyage);
                }
                Column::Voyage => {
                    let voyage = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-voyage"),
                        |text| {
                            Some(one_line(text)).filter(|text| text.len() <= NAME_MAX && count_long_words(text) <= 1)
                        },
                    );
                    set_once(&mut self.usage, &mut self.vessel_fields[2], voyage);
                }
                Column::Imo => {
                    let id = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-vessel-id"),
                        values::parse_vessel_id,
                    );
                    id.iter().for_each(|(id, _)| self.identifiers.add_vessel(id));
                    // A call sign next to an IMO number identifies the same vessel, so it is not a conflict.
                    let is_number = id.as_ref().is_some_and(|(id, _)| id.parse::<u32>().is_ok());
                    set_once(
                        &mut self.usage,
                        &mut self.vessel_fields[0],
                        id.filter(|_| is_number || !has_imo),
                    );
                    has_imo |= is_number;
                }
                Column::Eta | Column::Etd => {
                    let time = self.parse_time(field, notation);
                    set_once(
                        &mut self.usage,
                        &mut self.eta_and_etd[usize::from(column == Column::Etd)],
                        time,
                    );
                }
                Column::Direction => {
                    let direction = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-direction"),
                        values::parse_direction,
                    );
                    set_once(&mut self.usage, &mut self.manifest.routing.direction, direction);
                }
                // A place such as "Los Angeles, California" is screened like a remark.
                Column::LoadingPort | Column::DischargePort
                    if field.text.contains(',')
                        && count_long_words(field.text) > 2
                        && values::parse_locode(field.text).is_none() =>
                {
                    self.usage.mark_used(&position);
                    self.add_party(PartyRole::Other, [&one_line(field.text), "", ""], position);
                }
                Column::LoadingPort | Column::DischargePort => {
                    let port = self.parse_cell(
                        Some(field),
                        || detail!("document-expected-locode"),
                        values::parse_locode,
                    );
                    set_once(
                        &mut self.usage,
                        &mut self.codes[2 + usize::from(column == Column::DischargePort)],
                        port,
                    );
                }
                _ => {}
            }
        }
    }

    fn add_bills(&mut self, field: &Field<'_>) {
        self.usage.mark_used(&field.position);
        for (text, bill) in values::parse_bills(field.text, field.meaning.column == Column::HouseBill) {
            let bills = &mut self.manifest.routing.bills;
            let Some(bill) = bill else {
                if self.usage.relevance_if_unused(&field.position) != Some(Relevance::Text) {
                    self.usage.register(field.position, invalid_reference_relevance(&text));
                }
                continue;
            };
            if let Some(existing) = bills.iter_mut().find(|existing| existing.number == bill.number) {
                existing.house &= bill.house;
            } else if bills.len() <= BILLS_MAX {
                bills.push(bill);
            }
        }
    }
}
