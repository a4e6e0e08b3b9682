//! Metrics on port operations, counted from the decision log since process start. Every node counts the same events, so
//! aggregate across nodes with `max`.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use portcullis_consensus::Consensus;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::finding::is_exercise;
use portcullis_domain::id::{EntryNo, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::{Inspection, Ruling, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::Channel;
use portcullis_ledger::Ledger;
use portcullis_reports::facts::MissedCheck;
use tokio_util::sync::CancellationToken;

use super::labels::{SiteLabels, summed};
use super::lane_counters::{LaneCounters, LaneVisit};
use super::metric::{HistogramData, MetricFamily, MetricKind};
use super::trace::{InspectionTracer, result_inspection};
use crate::projection::{self, Projection};

/// From 15 seconds to 3 days.
const BUCKET_BOUNDS_SECS: &[f64] = &[
    15.0, 30.0, 60.0, 120.0, 300.0, 600.0, 1_200.0, 1_800.0, 3_600.0, 7_200.0, 14_400.0, 43_200.0, 86_400.0, 259_200.0,
];

const TIERS: [Tier; 3] = [Tier::Release, Tier::Review, Tier::Exam];
const RULINGS: [Ruling; 3] = [Ruling::Release, Ruling::Hold, Ruling::Seize];

/// Timestamps and latest results for a container that is still in the port.
#[derive(Debug, Clone)]
struct OpenVisit {
    announced_at: Timestamp,
    queued_at: Option<Timestamp>,
    pass_started_at: Option<Timestamp>,
    pass_lane: Option<LaneId>,
    tier: Option<&'static str>,
    /// The strictest check that the container was selected for.
    channel: Option<Channel>,
    /// The checks not made so far. They are counted at the conclusion or, without one, at the departure.
    missed_checks: Vec<MissedCheck>,
    lanes: LaneVisit,
}

impl OpenVisit {
    /// Selecting a queued container again does not restart its wait.
    fn enter_stage(&mut self, stage: Stage, at: Timestamp) {
        self.queued_at = (stage == Stage::Queued).then(|| self.queued_at.unwrap_or(at));
    }
}

fn examination_label(found: bool) -> &'static str {
    if found { "found" } else { "nothing_found" }
}

/// A projection of the decision log into port metrics. Clones share state.
#[derive(Debug, Clone)]
pub struct PortMetrics(Arc<Mutex<Counters>>);

#[derive(Debug)]
struct Counters {
    /// Determines which inspections have an exported trace that can serve as an exemplar.
    tracer: Option<InspectionTracer>,
    events: BTreeMap<&'static str, u64>,
    conclusions: BTreeMap<&'static str, u64>,
    /// Keyed by the engine's tier and the officer's ruling.
    rulings: BTreeMap<(&'static str, &'static str), u64>,
    findings: BTreeMap<&'static str, u64>,
    selections: BTreeMap<&'static str, u64>,
    examinations: BTreeMap<&'static str, u64>,
    missed_checks: BTreeMap<MissedCheck, u64>,
    open_visits: HashMap<InspectionNo, OpenVisit>,
    /// Open inspections of simulated containers, which are excluded from statistics. They need their own set, because a
    /// real container is also absent from `open_visits` if its examination is recorded after departure.
    exercises: HashSet<InspectionNo>,
    lanes: LaneCounters,
    wait_time: HistogramData,
    screening_time: HistogramData,
    turnaround_time: HistogramData,
}

/// The inspection that a result concerns. Its checks and its deadline are not logged with the result.
pub(super) struct ResultCase {
    inspection: Arc<Inspection>,
    service_standard_ms: u64,
}

impl ResultCase {
    pub(super) fn of(leaf: &Leaf, ledger: &Ledger) -> Option<Self> {
        let inspection = ledger.inspection(result_inspection(&leaf.event)?)?;
        Some(Self {
            inspection: Arc::clone(inspection),
            service_standard_ms: ledger.service_standard_ms(&inspection.terminal),
        })
    }
}

/// Feeds the log to the metrics.
struct PortProjection {
    metrics: PortMetrics,
    consensus: Consensus,
}

impl Projection for PortProjection {
    async fn apply(&mut self, entry: EntryNo, leaf: &Leaf) {
        let mut case = None;
        if result_inspection(&leaf.event).is_some() {
            // The published ledger can be behind the entry.
            let _ = self.consensus.watch_log_size().wait_for(|size| *size > entry.0).await;
            case = self.consensus.with_ledger(|ledger| ResultCase::of(leaf, ledger));
        }
        self.metrics.record(leaf, case);
    }
}

impl PortMetrics {
    /// Creates zeroed metrics. `tracer` supplies exemplars if traces are exported.
    pub fn new(tracer: Option<InspectionTracer>) -> Self {
        Self(Arc::new(Mutex::new(Counters {
            tracer,
            events: BTreeMap::new(),
            // Start each series at 0, or Prometheus would miss the first increase to 1.
            conclusions: TIERS.into_iter().map(|tier| (tier.as_str(), 0)).collect(),
            rulings: TIERS
                .into_iter()
                .flat_map(|tier| RULINGS.map(|ruling| ((tier.as_str(), ruling.as_str()), 0)))
                .collect(),
            findings: BTreeMap::new(),
            selections: Channel::ALL.map(|channel| (channel.as_str(), 0)).into(),
            examinations: [true, false].map(|found| (examination_label(found), 0)).into(),
            missed_checks: BTreeMap::new(),
            open_visits: HashMap::new(),
            exercises: HashSet::new(),
            lanes: LaneCounters::default(),
            wait_time: HistogramData::with_bounds(BUCKET_BOUNDS_SECS),
            screening_time: HistogramData::with_bounds(BUCKET_BOUNDS_SECS),
            turnaround_time: HistogramData::with_bounds(BUCKET_BOUNDS_SECS),
        })))
    }

    /// Follows the decision log from its current end until `stop` is cancelled.
    pub async fn follow(self, consensus: Consensus, stop: CancellationToken) {
        let (open_visits, exercises, from) = consensus.with_ledger(|ledger| {
            let open = ledger.inspections_from(InspectionNo(0));
            let open = open.filter(|inspection| !inspection.is_exercise() && !inspection.equipment.is_placeholder());
            let open = open.map(|inspection| {
                let visit = OpenVisit {
                    announced_at: inspection.announced_at,
                    queued_at: None,
                    pass_started_at: None,
                    pass_lane: inspection.stage.lane(),
                    tier: inspection
                        .conclusion
                        .as_ref()
                        .map(|conclusion| conclusion.verdict.tier.as_str()),
                    channel: inspection.targeting.channel(),
                    missed_checks: Vec::new(),
                    lanes: LaneVisit::default(),
                };
                (inspection.no, visit)
            });
            let exercises = ledger
                .inspections_from(InspectionNo(0))
                .filter(|exercise| exercise.is_exercise());
            let exercises = exercises.map(|exercise| exercise.no);
            (open.collect(), exercises.collect(), ledger.log().size())
        });
        {
            let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            (counters.open_visits, counters.exercises) = (open_visits, exercises);
        }
        let port = PortProjection {
            metrics: self,
            consensus: consensus.clone(),
        };
        projection::run_projection(port, &consensus, from, &stop).await;
    }

    /// Counts an entry.
    pub(super) fn record(&self, leaf: &Leaf, case: Option<ResultCase>) {
        let mut counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(ResultCase {
            inspection: case,
            service_standard_ms,
        }) = &case
            && let Some(visit) = counters
                .open_visits
                .get_mut(&case.no)
                .filter(|visit| visit.tier.is_none())
        {
            visit.missed_checks = MissedCheck::all_of(case, visit.pass_lane);
            let standard = case.waiting_since().plus_millis(*service_standard_ms);
            visit.lanes.deadline = Some(case.due_at.unwrap_or(standard));
        }
        counters.record_lane_work(leaf);
        counters.record_leaf(leaf);
    }

    /// Returns the current metrics.
    pub(crate) fn metrics(&self, ledger: &Ledger, site: &SiteLabels<'_>) -> Vec<MetricFamily> {
        let counters = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let points_by = |label: &'static str, counts: &BTreeMap<&'static str, u64>| {
            let points = counts
                .iter()
                .map(|(value, count)| (vec![(label, (*value).to_owned())], *count as f64));
            points.collect::<Vec<_>>()
        };
        let rulings = counters.rulings.iter().map(|((concluded, ruling), count)| {
            let labels = vec![("concluded", (*concluded).to_owned()), ("ruling", (*ruling).to_owned())];
            (labels, *count as f64)
        });
        let missed_checks = counters
            .missed_checks
            .iter()
            .map(|(check, count)| (site.check(&check.name, check.lane, check.source.as_ref()), *count));
        let duration_metric = |name, help, histogram: &HistogramData| {
            MetricFamily::new(name, MetricKind::Histogram, help)
                .with_unit("seconds")
                .with_histogram(Vec::new(), histogram.clone())
        };
        let mut metrics = vec![
            MetricFamily::counter("portcullis_events", "Decision log entries, by kind.")
                .with_points(points_by("kind", &counters.events)),
            MetricFamily::counter("portcullis_conclusions", "Engine conclusions, by tier.")
                .with_points(points_by("tier", &counters.conclusions)),
            MetricFamily::counter(
                "portcullis_rulings",
                "Officer rulings, by the engine's conclusion. A release of a container that the engine did not \
                 release is a false positive.",
            )
            .with_points(rulings),
            MetricFamily::counter(
                "portcullis_checks_not_made",
                "Checks that could not be made, by check, terminal, lane and source device. Each counts once per visit.",
            )
            .with_points(summed(missed_checks)),
            MetricFamily::counter("portcullis_findings", "Findings about readings and documents, by code.")
                .with_points(points_by("code", &counters.findings)),
            MetricFamily::counter(
                "portcullis_selections",
                "Selections, by channel. A container counts again when its channel changes.",
            )
            .with_points(points_by("channel", &counters.selections)),
            MetricFamily::counter(
                "portcullis_examinations",
                "Recorded examinations, by result, without corrections.",
            )
            .with_points(points_by("result", &counters.examinations)),
            duration_metric(
                "portcullis_wait_seconds",
                "Time from a container being ready until a lane called it up, on the port's clock.",
                &counters.wait_time,
            ),
            duration_metric(
                "portcullis_screening_seconds",
                "Time from the start of the last pass to the conclusion, on the port's clock.",
                &counters.screening_time,
            ),
            duration_metric(
                "portcullis_turn_seconds",
                "Time from announcement to departure, on the port's clock.",
                &counters.turnaround_time,
            ),
        ];
        metrics.extend(counters.lanes.metrics(ledger, site));
        metrics
    }
}

impl Counters {
    /// Counts an entry by lane. Must run before [`Self::record_leaf`], which ends a container's wait.
    fn record_lane_work(&mut self, leaf: &Leaf) {
        let (visits, lanes) = (&mut self.open_visits, &mut self.lanes);
        match &leaf.event {
            Event::Assigned { inspection, lane, .. }
            | Event::LaneAdvised {
                inspection,
                lane: Some(lane),
                ..
            } => {
                if let Some(visit) = visits.get_mut(inspection)
                    && let Some(queued_at) = visit.queued_at
                {
                    lanes.record_wait(&mut visit.lanes, *lane, leaf.at.millis_since(queued_at) as f64 / 1000.0);
                }
            }
            Event::EvidenceRecorded {
                inspection, evidence, ..
            } if !evidence.is_empty() => {
                if let Some(visit) = visits.get_mut(inspection)
                    && let Some(lane) = visit.pass_lane
                {
                    lanes.record_scan(&mut visit.lanes, lane, leaf.at);
                }
            }
            Event::ScanRecorded {
                inspection,
                scan,
                analysis,
                ..
            } if !analysis.evidence.is_empty() => {
                if let Some((visit, lane)) = visits.get_mut(inspection).zip(scan.origin.lane()) {
                    lanes.record_scan(&mut visit.lanes, lane, scan.captured_at.min(leaf.at));
                }
            }
            Event::SecondLookGranted { inspection, .. } | Event::RescanOrdered { inspection, .. } => {
                self.update_visit(*inspection, |visit| visit.lanes.expect_rescan());
            }
            Event::Concluded { inspection, .. } | Event::Observed { inspection, .. } => {
                if let Some(visit) = visits.get_mut(inspection) {
                    lanes.record_conclusion(&mut visit.lanes);
                }
            }
            _ => {}
        }
    }

    fn record_leaf(&mut self, leaf: &Leaf) {
        let seconds_since = |from: Timestamp| leaf.at.millis_since(from) as f64 / 1000.0;
        *self.events.entry(leaf.event.kind()).or_default() += 1;
        match &leaf.event {
            // Exercises are excluded from statistics.
            Event::Announced {
                inspection, findings, ..
            } if is_exercise(findings) => {
                self.exercises.insert(*inspection);
            }
            Event::Announced {
                inspection,
                announcement,
                ..
            } if !announcement.equipment.is_placeholder() => {
                let visit = OpenVisit {
                    announced_at: leaf.at,
                    queued_at: None,
                    pass_started_at: None,
                    pass_lane: None,
                    tier: None,
                    channel: None,
                    missed_checks: Vec::new(),
                    lanes: LaneVisit::default(),
                };
                self.open_visits.insert(*inspection, visit);
            }
            Event::Profiled {
                inspection,
                queued: true,
                ..
            }
            | Event::Enqueued { inspection } => {
                self.update_visit(*inspection, |visit| visit.queued_at = Some(leaf.at));
            }
            Event::Selected {
                inspection,
                selection,
                stage,
                ..
            } => {
                let channel = selection.channel();
                let visit = self.open_visits.get_mut(inspection);
                if visit.is_some_and(|visit| visit.channel.replace(channel) != Some(channel)) {
                    *self.selections.entry(channel.as_str()).or_default() += 1;
                }
                self.update_visit(*inspection, |visit| visit.enter_stage(*stage, leaf.at));
            }
            Event::Reported {
                inspection: Some(inspection),
                selects_again: true,
                ..
            } => {
                self.update_visit(*inspection, |visit| visit.enter_stage(Stage::Announced, leaf.at));
            }
            Event::ScanWaived { inspection, .. } => {
                self.update_visit(*inspection, |visit| visit.enter_stage(Stage::Released, leaf.at));
            }
            Event::ScanWaiverRevoked { inspection, stage, .. }
            | Event::CauseRemoved {
                inspection,
                stage: Some(stage),
                ..
            }
            | Event::Approved {
                inspection: Some(inspection),
                stage: Some(stage),
                ..
            } => {
                self.update_visit(*inspection, |visit| visit.enter_stage(*stage, leaf.at));
            }
            Event::ExaminationRecorded {
                inspection,
                examination,
                correction: None,
                ..
            } if !self.exercises.contains(inspection) => {
                *self
                    .examinations
                    .entry(examination_label(!examination.finds.is_empty()))
                    .or_default() += 1;
            }
            Event::Assigned { inspection, .. } => {
                let queued = self
                    .open_visits
                    .get_mut(inspection)
                    .and_then(|visit| visit.queued_at.take());
                if let Some(queued) = queued {
                    // An exemplar must point to an exported trace. The verdict is not known yet, so assume a release,
                    // which is the case that is sampled least.
                    let trace = self.exemplar_trace_id(*inspection, Tier::Release.as_str());
                    self.wait_time.add(seconds_since(queued), trace);
                }
            }
            Event::PassStarted { inspection, lane, .. } => {
                self.update_visit(*inspection, |visit| {
                    (visit.pass_started_at, visit.pass_lane) = (Some(leaf.at), Some(*lane))
                });
            }
            Event::EvidenceRecorded { .. } | Event::EvidenceAfterConclusion { .. } | Event::ScanRecorded { .. } => {
                for finding in leaf.event.evidence().iter().flat_map(|evidence| &evidence.findings) {
                    *self.findings.entry(finding.finding.code.as_str()).or_default() += 1;
                }
            }
            // `Observed` is a conclusion on a lane that only observes and does not enforce.
            Event::Concluded {
                inspection, verdict, ..
            }
            | Event::Observed {
                inspection, verdict, ..
            } => {
                if !self.open_visits.contains_key(inspection) {
                    return;
                }
                let tier = verdict.tier.as_str();
                *self.conclusions.entry(tier).or_default() += 1;
                self.count_missed_checks(*inspection);
                let pass_started_at = self.open_visits.get(inspection).and_then(|visit| visit.pass_started_at);
                if let Some(pass_started_at) = pass_started_at {
                    self.screening_time.add(
                        seconds_since(pass_started_at),
                        self.exemplar_trace_id(*inspection, tier),
                    );
                }
                self.update_visit(*inspection, |visit| visit.tier = Some(tier));
            }
            Event::Adjudicated { inspection, ruling, .. } | Event::Ruled { inspection, ruling, .. } => {
                if let Some(tier) = self.open_visits.get(inspection).and_then(|visit| visit.tier) {
                    *self.rulings.entry((tier, ruling.as_str())).or_default() += 1;
                }
            }
            Event::Departed { inspection, .. } => {
                self.count_missed_checks(*inspection);
                self.exercises.remove(inspection);
                if let Some(visit) = self.open_visits.remove(inspection) {
                    let trace = visit.tier.and_then(|tier| self.exemplar_trace_id(*inspection, tier));
                    self.turnaround_time.add(seconds_since(visit.announced_at), trace);
                }
            }
            // An unreported departure has no known time, so no turnaround time is recorded.
            Event::Withdrawn { inspection, .. } | Event::VisitClosed { inspection, .. } => {
                self.exercises.remove(inspection);
                self.open_visits.remove(inspection);
            }
            _ => {}
        }
    }

    fn count_missed_checks(&mut self, inspection: InspectionNo) {
        let visit = self.open_visits.get_mut(&inspection);
        for check in visit.into_iter().flat_map(|visit| visit.missed_checks.drain(..)) {
            *self.missed_checks.entry(check).or_default() += 1;
        }
    }

    fn exemplar_trace_id(&self, inspection: InspectionNo, tier: &str) -> Option<String> {
        let tracer = self.tracer.as_ref()?;
        let is_sampled = tracer.is_sampled(inspection, tier == Tier::Release.as_str());
        is_sampled.then(|| tracer.trace_id_hex(inspection))
    }

    fn update_visit(&mut self, inspection: InspectionNo, change: impl FnOnce(&mut OpenVisit)) {
        if let Some(visit) = self.open_visits.get_mut(&inspection) {
            change(visit);
        }
    }
}
