//! Derives an inspection's rows in every table, as a pure function of its log entries.
//!
//! No column holds a person's name, or free text: only numbers, times, codes, identifiers and the names of vessels.

use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::evidence::{Evidence, ThreatFamily, Weights};
use portcullis_domain::examination::{Examination, ExaminationRecord};
use portcullis_domain::fusion::{Reason, Verdict};
use portcullis_domain::id::{Digest, EntryNo, Timestamp};
use portcullis_domain::image_review::{ImageReading, ImageReview, ImageVerdict};
use portcullis_domain::inspection::{Inspection, RecordedEvidence, Ruling, Stage};
use portcullis_domain::routing::{Routing, VesselCall, search_key};
use portcullis_domain::selection::{Ground, Selection};
use portcullis_domain::visit::{Cause, Closure};
use portcullis_reports::facts::{Country, ExaminationReason, Facts, TrackedInspection};

use crate::table::{Row, Table, Value, table};

/// The tables with per-inspection rows, in the order that [`from_leaves`] returns them.
pub(crate) const TABLES: [&Table; 7] = [
    &INSPECTIONS,
    &EVIDENCE,
    &SELECTIONS,
    &DECISIONS,
    &OUTCOMES,
    &VISITS,
    &IMAGE_READINGS,
];

/// The inspection and log entry that a row describes.
#[derive(Clone, Copy)]
struct RowKey<'a> {
    port: &'a str,
    inspection: u64,
    entry: EntryNo,
    at: Timestamp,
}

/// Derives the rows of each table from all of an inspection's log entries (Merkle leaves), given in log order. Returns
/// `None` for an exercise or if the announcement is missing.
pub(crate) fn from_leaves(
    port: &str,
    leaves: impl IntoIterator<Item = (u64, Leaf)>,
) -> Option<[Vec<Row>; TABLES.len()]> {
    let mut leaves = leaves.into_iter();
    let (first, leaf) = leaves.next()?;
    let mut tracked = TrackedInspection::open(EntryNo(first), leaf)?;
    let inspection = tracked.case.no.0;
    let key = |entry, at| RowKey {
        port,
        inspection,
        entry,
        at,
    };
    let (mut entries, mut selections, mut decisions) = (vec![first], Vec::new(), Vec::new());
    for (entry, leaf) in leaves {
        entries.push(entry);
        let key = key(EntryNo(entry), leaf.at);
        if let Event::Selected { selection, .. } = &leaf.event {
            selections.push((key, selection.clone()));
        }
        let decision = Decision::from_leaf(&leaf);
        tracked.advance(EntryNo(entry), leaf);
        decisions.extend(decision.map(|decision| decision_row(key, &decision, tracked.case.stage)));
    }
    let (facts, case) = (tracked.facts()?, &tracked.case);
    let used_evidence = case.conclusion.as_ref().map_or(&[][..], |item| &item.evidence);
    let evidence = (0u32..).zip(&case.evidence).map(|(position, item)| {
        let key = key(item.entry, item.at);
        evidence_row(key, position, item, &item.evidence, used_evidence.contains(&position))
    });
    let selections = selections.iter().enumerate().map(|(index, (key, selection))| {
        let is_latest = index + 1 == selections.len();
        selection_row(*key, selection, is_latest)
    });
    let records = &case.targeting.examinations;
    let outcomes = records.iter().enumerate().map(|(index, record)| {
        let next = records.get(index + 1).map(|next| &**next);
        outcome_row(key(record.entry, record.at), record, &record.examination, next)
    });
    // A second image analyst must not see the first analyst's verdict, so a review is exported only once it is closed.
    let reviews = case.image_reviews.iter().filter(|review| review.outcome.is_some());
    let readings = reviews.flat_map(|review| {
        review
            .all_readings()
            .map(move |item| image_reading_row(port, inspection, review, item))
    });
    let routing = case.routing();
    let has_visit_data = !routing.is_empty() || case.visit.arrival.is_some() || case.visit.closure.is_some();
    Some([
        vec![inspection_row(port, case, &facts, entries)],
        evidence.collect(),
        selections.collect(),
        decisions,
        outcomes.collect(),
        Vec::from_iter(has_visit_data.then(|| visit_row(port, case, &routing))),
        readings.collect(),
    ])
}

table! {
    INSPECTIONS = "inspections", fn inspection_row(port: &str, case: &Inspection, facts: &Facts, entries: Vec<u64>) {
        port: Text = port;
        inspection: Int = case.no.0;
        equipment_id: Text = case.equipment.as_str();
        terminal: Text = case.terminal.as_str();
        source: Text = case.source.as_str();
        stage: Text = case.stage.as_str();
        announced_at: Time = case.announced_at;
        ready_at: Time = facts.timeline.ready_at;
        due_at: Time = case.due_at;
        queued_at: Time = facts.timeline.queued_at;
        first_pass_at: Time = facts.timeline.pass_at;
        concluded_at: Time = case.conclusion.as_ref().map(|conclusion| conclusion.at);
        held_at: Time = facts.timeline.stopped_at;
        released_at: Time = facts.timeline.released_at;
        departed_at: Time = case.departed_at.filter(|_| case.visit.closure.is_none());
        lane: Int = facts.timeline.lane.map(|lane| lane.0);
        passes: Int = facts.timeline.passes;
        lane_ms: Int = facts.timeline.lane_ms;
        declared_empty: Bool = case.manifest.empty;
        declared_mass_g: Int = case.manifest.declared_mass_g();
        dispatch_country: Text = facts.dispatch.as_ref().map(Country::as_str);
        origin: Text = facts.origin.as_ref().map(Country::as_str);
        hs_heading: Text = facts.heading.map(|heading| format!("{heading:04}"));
        hs_codes: Texts = Value::set(case.manifest.goods.iter().map(|item| numeric_code(&item.commodity_code)));
        finding_codes: Texts = Value::set(case.findings.iter().map(|finding| finding.code.to_string()));
        channel: Text = facts.selection.map(|selection| selection.channel.as_str());
        random_draw: Text = facts.selection.and_then(|selection| selection.drawn).map(|channel| channel.as_str());
        examination_ppm: Int = facts.examination_reason().map(|(ExaminationReason::Demanded(ppm) | ExaminationReason::Random(ppm))| ppm);
        scanned: Bool = facts.is_scanned();
        tier: Text = facts.tier.map(|tier| tier.as_str());
        // Whether the conclusion is only a recommendation from an observe-only lane.
        observed: Bool = facts.timeline.observed;
        held_for_cause: Bool = facts.is_held_for_cause();
        found: Bool = facts.examination_had_find();
        seized: Bool = facts.timeline.seized;
        entries: Ints = Value::set(entries);
    }
}

table! {
    EVIDENCE = "evidence", fn evidence_row(key: RowKey<'_>, position: u32, recorded: &RecordedEvidence, evidence: &Evidence, used: bool) {
        port: Text = key.port;
        inspection: Int = key.inspection;
        entry: Int = key.entry;
        recorded_at: Time = key.at;
        piece: Int = position;
        pass: Int = recorded.pass.0;
        modality: Text = evidence.modality.name();
        device: Text = evidence.readings.as_ref().map(|readings| readings.device.as_str());
        interpreter: Text = evidence.interpreter.as_str();
        // How well the sensor could see the load.
        ability: Text = evidence.final_step().map(|step| step.ability.as_str());
        in_conclusion: Bool = used;
        narcotics: Int = weight(evidence, ThreatFamily::Narcotics);
        explosives: Int = weight(evidence, ThreatFamily::Explosives);
        nuclear: Int = weight(evidence, ThreatFamily::Nuclear);
        weapons: Int = weight(evidence, ThreatFamily::Weapons);
        people: Int = weight(evidence, ThreatFamily::People);
        undeclared: Int = weight(evidence, ThreatFamily::Undeclared);
        score_millionths: Int = evidence.score.map(|score| score.0);
        finding_codes: Texts = Value::set(evidence.findings.iter().map(|item| item.finding.code.to_string()));
        readings_sha256: Text = evidence.readings.as_ref().map(|_| evidence.digest);
    }
}

table! {
    SELECTIONS = "selections", fn selection_row(key: RowKey<'_>, selection: &Selection, is_latest: bool) {
        port: Text = key.port;
        inspection: Int = key.inspection;
        entry: Int = key.entry;
        recorded_at: Time = key.at;
        latest: Bool = is_latest;
        channel: Text = selection.channel().as_str();
        document_check: Bool = selection.controls.review;
        scan: Bool = selection.controls.scan;
        examination: Bool = selection.controls.examine;
        grounds: Texts = Value::set(selection.grounds.iter().map(ground_code));
        rules: Ints = Value::set(selection.rules().map(|rule| rule.0));
        risk: Int = selection.draw.as_ref().map(|_| selection.risk);
        scan_ppm: Int = selection.scan_ppm;
        examination_ppm: Int = selection.examine_ppm;
        policy_sha256: Text = selection.policy;
    }
}

table! {
    DECISIONS = "decisions", fn decision_row(key: RowKey<'_>, decision: &Decision, stage: Stage) {
        port: Text = key.port;
        inspection: Int = key.inspection;
        entry: Int = key.entry;
        recorded_at: Time = key.at;
        kind: Text = decision.kind;
        automatic: Bool = decision.automatic;
        tier: Text = decision.verdict.as_ref().map(|verdict| verdict.tier.as_str());
        ruling: Text = decision.ruling.map(Ruling::as_str);
        four_eyes: Bool = decision.four_eyes;
        stage: Text = stage.as_str();
        reasons: Texts = decision.verdict.as_ref().map(|verdict| Value::set(verdict.reasons.iter().map(reason_code)));
        narcotics: Int = decision.scores().map(|scores| scores.for_family(ThreatFamily::Narcotics));
        explosives: Int = decision.scores().map(|scores| scores.for_family(ThreatFamily::Explosives));
        nuclear: Int = decision.scores().map(|scores| scores.for_family(ThreatFamily::Nuclear));
        weapons: Int = decision.scores().map(|scores| scores.for_family(ThreatFamily::Weapons));
        people: Int = decision.scores().map(|scores| scores.for_family(ThreatFamily::People));
        undeclared: Int = decision.scores().map(|scores| scores.for_family(ThreatFamily::Undeclared));
        policy_sha256: Text = decision.policy;
    }
}

table! {
    OUTCOMES = "outcomes", fn outcome_row(key: RowKey<'_>, record: &ExaminationRecord, result: &Examination, next: Option<&ExaminationRecord>) {
        port: Text = key.port;
        inspection: Int = key.inspection;
        entry: Int = key.entry;
        recorded_at: Time = key.at;
        latest: Bool = next.is_none();
        correction: Bool = record.correction.is_some();
        superseded: Bool = next.is_some_and(|next| next.correction.is_some());
        examined_at: Time = result.examined_at.unwrap_or(record.at);
        method: Text = result.method.as_str();
        duration_minutes: Int = result.minutes;
        found: Bool = !result.finds.is_empty();
        finds: Int = result.finds.len();
        families: Texts = Value::set(result.finds.iter().map(|find| find.family.name()));
    }
}

table! {
    VISITS = "visits", fn visit_row(port: &str, case: &Inspection, routing: &Routing) {
        port: Text = port;
        inspection: Int = case.no.0;
        direction: Text = routing.direction.map(|direction| direction.as_str());
        inbound_vessel: Text = routing.inbound.as_ref().and_then(normalize_vessel_name);
        inbound_vessel_id: Text = routing.inbound.as_ref().and_then(|call| normalize_code(&call.vessel_id));
        inbound_voyage: Text = routing.inbound.as_ref().and_then(|call| normalize_code(&call.voyage_key()));
        inbound_at: Time = routing.inbound.as_ref().and_then(|call| call.arrives_at);
        outbound_vessel: Text = routing.outbound.as_ref().and_then(normalize_vessel_name);
        outbound_vessel_id: Text = routing.outbound.as_ref().and_then(|call| normalize_code(&call.vessel_id));
        outbound_voyage: Text = routing.outbound.as_ref().and_then(|call| normalize_code(&call.voyage_key()));
        outbound_at: Time = routing.outbound.as_ref().and_then(|call| call.departs_at);
        loading_port: Text = normalize_code(&routing.loading_port);
        discharge_port: Text = normalize_code(&routing.discharge_port);
        master_bills: Texts = bills(routing, false);
        house_bills: Texts = bills(routing, true);
        arrival: Text = case.visit.arrival.map(|arrival| arrival.mode.as_str());
        arrived_at: Time = case.visit.arrival.map(|arrival| arrival.at);
        closure: Text = case.visit.closure.as_deref().map(closure_code);
    }
}

table! {
    IMAGE_READINGS = "image_readings", fn image_reading_row(port: &str, inspection: u64, review: &ImageReview, reading: &ImageReading) {
        port: Text = port;
        inspection: Int = inspection;
        review: Int = review.id;
        opened_at: Time = review.opened_at;
        ground: Text = review.task.ground.as_str();
        outcome: Text = review.outcome.map(ImageVerdict::as_str);
        read_at: Time = reading.at;
        round: Text = reading.round.as_str();
        verdict: Text = reading.report.verdict.as_str();
        marks: Int = reading.report.marks.len();
        viewing_ms: Int = Some(reading.report.viewing_ms).filter(|ms| *ms > 0);
    }
}

fn normalize_code(text: &str) -> Option<String> {
    Some(search_key(text)).filter(|key| !key.is_empty())
}

fn normalize_vessel_name(call: &VesselCall) -> Option<String> {
    let words = Vec::from_iter(call.vessel_name.split_whitespace().filter_map(normalize_code));
    (!words.is_empty()).then(|| words.join(" "))
}

/// Returns the numbers of the house bills of lading if `house` is set, or else those of the master bills.
fn bills(routing: &Routing, house: bool) -> Value {
    let bills = routing.bills.iter().filter(|bill| bill.house == house);
    Value::set(bills.map(|bill| bill.number.as_str()))
}

fn closure_code(closure: &Closure) -> &'static str {
    match closure {
        Closure::Officer(_) => "officer",
        Closure::LaterVisit => "later_visit",
        Closure::Unannounced => "unannounced",
        Closure::Identified => "identified",
        Closure::LeftEarly => "left_early",
    }
}

/// A decision by the engine or an officer.
#[derive(Default)]
struct Decision {
    kind: &'static str,
    automatic: bool,
    verdict: Option<Verdict>,
    policy: Option<Digest>,
    ruling: Option<Ruling>,
    four_eyes: bool,
}

impl Decision {
    /// Returns the decision that `leaf` records, if any. If two officers must agree (four-eyes approval), the first
    /// officer's ruling does not count, because it is still hidden and has no effect yet.
    fn from_leaf(leaf: &Leaf) -> Option<Self> {
        let mut decision = Self {
            kind: leaf.event.kind(),
            automatic: !matches!(leaf.actor, Actor::External { .. }),
            ..Self::default()
        };
        match &leaf.event {
            Event::Concluded { policy, verdict, .. } | Event::Observed { policy, verdict, .. } => {
                (decision.policy, decision.verdict) = (Some(*policy), Some(verdict.clone()));
            }
            Event::SecondLookGranted { verdict, .. } => {
                (decision.kind, decision.verdict) = ("rescan", Some(verdict.clone()));
            }
            // If the container is not sent to a lane, the selection is the decision.
            Event::Selected {
                selection,
                stage: Stage::Released | Stage::UnderReview | Stage::Held,
                ..
            } => decision.policy = Some(selection.policy),
            Event::Adjudicated { ruling, .. } => (decision.kind, decision.ruling) = ("ruled", Some(*ruling)),
            Event::Ruled { ruling, first, .. } => {
                (decision.ruling, decision.four_eyes) = (Some(*ruling), first.is_some())
            }
            Event::Approved { action, .. } => (decision.kind, decision.four_eyes) = (action.kind(), true),
            Event::CauseRemoved {
                cause: Cause::Scan(_) | Cause::Alarm(_),
                ..
            } => decision.automatic = true,
            Event::CauseRemoved { .. } | Event::ScanWaived { .. } => {
                (decision.automatic, decision.four_eyes) = (false, true)
            }
            Event::ImageReviewSettled { outcome, .. } => decision.automatic = outcome.is_none(),
            Event::RelatedFindNoted { .. } | Event::ImageReviewOpened { revokes: true, .. } => {
                decision.automatic = true
            }
            Event::VisitClosed { closure, .. } => decision.automatic = !matches!(closure, Closure::Officer(_)),
            Event::EvidenceCompleted { policy, verdict, .. } => {
                (decision.policy, decision.verdict) = (Some(*policy), Some(verdict.clone()));
                decision.automatic = true;
            }
            Event::ScanRecorded { result, .. } => {
                (decision.policy, decision.verdict) = (Some(result.policy), Some(result.verdict.clone()));
                decision.automatic = true;
            }
            Event::HoldPlaced { .. }
            | Event::ObservationEnded { .. }
            | Event::RescanOrdered { .. }
            | Event::ScanWaiverRevoked { .. }
            | Event::RemovalAuthorized { .. }
            | Event::StopApplied { .. }
            | Event::StopRemoved { .. }
            | Event::MovePermitted { .. }
            | Event::PermitCancelled { .. } => {}
            _ => return None,
        }
        Some(decision)
    }

    fn scores(&self) -> Option<Weights> {
        self.verdict.as_ref().map(|verdict| verdict.scores)
    }
}

fn weight(evidence: &Evidence, family: ThreatFamily) -> Option<i32> {
    evidence.final_step().map(|step| step.weights.for_family(family))
}

fn numeric_code(code: &str) -> Option<&str> {
    (!code.is_empty() && code.bytes().all(|byte| byte.is_ascii_digit())).then_some(code)
}

/// Returns the exported code of a reason for selecting a container.
fn ground_code(ground: &Ground) -> &'static str {
    match ground {
        Ground::Everything => "everything",
        Ground::Rule(_) => "rule",
        Ground::RuleUnknown(_) => "rule_unknown",
        Ground::List(_) => "list",
        Ground::Unscreened => "unscreened",
        Ground::NotChecked(_) => "not_checked",
        Ground::Hold => "hold",
        Ground::Random(_) => "random",
        Ground::Risk(_) => "risk",
        Ground::Budget => "budget",
        Ground::Tie => "tie",
        Ground::Order(_) => "order",
        Ground::Manifest => "manifest",
        Ground::Referral(_) => "referral",
        Ground::Carried(_) | Ground::CarriedSuspicion(_) => "carried",
    }
}

fn reason_code(reason: &Reason) -> Option<String> {
    Some(match reason {
        Reason::Score { family, .. } => format!("score:{}", family.name()),
        Reason::Missing { modality, .. } => format!("missing:{}", modality.name()),
        Reason::NotSeen { modality, .. } => format!("not_seen:{}", modality.name()),
        Reason::Stale { modality, .. } => format!("stale:{}", modality.name()),
        Reason::Found { code, .. } => format!("finding:{code}"),
        Reason::PassesExhausted { .. } => "passes_exhausted".to_owned(),
        Reason::Drifting { .. } => "drift".to_owned(),
        Reason::NothingAgainst => return None,
    })
}
