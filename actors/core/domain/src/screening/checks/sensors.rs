//! Derives the checks that need a measurement.

use std::collections::BTreeSet;

use super::mismatch::{contradicts_status, mismatches, shows_other_length};
use super::{Check, CheckKind, CheckState, DeclaredValue, Gap, NotMadeReason};
use crate::base::detail::Detail;
use crate::base::finding::{Finding, FindingCode};
use crate::screening::fusion::{Reason, applicable_requirements};
use crate::screening::image_review::{ImageSource, ImageVerdict};
use crate::screening::inspection::Inspection;
use crate::screening::policy::{Policy, Tier};
use crate::screening::scans::{FIRST_SCAN_PASS, RecordedScan, ScanFlaw};
use crate::sensing::evidence::{Evidence, Modality};

/// A score above its threshold fails the check of each sensor that at least doubled the odds, in milli-decibans.
const DECISIVE_WEIGHT: i32 = 3_000;
/// The sensors whose checks are always listed.
const MAIN_SENSORS: [Modality; 4] = [
    Modality::Ocr,
    Modality::Radiography,
    Modality::Weighbridge,
    Modality::Radiation,
];

struct Measurement<'a> {
    position: u32,
    evidence: &'a Evidence,
    /// `None` for a called-up pass.
    scan: Option<&'a RecordedScan>,
    /// `None` if the evidence is usable.
    problem: Option<NotMadeReason>,
}

impl Measurement<'_> {
    fn findings(&self) -> impl Iterator<Item = &Finding> {
        let own = self.evidence.findings.iter().map(|item| &item.finding);
        own.chain(self.scan.iter().flat_map(|item| &item.scan.findings))
    }

    fn finding(&self, code: FindingCode) -> Option<&Finding> {
        self.findings().find(|finding| finding.code == code)
    }

    /// Returns whether the record is another container's, or may be and shows nothing.
    fn is_dismissed(&self) -> bool {
        self.scan.is_some_and(|scan| {
            scan.detached || (scan.scan.has_finding(FindingCode::JoinUncertain) && scan.verdict.tier == Tier::Release)
        })
    }

    /// Returns a mass, in kilograms, from a weighing that was within a mass shared by several containers.
    fn within_bill_kg(&self, name: &str) -> Option<u64> {
        let facts = self.finding(FindingCode::MassUnknown)?.facts.as_ref()?;
        facts.find("weighing-within-bill")?.get(name)?.as_number()
    }

    /// Returns `check` with this measurement as its evidence.
    fn cited_in(&self, check: Check) -> Check {
        let scanner = self.scan.and_then(|item| item.scan.origin.scanner());
        let device = self.evidence.readings.as_ref().map(|range| &range.device);
        Check {
            lane: self.scan.and_then(|item| item.scan.origin.lane()).or(check.lane),
            source: scanner.or(device).cloned(),
            evidence: vec![self.position],
            ..check
        }
    }
}

/// The current sensor evidence of a visit, except that of trial lanes.
pub struct Measurements<'a> {
    case: &'a Inspection,
    policy: Option<&'a Policy>,
    required: Vec<Modality>,
    due: Vec<Modality>,
    /// Usable evidence first, then that of opaque loads. Within each group, the latest comes first.
    items: Vec<Measurement<'a>>,
}

impl<'a> Measurements<'a> {
    /// Without a policy, only the sensors that the conclusion lacked count as required.
    pub fn of(case: &'a Inspection, policy: Option<&'a Policy>) -> Self {
        let of_pass = case.evidence_set().into_iter();
        let of_pass = of_pass.filter(|position| case.evidence[*position as usize].pass < FIRST_SCAN_PASS);
        let of_scans =
            counted_scans(case).flat_map(|scan| scan.evidence.iter().map(move |position| (*position, Some(scan))));
        let mut items = Vec::new();
        for (position, scan) in of_pass.map(|position| (position, None)).chain(of_scans) {
            let evidence = &*case.evidence[position as usize].evidence;
            if evidence.modality.is_measured() && policy.is_none_or(|policy| policy.accepts_evidence(evidence)) {
                let problem = scan
                    .and_then(|scan| scan_problem(case, scan, evidence.modality))
                    .or_else(|| case.limitation_of(position));
                let problem = problem.or_else(|| policy_problem(case, position, evidence.modality));
                items.push(Measurement {
                    position,
                    evidence,
                    scan,
                    problem,
                });
            }
        }
        items.sort_by_key(|item| {
            (
                item.problem.map(NotMadeReason::is_caused_by_lane),
                std::cmp::Reverse(item.position),
            )
        });
        let mut required = Vec::from_iter(case.required_gaps());
        required.extend(case.waived_scan().map(|_| Modality::Radiography));
        if let Some(policy) = policy.map(|policy| case.policy_for(policy)) {
            required.extend(applicable_requirements(&policy, &case.manifest).map(|item| item.modality));
        }
        required.retain(|sensor| sensor.is_measured());
        Self {
            case,
            policy,
            required,
            due: case.due_sensors(),
            items,
        }
    }

    /// Returns the sensors that have a check.
    pub fn sensors(&self) -> impl Iterator<Item = Modality> {
        let mut sensors = BTreeSet::from(MAIN_SENSORS);
        sensors.extend(&self.required);
        sensors.extend(self.case.waived_scan().iter().flat_map(|waived| &waived.sensors));
        sensors.extend(self.items.iter().map(|item| item.evidence.modality));
        sensors.extend(self.gaps().map(|gap| gap.modality));
        sensors.into_iter()
    }

    fn gaps(&self) -> impl Iterator<Item = &'a Gap> {
        let scans = counted_scans(self.case)
            .filter(|scan| !scan.detached)
            .map(|scan| &scan.verdict);
        let concluded = self.case.conclusion.iter().map(|item| &item.verdict);
        trial_portal_gap(self.case)
            .into_iter()
            .chain(concluded.chain(scans).flat_map(|verdict| &verdict.gaps))
    }

    /// Returns a sensor's best evidence. A rescan with another sensor can make up for it.
    fn best(&self, sensor: Modality) -> Option<&Measurement<'a>> {
        let substitution = match self.policy {
            Some(policy) => policy.look_again.map(|rescan| (rescan.with, rescan.makes_up_for)),
            None => Some((Modality::RadiographyAbove, Modality::Radiography)),
        };
        let own = self.items.iter().find(|item| item.evidence.modality == sensor);
        let substitute = || {
            self.usable()
                .find(|item| substitution == Some((item.evidence.modality, sensor)))
        };
        own.filter(|item| item.problem.is_none()).or_else(substitute).or(own)
    }

    fn usable(&self) -> impl Iterator<Item = &Measurement<'a>> {
        self.items.iter().filter(|item| item.problem.is_none())
    }

    /// Returns whether `sensor` has done what it can: another scan would show no more.
    pub(super) fn has_measured(&self, sensor: Modality) -> bool {
        self.best(sensor).is_some_and(|best| {
            !mutant!(CheckPassesByDefault, None, best.problem).is_some_and(NotMadeReason::is_caused_by_lane)
        }) || (sensor == Modality::Ocr && self.has_illegible_number())
    }

    /// Returns whether a working camera has seen the container, and could not read its number.
    fn has_illegible_number(&self) -> bool {
        let mut reads = self.items.iter().filter(|item| item.evidence.modality == Modality::Ocr);
        reads.any(|item| {
            item.problem == Some(NotMadeReason::Unreadable)
                && item.scan.is_none_or(|scan| self.case.flaw_of(scan).is_none())
        })
    }

    /// Returns a check that passes if `sensor` has delivered usable evidence, whatever that evidence shows.
    pub fn coverage(&self, sensor: Modality) -> Check {
        let due = self.gaps().filter(|gap| gap.modality == sensor);
        let (lane, source) = due.filter_map(|gap| gap.source.clone()).last().unzip();
        let check = Check {
            required: self.required.contains(&sensor),
            lane,
            source,
            ..Check::not_applicable(CheckKind::of_sensor(sensor))
        };
        let is_waived = self
            .case
            .waived_scan()
            .is_some_and(|waived| waived.sensors.contains(&sensor));
        let (check, problem) = match self.best(sensor) {
            best if is_waived && best.is_none_or(|best| best.problem.is_some_and(NotMadeReason::is_caused_by_lane)) => {
                (check, Some(NotMadeReason::Waived))
            }
            Some(best) => (best.cited_in(check), best.problem),
            None if !check.required && check.source.is_none() => return check,
            None => {
                let from_source = |item: &&RecordedScan| {
                    check.source.is_some() && item.scan.origin.scanner() == check.source.as_ref()
                };
                let mut records = counted_scans(self.case).filter(from_source);
                let reason = match records.any(|item| !item.detached && item.scan.unreadable_finding().is_some()) {
                    true => NotMadeReason::Unreadable,
                    false if self.case.awaits_conclusion() => return check.pending(),
                    false => NotMadeReason::NoRecord,
                };
                (check, Some(reason))
            }
        };
        match mutant!(CheckPassesByDefault, None, problem) {
            Some(reason) => check.not_made(reason),
            None => check.with(CheckState::Passed, detail!("check-sensor-passed")),
        }
    }

    pub(super) fn check(&self, sensor: Modality) -> Check {
        let mut check = self.outcome(sensor);
        check.required |= self.due.contains(&sensor) && !self.has_measured(sensor);
        let is_cited =
            |item: &&Measurement<'_>| item.evidence.modality == sensor && check.evidence.contains(&item.position);
        let cited = self.items.iter().find(is_cited);
        if let Some(percent) = cited.and_then(|item| item.finding(FindingCode::NotPenetrated)?.opaque_percent()) {
            let result = check.detail;
            check.detail = detail!("check-image-partly-opaque", result, percent);
        }
        check
    }

    fn outcome(&self, sensor: Modality) -> Check {
        let (case, check) = (self.case, self.coverage(sensor));
        let mut own = self.items.iter().filter(|item| item.evidence.modality == sensor);
        if let Some((item, cause)) = own.find_map(|item| Some((item, self.objection(item)?))) {
            return item.cited_in(check).with(CheckState::Failed, cause);
        }
        let is_measured = check.state == CheckState::Passed;
        match sensor {
            Modality::Ocr => self.identity_check(check),
            Modality::Radiography if is_measured && case.has_disputed_image() => {
                check.not_made(NotMadeReason::Ambiguous)
            }
            Modality::Radiography => self.image_check(check),
            Modality::Weighbridge => self.mass_check(check),
            Modality::Nqr => self.nqr_check(check),
            Modality::Radiation if case.radiation_alarm().is_some() => {
                check.with(CheckState::Failed, detail!("condition-radiation"))
            }
            Modality::Radiation if is_measured => check.with(CheckState::Passed, detail!("check-radiation-passed")),
            _ => check,
        }
    }

    /// Returns what a measurement shows against the container. Evidence that cannot pass a check can still fail it.
    fn objection(&self, item: &Measurement<'_>) -> Option<Detail> {
        if item.is_dismissed() {
            return None;
        } else if item.evidence.modality == Modality::Radiography
            && item.scan.is_some_and(|scan| scan.is_copied(Modality::Radiography))
        {
            return Some(ScanFlaw::Copy.detail());
        }
        let quote = |code| item.finding(code).map(failure_detail);
        let weight = |family| match self
            .policy
            .and_then(|policy| policy.sensor_kind(item.evidence.modality))
        {
            Some(kind) if kind.families.contains(&family) => kind.weight_of(item.evidence),
            _ => item
                .evidence
                .final_step()
                .map_or(0, |step| step.weights.for_family(family)),
        };
        let concluded = self
            .case
            .conclusion
            .iter()
            .filter(|conclusion| conclusion.evidence.contains(&item.position));
        let verdicts = concluded
            .map(|conclusion| &conclusion.verdict)
            .chain(item.scan.map(|scan| &scan.verdict));
        let mut reasons = verdicts
            .flat_map(|verdict| &verdict.reasons)
            .filter(|reason| reason.tier() > Tier::Release);
        let containers = item.scan.map_or(1, |scan| scan.scan.containers);
        // The status and the length have checks of their own.
        let mismatch = mismatches(item.evidence, containers)
            .find(|finding| !contradicts_status(finding) && !shows_other_length(finding));
        mismatch.map(failure_detail).or_else(|| {
            reasons.find_map(|reason| match *reason {
                Reason::Found { code, .. } if code.is_about_the_container() => quote(code),
                Reason::Score { family, .. } if weight(family) >= DECISIVE_WEIGHT => Some(detail!("check-score-high")),
                _ => None,
            })
        })
    }

    /// Returns whether a camera's read of this visit differs from its number, however slightly.
    pub fn has_differing_number(&self) -> bool {
        let mut counted = self.items.iter().filter(|item| !item.is_dismissed());
        counted.any(|item| item.finding(FindingCode::OcrMismatch).is_some())
    }

    /// NQR does not apply to a load behind metal. If the policy requires it all the same, the check stays not made,
    /// because that is why the container is stopped.
    fn nqr_check(&self, check: Check) -> Check {
        let metal = self
            .best(Modality::Nqr)
            .and_then(|item| item.finding(FindingCode::NqrMetalLoad));
        match check.state {
            CheckState::NotMade(NotMadeReason::Inconclusive) if metal.is_some() && !check.required => {
                check.with(CheckState::NotApplicable, detail!("check-nqr-shielded"))
            }
            _ => check,
        }
    }

    fn identity_check(&self, camera: Check) -> Check {
        let case = self.case;
        if let Some(failed) = self.failed_by(&camera, shows_other_length) {
            return failed;
        } else if case.has_number_conflict() || case.is_unidentified() {
            return Check {
                required: true,
                ..camera.not_made(NotMadeReason::Ambiguous)
            };
        }
        let passed = |check: Check| {
            check.with(
                CheckState::Passed,
                detail!("check-identity-passed", container = case.equipment),
            )
        };
        let mut numbered = self
            .usable()
            .filter(|item| item.scan.is_none_or(|scan| scan.scan.named == case.equipment));
        match (camera.state, numbered.next(), self.usable().next()) {
            (CheckState::Passed, ..) => passed(camera),
            (CheckState::NotMade(_), Some(item), _)
                if self.due.contains(&Modality::Ocr) && self.has_illegible_number() =>
            {
                passed(item.cited_in(camera))
            }
            (CheckState::NotApplicable, Some(item), _) => passed(item.cited_in(camera)),
            (CheckState::NotApplicable, None, Some(item)) => item
                .cited_in(camera)
                .with(CheckState::Passed, detail!("check-identity-assigned")),
            _ => camera,
        }
    }

    fn image_check(&self, check: Check) -> Check {
        let case = self.case;
        let mut verdicts = case.image_reviews.iter().filter_map(|review| review.outcome);
        let counted = || {
            case.image_reviews.iter().filter(|review| match review.task.source {
                ImageSource::Pass(_) => true,
                ImageSource::Scan(id) => counted_scans(case).any(|item| item.scan.id == id && !item.detached),
            })
        };
        let latest = counted().rev().find_map(|review| review.outcome);
        if verdicts.any(|verdict| verdict == ImageVerdict::Suspicious) || case.analyst_notices().next().is_some() {
            check.with(CheckState::Failed, detail!("condition-suspicious-image"))
        } else if check.state != CheckState::Passed {
            check
        } else if counted().any(|review| review.settled.is_none()) {
            check.with(CheckState::Pending, detail!("condition-image-review"))
        } else {
            match latest {
                Some(ImageVerdict::Clear) => check.with(CheckState::Passed, detail!("check-image-read")),
                Some(_) => check.with(
                    CheckState::NotMade(NotMadeReason::Unreadable),
                    detail!("condition-unreadable-image"),
                ),
                None => check.with(CheckState::Passed, detail!("check-image-passed")),
            }
        }
    }

    /// Returns the least that the goods weigh, in grams, if they were compared with a shared mass.
    pub fn least_shared_load_g(&self) -> Option<u64> {
        let weighing = self.best(Modality::Weighbridge).filter(|item| item.problem.is_none())?;
        let error_kg = weighing.within_bill_kg("sigma_kg")?.saturating_mul(3);
        weighing
            .within_bill_kg("measured_kg")?
            .saturating_sub(error_kg)
            .checked_mul(1_000)
    }

    fn mass_check(&self, check: Check) -> Check {
        if let Some(unread) = self.unread_value_check(DeclaredValue::Mass, check.kind) {
            return unread;
        }
        let Some(weighing) = self.best(Modality::Weighbridge).filter(|item| item.problem.is_none()) else {
            return check;
        };
        if let Some(bound_kg) = weighing.within_bill_kg("bound_kg") {
            return match self.case.bill_overload() {
                Some(finding) => check.with(CheckState::Failed, failure_detail(finding)),
                // The container's own part could be anything up to the total, so an excess cannot be ruled out.
                None => Check {
                    required: false,
                    ..check.with(
                        CheckState::NotMade(NotMadeReason::NotDeclared),
                        detail!("check-mass-within-bill", bound_kg),
                    )
                },
            };
        }
        let manifest = &self.case.manifest;
        let declared_g = manifest.declared_mass_g().or(manifest.empty.then_some(0));
        match declared_g.filter(|_| weighing.finding(FindingCode::MassUnknown).is_none()) {
            Some(grams) => check.with(
                CheckState::Passed,
                detail!("check-mass-passed", declared_kg = grams / 1_000),
            ),
            None if self.case.awaits_conclusion() => check.pending(),
            None => Check {
                required: false,
                ..check.not_made(NotMadeReason::NotDeclared)
            },
        }
    }

    /// Returns `check` as failed, if a measurement of this container has a finding that `contradicts` the documents.
    fn failed_by(&self, check: &Check, contradicts: fn(&Finding) -> bool) -> Option<Check> {
        let mut attached = self
            .items
            .iter()
            .filter(|item| item.scan.is_none_or(|scan| !scan.detached));
        attached.find_map(|item| {
            let detail = failure_detail(item.findings().find(|finding| contradicts(finding))?);
            Some(item.cited_in(check.clone()).with(CheckState::Failed, detail))
        })
    }

    pub(super) fn full_or_empty_check(&self) -> Check {
        let check = Check::not_applicable(CheckKind::FullOrEmpty);
        if let Some(failed) = self.failed_by(&check, contradicts_status) {
            return failed;
        } else if let Some(unread) = self.unread_value_check(DeclaredValue::Status, check.kind) {
            return unread;
        } else if !self.case.manifest.empty {
            return check.with(CheckState::NotApplicable, detail!("check-not-declared-empty"));
        } else if let Some(item) = self
            .usable()
            .find(|item| item.finding(FindingCode::EmptyVerified).is_some())
        {
            return item
                .cited_in(check)
                .with(CheckState::Passed, detail!("check-empty-passed"));
        }
        let (mass, image) = (self.check(Modality::Weighbridge), self.coverage(Modality::Radiography));
        let basis = match (mass.state, image.state) {
            (CheckState::Passed | CheckState::Failed, _) | (_, CheckState::NotApplicable) => mass,
            (_, CheckState::Passed) => image.not_made(NotMadeReason::Inconclusive),
            _ => image,
        };
        Check {
            kind: check.kind,
            required: false,
            ..basis
        }
    }

    /// Returns the position of the first evidence that would have been compared with `value`.
    pub(super) fn first_compared_with(&self, value: DeclaredValue) -> Option<u32> {
        let sound = self
            .items
            .iter()
            .filter(|item| !item.problem.is_some_and(NotMadeReason::is_caused_by_lane));
        let compared = sound.filter(|item| value.is_compared_with(item.evidence));
        compared.map(|item| item.position).min()
    }

    /// Returns the check that quotes an unreadable declared value, if the result depends on that value.
    fn unread_value_check(&self, value: DeclaredValue, kind: CheckKind) -> Option<Check> {
        let finding = self.case.undetermined_value(value)?;
        let check = Check {
            required: true,
            evidence: vec![self.first_compared_with(value)?],
            ..Check::not_applicable(kind)
        };
        let detail = detail!(
            "check-value-unreadable",
            field = finding.field,
            finding = finding.to_detail()
        );
        Some(check.with(CheckState::NotMade(NotMadeReason::DeclarationUnreadable), detail))
    }
}

fn failure_detail(finding: &Finding) -> Detail {
    detail!("check-failed", finding = finding.to_detail())
}

fn counted_scans(case: &Inspection) -> impl Iterator<Item = &RecordedScan> {
    case.scans
        .iter()
        .filter(|item| !item.scan.clues.trial && !item.scan.is_notice())
}

/// Returns the gap of a trial lane's portal that delivered nothing sound. Its alarm would have stopped the container.
fn trial_portal_gap(case: &Inspection) -> Option<&Gap> {
    let scans = || case.scans.iter().filter(|item| item.scan.clues.trial && !item.detached);
    let is_measured = scans().flat_map(|item| &item.evidence).any(|position| {
        case.evidence[*position as usize].evidence.modality == Modality::Radiation
            && !case.is_faulty_evidence(*position)
    });
    let mut gaps = scans().flat_map(|item| &item.verdict.gaps);
    gaps.find(|gap| gap.modality == Modality::Radiation && !is_measured)
}

fn scan_problem(case: &Inspection, scan: &RecordedScan, sensor: Modality) -> Option<NotMadeReason> {
    let flaw = case.sensor_flaw(scan, sensor)?;
    // A later rescan order or a transfer to another terminal does not undo a check.
    let arose_later = flaw == ScanFlaw::BeforeReferral
        || (matches!(flaw, ScanFlaw::TooOld | ScanFlaw::OtherTerminal) && case.visit.transferred.is_some());
    Some(match flaw {
        _ if arose_later && case.conclusion_uses_scan(scan) && !scan.is_copied(sensor) => return None,
        ScanFlaw::TooOld | ScanFlaw::Future | ScanFlaw::BeforeReferral => NotMadeReason::Outdated,
        ScanFlaw::Unreadable | ScanFlaw::Damaged => NotMadeReason::Unreadable,
        _ => NotMadeReason::Ambiguous,
    })
}

/// Returns why the conclusion's policy did not accept the evidence at `position`.
fn policy_problem(case: &Inspection, position: u32, sensor: Modality) -> Option<NotMadeReason> {
    let conclusion = case
        .conclusion
        .as_ref()
        .filter(|item| item.evidence.contains(&position))?;
    conclusion.verdict.reasons.iter().find_map(|reason| match *reason {
        Reason::Stale { modality, .. } if modality == sensor => Some(NotMadeReason::Outdated),
        Reason::NotSeen { modality, .. } if modality == sensor => Some(NotMadeReason::Inconclusive),
        _ => None,
    })
}
