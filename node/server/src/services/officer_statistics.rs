//! Statistics of an officer's recent rulings, shown only to that officer.

use portcullis_consensus::View;
use portcullis_domain::finding::Exercise;
use portcullis_domain::id::{Principal, Timestamp};
use portcullis_domain::inspection::{Adjudication, Ruling};
use portcullis_proto::v1 as pb;
use tonic::Status;

use super::search::IndexQueries;

/// The number of recent inspections that are counted.
const WINDOW_SIZE: usize = 1_000;

impl IndexQueries {
    pub(super) async fn officer_statistics(
        &self,
        view: &View,
        officer: &Principal,
    ) -> Result<pb::GetOwnFiguresResponse, Status> {
        let officer = officer.clone();
        let counted = self.fold_concluded(
            view,
            WINDOW_SIZE,
            Default::default(),
            move |(stats, durations_ms), case, conclusion| match Exercise::from_findings(&case.findings) {
                Some(exercise) => count_exercise(stats, &exercise, &case.adjudications, &officer),
                None => count_rulings(stats, durations_ms, &case.adjudications, conclusion.at, &officer),
            },
        );
        let (mut stats, mut durations_ms): (pb::GetOwnFiguresResponse, Vec<u64>) = counted.await?;
        durations_ms.sort_unstable();
        let median_ms = durations_ms.get(durations_ms.len().saturating_sub(1) / 2).copied();
        stats.usual_ms = median_ms;
        Ok(stats)
    }
}

fn count_rulings(
    stats: &mut pb::GetOwnFiguresResponse,
    durations_ms: &mut Vec<u64>,
    adjudications: &[Adjudication],
    concluded_at: Timestamp,
    officer: &Principal,
) {
    stats.containers += 1;
    let seized = adjudications
        .last()
        .is_some_and(|adjudication| adjudication.ruling == Ruling::Seize);
    let mut own_rulings = adjudications
        .iter()
        .filter(|adjudication| adjudication.by == *officer)
        .peekable();
    durations_ms.extend(
        own_rulings
            .peek()
            .map(|first| first.at.0.saturating_sub(concluded_at.0)),
    );
    for decision in own_rulings {
        match decision.ruling {
            Ruling::Release => stats.released += 1,
            Ruling::Seize => stats.seized += 1,
            Ruling::Hold => {
                stats.held += 1;
                // Counts the held containers that were later seized.
                stats.found += u32::from(seized);
            }
        }
        let confirms = |other: &Adjudication| other.by != *officer && other.ruling == decision.ruling;
        stats.confirmed += u32::from(adjudications.iter().any(confirms));
    }
}

/// Counts an officer's ruling on an exercise whose ground truth is known.
fn count_exercise(
    stats: &mut pb::GetOwnFiguresResponse,
    exercise: &Exercise,
    adjudications: &[Adjudication],
    officer: &Principal,
) {
    let own_decision = adjudications.iter().find(|adjudication| adjudication.by == *officer);
    if let Some((own_decision, has_threat)) = own_decision.zip(exercise.threat) {
        stats.exercises += 1;
        stats.exercises_right += u32::from((own_decision.ruling == Ruling::Release) != has_threat);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_only_the_officers_own_rulings() {
        let decided = |ruling, by: &str, at| Adjudication {
            ruling,
            by: Principal::new(by).unwrap(),
            reason: "seen".to_owned(),
            at: Timestamp(at),
        };
        let cases = [
            vec![
                decided(Ruling::Release, "ana", 1_000),
                decided(Ruling::Release, "ben", 3_000),
            ],
            vec![
                decided(Ruling::Hold, "ana", 7_000),
                decided(Ruling::Seize, "ben", 9_000),
            ],
            vec![
                decided(Ruling::Hold, "eva", 5_000),
                decided(Ruling::Seize, "eva", 8_000),
            ],
            // Two officers disagree, and a third breaks the tie.
            vec![
                decided(Ruling::Release, "ana", 1_000),
                decided(Ruling::Seize, "ben", 2_000),
                decided(Ruling::Release, "eva", 3_000),
            ],
        ];
        let stats_for = |officer: &str| {
            let (mut stats, mut durations_ms) = (pb::GetOwnFiguresResponse::default(), Vec::new());
            for case in &cases {
                count_rulings(
                    &mut stats,
                    &mut durations_ms,
                    case,
                    Timestamp(500),
                    &Principal::new(officer).unwrap(),
                );
            }
            (stats, durations_ms)
        };
        let (ana, durations_ms) = stats_for("ana");
        assert_eq!(
            (ana.containers, ana.released, ana.held, ana.found, ana.confirmed),
            (4, 2, 1, 1, 2)
        );
        assert_eq!(durations_ms, [500, 6_500, 500]);
        let (ben, _) = stats_for("ben");
        assert_eq!((ben.released, ben.held, ben.seized, ben.confirmed), (1, 0, 2, 1));
        let (eva, durations_ms) = stats_for("eva");
        assert_eq!(
            (eva.released, eva.held, eva.found, eva.seized, eva.confirmed),
            (1, 1, 1, 1, 1)
        );
        assert_eq!(durations_ms, [4_500, 2_500]);

        let mut stats = pb::GetOwnFiguresResponse::default();
        for (threat, case) in [(Some(true), 1), (Some(true), 0), (Some(false), 0), (None, 0)] {
            let exercise = Exercise {
                threat,
                ..Exercise::default()
            };
            count_exercise(&mut stats, &exercise, &cases[case], &Principal::new("ana").unwrap());
        }
        assert_eq!((stats.exercises, stats.exercises_right, stats.containers), (3, 2, 0));
    }
}
