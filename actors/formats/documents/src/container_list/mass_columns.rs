//! Checks a container's gross, tare and net masses against each other. Some senders' "gross" includes the container.

use std::collections::BTreeMap;

use portcullis_domain::manifest::Manifest;

use super::draft::CellPosition;
use crate::tare;

/// The masses of one row, in grams.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RowMasses {
    gross: Option<u64>,
    net: Option<u64>,
}

#[derive(Default)]
pub(super) struct MassColumns {
    rows: Vec<RowMasses>,
    /// The first sheet on which each pair of masses appears. Occurrences on other sheets are duplicates.
    first_sheets: BTreeMap<RowMasses, usize>,
    /// The mass of the container plus its cargo, in grams, from the verified gross mass (VGM) or a similar column.
    total_with_tare: Option<u64>,
    pub(super) net_cells: Vec<CellPosition>,
}

/// Returns the common value if all values are equal.
pub(super) fn common_value(mut values: impl Iterator<Item = u64>) -> Option<u64> {
    let first = values.next()?;
    values.all(|value| value == first).then_some(first)
}

impl MassColumns {
    pub(super) fn add(
        &mut self,
        gross: Option<(u64, CellPosition)>,
        net: Option<(u64, CellPosition)>,
        total_with_tare: Option<(u64, CellPosition)>,
    ) {
        self.total_with_tare = self.total_with_tare.or(total_with_tare.map(|(grams, _)| grams));
        self.net_cells.extend(net.map(|(_, position)| position));
        let Some((_, (sheet, ..))) = gross.or(net) else { return };
        let [gross, net] = [gross, net].map(|cell| cell.map(|(grams, _)| grams));
        let row = RowMasses { gross, net };
        if *self.first_sheets.entry(row).or_insert(sheet) == sheet {
            self.rows.push(row);
        }
    }

    pub(super) fn has_net_above_gross(&self) -> bool {
        self.rows
            .iter()
            .any(|row| row.gross.is_some_and(|gross| gross > 0) && row.net > row.gross)
    }

    /// Subtracts the tare if the other columns show that the gross mass includes it. Returns whether it was subtracted.
    pub(super) fn remove_tare(&self, manifest: &mut Manifest) -> bool {
        let Some(cargo) = manifest.tare_mass_g.and_then(|tare| self.cargo_g(tare)) else {
            return false;
        };
        manifest.gross_mass_g = Some(cargo);
        let nets_add_up = manifest.goods.iter().filter_map(|item| item.net_mass_g).sum::<u64>() == cargo;
        let single_item_mass = (manifest.goods.len() == 1).then_some(cargo);
        for item in &mut manifest.goods {
            item.gross_mass_g = item.net_mass_g.filter(|_| nets_add_up).or(single_item_mass);
        }
        true
    }

    /// Returns the cargo's mass if the gross column turns out to include `tare`, and otherwise `None`.
    fn cargo_g(&self, tare: u64) -> Option<u64> {
        let grosses = || self.rows.iter().filter_map(|row| row.gross);
        let nets = || self.rows.iter().filter_map(|row| row.net);
        let net_sum: u64 = nets().sum();
        let net_if_tare_included = |gross: Option<u64>, net: Option<u64>| {
            net.filter(|net| gross.is_some_and(|gross| tare::is_included_in_gross(gross, tare, *net)))
        };
        // Each column holds either the container's total repeated in every row, or per-row amounts to be summed.
        let repeated_gross = common_value(grosses());
        let cargo_from_net = net_if_tare_included(repeated_gross, Some(net_sum))
            .or_else(|| net_if_tare_included(repeated_gross, common_value(nets())))
            .or_else(|| net_if_tare_included(Some(grosses().sum()), Some(net_sum)));
        let cargo_from_each_row = || {
            self.rows
                .iter()
                .map(|row| net_if_tare_included(row.gross, row.net))
                .sum::<Option<u64>>()
                .filter(|cargo| *cargo > 0)
        };
        let cargo_from_total = || {
            net_if_tare_included(repeated_gross, self.total_with_tare?.checked_sub(tare))
                .filter(|cargo| *cargo >= net_sum)
        };
        // Gross may exceed net by the tare by coincidence, because the packaging weighs that much. If gross plus tare
        // equals the stated total, the gross mass cannot already include the tare.
        let excludes_tare = net_if_tare_included(self.total_with_tare, Some(grosses().sum())).is_some();
        cargo_from_net
            .or_else(cargo_from_each_row)
            .or_else(cargo_from_total)
            .filter(|_| !excludes_tare)
    }
}
