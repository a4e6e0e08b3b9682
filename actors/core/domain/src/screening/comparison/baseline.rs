//! The cargo data that a release was based on. New documents are compared with this baseline instead of the previous
//! document, so that small changes cannot accumulate unnoticed.

use std::collections::BTreeSet;

use super::{Discrepancy, MASS_TOLERANCE_G, VisitDocuments, is_plan, mass_difference};
use crate::base::codec::canonical;
use crate::freight::declarations::{declares_goods, revise_declarations};
use crate::freight::house_bills::split_added;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::search_key;
use crate::screening::policy::Difference;
use crate::screening::report::ReportKind;

/// The error allowed for an estimated tare, in grams. A load's mass is the weighed gross mass minus a tare that is
/// often estimated. For a light load, this error exceeds the usual tolerance of 10 %.
const TARE_ERROR_G: u64 = 1_000_000;

/// The load at the time of the conclusion or of the last release by an officer. If the visit has had neither a
/// conclusion nor such a release, it is the load as first declared.
///
/// Stores only data that cannot be derived from the current declarations, so most visits have the default value.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Baseline {
    /// A copy of each current declaration, with the cargo that it had at the time of the baseline. Empty if no
    /// declaration has changed.
    originals: Vec<PackedManifest>,
    /// The total mass, recorded once new declarations can no longer trigger reselection.
    locked_mass_g: Option<u64>,
    /// The normalised seal numbers in the plans, reports and examinations available at the time of the conclusion or
    /// ruling.
    accepted_seals: Vec<String>,
    /// The masses in those plans and reports.
    accepted_masses_g: Vec<u64>,
}

canonical!(struct Baseline { originals, locked_mass_g, accepted_seals, accepted_masses_g });

impl Baseline {
    /// The baseline of a visit whose documents have not changed.
    pub const UNCHANGED: &'static Self = &Self {
        originals: Vec::new(),
        locked_mass_g: None,
        accepted_seals: Vec::new(),
        accepted_masses_g: Vec::new(),
    };

    /// The `current` declarations without their amendments, in the same order.
    pub fn originals<'a>(&'a self, current: &'a [PackedManifest]) -> &'a [PackedManifest] {
        if self.originals.is_empty() {
            current
        } else {
            &self.originals
        }
    }
}

impl VisitDocuments<'_> {
    /// Returns the baseline for a decision that took all current documents into account.
    pub fn baseline_accepting_all(&self) -> Baseline {
        let seals = self.plans_and_reports().flat_map(seal_keys);
        let seals = BTreeSet::from_iter(seals.chain(self.customs_seals.iter().map(|seal| search_key(seal))));
        let masses = BTreeSet::from_iter(self.plans_and_reports().filter_map(|item| self.whole_load_mass_g(item)));
        Baseline {
            accepted_seals: seals.into_iter().filter(|seal| !seal.is_empty()).collect(),
            accepted_masses_g: masses.into_iter().collect(),
            ..Baseline::default()
        }
    }

    /// Returns the baseline after a revision. The arguments are those of [`Self::compare_revision`].
    pub fn baseline_after(&self, new: Option<&PackedManifest>, index: Option<u32>) -> Option<Baseline> {
        let mut next = self.baseline?.clone();
        next.locked_mass_g = self
            .is_selection_final
            .then(|| self.released_load().declared_mass_g())
            .flatten();
        next.originals.clear();
        // If neither condition holds, the originals are not needed: the container will be scanned in any case, and the
        // scan is compared with the latest declarations.
        if self.is_selection_final || self.selection_depends_on_goods {
            let originals = revise_declarations(self.originals(), new.map(|new| self.original_of(new, index)), index);
            if originals != revise_declarations(self.declarations, new.cloned(), index) {
                next.originals = originals;
            }
        }
        Some(next)
    }

    /// Returns `new` with the cargo of its first version. A mass or seal that the first version lacked is taken from
    /// `new`.
    fn original_of(&self, new: &PackedManifest, index: Option<u32>) -> PackedManifest {
        let mut original = new.clone();
        if is_plan(new) {
            return original;
        }
        let first = index.and_then(|index| self.originals().get(index as usize));
        if let Some(first) = first.filter(|first| !is_plan(first) && (declares_goods(first) || first.empty)) {
            (original.goods, original.empty) = (first.goods.clone(), first.empty);
            original.gross_mass_g = match first.declared_mass_g() {
                Some(_) => first.gross_mass_g,
                None => new.declared_mass_g(),
            };
            let current = index.and_then(|index| self.declarations.get(index as usize));
            if let Some((_, added)) = current.and_then(|current| split_added(new, current)) {
                let masses = first.declared_mass_g().zip(added.declared_mass_g());
                let sum = masses.map(|(first, added)| first.saturating_add(added));
                original.gross_mass_g = sum.or_else(|| new.declared_mass_g());
                original.goods.extend(added.goods);
            }
        }
        let declared_seals = self.declared_seals();
        if let Some(first) = first.filter(|first| !is_plan(first) && !first.seals.is_empty()) {
            original.seals.clone_from(&first.seals);
        } else if !declared_seals.is_empty() {
            original.seals.retain(|seal| declared_seals.contains(&search_key(seal)));
        }
        original
    }

    pub(super) fn originals(&self) -> &[PackedManifest] {
        self.baseline
            .map_or(self.declarations, |baseline| baseline.originals(self.declarations))
    }

    /// The first version of one of the current declarations.
    pub(super) fn first_version<'a>(&'a self, current: &'a PackedManifest) -> &'a PackedManifest {
        let mut pairs = self.declarations.iter().zip(self.originals());
        pairs
            .find(|(item, _)| *item == current)
            .map_or(current, |(_, first)| first)
    }

    pub(super) fn released_load(&self) -> PackedManifest {
        let mut load = self.merge(self.originals());
        if let mass @ Some(_) = self.baseline.and_then(|baseline| baseline.locked_mass_g) {
            load.gross_mass_g = mass;
        }
        load
    }

    /// Returns a difference if the mass in a plan or report indicates a load other than the released load, even if it
    /// is close to the previous report.
    pub(super) fn detect_load_change(&self, new: &PackedManifest) -> Option<Discrepancy> {
        let accepted = &self.baseline?.accepted_masses_g;
        let mass = self.whole_load_mass_g(new).filter(|_| is_plan(new))?;
        let discrepancy = Discrepancy::from_masses(mass, self.released_mass_g()?)?;
        let is_accepted = accepted
            .iter()
            .any(|accepted_mass| accepted_mass.abs_diff(mass) <= MASS_TOLERANCE_G);
        (discrepancy.kind == Difference::Load && !is_accepted).then_some(discrepancy)
    }

    /// Detects that the container may have been opened and reloaded: there is a new seal, and the declared or last
    /// reported mass differs from the released mass.
    ///
    /// The seal and the mass may come from different documents. `incoming` is a report that has not been recorded yet.
    pub(super) fn detect_reload(&self, incoming: Option<&PackedManifest>) -> Option<Discrepancy> {
        let baseline = self.baseline?;
        let seal = self.new_seal(baseline, incoming)?;
        let released_g = self.released_mass_g()?;
        let reported_g = self
            .plans_and_reports()
            .chain(incoming)
            .filter_map(|item| self.whole_load_mass_g(item));
        let reported_g = reported_g
            .last()
            .filter(|mass| mass.abs_diff(released_g) > TARE_ERROR_G);
        let declared_g = self.merge(self.declarations).declared_mass_g();
        let is_new = |mass: &u64| {
            let mut known = baseline.accepted_masses_g.iter().chain([&released_g]);
            *mass > 0 && known.all(|known| mass_difference(*mass, *known).is_some())
        };
        let mass = declared_g.into_iter().chain(reported_g).find(is_new)?;
        let detail = detail!(
            "seal-and-mass-changed",
            seal,
            new_kg = mass / 1000,
            old_kg = released_g / 1000
        );
        Some(match Some(mass) == declared_g {
            true => Discrepancy::declared(Difference::Reloaded, detail),
            false => Discrepancy::observed(Difference::Reloaded, detail),
        })
    }

    /// Runs [`Self::detect_reload`] on the revised declarations. An additional consignment adds to the baseline load,
    /// unless `has_new_seal` is set.
    pub(super) fn detect_reload_after_revision(
        &self,
        new: Option<&PackedManifest>,
        index: Option<u32>,
        has_new_seal: bool,
    ) -> Option<Discrepancy> {
        let mut baseline = self.baseline_after(new, index)?;
        if has_new_seal && self.selection_depends_on_goods {
            baseline.locked_mass_g = self.released_mass_g();
        }
        let revised = VisitDocuments {
            declarations: &revise_declarations(self.declarations, new.cloned(), index),
            baseline: Some(&baseline),
            customs_seals: self.customs_seals.clone(),
            ..*self
        };
        revised.detect_reload(None)
    }

    /// Returns the baseline mass, or `None` if the container is empty or has only plans so far.
    fn released_mass_g(&self) -> Option<u64> {
        let load = self.released_load();
        let is_stated = self.is_selection_final || self.declarations.iter().any(|item| declares_goods(item));
        load.declared_mass_g().filter(|_| is_stated && !load.empty)
    }

    fn new_seal(&self, baseline: &Baseline, incoming: Option<&PackedManifest>) -> Option<String> {
        let documents = || {
            self.declarations
                .iter()
                .chain(self.reported_documents(ReportKind::is_accepted))
                .chain(incoming)
        };
        let mut known = self.declared_seals();
        known.extend(baseline.accepted_seals.iter().cloned());
        if known.is_empty() {
            known.extend(seal_keys(documents().find(|item| !item.seals.is_empty())?));
        }
        known.extend(self.customs_seals.iter().map(|seal| search_key(seal)));
        documents()
            .flat_map(seal_keys)
            .filter(|seal| !known.contains(seal))
            .last()
    }

    fn declared_seals(&self) -> BTreeSet<String> {
        self.originals()
            .iter()
            .filter(|item| !is_plan(item))
            .flat_map(seal_keys)
            .collect()
    }

    /// Returns the plans and accepted reports, oldest first.
    fn plans_and_reports(&self) -> impl Iterator<Item = &PackedManifest> {
        let plans = self.declarations.iter().filter(|item| is_plan(item));
        // A `Displaced` report is an older document that a different document has replaced, so it comes first.
        let later = self.reported_documents(|kind| kind.is_accepted() && kind != ReportKind::Displaced);
        self.reported_documents(|kind| kind == ReportKind::Displaced)
            .chain(plans)
            .chain(later)
    }

    /// Returns the document's mass, or `None` if it may cover only one of several consignments.
    fn whole_load_mass_g(&self, document: &PackedManifest) -> Option<u64> {
        let is_whole = is_plan(document) || self.declarations.iter().filter(|item| !is_plan(item)).count() <= 1;
        document.declared_mass_g().filter(|_| is_whole && !document.empty)
    }
}

fn seal_keys(document: &PackedManifest) -> impl Iterator<Item = String> {
    document.seals.iter().map(|seal| search_key(seal))
}
