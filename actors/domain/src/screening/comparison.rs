//! Compares a new document with a visit's existing documents. The [policy](crate::policy::Difference) determines the
//! effect of each difference.
//!
//! A *conflict* is a difference between current documents, and is detected regardless of their arrival order (P19). A
//! *change* is a difference between a document and the [`Baseline`]. Each is reported only once, so repeating a
//! difference that an officer has accepted does not stop the container again.

mod baseline;
mod goods;

use std::collections::BTreeSet;

pub(crate) use self::baseline::Baseline;
use self::goods::Wording;
use crate::freight::consignments::as_one_load;
use crate::freight::declarations::{TARE_G, declares_goods, revised, says_nothing};
use crate::freight::document::{DocumentKind, MANIFEST_FORMAT};
use crate::freight::house_bills::split_added;
use crate::freight::manifest::Manifest;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::routing::{Direction, search_key};
use crate::screening::policy::Difference;
use crate::screening::report::{RecordedReport, ReportKind};

/// The expected variation between two scales or two tare estimates, in grams.
const SCALES_G: u64 = 2_000_000;

/// A difference detected between documents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Found {
    pub(crate) kind: Difference,
    /// Whether one of the compared documents is a plan or a terminal's report.
    pub(crate) observed: bool,
    pub(crate) detail: String,
    /// For mass differences, observed minus declared mass, in grams.
    excess_g: Option<i128>,
}

impl Found {
    pub(crate) fn observed(kind: Difference, detail: impl Into<String>) -> Self {
        Self {
            kind,
            observed: true,
            detail: detail.into(),
            excess_g: None,
        }
    }

    pub(crate) fn declared(kind: Difference, detail: impl Into<String>) -> Self {
        Self {
            observed: false,
            ..Self::observed(kind, detail)
        }
    }

    fn of_mass(observed: u64, stated: u64) -> Option<Self> {
        let kind = mass_difference(observed, stated).filter(|_| stated.abs_diff(observed) > SCALES_G)?;
        let detail = format!(
            "the plan says {} kg, the manifest {} kg",
            observed / 1000,
            stated / 1000
        );
        Some(Self {
            excess_g: Some(i128::from(observed) - i128::from(stated)),
            ..Self::observed(kind, detail)
        })
    }

    fn repeats(&self, known: &Self) -> bool {
        match self.excess_g.zip(known.excess_g) {
            Some((new, old)) => self.kind <= known.kind && new.abs_diff(old) <= u128::from(SCALES_G),
            None => (self.kind, &self.detail) == (known.kind, &known.detail),
        }
    }
}

/// The existing documents and state of a visit, against which a new document is compared.
#[derive(Default)]
pub(crate) struct Known<'a> {
    pub(crate) declarations: &'a [PackedManifest],
    pub(crate) reports: &'a [RecordedReport],
    /// Seals applied by officers after an examination.
    pub(crate) customs_seals: Vec<&'a str>,
    /// Whether selection is final, because a lane or an officer has handled the container or it has left.
    pub(crate) judged: bool,
    /// Whether the declared goods determine if the container is checked at all.
    pub(crate) selective: bool,
    /// `None` before cluster version 6: older versions compare with the current declarations.
    pub(crate) baseline: Option<&'a Baseline>,
}

impl Known<'_> {
    /// Returns the differences caused by adding `new`, replacing the declaration at `index` with `new`, or removing the
    /// declaration at `index`.
    pub(crate) fn revise(&self, new: Option<&PackedManifest>, at: Option<u32>) -> Vec<Found> {
        let after = revised(self.declarations, new.cloned(), at);
        let old = at.and_then(|at| self.declarations.get(at as usize));
        // A replaced plan still takes part in the comparison.
        let displaced =
            old.filter(|old| is_plan(old) && new.is_some_and(|new| !is_plan(new) || old.empty != new.empty));
        let mut found = self.new_conflicts(&after, displaced);
        let has_goods = |each: &[PackedManifest]| each.iter().any(|one| declares_goods(one));
        if self.judged {
            let (now, then) = (as_one_load(&after), as_one_load(self.declarations));
            let wording = if old.is_some_and(|old| declares_goods(old)) {
                Wording::Same
            } else {
                Wording::Related
            };
            found.extend(changes_since(
                &now,
                &self.released_load(),
                &then,
                wording,
                "a later document declares",
            ));
            if has_goods(&after) != has_goods(self.declarations) && !now.empty && !then.empty {
                let what = if has_goods(&after) {
                    "goods where none were declared"
                } else {
                    "no goods any more"
                };
                found.push(Found::declared(
                    Difference::Goods,
                    format!("a later document declares {what}"),
                ));
            } else if let Some((Difference::Goods, gone)) = goods::changed(&then, &now, Wording::Any) {
                found.push(Found::declared(
                    Difference::Goods,
                    format!("a later document declares no more {gone}"),
                ));
            }
        } else if let Some(old) =
            old.filter(|old| self.selective && !is_plan(old) && (declares_goods(old) || old.empty))
        {
            match new {
                Some(new) if !declares_goods(new) && !new.empty && !old.empty => {
                    found.push(Found::declared(
                        Difference::Goods,
                        "an amendment declares no goods any more",
                    ));
                }
                Some(new) => found.extend(changes_since(
                    split_added(new, old).as_ref().map_or(&**new, |(kept, _)| kept),
                    self.first_version(old),
                    old,
                    Wording::Same,
                    "an amendment declares",
                )),
                // Declaring other goods and then cancelling the first document counts as a replacement.
                None if has_goods(&after) && !has_goods(&self.declarations[..at.unwrap_or(0) as usize]) => {
                    let changed = goods::changed(&as_one_load(&after), old, Wording::Related);
                    found.extend(
                        changed.map(|(kind, what)| Found::declared(kind, format!("a cancellation leaves {what}"))),
                    );
                }
                None => {}
            }
        }
        found.extend(new.into_iter().flat_map(|new| self.new_identifiers(new)));
        let brings_seal = found.iter().any(|one| one.kind == Difference::Seal);
        found.extend(self.reloaded_by(new, at, brings_seal));
        distinct(found)
    }

    /// Returns the differences in a document that changes no declaration. `version` is the existing declaration with
    /// the same reference, if any.
    pub(crate) fn report(&self, new: &PackedManifest, version: Option<&PackedManifest>, sender: &str) -> Vec<Found> {
        let mut found = match is_plan(new) {
            true => self.new_conflicts(self.declarations, Some(new)),
            false if says_nothing(new) || self.declarations.iter().any(|one| one.same_cargo(new)) => Vec::new(),
            false => {
                let known = version.cloned().unwrap_or_else(|| as_one_load(self.declarations));
                let released = version.map_or_else(|| self.released_load(), |one| self.first_version(one).clone());
                let wording = if self.selective { Wording::Same } else { Wording::Any };
                match says_nothing(&known) {
                    true => Vec::new(),
                    false => changes_since(new, &released, &known, wording, &format!("{sender} declares")),
                }
            }
        };
        found.extend(self.new_identifiers(new));
        found.extend(self.other_load(new));
        found.extend(self.reloaded(Some(new)));
        distinct(found)
    }

    fn reported(&self, kinds: fn(ReportKind) -> bool) -> impl Iterator<Item = &PackedManifest> {
        let all = self.reports.iter().map(|one| &*one.report);
        all.filter(move |one| kinds(one.kind)).map(|one| &one.content)
    }

    fn new_conflicts(&self, declarations: &[PackedManifest], further: Option<&PackedManifest>) -> Vec<Found> {
        let mut found = self.conflicts(declarations, further);
        if !found.is_empty() && !self.declarations.is_empty() {
            let known = self.conflicts(self.declarations, None);
            found.retain(|one| !known.iter().any(|old| one.repeats(old)));
        }
        found
    }

    fn conflicts(&self, declarations: &[PackedManifest], further: Option<&PackedManifest>) -> Vec<Found> {
        let reported = self.reported(ReportKind::is_accepted);
        let plans = declarations.iter().chain(reported).chain(further);
        let plans = Vec::from_iter(plans.filter(|one| is_plan(one)));
        let manifests = Vec::from_iter(declarations.iter().filter(|one| !is_plan(one) && !says_nothing(one)));
        let mut found = Vec::new();
        let [planned, declared] =
            [&plans, &manifests].map(|each| (each.iter().any(|one| one.empty), each.iter().any(|one| is_laden(one))));
        match (planned, declared) {
            (_, (true, true)) => found.push(Found::declared(
                Difference::Empty,
                "its declarations disagree on whether it is empty",
            )),
            ((_, true), (true, _)) => found.push(Found::observed(
                Difference::Empty,
                "the plan says full, the manifest empty",
            )),
            ((true, true), _) => found.push(Found::observed(
                Difference::Empty,
                "one plan or report says empty, another full",
            )),
            ((true, _), (_, true)) => found.push(Found::observed(
                Difference::Empty,
                "the plan says empty, the manifest full",
            )),
            _ => {}
        }
        for heavy in plans.iter().chain(&manifests).filter(|one| one.empty && is_heavy(one)) {
            let mass = heavy.declared_mass_g().unwrap_or(0);
            let detail = format!("it is called empty, and weighs {} kg", mass / 1000);
            found.push(Found {
                excess_g: Some(mass.into()),
                ..Found::observed(Difference::Empty, detail)
            });
        }
        if !plans.is_empty() && (self.judged || !manifests.is_empty()) {
            let load = as_one_load(declarations);
            let masses = || {
                plans
                    .iter()
                    .filter(|one| !one.empty)
                    .filter_map(|one| one.declared_mass_g())
            };
            let stated = if load.empty {
                Some(0)
            } else {
                load.declared_mass_g().or_else(|| masses().next())
            };
            found.extend(masses().filter_map(|mass| Found::of_mass(mass, stated?)));
            // An empty tank may hold a residue.
            let laden = plans.iter().filter(|one| !one.empty);
            let planned = BTreeSet::from_iter(laden.flat_map(|one| un_numbers(one)));
            found.extend(planned.difference(&un_numbers(&load)).map(|number| {
                let detail = format!("the plan has dangerous goods UN {number:04}, the manifest does not");
                Found::observed(Difference::DangerousGoods, detail)
            }));
        }
        // A list with parties but no goods only states masses. Its lots arrive one at a time, so a total below the
        // declared mass is not a conflict.
        let is_tally = |one: &&PackedManifest| DocumentKind::of(one) == DocumentKind::List && one.goods.is_empty();
        if manifests.iter().any(is_tally) {
            let mass_of = |tally: bool| {
                as_one_load(&Vec::from_iter(
                    manifests
                        .iter()
                        .filter(|one| is_tally(one) == tally)
                        .map(|one| (*one).clone()),
                ))
                .declared_mass_g()
            };
            let both = mass_of(true)
                .zip(mass_of(false))
                .filter(|(mass, stated)| (1..*mass).contains(stated));
            found.extend(both.and_then(|(mass, stated)| Found::of_mass(mass, stated)));
        }
        found.extend(goods::disagreements(declarations).map(|detail| Found::declared(Difference::Goods, detail)));
        found
    }

    /// Returns differences for seals, destinations and vessels that match no earlier document, and for a new "remains
    /// on board" status.
    fn new_identifiers(&self, new: &PackedManifest) -> Vec<Found> {
        let reported = self.reported(|kind| kind != ReportKind::Elsewhere);
        let earlier = Vec::from_iter(self.declarations.iter().chain(reported));
        let mut found = Vec::new();
        let mut seals = BTreeSet::from_iter(earlier.iter().flat_map(|one| &one.seals).map(|seal| search_key(seal)));
        if !seals.is_empty() {
            seals.extend(self.customs_seals.iter().map(|seal| search_key(seal)));
            let unknown = new.seals.iter().find(|seal| !seals.contains(&search_key(seal)));
            found.extend(
                unknown
                    .map(|seal| Found::observed(Difference::Seal, format!("no earlier document has the seal {seal}"))),
            );
        }
        if let Some(call) = &new.routing.outbound {
            let ways = Vec::from_iter(
                earlier
                    .iter()
                    .map(|one| &one.routing)
                    .filter(|one| one.outbound.is_some()),
            );
            let ports = Vec::from_iter(
                ways.iter()
                    .map(|one| search_key(&one.discharge_port))
                    .filter(|port| !port.is_empty()),
            );
            let port = search_key(&new.routing.discharge_port);
            let mut calls = ways.iter().flat_map(|one| &one.outbound);
            if let Some(before) = ports.first().filter(|_| !port.is_empty() && !ports.contains(&port)) {
                found.push(Found::observed(
                    Difference::Route,
                    format!("it is bound for {port} instead of {before}"),
                ));
            } else if !ways.is_empty() && calls.all(|one| one.same_vessel(call) == Some(false)) {
                found.push(Found::observed(
                    Difference::Route,
                    format!("it leaves on another vessel, {call}"),
                ));
            }
        }
        let stays = |one: &PackedManifest| one.routing.direction == Some(Direction::RemainingOnBoard);
        if stays(new) && !earlier.is_empty() && !earlier.iter().any(|one| stays(one)) {
            found.push(Found::observed(
                Difference::Visit,
                "a further document says that it remains on board",
            ));
        }
        found
    }
}

/// Returns the differences between `new` and the `released` load. Goods are also compared with the `previous` version,
/// which may have more precise codes.
fn changes_since(new: &Manifest, released: &Manifest, previous: &Manifest, wording: Wording, who: &str) -> Vec<Found> {
    let mut found = changes(new, released, wording, who);
    if released != previous {
        let recent = changes(new, previous, wording, who).into_iter();
        found.extend(recent.filter(|one| matches!(one.kind, Difference::Goods | Difference::Empty)));
    }
    found
}

/// Returns the differences between two versions of a declared load.
fn changes(new: &Manifest, old: &Manifest, wording: Wording, who: &str) -> Vec<Found> {
    let mut found = Vec::new();
    if new.empty && !old.empty {
        found.push((Difference::Empty, "an empty container instead of goods".to_owned()));
    } else if old.empty && !new.empty {
        found.push((
            Difference::Empty,
            "goods in a container that was declared empty".to_owned(),
        ));
    } else {
        found.extend(goods::changed(new, old, wording));
        let numbers = Vec::from_iter(
            un_numbers(new)
                .difference(&un_numbers(old))
                .map(|number| format!("UN {number}")),
        );
        if !numbers.is_empty() {
            found.push((
                Difference::DangerousGoods,
                format!("dangerous goods, {}", numbers.join(", ")),
            ));
        }
        if let Some((now, then)) = new
            .declared_mass_g()
            .zip(old.declared_mass_g())
            .filter(|(now, _)| *now > 0)
        {
            found.extend(
                mass_difference(now, then)
                    .map(|kind| (kind, format!("{} kg instead of {} kg", now / 1000, then / 1000))),
            );
        }
    }
    Vec::from_iter(
        found
            .into_iter()
            .map(|(kind, what)| Found::declared(kind, format!("{who} {what}"))),
    )
}

fn mass_difference(mass: u64, stated: u64) -> Option<Difference> {
    match mass.abs_diff(stated).saturating_sub(stated / 10) {
        0 => None,
        1..=TARE_G => Some(Difference::Mass),
        _ => Some(Difference::Load),
    }
}

/// Retains the first difference of each kind. An empty/full mismatch suppresses the mass differences that it explains.
fn distinct(mut found: Vec<Found>) -> Vec<Found> {
    let mut seen = BTreeSet::new();
    if found.iter().any(|one| one.kind == Difference::Empty) {
        seen.extend([Difference::Mass, Difference::Load, Difference::Reloaded]);
    }
    found.retain(|one| seen.insert(one.kind));
    found
}

fn un_numbers(manifest: &Manifest) -> BTreeSet<u16> {
    manifest.goods.iter().filter_map(|item| item.dangerous_goods).collect()
}

pub(crate) fn is_plan(document: &Manifest) -> bool {
    DocumentKind::of(document) == DocumentKind::Plan
}

fn is_laden(document: &Manifest) -> bool {
    !document.empty && (document.routing.full || !document.goods.is_empty() || is_heavy(document))
}

/// Returns whether the declared mass is too high for an empty container. EDIFACT masses already have the tare
/// subtracted.
fn is_heavy(document: &Manifest) -> bool {
    let is_net = document
        .document
        .iter()
        .any(|one| one.format.starts_with("edifact/") || one.format.starts_with(MANIFEST_FORMAT));
    document.declared_mass_g() > Some(if is_net && document.empty { SCALES_G } else { TARE_G })
}

/// Returns whether a document declares the container empty and states no mass that contradicts this.
pub(crate) fn is_really_empty(document: &Manifest) -> bool {
    document.empty && !is_heavy(document)
}
