//! Adds a row's parties, with their addresses and countries, to a manifest.

use portcullis_domain::detail;
use portcullis_domain::manifest::{PARTIES_MAX, PartyDetails, PartyRole, TEXT_MAX};

use super::{CellPosition, Field, ManifestDraft, set_once};
use crate::container_list::columns::Column;
use crate::container_list::values::{self, one_line, truncate};
use crate::country;
use crate::unread::Relevance;

impl ManifestDraft {
    /// Adds a row's parties. Addresses and countries attach to the preceding names of the same role. A name may wrap
    /// across rows, so it is also joined to the name in the same column of `names_above`.
    pub(super) fn add_parties(&mut self, fields: &[Field<'_>], names_above: &[(usize, String)]) {
        // Each group holds a role and its name, address and country cells, in that order. `part` indexes these three.
        let mut groups: Vec<(PartyRole, [Vec<&Field<'_>>; 3])> = Vec::new();
        for field in fields {
            let (role, part) = match field.meaning.column {
                // A "Line" column may hold row numbers instead of a shipping line.
                Column::Party(PartyRole::Carrier) if field.text.parse::<u16>().is_ok() => continue,
                Column::Party(role) => (role, 0),
                Column::Address(role) => (role.unwrap_or(PartyRole::Other), 1),
                Column::Country(role) => (role.unwrap_or(PartyRole::Other), 2),
                _ => continue,
            };
            if let Some(same_as_role) = values::parse_same_as_role(field.text, field.meaning.column) {
                self.usage.mark_used(&field.position);
                self.role_aliases
                    .extend((part == 0).then_some(((role, same_as_role), field.position)));
                continue;
            }
            let open_group = groups
                .iter()
                .rposition(|(group_role, _)| *group_role == role)
                .filter(|index| {
                    let [names, addresses, countries] = &groups[*index].1;
                    part > 0 || names.is_empty() || (addresses.is_empty() && countries.is_empty())
                });
            let index = open_group.unwrap_or_else(|| {
                groups.push((role, Default::default()));
                groups.len() - 1
            });
            groups[index].1[part].push(field);
        }
        for (role, [mut names, mut addresses, countries]) in groups {
            if names.is_empty() {
                names = std::mem::take(&mut addresses);
            }
            let mut country = None;
            for field in countries {
                let parsed = self.parse_cell(
                    Some(field),
                    || detail!("document-expected-party-country"),
                    |text| country::lookup(text).filter(|_| !names.is_empty()),
                );
                if country::lookup(field.text).is_some() {
                    self.usage.mark_used(&field.position);
                }
                set_once(&mut self.usage, &mut country, parsed);
            }
            let address = Vec::from_iter(addresses.iter().map(|field| one_line(field.text))).join(", ");
            names
                .iter()
                .chain(&addresses)
                .for_each(|field| self.usage.mark_used(&field.position));
            let mut is_complete = true;
            for field in names {
                let mut name = one_line(field.text);
                if let Some((_, name_start)) = names_above
                    .iter()
                    .find(|(column, name_start)| *column == field.position.2 && *name_start != name)
                {
                    self.add_party(role, [&name, "", ""], field.position);
                    name = format!("{} {name}", truncate(name_start, TEXT_MAX));
                }
                // Keep enough of the address for `add_party` to detect that it is too long.
                let address = truncate(&address, 2 * TEXT_MAX);
                is_complete &= self.add_party(role, [&name, address, country.unwrap_or_default()], field.position);
                self.names_above.push((field.position.2, name));
            }
            for field in addresses.iter().filter(|_| !is_complete) {
                self.usage.register(field.position, Relevance::Text);
            }
        }
    }

    /// Adds a party. Returns false and marks the cell unread if the party is garbled or truncated, or exceeds
    /// `PARTIES_MAX`.
    pub(super) fn add_party(
        &mut self,
        role: PartyRole,
        [name, address, country]: [&str; 3],
        position: CellPosition,
    ) -> bool {
        let full_value = PartyDetails { name, address, country }.to_value();
        let party = (role, truncate(&full_value, TEXT_MAX).to_owned());
        let is_new = !self.parties.contains(&party);
        let exceeds_party_limit = is_new && self.parties.len() >= PARTIES_MAX;
        // An export writes question marks for characters that it cannot encode.
        let is_garbled = name.contains("??") && !name.contains(char::is_alphanumeric);
        let is_complete = !exceeds_party_limit && !is_garbled && full_value.len() <= TEXT_MAX;
        if !is_complete {
            self.usage.register(position, Relevance::Text);
        }
        if is_new && !exceeds_party_limit && !full_value.is_empty() {
            self.parties.push(party);
        }
        is_complete
    }
}
