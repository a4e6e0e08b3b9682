//! Compares a new document with a visit's existing documents. The [policy](crate::policy::Difference) determines the
//! effect of each difference.
//!
//! A *conflict* is a difference between current documents, and is detected regardless of their arrival order, so that
//! it cannot slip past the release checks (invariant P19). A *change* is a difference between a document and the
//! [`Baseline`], the cargo as first declared or as it stood at a later decision. Each conflict or change is reported
//! only once, so repeating a difference that an officer has accepted does not stop the container again.
//!
//! A *plan* is an operational document, such as a stowage plan or a discharge list, as opposed to a declaration of the
//! goods.

mod baseline;
mod changes;
mod coverage;
mod goods;
mod reading;

use std::collections::BTreeSet;

pub use self::baseline::Baseline;
pub use self::changes::Implication;
pub use self::coverage::Coverage;
use self::goods::Strictness;
pub use self::reading::TextReading;
use crate::base::detail::{Detail, ToValue, Value};
use crate::freight::consignments::merge_load;
use crate::freight::declarations::{TARE_ALLOWANCE_G, declares_goods, lacks_cargo_info, revise_declarations};
use crate::freight::document::{DocumentKind, MANIFEST_FORMAT_PREFIX};
use crate::freight::house_bills::split_added;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{Direction, search_key};
use crate::screening::policy::Difference;
use crate::screening::report::{RecordedReport, ReportKind};

/// The expected variation between two scales or two tare estimates, in grams.
const MASS_TOLERANCE_G: u64 = 2_000_000;

/// A difference detected between documents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Discrepancy {
    /// What differs.
    pub kind: Difference,
    /// Whether one of the compared documents is a plan or a terminal's report.
    pub observed: bool,
    /// The explanation for officers.
    pub detail: Detail,
    /// What follows from the difference.
    pub implication: Implication,
    /// For mass differences, observed minus declared mass, in grams.
    excess_g: Option<i128>,
}

impl Discrepancy {
    /// Creates a discrepancy that somebody observed on the container.
    pub fn observed(kind: Difference, detail: Detail) -> Self {
        Self {
            kind,
            observed: true,
            detail,
            implication: Implication::None,
            excess_g: None,
        }
    }

    /// Creates a discrepancy between declarations.
    pub fn declared(kind: Difference, detail: Detail) -> Self {
        Self {
            observed: false,
            ..Self::observed(kind, detail)
        }
    }

    fn from_masses(observed: u64, stated: u64) -> Option<Self> {
        let kind = mass_difference(observed, stated).filter(|_| stated.abs_diff(observed) > MASS_TOLERANCE_G)?;
        let detail = detail!(
            "plan-mass-differs",
            plan_kg = observed / 1000,
            manifest_kg = stated / 1000
        );
        Some(Self {
            excess_g: Some(i128::from(observed) - i128::from(stated)),
            ..Self::observed(kind, detail)
        })
    }

    /// Whether this is the same difference as `known`. A mass difference counts as the same if it is no more severe and
    /// is within the tolerance of the known amount.
    fn repeats(&self, known: &Self) -> bool {
        match self.excess_g.zip(known.excess_g) {
            Some((new, old)) => self.kind <= known.kind && new.abs_diff(old) <= u128::from(MASS_TOLERANCE_G),
            None => (self.kind, &self.detail) == (known.kind, &known.detail),
        }
    }
}

/// The existing documents and state of a visit, against which a new document is compared.
#[derive(Default)]
pub struct VisitDocuments<'a> {
    /// The visit's declarations.
    pub declarations: &'a [PackedManifest],
    /// Its reports.
    pub reports: &'a [RecordedReport],
    /// Seals applied by officers after an examination.
    pub customs_seals: Vec<&'a str>,
    /// Whether the choice of the container's checks is final, because a lane or an officer has handled the container or
    /// it has left.
    pub is_selection_final: bool,
    /// Whether the declared goods determine if the container is checked at all.
    pub selection_depends_on_goods: bool,
    /// `None` before cluster version 6: older versions compare with the current declarations.
    pub baseline: Option<&'a Baseline>,
    /// `false` before cluster version 7: older versions compare headings only in the sensitive HS chapters.
    pub compares_headings: bool,
    /// `false` before cluster version 8: older versions add up the masses of a repeated consignment.
    pub counts_consignments_once: bool,
    /// How the documents' text is read.
    pub reading: TextReading,
    /// `false` before cluster version 8, and for a visit that has ended.
    pub follows_load: bool,
}

impl VisitDocuments<'_> {
    fn merge(&self, declarations: &[PackedManifest]) -> PackedManifest {
        merge_load(declarations, self.counts_consignments_once)
    }

    /// Returns the differences caused by adding `new`, replacing the declaration at `index` with `new`, or removing the
    /// declaration at `index`.
    pub fn compare_revision(&self, new: Option<&PackedManifest>, index: Option<u32>) -> Vec<Discrepancy> {
        let revised = revise_declarations(self.declarations, new.cloned(), index);
        let old = index.and_then(|index| self.declarations.get(index as usize));
        // A replaced plan still takes part in the comparison.
        let replaced_plan =
            old.filter(|old| is_plan(old) && new.is_some_and(|new| !is_plan(new) || old.empty != new.empty));
        let mut discrepancies = self.new_conflicts(&revised, replaced_plan);
        let has_goods = |documents: &[PackedManifest]| documents.iter().any(|document| declares_goods(document));
        if self.is_selection_final {
            let (new_load, old_load) = (self.merge(&revised), self.merge(self.declarations));
            let strictness = if old.is_some_and(|old| declares_goods(old)) {
                Strictness::Strict
            } else {
                Strictness::Loose
            };
            discrepancies.extend(changes_since(
                &new_load,
                &self.released_load(),
                &old_load,
                strictness,
                self.reading,
                detail!("declared-by-later-document"),
            ));
            if has_goods(&revised) != has_goods(self.declarations) && !new_load.empty && !old_load.empty {
                let description = if has_goods(&revised) {
                    detail!("goods-added")
                } else {
                    detail!("goods-removed")
                };
                discrepancies.push(Discrepancy::declared(
                    Difference::Goods,
                    detail!("later-document-declares", goods = description),
                ));
            } else if let Some((Difference::Goods, removed)) =
                goods::worst_difference(&old_load, &new_load, Strictness::CodesOnly, self.reading)
            {
                discrepancies.push(Discrepancy::declared(
                    Difference::Goods,
                    detail!("later-document-omits", goods = removed),
                ));
            }
        } else if let Some(old) =
            old.filter(|old| self.selection_depends_on_goods && !is_plan(old) && (declares_goods(old) || old.empty))
        {
            match new {
                Some(new) if !declares_goods(new) && !new.empty && !old.empty => {
                    discrepancies.push(Discrepancy::declared(
                        Difference::Goods,
                        detail!("amendment-removes-goods"),
                    ));
                }
                Some(new) => discrepancies.extend(changes_since(
                    split_added(new, old).as_ref().map_or(&**new, |(kept, _)| kept),
                    self.first_version(old),
                    old,
                    Strictness::Strict,
                    self.reading,
                    detail!("declared-by-amendment"),
                )),
                // Declaring other goods and then cancelling the first document counts as a replacement.
                None if has_goods(&revised) && !has_goods(&self.declarations[..index.unwrap_or(0) as usize]) => {
                    let changed = goods::worst_difference(&self.merge(&revised), old, Strictness::Loose, self.reading);
                    discrepancies.extend(changed.map(|(kind, description)| {
                        Discrepancy::declared(kind, detail!("cancellation-leaves", goods = description))
                    }));
                }
                None => {}
            }
        }
        discrepancies.extend(new.into_iter().flat_map(|new| self.seal_and_route_discrepancies(new)));
        let has_new_seal = discrepancies
            .iter()
            .any(|discrepancy| discrepancy.kind == Difference::Seal);
        discrepancies.extend(self.detect_reload_after_revision(new, index, has_new_seal));
        if let Some(new) = new {
            self.add_implications(new, &mut discrepancies);
        }
        dedup_by_kind(discrepancies)
    }

    /// Returns the differences in a document that changes no declaration. `earlier_version` is the existing declaration
    /// with the same reference, if any.
    pub fn compare_report(
        &self,
        new: &PackedManifest,
        earlier_version: Option<&PackedManifest>,
        sender: impl ToValue,
    ) -> Vec<Discrepancy> {
        let mut discrepancies = match is_plan(new) {
            true => self.new_conflicts(self.declarations, Some(new)),
            false if lacks_cargo_info(new) || self.declarations.iter().any(|document| document.same_cargo(new)) => {
                Vec::new()
            }
            false => {
                let known = earlier_version
                    .cloned()
                    .unwrap_or_else(|| self.merge(self.declarations));
                let released = earlier_version
                    .map_or_else(|| self.released_load(), |document| self.first_version(document).clone());
                let strictness = match (self.selection_depends_on_goods, earlier_version) {
                    (true, Some(_)) => Strictness::Strict,
                    (true, None) => Strictness::CodeOrWords,
                    (false, _) => Strictness::CodesOnly,
                };
                match lacks_cargo_info(&known) {
                    true => Vec::new(),
                    false => changes_since(
                        new,
                        &released,
                        &known,
                        strictness,
                        self.reading,
                        detail!("declared-by-sender", sender),
                    ),
                }
            }
        };
        discrepancies.extend(self.seal_and_route_discrepancies(new));
        discrepancies.extend(self.detect_load_change(new));
        discrepancies.extend(self.detect_reload(Some(new)));
        self.add_implications(new, &mut discrepancies);
        dedup_by_kind(discrepancies)
    }

    fn reported_documents(&self, filter: fn(ReportKind) -> bool) -> impl Iterator<Item = &PackedManifest> {
        let all = self.reports.iter().map(|entry| &*entry.report);
        all.filter(move |entry| filter(entry.kind)).map(|entry| &entry.content)
    }

    fn new_conflicts(&self, declarations: &[PackedManifest], extra: Option<&PackedManifest>) -> Vec<Discrepancy> {
        let mut discrepancies = self.conflicts(declarations, extra);
        if !discrepancies.is_empty() && !self.declarations.is_empty() {
            let known = self.conflicts(self.declarations, None);
            discrepancies.retain(|discrepancy| !known.iter().any(|old| discrepancy.repeats(old)));
        }
        discrepancies
    }

    fn conflicts(&self, declarations: &[PackedManifest], extra: Option<&PackedManifest>) -> Vec<Discrepancy> {
        let reported = self.reported_documents(ReportKind::is_accepted);
        let plans = declarations.iter().chain(reported).chain(extra);
        let plans = Vec::from_iter(plans.filter(|document| is_plan(document)));
        let manifests = Vec::from_iter(
            declarations
                .iter()
                .filter(|document| !is_plan(document) && !lacks_cargo_info(document)),
        );
        let mut discrepancies = Vec::new();
        // For the plans and for the manifests: (any document says empty, any document says laden).
        let [planned, declared] = [&plans, &manifests].map(|documents| {
            (
                documents.iter().any(|document| document.empty),
                documents.iter().any(|document| is_laden(document)),
            )
        });
        match (planned, declared) {
            (_, (true, true)) => discrepancies.push(Discrepancy::declared(
                Difference::Empty,
                detail!("declarations-disagree-on-empty"),
            )),
            ((_, true), (true, _)) => discrepancies.push(Discrepancy::observed(
                Difference::Empty,
                detail!("plan-full-manifest-empty"),
            )),
            ((true, true), _) => discrepancies.push(Discrepancy::observed(
                Difference::Empty,
                detail!("reports-disagree-on-empty"),
            )),
            ((true, _), (_, true)) => discrepancies.push(Discrepancy::observed(
                Difference::Empty,
                detail!("plan-empty-manifest-full"),
            )),
            _ => {}
        }
        for overweight in plans
            .iter()
            .chain(&manifests)
            .filter(|document| document.empty && exceeds_empty_mass(document))
        {
            let mass = overweight.declared_mass_g().unwrap_or(0);
            let detail = detail!("empty-too-heavy", mass_kg = mass / 1000);
            discrepancies.push(Discrepancy {
                excess_g: Some(mass.into()),
                ..Discrepancy::observed(Difference::Empty, detail)
            });
        }
        if !plans.is_empty() && (self.is_selection_final || !manifests.is_empty()) {
            let load = self.merge(declarations);
            let masses = || {
                plans
                    .iter()
                    .filter(|document| !document.empty)
                    .filter_map(|document| document.declared_mass_g())
            };
            let stated = if load.empty {
                Some(0)
            } else {
                load.declared_mass_g().or_else(|| masses().next())
            };
            discrepancies.extend(masses().filter_map(|mass| Discrepancy::from_masses(mass, stated?)));
            // Ignore dangerous goods in plans that call the container empty, because an empty tank may hold a residue.
            let laden = plans.iter().filter(|document| !document.empty);
            let planned = BTreeSet::from_iter(laden.flat_map(|document| un_numbers(document, self.reading)));
            discrepancies.extend(planned.difference(&un_numbers(&load, self.reading)).map(|number| {
                let detail = detail!("plan-dangerous-goods", un_number = format!("{number:04}"));
                Discrepancy::observed(Difference::DangerousGoods, detail)
            }));
        }
        // A list with parties but no goods only states masses. Its consignments are submitted one at a time, so a total
        // below the declared mass is not a conflict.
        let is_weight_list =
            |document: &&PackedManifest| DocumentKind::of(document) == DocumentKind::List && document.goods.is_empty();
        if manifests.iter().any(is_weight_list) {
            let mass_of = |from_weight_lists: bool| {
                self.merge(&Vec::from_iter(
                    manifests
                        .iter()
                        .filter(|document| is_weight_list(document) == from_weight_lists)
                        .map(|document| (*document).clone()),
                ))
                .declared_mass_g()
            };
            let conflicting_masses = mass_of(true)
                .zip(mass_of(false))
                .filter(|(mass, stated)| (1..*mass).contains(stated));
            discrepancies.extend(conflicting_masses.and_then(|(mass, stated)| Discrepancy::from_masses(mass, stated)));
        }
        discrepancies.extend(
            goods::disagreements(declarations, self.compares_headings, self.reading)
                .map(|detail| Discrepancy::declared(Difference::Goods, detail)),
        );
        if self.reading != TextReading::Literal {
            let omitted = Coverage::of(declarations, self.reading).omissions.into_iter();
            discrepancies.extend(omitted.map(|detail| Discrepancy::declared(Difference::Goods, detail)));
        }
        discrepancies
    }

    /// Returns differences for seals, destinations and vessels that match no earlier document, and for a new "remains
    /// on board" status.
    fn seal_and_route_discrepancies(&self, new: &PackedManifest) -> Vec<Discrepancy> {
        let reported = self.reported_documents(|kind| kind != ReportKind::Elsewhere);
        let earlier = Vec::from_iter(self.declarations.iter().chain(reported));
        let mut discrepancies = Vec::new();
        let mut seals = BTreeSet::from_iter(
            earlier
                .iter()
                .flat_map(|entry| &entry.seals)
                .map(|seal| search_key(seal)),
        );
        let has_customs_seal = self.follows_load && self.customs_seals.iter().any(|seal| !seal.is_empty());
        if !seals.is_empty() || has_customs_seal {
            seals.extend(self.customs_seals.iter().map(|seal| search_key(seal)));
            let unknown = new.seals.iter().find(|seal| !seals.contains(&search_key(seal)));
            discrepancies
                .extend(unknown.map(|seal| Discrepancy::observed(Difference::Seal, detail!("seal-new", seal))));
        }
        if let Some(call) = &new.routing.outbound {
            let outbound_routings = Vec::from_iter(
                earlier
                    .iter()
                    .map(|entry| &entry.routing)
                    .filter(|entry| entry.outbound.is_some()),
            );
            let ports = Vec::from_iter(
                outbound_routings
                    .iter()
                    .map(|entry| search_key(&entry.discharge_port))
                    .filter(|port| !port.is_empty()),
            );
            let port = search_key(&new.routing.discharge_port);
            let mut calls = outbound_routings.iter().flat_map(|entry| &entry.outbound);
            if let Some(before) = ports.first().filter(|_| !port.is_empty() && !ports.contains(&port)) {
                discrepancies.push(Discrepancy::observed(
                    Difference::Route,
                    detail!("route-other-port", port, before),
                ));
            } else if !outbound_routings.is_empty() && calls.all(|entry| entry.same_vessel(call) == Some(false)) {
                discrepancies.push(Discrepancy::observed(
                    Difference::Route,
                    detail!("route-other-vessel", call),
                ));
            }
        }
        let remains_on_board = |entry: &PackedManifest| entry.routing.direction == Some(Direction::RemainingOnBoard);
        if remains_on_board(new) && !earlier.is_empty() && !earlier.iter().any(|entry| remains_on_board(entry)) {
            discrepancies.push(Discrepancy::observed(Difference::Visit, detail!("v4-remains-on-board")));
        }
        discrepancies
    }
}

/// Returns the differences between `new` and the `released` load. Goods are also compared with the `previous` version,
/// which may have more precise codes.
fn changes_since(
    new: &Manifest,
    released: &Manifest,
    previous: &Manifest,
    strictness: Strictness,
    reading: TextReading,
    detail_prefix: Detail,
) -> Vec<Discrepancy> {
    let mut discrepancies = load_changes(new, released, strictness, reading, detail_prefix.clone());
    if released != previous {
        let recent = load_changes(new, previous, strictness, reading, detail_prefix).into_iter();
        discrepancies
            .extend(recent.filter(|discrepancy| matches!(discrepancy.kind, Difference::Goods | Difference::Empty)));
    }
    discrepancies
}

/// Returns the differences between two versions of a declared load.
fn load_changes(
    new: &Manifest,
    old: &Manifest,
    strictness: Strictness,
    reading: TextReading,
    detail_prefix: Detail,
) -> Vec<Discrepancy> {
    let mut differences = Vec::new();
    if new.empty && !old.empty {
        differences.push((Difference::Empty, detail!("goods-now-empty")));
    } else if old.empty && !new.empty {
        differences.push((Difference::Empty, detail!("goods-in-empty")));
    } else {
        differences.extend(goods::worst_difference(new, old, strictness, reading));
        let numbers = Vec::from_iter(
            un_numbers(new, reading)
                .difference(&un_numbers(old, reading))
                .map(|number| detail!("goods-un-number", un_number = number)),
        );
        if !numbers.is_empty() {
            differences.push((
                Difference::DangerousGoods,
                detail!("goods-dangerous", numbers = Value::list(", ", &numbers)),
            ));
        }
        if let Some((new_mass, old_mass)) = new
            .declared_mass_g()
            .zip(old.declared_mass_g())
            .filter(|(new_mass, _)| *new_mass > 0)
        {
            differences.extend(mass_difference(new_mass, old_mass).map(|kind| {
                (
                    kind,
                    detail!("goods-mass-changed", new_kg = new_mass / 1000, old_kg = old_mass / 1000),
                )
            }));
        }
    }
    Vec::from_iter(differences.into_iter().map(|(kind, description)| {
        Discrepancy::declared(
            kind,
            detail!("load-changed", declared_by = detail_prefix, change = description),
        )
    }))
}

/// Classifies the difference between two masses, in grams. Up to 10 % of `stated` is ignored. A further difference that
/// the container's tare could explain is `Mass`. Anything larger is `Load`: probably different cargo.
fn mass_difference(mass: u64, stated: u64) -> Option<Difference> {
    match mass.abs_diff(stated).saturating_sub(stated / 10) {
        0 => None,
        1..=TARE_ALLOWANCE_G => Some(Difference::Mass),
        _ => Some(Difference::Load),
    }
}

/// Retains the first difference of each kind. An empty/full mismatch suppresses the mass differences that it explains.
fn dedup_by_kind(mut discrepancies: Vec<Discrepancy>) -> Vec<Discrepancy> {
    let mut seen = BTreeSet::new();
    if discrepancies
        .iter()
        .any(|discrepancy| discrepancy.kind == Difference::Empty)
    {
        seen.extend([Difference::Mass, Difference::Load, Difference::Reloaded]);
    }
    discrepancies.retain(|discrepancy| seen.insert(discrepancy.kind));
    discrepancies
}

fn un_numbers(manifest: &Manifest, reading: TextReading) -> BTreeSet<u16> {
    reading
        .with_codes(manifest)
        .goods
        .iter()
        .filter_map(|item| item.dangerous_goods)
        .collect()
}

/// Whether the document is a stowage plan.
pub fn is_plan(document: &Manifest) -> bool {
    DocumentKind::of(document) == DocumentKind::Plan
}

fn is_laden(document: &Manifest) -> bool {
    !document.empty && (document.routing.full || !document.goods.is_empty() || exceeds_empty_mass(document))
}

/// Returns whether the declared mass is too high for an empty container. EDIFACT masses already have the tare
/// subtracted.
fn exceeds_empty_mass(document: &Manifest) -> bool {
    let is_net = document
        .document
        .iter()
        .any(|source| source.format.starts_with("edifact/") || source.format.starts_with(MANIFEST_FORMAT_PREFIX));
    document.declared_mass_g()
        > Some(if is_net && document.empty {
            MASS_TOLERANCE_G
        } else {
            TARE_ALLOWANCE_G
        })
}

/// Returns whether a document declares the container empty and states no mass that contradicts this.
pub fn is_plausibly_empty(document: &Manifest) -> bool {
    document.empty && !exceeds_empty_mass(document)
}
