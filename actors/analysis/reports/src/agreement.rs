//! Reports how often Portcullis agrees with the port's existing screening process (the reference), and lists the
//! disagreements.

use std::collections::{BTreeMap, VecDeque};

use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::image_review::ImageVerdict;
use portcullis_domain::policy::Tier;
use portcullis_domain::rollout::ReferenceOutcome;

use crate::document::{Cell, Column, Document, Row, Section};
use crate::facts::Facts;
use crate::period::{MAX_TIMESTAMP, Period};
use crate::source::{Error, Source};
use crate::stats::Rate;
use crate::texts::{TypedCell, verbatim};

/// Length of the default reporting period.
pub const DEFAULT_DAYS: u64 = 30;
const DISAGREEMENTS_MAX: usize = 1000;

/// Counts how the containers that one assessor flagged compare with those that the existing process stopped. The
/// assessor is the automatic assessment, the image analysts, or Portcullis as a whole.
#[derive(Debug, Default)]
pub(crate) struct ConfusionMatrix {
    pub(crate) agreement: Rate,
    flagged_and_stopped: u64,
    only_portcullis: u64,
    only_reference: u64,
    missed_finds: u64,
}

impl ConfusionMatrix {
    fn add(&mut self, flagged: Option<bool>, outcome: ReferenceOutcome) {
        let Some(flagged) = flagged else { return };
        let stopped = outcome != ReferenceOutcome::Released;
        self.agreement.add(flagged == stopped);
        self.flagged_and_stopped += u64::from(flagged && stopped);
        self.only_portcullis += u64::from(flagged && !stopped);
        self.only_reference += u64::from(!flagged && stopped);
        self.missed_finds += u64::from(!flagged && outcome == ReferenceOutcome::Found);
    }
}

#[derive(Debug, Default)]
pub(crate) struct Comparison {
    pub(crate) overall: ConfusionMatrix,
    automatic: ConfusionMatrix,
    analysts: ConfusionMatrix,
    without_reference_result: u64,
    unassessed: u64,
    /// Flagged containers, with or without a reference result.
    flagged: u64,
    /// Those of them that never entered the officers' queue, because their lane only observes.
    flagged_unqueued: u64,
    /// Newest first.
    disagreements: VecDeque<Row>,
}

impl Comparison {
    pub(crate) fn load(source: &dyn Source, period: Period) -> Result<Self, Error> {
        let mut results = BTreeMap::new();
        // A result may be recorded or corrected after the period.
        source.events(MAX_TIMESTAMP, &mut |_, leaf| {
            if let Event::ReferenceResultRecorded {
                inspection,
                equipment,
                outcome,
            } = &leaf.event
            {
                results.insert(*inspection, outcome.map(|outcome| (equipment.clone(), outcome)));
            }
        })?;
        let mut comparison = Self::default();
        source.inspections(period, &mut |facts| {
            if facts.is_container() {
                comparison.add(facts, results.remove(&facts.no).flatten());
            }
        })?;
        Ok(comparison)
    }

    fn add(&mut self, facts: &Facts, result: Option<(EquipmentId, ReferenceOutcome)>) {
        // `automatic`, `analysts` and `overall` are `Some(true)` if flagged, `Some(false)` if not flagged, and `None`
        // if not assessed.
        let automatic = facts.tier.map(|tier| tier > Tier::Release);
        let upheld = facts.image_readings.iter().filter(|item| !item.overturned);
        let analysts = upheld.map(|item| item.verdict != ImageVerdict::Clear).max();
        let selection = facts.selection.filter(|item| item.stop_required || !item.scan);
        let overall = automatic.max(analysts).max(selection.map(|item| item.stop_required));
        let overall = overall.max(facts.flagged_by_documents.then_some(true));
        if overall == Some(true) {
            self.flagged += 1;
            self.flagged_unqueued += u64::from(facts.timeline.observed && facts.timeline.stopped_at.is_none());
        }
        let Some((equipment, outcome)) = result else {
            self.without_reference_result += u64::from(overall.is_some());
            return;
        };
        self.unassessed += u64::from(overall.is_none());
        self.overall.add(overall, outcome);
        self.automatic.add(automatic, outcome);
        self.analysts.add(analysts, outcome);
        if overall == Some(outcome == ReferenceOutcome::Released) {
            let reference_label = match outcome {
                ReferenceOutcome::Released => detail!("report-released-without-a-check"),
                ReferenceOutcome::Stopped => detail!("report-stopped-no-find"),
                ReferenceOutcome::Found => detail!("report-stopped-with-a-find"),
            };
            let mut cells = vec![TypedCell::from(reference_label)];
            cells.extend([overall, automatic, analysts].map(|flagged| match flagged {
                Some(true) => TypedCell::from(detail!("report-flagged")),
                Some(false) => TypedCell::from(detail!("report-not-flagged")),
                None => TypedCell::from(Cell::Empty),
            }));
            self.disagreements.push_front(Row::typed(
                facts.no.0.to_string(),
                verbatim(format!("{equipment} ({})", facts.no)),
                cells,
            ));
            self.disagreements.truncate(DISAGREEMENTS_MAX);
        }
    }
}

/// Builds the agreement report for the containers announced in `period`.
///
/// # Errors
/// Fails with [`Error::Source`] if the data cannot be read.
pub fn report(source: &dyn Source, period: Period) -> Result<Document, Error> {
    let comparison = Comparison::load(source, period)?;
    let columns = vec![
        Column::typed("overall", detail!("report-portcullis-overall"), None),
        Column::typed("automatic", detail!("report-automatic-assessment"), None),
        Column::typed("analysts", detail!("report-image-analysts"), None),
    ];
    let matrices = [&comparison.overall, &comparison.automatic, &comparison.analysts];
    let count_row = |id: &str, title: Detail, count: fn(&ConfusionMatrix) -> u64| {
        Row::typed(id, title, matrices.map(|matrix| Cell::Count(count(matrix))).to_vec())
    };
    let agreement = Section {
        columns: columns.clone(),
        rows: vec![
            count_row("compared", detail!("report-containers-compared"), |matrix| {
                matrix.agreement.total
            }),
            Row::typed(
                "agreement",
                detail!("report-same-result"),
                matrices.map(|matrix| matrix.agreement.cell()).to_vec(),
            ),
            count_row("neither", detail!("report-neither-flagged-nor-stopped"), |matrix| {
                matrix.agreement.events - matrix.flagged_and_stopped
            }),
            count_row("both", detail!("report-flagged-and-stopped"), |matrix| {
                matrix.flagged_and_stopped
            }),
            count_row(
                "only_portcullis",
                detail!("report-flagged-but-released-by-the-present-process"),
                |matrix| matrix.only_portcullis,
            ),
            count_row(
                "only_present",
                detail!("report-not-flagged-but-stopped-by-the-present-process"),
                |matrix| matrix.only_reference,
            ),
            count_row(
                "missed_finds",
                detail!("report-not-flagged-although-something-was-found"),
                |matrix| matrix.missed_finds,
            ),
        ],
        ..Section::typed(
            "agreement",
            detail!("report-results-compared"),
            None,
            [detail!(
                "report-agreement-omitted-note",
                without_result = comparison.without_reference_result,
                unassessed = comparison.unassessed
            )],
        )
    };
    let is_list_full = comparison.disagreements.len() == DISAGREEMENTS_MAX;
    let disagreements = Section {
        columns: [
            vec![Column::typed("present", detail!("report-present-process"), None)],
            columns,
        ]
        .concat(),
        rows: comparison.disagreements.into(),
        ..Section::typed(
            "disagreements",
            detail!("report-containers-with-different-results"),
            detail!("report-container"),
            is_list_full.then(|| detail!("report-disagreements-truncated-note", limit = DISAGREEMENTS_MAX)),
        )
    };
    Ok(Document::typed(
        detail!("report-agreement-with-the-present-process"),
        period,
        [
            detail!("report-agreement-scope-note"),
            detail!(
                "report-agreement-workload-note",
                flagged = comparison.flagged,
                unqueued = comparison.flagged_unqueued
            ),
        ],
        vec![agreement, disagreements],
    ))
}

#[cfg(test)]
mod tests {
    use portcullis_domain::event::{Actor, Leaf};
    use portcullis_domain::id::{CommandNo, EntryNo, InspectionNo, Timestamp};

    use super::*;
    use crate::facts::AnalystReading;
    use crate::source::MemorySource;

    #[test]
    fn uses_latest_result_even_if_recorded_after_period() {
        use ReferenceOutcome::{Found, Released, Stopped};
        let clean = Some(Tier::Release);
        let visits = [
            (clean, false, vec![Some(Found), Some(Released)]),
            (clean, false, vec![Some(Found)]),
            (Some(Tier::Exam), false, vec![Some(Released)]),
            (clean, true, vec![Some(Stopped)]),
            (clean, false, vec![Some(Found), None]),
            (None, false, vec![Some(Found)]),
        ];
        let mut source = MemorySource::default();
        for (no, (tier, suspicious, outcomes)) in (1..).zip(visits) {
            let inspection = InspectionNo(no);
            let mut facts = Facts::new(inspection, Timestamp(1), "T1".parse().unwrap(), "tos".parse().unwrap());
            facts.tier = tier;
            facts.image_readings.extend(suspicious.then(|| AnalystReading {
                by: "ida".parse().unwrap(),
                opened_at: Timestamp(1),
                at: Timestamp(2),
                verdict: ImageVerdict::Suspicious,
                viewing_ms: None,
                agreed: None,
                overturned: false,
            }));
            source.extend([facts]);
            for outcome in outcomes {
                let equipment = "MSKU1234565".parse().unwrap();
                let event = Event::ReferenceResultRecorded {
                    inspection,
                    equipment,
                    outcome,
                };
                assert!(crate::source::is_administrative(&event));
                let leaf = Leaf {
                    number: CommandNo(no),
                    at: Timestamp(99),
                    actor: Actor::Cluster,
                    event,
                    salt: None,
                };
                source.events.push((EntryNo(no), leaf));
            }
        }
        let document = report(
            &source,
            Period {
                from: Timestamp(0),
                until: Timestamp(10),
            },
        )
        .unwrap();
        for row in ["neither", "both", "only_portcullis", "only_present", "missed_finds"] {
            assert_eq!(
                document.cell("agreement", row, "overall"),
                Some(&Cell::Count(1)),
                "{row}"
            );
        }
        assert_eq!(
            document.cell("agreement", "only_present", "automatic"),
            Some(&Cell::Count(2))
        );
        assert_eq!(
            Vec::from_iter(document.sections[1].rows.iter().map(|row| row.id.as_str())),
            ["3", "2"]
        );

        let progress = crate::pilot::progress(&source, Timestamp(100)).unwrap();
        assert_eq!((progress.compared, progress.disagreements), (4, 2));
    }

    #[test]
    fn a_container_is_flagged_if_an_enforcing_lane_would_need_an_officer() {
        let facts = Facts::new(
            InspectionNo(1),
            Timestamp(1),
            "T1".parse().unwrap(),
            "tos".parse().unwrap(),
        );
        let (mut unread_text, mut opaque, mut clean) = (facts.clone(), facts.clone(), facts);
        (unread_text.tier, unread_text.flagged_by_documents) = (Some(Tier::Release), true);
        (opaque.tier, opaque.timeline.observed) = (Some(Tier::Review), true);
        // An officer's hold, or a find by the present process, is no credit to the screening.
        (clean.tier, clean.timeline.stopped_at) = (Some(Tier::Release), Some(Timestamp(2)));
        let mut comparison = Comparison::default();
        for facts in [unread_text, opaque, clean] {
            comparison.add(&facts, Some(("MSKU1234565".parse().unwrap(), ReferenceOutcome::Found)));
        }
        assert_eq!((comparison.flagged, comparison.flagged_unqueued), (2, 1));
        assert_eq!(comparison.overall.missed_finds, 1);
    }
}
